"""The WebSocket of a check is never closed too early, not even while it is being opened (wire.md §2, "Closing")."""

import asyncio
import time
from collections.abc import Callable

import aiohttp
import pytest

from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.helios.gateway_check_steps import CheckSocket
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from tests.tools.go_gateway.gateway import RealGateway


class SlowGateway(GatewayClient):
    """`open_socket` returns only when `may_return` is set; `on_return` is called immediately afterwards."""

    def __init__(self, url: str) -> None:
        super().__init__(Endpoint(parse_address(url), Credentials()))
        self.may_return = asyncio.Event()
        self.on_return: Callable[[], object] = lambda: None

    async def open_socket(self, token: str, since: str = "") -> aiohttp.ClientWebSocketResponse:
        """Open the WebSocket, and wait."""
        opened = await super().open_socket(token, since)
        await self.may_return.wait()
        asyncio.get_running_loop().call_soon(self.on_return)
        return opened


async def test_cancelled_websocket_is_closed_only_after_its_minimum_age() -> None:
    async with RealGateway(first_status_s=20.0) as stub:
        gateway = SlowGateway(stub.url)
        checked = CheckSocket(gateway, time.time_ns)
        opening = asyncio.create_task(checked.open(stub.accounts.make_token("admin")))
        await stub.until(lambda: bool(stub.sockets))
        opening.cancel()
        with pytest.raises(asyncio.CancelledError):
            await opening
        asyncio.get_running_loop().call_later(0.1, gateway.may_return.set)
        await checked.close()
        await gateway.close()
        await stub.until(lambda: not stub.sockets)
    # If the socket had been closed too early, the stub would have crashed and failed this test.


async def test_websocket_cancelled_just_after_opening_is_closed_safely() -> None:
    async with RealGateway(first_status_s=20.0) as stub:
        gateway = SlowGateway(stub.url)
        checked = CheckSocket(gateway, time.time_ns)
        opening = asyncio.create_task(checked.open(stub.accounts.make_token("admin")))
        gateway.on_return = opening.cancel
        gateway.may_return.set()
        with pytest.raises(asyncio.CancelledError):
            await opening
        await checked.close()
        await gateway.close()
        await stub.until(lambda: not stub.sockets)


async def test_close_without_open_does_nothing() -> None:
    async with RealGateway() as stub:
        gateway = SlowGateway(stub.url)
        await CheckSocket(gateway, time.time_ns).close()
        await gateway.close()
        assert stub.calls == []
