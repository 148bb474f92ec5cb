"""Routes for unauthenticated health probes (`/healthz`, `/readyz`) and Prometheus metrics (`/metrics`)."""

import asyncio
import math
from collections.abc import Callable, Container, Iterable, Mapping
from typing import TYPE_CHECKING, Final

from aiohttp import hdrs, web

from helios_gateway.admission import http_protocol
from helios_gateway.admission.access import AccessPolicy, header_token
from helios_gateway.backend import ClusterBackend
from helios_gateway.metrics.counters import Gauges, Metrics

if TYPE_CHECKING:
    from prometheus_client.core import Metric

HEALTH_PATH: Final = "/healthz"
READY_PATH: Final = "/readyz"
METRICS_PATH: Final = "/metrics"
PROBE_PATHS: Final = frozenset({HEALTH_PATH, READY_PATH})
"""Health probe paths, which are exempt from the Host check because probes may use any host name.

Their responses include details only for local clients and users with monitoring access.
"""
STALL_TIMEOUT_S: Final = 2.0
"""Maximum time that a cluster backend can go without progress before the liveness check fails."""


class GatewayHealth:
    """Liveness and readiness checks for the gateway. Subclasses can add more checks.

    Args:
        clusters: The served clusters by name. The gateway is ready only if each has a running node.

    Attributes:
        is_draining: Set by the owner when shutdown starts. The gateway is then not ready.
        has_failed: Set by the owner when a task has failed. The gateway is then neither alive nor ready.
    """

    def __init__(self, clusters: Mapping[str, ClusterBackend]) -> None:
        self._watched = dict(clusters)
        self.is_draining = False
        self.has_failed = False

    def is_alive(self) -> bool:
        """Return False if a task has failed or a cluster backend has stalled, otherwise True.

        A backend has stalled if it has made no progress for more than `STALL_TIMEOUT_S`. A paused simulation does not
        count as stalled. Must be called on the event loop.
        """
        last_tick_s = min((cluster.last_tick_s for cluster in self._watched.values()), default=math.inf)
        return not self.has_failed and asyncio.get_running_loop().time() - last_tick_s <= STALL_TIMEOUT_S

    def report(self, _excluded: Container[str] = (), _has_details: bool = True, /) -> tuple[bool, list[str]]:
        """Return whether the gateway is ready, and one line per problem, such as "No node of the cluster is running".

        Args:
            _excluded: For subclasses: the names of the checks to ignore.
            _has_details: For subclasses: whether the lines may contain names and addresses.
        """
        reason = self._why_not_serving()
        if not reason and not all(
            any(map(cluster.is_running, cluster.members())) for cluster in self._watched.values()
        ):
            reason = "No node of the cluster is running"
        return not reason, [reason] if reason else []

    def is_ready(self) -> bool:
        """Return whether `/readyz` reports success."""
        return self.report()[0]

    def metrics(self) -> Iterable[Metric]:
        """Return additional Prometheus metric families for `/metrics`. Empty by default."""
        return ()

    def _why_not_serving(self) -> str:
        if self.is_draining:
            return "The server is stopping"
        return "" if self.is_alive() else "The cluster is stalled"


def add_health_routes(
    router: web.UrlDispatcher,
    health: GatewayHealth,
    access: AccessPolicy,
    metrics: Metrics,
    gauges: Callable[[], Gauges],
) -> None:
    """Add `/healthz`, `/readyz` and `/metrics`. `gauges` returns the current values for each scrape."""

    async def live(_request: web.Request) -> web.StreamResponse:
        return http_protocol.text(200, "ok")

    async def ready(request: web.Request) -> web.StreamResponse:
        claims = access.auth.check(token) if (token := header_token(request)) else None
        is_local = access.is_local(request) and access.has_allowed_host(request)
        has_details = is_local or (claims is not None and access.can_monitor(claims))
        is_ready, lines = health.report(request.query.getall("exclude", ()), has_details)
        return http_protocol.text(200 if is_ready else 503, "\n".join(["ready", *lines] if is_ready else lines))

    async def scrape(request: web.Request) -> web.StreamResponse:
        access.authorize_metrics(request)
        from helios_gateway.metrics.prometheus import Exposition  # noqa: PLC0415 - slow, and rarely needed

        body, content_type = Exposition(metrics, gauges(), health.metrics()).text(request.headers.get(hdrs.ACCEPT, ""))
        return web.Response(body=body, headers={hdrs.CONTENT_TYPE: content_type})

    router.add_get(HEALTH_PATH, live)
    router.add_get(READY_PATH, ready)
    router.add_get(METRICS_PATH, scrape)
