"""Connection eviction and memory release under attacks by unauthenticated clients, over real sockets."""

import asyncio
import gc
import json
import socket
import ssl
import struct
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Any

import aiohttp
import pytest
import trustme
from msgspec.structs import replace

from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, Account, LoginFailure
from helios_gateway.admission.http_protocol import HttpConnection
from helios_gateway.admission.limits import Limits
from helios_protocol.endpoints import REFRESH_PATH
from tests.gateway.admission.clients import ASK
from tests.support.gateway import QUIET_LIMITS, RunningGateway, is_alive, serving
from tests.support.programs import import_uvloop
from tests.support.systems import loopback_addresses
from tests.support.waiting import DEADLINE_S, until

pytestmark = [pytest.mark.slow, loopback_addresses]

LIMITS = replace(QUIET_LIMITS, connections=8, header_s=3600, body_s=3600)
"""Limits with timeouts too long to close a connection during a test."""
GET = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
POST = b"POST /api/auth/login HTTP/1.1\r\nHost: localhost\r\n"
PARTIAL_BODY = POST + b"Content-Length: 99\r\n\r\n{"
CHUNKED = POST + b"Transfer-Encoding: chunked\r\n\r\n"
BAD_RECORD = b"\x17\x03\x03\x00\x20" + bytes(32)


@dataclass(frozen=True)
class Attack:
    """Bytes to send: `http` after the TLS handshake (None skips the handshake), then `tcp` without encryption."""

    http: bytes | None = None
    tcp: bytes = b""


def with_header(request: bytes, header: str) -> bytes:
    return request.replace(b"\r\n", f"\r\n{header}\r\n".encode(), 1)


def login_request(password: str) -> bytes:
    body = json.dumps({"username": "admin", "password": password}).encode()
    return POST + b"Content-Length: %d\r\n\r\n" % len(body) + body


STALLS = {
    "silent": Attack(),
    "partial_hello": Attack(tcp=b"\x16\x03\x01\x02\x00\x01"),
    "partial_header": Attack(POST),
    "partial_body": Attack(PARTIAL_BODY),
    "keep_alive": Attack(GET),
    "wrong_token": Attack(GET.replace(b"healthz", b"ws/cluster?token=wrong")),
    "unread_responses": Attack(GET.replace(b"healthz", b"asyncapi.json") * 100),
}
FAILURES = {
    "not_tls": Attack(tcp=GET),
    "bad_record": Attack(b"", BAD_RECORD),
    "bad_record_in_body": Attack(PARTIAL_BODY, BAD_RECORD),
    "not_http": Attack(b"\0" * 100),
    "long_header": Attack(POST + b"X: " + b"x" * 9000),
    "bad_chunk": Attack(CHUNKED + b"ZZ\r\n"),
    "many_chunks": Attack(CHUNKED + b"1\r\nx\r\n" * 500),
    "not_found": Attack(ASK),
    "unread_body": Attack(PARTIAL_BODY.replace(b"login", b"nowhere")),
    "bad_expect": Attack(with_header(GET, "Expect: nothing")),
    "binary_expect": Attack(POST + b"Expect: \xff\r\n\r\n"),
    "bad_json": Attack(POST + b"Content-Length: 1\r\n\r\n{"),
    "bad_upgrade": Attack(with_header(GET, "Connection: upgrade\r\nUpgrade: websocket") + b"\0" * 100),
    "wrong_password": Attack(login_request("wrong") * 10),
}


@dataclass
class Target:
    """A gateway under attack. Its session opens a new connection for each request."""

    served: RunningGateway
    trust: ssl.SSLContext | None
    sockets: ExitStack

    @property
    def port(self) -> int:
        """The gateway's port."""
        return self.served.gateway.ports["node1"].number

    @property
    def evictions(self) -> int:
        """The number of evicted connections."""
        return self.served.gateway.metrics.refused["evicted"]

    async def connect(self, source: str, attack: Attack = STALLS["silent"]) -> socket.socket:
        """Send the attack from the loopback address `source`, and leave the connection open."""
        return self.sockets.enter_context(await asyncio.to_thread(self._connect, source, attack))

    def _connect(self, source: str, attack: Attack) -> socket.socket:
        client = socket.create_connection(("127.0.0.1", self.port), DEADLINE_S, (source, 0))
        with suppress(ConnectionError):
            if attack.http is not None:
                if self.trust is not None:
                    client = self.trust.wrap_socket(client, server_hostname="127.0.0.1")
                client.sendall(attack.http)
            socket.socket.sendall(client, attack.tcp)
        return client


