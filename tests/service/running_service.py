"""Run the gateway as a service under a fake systemd."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

import aiohttp

from helios_desktop.service.config.schema import Config
from helios_desktop.service.service import GatewayService, SystemdNotifier
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from tests.support.gateway import log_in

ADMIN = {"username": "admin", "password": "admin123"}


class Manager:
    """The service manager's end of the notification socket."""

    def __init__(self, path: Path | str) -> None:
        self.path = str(path)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.bind(self.path.replace("@", "\0", 1))
        self._socket.setblocking(False)

    async def result(self) -> list[str]:
        """Receive the next datagram and return its lines."""
        async with asyncio.timeout(60):
            return (await asyncio.get_running_loop().sock_recv(self._socket, 4096)).decode().split("\n")

    def has_more(self) -> bool:
        """Return whether a datagram is pending, and discard it."""
        try:
            self._socket.recv(4096)
        except BlockingIOError:
            return False
        return True

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()


@dataclass
class Running:
    """A running service and a client session for its gateway. `result` supplies the configuration loaded on SIGHUP."""

    service: GatewayService
    gateway: Gateway
    http: aiohttp.ClientSession
    ending: asyncio.Task[bool]
    result: list[Config | Exception] = field(default_factory=list)

    @property
    def url(self) -> str:
        """The URL of node1."""
        return self.gateway.ports["node1"].url

    async def open(self, account: dict[str, str] = ADMIN) -> aiohttp.ClientWebSocketResponse[bool]:
        """Open a WebSocket and consume the initial status message."""
        headers = {"Authorization": f"Bearer {await log_in(self.url, **account)}"}
        websocket = await self.http.ws_connect(f"{self.url}/ws/cluster", headers=headers, autoclose=False)
        assert (await websocket.receive_json(timeout=60))["type"] == "status"
        return websocket


@asynccontextmanager
async def running(config: Config | None = None, environment: dict[str, str] | None = None) -> AsyncIterator[Running]:
    config = Config() if config is None else config
    cluster = SimulatedCluster(Simulation(seed=1, is_stable=True), now_ns=lambda: 1_800_000_000_000_000_000)
    gateway = Gateway({"": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=0))
    result: list[Config | Exception] = [config]

    def read_config() -> Config:
        if isinstance(result[-1], Exception):
            raise result[-1]
        return result[-1]

    service = GatewayService(
        gateway, config, read_config=read_config, certificates=None, notifier=SystemdNotifier(environment or {})
    )
    is_open = asyncio.Event()
    ending = asyncio.create_task(service.run(is_open.set))
    async with aiohttp.ClientSession() as http:
        async with asyncio.timeout(60):
            await is_open.wait()
        yield Running(service, gateway, http, ending, result)
        if not ending.done():
            service.stop()
            service.stop()
        await ending
