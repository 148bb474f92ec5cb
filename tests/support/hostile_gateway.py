"""A gateway that echoes the login's secrets, and sends markup and terminal escapes, in frames and REST bodies."""

import json
import re
import sqlite3
import zlib
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from typing import Final

from aiohttp import web
from aiohttp.test_utils import TestServer

from helios_desktop.core.journal.reader import JournalReader

PASSWORD: Final = "password-of-the-cluster"
TOKEN: Final = "token-0123456789abcdef"
REFRESH_TOKEN: Final = "refresh-0123456789abcdef"
MARKER: Final = "canary"
"""Harmless text that accompanies every attack. A search that cannot find it proves nothing."""
REST_MARKER: Final = "polled"
MARKUP: Final = f"{MARKER}<b>X</b>"
PARSED_MARKUP: Final = f"{MARKER}X"
ESCAPES: Final = "\x1b]0;owned\x07\x1b[2J\x9b31m\x7f\u202ed\u2028\r\n\x08"
HOSTILE: Final = f"{MARKUP} {PASSWORD} {TOKEN} {REFRESH_TOKEN} {ESCAPES}"
CONTROL: Final = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


def assert_no_secrets(text: str, marker: str = MARKER) -> None:
    """Assert that the text repeats what the server sent, but no secret."""
    assert marker in text
    leaks = [line for line in text.splitlines() if any(secret in line for secret in (PASSWORD, TOKEN, REFRESH_TOKEN))]
    assert not leaks, leaks


def assert_harmless(text: str) -> None:
    """Assert that a text for people has no secret and no control character."""
    assert_no_secrets(text)
    assert not CONTROL.search(text), CONTROL.findall(text)


def recording_text(path: Path) -> str:
    """Return everything in a journal or recording, with the compressed observations, events and states decoded."""
    with JournalReader(path) as reader:
        observations = [observation.text for _seq, observation in reader.observations()]
        events = [repr(stored.event()) for stored in reader.notable_events("1")]
    with closing(sqlite3.connect(path)) as connection:
        tables = list(connection.iterdump())
        blobs = [blob for row in connection.execute("SELECT state, samples FROM checkpoint") for blob in row]
    return "\n".join([*observations, *events, *tables, *(repr(zlib.decompress(blob)) for blob in blobs)])


def _frames() -> Iterator[str]:
    """Yield a frame of each type. The status raises an alert, and its Go format makes clients poll."""
    node = {"id": HOSTILE, "state": "Candidate", "term": 5}
    peers = [{"id": f"2{HOSTILE}", "address": HOSTILE}]
    stats = {"count": 9, "avg_value_ms": 2, "min_value_ms": 1, "max_value_ms": 3}
    messages = {
        "status_update": {"node": node, "leader": {"id": ""}, "indices": {"commit_index": 900}, "peers": peers},
        "error": {"error": HOSTILE},
        "state_change": {"old_state": HOSTILE, "new_state": "Candidate", "term": 5},
        "peer_change": {"peer_id": f"2{HOSTILE}", "event_type": "added", "peer_address": HOSTILE},
        "latency": {"aggregated": {HOSTILE: stats}},
        "custom_metrics": {HOSTILE: {"type": "gauge", "value": 1, "help": HOSTILE}},
        HOSTILE: {HOSTILE: HOSTILE},
    }
    for message_type, data in messages.items():
        yield json.dumps({"type": message_type, "timestamp": HOSTILE, "data": data})
    yield json.dumps({"type": "error", "boot": HOSTILE, "data": {"error": HOSTILE}})
    yield HOSTILE


async def _log_in(request: web.Request) -> web.Response:
    if (await request.json())["password"] != PASSWORD:
        return web.json_response({"error": f"{MARKUP} {await request.text()}"}, status=401)
    return web.json_response({"token": TOKEN, "refresh_token": REFRESH_TOKEN})


async def _stream(request: web.Request) -> web.WebSocketResponse:
    socket = web.WebSocketResponse()
    await socket.prepare(request)
    follower = {"node_id": HOSTILE, "state": "Follower", "term": 4, "leader": f"2{HOSTILE}"}
    await socket.send_json({"type": "status", "data": follower})
    status, *others = _frames()
    with suppress(ConnectionError):
        for frame in (status, *others):
            await socket.send_str(frame)
        while not socket.closed:
            with suppress(TimeoutError):
                await socket.receive(timeout=0.5)
            await socket.send_str(status)
    return socket


async def _rest(request: web.Request) -> web.Response:
    text = f"{REST_MARKER} {HOSTILE}"
    if request.path.endswith("/snapshot"):
        return web.json_response({"error": text}, status=500)
    return web.json_response({"current_uptime_ms": 9_000_000, "total_sessions": 1, "comment": text})


@asynccontextmanager
async def hostile_gateway() -> AsyncIterator[str]:
    """Run the gateway, and yield its URL. The login is `admin` with `PASSWORD`."""
    app = web.Application()
    app.router.add_post("/api/auth/login", _log_in)
    app.router.add_get("/ws/cluster", _stream)
    app.router.add_get("/admin/{path:.*}", _rest)
    server = TestServer(app)
    await server.start_server(shutdown_timeout=0.1)  # clients are still connected at the end
    async with server:
        yield str(server.make_url(""))
