"""A fake Go gateway that reproduces the real one's responses, messages and crashes without a cluster."""

import asyncio
import base64
import hashlib
import json
import ssl
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from aiohttp import web

from tests.support.go_gateway.client_socket import ClientSocket
from tests.support.go_gateway.mode import Mode
from tests.support.go_gateway.responses import (
    INVALID_TOKEN,
    NO_TOKEN,
    NOT_ADMIN,
    StubResponse,
    captured_responses,
    failure,
    message,
)
from tests.support.go_gateway.rest import STATUS_PATH, Accounts, Rest, header_token
from tests.support.waiting import until

HOST: Final = "127.0.0.1"
CADENCE_S: Final = 5.0
FIRST_STATUS_S: Final = 0.002
"""Delay between the upgrade and the first status, which the Go gateway sends from a separate goroutine."""
TOO_EARLY_S: Final = 0.4
"""Connection age below which a disconnect before the first message crashes the fake.

The real gateway is only vulnerable for a few milliseconds. The larger value checks that our client waits 0.5 s.
"""
MAGIC: Final = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
ACCEPTANCE: Final = (
    b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: "
)
BAD_GATEWAY: Final = StubResponse(502, "<html><body><h1>502 Bad Gateway</h1></body></html>\r\n", "text/html")
NO_UPGRADE: Final = "Failed to upgrade connection: websocket: "
UPGRADE_REFUSALS: Final = {
    Mode.PROXY: failure(
        400,
        f"Bad Request\n{NO_UPGRADE}the client is not using the websocket protocol: "
        "'upgrade' token not found in 'Connection' header",
    ),
    Mode.PLUGIN: failure(500, f"Internal Server Error\n{NO_UPGRADE}response does not implement http.Hijacker"),
}
CAPTURES: Final = Path(__file__).parents[2] / "fixtures" / "captures"


