"""Open raw asyncio connections over TCP, Unix sockets or an HTTP proxy, with optional TLS."""

import asyncio
import base64
import errno
import os
import re
import socket
import ssl
import sys
from contextlib import ExitStack
from typing import Any, Final

from aiohappyeyeballs import start_connection

from helios_desktop.core.sources.net.address import Address, Scheme
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.net.network_errors import CONNECT_ERRORS, failure_of_error
from helios_desktop.core.sources.net.proxies import Proxy, proxy_of
from helios_desktop.core.sources.net.tls import SYSTEM_TLS
from helios_desktop.core.sources.net.x509 import X509, read_der
from helios_system.compat import IS_WINDOWS
from helios_system.sockets import client_socket

HAPPY_EYEBALLS_DELAY_S: Final = 0.25
"""Delay before trying a host's next IP address in parallel (Happy Eyeballs), as in aiohttp."""
_MAX_RECEIVED_BYTES: Final = 64 * 1024
_IP_ADDRESS: Final = re.compile(r"[\d.]+|.*:.*")
STATUS_LINE: Final = re.compile(rb"HTTP/1\.[01] (\d{3})")
END_OF_HEADERS: Final = b"\r\n\r\n"


class Receiver(asyncio.Protocol):
    """Protocol that buffers the first bytes of a stream and records how the connection closed.

    Attributes:
        received: Up to the first 64 KiB of data.
        is_lost: Whether the connection has ended.
        error: The error that ended the connection, or None if it is open or closed cleanly.
    """

    def __init__(self) -> None:
        self.received = b""
        self.is_lost = False
        self.error: Exception | None = None
        self._changed = asyncio.Event()

    def data_received(self, data: bytes) -> None:
        """Buffer incoming data, and drop anything beyond the first 64 KiB. Called by asyncio."""
        self.received += data[: _MAX_RECEIVED_BYTES - len(self.received)]
        self._changed.set()

    def connection_lost(self, exc: Exception | None) -> None:
        """Record the close and its error, if any, and wake any waiting task. Called by asyncio."""
        self.is_lost = True
        self.error = exc
        self._changed.set()

    async def wait_for(self, mark: bytes = b"") -> None:
        """Wait until `mark` is received, the connection ends or the buffer is full.

        An empty `mark` matches any data. There is no timeout, and a lost connection does not raise. Check `received`
        and `error` afterwards.
        """
        while not (
            self.is_lost or (self.received and mark in self.received) or len(self.received) == _MAX_RECEIVED_BYTES
        ):
            self._changed.clear()
            await self._changed.wait()


async def open_stream(
    address: Address, protocol: asyncio.Protocol, tls: ssl.SSLContext | None = None, server_name: str = ""
) -> asyncio.Transport:
    """Connect to a server, through the environment's proxy if there is one. There is no timeout.

    Args:
        address: The server. Its scheme does not enable TLS.
        protocol: Receives the data.
        tls: The TLS context, or None for an unencrypted stream.
        server_name: The name that the server's certificate must have. It is used only with `tls`.

    Returns:
        The open transport, which the caller must close.

    Raises:
        CallError: The proxy failed.
        OSError: The connection or the handshake failed. Catch `CONNECT_ERRORS` to cover invalid host names, too.
    """
    proxy = proxy_of(address)
    if proxy is None:
        return await _connect(address, protocol, tls, server_name)
    with ExitStack() as on_failure:
        transport, receiver = await _open_tunnel(proxy, address, on_failure)
        if tls is not None:
            receiver = Receiver()
            secured = await asyncio.get_running_loop().start_tls(transport, receiver, tls, **_tls_options(server_name))
            transport = secured or transport
        if receiver.is_lost or transport.is_closing():
            raise receiver.error or ConnectionResetError
        # The server may have sent data before this task resumed.
        transport.set_protocol(protocol)
        protocol.connection_made(transport)
        if receiver.received:
            protocol.data_received(receiver.received)
        on_failure.pop_all()
        return transport


def certificate_of(transport: asyncio.Transport) -> X509 | None:
    """Return the server's certificate, whether trusted or not, or None if it sent none."""
    connection = transport.get_extra_info("ssl_object")
    return None if connection is None else read_der(connection.getpeercert(binary_form=True) or b"")


