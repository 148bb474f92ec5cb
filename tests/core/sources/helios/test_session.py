"""A session with a small gateway: frames, timeouts, and closing."""

import asyncio

import pytest
import websockets
from aiohttp import WSCloseCode, web

from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, connection_change
from helios_desktop.core.sources.helios import session as sessions
from helios_desktop.core.sources.helios.session import HeliosSession
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.core.sources.helios.small_gateway import (
    PASSWORD,
    PONG,
    STATUS,
    SessionWatcher,
    SmallGateway,
    hold_dumbly,
    hold_politely,
    served,
    text_frame,
    watched,
)


async def test_session_observes_all_frames_and_connection_changes() -> None:
    gateway = SmallGateway()
    async with served(gateway) as address, watched(address) as (watcher, _session):
        await watcher.until(lambda: PONG in watcher.texts(Kind.FRAME))
    assert [change.phase for change in watcher.changes] == [
        Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE,
    ]  # fmt: skip
    assert watcher.texts(Kind.SENT) == [subscribe_frame(ALL_TOPICS), PING_FRAME]
    assert watcher.texts(Kind.FRAME) == [STATUS, PONG]
    kinds = [observation.kind for observation in watcher.seen]
    assert kinds.index(Kind.FRAME) > max(i for i, kind in enumerate(kinds) if kind is Kind.CONNECTION)
    times_ns = [observation.received_ns for observation in watcher.seen]
    assert times_ns == sorted(times_ns)
    assert {observation.observer for observation in watcher.seen} == {"node1"}
    assert {observation.epoch for observation in watcher.seen if observation.kind is not Kind.CONNECTION} == {1}


@pytest.mark.slow
async def test_partial_message_indicates_slow_link() -> None:
    async def trickle(ws: web.WebSocketResponse, request: web.Request) -> None:
        await ws.send_str(STATUS)
        await watcher.until_phase(Phase.LIVE)
        assert request.transport is not None
        request.transport.write(b"\x81\x7f" + (10**6).to_bytes(8))  # the header of a text frame of 1 MB
        while watcher.changes[-1].cause is not Cause.SLOW_LINK:
            request.transport.write(b" " * 1000)
            await asyncio.sleep(0.01)
            watcher.jump(session, 0.25)
        async for _message in ws:
            pass

    async with served(SmallGateway(trickle)) as address, watched(address) as (watcher, session):
        await watcher.until(lambda: any(change.cause is Cause.SLOW_LINK for change in watcher.changes))
        assert {observation.epoch for observation in watcher.seen if observation.kind is not Kind.CONNECTION} == {1}


async def test_observations_and_urls_contain_no_secret() -> None:
    gateway = SmallGateway()
    async with served(gateway) as address, watched(address, node="node 1") as (watcher, _session):
        await watcher.until_phase(Phase.LIVE)
    assert gateway.calls == ["POST /api/auth/login", "GET /ws/cluster?node=node%201"]
    assert gateway.socket_tokens == ["Bearer token-number-1"]
    observations = repr(watcher.seen)
    for secret in (PASSWORD, "token-number-1", "refresh-it"):
        assert secret not in observations


async def test_secrets_that_a_frame_repeats_are_redacted() -> None:
    token = "a-token-of-usual-length"

    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        await ws.send_str(f"expired: {request.headers['Authorization']}")
        await ws.send_bytes(f"wrong: {PASSWORD}".encode())
        await hold_politely(ws, request)

    gateway = SmallGateway(hold)
    gateway.login_answers.append((200, f'{{"token":"{token}"}}'))
    async with served(gateway) as address, watched(address) as (watcher, _session):
        await watcher.until(lambda: STATUS in watcher.texts(Kind.FRAME))
    assert watcher.texts(Kind.FRAME)[:2] == ["expired: Bearer …", "wrong: …"]


async def test_websocket_without_any_frame_reports_a_stopped_hub() -> None:
    gateway = SmallGateway(hold_dumbly)
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.SYNCING)
        await watcher.run_ahead(session, 12)
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.HUB_NOT_RUNNING


async def test_silent_gateway_causes_a_timeout() -> None:
    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        await ws.send_str(STATUS)
        await hold_dumbly(ws, request)

    gateway = SmallGateway(hold)
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        await watcher.run_ahead(session, 12)
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause is Cause.SILENT