class FakeGoGateway:
    """A fake gateway for one node. Use it as a context manager, which fails the test if a client crashed it.

    Attributes:
        mode: The failure mode. Can be changed while running.
        accounts: This gateway's users and tokens.
        rest: Responses to admin GET requests, keyed by path with optional query. Initially a captured leader's
            responses. The status endpoint returns `status` unless overridden here.
        cadence_s: Interval between `status_update` broadcasts, or None to disable them.
        has_crashed: Whether a client disconnected before the first message and within `TOO_EARLY_S`.
        calls: Method, path (without query) and response status of each request.
    """

    def __init__(
        self,
        *,
        mode: Mode = Mode.SUCCESS,
        port: int = 0,
        cadence_s: float | None = CADENCE_S,
        first_status_s: float = FIRST_STATUS_S,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self.mode = mode
        self.port = port
        self.accounts = Accounts()
        self.rest: dict[str, StubResponse] = {}
        self.status: object = None
        self.script_rest(CAPTURES / "rest_leader.json")
        self.cadence_s = cadence_s
        self.has_crashed = False
        self.calls: list[str] = []
        self.sockets: set[ClientSocket] = set()
        self._calls = Rest(self.accounts, self.rest, mode=lambda: self.mode, status=lambda: self.status)
        self._first_status_s = first_status_s
        self._tls = tls
        self._runner: web.AppRunner | None = None
        self._tick_task: asyncio.Task[None] | None = None
        self._crash_task: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()
        self.until = partial(until, changed=self._changed)
        self._stopped = asyncio.Event()

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, _error: BaseException | None, _trace: TracebackType | None
    ) -> None:
        await self.stop()
        if self._crash_task is not None:
            await self._crash_task
        if kind is None:
            assert not self.has_crashed, "a client disconnected before the first message, which can crash the gateway"

    @property
    def url(self) -> str:
        """The base URL. The port is assigned by `start`."""
        return f"{'http' if self._tls is None else 'https'}://{HOST}:{self.port}"

    @property
    def is_running(self) -> bool:
        """Whether the gateway is running."""
        return self._runner is not None

    async def start(self) -> None:
        """Start the server, reusing the previous port after a restart."""
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._answer)
        app.on_response_prepare.append(_without_server)
        self._stopped.clear()
        self._runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.5)
        await self._runner.setup()
        site = web.TCPSite(self._runner, HOST, self.port, ssl_context=self._tls, reuse_address=True)
        await site.start()
        self.port = self._runner.addresses[0][1]
        self._tick_task = asyncio.create_task(self._tick(), name="hub")

    async def stop(self) -> None:
        """Stop the server, and close all WebSockets without a Close frame."""
        runner, self._runner = self._runner, None
        if runner is None:
            return
        self._stopped.set()
        if self._tick_task is not None:
            self._tick_task.cancel()
            with suppress(asyncio.CancelledError):
                await self._tick_task
        # A dropped client reconnects, and asyncio leaks a socket that it accepts while the server closes.
        while accept_tasks := [task for task in asyncio.all_tasks() if "_accept_connection" in repr(task.get_coro())]:
            await asyncio.wait(accept_tasks)
        for site in runner.sites:
            await site.stop()
        sockets = tuple(self.sockets)
        self.drop()
        await runner.cleanup()
        for socket in sockets:
            socket.abort()
        self._changed.set()

    def drop(self) -> None:
        """Close all WebSockets without a Close frame."""
        for socket in tuple(self.sockets):
            socket.drop()

    def script_rest(self, path: Path) -> None:
        """Use the responses and the status of a captured `rest_*.json`."""
        self.rest.update(captured_responses(path))
        self.status = json.loads(self.rest.pop(STATUS_PATH).body)

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(self.cadence_s or CADENCE_S)
            if self.mode.has_status and self.cadence_s is not None:
                for socket in tuple(self.sockets):
                    socket.send(message("status_update", self.status))

    async def _answer(self, request: web.Request) -> web.StreamResponse:
        if request.path == "/ws/cluster":
            return await self._answer_socket(request)
        answer = await self._calls.answer(request)
        self._note(request, answer.status)
        return answer.response()

    def _note(self, request: web.Request, status: int) -> None:
        self.calls.append(f"{request.method} {request.path} {status}")
        self._changed.set()

    async def _answer_socket(self, request: web.Request) -> web.StreamResponse:
        if self.mode is Mode.PROXY_HANGS:
            await self._stopped.wait()
            _transport(request).close()
            return web.Response()
        answer = BAD_GATEWAY if self.mode is Mode.PROXY_502 else self._socket_refusal(request)
        self._note(request, 101 if answer is None else answer.status)
        if answer is not None:
            return answer.response()
        await self._hold(request)
        return web.Response()

    def _socket_refusal(self, request: web.Request) -> StubResponse | None:
        token = request.query.get("token", "") or header_token(request)
        if not token:
            return NO_TOKEN
        user = self.accounts.owner(token)
        if user is None:
            return INVALID_TOKEN
        return UPGRADE_REFUSALS.get(self.mode) if user == "admin" else NOT_ADMIN

    async def _hold(self, request: web.Request) -> None:
        transport = _transport(request)
        accept = base64.b64encode(hashlib.sha1((request.headers["Sec-WebSocket-Key"] + MAGIC).encode()).digest())  # noqa: S324  # required by RFC 6455
        transport.write(ACCEPTANCE + accept + b"\r\n\r\n")
        socket = ClientSocket(
            transport,
            on_ping=lambda socket: socket.send(message("pong")),
            on_left=self._on_client_left,
            is_hub_off=self.mode is Mode.HUB_OFF,
        )
        # Only `socket` closes the connection from now on: asyncio can't abort a TLS transport that was closed twice.
        request.protocol.transport = None
        self.sockets.add(socket)
        self._changed.set()
        greeting = asyncio.get_running_loop().call_later(self._first_status_s, self._greet, socket)
        try:
            await socket.is_closed.wait()
        finally:
            greeting.cancel()
            self.sockets.discard(socket)
            self._changed.set()

    def _greet(self, socket: ClientSocket) -> None:
        if self.mode.has_status:
            socket.send(message("status", self.status))

    def _on_client_left(self, socket: ClientSocket) -> None:
        if not socket.has_sent and socket.age_s < TOO_EARLY_S and self.is_running:
            self.has_crashed = True
            self._crash_task = asyncio.create_task(self.stop(), name="panic")


async def _without_server(_request: web.Request, response: web.StreamResponse) -> None:
    response.headers.popall("Server", None)


def _transport(request: web.Request) -> asyncio.Transport:
    assert isinstance(request.transport, asyncio.Transport), "aiohttp calls no handler for a closed connection"
    return request.transport
