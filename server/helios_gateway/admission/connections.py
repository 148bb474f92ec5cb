"""TCP and TLS listeners, with admission control for new connections."""

import asyncio
import errno
import logging
import math
import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Final, cast

from aiohttp import web

from helios_gateway.accounts.accounts import Accounts
from helios_gateway.admission.addresses import MAX_PORT, rate_key
from helios_gateway.admission.http_protocol import RETRY_WHEN_FULL_S, HttpConnection, drop_tracebacks
from helios_gateway.admission.limits import Limits, SocketQuota
from helios_gateway.admission.login_throttle import LoginThrottle
from helios_gateway.admission.rate_limit import Rate, RateLimiter
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.admission.slots import Slot, SlotTable
from helios_gateway.metrics.counters import Metrics
from helios_system.compat import IS_WINDOWS
from helios_system.sockets import accept
from helios_system.tasks import Tasks, keep_running

_LINGER_S: Final = 1.0
"""Time that a rejected connection stays open so that the client can read the response."""
_TLS_SHUTDOWN_S: Final = 1.0
_ACCEPT_RETRY_S: Final = 0.5
"""Delay after `accept` fails. Retrying immediately would spin the event loop."""
_log = logging.getLogger(__name__)
_BACKLOG: Final = 1024
_EVICTION_GRACE_S = 0.25
"""Grace period during which a new connection is not evicted.

Without it, an attacker who reconnects rapidly could evict every client before the client has authenticated.
"""
_MAX_GRACE_CONNECTIONS: Final = 4
"""Maximum number of unauthenticated connections that an address can have and still get the eviction grace period.

The limit applies when the gateway is full. Without it, one address could fill the gateway with new connections and make
all other clients wait.
"""
_CAPACITY_POLL_S: Final = 0.01


