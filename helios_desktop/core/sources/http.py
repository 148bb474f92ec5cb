"""The HTTP client of all sources, and so the one place where a password or token leaves this program.

The functions at the end map errors of aiohttp and the system to a `Failure`, and find the proxy.
"""

import asyncio
import errno
import os
import re
import socket
import ssl
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from email.utils import mktime_tz, parsedate_tz
from ipaddress import ip_address, ip_network
from typing import Any, Final
from urllib.request import getproxies_environment

import aiohttp
from aiohttp import hdrs
from aiohttp.abc import ResolveResult
from yarl import URL

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.failures import CallError, Failure, detail_of
from helios_desktop.core.sources.redaction import Redactor
from helios_desktop.core.sources.source import Endpoint
from helios_desktop.core.sources.tls import TrustError

CONNECT_TIMEOUT_S: Final = 10.0

_PLAIN_TEXT_ERRORS: Final = frozenset({"WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE", "PACKET_LENGTH_TOO_LONG"})
"""The reasons that OpenSSL reports if a server answers a TLS handshake in plain text."""


class HttpClient:
    """Sends requests to one server. Create it on a running event loop, and `close` it.

    A request with a secret is sent over TLS, or directly to a loopback address, also if the address came from a
    server. Otherwise it fails with `Cause.PLAIN_TEXT`, unless the endpoint allows that. Redirects are not followed.

    redactor: knows the credentials and the password of the proxy. Add each token that is sent
    """

    def __init__(
        self,
        endpoint: Endpoint,
        *,
        reuses_connections: bool,
        middlewares: Sequence[aiohttp.ClientMiddlewareType] = (),
        traces: Sequence[aiohttp.TraceConfig] = (),
    ) -> None:
        address = endpoint.address
        self.redactor = Redactor(endpoint.credentials.password, endpoint.credentials.token)
        self._address = address
        self._tls = endpoint.tls
        headers = {hdrs.USER_AGENT: "helios-desktop"}
        if address.server_name != address.host:
            headers[hdrs.HOST] = replace(address, host=address.server_name).host_and_port

        def open_session(**limits: Any) -> aiohttp.ClientSession:
            return aiohttp.ClientSession(
                # A name may resolve to another address next time.
                connector=aiohttp.TCPConnector(force_close=not reuses_connections, use_dns_cache=False, **limits),
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S),
                headers=headers,
                trust_env=False,  # it would also read passwords from ~/.netrc; `proxy_of` reads the proxy
                middlewares=middlewares,
                trace_configs=list(traces),
            )

        self._anywhere = open_session()
        # It has its own connections, so that a secret never reuses one that was opened without the check.
        self._loopback_only = None
        if not (address.is_encrypted or endpoint.allows_plain_text):
            self._loopback_only = open_session(resolver=_LoopbackResolver(), socket_factory=_loopback_socket)

    async def close(self) -> None:
        """Close all connections."""
        await self._anywhere.close()
        if self._loopback_only is not None:
            await self._loopback_only.close()

    @asynccontextmanager
    async def request(
        self, method: str, path: str, timeout_s: float, *, has_secret: bool = True, **options: Any
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request with these options of aiohttp, and yield the response.

        The time limit includes reading it. Raises `CallError`, also if reading fails.
        """
        async with (
            self._route(timeout_s, has_secret=has_secret) as (session, route),
            session.request(method, self._address.http_url(path), allow_redirects=False, **route, **options) as reply,
        ):
            yield reply

    async def open_socket(self, url: str, timeout_s: float, **options: Any) -> aiohttp.ClientWebSocketResponse:
        """Open a WebSocket of this server with these options of aiohttp. Raises `CallError`.

        aiohttp follows a redirect here, unless one of the `middlewares` rejects it.
        """
        async with self._route(timeout_s, has_secret=True) as (session, route):
            opened: aiohttp.ClientWebSocketResponse = await session.ws_connect(url, **route, **options)
            return opened

    @asynccontextmanager
    async def _route(
        self, timeout_s: float, *, has_secret: bool
    ) -> AsyncIterator[tuple[aiohttp.ClientSession, dict[str, Any]]]:
        """Yield the session and the options for a request, and turn its errors into a `CallError`."""
        if has_secret and self._loopback_only is not None:
            session, proxy = self._loopback_only, None
        else:
            session, proxy = self._anywhere, proxy_of(self._address)
        if proxy is not None and proxy.password:
            self.redactor.remember(proxy.password)
        try:
            async with asyncio.timeout(timeout_s):
                yield session, {"proxy": proxy, **self._tls_options()}
        except (aiohttp.ClientError, OSError, UnicodeError, TrustError) as error:
            failure = failure_of_request(error, self._address, proxy)
            raise CallError(Failure(failure.cause, self.redactor.detail(failure.detail))) from None

    def _tls_options(self) -> dict[str, Any]:
        if not self._address.is_encrypted:
            return {}
        return {"ssl": self._tls.context(), "server_hostname": self._tls.name_of(self._address)}


class _LoopbackResolver(aiohttp.ThreadedResolver):
    """Resolves a name only to addresses of this machine. Any name, even localhost, can belong to another one."""

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        """Raises `CallError` if the name belongs to another machine."""
        results = await super().resolve(host, port, family)
        local = [result for result in results if Address("http", result["host"], port).is_loopback]
        if not local:
            raise CallError(Failure(Cause.PLAIN_TEXT, f"{host} is {results[0]['host']}" if results else host))
        return local


def _loopback_socket(address_info: aiohttp.AddrInfoType) -> socket.socket:
    """Return a socket for an address of this machine, or raise `CallError`. aiohttp does not resolve IP addresses."""
    family, kind, protocol, _name, (host, *_rest) = address_info
    if not Address("http", host, 0).is_loopback:
        raise CallError(Failure(Cause.PLAIN_TEXT, host))
    return socket.socket(family, kind, protocol)


async def read_body(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    """Return the body of a response, or its first `max_bytes`."""
    body = bytearray()
    while len(body) < max_bytes:
        chunk = await response.content.read(max_bytes - len(body))
        if not chunk:
            break
        body += chunk
    return bytes(body)


def failure_of_request(error: BaseException, address: Address, proxy: URL | None) -> Failure:
    """Return the failure for an error of a request to `address`, which went through `proxy` if it is not None.

    An error of another kind is raised again.
    """
    if isinstance(error, aiohttp.ClientHttpProxyError):
        return Failure(Cause.PROXY, f"{error.status} {error.message}")
    if "CERTIFICATE_REQUIRED" in str(error):
        return Failure(Cause.TLS, f"{address.host_and_port}: the server requires a client certificate")
    if isinstance(error, aiohttp.ClientConnectorError) and proxy is not None and error.host == proxy.raw_host:
        proxy_failure = failure_of_error(error, Address("http", error.host, error.port or 80))
        return Failure(Cause.PROXY, proxy_failure.detail)
    return failure_of_error(error, address)


def failure_of_error(error: BaseException, address: Address) -> Failure:
    """Return the failure for an error of aiohttp, ssl or the system while connecting to `address`.

    An error of another kind is raised again.
    """
    match error:
        case (
            aiohttp.ClientConnectorCertificateError(certificate_error=inner)
            | aiohttp.ClientConnectorError(os_error=ssl.SSLError() as inner)
            | (ssl.SSLError() | TrustError() as inner)
        ):
            cause, text = Cause.TLS, _tls_text(inner)
        case aiohttp.ClientConnectorDNSError():
            cause, text = Cause.UNKNOWN_HOST, error.strerror or "unknown host"
        case aiohttp.WSServerHandshakeError():
            cause, text = Cause.NOT_HELIOS, f"{error.status}, {error.message}"
        case aiohttp.ClientResponseError():
            # aiohttp could not parse the response. Its own message quotes it, so it is not used.
            cause, text = Cause.NOT_HELIOS, "the response is not HTTP"
        case aiohttp.InvalidURL() | UnicodeError():
            # A label of more than 63 characters fails only when the resolver encodes it.
            cause, text = Cause.UNKNOWN_HOST, "not a valid host"
        case TimeoutError():
            cause, text = Cause.TIMEOUT, "no response in time"
        case aiohttp.ClientConnectorError():
            cause, text = _cause_of_os_error(error.os_error)
        case aiohttp.ServerDisconnectedError() | aiohttp.ClientPayloadError():
            hint = "" if address.is_encrypted else "; the port may require https"
            cause, text = Cause.UNREACHABLE, f"closed without a response{hint}"
        case OSError():
            cause, text = _cause_of_os_error(error)
        case aiohttp.ClientError():
            cause, text = Cause.UNREACHABLE, type(error).__name__
        case _:
            raise error
    return Failure(cause, detail_of(f"{address.host_and_port}: {text}"))


def _cause_of_os_error(error: OSError) -> tuple[Cause, str]:
    text = os.strerror(error.errno) if error.errno else str(error)
    if isinstance(error, socket.gaierror):
        return Cause.UNKNOWN_HOST, error.strerror or "unknown host"
    if isinstance(error, ConnectionRefusedError) or error.errno == errno.ECONNREFUSED:
        return Cause.REFUSED, text
    if isinstance(error, TimeoutError) or error.errno == errno.ETIMEDOUT:
        return Cause.TIMEOUT, text
    # If a name has several addresses and all fail, asyncio joins the messages and leaves out the error number.
    if error.errno is None and "Connect call failed" in text and f"[Errno {errno.ECONNREFUSED}]" in text:
        return Cause.REFUSED, os.strerror(errno.ECONNREFUSED)
    return Cause.UNREACHABLE, text


def _tls_text(error: BaseException) -> str:
    if not isinstance(error, ssl.SSLError):
        return str(error)
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"certificate not trusted: {error.verify_message}"
    if error.reason in _PLAIN_TEXT_ERRORS:
        return "the port does not use TLS (plain http?)"
    return f"TLS failed: {error.reason or error.strerror or 'closed during the handshake'}"


_SCHEMES: Final = frozenset({"http", "https"})


def proxy_of(address: Address) -> URL | None:
    """Return the proxy for `address`, None if it is connected to directly; this machine always is.

    `HTTPS_PROXY`, `HTTP_PROXY`, `ALL_PROXY` and `NO_PROXY` count, in lower case too. The URL can contain a password.
    Raises `CallError` if the proxy is of a kind that is not supported.
    """
    proxies = getproxies_environment()
    text = proxies.get(address.scheme) or proxies.get("all")
    if not text or address.is_loopback or _bypasses_proxy(address, proxies.get("no", "")):
        return None
    try:
        proxy = URL(text if "://" in text else f"http://{text}")
        is_usable = proxy.scheme in _SCHEMES and bool(proxy.host)
    except ValueError:
        is_usable = False
    if not is_usable:
        raise CallError(Failure(Cause.PROXY, "only http:// and https:// proxies are supported"))
    return proxy


def _bypasses_proxy(address: Address, no_proxy: str) -> bool:
    """Return whether `NO_PROXY` lists the host, its domain or its network, or is `*`."""
    host = address.server_name.rstrip(".").lower()
    for entry in re.split(r"[\s,]+", no_proxy.lower()):
        name = entry.removesuffix(f":{address.port}").removeprefix("*").strip(".")
        if entry == "*" or (name and f".{host}".endswith(f".{name}")):
            return True
        try:
            if ip_address(host) in ip_network(name.strip("[]"), strict=False):
                return True
        except ValueError:
            continue
    return False


_MAX_RETRY_AFTER_S: Final = 86_400.0


def parse_date(headers: Mapping[str, str], name: str = "Date") -> int | None:
    """Return the time in a header in seconds since the epoch; None if it is missing or invalid."""
    parts = parsedate_tz(headers.get(name, ""))
    try:
        return None if parts is None else mktime_tz(parts)
    except (ValueError, OverflowError):
        return None


def parse_retry_after(headers: Mapping[str, str]) -> float:
    """Return how many seconds `Retry-After` asks to wait, 0 if it is missing or invalid (RFC 9110 §10.2.3)."""
    text = headers.get("Retry-After", "").strip()
    if text.isascii() and text.isdecimal():
        wait_s = float(text)
    else:
        # Use the server's clock if it sends the time, since this machine's may differ.
        until_s, now_s = parse_date(headers, "Retry-After"), parse_date(headers)
        wait_s = 0.0 if until_s is None else until_s - (time.time() if now_s is None else now_s)
    return min(max(0.0, wait_s), _MAX_RETRY_AFTER_S)
