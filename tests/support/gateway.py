"""A gateway for one test, with a client that is logged in."""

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

SLOW = Limits(status_s=3600, latency_s=3600, uptime_s=3600, sweep_s=0.02)
"""Periods so long that no periodic message is sent during a test."""


class Clock:
    """A wall clock that only the test advances."""

    def __init__(self) -> None:
        self.now_ns = 1_800_000_000_000_000_000

    def __call__(self) -> int:
        """Nanoseconds since the epoch."""
        return self.now_ns


@dataclass
class Served:
    """A running gateway and a browser-like session with it."""

    gateway: Gateway
    url: str
    http: aiohttp.ClientSession
    clock: Clock
    headers: dict[str, str] = field(default_factory=dict)
    refresh_token: str = ""

    async def log_in(self, username: str = "admin", password: str = "admin123") -> dict[str, Any]:  # noqa: S107 - the guide's demo login
        """Log in; `headers` are this user's from then on."""
        body = {"username": username, "password": password}
        async with self.http.post(f"{self.url}/api/auth/login", json=body) as answer:
            assert answer.status == 200
            result: dict[str, Any] = await answer.json()
        self.headers = {"Authorization": f"Bearer {result['token']}"}
        self.refresh_token = result["refresh_token"]
        return result

    async def open(self, node: str = "", **options: Any) -> aiohttp.ClientWebSocketResponse[bool]:
        """Open a socket."""
        url = f"{self.url}/ws/cluster" + (f"?node={node}" if node else "")
        opened: aiohttp.ClientWebSocketResponse[bool] = await self.http.ws_connect(url, headers=self.headers, **options)
        return opened

    async def fault(self, **body: Any) -> None:
        """Inject a fault, which must succeed."""
        async with self.http.post(f"{self.url}/api/demo/faults", json=body, headers=self.headers) as answer:
            assert (answer.status, await answer.json()) == (200, {"ok": True})

    async def next_of(self, socket: aiohttp.ClientWebSocketResponse[bool], message_type: str) -> dict[str, Any]:
        """Return the next message of that type, and skip others."""
        async with asyncio.timeout(60):
            while True:
                message: dict[str, Any] = await socket.receive_json()
                if message["type"] == message_type:
                    return message


@asynccontextmanager
async def serving(
    *,
    seed: int = 1,
    is_calm: bool = True,
    accounts: Accounts = DEMO_ACCOUNTS,
    limits: Limits = SLOW,
    speed: float = 1.0,
    is_logged_in: bool = True,
    **options: Any,
) -> AsyncIterator[Served]:
    """Serve a simulation; other arguments are fields of `AccessRules` and `GatewayOptions`."""
    clock = Clock()
    rules = AccessRules(**{name: options.pop(name) for name in [*options] if name in AccessRules.__slots__})
    cluster = SimulatedCluster(Simulation(seed=seed, is_calm=is_calm), now_ns=clock, speed=speed)
    given = {"port": 0, "rules": rules, "limits": limits, "now_ns": clock, **options}
    gateway = Gateway({"": cluster}, GatewayOptions(accounts, **given))
    async with gateway.serving(), aiohttp.ClientSession() as http:
        served = Served(gateway, gateway.ports["node1"].url, http, clock)
        if is_logged_in:
            await served.log_in()
        yield served
