"""Tests that consecutive faults stay distinct, using real etcd recordings."""

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.title import parts_of
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import nodes_of
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.projection.reducer import apply_observation
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.real_faults import real_fault


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "killed", "frozen"),
    [
        ("follower_killed_then_another_frozen", ("n1",), ("n2",)),
        ("leader_killed_then_two_frozen", ("n3",), ("n1", "n2")),
        ("two_killed_then_two_frozen", ("n1", "n3"), ("n2", "n3")),
    ],
)
def test_freeze_after_a_restart_is_a_fault_of_its_own(
    name: str, killed: tuple[str, ...], frozen: tuple[str, ...]
) -> None:
    state = ClusterState()
    resolutions = []
    for observation in real_fault(f"{name}.json.xz"):
        state, events = apply_observation(state, observation)
        resolutions += [
            item.body for item in events if isinstance(item.body, Incident) and item.body.until_ns is not None
        ]
        assert "disk_hangs" not in {finding.cause for finding in state.health.findings}
    parts = [part for incident in (*resolutions, *state.open_incidents) for part in parts_of(incident.faults)]
    assert [(part[0].cause, nodes_of(part)) for part in parts] == [("stopped", killed), ("frozen", frozen)]
    assert all(fault.severity >= Severity.WARNING for part in parts for fault in part)


@pytest.mark.slow
def test_restarts_in_turn_are_each_a_warning() -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    for node, started_s in (("b", 30), ("c", 70)):
        cluster.change(node, responds=False)
        cluster.run(10)
        cluster.change(node, responds=True, started_s=started_s)
        cluster.run(30)
    cluster.run(150)
    faults = [(fault.cause, fault.node, fault.severity) for incident in cluster.incidents for fault in incident.faults]
    assert faults == [("stopped", "b", Severity.WARNING), ("stopped", "c", Severity.WARNING)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cause", "headline"),
    [
        (Cause.REFUSED, "c is probably down"),
        (Cause.TIMEOUT, "c is unreachable"),
    ],
)
def test_member_lost_after_peer_restart_is_named(cause: Cause, headline: str) -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.change("b", responds=False)
    cluster.run(10)
    cluster.change("b", responds=True, started_s=30)
    cluster.run(20)
    cluster.connect("c", Phase.BACKOFF, cause)
    cluster.run(15)
    assert cluster.state.health.headline == headline
