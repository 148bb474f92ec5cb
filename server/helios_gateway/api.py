"""Serves your own Raft node with the protocol of the Helios guide. See docs/how-to/own-node.md."""

import asyncio
import logging
import re
import ssl
import threading
from collections.abc import Callable, Collection, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Final, Self

import msgspec

from helios_gateway.accounts.accounts import Account, AccountRole, FixedAccounts, check_username, is_valid_password
from helios_gateway.admission.access import AccessRules
from helios_gateway.admission.addresses import ANY_ADDRESS, MAX_PORT, is_loopback
from helios_gateway.backend import MAIN_NODE, Extras, NodeEvent, Notice
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_protocol.messages import (
    CustomMetrics,
    Latency,
    Metric,
    PeerChange,
    ServerError,
    Snapshot,
    StateChange,
    Status,
    Uptime,
)

__all__ = ["NodeGateway"]

_Data = Mapping[str, Any]
_POLLED: Final = {"status": Status, "latency": Latency, "uptime": Uptime}
_PUBLISHED: Final = {
    "state_change": StateChange,
    "peer_change": PeerChange,
    "snapshot": Snapshot,
    "custom_metrics": dict[str, Metric | None],
    "error": ServerError,
}
_OPTIONAL: Final = {"last_applied", "total_sessions", "total_uptime", "peer_address", "size_bytes", "duration_ms"}
_STATE: Final = "Leader|Follower|Candidate|Learner", "Leader, Follower, Candidate or Learner"
_PATTERNS: Final = {
    **dict.fromkeys(("state", "old_state", "new_state"), _STATE),
    **dict.fromkeys(("node_id", "peer_id", "error"), (".+", "a text that is not empty")),
    **dict.fromkeys(("term", "commit_index", "last_applied", "index"), (r"\d+", "at least 0")),
    **dict.fromkeys(("current_uptime", "total_uptime"), (r"(\d+(\.\d+)?(h|m|s|ms))+", "like '90s' or '1h30m0s'")),
    "event_type": ("added|removed", "added or removed"),
}
_log = logging.getLogger(__name__)


class NodeGateway:
    """Serves one node at `/ws/cluster` while its `with` block runs, from a thread of its own.

    That thread calls the three functions, which must return quickly. Each returns the `data` of the message of the same
    name (guide, "Message Types"). If one fails, that is logged, and clients get an `error` in place of a status.

    Args:
        status: Called every 5 s while a client is connected, and for each new client.
        admins: The password of each user who can watch and revoke logins.
        viewers: The password of each user who can only watch.
        latency: Called every second while a client is connected. It returns None if nothing was measured.
        uptime: Called every 10 s while a client is connected.
        host: The address to listen on. Any other than loopback needs `tls` or `behind_proxy`.
        port: The port; 0 selects a free one.
        tls: The context with the server's certificate; None serves unencrypted HTTP.
        allowed_hosts: The names under which clients reach the gateway, besides `host` and loopback.
        behind_proxy: Whether only a proxy that terminates TLS can reach the gateway.

    Attributes:
        url: The address for clients, such as `http://127.0.0.1:8080`; "" before the block is entered.

    Raises:
        ValueError: An option is invalid, or the address would be unsafe or useless.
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
        for name, is_valid, expected in (
            ("status, latency and uptime", all(map(callable, (status, latency, uptime))), "functions"),
            ("port", type(port) is int and 0 <= port <= MAX_PORT, f"a number from 0 to {MAX_PORT}"),
            ("tls", isinstance(tls, ssl.SSLContext | None), "an ssl.SSLContext"),
        ):
            if not is_valid:
                raise ValueError(f"{name} must be {expected}")
        if not (is_loopback(host) or tls or behind_proxy):
            raise ValueError(f"refusing to serve on {host!r} unencrypted: pass tls, or behind_proxy=True")
        if host in ANY_ADDRESS and not (allowed_hosts or behind_proxy):
            raise ValueError(f"no client could connect on {host!r}: pass the server's host names as allowed_hosts")
        rules = AccessRules(allowed_hosts=(host, *allowed_hosts), is_proxied=behind_proxy, readonly_may_watch=True)
        self._options = GatewayOptions(_accounts(admins, viewers or {}), host, port, rules=rules, tls=tls)
        self._node = _Node({"status": status, "latency": latency, "uptime": uptime})
        self._running: tuple[threading.Thread, asyncio.AbstractEventLoop, asyncio.Event] | None = None
        self.url = ""

    def __enter__(self) -> Self:
        """Open the port. Raises `OSError` if that fails, and `ValueError` if a function returns wrong data."""
        self._node.check_functions()
        started = Future[None]()
        threading.Thread(target=asyncio.run, args=(self._serve(started),), name="helios-gateway", daemon=True).start()
        started.result()
        return self

    def __exit__(self, *_error: object) -> None:
        """Send what was published, and close all sockets and the port within two seconds."""
        running, self._running = self._running, None
        if running is not None:
            thread, loop, stop = running
            loop.call_soon_threadsafe(stop.set)
            thread.join()

    def publish(self, message_type: str, data: _Data, /) -> None:
        """Send a message to the subscribed clients. It can be called from any thread, and never waits.

        Outside the `with` block there are no clients, so the message is only checked.

        Args:
            message_type: "state_change", "peer_change", "snapshot", "custom_metrics" or "error".
            data: The message's `data`, with exactly the keys of the guide. A metric that was deleted is None.

        Raises:
            ValueError: The type, a key or a value is wrong. Nothing is sent.
        """
        if message_type not in _PUBLISHED:
            raise ValueError(f"cannot publish {message_type!r}: the types are {', '.join(_PUBLISHED)}")
        body = _checked(message_type, data)
        if running := self._running:
            with suppress(RuntimeError):  # another thread has just left the block, and the loop is closed
                running[1].call_soon_threadsafe(self._node.publish, body)

    async def _serve(self, started: Future[None]) -> None:
        try:
            gateway, stop = Gateway({"": self._node}, self._options), asyncio.Event()
            async with gateway.serving():
                self.url = gateway.ports[""].url
                self._running = threading.current_thread(), asyncio.get_running_loop(), stop
                started.set_result(None)
                await stop.wait()
                await gateway.drain(1.0)
        except Exception as error:
            if started.done():
                raise
            started.set_exception(error)


def _accounts(admins: Mapping[str, str], viewers: Mapping[str, str]) -> FixedAccounts:
    if not (admins or viewers) or admins.keys() & viewers.keys():
        raise ValueError("admins and viewers need at least one user together, and cannot have one in common")
    passwords = {}
    for role, users in ((AccountRole.ADMIN, admins), (AccountRole.READONLY, viewers)):
        for username, password in users.items():
            check_username(username)
            if not (isinstance(password, str) and is_valid_password(password)):  # type: ignore[redundant-expr]  # os.getenv
                raise ValueError(f"the password of {username} must be a string of 8 to 1024 bytes")
            passwords[Account(username, role)] = password
    return FixedAccounts(passwords)


def _checked(message_type: str, data: object) -> Any:
    """Return the body of a message. Raises `ValueError` unless `data` has the keys and the types of the guide."""
    try:
        plain = msgspec.json.decode(msgspec.json.encode(data))
        body: Any = msgspec.convert(plain, (_POLLED | _PUBLISHED)[message_type])
        if isinstance(body, dict):
            metrics = {name: metric for name, metric in body.items() if metric is not None}
            _check_keys({name: plain[name] for name in metrics}, CustomMetrics(metrics).record(), "$")
        else:
            _check_keys(plain, body.record(), "$")
            _check_values(plain)
    except (TypeError, ValueError, msgspec.MsgspecError) as error:
        raise ValueError(f"invalid {message_type}: {error}") from None
    return body


def _check_keys(given: object, documented: object, path: str) -> None:
    """Refuse other keys than the guide's. The bodies themselves accept those of other dialects, and ignore the rest."""
    if isinstance(given, dict):
        if not isinstance(documented, dict):
            raise TypeError(f"`{path}` cannot be an object")
        if wrong := sorted(given.keys() ^ documented.keys()):
            problems = ", ".join(f"`{key}` is {'unknown' if key in given else 'missing'}" for key in wrong)
            raise ValueError(f"{problems} at `{path}`. The keys are {', '.join(documented)}")
        for key, value in given.items():
            _check_keys(value, documented[key], f"{path}.{key}")
    elif isinstance(given, list):
        for item in given:
            _check_keys(item, None, f"{path}[]")


