"""Detect an HTTP proxy responding in place of a gRPC endpoint."""

import asyncio
import re
from contextlib import suppress
from typing import Final, cast

from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.proxy_detection import interception
from helios_desktop.core.sources.net.streams import END_OF_HEADERS, STATUS_LINE, Receiver
from helios_desktop.etcd.live.connector import Connector

_TIMEOUT_S: Final = 1.0
_LOCATION: Final = re.compile(r"^location: *(\S*)", re.IGNORECASE | re.MULTILINE)
_HTML: Final = re.compile(r"content-type: *'?text/html", re.IGNORECASE)
_HTTP_2_STATUS: Final = re.compile(r"Received :status = '([0-9]{3})'")


class _HttpRequest(Receiver):
    transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast("asyncio.Transport", transport)


async def find_http_1_proxy(connector: Connector, authority: str) -> Failure | None:
    """Send an unauthenticated HTTP/1.1 probe, and return a `Failure` if a proxy responds, or None otherwise.

    A server without HTTP/2 simply rejects gRPC calls as malformed. Its HTTP/1.1 response reveals the actual problem.
    """
    request = _HttpRequest()
    with suppress(CallError, TimeoutError):
        async with asyncio.timeout(_TIMEOUT_S):
            await connector.open_api(request)
            try:
                if not request.transport.is_closing():
                    request.transport.write(f"GET /version HTTP/1.1\r\nHost: {authority}".encode() + END_OF_HEADERS)
                await request.wait_for(END_OF_HEADERS)
            finally:
                if not request.transport.is_closing():
                    request.transport.abort()
    if (status := STATUS_LINE.match(request.received)) is None:
        return None
    headers = request.received.partition(END_OF_HEADERS)[0].decode(errors="replace")
    location = _LOCATION.search(headers)
    return interception(int(status[1]), location[1] if location else "", is_foreign=bool(_HTML.search(headers)))


def find_http_2_proxy(error: str) -> Failure | None:
    """Return a `Failure` if a grpclib error message indicates a proxy response, or None otherwise."""
    if status := _HTTP_2_STATUS.match(error):
        return interception(int(status[1]), is_foreign=True)  # gRPC uses status 200 even for errors
    return interception(200, is_foreign=bool(_HTML.search(error)))
