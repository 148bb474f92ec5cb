"""Several gateways of one cluster, with a real NATS server between them, in processes that a test can kill."""

import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

import aiohttp
import nats
from nats.js.errors import NotFoundError

from helios_gateway.accounts.account_database import AccountDatabase
from helios_gateway.accounts.accounts import AccountRole, Passwords
from tests.e2e.etcd.cluster import Cluster, free_port, until
from tests.programs import find_server

NATS_SERVER: Final = find_server("nats", "nats-server")
_CONFIGURATION: Final = """
[cluster]
sources = ["{source}"]
nats = "nats://127.0.0.1:{nats}"

[server]
port = {port}

[accounts]
file = "{accounts}"

[limits]
status_s = 1.0
latency_s = 1.0
"""


class ServerProcess:
    """A program that a test starts, freezes and kills."""

    def __init__(self, name: str, folder: Path, environment: Mapping[str, str]) -> None:
        self.name = name
        self.port = free_port()
        self._folder = folder / name
        self._folder.mkdir()
        self._environment = {**os.environ, **environment}
        self._process: subprocess.Popen[bytes] | None = None

    def _command(self) -> Sequence[str]:
        raise NotImplementedError

    @property
    def pid(self) -> int:
        """The number of the process; 0 before the first start."""
        return 0 if self._process is None else self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether the process exists."""
        return self._process is not None and self._process.poll() is None

    @property
    def log(self) -> str:
        """What the process has written."""
        return (self._folder / "log").read_text("utf-8")

    def start(self) -> None:
        """Start the process."""
        with (self._folder / "log").open("ab") as log:
            self._process = subprocess.Popen(self._command(), env=self._environment, stdout=log, stderr=log)

    def send(self, number: signal.Signals) -> None:
        """Send a signal to the process."""
        if self._process is not None and self.is_running:
            self._process.send_signal(number)

    def kill(self) -> None:
        """End the process without a warning."""
        self.send(signal.SIGKILL)
        if self._process is not None:
            self._process.wait()


class NatsServer(ServerProcess):
    """A NATS server with JetStream."""

    def __init__(self, folder: Path) -> None:
        super().__init__("nats", folder, {})
        self._configuration = self._folder / "nats.conf"
        self.configure()

    def _command(self) -> Sequence[str]:
        return [NATS_SERVER, "-a", "127.0.0.1", "-p", str(self.port), "-c", str(self._configuration)]

    def configure(self, settings: str = "") -> None:
        """Change the settings, also of a running server."""
        self._configuration.write_text(f"jetstream {{ store_dir: '{self._folder}/data' }}\n{settings}", "utf-8")
        self.send(signal.SIGHUP)


class SharingGateway(ServerProcess):
    """A gateway with its own recordings. All gateways have the same accounts."""

    def __init__(self, name: str, folder: Path, source: str, nats: NatsServer, accounts: Path) -> None:
        super().__init__(name, folder, {f"XDG_{kind}_HOME": str(folder / name) for kind in ("DATA", "CONFIG", "STATE")})
        self._token = ""
        text = _CONFIGURATION.format(source=source, nats=nats.port, port=self.port, accounts=accounts)
        (self._folder / "gateway.toml").write_text(text, "utf-8")

    def _command(self) -> Sequence[str]:
        return [sys.executable, "-m", "helios_gateway", "--config", str(self._folder / "gateway.toml")]

    def start(self) -> None:
        """Start the gateway. It knows none of its earlier tokens."""
        self._token = ""
        super().start()

    @property
    def url(self) -> str:
        """The address of the gateway."""
        return f"http://127.0.0.1:{self.port}"

    async def is_ready(self, http: aiohttp.ClientSession) -> bool:
        """Return whether the gateway accepts clients."""
        try:
            async with http.get(f"{self.url}/readyz") as answer:
                return answer.ok
        except (aiohttp.ClientError, OSError):
            return False

    async def token(self, http: aiohttp.ClientSession) -> str:
        """Return a token, which all clients share. Raises `aiohttp.ClientError` if the gateway does not respond."""
        if not self._token:
            login = {"username": "ada", "password": PASSWORD}
            async with http.post(f"{self.url}/api/auth/login", json=login, raise_for_status=True) as answer:
                self._token = (await answer.json())["token"]
        return self._token


PASSWORD: Final = "correct horse"


def create_accounts(path: Path) -> None:
    """Create the accounts of all gateways."""
    database = AccountDatabase(path)
    database.add("ada", Passwords().hash(PASSWORD), AccountRole.ADMIN)
    database.close()


_HEARTBEAT_S: Final = 4.0
"""A client leaves a gateway that was frozen for one and a half times as long."""
_SHARED: Final = 1_000_000
"""See `Envelopes`: the lower half of these numbers belongs to messages that all gateways send."""


@dataclass
class Client:
    """A client of the documented API that resumes at another gateway when it loses its connection.

    received: the shared messages by number, without a gap; `Fleet.check` removes the older ones
    lost:     what gateways reported as missing
    faults:   what was lost or repeated without a report
    error:    the last message, if it is an error
    """

    node: str
    gateways: Sequence[SharingGateway]
    http: aiohttp.ClientSession
    turn: int
    boot: str = ""
    seq: int = 0
    shared: int = 0
    received: dict[int, str] = field(default_factory=dict)
    lost: list[str] = field(default_factory=list)
    faults: list[str] = field(default_factory=list)
    connections: int = 0
    error: str = ""

    async def run(self) -> None:
        """Receive messages until cancelled."""
        while True:
            self.turn += 1
            gateway = self.gateways[self.turn % len(self.gateways)]
            with contextlib.suppress(aiohttp.ClientError, OSError):
                await self._receive(gateway)
            await asyncio.sleep(0.1)

    async def _receive(self, gateway: SharingGateway) -> None:
        query = {"node": self.node, "token": await gateway.token(self.http)}
        if self.boot:
            query["since"] = f"{self.boot}:{self.seq}"
        async with self.http.ws_connect(f"{gateway.url}/ws/cluster", params=query, heartbeat=_HEARTBEAT_S) as socket:
            self.connections += 1
            is_first = True
            async for frame in socket:
                if frame.type is aiohttp.WSMsgType.TEXT:
                    self._on_message(gateway, frame.json(), is_first=is_first)
                    is_first = False

    def _on_message(self, gateway: SharingGateway, message: dict[str, Any], *, is_first: bool) -> None:
        seq, prev = message["seq"], message["prev"]
        error = self.error = message["data"].get("error", "") if message["type"] == "error" else ""
        if "cannot resume" in error or "dropped" in error:
            self.lost.append(f"{gateway.name}: {error}")
            self.received.clear()
        elif self.boot != message["boot"] and not is_first and not prev:
            self.received.clear()  # the gateway has left a stream, or joined one
        elif self.boot and prev != self.seq:
            self.faults.append(f"{gateway.name}: {message['type']} {seq} follows {prev}, not {self.seq}")
        if self.boot == message["boot"] and seq <= self.seq:
            self.faults.append(f"{gateway.name}: {message['type']} {seq} after {self.seq}")
        if self.boot != message["boot"]:
            self.shared = 0
        self.boot, self.seq = message["boot"], seq
        if seq % _SHARED < _SHARED // 2:
            self.received[seq] = f"{message['type']} {message['timestamp']} {message['data']}"
            self.shared = seq


P = TypeVar("P", bound=ServerProcess)


async def find_holder(server: NatsServer, gateways: Sequence[P]) -> P:
    """Wait until one of the gateways holds the lease of a cluster, and return it."""
    client = await nats.connect(f"nats://127.0.0.1:{server.port}")
    stream = client.jetstream()
    by_pid = {str(gateway.pid): gateway for gateway in gateways if gateway.is_running}
    try:
        while True:
            for info in await stream.streams_info():
                name = info.config.name or ""
                if name.endswith("-lease"):
                    with contextlib.suppress(NotFoundError):
                        value = (await (await stream.key_value(name.removeprefix("KV_"))).get("holder")).value
                        _host, pid, _id = (value or b"").decode().split()
                        if pid in by_pid:
                            return by_pid[pid]
            await asyncio.sleep(0.05)
    finally:
        await client.close()


@dataclass
class Fleet:
    """The gateways, and the clients that compare what they get from them."""

    nats: NatsServer
    gateways: Sequence[SharingGateway]
    clients: Sequence[Client]
    http: aiohttp.ClientSession

    async def wait_until_served(self) -> None:
        """Wait until all gateways accept clients, and all clients get what is observed now."""
        for gateway in self.gateways:
            await until(partial(gateway.is_ready, self.http))
        await until(lambda: len({client.boot for client in self.clients}) == 1)
        boot, newest = self.clients[0].boot, self.newest()
        await until(lambda: all(one.boot not in {boot, ""} or one.shared // _SHARED > newest for one in self.clients))
        if any(client.boot != boot for client in self.clients):
            await self.wait_until_served()

    def newest(self) -> int:
        """Return the number of the latest message of the stream that a client knows."""
        return max(client.shared for client in self.clients) // _SHARED

    def check(self) -> list[str]:
        """Return what clients did not get, got twice, or got in different forms, without a report."""
        faults = [f"{client.node}: {fault}" for client in self.clients for fault in client.faults]
        for node in {client.node for client in self.clients}:
            clients = [client for client in self.clients if client.node == node]
            sent: dict[int, str] = {}
            for client in clients:
                for seq, text in client.received.items():
                    if sent.setdefault(seq, text) != text:
                        faults.append(f"{node}: message {seq} is {text} and {sent[seq]}")
            for client in clients:
                missing = sent.keys() - client.received.keys()
                first, last = min(client.received, default=0), max(client.received, default=0)
                faults += [f"{node}: no message {seq}: {sent[seq]}" for seq in missing if first < seq < last]
            known_by_all = min(client.shared for client in clients)
            for client in clients:
                client.received = {seq: text for seq, text in client.received.items() if seq >= known_by_all}
                client.faults.clear()
        return faults

    async def holder(self) -> SharingGateway:
        """Wait until a gateway observes the cluster, and return it."""
        return await find_holder(self.nats, self.gateways)

    async def take_over_s(self) -> float:
        """Wait until a client gets something that another gateway observes, and return how long that took."""
        began, before = time.monotonic(), self.newest()
        await until(lambda: self.newest() > before + 1)
        return time.monotonic() - began


@contextlib.asynccontextmanager
async def running_fleet(folder: Path, cluster: Cluster, clients: int) -> AsyncIterator[Fleet]:
    """Start a NATS server, three gateways of an etcd cluster, and clients that are spread over them."""
    accounts = folder / "accounts.sqlite"
    create_accounts(accounts)
    server = NatsServer(folder)
    source = "etcd://" + ",".join(f"127.0.0.1:{member.port}" for member in cluster.members.values())
    gateways = [SharingGateway(f"gateway{number}", folder, source, server, accounts) for number in range(1, 4)]
    try:
        for process in (server, *gateways):
            process.start()
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(limit=0)) as http:
            nodes = sorted(cluster.members)
            # One client per gateway stays there. The others go to the next one when they lose their connection.
            staying = [Client(nodes[0], [gateway], http, 0) for gateway in gateways]
            moving = [Client(nodes[number // 3 % len(nodes)], gateways, http, number) for number in range(clients - 3)]
            fleet = Fleet(server, gateways, staying + moving, http)
            async with asyncio.TaskGroup() as group:
                running = [group.create_task(client.run()) for client in fleet.clients]
                await fleet.wait_until_served()
                yield fleet
                for task in running:
                    task.cancel()
    finally:
        for process in (*gateways, server):
            process.kill()
