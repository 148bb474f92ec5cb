"""Clients that exceed the limits, and a well-behaved client that must be unaffected."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import aiohttp
import pytest

from tests.e2e.attacks.wire import UPGRADE
from tests.support.gateway import RunningGateway

SELDOM_PER_S = 1e-6
"""A rate so low that no bucket leaks during a test."""
TOPICS = ("status", "latency", "uptime", "snapshot", "custom_metrics", "state_changes", "peer_changes")


def logged(caplog: pytest.LogCaptureFixture, part: str) -> int:
    """Return how many log lines contain this text, and check that no line contains a secret."""
    for secret in ("geheim", "admin123", "Bearer", "token="):
        assert secret not in caplog.text
    return sum(part in line for line in caplog.messages)


async def log_in(
    served: RunningGateway, username: str, password: str, address: str = ""
) -> tuple[int, str, str | None]:
    """Attempt a login and return the status, body and Retry-After header."""
    headers = {"X-Forwarded-For": address} if address else {}
    body = {"username": username, "password": password}
    async with served.http.post(f"{served.url}/api/auth/login", json=body, headers=headers) as answer:
        return answer.status, await answer.text(), answer.headers.get("Retry-After")


async def upgrade(served: RunningGateway, address: str = "") -> tuple[int, str, str | None]:
    """Attempt a WebSocket handshake and return the status, body and Retry-After header.

    Close the socket if it opens.
    """
    headers = {**served.headers, **UPGRADE} | ({"X-Forwarded-For": address} if address else {})
    async with served.http.get(f"{served.url}/ws/cluster", headers=headers) as answer:
        text = "" if answer.status == 101 else await answer.text()
        answer.close()
        return answer.status, text, answer.headers.get("Retry-After")


@asynccontextmanager
async def witness(served: RunningGateway) -> AsyncIterator[None]:
    """Keep a well-behaved client connected, and assert that it misses no messages."""
    async with await served.open() as ws:
        last = await ws.receive_json(timeout=60)
        yield
        await ws.send_str('{"type":"ping"}')
        pong = await ws.receive_json(timeout=60)
        assert pong["type"] == "pong"
        assert pong["prev"] == last["seq"]


async def closed(ws: aiohttp.ClientWebSocketResponse[bool]) -> tuple[int | None, list[str]]:
    """Read until the close frame, and return its code and the errors before it."""
    errors = []
    async with asyncio.timeout(60):
        while (frame := await ws.receive()).type is aiohttp.WSMsgType.TEXT:
            message = json.loads(frame.data)
            if message["type"] == "error":
                errors.append(message["data"]["error"])
    return ws.close_code, errors


async def raw(port: int, sent: bytes = b"") -> bytes:
    """Send `sent`, and return everything that the connection receives until it is closed."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    try:
        writer.write(sent)
        return await asyncio.wait_for(reader.read(), 60)
    finally:
        writer.close()


ASK = b"GET /nowhere HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