@asynccontextmanager
async def attacked(limits: Limits = LIMITS, *, has_tls: bool = False, **options: Any) -> AsyncIterator[Target]:
    trust = None
    if has_tls:
        authority = trustme.CA()
        trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        authority.configure_trust(trust)
        options["tls"] = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        authority.issue_cert("127.0.0.1").configure_cert(options["tls"])

    connector = aiohttp.TCPConnector(ssl=trust or True, force_close=True)
    async with serving(limits=limits, is_logged_in=False, **options) as served:
        async with aiohttp.ClientSession(connector=connector) as served.http:
            with ExitStack() as sockets:
                yield Target(served, trust, sockets)
        await until(lambda: len(served.gateway.client_limits.connections) == 0)


async def exchange(client: socket.socket, request: bytes = b"") -> bytes:
    client.sendall(request)
    return await asyncio.to_thread(client.recv, 65536)


async def until_closed(client: socket.socket) -> None:
    with suppress(ConnectionError, ssl.SSLError):
        while await asyncio.to_thread(client.recv, 65536):
            pass


@pytest.fixture(params=["asyncio", "uvloop"])
def runner(request: pytest.FixtureRequest) -> Iterator[asyncio.Runner]:
    loop_factory = import_uvloop().new_event_loop if request.param == "uvloop" else None
    with asyncio.Runner(loop_factory=loop_factory) as runner:
        yield runner


@pytest.fixture
def no_gc() -> Iterator[None]:
    """Disable cycle collection, and hide existing objects from `gc.get_objects`."""
    gc.disable()
    gc.freeze()
    yield
    gc.unfreeze()
    gc.enable()


def buffer_owners() -> list[str]:
    names = (type(item).__name__ for item in gc.get_objects())
    return [name for name in names if name in {"SSLProtocol", HttpConnection.__name__}]


@pytest.mark.usefixtures("no_gc", "no_grace")
@pytest.mark.parametrize("name", STALLS | FAILURES)
def test_buffers_are_freed_without_gc(runner: asyncio.Runner, name: str, caplog: pytest.LogCaptureFixture) -> None:
    """Unless the attack ends them, two connections are evicted, one is closed and one is reset."""

    async def run() -> None:
        async with attacked(replace(LIMITS, connections=3), has_tls=True) as target:
            for _ in range(4):
                client = await target.connect("127.0.0.2", (STALLS | FAILURES)[name])
            client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            assert b" 200 " in await exchange(await target.connect("127.0.0.3", Attack(GET)))
            assert buffer_owners()

            target.sockets.close()
            await until(lambda: not buffer_owners())

    runner.run(run())
    assert not [record for record in caplog.records if record.exc_info]


@pytest.mark.usefixtures("no_gc")
async def test_queued_parse_error_is_freed() -> None:
    async with attacked(has_tls=True) as target:
        client = await target.connect("127.0.0.2", Attack(with_header(CHUNKED, "Expect: 100-continue")))
        assert b" 100 " in await exchange(client)

        client.sendall(b"ZZ\r\n")
        client.close()

        await until(lambda: not buffer_owners())


@pytest.mark.usefixtures("no_gc")
@pytest.mark.parametrize("name", ["silent", "partial_hello", "partial_header", "partial_body"])
def test_timeout_frees_buffers(runner: asyncio.Runner, name: str) -> None:
    async def run() -> None:
        async with attacked(replace(LIMITS, header_s=0.5, body_s=0.1), has_tls=True) as target:
            await until_closed(await target.connect("127.0.0.2", STALLS[name]))
            await until(lambda: not buffer_owners())

    runner.run(run())


