"""Open connections to the client and metrics ports of an etcd member."""

import asyncio
import contextlib
import socket
import ssl
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from helios_desktop.core.model.observation import Cause, ToolAccess
from helios_desktop.core.sources.net.address import (
    WILDCARD_HOSTS,
    Address,
    AddressError,
    split_location,
)
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.network_errors import CONNECT_ERRORS, failure_of_error
from helios_desktop.core.sources.net.proxies import proxy_of
from helios_desktop.core.sources.net.streams import certificate_of, open_stream
from helios_desktop.core.sources.net.tls import HTTP_1, HTTP_2
from helios_desktop.core.sources.net.tls_diagnosis import diagnose, diagnose_closed
from helios_desktop.core.system.certificates import VerifyFailure, verify_failure
from helios_desktop.etcd.addresses import socket_address
from helios_desktop.etcd.distributions import DEFAULT_PORT, METRICS_PORTS, MetricsPort
from helios_desktop.etcd.live.etcdctl import etcdctl_options
from helios_desktop.etcd.live.responses import Member, split_url
from helios_system.timeouts import lag_tolerant_timeout

_HANDSHAKE_TIMEOUT_S: Final = 3.0
_NEW_STREAM_S: Final = 5.0
"""Maximum connection age at which a close is investigated as a possible TLS problem.

An older connection is assumed to have completed its handshake.
"""
TLS_PAUSE_S: Final = 5.0
"""Time for which a TLS failure is cached instead of retried, because etcd logs every failed handshake.

Changing the certificate files invalidates the cached failure.
"""


@dataclass(frozen=True)
class PortConnection:
    """An open connection to one port of a member. Close it through its protocol's transport.

    Attributes:
        may_carry_secrets: Whether the stream is encrypted or local, or the user has allowed plain text.
        explain: Async callback that diagnoses why the connection closed, given the exception (or None) that asyncio
            passed to `connection_lost`. May take a few seconds.
    """

    may_carry_secrets: bool
    explain: Callable[[BaseException | None], Awaitable[Failure]]


class _TlsFailure(NamedTuple):
    failure: Failure
    context: ssl.SSLContext | None
    until_s: float


class Connector:
    """Connection factory for one member, over TCP, an HTTP proxy or a Unix socket. Failures raise `CallError`."""

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._address = endpoint.address
        self._tls = endpoint.tls
        self._tls_failures: dict[Address, _TlsFailure] = {}

    async def open_api(self, protocol: asyncio.Protocol) -> PortConnection:
        """Connect `protocol` to the client port, for HTTP/2."""
        return await self._open(self._address, protocol, HTTP_2)

    def metrics_ports(self) -> Sequence[Address]:
        """Return the addresses to try for metrics.

        If the user configured a metrics port, only that port is tried. Otherwise, the client port comes first, followed
        by the metrics ports of known distributions.
        """
        address = self._address
        user_port = self._endpoint.metrics_port
        ports = METRICS_PORTS
        if user_port:
            ports = (MetricsPort(user_port, is_encrypted=True), MetricsPort(user_port, is_encrypted=False))
        if not address.is_encrypted:
            ports = tuple(port for port in ports if not port.is_encrypted)

        host = "localhost" if address.is_socket else address.host
        others = [
            Address("https" if is_encrypted else "http", host, port, source=address.source)
            for port, is_encrypted in ports
        ]
        return others if user_port else (address, *others)

    async def open_metrics(self, port: Address, protocol: asyncio.Protocol) -> PortConnection:
        """Connect `protocol` to a candidate metrics port, for HTTP/1.1."""
        return await self._open(port, protocol, HTTP_1)

    async def _open(self, address: Address, protocol: asyncio.Protocol, alpn: str) -> PortConnection:
        context = None
        try:
            context = self._tls.context(alpn) if address.is_encrypted else None
            known = self._tls_failures.get(address)
            if known is not None and known.context is context and time.monotonic() < known.until_s:
                raise CallError(known.failure)
            transport = await open_stream(address, protocol, context, self._tls.name_of(address))
        except CONNECT_ERRORS as error:
            raise CallError(self._remember(await diagnose(error, address, self._tls), address, context)) from None
        opened_s = time.monotonic()

        async def explain(error: BaseException | None) -> Failure:
            failure = None
            if time.monotonic() - opened_s < _NEW_STREAM_S:
                failure = await diagnose_closed(address, self._tls, alpn)
            failure = failure or failure_of_error(
                error if isinstance(error, OSError) else ConnectionResetError(), address
            )
            return self._remember(failure, address, context)

        is_private = address.is_encrypted or _stays_on_this_machine(address, transport)
        return PortConnection(is_private or self._endpoint.allows_plain_text, explain)

    def _remember(self, failure: Failure, address: Address, context: ssl.SSLContext | None) -> Failure:
        if failure.cause is Cause.TLS:
            self._tls_failures[address] = _TlsFailure(failure, context, time.monotonic() + TLS_PAUSE_S)
        return failure

    async def measure_connect(self, timeout_s: float) -> float | None:
        """Measure the TCP handshake time in seconds, or return None if a proxy is in use.

        The kernel completes the handshake even if the member's process is frozen. Raises `CallError` on failure.
        """
        if proxy_of(self._address) is not None:
            return None
        since_s = time.perf_counter()
        try:
            async with lag_tolerant_timeout(timeout_s):
                transport = await open_stream(self._address, asyncio.Protocol())
        except CONNECT_ERRORS as error:
            raise CallError(failure_of_error(error, self._address)) from None
        transport.abort()
        return time.perf_counter() - since_s

    async def read_certificate_expiry(self) -> int | None:
        """Return the expiry time of the member's certificate, in seconds since the epoch.

        Returns 0 if the certificate is rejected as expired, and None if there is no readable certificate. This opens a
        new connection, because the existing connection could predate a renewal.
        """
        address = self._address
        tls = self._tls
        if not address.is_encrypted:
            return None
        try:
            async with lag_tolerant_timeout(_HANDSHAKE_TIMEOUT_S):
                transport = await open_stream(address, asyncio.Protocol(), tls.context(HTTP_2), tls.name_of(address))
        except CONNECT_ERRORS as error:
            if verify_failure(error) is VerifyFailure.EXPIRED:
                return 0
            raise CallError(failure_of_error(error, address)) from None
        certificate = certificate_of(transport)
        transport.abort()
        return None if certificate is None else certificate.expires_s

    def addresses_of(self, member: Member) -> Sequence[Address]:
        """Return a member's usable client addresses.

        Only addresses with the same encryption as this connection (TLS or none) are returned. This prevents a downgrade
        to plaintext. Unix sockets are only accepted for local members.
        """
        peers = _addresses(member.peer_urls)
        is_local = self._address.is_loopback and bool(peers) and all(peer.is_loopback for peer in peers)
        addresses = _addresses(member.client_urls)
        if not is_local:
            addresses = [address for address in addresses if not address.is_socket]
        return [address for address in addresses if address.is_encrypted is self._address.is_encrypted]

    def tool_access(self) -> ToolAccess:
        """Return the `etcdctl` options equivalent to this connection, excluding the user."""
        tls = self._tls
        return ToolAccess(
            etcdctl_options(self._address, tls.ca_file, tls.cert_file, tls.key_file, skips_verify=tls.skips_verify)
        )


