"""A session switches to a new socket before its token expires, since the gateway may close the old one."""

import asyncio
import json
import time

import pytest
from aiohttp import web

from helios_desktop.core.model.observation import Kind, Phase
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios.session import HeliosSession
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.topics import Topic
from tests.core.sources.helios.messages import uptime
from tests.core.sources.helios.small_gateway import (
    PONG,
    SessionWatcher,
    SmallGateway,
    hold_dumbly,
    hold_politely,
    served,
    watched,
)
from tests.support.spec_server import PASSWORD, USERNAME, spec_server

LOGIN = Credentials(USERNAME, PASSWORD)


async def pass_time(watcher: SessionWatcher, session: HeliosSession, seconds: int) -> None:
    """Advance the clock in steps small enough to avoid dead connection detection."""
    for _step in range(seconds // 5):
        frames = len(watcher.texts(Kind.FRAME))
        watcher.jump(session, 5)
        await watcher.until(lambda count=frames: len(watcher.texts(Kind.FRAME)) > count)


@pytest.mark.slow
async def test_each_message_arrives_once_while_tokens_are_renewed() -> None:
    async with spec_server() as server:
        server.expires_s = time.time() + 40
        async with watched(parse_address(server.url), credentials=LOGIN) as (watcher, session):
            await watcher.until_phase(Phase.LIVE)
            since = len(watcher.changes)
            sent_count = 0

            def received() -> list[int]:
                messages = map(json.loads, watcher.texts(Kind.FRAME))
                return [message["data"]["index"] for message in messages if message["type"] == "snapshot"]

            async with asyncio.timeout(60):
                while len({token for token, _topics in server.subscriptions} - server.sockets.keys()) < 3:
                    server.expires_s = watcher.now_ns() / 1e9 + 40
                    sent_count += 1
                    await server.push("snapshot", {"index": sent_count})
                    await watcher.until(lambda: sent_count in received())  # noqa: B023 - it is awaited at once
                    watcher.jump(session, 1)
            assert received() == list(range(1, sent_count + 1))
            assert {change.phase for change in watcher.changes[since:]} == {Phase.LIVE}
            assert {observation.epoch for observation in watcher.seen if observation.kind is Kind.FRAME} == {1}


async def start_renewal(watcher: SessionWatcher, session: HeliosSession) -> None:
    """Advance the clock until a 10 s token is due for renewal."""
    await watcher.until_phase(Phase.LIVE)
    watcher.jump(session, 9)


@pytest.mark.slow
async def test_buffered_messages_do_not_rewind_uptime() -> None:
    gateway = SmallGateway()
    sockets = []
    gateway.expires_in = 10

    async def hold(ws: web.WebSocketResponse, _request: web.Request) -> None:
        sockets.append(ws)
        gateway.expires_in = 900
        await ws.send_str(uptime(len(sockets), len(sockets)))
        if len(sockets) == 2:
            await sockets[0].send_str(uptime(3, 3))
            await sockets[0].close()
            await ws.send_str(uptime(4, 4))
        await hold_dumbly(ws, _request)

    gateway.hold = hold
    async with served(gateway) as address, watched(address) as (watcher, session):
        await start_renewal(watcher, session)
        await watcher.until(lambda: uptime(4, 4) in watcher.texts(Kind.FRAME) or watcher.changes[-1].attempt > 0)
        assert watcher.texts(Kind.FRAME) == [uptime(second, second) for second in (1, 3, 4)]


@pytest.mark.slow
async def test_old_socket_is_kept_if_new_one_closes_silently() -> None:
    gateway = SmallGateway()
    sockets = []
    gateway.expires_in = 10

    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        sockets.append(ws)
        gateway.expires_in = 900
        await (hold_politely(ws, request) if len(sockets) == 1 else ws.close())

    gateway.hold = hold
    async with served(gateway) as address, watched(address) as (watcher, session):
        await start_renewal(watcher, session)
        await gateway.left.wait()
        for text in (PONG, uptime(1, 1)):
            await sockets[0].send_str(text)
        await watcher.until(lambda: uptime(1, 1) in watcher.texts(Kind.FRAME) or watcher.changes[-1].attempt > 0)
        assert watcher.changes[-1].phase == Phase.LIVE
        assert len(sockets) == 2


async def test_socket_of_an_opaque_token_is_kept() -> None:
    async with spec_server() as server, watched(parse_address(server.url), credentials=LOGIN) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        await pass_time(watcher, session, 1_000)
        assert len(server.tokens) > 1
        assert list(server.sockets) == server.tokens[:1]


@pytest.mark.slow
async def test_request_on_the_new_socket_is_recorded_as_sent_without_a_token() -> None:
    gateway = SmallGateway()
    gateway.expires_in = 10
    requests: asyncio.Queue[str] = asyncio.Queue()

    async def hold(ws: web.WebSocketResponse, request: web.Request) -> None:
        gateway.expires_in = 900
        requests.put_nowait(await ws.receive_str())
        if len(gateway.socket_tokens) == 1:
            await hold_politely(ws, request)
        else:
            await ws.close()

    gateway.hold = hold
    async with served(gateway) as address, watched(address) as (watcher, session):
        await start_renewal(watcher, session)
        received = [await requests.get(), await requests.get()]
        recorded = [text for text in watcher.texts(Kind.SENT) if text != PING_FRAME]

    assert received == [subscribe_frame(frozenset(Topic))] * 2
    assert recorded == [received[0], received[0], received[1]]  # advancing the clock repeats the first request
    assert all("token-number" in header for header in gateway.socket_tokens)
    assert "token-number" not in repr(watcher.seen)
