"""Per-server limits on journal growth and on the number of sessions."""

import asyncio
import json
import random
from collections import Counter
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Final

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
)
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.rate_limit import (
    MAX_DISCOVERED_SESSIONS,
    NEW_SESSIONS_PER_MINUTE,
    PROBES_PER_MINUTE,
    FixedWindowLimiter,
    journal_bytes,
)
from helios_desktop.core.projection.projection import blank_projection
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios import HELIOS
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.live import MEMBERS
from helios_desktop.etcd.live.responses import MEMBER_LIST, STATUS
from helios_protocol.timestamps import MINUTE_NS, NS
from helios_system.tasks import in_background
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run
from tests.tools.benchmarks.store_server import spec_message
from tests.tools.benchmarks.window import RATE_HZ

FIRST: Final = "127.0.0.1:1"
HEADER: Final = {"member_id": "1", "cluster_id": "7"}


class IdleSession:
    """A session stub. Tests inject observations through its options."""

    def __init__(self, options: SessionOptions) -> None:
        self.options = options
        self.is_running = False

    async def run(self) -> None:
        """Wait until cancelled."""
        self.is_running = True
        try:
            await asyncio.Event().wait()
        finally:
            self.is_running = False

    def stop(self) -> None:
        """Do nothing."""


class Watched:
    """An etcd monitor with idle sessions and a manual clock."""

    def __init__(self) -> None:
        self.now_ns = 1_000 * NS
        self.sessions: list[IdleSession] = []
        config = ClusterConfig("Test", (parse_address(f"etcd://{FIRST}"),), Credentials())
        self.monitor = Monitor(config, now_ns=lambda: self.now_ns, rng=random.Random(1))

    def open_session(self, _endpoint: Endpoint, options: SessionOptions) -> IdleSession:
        """Create an `IdleSession` in place of the source's real session."""
        self.sessions.append(IdleSession(options))
        return self.sessions[-1]

    def respond(self, source: str, body: object) -> None:
        """Simulate a response from the first member."""
        self.sessions[0].options.on_observation(
            Observation(FIRST, 1, self.now_ns, Kind.REST, json.dumps(body), source, 200)
        )

    def list_members(self, numbers: range) -> None:
        """Report the first member as the leader, with the given member IDs as its peers."""
        members = [{"ID": str(number), "name": f"n{number}"} for number in (1, *numbers)]
        self.respond(MEMBER_LIST, {"header": HEADER, "members": members})
        self.respond(STATUS, {"took_ms": 1, "response": {"header": HEADER, "leader": "1", "raftTerm": "2"}})

    async def until_paused(self) -> None:
        """Wait until the first session is stopped for exceeding the rate limit."""
        async with asyncio.timeout(60):
            while self.monitor.state.observers[FIRST].connection.cause is not Cause.TOO_MUCH_DATA:  # noqa: ASYNC110 - a few turns
                await asyncio.sleep(0)


@pytest.fixture
async def harness(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Watched]:
    """A running monitor, whose first member is connected."""
    harness = Watched()
    # The fake session has only the methods that the monitor calls here.
    monkeypatch.setitem(SOURCES, "etcd", replace(MEMBERS, open_session=harness.open_session))
    async with in_background(harness.monitor.run(), "monitor"):
        await asyncio.sleep(0)
        live = ConnectionChange(Phase.LIVE, source="etcd")
        harness.sessions[0].options.on_observation(connection_observation(FIRST, 1, harness.now_ns, live))
        yield harness


def test_pause_compensates_for_excess() -> None:
    limiter = FixedWindowLimiter(10)
    assert limiter.spend(10, MINUTE_NS)
    assert limiter.spend(10, 2 * MINUTE_NS)
    assert not limiter.spend(20, 3 * MINUTE_NS - 1)
    assert limiter.pause_s == 180


