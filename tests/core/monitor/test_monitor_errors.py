"""Isolation of exceptions raised by a session, the reducer or a listener."""

import asyncio
import json
import random
from collections.abc import Awaitable, Callable
from dataclasses import replace

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import (
    Cause,
    Kind,
    Observation,
)
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.projection.reducer import ReducerResult, apply_observation
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.source import SessionOptions

CONFIG = ClusterConfig("Test", (parse_address("http://127.0.0.1:8080"),), Credentials())
Watching = Callable[[ClusterConfig], Awaitable[tuple[Monitor, "asyncio.Task[None]"]]]
PONG = json.dumps({"type": "pong", "timestamp": ""})


class FakeSession:
    """A session stub. Tests call `on_observation` on the most recent instance."""

    on_observation: Callable[[Observation], None]

    def __init__(self, _endpoint: Endpoint, options: SessionOptions) -> None:
        FakeSession.on_observation = staticmethod(options.on_observation)

    async def run(self) -> None:
        """Wait until cancelled."""
        await asyncio.Event().wait()


@pytest.fixture
def watching(monkeypatch: pytest.MonkeyPatch) -> Watching:
    """Return a function that runs a monitor with fake sessions."""
    monkeypatch.setattr("helios_desktop.core.sources.helios.session.HeliosSession", FakeSession)

    async def watch(config: ClusterConfig) -> tuple[Monitor, asyncio.Task[None]]:
        monitor = Monitor(config, now_ns=lambda: 1, rng=random.Random(1))
        running = asyncio.create_task(monitor.run())
        await asyncio.sleep(0)
        return monitor, running

    return watch


async def test_exception_while_applying_frames_stops_the_monitor(watching: Watching) -> None:
    monitor, running = await watching(CONFIG)

    def fail(_observation: Observation, _events: object) -> None:
        raise ValueError("a bug")

    monitor.listen(fail)
    FakeSession.on_observation(Observation("node1", 1, 1, Kind.FRAME, PONG))
    await asyncio.wait({running}, timeout=60)
    assert isinstance(running.exception(), ExceptionGroup)


async def test_new_member_gets_no_session_while_the_monitor_stops(watching: Watching) -> None:
    monitor, running = await watching(replace(CONFIG, follows_members=True, first_members=("node1",)))
    running.cancel()
    status = {"node_id": "node1", "state": "Leader", "term": 1, "peers": ["node2"]}
    FakeSession.on_observation(Observation("node1", 1, 1, Kind.FRAME, json.dumps({"type": "status", "data": status})))
    await asyncio.wait({running}, timeout=60)
    assert running.cancelled()
    assert monitor.state.members.keys() == {"node1", "node2"}


async def test_session_error_is_isolated_to_member(watching: Watching, monkeypatch: pytest.MonkeyPatch) -> None:
    started_sessions: asyncio.Queue[FakeSession] = asyncio.Queue()
    errors = [ValueError("a secret")]

    async def run(session: FakeSession) -> None:
        started_sessions.put_nowait(session)
        if errors:
            raise errors.pop()
        await asyncio.Event().wait()

    monkeypatch.setattr(FakeSession, "run", run)
    monkeypatch.setattr("helios_system.tasks.FIRST_PAUSE_S", 0.001)
    monitor, running = await watching(replace(CONFIG, addresses=(*CONFIG.addresses, parse_address("127.0.0.1:8081"))))
    async with asyncio.timeout(60):
        assert len({await started_sessions.get() for _ in range(3)}) == 3
    (observer,) = monitor.state.observers.values()
    assert observer.name == "127.0.0.1:8080"
    assert observer.connection.cause == Cause.INTERNAL_ERROR
    assert observer.connection.detail == "ValueError"
    running.cancel()
    await asyncio.wait({running})
    assert running.cancelled()


async def test_reducer_error_is_isolated_to_member(watching: Watching, monkeypatch: pytest.MonkeyPatch) -> None:
    def broken_reducer(state: ClusterState, observation: Observation) -> ReducerResult:
        if observation.text == "odd":
            raise ValueError("a bug")
        return apply_observation(state, observation)

    monkeypatch.setattr("helios_desktop.core.projection.projection.apply_observation", broken_reducer)
    monitor, running = await watching(CONFIG)
    causes: asyncio.Queue[Cause] = asyncio.Queue()
    monitor.listen(lambda item, _events: causes.put_nowait(monitor.state.observers[item.observer].connection.cause))
    FakeSession.on_observation(Observation("127.0.0.1:8080", 1, 1, Kind.FRAME, "odd"))
    FakeSession.on_observation(Observation("other", 1, 1, Kind.FRAME, PONG))
    async with asyncio.timeout(60):
        assert [await causes.get(), await causes.get()] == [Cause.NONE, Cause.INTERNAL_ERROR]
    running.cancel()
    await asyncio.wait({running})
    assert running.cancelled()
