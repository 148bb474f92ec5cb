"""Finds the port on which an etcd member serves its metrics, and reads them."""

import asyncio
import logging
import time
from typing import Any, Final, NamedTuple

import aiohttp
from aiohttp import hdrs
from aiohttp.client_proto import ResponseHandler

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.http import parse_date, read_whole_body
from helios_desktop.core.system.timeouts import patient_timeout
from helios_desktop.etcd.live.metrics import MAX_LINES, Metrics, read_metrics
from helios_desktop.etcd.live.routes.route import Route

METRICS_TIMEOUT_S: Final = 3.0
KEPT_STREAM_TIMEOUT_S: Final = 600.0
"""HTTP/1.1 cannot withdraw a request without closing the stream. So one that is kept waits for the late response."""
MAX_METRICS_BYTES: Final = 2 * 1024 * 1024
"""Before and after inflating. The metrics usually have 160 kB, and 11 kB if they are compressed."""
_TIMED_OUT: Final = Failure(Cause.TIMEOUT, "no metrics in time")
_MAX_RESPONSES: Final = 4
"""To one request, with the interim ones."""
_SLICE_BYTES: Final = 8 * 1024

_log = logging.getLogger(__name__)


class MetricsResponse(NamedTuple):
    """The metrics of a member.

    took_s: how long the request took
    time_s: the member's clock, in whole seconds since the epoch; None if it sent none
    """

    metrics: Metrics
    took_s: float
    time_s: int | None


class _Handler(ResponseHandler):
    """Limits what arrives from one request to the next, also what is not a body, and what was not requested."""

    _bytes = _lines = _responses = 0

    def set_response_params(self, **params: Any) -> None:
        self._bytes = self._lines = self._responses = 0
        super().set_response_params(**params)

    def feed_data(self, *response: Any) -> None:
        self._responses += 1
        super().feed_data(*response)

    def data_received(self, data: bytes) -> None:
        # In slices, because thousands of tiny chunks or responses take long. Without data, aiohttp resumes inflating.
        for at in range(0, len(data) or 1, _SLICE_BYTES):
            part = data[at : at + _SLICE_BYTES]
            self._bytes += len(part)
            self._lines += part.count(b"\n")
            if self._bytes > 2 * MAX_METRICS_BYTES or self._lines > MAX_LINES or self._responses > _MAX_RESPONSES:
                if self.transport is not None:
                    self.transport.abort()
                return
            super().data_received(part)


class _RouteConnector(aiohttp.BaseConnector):
    def __init__(self, route: Route, port: Address) -> None:
        # By default, an idle connection is closed after 15 s: one missed scrape at the slowest pace.
        super().__init__(keepalive_timeout=KEPT_STREAM_TIMEOUT_S)
        self._route, self._port = route, port

    async def _create_connection(self, *_request: Any, **_options: Any) -> ResponseHandler:
        protocol = _Handler(asyncio.get_running_loop())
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
        failure = Failure(Cause.NOT_FOUND, "no port has them")
        for port in self._route.metrics_ports():
            # The route adds TLS.
            self._http = aiohttp.ClientSession(
                f"http://localhost:{port.port}",
                connector=_RouteConnector(self._route, port),
                cookie_jar=aiohttp.DummyCookieJar(),
                timeout=aiohttp.ClientTimeout(total=None),
                headers={hdrs.USER_AGENT: "helios-desktop", hdrs.ACCEPT_ENCODING: "gzip"},
            )
            try:
                response = await self._request(self._http, member_id)
            except CallError as error:
                _log.debug("no metrics at %s (%s)", port.name, error)
                if error.failure.diagnosis is Diagnosis.SSH_SESSION_LIMIT:
                    failure = error.failure
                await self.close()
            else:
                self.port = port
                return response
        raise CallError(failure)

    async def _request(self, http: aiohttp.ClientSession, member_id: str) -> MetricsResponse:
        since_s = time.perf_counter()
        try:
            async with (
                patient_timeout(KEPT_STREAM_TIMEOUT_S if self._route.keeps_streams else METRICS_TIMEOUT_S),
                http.get("/metrics", allow_redirects=False) as response,
            ):
                body = await read_whole_body(response, MAX_METRICS_BYTES)
        except TimeoutError:
            raise CallError(_TIMED_OUT) from None
        except (aiohttp.ClientError, OSError) as error:
            raise CallError(Failure(Cause.UNREACHABLE, type(error).__name__)) from None
        took_s = time.perf_counter() - since_s
        if took_s > METRICS_TIMEOUT_S and self.port is not None:
            raise CallError(_TIMED_OUT)
        try:
            metrics = read_metrics(body.decode(errors="replace"), member_id)
        except ValueError as error:
            raise CallError(Failure(Cause.NOT_FOUND, str(error))) from None
        return MetricsResponse(metrics, took_s, parse_date(response.headers))
