"""Recorder health reporting for `/readyz`, `/metrics`, systemd and the heartbeat."""

from collections.abc import Container, Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from helios_desktop.service.recorder.observed_cluster import MonitoringChanged, ObservedCluster
from helios_desktop.service.recorder.overload import OVERLOADED, SLOWED, OverloadController
from helios_desktop.service.recorder.readiness import Check
from helios_gateway.backend import Notice
from helios_gateway.http.health import GatewayHealth

if TYPE_CHECKING:
    from prometheus_client.core import Metric


class RecorderHealth(GatewayHealth):
    """Recorder health check. Ready means that monitoring, recording and alert delivery work for every cluster.

    The recorder can be ready even if all nodes of a cluster are down.

    Args:
        clusters: The served clusters by name. The constructor subscribes to their notices.
        overload: Reports whether the recorder is overloaded.
    """

    def __init__(self, clusters: Mapping[str, ObservedCluster], overload: OverloadController) -> None:
        super().__init__(clusters)
        self._clusters = clusters
        self._overload = overload
        for name, cluster in clusters.items():
            cluster.listen(partial(self._on_notice, name))

    def report(self, excluded: Container[str] = (), has_details: bool = True, /) -> tuple[bool, list[str]]:
        """Return whether the recorder is ready, and one line per problem.

        Args:
            excluded: The names of the readiness checks to ignore (see `Check`).
            has_details: Whether to include cluster names and reasons, which may contain addresses.
        """
        if self._overload.problem == OVERLOADED and Check.OBSERVING not in excluded:
            return False, [OVERLOADED]  # overload is the root cause of any other problems
        if reason := self._why_not_serving():
            return False, [reason]
        watched = ((name, self._clusters[name].readiness()) for name in self._watched)
        problems = {name: readiness.problems for name, readiness in watched if readiness.checks}
        is_ready = True
        lines = []
        for check in Check:
            failed = [f"{name}: {found[check]}" for name, found in problems.items() if check in found]
            if failed and check not in excluded:
                is_ready &= not check.is_required
                lines += failed if has_details else [f"Not {check}: {len(failed)} of {len(problems)} clusters"]
        return is_ready, [*lines, SLOWED] if self._overload.problem == SLOWED else lines

    def is_ready_or_leaving(self) -> bool:
        """Return the readiness to publish to peers. A clean stop is no failure, because they take over at once."""
        return self.is_ready() or (self.is_draining and not self.has_failed)

    def metrics(self) -> Iterable[Metric]:
        """Return the Prometheus gauges for each cluster's health and checks; see `collect_health_metrics`."""
        from helios_desktop.service.recorder.health_metrics import collect_health_metrics  # noqa: PLC0415 - slow, and rarely needed

        return collect_health_metrics({name: cluster.readiness() for name, cluster in self._clusters.items()})

    def _on_notice(self, name: str, notice: Notice) -> None:
        # Exclude other recorders' clusters from the per-second checks, since there may be thousands.
        match notice:
            case MonitoringChanged(is_watched=True):
                self._watched[name] = self._clusters[name]
            case MonitoringChanged():
                self._watched.pop(name, None)
