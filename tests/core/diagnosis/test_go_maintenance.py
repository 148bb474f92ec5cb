"""Diagnoses and node values during maintenance of a Go cluster."""

from typing import Any

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.headline import headline_duration
from helios_desktop.core.diagnosis.readiness import Readiness, next_readiness
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.node_values import LAG, TERM, NodeContext
from tests.support.captured_cluster import FakeGoCluster
from tests.support.real_faults import real_fault
from tests.support.reducer_driver import ReducerDriver

UNCOMMITTED = {"commit_index": 0, "applied_index": 0}
EMPTY = UNCOMMITTED | {"last_log": 0}


class Cluster(FakeGoCluster):
    """A cluster led by node-3, without snapshots, whose statuses can be overridden."""

    def __init__(self) -> None:
        super().__init__()
        self.indices: dict[str, dict[str, int]] = {}
        self.restarted_s: dict[str, float] = {}
        self.has_snapshot = False
        self.has_short_list = False
        self.open()
        self.run(15)

    @property
    def state(self) -> ClusterState:
        """The monitor's state."""
        return self.fake.monitor.state

    @property
    def causes(self) -> set[str]:
        """The rules that currently fire."""
        return {finding.cause for finding in self.state.health.findings}

    def context(self, node: str) -> NodeContext:
        """Return the source of a node's displayed values."""
        return NodeContext(node, self.state, self.state.health, self.state.now_ns)

    def restart(self, node: str, indices: dict[str, int]) -> None:
        """Restart a node, which then keeps reporting these indices."""
        self.restarted_s[node] = self.fake.now_s
        self.indices[node] = indices

    def data(self, node: str) -> dict[str, Any]:
        """Return a node's status."""
        status = super().data(node)
        status["indices"] |= self.indices.get(node, {})
        status["snapshot"]["has_snapshot"] = self.has_snapshot
        if node in self.restarted_s:
            status["uptime_stats"]["current_uptime_ms"] = int(1000 * (self.fake.now_s - self.restarted_s[node]))
        if self.has_short_list and node == "node-1":
            del status["peers"][0]
        return status


@pytest.mark.slow
@pytest.mark.parametrize(
    ("indices", "has_snapshot", "is_lost"), [(EMPTY, False, True), (EMPTY, True, False), (UNCOMMITTED, False, False)]
)
def test_only_empty_log_is_data_loss(indices: dict[str, int], has_snapshot: bool, is_lost: bool) -> None:
    cluster = Cluster()
    cluster.has_snapshot = has_snapshot

    cluster.restart("node-1", indices)
    cluster.run(15)

    assert ("data_lost" in cluster.causes) is is_lost


@pytest.mark.slow
def test_log_that_was_still_loading_is_not_lost() -> None:
    cluster = Cluster()

    cluster.restart("node-1", EMPTY)
    cluster.run(5)
    cluster.indices.clear()
    cluster.run(15)

    assert not cluster.state.data_losses


@pytest.mark.slow
def test_empty_leader_is_cluster_loss() -> None:
    cluster = Cluster()

    for node in cluster.observed:
        cluster.restart(node, EMPTY)
    cluster.run(20)

    assert cluster.state.health.headline == "The cluster lost data"


def test_own_index_outranks_stale_match_index() -> None:
    cluster = Cluster()
    cluster.restart("node-1", EMPTY)
    cluster.run(5)

    for _second in range(5):
        cluster.run(1)
        assert (LAG.current(cluster.context("node-1")) or 0) > 100_000


@pytest.mark.slow
def test_differing_lists_block_at_once_and_degrade_later() -> None:
    cluster = Cluster()

    cluster.has_short_list = True
    cluster.run(55)
    early_state = cluster.state
    cluster.run(15)

    assert early_state.health.level is Health.HEALTHY
    assert next_readiness(Readiness(), early_state).blockers == ("node-1 has a different member list.",)
    assert cluster.state.health.headline == "The member lists differ"


@pytest.mark.slow
@pytest.mark.parametrize("has_snapshot", [True, False])
def test_stall_is_blamed_only_on_reported_snapshot(has_snapshot: bool) -> None:
    cluster = Cluster()
    cluster.has_snapshot = has_snapshot

    cluster.indices = {
        node: {"last_log": 5, "commit_index": 105_000, "applied_index": 105_000} for node in cluster.observed
    }
    cluster.run(25)

    assert cluster.state.health.level is Health.CRITICAL
    assert ("snapshot_stall" in cluster.causes) is has_snapshot


def test_leader_without_quorum_shows_values_while_it_reports() -> None:
    cluster = Cluster()
    cluster.indices["node-3"] = {"commit_index": 104_400, "applied_index": 104_400}

    cluster.down = frozenset({"node-1", "node-2"})
    cluster.run(20)
    reporting = cluster.context("node-3")
    cluster.down |= {"node-3"}
    cluster.run(8)

    assert (reporting.role_text, TERM.current(reporting)) == ("Claims to lead", cluster.term)
    assert TERM.current(cluster.context("node-3")) is None


@pytest.mark.slow
def test_rebuild_is_no_crash_loop() -> None:
    """In this real recording, node-2 is restarted twice, and is then removed, wiped and added again."""
    driver = ReducerDriver()

    for observation in real_fault("idle_restarts_then_rebuild.json.xz"):
        driver.see(observation)

    incidents = [event.body for event in driver.events if isinstance(event.body, Incident)]
    causes = {fault.cause for incident in incidents for fault in incident.faults}
    assert "membership_change" in causes
    assert not causes & {"crash_loop", "data_lost"}


@pytest.mark.slow
def test_loss_lasts_while_log_is_empty() -> None:
    cluster = Cluster()

    cluster.restart("node-1", EMPTY)
    cluster.run(620)

    assert "data_lost" in cluster.causes


def test_stall_found_at_startup_has_minimum_duration() -> None:
    driver = ReducerDriver("node1")

    for _period in range(6):
        indices = {"last_log": 520, "commit_index": 500, "applied_index": 500}
        driver.real_status("node1", "Leader", members=("node1",), indices=indices)
        driver.wait(5)

    assert headline_duration(driver.state, driver.state.health, driver.now_ns).startswith("at least")
