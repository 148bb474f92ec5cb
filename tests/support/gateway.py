"""A per-test gateway with a logged-in client, and WebSocket client helpers that work with any gateway."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any

import aiohttp

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, Accounts
from helios_gateway.admission.access import AccessRules
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from tests.support.waiting import DEADLINE_S

type Socket = aiohttp.ClientWebSocketResponse[bool]

QUIET_LIMITS = Limits(status_s=3600, latency_s=3600, uptime_s=3600, sweep_s=0.02)
"""Limits with intervals so long that no periodic message is sent during a test."""


class Clock:
    """A wall clock that the test advances."""

    def __init__(self) -> None:
        self.now_ns = 1_800_000_000_000_000_000

    def __call__(self) -> int:
        """Return the time in nanoseconds since the epoch."""
        return self.now_ns


@dataclass
class RunningGateway:
    """A running gateway and an HTTP client session for it."""

    gateway: Gateway
    url: str
    http: aiohttp.ClientSession
    clock: Clock
    headers: dict[str, str] = field(default_factory=dict)
    refresh_token: str = ""

    async def log_in(self, username: str = "admin", password: str = "admin123") -> dict[str, Any]:  # noqa: S107 - demo credentials
        """Log in, store the user's token in `headers`, and return the response body."""
        body = {"username": username, "password": password}
        async with self.http.post(f"{self.url}/api/auth/login", json=body) as response:
            assert response.status == 200
            result: dict[str, Any] = await response.json()
        self.headers = {"Authorization": f"Bearer {result['token']}"}
        self.refresh_token = result["refresh_token"]
        return result

    async def ask(self, method: str, path: str, **options: Any) -> tuple[int, str]:
        """Send a request and return the response status and body."""
        async with self.http.request(method, self.url + path, **options) as response:
            return response.status, await response.text()

    async def open(self, node: str = "", **options: Any) -> Socket:
        """Open an authenticated WebSocket, optionally for a specific node."""
        url = f"{self.url}/ws/cluster" + (f"?node={node}" if node else "")
        socket: Socket = await self.http.ws_connect(url, headers=self.headers, **options)
        return socket

    async def fault(self, **body: Any) -> None:
        """Inject a fault and assert that the gateway accepts it."""
        async with self.http.post(f"{self.url}/api/demo/faults", json=body, headers=self.headers) as response:
            assert response.status == 200
            assert await response.json() == {"ok": True}


@asynccontextmanager
async def serving(
    *,
    seed: int = 1,
    is_stable: bool = True,
    accounts: Accounts = DEMO_ACCOUNTS,
    limits: Limits = QUIET_LIMITS,
    speed: float = 0.0,
    is_logged_in: bool = True,
    **options: Any,
) -> AsyncIterator[RunningGateway]:
    """Run a gateway for a simulated cluster. `options` sets fields of `AccessRules` and `GatewayOptions`.

    The simulation is paused unless `speed` is given, so a slow test does not receive unrelated messages.
    """
    clock = Clock()
    rules = AccessRules(**{name: options.pop(name) for name in [*options] if name in AccessRules.__slots__})
    cluster = SimulatedCluster(Simulation(seed=seed, is_stable=is_stable), now_ns=clock, speed=speed)
    gateway_options = {"port": 0, "rules": rules, "limits": limits, "now_ns": clock, **options}
    gateway = Gateway({"": cluster}, GatewayOptions(accounts, **gateway_options))
    async with gateway.serving(), aiohttp.ClientSession() as http:
        served = RunningGateway(gateway, gateway.ports["node1"].url, http, clock)
        if is_logged_in:
            await served.log_in()
        yield served


async def log_in(url: str, username: str = "admin", password: str = "admin123", **options: Any) -> str:  # noqa: S107 - demo credentials
    """Log in over a new connection and return the token. `options` is passed to the aiohttp request."""
    body = {"username": username, "password": password}
    async with aiohttp.ClientSession() as http, http.post(f"{url}/api/auth/login", json=body, **options) as response:
        return str((await response.json())["token"])


async def receive_message(socket: Socket, message_type: str, **data: object) -> dict[str, Any]:
    """Return the next message of the given type that contains `data`, skipping all others."""
    async with asyncio.timeout(DEADLINE_S):
        while True:
            message: dict[str, Any] = await socket.receive_json()
            if message["type"] == message_type and (not data or data.items() <= message["data"].items()):
                return message


async def ping(socket: Socket) -> str:
    """Send a ping, and return the type of the next message."""
    await socket.send_json({"type": "ping"})
    return str((await socket.receive_json(timeout=DEADLINE_S))["type"])


async def is_alive(socket: Socket) -> bool:
    """Send a ping and return whether a pong arrives before the socket closes."""
    await socket.send_json({"type": "ping"})
    async with asyncio.timeout(DEADLINE_S):
        while (frame := await socket.receive()).type is aiohttp.WSMsgType.TEXT:
            if frame.json()["type"] == "pong":
                return True
    return False


async def receive_close(socket: Socket) -> tuple[int, str]:
    """Read until the socket closes, and return the close code and reason."""
    async with asyncio.timeout(DEADLINE_S):
        while (frame := await socket.receive()).type is aiohttp.WSMsgType.TEXT:
            pass
    assert frame.type is aiohttp.WSMsgType.CLOSE, frame
    return frame.data, frame.extra or ""
