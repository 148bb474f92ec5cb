"""Health checks for probes (`/healthz` and `/readyz`, without a token) and metrics for Prometheus (`/metrics`)."""

import asyncio
import math
from collections.abc import Callable, Container, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from aiohttp import hdrs, web

from helios_gateway.accounts.auth import AuthService
from helios_gateway.admission import http_protocol
from helios_gateway.admission.access import AccessPolicy, header_token
from helios_gateway.backend import ClusterBackend, Notice, Watching
from helios_gateway.metrics.counters import Gauges, Metrics
from helios_gateway.overload import OVERLOADED, SLOWED, Overload
from helios_gateway.readiness import Check, ClusterReadiness

if TYPE_CHECKING:
    from helios_gateway.metrics.prometheus import Exposition

HEALTH_PATH: Final = "/healthz"
READY_PATH: Final = "/readyz"
METRICS_PATH: Final = "/metrics"
PROBE_PATHS: Final = frozenset({HEALTH_PATH, READY_PATH})
"""Allowed under any host name, because a probe may use any. Only those who can watch get names and reasons."""
STALL_TIMEOUT_S: Final = 2.0
"""If the cluster's time has not advanced for this long, the gateway is not healthy."""


class GatewayHealth:
    """The health of the gateway. `is_draining`, `has_failed` and `overload` are set from outside."""

    def __init__(self, clusters: Mapping[str, ClusterBackend]) -> None:
        self._clusters = clusters
        self._watched = dict(clusters)
        """The checks of each second leave out the others, of which there can be thousands."""
        for name, cluster in clusters.items():
            cluster.listen(partial(self._on_notice, name))
        self.is_draining = False
        self.has_failed = False
        self.overload = Overload()

    def is_alive(self) -> bool:
        """Return whether the time of all clusters advances, or is paused on request. Call it from the event loop."""
        last_tick_s = min((cluster.last_tick_s for cluster in self._watched.values()), default=math.inf)
        return not self.has_failed and asyncio.get_running_loop().time() - last_tick_s <= STALL_TIMEOUT_S

    def readiness(self) -> dict[str, ClusterReadiness]:
        """Return the readiness of each real cluster, by its name."""
        return {
            name: readiness
            for name, cluster in self._clusters.items()
            if (readiness := cluster.readiness()) is not None
        }

    def report(self, excluded: Container[str] = (), *, has_details: bool = True) -> tuple[bool, list[str]]:
        """Return whether the gateway is ready, and one line per problem.

        excluded:    checks that are ignored
        has_details: False leaves out names and reasons, which can contain addresses
        """
        if self.overload.problem == OVERLOADED and Check.OBSERVING not in excluded:
            return False, [OVERLOADED]  # it explains the other problems
        if reason := self._why_not_serving():
            return False, [reason]
        watched = ((name, cluster.readiness()) for name, cluster in self._watched.items())
        problems = {name: readiness.problems for name, readiness in watched if readiness and readiness.checks}
        is_ready, lines = True, []
        for check in Check:
            failed = [f"{name}: {found[check]}" for name, found in problems.items() if check in found]
            if failed and check not in excluded:
                is_ready &= not check.is_required
                lines += failed if has_details else [f"Not {check}: {len(failed)} of {len(problems)} clusters"]
        return is_ready, [*lines, SLOWED] if self.overload.problem == SLOWED else lines

    def is_ready(self) -> bool:
        """Return whether the gateway serves clients, and observes, records and delivers for every cluster."""
        return self.report()[0]

    def _on_notice(self, name: str, notice: Notice) -> None:
        match notice:
            case Watching(is_watched=True):
                self._watched[name] = self._clusters[name]
            case Watching():
                self._watched.pop(name, None)

    def _why_not_serving(self) -> str:
        if self.is_draining:
            return "The server is stopping"
        if not self.is_alive():
            return "The cluster is stalled"
        for cluster in self._watched.values():
            # A gateway that watches a real cluster is needed most when all nodes are down.
            if not cluster.observations_protocol and not any(map(cluster.is_running, cluster.members())):
                return "No node of the cluster is running"
        return ""


class HealthRoutes:
    """The routes for health checks and metrics. `gauges` returns the current values for `/metrics`."""

    def __init__(
        self,
        health: GatewayHealth,
        auth: AuthService,
        access: AccessPolicy,
        metrics: Metrics,
        gauges: Callable[[], Gauges],
    ) -> None:
        self._health = health
        self._auth = auth
        self._access = access
        self._metrics = metrics
        self._gauges = gauges
        self._exposition: Exposition | None = None

    @property
    def is_draining(self) -> bool:
        """Whether new clients are rejected because the gateway is stopping."""
        return self._health.is_draining

    def add_to(self, router: web.UrlDispatcher) -> None:
        """Register the routes."""
        router.add_get(HEALTH_PATH, self._live)
        router.add_get(READY_PATH, self._ready)
        router.add_get(METRICS_PATH, self._get_metrics)

    async def _live(self, _request: web.Request) -> web.StreamResponse:
        return http_protocol.text(200, "ok")

    async def _ready(self, request: web.Request) -> web.StreamResponse:
        claims = self._auth.check(token) if (token := header_token(request)) else None
        is_local = self._access.is_local(request) and self._access.has_allowed_host(request)
        has_details = is_local or (claims is not None and self._access.can_watch(claims))
        is_ready, lines = self._health.report(request.query.getall("exclude", ()), has_details=has_details)
        return http_protocol.text(200 if is_ready else 503, "\n".join(["ready", *lines] if is_ready else lines))

    async def _get_metrics(self, request: web.Request) -> web.StreamResponse:
        self._access.authorize_metrics(request, self._auth)
        if self._exposition is None:
            from helios_gateway.metrics.prometheus import Exposition  # noqa: PLC0415 - slow, and rarely needed

            self._exposition = Exposition(self._metrics, self._gauges)
        body, content_type = self._exposition.text(request.headers.get(hdrs.ACCEPT, ""))
        return web.Response(body=body, headers={hdrs.CONTENT_TYPE: content_type})
