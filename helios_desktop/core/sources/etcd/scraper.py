"""Finds the port on which an etcd member serves its metrics, and reads them."""

import asyncio
import logging
import time
import zlib
from typing import Any, Final, NamedTuple

import aiohttp
from aiohttp import hdrs
from aiohttp.client_proto import ResponseHandler

from helios_desktop.core.model.formatting import size_text
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.etcd.metrics import Metrics, read_metrics
from helios_desktop.core.sources.etcd.route import Route
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.http import parse_date, read_body

METRICS_TIMEOUT_S: Final = 3.0
KEPT_STREAM_TIMEOUT_S: Final = 600.0
"""HTTP/1.1 cannot withdraw a request without closing the stream. So one that is kept waits for the late response."""
MAX_METRICS_BYTES: Final = 8 * 1024 * 1024
"""Before and after inflating. The metrics usually have 160 kB, and 11 kB if they are compressed."""
_TIMED_OUT: Final = Failure(Cause.TIMEOUT, "no metrics in time")

_TOO_LARGE: Final = Failure(Cause.SERVER_ERROR, f"the metrics have more than {size_text(MAX_METRICS_BYTES)}")

_log = logging.getLogger(__name__)


class MetricsResponse(NamedTuple):
    """The metrics of a member.

    took_s: how long the request took
    time_s: the member's clock, in whole seconds since the epoch; None if it sent none
    """

    metrics: Metrics
    took_s: float
    time_s: int | None


class _RouteConnector(aiohttp.BaseConnector):
    def __init__(self, route: Route, port: Address) -> None:
        super().__init__()
        self._route, self._port = route, port

    async def _create_connection(self, *_request: Any, **_options: Any) -> ResponseHandler:
        protocol = self._factory()
        await self._route.open_metrics(self._port, protocol)
        return protocol


class Scraper:
    """Reads the metrics of one member. Create it on a running event loop, and `close` it, which leaves the route open.

    port: where they were found; None before that
    """

    def __init__(self, route: Route) -> None:
        self.port: Address | None = None
        self._route = route
        self._http: aiohttp.ClientSession | None = None

    async def close(self) -> None:
        """Close the connection, and forget the port."""
        http, self._http, self.port = self._http, None, None
        if http is not None:
            await http.close()

    async def read(self, member_id: str) -> MetricsResponse:
        """Return the metrics from the port that had them last, or else from the first that has them.

        member_id: hexadecimal; "" if it is unknown. A port can belong to another member, or to another program
        Raises `CallError`.
        """
        if self._http is not None:
            return await self._request(self._http, member_id)
        for port in self._route.metrics_ports():
            # The route adds TLS.
            self._http = aiohttp.ClientSession(
                f"http://localhost:{port.port}",
                connector=_RouteConnector(self._route, port),
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(total=None),
                headers={hdrs.USER_AGENT: "helios-desktop", hdrs.ACCEPT_ENCODING: "gzip"},
                auto_decompress=False,  # a few kilobytes can expand to gigabytes
            )
            try:
                response = await self._request(self._http, member_id)
            except CallError as error:
                _log.debug("no metrics at %s (%s)", port.name, error)
                await self.close()
            else:
                self.port = port
                return response
        raise CallError(Failure(Cause.NOT_FOUND, "no port has them"))

    async def _request(self, http: aiohttp.ClientSession, member_id: str) -> MetricsResponse:
        since_s = time.monotonic()
        try:
            async with (
                asyncio.timeout(KEPT_STREAM_TIMEOUT_S if self._route.keeps_streams else METRICS_TIMEOUT_S),
                http.get("/metrics", allow_redirects=False) as response,
            ):
                body = await read_body(response, MAX_METRICS_BYTES + 1)
        except TimeoutError:
            raise CallError(_TIMED_OUT) from None
        except (aiohttp.ClientError, OSError) as error:
            raise CallError(Failure(Cause.UNREACHABLE, type(error).__name__)) from None
        took_s = time.monotonic() - since_s
        if took_s > METRICS_TIMEOUT_S and self.port is not None:
            raise CallError(_TIMED_OUT)
        try:
            if len(body) <= MAX_METRICS_BYTES and response.headers.get(hdrs.CONTENT_ENCODING) == "gzip":
                body = zlib.decompressobj(16 + zlib.MAX_WBITS).decompress(body, MAX_METRICS_BYTES + 1)
            if len(body) > MAX_METRICS_BYTES:
                raise CallError(_TOO_LARGE)
            metrics = read_metrics(body.decode(errors="replace"), member_id)
        except (ValueError, zlib.error) as error:
            raise CallError(Failure(Cause.NOT_FOUND, str(error))) from None
        return MetricsResponse(metrics, took_s, parse_date(response.headers))
