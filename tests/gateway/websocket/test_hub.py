"""Tests for the order and timing of the hub's messages, using a manual clock."""

import asyncio
import json
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import cast

import pytest
from aiohttp import WSMsgType, web
from msgspec.structs import replace

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, LoginFailure
from helios_gateway.accounts.auth import AuthService
from helios_gateway.admission.limits import Limits
from helios_gateway.backend import (
    MAIN_NODE,
    Audience,
    BackendExtensions,
    Interruption,
    NodeEvent,
    Stream,
    StreamMessage,
)
from helios_gateway.metrics.counters import Metrics
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_gateway.websocket.client import Client
from helios_gateway.websocket.envelopes import EnvelopeEncoder
from helios_gateway.websocket.fanout import ResumePoint
from helios_gateway.websocket.hub import Hub
from helios_protocol.messages import PeerChange

START_S = 100_000
QUIET = Limits(status_s=3600, latency_s=3600, uptime_s=3600, ping_interval_s=3600, sweep_s=1, grace_s=2)
CHANGE = PeerChange("node4", "added", "localhost:8004")


class _ResumableStream(Stream):
    def choose_protocol(self, offered: Sequence[str]) -> str:
        return offered[0]

    def first_message(self) -> StreamMessage:
        return StreamMessage(self, "hello", None)


class _TickerStream(_ResumableStream):
    can_resume = False
    needs_live_data = False

    def periodic_message(self) -> StreamMessage:
        return StreamMessage(self, "tick", None)


class _Peer(asyncio.Transport):
    """A fake WebSocket peer that logs each frame as "SECOND TYPE". Clear `reads` to stall it."""

    def __init__(self, audience: Audience, sid: str) -> None:
        super().__init__()
        self.log: list[str] = []
        self.reads = asyncio.Event()
        self.reads.set()
        self.client = Client(cast("web.WebSocketResponse", self), self, audience, "", sid, pinged_s=time.monotonic())

    async def send_frame(self, payload: bytes, kind: WSMsgType) -> None:
        await self.reads.wait()
        self._record("ping" if kind is WSMsgType.PING else json.loads(payload)["type"])

    async def serve(self) -> None:
        await self.client.write()
        assert self.client.closing is not None
        self._record(f"close {self.client.closing[0]}")

    def abort(self) -> None:
        self._record("abort")

    def _record(self, entry: str) -> None:
        self.log.append(f"{time.monotonic() - START_S:.0f} {entry}")


class _Harness:
    """A hub with a manual clock. `demands` lists the seconds at which the hub requested live data."""

    def __init__(self, limits: Limits, auth: AuthService, sid: str) -> None:
        self.second = 0
        self.auth = auth
        self.sid = sid
        self.demands: list[int] = []
        self.resumable = _ResumableStream()
        self.ticker = _TickerStream()
        self.metrics = Metrics()
        cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: 0)
        cluster.extensions = BackendExtensions(
            (self.resumable, self.ticker), on_demand=lambda: self.demands.append(self.second)
        )
        self.hub = Hub(cluster, auth, EnvelopeEncoder("boot", lambda: 0), limits, self.metrics)
        self.tasks = [asyncio.create_task(self.hub.run())]

    def join(self, audience: Audience, since: ResumePoint | None = None) -> _Peer:
        peer = _Peer(audience, self.sid)
        self.hub.add(peer.client, since)
        self.tasks.append(asyncio.create_task(peer.serve()))
        return peer

    async def run_until(self, last: int) -> None:
        for second in range(self.second, last + 1):
            self.second = second
            for _turn in range(10):
                await asyncio.sleep(0)


@asynccontextmanager
async def running_hub(limits: Limits = QUIET) -> AsyncIterator[_Harness]:
    auth = AuthService(DEMO_ACCOUNTS, now_s=lambda: START_S)
    login = await auth.log_in("admin", "admin123")
    assert not isinstance(login, LoginFailure)
    claims = auth.check(login.token)
    assert claims is not None
    harness = _Harness(limits, auth, claims.sid)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "monotonic", lambda: float(START_S + harness.second))
        try:
            yield harness
        finally:
            for task in harness.tasks:
                task.cancel()
            await asyncio.wait(harness.tasks)