def _check_values(data: Any) -> None:
    """Refuse what our own reader would accept from a server, but what is certainly a mistake of the caller."""
    for key, value in data.items():
        if value is None and key not in _OPTIONAL:
            raise ValueError(f"`{key}` cannot be None")
        if value is not None and key in _PATTERNS and not re.fullmatch(_PATTERNS[key][0], str(value), re.DOTALL):
            raise ValueError(f"`{key}` must be {_PATTERNS[key][1]}, not {value!r}")


class _Node:
    """Implements `ClusterBackend` with the caller's functions. A node reports for itself, so it is the only member."""

    description, extras, is_simulated, admin = "one node", Extras(), False, None

    def __init__(self, functions: Mapping[str, Callable[[], _Data | None]]) -> None:
        self._functions = functions
        self._failing: set[str] = set()
        self._name = ""
        self._listener: Callable[[Notice], None] = lambda _notice: None

    def check_functions(self) -> None:
        """Show a wrong key to the caller now, instead of in a log later. A node that is not ready yet may raise."""
        for message_type, function in self._functions.items():
            data = None
            with suppress(Exception):
                data = function()
            if data is not None:
                _checked(message_type, data)

    def _read(self, message_type: str) -> Any:
        try:
            data = self._functions[message_type]()
            body = None if data is None and message_type != "status" else _checked(message_type, data)
        except Exception:  # noqa: BLE001 - the caller's code, whose failure must not end the gateway
            if message_type not in self._failing:
                _log.exception("the %s function failed; this is not logged again until it has worked", message_type)
            self._failing.add(message_type)
            return None
        self._failing.discard(message_type)
        return body

    def publish(self, body: Any) -> None:
        self._listener(NodeEvent(MAIN_NODE, body))
        self._listener(NodeEvent(self._name, body))

    @property
    def last_tick_s(self) -> float:
        return asyncio.get_running_loop().time()

    async def run(self) -> None:
        await asyncio.Future()

    def main_node(self) -> str:
        return self._name

    def members(self) -> tuple[str, ...]:
        if not self._name:
            self.status("")
        return (self._name,) if self._name else ()

    def is_running(self, _node: str, /) -> bool:
        return True

    def listen(self, listener: Callable[[Notice], None]) -> None:
        self._listener = listener

    def status(self, _node: str, /) -> Status | ServerError:
        status: Status | None = self._read("status")
        if status is None:
            # The text of the exception could contain a secret.
            return ServerError("Failed to retrieve cluster status")
        self._name = status.node_id
        return status

    def latency(self, _node: str, /) -> Latency | None:
        return self._read("latency")  # type: ignore[no-any-return]  # by `_POLLED`

    def uptime(self, _node: str, /) -> Uptime | None:
        return self._read("uptime")  # type: ignore[no-any-return]  # by `_POLLED`
