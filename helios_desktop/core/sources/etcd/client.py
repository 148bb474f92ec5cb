"""Sends requests to one etcd member. `Request` lists everything that this program ever sends to etcd.

A client certificate often grants full access, in a Kubernetes cluster to every secret. So nothing else in this package
can send a request, and none of these reads a key or changes anything. Only a login is written to the Raft log.
"""

import asyncio
import contextlib
import re
import ssl
import time
from enum import Enum
from typing import Annotated, Final

import msgspec

from helios_desktop.core.model.formatting import size_text
from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.etcd.responses import DATA_HASH, MEMBER_LIST, METRICS, STATUS
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.http import HttpClient, failure_of_error, parse_date, proxy_of, read_body
from helios_desktop.core.sources.redaction import Redactor
from helios_desktop.core.sources.source import Endpoint

STATUS_TIMEOUT_S: Final = 3.0
LOGIN_TIMEOUT_S: Final = 10.0
"""Longer than etcd's own limit of 7 s, after which it says that there is no quorum."""
LOGIN_PAUSE_S: Final = 60.0
MAX_RESPONSE_BYTES: Final = 256 * 1024
"""A status has 300 bytes, and a member list 200 per member."""
MAX_METRICS_BYTES: Final = 8 * 1024 * 1024
"""The metrics usually have 160 kB."""
_LOGIN_ERRORS: Final = re.compile("user name is empty|invalid auth token|permission denied")


class Request(Enum):
    """Method and path, and the body."""

    STATUS = (STATUS, "{}")
    MEMBER_LIST = (MEMBER_LIST, '{"linearizable":false}')
    METRICS = (METRICS, "")
    DATA_HASH = (DATA_HASH, "")  # the body has the revision. Only if the user asks, since it reads the whole database
    LOGIN = ("POST /v3/auth/authenticate", "")  # the body has the name and the password


class _Error(msgspec.Struct):
    message: str = ""


class _Token(msgspec.Struct):
    token: Annotated[str, msgspec.Meta(pattern=r"\A[!-~]+\Z")]  # it is sent in a header


class EtcdClient:
    """Sends requests to one member. Create it on a running event loop, and `close` it.

    The member's connection stays open, since a TLS handshake costs it more than all requests of a second.

    server_time_s: the member's clock at its last response, in whole seconds since the epoch; None if it sent none
    """

    def __init__(self, endpoint: Endpoint) -> None:
        self._endpoint = endpoint
        self._credentials = endpoint.credentials
        self._token = ""
        self._next_login_s = 0.0
        self.server_time_s: int | None = None
        self._http = HttpClient(endpoint, reuses_connections=True)
        self._redactor = self._http.redactor

    async def close(self) -> None:
        """Close all connections."""
        await self._http.close()

    async def read(self, request: Request, timeout_s: float = STATUS_TIMEOUT_S, body: bytes = b"") -> str:
        """Return the response as text. Raises `CallError`.

        If the member requires a login, log in once, and keep the token.
        """
        status, text = await self._send(request, timeout_s, body)
        if _needs_login(status, text) and self._credentials.has_login:
            await self._log_in()
            status, text = await self._send(request, timeout_s, body)
        if status != 200:
            raise CallError(_failure(status, text, self._redactor))
        return self._redactor.data(text)

    async def measure_connect(self, timeout_s: float) -> float | None:
        """Return how many seconds a TCP handshake takes; None through a proxy. Raises `CallError`.

        The system completes it without the member's process, so it shows the state of the network and the machine.
        """
        address = self._endpoint.address
        if proxy_of(address) is not None:
            return None
        since_s = time.monotonic()
        try:
            async with asyncio.timeout(timeout_s):
                _reader, writer = await asyncio.open_connection(address.host, address.port)
        except (OSError, UnicodeError) as error:
            raise CallError(failure_of_error(error, address)) from None
        writer.transport.abort()
        return time.monotonic() - since_s

    async def read_certificate_expiry(self) -> int | None:
        """Return when the member's certificate expires, in seconds since the epoch; None if it has none.

        This takes a handshake of its own, because the connection for requests can be older than the certificate.
        """
        address, tls = self._endpoint.address, self._endpoint.tls
        if not address.is_encrypted or proxy_of(address) is not None:
            return None
        server_name = tls.name_of(address)
        async with asyncio.timeout(STATUS_TIMEOUT_S):
            _reader, writer = await asyncio.open_connection(
                address.host, address.port, ssl=tls.context(), server_hostname=server_name
            )
        certificate = writer.get_extra_info("ssl_object").getpeercert()
        writer.transport.abort()
        return int(ssl.cert_time_to_seconds(certificate["notAfter"])) if certificate else None

    async def _log_in(self) -> None:
        # Each login is an entry in the Raft log, and without a quorum it fails.
        if time.monotonic() < self._next_login_s:
            raise CallError(Failure(Cause.SERVER_ERROR, "the last login failed; the next attempt is within a minute"))
        self._next_login_s = time.monotonic() + LOGIN_PAUSE_S
        self._token = ""
        body = {"name": self._credentials.username, "password": self._credentials.password}
        status, text = await self._send(Request.LOGIN, LOGIN_TIMEOUT_S, msgspec.json.encode(body))
        if status != 200:
            cause = Cause.BAD_CREDENTIALS if status in {400, 401, 403} else Cause.SERVER_ERROR
            raise CallError(Failure(cause, _failure(status, text, self._redactor).detail))
        try:
            self._token = msgspec.json.decode(text, type=_Token).token
        except DECODE_ERRORS:
            raise CallError(Failure(Cause.NOT_FOUND, "the response to the login has no valid token")) from None

    async def _send(self, request: Request, timeout_s: float, body: bytes = b"") -> tuple[int, str]:
        source, fixed_body = request.value
        method, path = source.split()
        limit = MAX_METRICS_BYTES if request is Request.METRICS else MAX_RESPONSE_BYTES
        self._redactor.remember(self._token)
        async with self._http.request(
            method,
            path,
            timeout_s,
            has_secret=request is Request.LOGIN or bool(self._token),
            data=body or fixed_body.encode(),
            headers={"Authorization": self._token} if self._token else None,
            skip_auto_headers=("Accept-Encoding",),
            auto_decompress=False,  # a few kilobytes can expand to gigabytes
        ) as response:
            content = await read_body(response, limit + 1)
        self.server_time_s = parse_date(response.headers)
        if len(content) > limit:
            raise CallError(Failure(Cause.SERVER_ERROR, f"the response has more than {size_text(limit)}"))
        return response.status, content.decode(errors="replace")


def _needs_login(status: int, text: str) -> bool:
    return status in {400, 401, 403} and _LOGIN_ERRORS.search(text) is not None


def _failure(status: int, text: str, redactor: Redactor) -> Failure:
    with contextlib.suppress(*DECODE_ERRORS):
        text = msgspec.json.decode(text, type=_Error).message or text
    if _needs_login(status, text):
        return Failure(Cause.BAD_CREDENTIALS, redactor.detail(f"{status} {text}"))
    if status in {404, 405, 501}:  # the last two are how web servers refuse a POST
        return Failure(Cause.NOT_FOUND, f"{status}: no etcd API on this port; the client port is 2379 by default")
    return Failure(Cause.SERVER_ERROR, redactor.detail(f"{status} {text}"))
