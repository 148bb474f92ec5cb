"""Cancellation while a client closes, as when the app quits just after a session was stopped."""

import asyncio
from typing import Any

import aiohttp
import pytest

from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint


@pytest.mark.parametrize("loop_iterations", [1, 2])
async def test_cancelled_close_leaks_no_session(loop_iterations: int, monkeypatch: pytest.MonkeyPatch) -> None:
    sessions: list[aiohttp.ClientSession] = []
    session_class = aiohttp.ClientSession

    def open_session(**options: Any) -> aiohttp.ClientSession:
        sessions.append(session_class(**options))
        return sessions[-1]

    monkeypatch.setattr(aiohttp, "ClientSession", open_session)
    client = GatewayClient(Endpoint(Address("http", "127.0.0.1", 1), Credentials()))

    closing = asyncio.create_task(client.close())
    for _ in range(loop_iterations):
        await asyncio.sleep(0)
    closing.cancel()
    await asyncio.wait({closing})

    assert [session.closed for session in sessions] == [True, True]