@pytest.mark.usefixtures("no_grace")
@pytest.mark.parametrize("is_proxied", [False, True])
@pytest.mark.parametrize("name", STALLS)
def test_full_gateway_serves_users(runner: asyncio.Runner, name: str, *, is_proxied: bool) -> None:
    async def run() -> None:
        async with attacked(has_tls=True, is_proxied=is_proxied) as target:
            served = target.served
            await served.log_in()
            websocket = await served.open()
            sources = ["127.0.0.1"] * 12 if is_proxied else [f"127.0.0.{host}" for host in range(2, 14)]
            attackers = [await target.connect(source, STALLS[name]) for source in sources]

            await served.log_in()
            status, _body = await served.ask("POST", REFRESH_PATH, json={"refresh_token": served.refresh_token})

            assert status == 200
            assert await is_alive(websocket)
            await until_closed(attackers[0])
            await websocket.close()

    runner.run(run())


@pytest.mark.usefixtures("endless_grace")
@pytest.mark.parametrize("limits", [LIMITS, replace(LIMITS, connections=100, unauthenticated_connections=8)])
async def test_evicts_oldest_of_busiest_address(limits: Limits) -> None:
    async with attacked(limits) as target:
        user = await target.connect("127.0.0.1")
        oldest, *others = [await target.connect("127.0.0.2") for _ in range(8)]

        await until_closed(oldest)

        for client in (user, *others):
            assert b" 200 " in await exchange(client, GET)
        assert target.evictions == 1


async def test_evicts_by_forwarded_address() -> None:
    async with attacked(is_proxied=True) as target:
        user = await target.connect("127.0.0.1")
        await exchange(user, with_header(GET, "X-Forwarded-For: 192.0.2.1"))

        for _ in range(12):
            await exchange(await target.connect("127.0.0.1"), with_header(GET, "X-Forwarded-For: 192.0.2.2"))

        assert target.evictions == 5
        assert b" 200 " in await exchange(user, login_request("admin123"))


async def test_reused_proxy_connection_is_evictable() -> None:
    async with attacked(replace(LIMITS, connections=1), is_proxied=True) as target:
        pooled_connection = await target.connect("127.0.0.1")
        assert b" 200 " in await exchange(pooled_connection, login_request("admin123"))
        pooled_connection.sendall(PARTIAL_BODY)

        await target.served.log_in()

        await until_closed(pooled_connection)


@pytest.mark.usefixtures("no_grace")
async def test_login_from_attackers_address() -> None:
    async with attacked(replace(LIMITS, connections_per_address=1)) as target:
        attacker = await target.connect("127.0.0.1")

        await target.served.log_in()

        await until_closed(attacker)


@pytest.mark.usefixtures("endless_grace")
@pytest.mark.parametrize("is_proxied", [False, True])
async def test_new_connection_survives_flood(*, is_proxied: bool) -> None:
    async with attacked(is_proxied=is_proxied) as target:
        user = await target.connect("127.0.0.1")
        for host in range(2, 20):
            await target.connect("127.0.0.1" if is_proxied else f"127.0.0.{host}")

        assert b" 200 " in await exchange(user, login_request("admin123"))


@pytest.mark.usefixtures("no_grace")
async def test_authenticated_request_is_not_evicted() -> None:
    async with attacked(replace(LIMITS, connections=1)) as target:
        await target.served.log_in()
        request = with_header(
            PARTIAL_BODY.replace(b"auth/login", b"admin/revoke"),
            f"Authorization: {target.served.headers['Authorization']}\r\nExpect: 100-continue",
        )
        user = await target.connect("127.0.0.1")
        assert b" 100 " in await exchange(user, request)

        assert b" 503 " in await exchange(await target.connect("127.0.0.2"))
        assert b" 200 " in await exchange(user, b'"all": true}'.ljust(98))


@pytest.mark.usefixtures("no_grace")
async def test_password_check_is_not_evicted(monkeypatch: pytest.MonkeyPatch) -> None:
    check_started = asyncio.Event()
    flood_ended = asyncio.Event()
    verify = DEMO_ACCOUNTS.verify

    async def verify_slowly(username: str, password: str) -> Account | LoginFailure:
        check_started.set()
        await flood_ended.wait()
        return await verify(username, password)

    monkeypatch.setattr(DEMO_ACCOUNTS, "verify", verify_slowly)
    async with attacked(is_proxied=True) as target:
        user = await target.connect("127.0.0.1", Attack(login_request("admin123")))
        await until(check_started.is_set)

        for _ in range(12):
            await target.connect("127.0.0.1", Attack(login_request("wrong")))
        await until(lambda: target.evictions == 5)
        flood_ended.set()

        assert b" 200 " in await exchange(user)
