"""The stabilization period before a cluster counts as ready."""

from collections.abc import Callable

import pytest

from helios_desktop.core.cluster.readiness import STABILIZATION_S, Readiness, next_readiness
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind, Observation
from helios_protocol.timestamps import NS
from tests.core.cluster.health.spec_cluster import FIVE, FakeSpecCluster


class Cluster(FakeSpecCluster):
    """A cluster whose readiness is updated at each tick."""

    readiness = Readiness()

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Apply an observation."""
        events = super().see(observation)
        if observation.kind is Kind.TICK:
            self.readiness = next_readiness(self.readiness, self.state)
        return events


def restart(cluster: Cluster) -> None:
    cluster.report_uptime("node3", 1)


def elect(cluster: Cluster) -> None:
    cluster.elect("node2", 2)


def suspend(cluster: Cluster) -> None:
    cluster.now_ns += 20 * NS


@pytest.mark.slow
@pytest.mark.parametrize("interrupt", [restart, elect, suspend])
def test_interruption_restarts_period(interrupt: Callable[[Cluster], None]) -> None:
    cluster = Cluster()
    cluster.report_uptime("node3", 3600)
    cluster.run(5)
    before = cluster.readiness

    interrupt(cluster)
    cluster.run(STABILIZATION_S)
    during = cluster.readiness
    cluster.run(10)

    assert (before.is_ready, during.is_ready, cluster.readiness.is_ready) == (True, False, True)


def test_lost_connection_blocks_at_once() -> None:
    cluster = Cluster(FIVE)

    cluster.fail(["node5"])
    cluster.tick()

    assert "No status from node5:8080." in cluster.readiness.blockers


@pytest.mark.slow
def test_node_that_left_blocks_until_it_rejoins() -> None:
    cluster = Cluster(FIVE)

    cluster.own = {node: {"peers": list(FIVE[:4])} for node in FIVE}
    cluster.own["node5"]["leader"] = ""
    cluster.run(60)

    (blocker,) = cluster.readiness.blockers
    assert blocker.startswith("The node at node5:8080 has left the cluster.")