async def test_session_reconnects_soon_after_a_suspension() -> None:
    gateway = SmallGateway()
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until(lambda: PONG in watcher.texts(Kind.FRAME))
        watcher.jump(session, 3600)
        change = await watcher.until_phase(Phase.BACKOFF)
        assert change.cause == Cause.SLEPT
        assert change.attempt == 0
        assert change.retry_at_ns is not None
        assert change.retry_at_ns - watcher.seen[-1].received_ns <= 2_000_000_000
        watcher.jump(session, 2)
        await watcher.until_phase(Phase.LIVE)
    assert "POST /api/auth/refresh" in gateway.calls


async def test_buffered_frames_are_read_before_timeout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    nap_s = 0.1
    monkeypatch.setattr(sessions, "MAX_SLEEP_S", nap_s)
    # Otherwise a busy machine could stretch the jump below into a suspend.
    monkeypatch.setattr("helios_desktop.core.sources.helios.timers._SUSPENDED_NS", 3_600_000_000_000)
    transports: list[asyncio.WriteTransport] = []

    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        assert request.transport is not None
        transports.append(request.transport)
        await hold_politely(ws, request)

    gateway = SmallGateway(hold)
    async with served(gateway) as address, watched(address) as (watcher, _session):
        await watcher.until(lambda: PONG in watcher.texts(Kind.FRAME))
        # In one turn of the event loop, a frame is in transit, the clock advances, and the session's sleep ends.
        transports[0].write(text_frame(b'{"type":"waited"}', opcode=1, is_final=True))
        watcher.jumped_ns += 13_000_000_000  # beyond the receive timeout
        loop = asyncio.get_running_loop()
        until_s = loop.time() + 2 * nap_s
        while loop.time() < until_s:
            pass
        await watcher.until(lambda: watcher.texts(Kind.FRAME).count(PONG) == 2)
    assert watcher.texts(Kind.FRAME) == [STATUS, PONG, '{"type":"waited"}', PONG]
    assert watcher.changes[-1].phase is Phase.LIVE


@pytest.mark.slow
async def test_buffered_ping_after_a_sleep_only_reconnects() -> None:
    transports: list[asyncio.WriteTransport] = []

    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        assert request.transport is not None
        transports.append(request.transport)
        await hold_politely(ws, request)

    async with served(SmallGateway(hold)) as address, watched(address) as (watcher, _session):
        await watcher.until(lambda: PONG in watcher.texts(Kind.FRAME))
        ping = text_frame(b"", opcode=9, is_final=True)
        transports[0].write(ping + text_frame(b'{"type":"old"}', opcode=1, is_final=True) + ping)
        transports[0].close()
        watcher.jumped_ns += 60_000_000_000

        await watcher.until(lambda: watcher.texts(Kind.FRAME).count(PONG) == 2)

    assert '{"type":"old"}' not in watcher.texts(Kind.FRAME)
    assert [change.cause for change in watcher.changes if change.phase is Phase.BACKOFF] == [Cause.SLEPT]


async def test_native_ping_of_the_gateway_is_answered() -> None:
    # A Go gateway disconnects a client that sends no native pongs, even if it sends JSON pings (wire.md §2).
    answered = asyncio.Event()

    async def hold(connection: websockets.ServerConnection) -> None:
        await connection.send(STATUS)
        await (await connection.ping())
        answered.set()
        await connection.wait_closed()

    async with websockets.serve(hold, "127.0.0.1", 0) as server:
        address = Address("http", "127.0.0.1", server.sockets[0].getsockname()[1])
        async with watched(address, credentials=Credentials(token="given")), asyncio.timeout(60):
            await answered.wait()


async def test_fragmented_and_binary_messages_are_received_as_text() -> None:
    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        assert request.transport is not None
        payload = (STATUS + "\n").encode()
        request.transport.write(text_frame(payload[:50], opcode=1, is_final=False))
        request.transport.write(text_frame(payload[50:], opcode=0, is_final=False))
        request.transport.write(text_frame(b"", opcode=0, is_final=True))
        await ws.send_bytes(b"caf\xc3\xa9 \xff")
        await hold_dumbly(ws, request)

    gateway = SmallGateway(hold)
    async with served(gateway) as address, watched(address) as (watcher, _session):
        await watcher.until(lambda: len(watcher.texts(Kind.FRAME)) == 2)
    assert watcher.texts(Kind.FRAME) == [STATUS + "\n", "café �"]


