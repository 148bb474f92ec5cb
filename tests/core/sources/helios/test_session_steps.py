"""Step-by-step session behaviour under a clock that the test advances."""

import asyncio
import logging
from collections import deque
from itertools import pairwise

import pytest
from aiohttp import web

from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_desktop.core.sources.helios.client import MAX_MESSAGE_BYTES
from helios_desktop.core.sources.helios.session import BURST_MESSAGES, BURST_NS
from helios_protocol.endpoints import LOGIN_PATHS, RestCall
from helios_protocol.messages import Latency
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.topics import ALL_TOPICS
from tests.core.sources.helios.connection_driver import START_NS
from tests.core.sources.helios.messages import message
from tests.core.sources.helios.small_gateway import PONG, STATUS, SessionWatcher, SmallGateway, served, watched
from tests.support.waiting import until

SUBSCRIBE = subscribe_frame(ALL_TOPICS)


class StillWatcher(SessionWatcher):
    """A watcher whose clock advances only on explicit jumps, and by `frame_ns` per frame."""

    def __init__(self, frame_ns: int = 0) -> None:
        super().__init__()
        self.frame_ns = frame_ns
        self.clock_reads = 0

    def now_ns(self) -> int:
        """Return the time, and count the call."""
        self.clock_reads += 1
        return START_NS + self.jumped_ns

    def see(self, observation: Observation) -> None:
        """Add an observation."""
        self.jumped_ns += self.frame_ns if observation.kind is Kind.FRAME else 0
        super().see(observation)


class ManualGateway(SmallGateway):
    """A gateway whose sockets are driven by the test. Tokens expire after 10 s."""

    def __init__(self) -> None:
        super().__init__(self._listen)
        self.expires_in = 10
        self._sockets: list[tuple[web.WebSocketResponse, list[str]]] = []

    async def _listen(self, ws: web.WebSocketResponse, _request: web.Request) -> None:
        texts: list[str] = []
        self._sockets.append((ws, texts))
        async for frame in ws:
            texts += [frame.data]

    async def expect(self, number: int, *expected: str) -> web.WebSocketResponse:
        """Wait until a socket's new messages are exactly `expected`, and return the socket."""
        await until(lambda: len(self._sockets) > number)
        ws, texts = self._sockets[number]
        await until(lambda: len(texts) >= len(expected))
        assert texts == list(expected)
        texts.clear()
        return ws


async def test_renewal_merges_sockets_and_closes_old() -> None:
    gateway = ManualGateway()
    pong = message("pong", None)
    async with served(gateway) as address, watched(address, watcher=StillWatcher()) as (watcher, session):

        async def renew(number: int) -> None:
            only_old, both, waiting, later = (message("snapshot", None, index=4 * number + at) for at in range(4))
            watcher.seen.clear()
            watcher.jump(session, 10)
            old = await gateway.expect(number, SUBSCRIBE, PING_FRAME)
            new = await gateway.expect(number + 1, SUBSCRIBE, PING_FRAME)
            await new.send_str(waiting)
            await gateway.expect(number, PING_FRAME)
            await old.send_str(f"{only_old}\n{both}\n{pong}")
            await gateway.expect(number + 1, SUBSCRIBE)
            await new.send_str(f"{both}\n{later}")
            await until(lambda: old.closed and later in watcher.texts(Kind.FRAME))
            assert watcher.texts(Kind.FRAME) == [only_old, both, pong, waiting, later]

        await (await gateway.expect(0, SUBSCRIBE, PING_FRAME)).send_str(STATUS)
        await watcher.until_phase(Phase.LIVE)
        await renew(0)
        await renew(1)
    assert gateway.socket_tokens == [f"Bearer token-number-{number}" for number in (1, 2, 3)]


async def test_socket_that_can_be_resumed_is_kept_at_a_renewal() -> None:
    gateway = ManualGateway()
    async with served(gateway) as address:
        async with watched(address, watcher=StillWatcher()) as (watcher, session):
            ws = await gateway.expect(0, SUBSCRIBE, PING_FRAME)
            await ws.send_str('{"type":"pong","boot":"b","seq":1}')
            first = await watcher.until_phase(Phase.LIVE)
            watcher.jump(session, 10)
            await watcher.until(lambda: watcher.changes[-1] != first)
            session.poll(frozenset({Latency}))  # a new socket would be requested before this
            await watcher.until(lambda: watcher.answers)
        await until(gateway.left.is_set)
    assert len(gateway.socket_tokens) == 1


@pytest.mark.parametrize(("frame_ns", "at_once"), [(0, BURST_MESSAGES), (BURST_NS // 2, 4)])
async def test_burst_yields_after_count_or_time_limit(frame_ns: int, at_once: int) -> None:
    gateway = ManualGateway()
    counts = [0]
    async with served(gateway) as address, watched(address, watcher=StillWatcher(frame_ns)) as (watcher, _session):
        await (await gateway.expect(0, SUBSCRIBE, PING_FRAME)).send_str(f"{PONG}\n" * 3 * at_once)
        async with asyncio.timeout(60):
            while counts[-1] < 3 * at_once:
                await asyncio.sleep(0)
                counts.append(len(watcher.texts(Kind.FRAME)))
    assert [after - before for before, after in pairwise(counts) if after > before] == [at_once] * 3


async def test_backoff_is_quiet_is_idle_and_can_be_skipped(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.WARNING, "helios_desktop")
    gateway = SmallGateway()
    watcher = StillWatcher()
    gateway.login_path = LOGIN_PATHS[1]
    gateway.login_answers.extend([(500, "broken"), (200, "")])
    async with served(gateway) as address, watched(address, watcher=watcher) as (_, session):
        await watcher.until_phase(Phase.BACKOFF)
        assert not caplog.messages
        watcher.clock_reads = 0
        for _turn in range(200):
            await asyncio.sleep(0)
        assert watcher.clock_reads < 50
        session.skip_backoff()
        assert watcher.changes[-1].phase is Phase.AUTHENTICATING
        await watcher.until(lambda: PONG in watcher.texts(Kind.FRAME))
        session.subscribe(frozenset())
        session.disconnect()
        await until(gateway.left.is_set)
    assert watcher.texts(Kind.SENT) == [SUBSCRIBE, PING_FRAME]


async def test_missing_data_reason_clears_when_polling_stops() -> None:
    gateway = SmallGateway()
    gateway.rest[RestCall.LATENCY] = deque([(200, "x" * (MAX_MESSAGE_BYTES + 1)), (403, "Forbidden")])
    async with served(gateway) as address, watched(address, watcher=StillWatcher()) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        session.poll(frozenset({Latency}))
        await watcher.until(lambda: watcher.changes[-1].cause is Cause.MESSAGE_TOO_BIG)
        watcher.jump(session, 5)
        await watcher.until(lambda: watcher.changes[-1].cause is Cause.REST_REFUSED)
        session.poll(frozenset())
        assert watcher.changes[-1].cause is Cause.NONE
