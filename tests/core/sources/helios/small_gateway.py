"""A minimal gateway with scripted responses, and helpers for connecting a session to it."""

import asyncio
import contextlib
import random
import ssl
import time
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial

from aiohttp import web
from aiohttp.test_utils import TestServer

from helios_desktop.core.model.observation import ConnectionChange, Kind, Observation, Phase, connection_change
from helios_desktop.core.sources.helios.session import HeliosSession
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials, RefusedPasswords
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.sources.source import SessionOptions
from helios_protocol.subscription import PING_FRAME
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS
from tests.support.waiting import until

STATUS = '{"type":"status","timestamp":"2026-11-23T08:21:37Z","data":{"node_id":"node1"}}'
PONG = '{"type":"pong","timestamp":"2026-11-23T08:21:38Z"}'
PASSWORD = "pass-word-of-the-test"

Hold = Callable[[web.WebSocketResponse, web.Request], Awaitable[None]]


async def hold_politely(ws: web.WebSocketResponse, _request: web.Request) -> None:
    """Behave like a healthy gateway: send a status immediately, and a pong for each ping."""
    await ws.send_str(STATUS)
    async for message in ws:
        if message.data == PING_FRAME:
            await ws.send_str(PONG)


async def hold_dumbly(ws: web.WebSocketResponse, _request: web.Request) -> None:
    """Behave like a real gateway whose hub is not running."""
    async for _message in ws:
        pass


async def let_through(_request: web.Request) -> None:
    """Behave like a direct connection."""


async def swallow(_request: web.Request) -> None:
    """Behave like a firewall that drops the upgrade request."""
    await asyncio.Event().wait()


async def cut_off(request: web.Request) -> None:
    """Behave like a proxy that closes the connection at an upgrade request."""
    assert request.transport is not None
    request.transport.close()


class SmallGateway:
    """A gateway with scripted responses. The last response in each list repeats.

    rest:     responses by REST path; other paths return 404
    swallows: REST paths that never respond
    """

    def __init__(self, hold: Hold = hold_politely) -> None:
        self.hold = hold
        self.login_path = "/api/auth/login"
        self.login_answers: deque[tuple[int, str]] = deque()
        self.socket_answers: deque[tuple[int, str]] = deque()
        self.before_upgrade = let_through
        self.rest: dict[str, deque[tuple[int, str]]] = {}
        self.swallows: set[str] = set()
        self.has_refresh = True
        self.expires_in = 900.0
        self.headers: dict[str, str] = {}  # of a rejected login
        self.calls: list[str] = []
        self.hosts: list[str] = []
        self.socket_tokens: list[str] = []
        self.rest_tokens: list[str] = []
        self.lived_s: list[float] = []
        self.left = asyncio.Event()
        self._asked = asyncio.Event()
        self._tokens = 0

    async def answer(self, request: web.Request) -> web.StreamResponse:
        """Respond to any request."""
        self.calls.append(f"{request.method} {request.path_qs}")
        self.hosts.append(request.host)
        self._asked.set()
        if request.path == "/ws/cluster":
            return await self._answer_socket(request)
        if request.path in self.rest or request.path in self.swallows:
            return await self._answer_rest(request)
        if request.path not in {self.login_path, "/api/auth/refresh" if self.has_refresh else ""}:
            return web.Response(status=404, text="404 page not found\n")
        status, text = next_of(self.login_answers)
        if status != 200:
            return web.Response(status=status, text=text, headers={"Location": "/elsewhere", **self.headers})
        if text:
            return web.Response(text=text)
        self._tokens += 1
        return web.json_response(
            {"token": f"token-number-{self._tokens}", "expires_in": self.expires_in, "refresh_token": "refresh-it"}
        )

    async def until_asked(self, call: str, times: int = 1) -> None:
        """Wait until the request has been received the given number of times."""
        await until(lambda: self.calls.count(call) >= times, self._asked)

    async def _answer_rest(self, request: web.Request) -> web.StreamResponse:
        self.rest_tokens.append(request.headers.get("Authorization", ""))
        if request.path in self.swallows:
            await swallow(request)
        status, text = next_of(self.rest[request.path])
        return web.Response(status=status, text=text, headers={"Location": "/elsewhere"})

    async def _answer_socket(self, request: web.Request) -> web.StreamResponse:
        self.socket_tokens.append(request.headers.get("Authorization", ""))
        await self.before_upgrade(request)
        status, text = next_of(self.socket_answers)
        if status != 200:
            return web.Response(status=status, text=text)
        ws = web.WebSocketResponse()
        await ws.prepare(request)
        opened_s = time.monotonic()
        try:
            await self.hold(ws, request)
        finally:
            self.lived_s.append(time.monotonic() - opened_s)
            self.left.set()
        return ws