async def _connect(
    address: Address, protocol: asyncio.Protocol, tls: ssl.SSLContext | None, server_name: str
) -> asyncio.Transport:
    loop = asyncio.get_running_loop()
    options = _tls_options(server_name) if tls else {}
    if not address.is_socket:
        connection = await _connect_socket(address)
        transport, _protocol = await loop.create_connection(lambda: protocol, sock=connection, ssl=tls, **options)
        return transport
    if IS_WINDOWS:
        raise OSError("unix sockets are not supported on Windows")
    path = re.sub("^@", "\0", address.host)  # Go's notation for Linux's abstract sockets
    try:
        transport, _protocol = await loop.create_unix_connection(lambda: protocol, path, ssl=tls, **options)
    except FileNotFoundError:
        # A server deletes its socket when it stops.
        raise ConnectionRefusedError(os.strerror(errno.ENOENT)) from None
    return transport


def _tls_options(server_name: str) -> dict[str, Any]:
    # WORKAROUND(Python 3.15): if connecting is cancelled just as the handshake ends, asyncio keeps the socket until the
    # server replies to its close, or for 30 s. It does not accept a timeout of 0.
    # Remove the timeout when asyncio aborts such a connection.
    return {"server_hostname": server_name, "ssl_shutdown_timeout": sys.float_info.min}


async def _connect_socket(address: Address) -> socket.socket:
    """Connect a socket to one of the host's IP addresses using Happy Eyeballs, as aiohttp does."""
    if _IP_ADDRESS.fullmatch(address.host):
        # No DNS lookup is involved, so this does not block.
        infos = socket.getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM, flags=socket.AI_NUMERICHOST)
    else:
        infos = await asyncio.get_running_loop().getaddrinfo(address.host, address.port, type=socket.SOCK_STREAM)
    return await start_connection(infos, happy_eyeballs_delay=HAPPY_EYEBALLS_DELAY_S, socket_factory=client_socket)


async def _open_tunnel(proxy: Proxy, address: Address, on_failure: ExitStack) -> tuple[asyncio.Transport, Receiver]:
    """Open an HTTP CONNECT tunnel to a server through a proxy.

    Args:
        proxy: The proxy to connect to.
        address: The server at the far end of the tunnel.
        on_failure: The caller's cleanup stack for a failed attempt. A callback that aborts the connection is added.

    Returns:
        The transport, and a receiver that holds any data that followed the proxy's response.

    Raises:
        CallError: The proxy is unreachable or does not open the tunnel.
    """
    url = proxy.url
    scheme: Scheme = "https" if url.scheme == "https" else "http"
    server = Address(scheme, url.raw_host or "", url.port or 0)
    receiver = Receiver()
    try:
        target = address.host_and_port.encode("ascii" if address.host.isascii() else "idna")
        transport = await _connect(server, receiver, SYSTEM_TLS.context() if server.is_encrypted else None, server.host)
    except CONNECT_ERRORS as error:
        raise CallError(proxy.failure(failure_of_error(error, server).detail)) from None
    on_failure.callback(transport.abort)

    lines = [b"CONNECT %s HTTP/1.1" % target, b"Host: " + target]
    if url.user:
        login = base64.b64encode(f"{url.user}:{url.password or ''}".encode())
        lines.append(b"Proxy-Authorization: Basic " + login)
    transport.write(b"\r\n".join(lines) + END_OF_HEADERS)

    await receiver.wait_for(END_OF_HEADERS)
    headers, has_end, receiver.received = receiver.received.partition(END_OF_HEADERS)
    status = STATUS_LINE.match(headers)
    if status is None or not has_end:
        raise CallError(proxy.failure(f"{server.host_and_port}: no valid response"))
    if not status[1].startswith(b"2"):
        raise CallError(proxy.refusal(int(status[1])))
    if b"text/html" in headers.lower() and re.search(rb"(?i)content-length: *[1-9]", headers):
        # A response that opens a tunnel has no content (RFC 9110 §9.3.6).
        raise CallError(proxy.failure("it sent a web page"))
    return transport, receiver
