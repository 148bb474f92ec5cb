"""Public API for serving your own Raft node over the Helios protocol. See docs/how-to/own-node.md."""

import asyncio
import os
import ssl
import threading
from collections import deque
from collections.abc import Callable, Collection, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Final, NamedTuple, Self

from helios_gateway.accounts.accounts import Account, AccountRole, FixedAccounts, check_username, is_valid_password
from helios_gateway.admission.access import AccessRules
from helios_gateway.admission.addresses import ANY_ADDRESS, MAX_PORT, is_loopback
from helios_gateway.admission.limits import embedded_limits
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.node.backend import NodeBackend
from helios_gateway.node.messages import MessageConverter
from helios_protocol.message_types import PUBLISHABLE_TYPES

__all__ = ["NodeGateway"]

_Data = Mapping[str, Any]
_MAX_QUEUED_MESSAGES: Final = 10_000
"""Maximum number of published messages queued for the gateway thread."""
_EXIT_S: Final = 2.0


class _GatewayThread(NamedTuple):
    """A running gateway's thread, event loop and stop event."""

    thread: threading.Thread
    loop: asyncio.AbstractEventLoop
    stop: asyncio.Event


class NodeGateway:
    """Context manager that serves a single node at `/ws/cluster` from a background thread.

    Each of the three callbacks runs in a worker thread and returns the `data` of the corresponding message (protocol
    docs, "Message Types"). If a callback raises or takes over 2 s, the failure is logged and clients receive an `error`
    message. Calls to the same callback never overlap.

    Args:
        status: Called every 5 s while a client is connected, and for each new client.
        admins: Passwords by username, for users who may monitor the node and revoke logins.
        viewers: Passwords by username, for read-only users.
        latency: Called every second while a client is connected. Returns None if nothing was measured. As a protocol
            extension, the result can include percentiles and a `peers` key. With `peers`, the latency graph shows one
            line per follower.
        uptime: Called every 10 s while a client is connected.
        host: The address to listen on. Non-loopback addresses require `tls` or `behind_proxy`.
        port: The port to listen on, or 0 to pick a free port.
        tls: The TLS context with the server certificate, or None for plain HTTP.
        allowed_hosts: Host names that clients may use, in addition to `host` and loopback.
        behind_proxy: Whether the gateway is only reachable through a TLS-terminating proxy.

    Attributes:
        url: The URL for clients, such as `http://127.0.0.1:8080`. Empty until the `with` block is entered.

    Raises:
        ValueError: An option is invalid, or the gateway would be insecure or unreachable at this address.
    """

    def __init__(
        self,
        status: Callable[[], _Data],
        *,
        admins: Mapping[str, str],
        viewers: Mapping[str, str] | None = None,
        latency: Callable[[], _Data | None] = lambda: None,
        uptime: Callable[[], _Data | None] = lambda: None,
        host: str = "127.0.0.1",
        port: int = 8080,
        tls: ssl.SSLContext | None = None,
        allowed_hosts: Collection[str] = (),
        behind_proxy: bool = False,
    ) -> None:
        if not all(map(callable, (status, latency, uptime))):
            raise ValueError("status, latency and uptime must be functions")
        if type(port) is not int or not 0 <= port <= MAX_PORT:
            raise ValueError(f"port must be a number from 0 to {MAX_PORT}")
        if tls is not None and not isinstance(tls, ssl.SSLContext):
            raise ValueError("tls must be an ssl.SSLContext")
        if not (is_loopback(host) or tls or behind_proxy):
            raise ValueError(f"refusing to serve on {host!r} unencrypted: pass tls, or behind_proxy=True")
        if host in ANY_ADDRESS and not (allowed_hosts or behind_proxy):
            raise ValueError(f"no client could connect on {host!r}: pass the server's host names as allowed_hosts")

        rules = AccessRules(allowed_hosts=(host, *allowed_hosts), is_proxied=behind_proxy, readonly_may_watch=True)
        self._options = GatewayOptions(
            _accounts(admins, viewers or {}), host, port, rules=rules, limits=embedded_limits(), tls=tls
        )
        self._converter = MessageConverter()
        self._node = NodeBackend({"status": status, "latency": latency, "uptime": uptime}, self._converter)

        self._waiting: deque[object] = deque()
        self._has_dropped = False
        self._pid = os.getpid()
        self._running: _GatewayThread | None = None
        self.url = ""

    def __enter__(self) -> Self:
        """Start the gateway thread and wait until it is serving.

        Raises:
            OSError: The port cannot be bound.
            ValueError: A callback returned data with invalid keys.
        """
        self._pid = os.getpid()
        started = Future[None]()
        threading.Thread(target=asyncio.run, args=(self._serve(started),), name="helios-gateway", daemon=True).start()
        try:
            started.result()
        except BaseException:  # after Ctrl+C, nothing else would stop the thread
            started.cancel()
            self.__exit__()
            raise
        return self

    def __exit__(self, *_error: object) -> None:
        """Flush published messages, then close all sockets and the port within two seconds."""
        if os.getpid() != self._pid:
            return  # the thread and the port belong to the parent

        running = self._running
        self._running = None
        if running is not None:
            with suppress(RuntimeError):  # the gateway has failed, and the loop is closed
                running.loop.call_soon_threadsafe(running.stop.set)
            running.thread.join(_EXIT_S)

    def publish(self, message_type: str, data: _Data, /) -> None:
        """Send a message to subscribed clients. Thread-safe and non-blocking.

        Any numeric type is accepted, and long strings are truncated. Invalid values are logged once and skipped.
        Metrics are also cached for clients that connect later, even if published before the `with` block.

        Args:
            message_type: A publishable type, such as "state_change". docs/how-to/own-node.md lists them.
            data: The message's `data`, with the keys in the protocol docs. To delete a metric, set its value to None. A
                gauge is also deleted if its value is NaN.

        Raises:
            ValueError: The message type or a key is invalid. Nothing is sent.
        """
        if message_type not in PUBLISHABLE_TYPES:
            raise ValueError(f"cannot publish {message_type!r}: the types are {', '.join(PUBLISHABLE_TYPES)}")
        body = self._converter.body(message_type, data)
        running = self._running
        if running is not None and os.getpid() != self._pid:
            self._converter.log_skipped("all messages of this process", "enter the `with` block after the fork")
            return
        if isinstance(body, dict) and not self._node.metrics.update(body):
            self._converter.log_skipped("new metrics for later clients", "there are too many; None deletes one")
        if len(self._waiting) >= _MAX_QUEUED_MESSAGES:
            self._has_dropped = True
            self._converter.log_skipped("some messages", "they are published faster than they can be sent")
        elif running is not None and body is not None:
            self._waiting.append(body)
            with suppress(RuntimeError):  # another thread has just left the block, and the loop is closed
                running.loop.call_soon_threadsafe(self._send_next)

    def _send_next(self) -> None:
        self._node.publish(self._waiting.popleft())
        if self._has_dropped and not self._waiting:
            self._has_dropped = False
            self._node.publish(self._node.metrics.data())

    async def _serve(self, started: Future[None]) -> None:
        try:
            self._waiting.clear()
            await self._node.check_functions()
            gateway = Gateway({"": self._node}, self._options)
            stop = asyncio.Event()
            async with gateway.serving():
                if started.cancelled():
                    return
                self.url = gateway.ports[""].url
                self._running = _GatewayThread(threading.current_thread(), asyncio.get_running_loop(), stop)
                started.set_result(None)
                await stop.wait()
                await gateway.drain(1.0)
        except Exception as error:
            if started.done():
                raise
            started.set_exception(error)


def _accounts(admins: Mapping[str, str], viewers: Mapping[str, str]) -> FixedAccounts:
    if not (admins or viewers) or admins.keys() & viewers.keys():
        raise ValueError("at least one user is required in admins or viewers, and no user can be in both")
    passwords = {}
    for role, users in ((AccountRole.ADMIN, admins), (AccountRole.READONLY, viewers)):
        for username, password in users.items():
            check_username(username)
            if not (isinstance(password, str) and is_valid_password(password)):  # type: ignore[redundant-expr]  # os.getenv
                raise ValueError(f"the password of {username} must be a string of 8 to 1024 bytes")
            passwords[Account(username, role)] = password
    return FixedAccounts(passwords)