class Connections:
    """Connection limiter shared by all ports of a gateway.

    At a limit, a new connection evicts an unauthenticated connection if possible, and is rejected otherwise.

    Args:
        limits: The connection limits and HTTP timeouts.
        rejections: Counts and logs rejections.
        now_s: Returns the monotonic time in seconds.
        is_proxied: Whether the connections come from a proxy, in which case per-address limits do not apply.

    Attributes:
        surplus: A cap on the extra sockets used beyond the connection limit. At most this many connections are accepted
            per event loop iteration. The same number of rejected connections can stay open while their clients read the
            response.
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
        self._slots = SlotTable(now_s)
        self._sockets: dict[Slot, socket.socket] = {}
        self._protocols: dict[Slot, HttpConnection] = {}

    def __len__(self) -> int:
        """Return the number of open connections, including TLS handshakes."""
        return len(self._slots)

    async def admit(self, client: socket.socket, host: str) -> Slot | bytes:
        """Apply the connection limits to a new connection from the IP address `host`.

        If the gateway is full, an unauthenticated connection is evicted. The call waits if all candidates are still in
        their grace period.

        Returns:
            A slot to pass to `connect`, or an HTTP response to pass to `reject`.
        """
        address = rate_key(host)
        rejection = self._apply_address_limits(address) or await self._apply_total_limits(address)
        if rejection is not None:
            return rejection
        slot = self._slots.acquire(address)
        self._sockets[slot] = client
        return slot

    async def connect(self, client: socket.socket, slot: Slot, server: web.Server, tls: ssl.SSLContext | None) -> None:
        """Perform the TLS handshake, if any, and hand an admitted connection to `server`."""
        try:
            await self._attach(client, _NewConnection(partial(self._start_http, server, slot)), tls)
        finally:
            if slot not in self._protocols:
                self._release(slot)

    async def reject(self, client: socket.socket, response: bytes) -> None:
        """Send `response` on an unencrypted connection, and close it."""
        await self._attach(client, _RejectedConnection(response, self._lingering, self.surplus), None)

    def close(self) -> None:
        """Close the rejected connections that are still open."""
        for connection in tuple(self._lingering):
            connection.abort()

    def _apply_address_limits(self, address: str) -> bytes | None:
        """Apply the per-address limits to a new connection.

        An address at its limit loses its oldest unauthenticated connection, unless that is still in its grace period.

        Returns:
            A raw 429 response, or None if the new connection is allowed.
        """
        if self._is_proxied:
            return None
        wait_s = self._rate_by_address.acquire(address, self._now_s())
        if wait_s:
            self._rejections.count_rejection("connect_rate", address, "too many new connections")
            return _retry_later(429, "Too many new connections", wait_s)
        if self._slots.peer_count(address) < self.limits.connections_per_address:
            return None

        # Prefer eviction to rejection, because a user may share the address with an attacker, for example behind NAT.
        candidate = self._slots.oldest_evictable(address)
        if candidate is not None and not self._is_new(candidate):
            self._evict(candidate)
            return None
        self._rejections.count_rejection(
            "connections",
            address,
            f"the address has {self.limits.connections_per_address} open connections, which is the maximum",
        )
        return _retry_later(429, "Too many open connections from your address", RETRY_WHEN_FULL_S)

    async def _apply_total_limits(self, address: str) -> bytes | None:
        """Evict unauthenticated connections until a new connection fits within the gateway-wide limits.

        Waits if all candidates are still in their grace period.

        Returns:
            None once there is space, or a raw 503 response if there is nothing to evict.
        """
        limits = self.limits
        while len(self) >= limits.connections or self._slots.evictable_total >= limits.unauthenticated_connections:
            if not self._slots.evictable_total:
                self._rejections.count_rejection(
                    "connections", address, f"all {limits.connections} connections are in use; others are rejected"
                )
                return _retry_later(503, f"All {limits.connections} connections are in use", RETRY_WHEN_FULL_S)
            candidate = self._slots.eviction_candidate(self._has_grace)
            if candidate is None:
                await asyncio.sleep(_CAPACITY_POLL_S)  # later clients queue up in the listen backlog
            else:
                self._evict(candidate)
                await asyncio.sleep(0)  # let the loop close evicted sockets as fast as new sockets are accepted
        return None

    def _is_new(self, slot: Slot) -> bool:
        return self._now_s() - slot.since_s < _EVICTION_GRACE_S

    def _has_grace(self, slot: Slot) -> bool:
        if not self._is_new(slot):
            return False
        is_client_unknown = self._is_proxied and slot.address == slot.peer
        return is_client_unknown or self._slots.evictable_count(slot.address) <= _MAX_GRACE_CONNECTIONS

    def _evict(self, slot: Slot) -> None:
        self._rejections.count_rejection(
            "evicted", slot.address, "connection limit reached; an unauthenticated connection was evicted"
        )
        protocol = self._protocols.get(slot)
        if protocol is not None and protocol.transport is not None:
            protocol.transport.abort()
        else:
            # No transport is available during a handshake or a graceful close. The loop sees EOF and closes the socket.
            with suppress(OSError):
                self._sockets[slot].shutdown(socket.SHUT_RDWR)
        self._release(slot)

    def _release(self, slot: Slot) -> None:
        self._slots.release(slot)
        self._sockets.pop(slot, None)
        self._protocols.pop(slot, None)

    async def _attach(self, client: socket.socket, protocol: asyncio.Protocol, tls: ssl.SSLContext | None) -> None:
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: protocol,
                client,
                ssl=tls,
                ssl_handshake_timeout=None if tls is None else self.limits.header_s,
                ssl_shutdown_timeout=None if tls is None else _TLS_SHUTDOWN_S,
            )
        except OSError as error:
            # A client that disconnects or fails the handshake is not a gateway error.
            drop_tracebacks(error)

    def _start_http(self, server: web.Server, slot: Slot, transport: asyncio.Transport) -> None:
        protocol = HttpConnection(
            server=server,
            header_s=self.limits.header_s,
            response_s=self.limits.body_s,
            body_bytes=self.limits.body_bytes,
            slots=self._slots,
            slot=slot,
            on_header_timeout=partial(self._expire, slot),
            on_close=partial(self._release, slot),
        )
        self._protocols[slot] = protocol
        transport.set_protocol(protocol)
        protocol.connection_made(transport)

    def _expire(self, slot: Slot, protocol: HttpConnection) -> None:
        if protocol.transport is None:
            return
        self._rejections.count_rejection(
            "header_time",
            slot.address,
            f"no complete request header within {self.limits.header_s:g} s; the connection is closed",
        )
        protocol.transport.write(_raw_response(408, "Request timed out"))
        protocol.force_close()


def _retry_later(status: int, message: str, wait_s: float) -> bytes:
    seconds = max(1, math.ceil(wait_s))
    return _raw_response(status, f"{message}: try again in {seconds} s", f"Retry-After: {seconds}\r\n")


class _NewConnection(asyncio.Protocol):
    """Placeholder protocol used until a new connection has a transport."""

    def __init__(self, accept: Callable[[asyncio.Transport], None]) -> None:
        self._accept = accept

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Hand the transport to the HTTP protocol."""
        self._accept(cast("asyncio.Transport", transport))


