"""What the hub sends, and when, by a clock that only the test advances."""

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
from helios_gateway.websocket.envelopes import Envelopes
from helios_gateway.websocket.fanout import ResumePoint
from helios_gateway.websocket.hub import Hub
from helios_protocol.messages import PeerChange

START_S = 100_000
QUIET = Limits(status_s=3600, latency_s=3600, uptime_s=3600, ping_interval_s=3600, sweep_s=1, grace_s=2)
CHANGE = PeerChange("node4", "added", "localhost:8004")


class _News(Stream):
    def choose_protocol(self, offered: Sequence[str]) -> str:
        return offered[0]

    def first_message(self) -> StreamMessage:
        return StreamMessage(self, "hello", None)


class _Ticker(_News):
    can_resume = False
    needs_live_data = False

    def periodic_message(self) -> StreamMessage:
        return StreamMessage(self, "tick", None)


class _Peer(asyncio.Transport):
    """The far end of a socket. `got` has the second and the type of what arrived."""

    def __init__(self, audience: Audience, sid: str) -> None:
        super().__init__()
        self.got: list[str] = []
        self.reads = asyncio.Event()
        self.reads.set()
        self.client = Client(cast("web.WebSocketResponse", self), self, audience, "", sid, pinged_s=time.monotonic())

    async def send_frame(self, payload: bytes, kind: WSMsgType) -> None:
        await self.reads.wait()
        self._note("ping" if kind is WSMsgType.PING else json.loads(payload)["type"])

    async def serve(self) -> None:
        await self.client.write()
        assert self.client.closing is not None
        self._note(f"close {self.client.closing[0]}")

    def abort(self) -> None:
        self._note("abort")

    def _note(self, what: str) -> None:
        self.got.append(f"{time.monotonic() - START_S:.0f} {what}")


class _Bench:
    """A hub with its clients. `demands` has the seconds at which it asked for live data."""

    def __init__(self, limits: Limits, auth: AuthService, sid: str) -> None:
        self.second = 0
        self.auth = auth
        self.sid = sid
        self.demands: list[int] = []
        self.news = _News()
        self.ticker = _Ticker()
        self.metrics = Metrics()
        cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: 0)
        cluster.extras = BackendExtensions((self.news, self.ticker), on_demand=lambda: self.demands.append(self.second))
        self.hub = Hub(cluster, auth, Envelopes("boot", lambda: 0), limits, self.metrics)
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
async def running(limits: Limits = QUIET) -> AsyncIterator[_Bench]:
    auth = AuthService(DEMO_ACCOUNTS, now_s=lambda: START_S)
    answer = await auth.log_in("admin", "admin123")
    assert not isinstance(answer, LoginFailure)
    claims = auth.check(answer.token)
    assert claims is not None
    bench = _Bench(limits, auth, claims.sid)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(time, "monotonic", lambda: float(START_S + bench.second))
        try:
            yield bench
        finally:
            for task in bench.tasks:
                task.cancel()
            await asyncio.wait(bench.tasks)


async def test_statuses_keep_their_rhythm_and_missed_ones_are_skipped() -> None:
    async with running(replace(QUIET, status_s=5)) as bench:
        peer = bench.join("node1")
        await bench.run_until(11)
        bench.second = 27
        await bench.run_until(31)
        bench.hub.close()
        await bench.run_until(36)
    assert peer.got == [*(f"{second} status" for second in (0, 5, 10, 27, 30)), "31 close 1001", "32 abort"]
    assert bench.metrics.published == {"status": 4}
    assert bench.metrics.delivered == 5
    assert bench.metrics.closed == {1001: 1}


async def test_client_without_a_pong_is_closed_and_then_cut_off() -> None:
    async with running(replace(QUIET, ping_interval_s=3, pong_timeout_s=4)) as bench:
        peer = bench.join("node1")
        await bench.run_until(12)
        assert bench.hub.client_count("node1") == 0
    assert peer.got == ["0 status", "3 ping", "7 close 4409", "9 abort"]


async def test_slow_client_has_a_limited_time_to_catch_up() -> None:
    async with running(replace(QUIET, unsent_bytes=10, lag_s=5)) as bench:
        early = bench.join("node1")
        late = bench.join("node1")
        for peer in early, late:
            peer.reads.clear()
        await bench.run_until(1)
        for _message in range(4):
            bench.hub.publish(NodeEvent("node1", CHANGE))
        await bench.run_until(4)
        assert bench.metrics.lost == 0
        early.reads.set()
        await bench.run_until(5)
        assert early.got == ["4 status", "4 peer_change", "5 error"]
        assert bench.metrics.lost == 3
        assert bench.hub.client_count("node1") == 2
        await bench.run_until(6)
        late.reads.set()
        await bench.run_until(6)
    assert late.got == ["6 status", "6 peer_change", "6 error", "6 close 4408"]


async def test_logout_closes_sockets_at_once_and_one_that_was_being_opened_soon_after() -> None:
    async with running() as bench:
        before = bench.join("node1")
        bench.auth.log_out(bench.sid)
        after = bench.join("node1")
        await bench.run_until(1)
    assert before.got == ["0 status", "0 close 4403"]
    assert after.got == ["0 status", "1 close 4403"]


async def test_streams_decide_on_replay_periodic_messages_and_live_data() -> None:
    async with running() as bench:
        bench.hub.publish(StreamMessage(bench.news, "missed", None))
        bench.hub.publish(StreamMessage(bench.ticker, "missed", None))
        ticker = bench.join(bench.ticker, ResumePoint("boot", 1))
        await bench.run_until(2)
        news = bench.join(bench.news, ResumePoint("boot", 0))
        await bench.run_until(3)
        bench.hub.leave(ticker.client)
        await bench.run_until(4)
        bench.hub.leave(news.client)
        await bench.run_until(6)
    assert ticker.got == ["0 hello", "1 tick", "2 tick", "3 tick"]
    assert news.got == ["2 missed", "2 hello"]
    assert bench.demands == [3, 4]
    assert bench.metrics.published == {"missed": 2, "tick": 3}


async def test_interruption_ends_the_replay_of_nodes_that_nobody_watched() -> None:
    async with running() as bench:
        bench.join("node1")
        for node in "node1", "node2":
            bench.hub.publish(NodeEvent(node, CHANGE))
        bench.hub.publish(Interruption())
        peers = bench.join("node1", ResumePoint("boot", 1)), bench.join("node2", ResumePoint("boot", 2))
        bench.join(MAIN_NODE)
        await bench.run_until(0)
        assert [bench.hub.client_count(node) for node in ("node1", "node2", "node3")] == [3, 1, 0]
    assert [peer.got for peer in peers] == [["0 peer_change", "0 status"], ["0 error", "0 status"]]
