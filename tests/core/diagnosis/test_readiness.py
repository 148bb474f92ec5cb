"""The stabilization period before a cluster counts as ready."""

from collections.abc import Callable
from typing import Any

import pytest

from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.readiness import STABILIZATION_S, Readiness, find_doubts, next_readiness
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind, Observation
from helios_protocol.timestamps import NS
from tests.core.diagnosis.health.spec_cluster import FIVE, FakeSpecCluster
from tests.support.captured_cluster import FakeGoCluster
from tests.support.etcd.fake_cluster import FakeEtcdCluster


class Cluster(FakeSpecCluster):
    """A cluster whose readiness is updated at each tick."""

    readiness = Readiness()
    allows_idle = False

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Apply an observation."""
        events = super().see(observation)
        if observation.kind is Kind.TICK:
            self.readiness = next_readiness(self.readiness, self.state, allows_idle=self.allows_idle)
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


def test_commit_before_the_period_is_not_enough() -> None:
    cluster = Cluster(writes=0)
    cluster.elect("node2", 2)

    cluster.write(1, 0, 0, 0, 0)  # the new leader's empty entry
    after_election = cluster.readiness
    cluster.write(1)

    assert after_election.blockers[0].startswith("No recent commit")
    assert cluster.readiness.is_ready


@pytest.mark.parametrize("allows_idle", [False, True])
def test_stall_is_never_ready(allows_idle: bool) -> None:
    cluster = Cluster()
    cluster.allows_idle = allows_idle

    cluster.write(0)
    at_first = cluster.readiness
    cluster.write(0)

    assert at_first.is_ready is allows_idle
    assert cluster.readiness.blockers == ("Commits have stopped.",)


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


class EditedGoCluster(FakeGoCluster):
    """A Go cluster in which `edit` changes each node's entry for each of its peers."""

    def __init__(self, edit: Callable[[str, dict[str, Any]], object]) -> None:
        super().__init__()
        self._edit = edit
        self.open()
        for node in self.observed:
            self.status(node)

    def data(self, node: str) -> dict[str, Any]:
        """Return the edited status."""
        status = super().data(node)
        for peer in status["peers"]:
            self._edit(node, peer)
        return status


@pytest.mark.parametrize(
    ("latency", "doubts"),
    [
        ({}, []),
        ({"p50_latency_ms": 130}, []),
        ({"p50_latency_ms": 3_000}, ["node-2 is responding slowly to the leader, node-3."]),
        ({"reachable": False, "consecutive_errors": 9}, ["node-2 is not responding to the leader, node-3."]),
        ({"last_contact_unix": 1_000}, ["The leader, node-3, has not reported a recent response from node-2."]),
    ],
)
def test_first_status_of_the_leader_puts_a_link_in_doubt(latency: dict[str, object], doubts: list[str]) -> None:
    def edit(node: str, peer: dict[str, Any]) -> None:
        if (node, peer["id"]) == ("node-3", "node-2"):
            peer["latency"] |= latency

    state = EditedGoCluster(edit).fake.monitor.state

    assert find_doubts(Evidence(state)) == doubts
    assert set(doubts) <= set(next_readiness(Readiness(), state).blockers)


def test_missing_link_between_followers_is_in_doubt_at_once() -> None:
    cluster = FakeEtcdCluster()
    assert find_doubts(Evidence(cluster.state)) == []

    cluster.change("b", cut="c")
    cluster.change("c", cut="b")
    cluster.run(2)

    assert find_doubts(Evidence(cluster.state)) == [f"{node} is not connected to every peer." for node in "bc"]


@pytest.mark.parametrize(
    ("address", "disagrees"),
    [("10.20.0.12:7100", True), ("[::1]:7100", True), ("other-host:7000", False), ("node-2", False), ("::1", False)],
)
def test_voters_must_agree_on_explicit_ports(address: str, disagrees: bool) -> None:
    def edit(node: str, peer: dict[str, Any]) -> None:
        if (node, peer["id"]) == ("node-1", "node-2"):
            peer["address"] = address

    blockers = " ".join(next_readiness(Readiness(), EditedGoCluster(edit).fake.monitor.state).blockers)

    assert (f"port of node-2: node-1 has {address} and node-3 has 10.20.0.12:7000." in blockers) is disagrees
    assert ("port" in blockers.replace("report", "")) is disagrees
