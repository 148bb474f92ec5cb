"""Fake cluster whose servers send only the documented Helios protocol messages."""

from collections.abc import Callable, Collection
from typing import Any

from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Diagnosis,
    Phase,
    connection_observation,
)
from helios_protocol.timestamps import NS, format_timestamp
from tests.replays.lab.replay import replay_with_history
from tests.support.reducer_driver import THREE, ReducerDriver

FIVE = (*THREE, "node4", "node5")


class FakeSpecCluster(ReducerDriver):
    """A cluster with one gateway per node. Unless it is idle, the leader node1 has been committing for 30 s."""

    def __init__(
        self,
        nodes: tuple[str, ...] = THREE,
        spell: Callable[[dict[str, Any]], None] = lambda _data: None,
        *,
        writes: int = 50,
        failing: Collection[str] = (),
        monitored: Collection[str] = (),
    ) -> None:
        super().__init__(*map(address_of, monitored or nodes))
        self.nodes = nodes
        self.spell = spell
        self.writes = writes
        self.commit = 100
        self.own: dict[str, dict[str, Any]] = {node: {} for node in nodes}
        self.silent = set(nodes) - set(monitored or nodes)
        self.failing = set(failing)
        self.run(30)

    def run(self, seconds: int) -> list[ClusterHealth]:
        """Advance the clock and return the health at each second. `own` overrides fields in a node's status."""
        health_history = []
        for _second in range(seconds):
            if self.now_ns // NS % 5 == 0:
                self.commit += self.writes
                for node in (node for node in self.nodes if node not in self.silent):
                    self.report(node)
            self.wait(1)
            health_history.append(self.state.health)
        return health_history

    def write(self, *counts: int) -> list[ClusterHealth]:
        """Commit `counts[i]` entries in the i-th status period, then stop writing. Return the health at each second."""
        health_history = []
        for count in counts:
            self.writes = count
            health_history += self.run(5)
        self.writes = 0
        return health_history

    def report_uptime(self, node: str, seconds: int) -> None:
        """Send an `uptime` message."""
        self.frame(
            address_of(node), "uptime", {"current_uptime": f"{seconds}s"}, timestamp=format_timestamp(self.now_ns)
        )

    def report(self, node: str) -> None:
        """Send a `status` message, or the documented `error` message if the node is in `failing`."""
        if node in self.failing:
            self.frame(address_of(node), "error", {"error": "Failed to retrieve cluster status"})
            return
        peers = [other for other in self.nodes if other != node]
        data: dict[str, Any] = {"node_id": node, "state": "Leader" if node == "node1" else "Follower", "term": 1}
        data |= {"leader": "node1"}
        data |= {"commit_index": self.commit, "last_applied": self.commit, "peers": peers} | self.own[node]
        self.spell(data)
        self.frame(address_of(node), "status", data, timestamp=format_timestamp(self.now_ns))

    def fail(self, nodes: Collection[str], cause: Cause = Cause.REFUSED, diagnosis: Diagnosis = Diagnosis.NONE) -> None:
        """Close the connections and fail the reconnection attempts."""
        for node in nodes:
            self.silent.add(node)
            self.phase(address_of(node), Phase.BACKOFF, Cause.SERVER_CLOSED, 1)
            change = ConnectionChange(Phase.BACKOFF, cause, attempt=2, diagnosis=diagnosis)
            self.see(connection_observation(address_of(node), 1, self.now_ns, change))

    def reconnect(self, nodes: Collection[str]) -> None:
        """Reopen the connections and send a status on each."""
        for node in nodes:
            self.silent.discard(node)
            self.live(address_of(node))
            self.report(node)

    def elect(self, leader: str, term: int) -> None:
        """Report a new leader in subsequent statuses."""
        for node in self.nodes:
            self.own[node] = {"state": "Leader" if node == leader else "Follower", "term": term, "leader": leader}

    def alerts(self) -> list[tuple[int, str]]:
        """Return each notification's time, in seconds into the run, and its level."""
        _rows, history = replay_with_history(self.observations, self.observations[0].received_ns)
        return [(round(alert.at), alert.level) for alert in history.sent() if alert.is_about_cluster]


def address_of(node: str) -> str:
    return f"{node}:8080"
