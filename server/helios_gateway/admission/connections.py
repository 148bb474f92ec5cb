"""TCP and TLS connections: the listening ports, and the limits on new connections."""

import asyncio
import errno
import logging
import math
import socket
import ssl
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Final, cast

from aiohttp import web

from helios_gateway.accounts.accounts import Accounts
from helios_gateway.admission.addresses import MAX_PORT, rate_key
from helios_gateway.admission.http_protocol import RETRY_WHEN_FULL_S, HttpConnection
from helios_gateway.admission.limits import Limits, SocketQuota
from helios_gateway.admission.login_throttle import LoginThrottle
from helios_gateway.admission.rates import Rate, RateLimiter
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.metrics.counters import Metrics
from helios_system.portable import IS_WINDOWS
from helios_system.sockets import accept
from helios_system.tasks import Tasks, keep_running

_LINGER_S: Final = 1.0
"""Rejected clients have this long to read the reason."""
_TLS_SHUTDOWN_S: Final = 1.0
_ACCEPT_RETRY_S: Final = 0.5
"""If the system cannot accept connections, retrying immediately would keep the event loop busy."""
_log = logging.getLogger(__name__)
_BACKLOG: Final = 1024


class Connections:
    """Counts the connections of all ports of a gateway, and rejects new connections above the limits.

    Args:
        limits: The maximum numbers and rate of connections, and the HTTP timeouts.
        rejections: Counts and logs what is rejected.
        now_s: Returns the time of a monotonic clock.
        is_proxied: Whether the connections come from a proxy, so that the limits per address do not apply.

    Attributes:
        surplus: How many connections are accepted per iteration of the event loop, and how many rejected ones can
            linger. Both use open files beyond the limit.
    """

    def __init__(
        self, limits: Limits, rejections: RejectionLog, now_s: Callable[[], float], *, is_proxied: bool = False
    ) -> None:
        self.limits = limits
        self.surplus = max(8, min(64, limits.connections // 8))
        self._rejections = rejections
        self._now_s = now_s
        self._is_proxied = is_proxied
        rate = Rate(limits.connects_per_s, limits.connects_burst)
        self._rate_by_address: RateLimiter[str] = RateLimiter(rate, limits.keys)
        self._lingering: set[_RejectedConnection] = set()
        self._addresses: dict[HttpConnection, str] = {}
        self._count_by_address: Counter[str] = Counter()  # including TLS handshakes
        self._handshake_count = 0

    def __len__(self) -> int:
        """Return the number of open connections."""
        return len(self._addresses)

    def factory(self, server: web.Server, host: str, *, is_admitted: bool = False) -> Callable[[], asyncio.Protocol]:
        """Return the protocol factory for an accepted connection.

        Args:
            server: The aiohttp server that handles the requests.
            host: The client's IP address.
            is_admitted: Whether the connection has already passed the limits, in `begin_handshake`.
        """
        return lambda: _NewConnection(partial(self._accept, server, rate_key(host), is_admitted=is_admitted))

    def begin_handshake(self, host: str) -> bool:
        """Count a new TLS connection from the IP address `host`, if it is within the limits.

        Returns:
            False if the caller must close the connection. After True, call `end_handshake` even if the handshake fails.
        """
        address = rate_key(host)
        if self._check_limits(address) is not None:
            return False
        self._count_by_address[address] += 1
        self._handshake_count += 1
        return True

    def end_handshake(self, host: str) -> None:
        """Stop counting a TLS handshake from the IP address `host`, whether it has succeeded or failed.

        Call this exactly once for each `begin_handshake` that returned True, with the same `host`.
        """
        self._handshake_count -= 1
        self._release(rate_key(host))

    def close(self) -> None:
        """Close the rejected connections that are still open."""
        for connection in tuple(self._lingering):
            connection.abort()

    def _accept(self, server: web.Server, address: str, transport: asyncio.Transport, *, is_admitted: bool) -> None:
        """Assign the protocol of a new connection: HTTP, or a rejection."""
        rejection = None if is_admitted else self._check_limits(address)
        protocol: asyncio.Protocol
        if rejection is not None:
            protocol = _RejectedConnection(rejection, self._lingering, self.surplus)
        else:
            protocol = HttpConnection(
                server=server,
                header_s=self.limits.header_s,
                response_s=self.limits.body_s,
                body_bytes=self.limits.body_bytes,
                on_header_timeout=self._expire,
                on_close=self._forget,
            )
            self._addresses[protocol] = address
            self._count_by_address[address] += 1
        transport.set_protocol(protocol)
        protocol.connection_made(transport)

    def _check_limits(self, address: str) -> bytes | None:
        """Return the response if a new connection from this address must be rejected, and log that.

        Otherwise count it and return None.
        """
        if len(self) + self._handshake_count >= self.limits.connections:
            self._rejections.count_rejection(
                "connections", address, f"all {self.limits.connections} connections are in use; others are rejected"
            )
            return _retry_later(503, f"All {self.limits.connections} connections are in use", RETRY_WHEN_FULL_S)
        if self._is_proxied:
            return None
        if self._count_by_address[address] >= self.limits.connections_per_address:
            self._rejections.count_rejection(
                "connections",
                address,
                f"the address has {self.limits.connections_per_address} open connections, which is the maximum",
            )
            return _retry_later(429, "Too many open connections from your address", RETRY_WHEN_FULL_S)
        wait_s = self._rate_by_address.acquire(address, self._now_s())
        if wait_s:
            self._rejections.count_rejection("connect_rate", address, "too many new connections")
            return _retry_later(429, "Too many new connections", wait_s)
        return None

    def _forget(self, protocol: HttpConnection) -> None:
        self._release(self._addresses.pop(protocol))

    def _release(self, address: str) -> None:
        self._count_by_address[address] -= 1
        if not self._count_by_address[address]:
            del self._count_by_address[address]

    def _expire(self, protocol: HttpConnection) -> None:
        if protocol.transport is None:
            return
        self._rejections.count_rejection(
            "header_time",
            self._addresses[protocol],
            f"no complete request header within {self.limits.header_s:g} s; the connection is closed",
        )
        protocol.transport.write(_raw_response(408, "Request timed out"))
        protocol.force_close()


def _retry_later(status: int, message: str, wait_s: float) -> bytes:
    seconds = max(1, math.ceil(wait_s))
    return _raw_response(status, f"{message}: try again in {seconds} s", f"Retry-After: {seconds}\r\n")


class _NewConnection(asyncio.Protocol):
    """A new connection, until it has a transport."""

    def __init__(self, accept: Callable[[asyncio.Transport], None]) -> None:
        self._accept = accept

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Choose the protocol for this connection."""
        self._accept(cast("asyncio.Transport", transport))


class _RejectedConnection(asyncio.Protocol):
    """A connection that is rejected with a response. Its request is not read."""

    def __init__(self, response: bytes, lingering: "set[_RejectedConnection]", max_lingering: int) -> None:
        self._max_lingering = max_lingering
        self._response = response
        self._lingering = lingering
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the response."""
        self._transport = cast("asyncio.Transport", transport)
        self._transport.write(self._response)
        if len(self._lingering) >= self._max_lingering or not self._transport.can_write_eof():
            self._transport.close()
            return
        # If the socket were closed with unread data, the system would reset it, and the response would be lost.
        self._transport.write_eof()
        self._lingering.add(self)
        self._timer = asyncio.get_running_loop().call_later(_LINGER_S, self.abort)

    def connection_lost(self, _error: Exception | None) -> None:
        """Stop the timer."""
        self._lingering.discard(self)
        if self._timer is not None:
            self._timer.cancel()

    def abort(self) -> None:
        """Disconnect the client."""
        if self._transport is not None:
            self._transport.abort()


def _raw_response(status: int, message: str, fields: str = "") -> bytes:
    """Return a response like that of `http_protocol.text`, for a connection without a request."""
    return (
        f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\nServer: helios-gateway\r\nConnection: close\r\n"
        f"Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"
        f"{fields}Content-Length: {len(message) + 1}\r\n\r\n{message}\n"
    ).encode()


class _Acceptor:
    """Accepts the connections of one port.

    asyncio's own server reports a TLS connection only after its handshake, and would hold any number until then.

    Args:
        connections: Applies the limits. A handshake has the time limit of a request header.
        server: Handles the requests.
        tls: The server's context; None serves unencrypted HTTP.
    """

    def __init__(self, connections: Connections, server: web.Server, tls: ssl.SSLContext | None) -> None:
        self._connections = connections
        self._server = server
        self._tls = tls
        self._tasks = Tasks()

    async def serve(self, listener: socket.socket) -> None:
        """Accept connections until cancelled. Then abort unfinished handshakes."""
        try:
            await keep_running(lambda: self._accept(listener), "accepting connections")
        finally:
            if self._tls is None:
                # These tasks wait for no client. If one were cancelled, uvloop would not report its connection as lost.
                await self._tasks.wait()
            await self._tasks.close()

    async def _accept(self, listener: socket.socket) -> None:
        while True:
            try:
                for _ in range(self._connections.surplus):
                    client, host = await accept(listener)
                    self._start_connection(client, host)
            except OSError as error:
                _log.warning("cannot accept connections: %s", error.strerror)
                await asyncio.sleep(_ACCEPT_RETRY_S)
            await asyncio.sleep(0)  # `accept` does not yield while clients wait, so a flood would stop all else

    def _start_connection(self, client: socket.socket, host: str) -> None:
        if self._tls is None:
            self._tasks.start(self._connect(client, host))
        elif self._connections.begin_handshake(host):
            task = self._tasks.start(self._handshake(client, host))
            task.add_done_callback(lambda _task: self._connections.end_handshake(host))
        else:
            client.close()

    async def _connect(self, client: socket.socket, host: str) -> None:
        protocol = self._connections.factory(self._server, host)
        # A client that disconnects is not an error of the gateway.
        with suppress(OSError):
            await asyncio.get_running_loop().connect_accepted_socket(protocol, client)

    async def _handshake(self, client: socket.socket, host: str) -> None:
        protocol = self._connections.factory(self._server, host, is_admitted=True)
        # A client that does not use TLS, or disconnects, is not an error of the gateway.
        with suppress(OSError):
            await asyncio.get_running_loop().connect_accepted_socket(
                protocol,
                client,
                ssl=self._tls,
                ssl_handshake_timeout=self._connections.limits.header_s,
                ssl_shutdown_timeout=_TLS_SHUTDOWN_S,
            )


class PortError(OSError):
    """The port cannot be opened. The text is a message for the user."""


class Port:
    """A listening port, which can be closed and opened again.

    Args:
        app: The application that handles the requests.
        host: The address to listen on.
        port: The port number. 0 selects a free port at the first `open`, and keeps it.
        connections: Applies the limits to new connections.
        tls: The server's context; None serves unencrypted HTTP.

    Attributes:
        number: The port number. After `open`, it is never 0.
    """

    def __init__(
        self, app: web.Application, host: str, port: int, connections: Connections, tls: ssl.SSLContext | None
    ) -> None:
        self.host = host
        self.number = port
        self._app = app
        self._connections = connections
        self._tls = tls
        self._runner: web.AppRunner | None = None
        self._accepting: asyncio.Task[None] | None = None

    @property
    def url(self) -> str:
        """The base URL, such as `http://127.0.0.1:8080`. For port 0, it is valid only after `open`."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{'http' if self._tls is None else 'https'}://{host}:{self.number}"

    async def open(self) -> None:
        """Bind the port and return; requests are served in the background until `close`. Does nothing if it is open.

        Raises:
            PortError: The port cannot be opened, for example because it is in use.
        """
        if self._accepting is not None:
            return
        listener = _listen(self.host, self.number)
        runner = web.AppRunner(self._app, handle_signals=False, shutdown_timeout=0.25)
        try:
            await runner.setup()
        except BaseException:
            listener.close()
            raise
        self._runner = runner
        self.number = listener.getsockname()[1]

        server = cast("web.Server", runner.server)  # `setup` created it
        acceptor = _Acceptor(self._connections, server, self._tls)
        self._accepting = Tasks().start(acceptor.serve(listener), "accept")
        self._accepting.add_done_callback(lambda _task: _stop_listening(listener))

    async def close(self) -> None:
        """Stop listening, and close all connections within half a second."""
        accepting = self._accepting
        self._accepting = None
        runner = self._runner
        self._runner = None

        if accepting is not None:
            accepting.cancel()
            await asyncio.wait({accepting})
        if runner is not None:
            await runner.cleanup()


def _listen(host: str, port: int) -> socket.socket:
    if port > MAX_PORT:
        raise PortError(f"invalid port number {port}: choose a lower first port with --port")
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    try:
        listener = socket.socket(family, socket.SOCK_STREAM)
    except OSError as error:
        raise PortError(_port_error(error, host, port)) from error
    try:
        # On Windows, this option would take over a port that is in use.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, not IS_WINDOWS)
        listener.setblocking(False)
        listener.bind((host, port))
        listener.listen(_BACKLOG)
    except OSError as error:
        listener.close()
        raise PortError(_port_error(error, host, port)) from error
    return listener


def _stop_listening(listener: socket.socket) -> None:
    """Close the listener. On Linux, that frees the port even if a forked process has inherited the socket."""
    with listener, suppress(OSError):
        listener.shutdown(socket.SHUT_RDWR)


def _port_error(error: OSError, host: str, port: int) -> str:
    if error.errno == errno.EADDRINUSE:
        return (
            f"port {port} on {host} is in use: stop the program that uses it, "
            f"or choose another with --port (0 selects a free one)"
        )
    if error.errno == errno.EACCES:
        return f"permission denied for port {port} on {host}: choose one above 1023 with --port"
    return f"cannot listen on {host}, port {port}: {error.strerror}"


class ClientLimits:
    """The objects that apply the limits on clients, shared by all ports of a gateway.

    Args:
        limits: The configured limits.
        metrics: Counts the rejections.
        accounts: Stores the addresses from which each user has logged in.
        is_proxied: Whether clients connect through a proxy, so that connections are not limited per address.

    Attributes:
        now_s: Returns the time of a monotonic clock.
        rejections: Counts and logs what is rejected.
        connections: Limits TCP and TLS connections.
        socket_quota: Limits WebSockets.
        login_throttle: Limits login attempts.
    """

    def __init__(self, limits: Limits, metrics: Metrics, accounts: Accounts, *, is_proxied: bool = False) -> None:
        self.limits = limits
        self.now_s = now_s = time.perf_counter  # on Windows, `monotonic` has steps of 15.6 ms
        self.rejections = RejectionLog(metrics, now_s)
        self.connections = Connections(limits, self.rejections, now_s, is_proxied=is_proxied)
        self.socket_quota = SocketQuota(limits, self.rejections, now_s)
        self.login_throttle = LoginThrottle(limits, self.rejections, accounts, now_s)