async def test_flooding_member_is_disconnected_for_a_minute(harness: Watched) -> None:
    harness.list_members(range(0))
    for _response in range(10):
        harness.respond(STATUS, "x" * (MEMBERS.max_bytes_per_minute // 10))
    await harness.until_paused()
    state = harness.monitor.state
    assert [session.is_running for session in harness.sessions] == [False, False]
    assert state.observers[FIRST].connection.detail == "2\xa0MB per minute"
    assert 60 <= ((state.observers[FIRST].connection.retry_at_ns or 0) - harness.now_ns) / NS < 61
    assert [(gap.observer, gap.until_ns) for gap in state.gaps] == [(FIRST, None)]


async def test_member_is_connected_again_after_the_pause(harness: Watched, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(FixedWindowLimiter, "pause_s", 0)
    harness.respond(STATUS, "x" * MEMBERS.max_bytes_per_minute)
    await harness.until_paused()
    async with asyncio.timeout(60):
        while not harness.sessions[1].is_running:  # noqa: ASYNC110 - a few turns
            await asyncio.sleep(0)


@pytest.mark.slow
async def test_events_count_towards_the_limit(harness: Watched) -> None:
    for first in range(100, 600, 100):  # 15 kB of responses
        harness.now_ns += 5 * NS
        harness.list_members(range(first, first + 99))
    await harness.until_paused()


async def test_member_churn_opens_limited_sessions(harness: Watched, caplog: pytest.LogCaptureFixture) -> None:
    def find(numbers: range) -> None:
        harness.now_ns += 5 * NS
        harness.list_members(numbers)
        harness.sessions[0].options.on_members({f"n{n}": parse_address(f"etcd://127.0.0.1:{n}") for n in numbers})

    find(range(100, 130))
    assert len(harness.sessions) == 1 + MAX_DISCOVERED_SESSIONS
    find(range(200, 230))
    find(range(300, 330))
    assert len(harness.sessions) == 1 + NEW_SESSIONS_PER_MINUTE
    assert len(caplog.messages) == 2  # one for each limit
    harness.now_ns += MINUTE_NS
    find(range(300, 330))
    assert len(harness.sessions) == 1 + NEW_SESSIONS_PER_MINUTE + MAX_DISCOVERED_SESSIONS


async def test_sessions_share_address_attempt_limit(harness: Watched) -> None:
    decisions = [harness.sessions[0].options.may_try() for _try in range(PROBES_PER_MINUTE + 1)]
    assert decisions == [True] * PROBES_PER_MINUTE + [False]


@pytest.mark.slow
@pytest.mark.parametrize("fault", ["crash-loop", "learner-by-snapshot"])  # the most events, and the most text
def test_real_incident_stays_far_below_the_limit(fault: str) -> None:
    observations = read_run(RECORDINGS / f"{fault}{SUFFIX}").product
    projection = blank_projection(observations[0].received_ns)
    minutes: dict[int, Counter[str]] = {}
    for observation in observations:
        minute = minutes.setdefault((observation.received_ns - observations[0].received_ns) // MINUTE_NS, Counter())
        minute.update(journal_bytes([projection.apply(observation)]))
    most = max(size for minute in minutes.values() for size in minute.values())
    assert 10_000 < most < MEMBERS.max_bytes_per_minute / 10


def test_benchmark_rate_stays_below_half_limit() -> None:
    projection = blank_projection(0)
    count = 400
    frames = (Observation("g", 1, n * NS // RATE_HZ, Kind.FRAME, spec_message(n)) for n in range(count))
    size = journal_bytes(map(projection.apply, frames))["g"]
    assert size / count * RATE_HZ * 60 < HELIOS.max_bytes_per_minute / 2


async def test_stop_after_flood_reports_no_error(monkeypatch: pytest.MonkeyPatch) -> None:
    errors: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, context: errors.append(context))
    for turns in range(4):
        harness = Watched()
        # The fake session has only the methods that the monitor calls here.
        monkeypatch.setitem(SOURCES, "etcd", replace(MEMBERS, open_session=harness.open_session))
        async with in_background(harness.monitor.run(), "monitor"):
            while not (harness.sessions and harness.sessions[0].is_running):  # noqa: ASYNC110 - a few turns
                await asyncio.sleep(0)
            harness.respond(STATUS, "x" * MEMBERS.max_bytes_per_minute)
            for _turn in range(turns):
                await asyncio.sleep(0)
    assert errors == []
