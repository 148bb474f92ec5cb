"""The route to a member that this machine connects to itself."""

import asyncio
import contextlib
import ssl
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

from helios_desktop.core.sources.address import Address, AddressError, split_location
from helios_desktop.core.sources.etcd.distributions import DEFAULT_PORT, METRICS_PORTS
from helios_desktop.core.sources.etcd.responses import Member, split_url
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.http import failure_of_error
from helios_desktop.core.sources.source import Endpoint

_HANDSHAKE_TIMEOUT_S: Final = 3.0
_X509_EXPIRED: Final = 10


@dataclass(frozen=True)
class DirectStream:
    """See `Stream`."""

    address: Address
    may_carry_secrets: bool

    async def explain(self, error: BaseException | None) -> Failure:
        """See `Stream`."""
        return failure_of_error(error if isinstance(error, OSError) else ConnectionResetError("closed"), self.address)


class DirectRoute:
    """See `Route`."""

    keeps_streams = False

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint

    async def prepare(self) -> None:
        """Do nothing."""

    async def open_api(self, protocol: asyncio.Protocol) -> DirectStream:
        """See `Route`."""
        return await self._open(self._endpoint.address, protocol, "h2")

    def metrics_ports(self) -> Sequence[Address]:
        """Return the client port, and the metrics ports of all distributions."""
        address = self._endpoint.address
        if self._endpoint.metrics_port:
            return (replace(address, port=self._endpoint.metrics_port),)
        others = (replace(address, scheme="https" if tls else "http", port=port) for port, tls in METRICS_PORTS)
        return (address, *(other for other in others if address.is_encrypted or not other.is_encrypted))

    async def open_metrics(self, port: Address, protocol: asyncio.Protocol) -> DirectStream:
        """See `Route`."""
        return await self._open(port, protocol, "http/1.1")

    async def _open(self, address: Address, protocol: asyncio.Protocol, alpn: str) -> DirectStream:
        try:
            transport = await self._connect(address, protocol, alpn)
        except (OSError, UnicodeError) as error:
            raise CallError(failure_of_error(error, address)) from None
        is_local = Address("http", transport.get_extra_info("peername")[0], 0).is_loopback
        return DirectStream(address, address.is_encrypted or is_local or self._endpoint.allows_plain_text)

    async def _connect(self, address: Address, protocol: asyncio.Protocol, alpn: str) -> asyncio.Transport:
        tls = self._endpoint.tls.context(alpn) if address.is_encrypted else None
        name = self._endpoint.tls.name_of(address) if tls else None
        transport, _protocol = await asyncio.get_running_loop().create_connection(
            lambda: protocol, address.host, address.port, ssl=tls, server_hostname=name
        )
        return transport

    async def measure_connect(self, timeout_s: float) -> float | None:
        """Return how many seconds a TCP handshake takes, which the system completes without the member's process."""
        since_s, address = time.monotonic(), self._endpoint.address
        try:
            async with asyncio.timeout(timeout_s):
                transport = await self._connect(replace(address, scheme="http"), asyncio.Protocol(), "")
        except (OSError, UnicodeError) as error:
            raise CallError(failure_of_error(error, address)) from None
        transport.abort()
        return time.monotonic() - since_s

    async def read_certificate_expiry(self) -> int | None:
        """See `Route`. It takes a handshake, because the open connection can be older than the certificate."""
        address = self._endpoint.address
        if not address.is_encrypted:
            return None
        try:
            async with asyncio.timeout(_HANDSHAKE_TIMEOUT_S):
                transport = await self._connect(address, asyncio.Protocol(), "h2")
        except OSError as error:
            if isinstance(error, ssl.SSLCertVerificationError) and error.verify_code == _X509_EXPIRED:
                return 0
            raise CallError(failure_of_error(error, address)) from None
        certificate = transport.get_extra_info("peercert")
        transport.abort()
        return int(ssl.cert_time_to_seconds(certificate["notAfter"])) if certificate else None

    def addresses_of(self, member: Member) -> Sequence[Address]:
        """Return the client URLs of a member. A member cannot turn TLS off."""
        found = []
        for url in member.client_urls:
            scheme, host_and_port = split_url(url)
            with contextlib.suppress(AddressError):
                host, port, _path = split_location(host_and_port)
                found.append(Address("https" if scheme == "https" else "http", host, port or DEFAULT_PORT, "", "etcd"))
        return [address for address in found if address.is_encrypted is self._endpoint.address.is_encrypted]

    async def close(self) -> None:
        """Do nothing: the streams belong to the client."""
