"""What the web page of `helios-gateway` shows about a cluster: the headline, the members and the incidents."""

import time
from collections import deque
from collections.abc import Iterable
from typing import Any, Final

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.replication import HIGH_LAG
from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.incident_list import incident_rows
from helios_desktop.core.model.observation import (
    Observation,
    tick,
)
from helios_desktop.core.model.timestamps import NS, timestamp_or_none
from helios_gateway.simulation.observer import SimulationObserver
from helios_gateway.simulation.simulated_cluster import SimulatedCluster

_MAX_EVENTS: Final = 200
"""How many events about incidents are kept."""
MAX_INCIDENTS: Final = 50
_MAX_IDLE_NS: Final = 5 * NS


class Overview:
    """Collects the incidents of one cluster, and describes it for the page."""

    def __init__(self, name: str, environment: str) -> None:
        self._name = name
        self._environment = environment
        self._events: deque[Event] = deque(maxlen=_MAX_EVENTS)

    def add(self, events: Iterable[Event]) -> None:
        """Keep the events that are about incidents."""
        self._events.extend(event for event in events if isinstance(event.body, Incident))

    def describe(self, state: ClusterState, now_ns: int) -> dict[str, Any]:
        """Return the page's data as a JSON object. Members that are lost, and the latest incidents, come first."""
        health = assess(state, now_ns)
        members = sorted(health.members.values(), key=lambda one: (not one.is_lost, one.id))
        rows = incident_rows(self._events, [now_ns])
        since_ns = health.since_ns
        return {
            "cluster": self._name,
            "environment": "DEMO" if state.is_simulated else self._environment,
            "health": health.level.value,
            "writes": health.writes.value,
            "headline": health.headline,
            "detail": health.detail,
            "since": timestamp_or_none(since_ns),
            "age": "" if since_ns is None else age_text(now_ns - since_ns),
            "members": [
                {
                    "id": member.id,
                    "role": member.role.value,
                    "reachability": member.reachability.value,
                    "label": member.label,
                    "term": None if (node := state.nodes.get(member.id)) is None else node.term,
                    "lag": None if node is None or (node.lag or 0) < HIGH_LAG else node.lag,
                }
                for member in members
            ],
            "incidents": [
                {
                    "since": timestamp_or_none(row.incident.since_ns),
                    "until": timestamp_or_none(row.incident.until_ns),
                    "lasted": age_text((row.incident.until_ns or now_ns) - row.incident.since_ns),
                    "severity": row.severity.name.lower(),
                    "text": row.incident.sentence,
                }
                for row in sorted(rows, key=lambda row: -row.incident.since_ns)[:MAX_INCIDENTS]
            ],
        }


class WatchedSimulation(SimulatedCluster):
    """A simulated cluster that also computes its overview, while the web page is open."""

    _monitor: "_SimulationMonitor | None" = None

    def overview(self) -> dict[str, Any]:
        """Return what the web page shows."""
        if self._monitor is None:
            self._monitor = _SimulationMonitor(self)
        return self._monitor.describe()


class _SimulationMonitor:
    """Computes the state of a simulated cluster from the messages that its nodes would send to a client."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._overview = Overview("Demo", "DEMO")
        self._observer = SimulationObserver(cluster, time.time_ns, self._fold)
        self._state = ClusterState()

    def describe(self) -> dict[str, Any]:
        """Return the page's data. Every node reports its status first."""
        now_ns = time.time_ns()
        if now_ns - self._state.now_ns > _MAX_IDLE_NS:
            # No page was open, so what happened meanwhile is unknown.
            self._state = ClusterState(now_ns=now_ns)
            self._observer.disconnect()
        for node in self._cluster.members():
            self._observer.send_status(node)
        self._fold(tick(now_ns))
        return self._overview.describe(self._state, now_ns)

    def _fold(self, observation: Observation) -> None:
        self._state, events = fold(self._state, observation)
        self._overview.add(events)
