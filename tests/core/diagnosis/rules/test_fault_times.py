"""Tests that a member's fault starts and ends on its own evidence."""

import pytest

from helios_desktop.core.model.health import Reachability
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.replays.sequences.plan import REPORT_S, TrueFault
from tests.replays.simulation.sequence import SequenceRun, Setup
from tests.support.reducer_driver import THREE, ReducerDriver

CANDIDATE = {"state": "Candidate", "leader": ""}
STUCK = {"commit_index": 400, "last_applied": 400}


class FollowersOnly(FakeSpecCluster):
    """A cluster whose leader, node1, is not monitored."""

    def __init__(self):
        ReducerDriver.__init__(self, "node2:8080", "node3:8080")
        self.nodes = THREE
        self.spell = lambda _data: None
        self.writes = 50
        self.commit = 100
        self.own = {node: {} for node in THREE}
        self.silent = {"node1"}
        self.failing = set()
        self.run(30)


def ongoing_causes(cluster):
    faults = (fault for incident in cluster.state.open_incidents for fault in incident.faults)
    return {fault.cause for fault in faults if fault.until_ns is None}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("symptom", "cause"),
    [
        (CANDIDATE | STUCK, "partitioned"),
        (STUCK, "partitioned"),
        ({"state": "Shutdown", "leader": ""} | STUCK, "unknown_state"),
        ({"last_applied": 400}, "not_applying"),
        ({"commit_index": 5, "last_applied": 5}, "commit_regressed"),
    ],
)
def test_fault_ends_without_the_leaders_reports(symptom, cause):
    cluster = FollowersOnly()
    cluster.own["node2"] = symptom
    cluster.run(60)
    assert cause in ongoing_causes(cluster)

    cluster.own["node2"] = {}
    cluster.run(60)

    assert not cluster.state.open_incidents
    assert cluster.state.health.members["node2"].reachability is Reachability.UNKNOWN


@pytest.mark.slow
def test_dropouts_end_without_request_counts():
    cluster = FakeSpecCluster()
    for own in (CANDIDATE, {}, CANDIDATE, {}):
        cluster.own["node2"] = own
        cluster.run(5)
    assert [incident.main.cause for incident in cluster.state.open_incidents] == ["packet_loss"]

    cluster.run(60)

    assert not cluster.state.open_incidents


@pytest.mark.slow
@pytest.mark.parametrize("healed_s", [50, 75])
@pytest.mark.parametrize(("dialect", "has_sidecars"), [("go", False), ("guide", True)])
def test_partitioned_node_is_down_from_its_last_status(dialect, has_sidecars, healed_s):
    def plan(members):
        return [TrueFault(0, healed_s, "partition", members[1]), TrueFault(40, 55, "kill", members[1])]

    history = SequenceRun(7, Setup(3, dialect, (0, 1, 2), has_sidecars=has_sidecars), plan).record().history()

    partition, stop, *_rest = history.faults
    assert (partition.cause, stop.cause) == ("partitioned", "stopped")
    assert partition.since == pytest.approx(0, abs=REPORT_S)
    assert stop.since == pytest.approx(40, abs=5)


@pytest.mark.slow
def test_frozen_node_is_partitioned_from_its_return():
    def plan(members):
        return [TrueFault(0, 40, "freeze", members[1]), TrueFault(39, 75, "partition", members[1])]

    history = SequenceRun(7, Setup(3, "go", (0, 1, 2)), plan).record().history()

    freeze, partition = history.faults
    assert (freeze.cause, partition.cause) == ("frozen", "partitioned")
    assert partition.since == pytest.approx(40, abs=REPORT_S)


@pytest.mark.parametrize("term", [1, 2])
def test_last_commits_do_not_bring_a_stopped_leader_back(term):
    """In term 2, they are the first commits since the leader's re-election."""
    cluster = FakeSpecCluster()
    cluster.elect("node1", term)
    cluster.report("node1")
    cluster.report("node3")
    cluster.silent.add("node1")
    cluster.frame("node1:8080", "error", {"error": "Failed to retrieve cluster status", "node_stopped": True})
    cluster.wait(0.1)
    assert cluster.state.health.members["node1"].is_lost

    cluster.commit += 7
    cluster.report("node2")
    cluster.fail(["node1"])

    assert cluster.state.health.members["node1"].is_lost
