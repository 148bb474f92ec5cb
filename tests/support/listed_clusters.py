"""Clusters whose health a test sets, for the list on the gateway's web page."""

import time
from typing import Any

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.service.overview import Overview, OverviewStream
from helios_gateway.backend import BackendExtensions
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster


class ListedCluster(SimulatedCluster):
    """A cluster that reports `level` as its health, both in the list and in its own view."""

    def __init__(self, name: str, level: str = "healthy") -> None:
        super().__init__(Simulation(seed=7, nodes=1, is_stable=True), now_ns=time.time_ns)
        self.level = level
        self.alerts = list[str]()
        self.is_partial = False
        self.extensions = BackendExtensions(
            [OverviewStream(self._describe)],
            health=lambda: self.level,
            alerts=lambda: self.alerts,
            is_partial=lambda: self.is_partial,
        )
        self._page_data = Overview(name, "PRODUCTION")

    def _describe(self) -> dict[str, Any]:
        now_ns = time.time_ns()
        overview = self._page_data.describe(ClusterState(now_ns=now_ns), now_ns)
        members = [{"id": "node1", "role": "leader", "reachability": "reachable", "label": "", "term": 1, "lag": None}]
        return overview | {"health": self.level, "headline": self.level.capitalize(), "detail": "", "members": members}