def next_of(answers: deque[tuple[int, str]]) -> tuple[int, str]:
    """Return the next response, repeating the last one. Defaults to an empty 200 response."""
    if not answers:
        return (200, "")
    return answers[0] if len(answers) == 1 else answers.popleft()


class SessionWatcher:
    """Collects the observations of a session, and controls its clock."""

    def __init__(self) -> None:
        self.seen: list[Observation] = []
        self.jumped_ns = 0
        self._news = asyncio.Event()
        self.until = partial(until, changed=self._news)

    def now_ns(self) -> int:
        """Return the wall clock plus the simulated jumps."""
        return time.time_ns() + self.jumped_ns

    def see(self, observation: Observation) -> None:
        """Add an observation."""
        self.seen.append(observation)
        self._news.set()

    @property
    def changes(self) -> list[ConnectionChange]:
        """Return the connection changes so far."""
        return [connection_change(observation) for observation in self.seen if observation.kind is Kind.CONNECTION]

    @property
    def answers(self) -> list[Observation]:
        """Return the REST responses so far."""
        return [observation for observation in self.seen if observation.kind is Kind.REST]

    def texts(self, kind: Kind) -> list[str]:
        """Return the text of each observation of the given kind."""
        return [observation.text for observation in self.seen if observation.kind is kind]

    def jump(self, session: HeliosSession, seconds: float) -> None:
        """Advance the clock by `seconds`."""
        self.jumped_ns += int(seconds * NS)
        session.subscribe(ALL_TOPICS)

    async def run_ahead(self, session: HeliosSession, seconds: int) -> None:
        """Advance the clock in steps that are too small to count as a stall."""
        for _step in range(2 * seconds):
            self.jump(session, 0.5)
            await asyncio.sleep(0)

    async def until_phase(self, phase: Phase) -> ConnectionChange:
        """Wait until the connection reaches `phase`, and return the last change."""
        await self.until(lambda: bool(self.changes) and self.changes[-1].phase is phase)
        return self.changes[-1]


@asynccontextmanager
async def served(gateway: SmallGateway, tls: ssl.SSLContext | None = None) -> AsyncIterator[Address]:
    """Serve the gateway, and yield its address."""
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", gateway.answer)
    server = TestServer(app)
    await server.start_server(ssl=tls, shutdown_timeout=0.1)
    try:
        yield Address("http" if tls is None else "https", "127.0.0.1", server.port or 0)
    finally:
        await server.close()


@asynccontextmanager
async def watched(
    address: Address,
    *,
    credentials: Credentials | None = None,
    watcher: SessionWatcher | None = None,
    tls: Tls | None = None,
    node: str | None = None,
    login_path: str = "",
    refused: RefusedPasswords | None = None,
) -> AsyncIterator[tuple[SessionWatcher, HeliosSession]]:
    """Run a session, and yield it with its watcher."""
    watcher = watcher or SessionWatcher()
    session = HeliosSession(
        Endpoint(address, credentials or Credentials("admin", PASSWORD), tls or Tls(), login_path=login_path),
        SessionOptions(
            "node1", watcher.see, watcher.now_ns, random.Random(1), node=node, refused=refused or RefusedPasswords()
        ),
    )
    task = asyncio.create_task(session.run())
    try:
        yield watcher, session
    finally:
        task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task


def text_frame(payload: bytes, *, opcode: int, is_final: bool) -> bytes:
    """Build a raw server frame that aiohttp's server cannot send."""
    assert len(payload) < 126
    return bytes([opcode | (0x80 if is_final else 0), len(payload)]) + payload
