"""Low-level HTTP client for gateways, and the single point that controls where their credentials may be sent."""

import asyncio
import socket
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from email.utils import mktime_tz, parsedate_tz
from http import HTTPStatus
from typing import Any, Final

import aiohttp
from aiohttp import hdrs
from aiohttp.abc import ResolveResult

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure, detail_of, status_text
from helios_desktop.core.sources.net.network_errors import CONNECT_ERRORS, failure_of_request
from helios_desktop.core.sources.net.proxies import Proxy, proxy_of, proxy_suffix
from helios_desktop.core.sources.net.proxy_detection import interception, is_web_page, page_title
from helios_desktop.core.sources.net.redaction import Redactor
from helios_desktop.core.sources.net.tls_diagnosis import diagnose, diagnose_closed
from helios_desktop.core.system.version import PROGRAM, program_version
from helios_desktop.core.text.formatting import size_text
from helios_system.sockets import client_socket

CONNECT_TIMEOUT_S: Final = 10.0
_MAX_COOKIES: Final = 20
_MAX_TITLE_CHARACTERS: Final = 80
_READ_BYTES: Final = 256 * 1024
"""Chunk size for reading response bodies. It also limits how much decompressed data aiohttp buffers."""


class HttpClient:
    """HTTP client for a single server. Create it on a running event loop, and call `close` when done.

    A request with secrets fails with `Cause.PLAIN_TEXT` unless it uses TLS or goes directly to a loopback address. The
    check applies whether the user or another server supplied the address. `Endpoint.allows_plain_text` disables the
    check.

    `request` does not follow redirects, but `open_socket` does unless the middleware rejects them.
    Cookies are kept in memory to support load balancers with sticky sessions.

    Args:
        endpoint: The server and its TLS settings. The credentials are not added to requests automatically.
        middleware: The aiohttp middleware for every request.
        trace: The aiohttp trace hooks for every request.

    Attributes:
        redactor: Redacts the credentials, cookies and proxy password. Callers must register each token they send.
    """

    def __init__(
        self, endpoint: Endpoint, middleware: aiohttp.ClientMiddlewareType, trace: aiohttp.TraceConfig
    ) -> None:
        address = endpoint.address
        self.redactor = Redactor(endpoint.credentials.password, endpoint.credentials.token)
        self._address = address
        self._tls = endpoint.tls
        # `unsafe` allows cookies from IP addresses. The jar is only used for one server.
        self._cookies = aiohttp.CookieJar(unsafe=True, quote_cookie=False)
        headers = {hdrs.USER_AGENT: f"{PROGRAM}/{program_version()}"}
        if address.server_name != address.host:
            headers[hdrs.HOST] = replace(address, host=address.server_name).host_and_port

        def open_session(**connector_options: Any) -> aiohttp.ClientSession:
            return aiohttp.ClientSession(
                # Reuse nothing: an idle connection may be dead, and a host's IP address may change.
                connector=aiohttp.TCPConnector(force_close=True, use_dns_cache=False, **connector_options),
                cookie_jar=self._cookies,
                timeout=aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S),
                headers=headers,
                trust_env=False,  # it would also read passwords from ~/.netrc; `proxy_of` reads the proxy
                middlewares=(middleware,),
                trace_configs=[trace],
            )

        self._anywhere = open_session(socket_factory=client_socket)
        # Use a separate session so that secrets are never sent on a connection that skipped the loopback check.
        self._loopback_only = None
        if not (address.is_encrypted or endpoint.allows_plain_text):
            self._loopback_only = open_session(resolver=_LoopbackResolver(), socket_factory=_loopback_socket)

    async def close(self) -> None:
        """Close all connections, even if the calling task is cancelled."""
        try:
            await self._anywhere.close()
        finally:
            if self._loopback_only is not None:
                await self._loopback_only.close()

    @asynccontextmanager
    async def request(
        self, method: str, path: str, timeout_s: float, *, has_secret: bool = True, **options: Any
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Send a request and yield the response. Does not itself raise on HTTP error statuses.

        Args:
            method: The HTTP method.
            path: Path relative to the address, with a leading slash.
            timeout_s: Timeout for the request and the whole `async with` block.
            has_secret: Whether the request has a password or token, and so must not cross the network unencrypted.
            **options: Passed to `aiohttp.ClientSession.request`.

        Raises:
            CallError: Sending the request or reading the response failed.
        """
        async with (
            self._route(timeout_s, has_secret=has_secret) as (session, route),
            session.request(method, self._address.http_url(path), allow_redirects=False, **route, **options) as reply,
        ):
            self._check_cookies()
            yield reply

    async def open_socket(
        self, url: str, timeout_s: float, *, has_secret: bool, **options: Any
    ) -> aiohttp.ClientWebSocketResponse:
        """Open a WebSocket, which the caller must close.

        Unlike `request`, this follows redirects, unless the client's middleware rejects them.

        Args:
            url: The complete `ws://` or `wss://` URL on this server.
            timeout_s: Timeout for the connection and handshake.
            has_secret: Whether the request has a token, and so must not cross the network unencrypted.
            **options: Passed to `aiohttp.ClientSession.ws_connect`.

        Raises:
            CallError: The connection or the upgrade failed.
        """
        async with self._route(timeout_s, has_secret=has_secret) as (session, route):
            opened: aiohttp.ClientWebSocketResponse = await session.ws_connect(url, **route, **options)
            self._check_cookies()
            return opened

    def drop_cookies(self) -> None:
        """Delete all cookies, so that a load balancer can choose another node."""
        self._cookies.clear()

    def _check_cookies(self) -> None:
        cookies = {cookie.key: cookie.value for cookie in self._cookies}
        if len(self._cookies) > _MAX_COOKIES:
            self.drop_cookies()
        elif cookies:
            self.redactor.set_cookies(cookies)

    def describe_page(self, text: str, body: str) -> str:
        """Return an error detail for an unexpected web page, such as `403 Forbidden: “Access denied”`.

        The detail quotes the page's title. It also mentions the proxy, if a proxy could have sent the page.

        Args:
            text: Prefix for the detail, such as "403 Forbidden". It must contain no secret.
            body: The page's HTML. Its title is redacted and truncated.
        """
        title = detail_of(self.redactor.detail(page_title(body)), _MAX_TITLE_CHARACTERS)
        return (text if title in text else f"{text}: “{title}”") + proxy_suffix(self._plaintext_proxy())

    def _plaintext_proxy(self) -> Proxy | None:
        """Return the proxy that sees this client's requests in plaintext, or None.

        Such a proxy could respond in place of the server.
        """
        return None if self._address.is_encrypted or self._loopback_only is not None else proxy_of(self._address)

    def find_interception(self, response: aiohttp.ClientResponse, body: str) -> Failure | None:
        """Return a failure if a proxy or web server responded instead of the API, or None otherwise.

        Args:
            response: A response received by this client.
            body: The response's text, which the caller has already read.
        """
        address = self._address
        headers = response.headers
        # A gateway only issues Bearer challenges, so any other challenge comes from a different server.
        has_own_login = "bearer" not in headers.get(hdrs.WWW_AUTHENTICATE, "bearer").lower()
        is_foreign = is_web_page(headers, body, response.status) or (has_own_login and not response.ok)
        failure = interception(
            response.status,
            headers.get(hdrs.LOCATION, ""),
            "" if address.is_encrypted else address.host,
            is_foreign=is_foreign,
        )

        if failure is None and address.is_encrypted and "certificate" in page_title(body).lower():
            # nginx completes the handshake, and then refuses the request.
            has_own = bool(self._tls.cert_file)
            diagnosis = Diagnosis.CLIENT_CERTIFICATE_REJECTED if has_own else Diagnosis.CLIENT_CERTIFICATE_REQUIRED
            failure = Failure(Cause.TLS, status_text(response.status), diagnosis=diagnosis)
        if failure is None:
            return None

        proxy = self._plaintext_proxy()
        if proxy is not None and response.status == HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
            return proxy.refusal(response.status)
        return replace(failure, detail=self.describe_page(self.redactor.detail(failure.detail), body))

    @asynccontextmanager
    async def _route(
        self, timeout_s: float, *, has_secret: bool
    ) -> AsyncIterator[tuple[aiohttp.ClientSession, dict[str, Any]]]:
        """Yield the aiohttp session and the proxy and TLS options for a request.

        Network errors in the `async with` block are converted to `CallError`.

        Args:
            timeout_s: Timeout for the whole block.
            has_secret: Whether the request has a password or token. If so, it bypasses proxies and can only reach
                loopback addresses, unless the endpoint uses TLS or allows plaintext.
        """
        if has_secret and self._loopback_only is not None:
            session = self._loopback_only
            proxy = None
        else:
            session = self._anywhere
            proxy = proxy_of(self._address)
        if proxy is not None and proxy.url.password:
            self.redactor.remember(proxy.url.password)
        try:
            async with asyncio.timeout(timeout_s):
                yield session, {"proxy": proxy.url if proxy else None, **self._tls_options()}
        except (aiohttp.ClientError, *CONNECT_ERRORS) as error:
            failure = await self._diagnose(error, proxy)
            raise CallError(replace(failure, detail=self.redactor.detail(failure.detail))) from None

    async def _diagnose(self, error: BaseException, proxy: Proxy | None) -> Failure:
        failure = failure_of_request(error, self._address, proxy)
        if not self._address.is_encrypted or failure.cause not in {Cause.TLS, Cause.UNREACHABLE}:
            return failure
        if failure.cause is Cause.TLS or isinstance(error, aiohttp.ClientConnectorError):
            failure = await diagnose(error, self._address, self._tls)
            return replace(failure, detail=failure.detail + proxy_suffix(proxy))
        return await diagnose_closed(self._address, self._tls) or failure

    def _tls_options(self) -> dict[str, Any]:
        if not self._address.is_encrypted:
            return {}
        return {"ssl": self._tls.context(), "server_hostname": self._tls.name_of(self._address)}


class _LoopbackResolver(aiohttp.ThreadedResolver):
    """DNS resolver that only returns loopback addresses.

    Checking the host name is not enough, because any name, even localhost, may resolve to a remote host.
    """

    async def resolve(
        self, host: str, port: int = 0, family: socket.AddressFamily = socket.AF_INET
    ) -> list[ResolveResult]:
        """Resolve a host to its loopback addresses, or raise `CallError` if it has none."""
        results = await super().resolve(host, port, family)
        local = [result for result in results if Address("http", result["host"], port).is_loopback]
        if not local:
            raise CallError(Failure(Cause.PLAIN_TEXT, f"{host} is {results[0]['host']}" if results else host))
        return local


def _loopback_socket(address_info: aiohttp.AddrInfoType) -> socket.socket:
    """Create a socket, or raise `CallError` if the address is not a loopback address.

    Filtering DNS results is not enough, because aiohttp does not call the resolver for IP addresses.
    """
    _family, _kind, _protocol, _name, (host, *_rest) = address_info
    if not Address("http", host, 0).is_loopback:
        raise CallError(Failure(Cause.PLAIN_TEXT, host))
    return client_socket(address_info)


async def read_whole_body(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    """Return the complete, decompressed body of a response.

    Raises:
        CallError: The body exceeds `max_bytes`, compressed or decompressed. The rest is not read.
    """
    body = await read_body(response, max_bytes + 1)
    if max(len(body), response.content.total_raw_bytes if body else 0) > max_bytes:
        raise CallError(Failure(Cause.MESSAGE_TOO_BIG, f"{response.url.path}: more than {size_text(max_bytes)}"))
    return body


async def read_body(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    """Read up to `max_bytes` of a response body, and leave the rest unread.

    Call this inside the `async with` block of `HttpClient.request`, which applies the timeout and converts aiohttp's
    errors to `CallError`.
    """
    body = bytearray()
    while len(body) < max_bytes:
        chunk = await response.content.read(min(max_bytes - len(body), _READ_BYTES))
        if not chunk:
            break
        body += chunk
    return bytes(body)


_MAX_RETRY_AFTER_S: Final = 86_400.0


def parse_date(headers: Mapping[str, str], name: str = "Date") -> int | None:
    """Parse a date header as Unix time, or return None if it is missing or invalid.

    The value of the header `name` is an HTTP date, such as `Sun, 06 Nov 1994 08:49:37 GMT`.
    """
    parts = parsedate_tz(headers.get(name, ""))
    try:
        return None if parts is None else mktime_tz(parts)
    except ValueError, OverflowError:
        return None


def parse_retry_after(headers: Mapping[str, str]) -> float:
    """Return the `Retry-After` delay in seconds, or 0 if the header is missing or invalid (RFC 9110 §10.2.3)."""
    text = headers.get("Retry-After", "").strip()
    if text.isascii() and text.isdecimal():
        wait_s = float(text)
    else:
        # Prefer the server's `Date` header, to avoid clock skew.
        until_s = parse_date(headers, "Retry-After")
        now_s = parse_date(headers)
        wait_s = 0.0 if until_s is None else until_s - (time.time() if now_s is None else now_s)
    return min(max(0.0, wait_s), _MAX_RETRY_AFTER_S)
