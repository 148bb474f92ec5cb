"""A gateway may close a socket when its token expires, so a session moves to a new one before that."""

import asyncio
import json
import time

from helios_desktop.core.model.observation import Kind, Phase
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios.session import HeliosSession
from helios_desktop.core.sources.net.credentials import Credentials
from tests.core.sources.helios.small_gateway import SessionWatcher, watched
from tests.guide_server import PASSWORD, USERNAME, guide_server

LOGIN = Credentials(USERNAME, PASSWORD)


async def pass_time(watcher: SessionWatcher, session: HeliosSession, seconds: int) -> None:
    """Advance the clock in steps that do not look like a dead connection."""
    for _step in range(seconds // 5):
        frames = len(watcher.texts(Kind.FRAME))
        watcher.jump(session, 5)
        await watcher.until(lambda count=frames: len(watcher.texts(Kind.FRAME)) > count)  # type: ignore[misc]


async def test_each_message_arrives_once_while_tokens_are_renewed() -> None:
    async with guide_server() as server:
        server.expires_s = time.time() + 40
        async with watched(parse_address(server.url), credentials=LOGIN) as (watcher, session):
            await watcher.until_phase(Phase.LIVE)
            since, sent = len(watcher.changes), 0

            def received() -> list[int]:
                messages = map(json.loads, watcher.texts(Kind.FRAME))
                return [message["data"]["index"] for message in messages if message["type"] == "snapshot"]

            async with asyncio.timeout(60):
                while len({token for token, _topics in server.subscriptions} - server.sockets.keys()) < 3:
                    server.expires_s = watcher.now_ns() / 1e9 + 40
                    sent += 1
                    await server.push("snapshot", {"index": sent})
                    await watcher.until(lambda: sent in received())  # noqa: B023 - it is awaited at once
                    watcher.jump(session, 1)
            assert received() == list(range(1, sent + 1))
            assert {change.phase for change in watcher.changes[since:]} == {Phase.LIVE}
            assert {observation.epoch for observation in watcher.seen if observation.kind is Kind.FRAME} == {1}


async def test_socket_of_an_opaque_token_is_kept() -> None:
    async with guide_server() as server, watched(parse_address(server.url), credentials=LOGIN) as (watcher, session):
        await watcher.until_phase(Phase.LIVE)
        await pass_time(watcher, session, 1_000)
        assert len(server.tokens) > 1
        assert list(server.sockets) == server.tokens[:1]