class _RejectedConnection(asyncio.Protocol):
    """Protocol that sends a rejection response without reading the request."""

    def __init__(self, response: bytes, lingering: set[_RejectedConnection], max_lingering: int) -> None:
        self._max_lingering = max_lingering
        self._response = response
        self._lingering = lingering
        self._transport: asyncio.Transport | None = None
        self._timer: asyncio.TimerHandle | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the rejection response and start closing the connection."""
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
        """Stop tracking the connection and cancel its linger timer."""
        self._lingering.discard(self)
        if self._timer is not None:
            self._timer.cancel()

    def abort(self) -> None:
        """Disconnect the client."""
        if self._transport is not None:
            self._transport.abort()


def _raw_response(status: int, message: str, fields: str = "") -> bytes:
    """Build a raw plain-text HTTP response, for rejecting a connection before its request is parsed.

    Args:
        status: The HTTP status.
        message: The body, in ASCII. A newline is appended.
        fields: Additional header lines, each terminated by CRLF.
    """
    return (
        f"HTTP/1.1 {status} {HTTPStatus(status).phrase}\r\nServer: helios-gateway\r\nConnection: close\r\n"
        f"Content-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"
        f"{fields}Content-Length: {len(message) + 1}\r\n\r\n{message}\n"
    ).encode()


class _Acceptor:
    """Accept loop for a single port.

    asyncio's own server reports a TLS connection only after its handshake, so it cannot limit pending handshakes.

    Args:
        connections: Applies the connection limits. Its timeout for request headers also applies to TLS handshakes.
        server: Handles the requests.
        tls: The TLS context, or None for plain HTTP.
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
                # These tasks never block on a client. If cancelled, uvloop would not report their connections as lost.
                await self._tasks.wait()
            await self._tasks.close()

    async def _accept(self, listener: socket.socket) -> None:
        while True:
            try:
                for _ in range(self._connections.surplus):
                    client, host = await accept(listener)
                    await self._start_connection(client, host)
            except OSError as error:
                _log.warning("cannot accept connections: %s", error.strerror)
                await asyncio.sleep(_ACCEPT_RETRY_S)
            await asyncio.sleep(0)  # `accept` does not yield while clients are queued, so a flood would starve the loop

    async def _start_connection(self, client: socket.socket, host: str) -> None:
        try:
            admission = await self._connections.admit(client, host)
        except asyncio.CancelledError:
            client.close()
            raise

        if isinstance(admission, Slot):
            self._tasks.start(self._connections.connect(client, admission, self._server, self._tls))
        elif self._tls is None:
            self._tasks.start(self._connections.reject(client, admission))
        else:
            client.close()


class PortError(OSError):
    """Raised when a port cannot be opened. The message is user-facing."""


class Port:
    """A listening port, which can be closed and opened again.

    Args:
        app: The application that handles the requests.
        host: The address to listen on.
        port: The port number. If 0, the first `open` picks a free port, and later calls reuse that port.
        connections: Applies the limits to new connections.
        tls: The TLS context, or None for plain HTTP.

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
        """Bind the port and serve requests in the background until `close`. Does nothing if already open.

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
    """Shut down and close a listening socket.

    On Linux, the shutdown frees the port even if a forked process has inherited the socket.
    """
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
    """The client limiters shared by all ports of a gateway.

    Args:
        limits: The configured limits.
        metrics: Counts the rejections.
        accounts: Stores the addresses from which each user has logged in.
        is_proxied: Whether clients connect through a proxy, so that connections are not limited per address.

    Attributes:
        now_s: Returns the monotonic time in seconds.
        rejections: Counts and logs rejections.
        connections: Limits TCP and TLS connections.
        socket_quota: Limits WebSockets.
        login_throttle: Limits login attempts.
    """

    def __init__(self, limits: Limits, metrics: Metrics, accounts: Accounts, *, is_proxied: bool = False) -> None:
        self.limits = limits
        self.now_s = now_s = time.perf_counter  # on Windows, `monotonic` has a resolution of 15.6 ms
        self.rejections = RejectionLog(metrics, now_s)
        self.connections = Connections(limits, self.rejections, now_s, is_proxied=is_proxied)
        self.socket_quota = SocketQuota(limits, self.rejections, now_s)
        self.login_throttle = LoginThrottle(limits, self.rejections, accounts, now_s)