async def test_close_reason_of_the_gateway_is_reported() -> None:
    async def hold(ws: web.WebSocketResponse, _request: web.Request) -> None:
        await ws.send_str(STATUS)
        await ws.close(code=WSCloseCode.POLICY_VIOLATION, message=b"too slow")

    gateway = SmallGateway(hold)
    async with served(gateway) as address, watched(address) as (watcher, _session):
        change = await watcher.until_phase(Phase.BACKOFF)
    assert change.cause == Cause.SERVER_CLOSED
    assert change.detail == "close code 1008: too slow"


@pytest.mark.parametrize("farewell", [b"", text_frame(b"\xff\xfe", opcode=1, is_final=True), b"\xff\xff\xff\xff"])
async def test_session_reconnects_after_a_broken_connection(farewell: bytes) -> None:
    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        assert request.transport is not None
        await ws.send_str(STATUS)
        request.transport.write(farewell)
        request.transport.close()

    gateway = SmallGateway(hold)
    async with served(gateway) as address, watched(address) as (watcher, session):
        assert (await watcher.until_phase(Phase.BACKOFF)).cause is Cause.SERVER_CLOSED
        gateway.hold = hold_politely
        session.reconnect_now()
        await watcher.until_phase(Phase.LIVE)
    assert watcher.seen[-1].epoch == 2
    assert len(gateway.socket_tokens) == 2
    assert "POST /api/auth/login" not in gateway.calls[1:]


@pytest.mark.slow
async def test_websocket_is_never_closed_before_its_minimum_age() -> None:
    gateway = SmallGateway(hold_dumbly)
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.SYNCING)
        session.disconnect()
        assert watcher.changes[-1].phase is Phase.CLOSED
        session.reconnect_now()
        await watcher.until_phase(Phase.SYNCING)
        # The second socket is closed by the end of the session, which the gateway must survive.
    assert len(gateway.lived_s) == 2
    assert min(gateway.lived_s) >= 0.45


async def test_disconnect_closes_the_websocket_and_stays_offline() -> None:
    gateway = SmallGateway()
    async with served(gateway) as address, watched(address) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        session.disconnect()
        change = await watcher.until_phase(Phase.CLOSED)
        assert change.cause is Cause.ASKED
        count = len(watcher.seen)
        session.subscribe(frozenset({Topic.STATUS}))
        async with asyncio.timeout(60):
            await gateway.left.wait()
    assert len(watcher.seen) == count


async def test_session_can_be_called_from_its_callback() -> None:
    watcher = SessionWatcher()
    async with served(SmallGateway()) as address, watched(address, watcher=watcher) as (_, session):
        see = watcher.see

        def disconnect_when_live(observation: Observation) -> None:
            see(observation)
            if observation.kind is Kind.CONNECTION and connection_change(observation).phase is Phase.LIVE:
                session.disconnect()

        session._on_observation = disconnect_when_live
        await watcher.until_phase(Phase.CLOSED)
    assert [change.phase for change in watcher.changes][-2:] == [Phase.LIVE, Phase.CLOSED]
    assert watcher.texts(Kind.FRAME) == []


async def test_calls_to_a_stopped_session_have_no_effect() -> None:
    async def pester(session: HeliosSession) -> None:
        while True:
            session.disconnect()
            session.reconnect_now()
            await asyncio.sleep(0)

    async with served(SmallGateway()) as address:
        async with watched(address) as (watcher, session):
            await watcher.until_phase(Phase.LIVE)
            pestering = asyncio.create_task(pester(session))
            await watcher.until_phase(Phase.CONNECTING)
        count = len(watcher.seen)
        await asyncio.sleep(0)
        assert not pestering.done()
        pestering.cancel()
    assert len(watcher.seen) == count


async def test_cancelled_session_leaves_no_tasks() -> None:
    before = asyncio.all_tasks()
    async with served(SmallGateway()) as address:
        async with watched(address) as (watcher, _session):
            await watcher.until_phase(Phase.LIVE)
            during = asyncio.all_tasks() - before
        assert not [task for task in asyncio.all_tasks() - before if "Session" in repr(task) or "_Socket" in repr(task)]
    assert during