def _stays_on_this_machine(address: Address, transport: asyncio.Transport) -> bool:
    """Return whether the connection's traffic stays on the local host.

    The host name is not enough: even localhost may resolve to another machine, and a local proxy forwards traffic.
    """
    if address.is_socket:
        return True
    peer = transport.get_extra_info("peername")
    return proxy_of(address) is None and peer is not None and Address("http", peer[0], 0).is_loopback


def is_forwarded(address: Address, member: Member) -> bool:
    """Return whether `address`, at which `member` responded, is a tunnel or a forwarded port.

    There are two signs of forwarding: the member does not advertise the address's port, or the address is a loopback
    address although the member runs on another machine.
    """
    clients = _addresses(member.client_urls)
    if address.is_socket or not clients:
        return False
    if all(client.port != address.port for client in clients):
        return True

    # Ignore loopback URLs, which a member may advertise wherever it runs.
    hosts = [url for url in (*clients, *_addresses(member.peer_urls)) if not url.is_loopback]
    hosts = [url for url in hosts if url.host not in WILDCARD_HOSTS]
    if not hosts:
        return False

    own_name = socket.gethostname().partition(".")[0]
    is_here = any(_is_this_machine(url) or url.host.partition(".")[0] == own_name for url in hosts)
    return address.is_loopback and not is_here


def _is_this_machine(address: Address) -> bool:
    """Return whether an IP address is local, by comparing it with the route's source address. Sends no packets."""
    if address.host == "localhost":
        return True
    with contextlib.suppress(OSError, UnicodeError):
        family, *_, target = socket.getaddrinfo(address.host, address.port, flags=socket.AI_NUMERICHOST)[0]
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect(target)
            return bool(probe.getsockname()[0] == target[0])
    return False


def _addresses(urls: Iterable[str]) -> list[Address]:
    """Parse a member's URLs into addresses, skipping invalid ones."""
    found = []
    for url in urls:
        with contextlib.suppress(AddressError):
            address = socket_address(url)
            if address is None:
                scheme, host_and_port = split_url(url)
                host, port, _path = split_location(host_and_port)
                address = Address(
                    scheme="https" if scheme == "https" else "http",
                    host=host,
                    port=port or DEFAULT_PORT,
                    path="",
                    source="etcd",
                )
            found.append(address)
    return found
