"""A minimal gateway written from the Helios protocol docs alone. It shares no code with the real gateway."""

import asyncio
import json
import secrets
import ssl
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, Final, Literal

import jwt
from aiohttp import web
from aiohttp.test_utils import TestServer
from aiohttp.typedefs import Middleware

USERNAME: Final = "admin"
PASSWORD: Final = "admin123"
TIMESTAMP: Final = "2024-01-15T10:30:00Z"
EXAMPLES: Final[dict[str, dict[str, Any]]] = {
    "status": {
        "node_id": "node1",
        "state": "Leader",
        "term": 5,
        "commit_index": 1000,
        "last_applied": 1000,
        "leader": "node1",
        "peers": ["node2", "node3"],
    },
    "latency": {
        "aggregated": {
            "append_entries": {"count": 1000, "avg_value_ms": 2.5, "min_value_ms": 1.0, "max_value_ms": 10.0}
        }
    },
    "uptime": {"current_uptime": "24h30m0s", "total_sessions": 5, "total_uptime": "120h15m30s"},
    "snapshot": {"index": 1000, "term": 5, "size_bytes": 1048576, "duration_ms": 150},
    "custom_metrics": {"request_count": {"type": "counter", "help": "Total number of requests", "value": 1500}},
    "error": {"error": "Failed to retrieve cluster status"},
    "peer_change": {"event_type": "added", "peer_id": "node4", "peer_address": "localhost:8004"},
    "state_change": {"old_state": "Follower", "new_state": "Leader", "term": 6},
}
"""The `data` of each example message in the protocol docs, by message type."""


def latency_example(average_ms: float) -> dict[str, Any]:
    """Return the `data` of a latency message with this average."""
    stats = {"count": 1000, "avg_value_ms": average_ms, "min_value_ms": 1.0, "max_value_ms": 4 * average_ms}
    return {"aggregated": {"append_entries": stats}}


def message_text(message_type: str, data: object, indent: int | None = None) -> str:
    """Return a message as JSON."""
    return json.dumps({"type": message_type, "timestamp": TIMESTAMP, "data": data}, indent=indent)


@dataclass(frozen=True)
class Choices:
    """Behaviour that the protocol docs do not specify.

    Attributes:
        login_status: The status of a successful login.
        login_fields: Fields beside the token in its response.
        content_type: The content type of that response.
        token_prefix: Text before the random part of an opaque token.
        elsewhere: The status and body for undocumented paths.
        subprotocols: The reaction to offered subprotocols. Node.js's `ws` library accepts the first.
        pong_fields: Fields beside `type` in a pong, or None to ignore pings.
        is_binary: Whether messages are sent as binary frames.
    """

    login_status: int = 200
    login_fields: Mapping[str, object] = field(default_factory=dict)
    content_type: str = "application/json"
    token_prefix: str = ""
    elsewhere: tuple[int, str] = (404, "404: Not Found")
    subprotocols: Literal["first", "ignore", "refuse"] = "first"
    pong_fields: Mapping[str, object] | None = field(default_factory=dict)
    is_binary: bool = False


