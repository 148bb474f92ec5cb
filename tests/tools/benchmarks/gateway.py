"""Fan-out and loss. The server is a child process, the clients that read are raw sockets in this one."""

import json
import os
import selectors
import socket
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Self

from tests.tools.benchmarks.figure import Figure, Peer
from tests.tools.benchmarks.gateway_server import PASSWORD
from tests.tools.benchmarks.process import Lines, running

NEEDLE = b'"type":"peer_change"'
ROUNDS = 20
PATIENCE_S = 60.0


@dataclass
class Server:
    """One child process."""

    lines: Lines
    host: str
    port: int
    token: str

    def send(self, command: str) -> None:
        """Ask for something; `cpu_s` must be read for each."""
        self.lines.send(command)

    def cpu_s(self) -> float:
        """Wait until it is done; user and system time of the process so far."""
        return float(self.lines.read())

    def ask_cpu_s(self) -> float:
        """The same, at once."""
        self.send("cpu")
        return self.cpu_s()


@contextmanager
def serving(kind: str) -> Iterator[Server]:
    """Start a server: "gateway" (on asyncio's loop), "uvloop" (the same on that one) or "send_str"."""
    with running("gateway_server", kind) as lines:
        url = lines.read()
        host, _, port = url.removeprefix("http://").partition(":")
        token = ""
        if kind != "send_str":
            body = json.dumps({"username": "admin", "password": PASSWORD}).encode()
            with urllib.request.urlopen(urllib.request.Request(f"{url}/api/auth/login", body)) as answer:  # noqa: S310  # our own http URL
                token = json.load(answer)["token"]
        yield Server(lines, host, int(port), token)


@dataclass
class Crowd:
    """Clients that only read, and how many messages each has got."""

    server: Server
    size: int
    selector: selectors.BaseSelector = field(default_factory=selectors.DefaultSelector)
    counts: dict[int, int] = field(default_factory=dict)
    _tails: dict[int, bytes] = field(default_factory=dict)

    def __enter__(self) -> Self:
        for _ in range(self.size):
            connection = connect(self.server)
            connection.setblocking(False)
            self.selector.register(connection, selectors.EVENT_READ)
            self.counts[connection.fileno()] = 0
            self._tails[connection.fileno()] = b""
        self.read_for(0.5)
        return self

    def __exit__(self, *_: object) -> None:
        for key in list(self.selector.get_map().values()):
            self.selector.unregister(key.fileobj)
            os.close(key.fd)
            if isinstance(key.fileobj, socket.socket):
                key.fileobj.detach()
        self.selector.close()

    @property
    def total(self) -> int:
        """Messages that arrived, over all clients."""
        return sum(self.counts.values())

    def read_until(self, total: int) -> None:
        """Read until so many have arrived in all, or for as long as is patient."""
        until = time.monotonic() + PATIENCE_S
        while self.total < total and time.monotonic() < until:
            self._read(0.1)

    def read_for(self, seconds: float) -> None:
        """Read for a while."""
        until = time.monotonic() + seconds
        while (left := until - time.monotonic()) > 0:
            self._read(min(left, 0.1))

    def _read(self, timeout_s: float) -> None:
        for key, _ in self.selector.select(timeout_s):
            try:
                data = os.read(key.fd, 1 << 18)
            except BlockingIOError:
                continue
            if not data:
                self.selector.unregister(key.fileobj)
                continue
            # The tail is shorter than the needle, so nothing is counted twice.
            data = self._tails[key.fd] + data
            self.counts[key.fd] += data.count(NEEDLE)
            self._tails[key.fd] = data[-(len(NEEDLE) - 1) :]


def connect(server: Server, receive_bytes: int = 0) -> socket.socket:
    """Open a WebSocket by hand; the answer's head is read, what follows it is not."""
    connection = socket.socket()
    if receive_bytes:
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_bytes)
    connection.connect((server.host, server.port))
    request = (
        f"GET /ws/cluster?token={server.token} HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\n"
        "Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    )
    connection.sendall(request.encode())
    head = b""
    while b"\r\n\r\n" not in head:
        head += connection.recv(1)
    assert b" 101 " in head, head
    return connection


def fan_out(is_tiny: bool) -> list[Figure]:
    """Return the cost of a delivery, on both event loops."""
    figures = []
    for clients, messages in ((2, 5),) if is_tiny else ((100, 50), (500, 100)):
        peer = Peer("send_str to each", cpu_per_delivery_us("send_str", clients, messages))
        for kind, more in (("gateway", ""), ("uvloop", " on uvloop")):
            what = f"fan-out to {clients} clients{more}, CPU per delivery"
            figures.append(Figure(what, cpu_per_delivery_us(kind, clients, messages), "µs", most=0.1, peer=peer))
    return figures


def cpu_per_delivery_us(kind: str, clients: int, messages: int) -> float:
    """Of the server, in microseconds, over some bursts."""
    with serving(kind) as server, Crowd(server, clients) as crowd:
        before_s = server.ask_cpu_s()
        for number in range(1, ROUNDS + 1):
            server.send(f"burst {messages}")
            crowd.read_until(clients * messages * number)
            server.cpu_s()
        spent_s = server.ask_cpu_s() - before_s
        assert crowd.total == clients * messages * ROUNDS, "messages were lost"
        return spent_s / crowd.total * 1e6


def loss(is_tiny: bool) -> list[Figure]:
    """Return what a burst loses, and what a client that never reads costs the others."""
    return [*_burst(2, 5), *_stuck_client(2, 0.1)] if is_tiny else [*_burst(500, 500), *_stuck_client(50, 3)]


def _burst(clients: int, messages: int) -> list[Figure]:
    with serving("gateway") as server, Crowd(server, clients) as crowd:
        server.send(f"burst {messages}")
        crowd.read_until(clients * messages)
        server.cpu_s()
        lost = clients * messages - crowd.total
    return [Figure(f"messages dropped in a burst of {messages} to {clients} clients", lost, "messages", most=0)]


def _stuck_client(clients: int, seconds: float) -> list[Figure]:
    """Count the deliveries to clients that read, before and after one joined that does not."""
    with serving("gateway") as server, Crowd(server, clients) as crowd:

        def deliveries() -> int:
            before = crowd.total
            server.send(f"pace 100 0.01 {seconds}")
            crowd.read_until(before + 1)
            crowd.read_for(seconds + 0.5)
            server.cpu_s()
            return crowd.total - before

        alone = deliveries()
        with connect(server, receive_bytes=4096):
            ratio = deliveries() / alone
    return [Figure("deliveries while one client never reads", ratio * 100, "% of the rate before", least=100)]