async def test_status_schedule_skips_missed_slots() -> None:
    async with running_hub(replace(QUIET, status_s=5)) as harness:
        peer = harness.join("node1")
        await harness.run_until(11)

        # Simulate an event loop stall.
        harness.second = 27
        await harness.run_until(31)
        harness.hub.close()
        await harness.run_until(36)

    assert peer.log == [*(f"{second} status" for second in (0, 5, 10, 27, 30)), "31 close 1001", "32 abort"]
    assert harness.metrics.published == {"status": 4}
    assert harness.metrics.delivered == 5
    assert harness.metrics.closed == {1001: 1}


async def test_missing_pong_closes_then_aborts() -> None:
    async with running_hub(replace(QUIET, ping_interval_s=3, pong_timeout_s=4)) as harness:
        peer = harness.join("node1")

        await harness.run_until(12)

        assert harness.hub.client_count("node1") == 0
    assert peer.log == ["0 status", "3 ping", "7 close 4409", "9 abort"]


async def test_slow_client_must_catch_up_in_time() -> None:
    async with running_hub(replace(QUIET, unsent_bytes=10, lag_s=5)) as harness:
        recovering_peer = harness.join("node1")
        lagging_peer = harness.join("node1")
        for peer in recovering_peer, lagging_peer:
            peer.reads.clear()
        await harness.run_until(1)
        for _message in range(4):
            harness.hub.publish(NodeEvent("node1", CHANGE))
        await harness.run_until(4)
        assert harness.metrics.lost == 0

        # One peer resumes reading within `lag_s` and stays connected.
        recovering_peer.reads.set()
        await harness.run_until(5)
        assert recovering_peer.log == ["4 status", "4 peer_change", "5 error"]
        assert harness.metrics.lost == 3
        assert harness.hub.client_count("node1") == 2

        # The other resumes too late.
        await harness.run_until(6)
        lagging_peer.reads.set()
        await harness.run_until(6)
    assert lagging_peer.log == ["6 status", "6 peer_change", "6 error", "6 close 4408"]


async def test_logout_closes_sockets() -> None:
    """Open sockets close immediately. A socket that races with the logout closes on the next sweep."""
    async with running_hub() as harness:
        existing_peer = harness.join("node1")

        harness.auth.log_out(harness.sid)
        racing_peer = harness.join("node1")
        await harness.run_until(1)

    assert existing_peer.log == ["0 status", "0 close 4403"]
    assert racing_peer.log == ["0 status", "1 close 4403"]


async def test_stream_options() -> None:
    """Each stream controls whether it supports replay, sends periodic messages and needs live data."""
    async with running_hub() as harness:
        harness.hub.publish(StreamMessage(harness.resumable, "missed", None))
        harness.hub.publish(StreamMessage(harness.ticker, "missed", None))

        ticker_peer = harness.join(harness.ticker, ResumePoint("boot", 1))
        await harness.run_until(2)
        resuming_peer = harness.join(harness.resumable, ResumePoint("boot", 0))
        await harness.run_until(3)
        harness.hub.leave(ticker_peer.client)
        await harness.run_until(4)
        harness.hub.leave(resuming_peer.client)
        await harness.run_until(6)

    assert ticker_peer.log == ["0 hello", "1 tick", "2 tick", "3 tick"]
    assert resuming_peer.log == ["2 missed", "2 hello"]
    assert harness.demands == [3, 4]
    assert harness.metrics.published == {"missed": 2, "tick": 3}


async def test_interruption_resets_unwatched_replay() -> None:
    """After an interruption, clients can only resume on nodes that had a client connected."""
    async with running_hub() as harness:
        harness.join("node1")
        for node in "node1", "node2":
            harness.hub.publish(NodeEvent(node, CHANGE))

        harness.hub.publish(Interruption())
        peers = harness.join("node1", ResumePoint("boot", 1)), harness.join("node2", ResumePoint("boot", 2))
        harness.join(MAIN_NODE)
        await harness.run_until(0)

        assert [harness.hub.client_count(node) for node in ("node1", "node2", "node3")] == [3, 1, 0]
    assert [peer.log for peer in peers] == [["0 peer_change", "0 status"], ["0 error", "0 status"]]