class SpecServer:
    """A server that sends a status on connect and then periodically. Use `push` to send other messages.

    Attributes:
        status: The `data` of status messages.
        expires_s: The `exp` claim of issued tokens, in seconds since the epoch, or None for opaque tokens.
        sockets: Open WebSockets, by token.
        subscriptions: The token and `data` of each `subscribe` message received.
        login: The accepted username and password.
        has_login: Whether authentication is enabled.
        is_running: Whether new WebSockets are accepted. Cleared by `stop`.
        is_accepting: An event for which new WebSockets wait.
        is_simulated: Whether messages have the mark of our simulator, which the protocol docs do not have.
        socket_headers: Extra headers for the response to a WebSocket upgrade.
        choices: This server's behaviour wherever the protocol docs leave it open.
        logins: The number of login requests.
    """

    def __init__(self) -> None:
        self.url = ""
        self.status = dict(EXAMPLES["status"])
        self.expires_s: float | None = None
        self.tokens: list[str] = []
        self.sockets: dict[str, web.WebSocketResponse] = {}
        self.subscriptions: list[tuple[str, dict[str, bool]]] = []
        self.login = {"username": USERNAME, "password": PASSWORD}
        self.has_login = True
        self.is_running = True
        self.is_accepting = asyncio.Event()
        self.is_accepting.set()
        self.is_simulated = False
        self.socket_headers: dict[str, str] = {}
        self.choices = Choices()
        self.logins = 0

    def _message(self, message_type: str, **fields: object) -> str:
        mark = {"simulated": True} if self.is_simulated else {}
        return json.dumps({"type": message_type, "timestamp": TIMESTAMP, **fields, **mark})

    async def push(self, message_type: str, data: object) -> None:
        """Send a message to all open sockets, unless the latest subscription excludes its type."""
        topics = self.subscriptions[-1][1] if self.subscriptions else {}
        if topics.get(message_type, topics.get(f"{message_type}s", True)):
            await self.send(self._message(message_type, data=data))

    async def send(self, frame: str) -> None:
        """Send a frame to all open sockets."""
        sends = (self._send_to(socket, frame) for socket in self.sockets.values())
        await asyncio.gather(*sends, return_exceptions=True)  # a socket may be closing

    async def _send_to(self, socket: web.WebSocketResponse, frame: str) -> None:
        if self.choices.is_binary:
            await socket.send_bytes(frame.encode())
        else:
            await socket.send_str(frame)

    async def stop(self) -> None:
        """Close all sockets, and refuse new ones until `is_running` is set again."""
        self.is_running = False
        await asyncio.gather(*(socket.close() for socket in self.sockets.values()))

    async def repeat_status(self) -> None:
        """Send the status every second until cancelled. The documented 5 s leaves too little slack under load."""
        while True:
            await asyncio.sleep(1)
            await self.push("status", self.status)

    async def log_in(self, request: web.Request) -> web.Response:
        """Handle `POST /api/auth/login`."""
        self.logins += 1
        if not self.has_login:
            raise web.HTTPNotFound
        if await request.json() != self.login:
            raise web.HTTPUnauthorized
        token = self.choices.token_prefix + secrets.token_hex(32)
        if self.expires_s is not None:
            token = jwt.encode({"exp": self.expires_s}, jwt.Key.from_secret(token))
        self.tokens.append(token)
        choices = self.choices
        reply = {"token": token, **choices.login_fields}
        return web.json_response(reply, status=choices.login_status, content_type=choices.content_type)

    async def answer_elsewhere(self, _request: web.Request) -> web.Response:
        """Handle a request for an undocumented path."""
        status, text = self.choices.elsewhere
        return web.Response(status=status, text=text)

    async def stream(self, request: web.Request) -> web.WebSocketResponse:
        """Handle `GET /ws/cluster`."""
        token = request.query.get("token") or request.headers.get("Authorization", "").removeprefix("Bearer ")
        await self.is_accepting.wait()
        if not self.is_running:
            raise web.HTTPServiceUnavailable
        if self.has_login and token not in self.tokens:
            raise web.HTTPUnauthorized
        offer = request.headers.get("Sec-WebSocket-Protocol", "")
        if offer and self.choices.subprotocols == "refuse":
            raise web.HTTPBadRequest
        socket = web.WebSocketResponse(protocols=offer.split(",")[:1] if self.choices.subprotocols == "first" else ())
        socket.headers.update(self.socket_headers)
        await socket.prepare(request)
        self.sockets[token] = socket
        try:
            await self._send_to(socket, self._message("status", data=self.status))
            async for frame in socket:
                message = frame.json()
                if message["type"] == "ping" and self.choices.pong_fields is not None:
                    await self._send_to(socket, self._message("pong", **self.choices.pong_fields))
                elif message["type"] == "subscribe":
                    self.subscriptions.append((token, message["data"]))
        finally:
            if self.sockets.get(token) is socket:
                del self.sockets[token]
        return socket


@asynccontextmanager
async def spec_server(*proxies: Middleware, tls: ssl.SSLContext | None = None) -> AsyncIterator[SpecServer]:
    """Run a `SpecServer` on a free local port. `proxies` are middlewares that see each request first."""
    server = SpecServer()
    app = web.Application(middlewares=proxies)
    app.add_routes([web.post("/api/auth/login", server.log_in), web.get("/ws/cluster", server.stream)])
    app.router.add_route("*", "/{path:.*}", server.answer_elsewhere)
    http_server = TestServer(app)
    await http_server.start_server(ssl=tls)
    async with http_server:
        server.url = str(http_server.make_url(""))
        statuses = asyncio.create_task(server.repeat_status())
        try:
            yield server
        finally:
            statuses.cancel()
            await server.stop()
