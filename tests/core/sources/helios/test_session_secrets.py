"""Redaction of secrets echoed by a gateway, without corrupting data that resembles them."""

import json
from collections import deque

import pytest
from aiohttp import web

from helios_desktop.core.model.observation import Kind, Phase
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import Status
from tests.core.sources.helios.small_gateway import SessionWatcher, SmallGateway, hold_politely, served, watched
from tests.support.spec_server import message_text


async def observe(password: str, *frames: str, close_reason: str = "") -> SessionWatcher:
    async def hold(ws: web.WebSocketResponse, _request: web.Request) -> None:
        for text in frames:
            await ws.send_str(text)
        await ws.close(message=close_reason.encode())

    gateway = SmallGateway(hold)
    gateway.login_answers.append((200, '{"token":"tk-7","refresh_token":"rf-8"}'))
    async with served(gateway) as address, watched(address, credentials=Credentials("ada", password)) as (watcher, _):
        await watcher.until_phase(Phase.BACKOFF)
    return watcher


@pytest.mark.parametrize("password", ["Qz", "Qz7-x", "Qz-horse-staple", 'Qz"<\\ü'])
async def test_secrets_are_redacted_outside_ordinary_data(password: str, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG", "helios_desktop")
    sentence = f"ada:{password} tk-7 rf-8 failed"
    frames = [
        message_text("error", {"error": sentence}),
        message_text("error", {"error": "no", "request": json.dumps({"login": sentence})}),
        message_text("audit", {sentence: [sentence]}),
        message_text(sentence, None),
        message_text("status", sentence),
        message_text("status", {"node_id": "node1", "last_error": sentence}),
        sentence,
        message_text("error", {"error": sentence + "x" * 100_000}),
    ]
    watcher = await observe(password, *frames, close_reason=sentence)
    output = "".join(observation.text for observation in watcher.seen) + caplog.text
    assert [secret for secret in ("Qz", "tk-7", "rf-8") if secret in output] == []
    assert [text.count("ada:… … … failed") for text in watcher.texts(Kind.FRAME)] == [1, 1, 2, 1, 1, 1, 1, 1]
    assert watcher.changes[-1].detail.endswith("ada:… … … failed")


@pytest.mark.parametrize(
    "password", ["admin", "admin123", "node1", "Leader", "error", "type", "data", "2026", "1", "e"]
)
async def test_password_that_is_a_common_word_damages_no_data(password: str) -> None:
    frames = [
        message_text(
            "status", {"node_id": "node1", "state": "Leader", "term": 1, "commit_index": 2026, "peers": ["admin"]}
        ),
        message_text("custom_metrics", {"errors": {"type": "counter", "help": "admin data of node1", "value": 1}}),
        message_text("error", {"error": "node10 needs an administrator"}),
    ]
    assert (await observe(password, *frames)).texts(Kind.FRAME) == frames


@pytest.mark.parametrize(
    "answer", [(500, "ada:Qz7 failed"), (500, '{"why":"ada:Qz7 failed"}'), (200, "{ada:Qz7 failed")]
)
async def test_short_password_is_removed_from_a_rest_error(answer: tuple[int, str]) -> None:
    gateway = SmallGateway()
    gateway.hold, gateway.rest[RestCall.STATUS.value] = hold_politely, deque([answer])
    login = Credentials("ada", "Qz7")
    async with served(gateway) as address, watched(address, credentials=login) as (watcher, session):
        session.poll(frozenset({Status}))
        await watcher.until(lambda: bool(watcher.answers))
    assert watcher.answers[0].text == answer[1].replace("Qz7", "…")
