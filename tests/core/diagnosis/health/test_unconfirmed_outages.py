"""Tests for retracting outages that were inferred from silence and never confirmed."""

from collections.abc import Collection

import pytest

from helios_desktop.core.diagnosis.incidents.impact_text import WITHDRAWAL, writes_remark
from helios_desktop.core.diagnosis.incidents.rows import incident_rows
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Health
from helios_desktop.core.timeline.fault_rows import rows_of_incident
from tests.core.diagnosis.health.outages import come_back, running_for_a_day
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.replays.lab.replay import replay_with_history
from tests.support.reducer_driver import NS, THREE

OLD_UPTIME_S = 86_440


def in_alarm(silent: Collection[str] = THREE[1:], writes: int = 0) -> FakeSpecCluster:
    cluster = running_for_a_day(writes=writes)
    cluster.fail(silent)
    assert cluster.run(40)[-1].level is Health.CRITICAL
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize("silent", [THREE[1:], THREE[:2]])
def test_continuous_uptimes_retract_idle_outage(silent: tuple[str, ...]) -> None:
    cluster = in_alarm(silent)
    assert cluster.state.health.detail == "Writes are probably stopped, unless only the gateways are down."
    come_back(cluster, silent, OLD_UPTIME_S)
    cluster.run(60)
    (row,) = incident_rows(cluster.events)
    assert cluster.state.outages == ()
    assert row.incident.record()["outages"] == []
    assert row.severity == Severity.WARNING
    assert writes_remark(row.incident) == ""
    assert len(row.incident.withdrawn_outages) == 1
    assert [inner.type for inner in rows_of_incident(row)] == ["fault", "fault"]
    *_earlier, alarm, closing = replay_with_history(cluster.observations, 0)[1].notifications
    assert alarm.level == "critical"
    assert closing.level == "resolved"
    assert "only the gateways" in alarm.text
    assert closing.text.endswith(WITHDRAWAL)


@pytest.mark.slow
def test_retraction_waits_for_last_node() -> None:
    cluster = in_alarm()
    come_back(cluster, ["node2"], OLD_UPTIME_S)
    cluster.run(100)
    assert cluster.state.outages
    come_back(cluster, ["node3"], OLD_UPTIME_S + 100)
    cluster.run(5)
    assert not cluster.state.outages


@pytest.mark.slow
@pytest.mark.parametrize("support", ["commits ended", "new term", "restart", "no uptime", "no leader"])
def test_outage_with_evidence_is_kept(support: str) -> None:
    cluster = in_alarm(writes=50 if support == "commits ended" else 0)
    if support == "no leader":
        cluster.own["node1"] = {"state": "Follower", "leader": ""}
        cluster.run(15)
    cluster.elect("node1", 2 if support == "new term" else 1)
    come_back(cluster, ["node2"], OLD_UPTIME_S + 15)
    cluster.reconnect(["node3"])
    if support != "no uptime":
        cluster.report_uptime("node3", 1 if support == "restart" else OLD_UPTIME_S + 15)
    cluster.run(60)
    assert cluster.state.outages[0].shortest_ns >= 30 * NS


@pytest.mark.slow
@pytest.mark.parametrize("writes", [0, 50])
@pytest.mark.parametrize("are_back", [False, True])
def test_commit_retracts_outage_of_silent_nodes(writes: int, are_back: bool) -> None:
    cluster = in_alarm(writes=writes)
    cluster.writes = 50
    cluster.run(5)
    cluster.reconnect(THREE[1:] if are_back else ())
    cluster.run(20)
    (row,) = incident_rows(cluster.events)
    assert len(cluster.state.outages) == len(row.incident.outages) == are_back


@pytest.mark.slow
def test_uptimes_after_incident_closes_are_ignored() -> None:
    cluster = in_alarm()
    cluster.reconnect(THREE[1:])
    cluster.run(60)
    for node in THREE:
        cluster.report_uptime(node, OLD_UPTIME_S + 60)
    cluster.run(5)
    (row,) = incident_rows(cluster.events)
    assert cluster.state.outages == row.incident.outages != ()


@pytest.mark.slow
def test_second_busy_outage_not_treated_as_idle() -> None:
    cluster = in_alarm(writes=50)
    cluster.reconnect(THREE[1:])
    cluster.write(50)
    cluster.fail(THREE[1:])
    cluster.run(60)
    come_back(cluster, THREE[1:], OLD_UPTIME_S + 65)
    cluster.write(50, 50, 50)
    assert len(cluster.state.outages) == 2


@pytest.mark.slow
@pytest.mark.parametrize("late_s", [20, 35, 100])
def test_outage_restored_if_nodes_return_before_gateways(late_s: int) -> None:
    cluster = in_alarm(writes=50)
    cluster.writes = 50
    cluster.run(late_s)
    assert not cluster.state.outages
    come_back(cluster, THREE[1:], late_s + 1)
    cluster.run(50)
    (row,) = incident_rows(cluster.events)
    (outage,) = cluster.state.outages
    assert row.incident.outages == (outage,)
    assert row.incident.withdrawn_outages == ()


@pytest.mark.slow
def test_outage_retracted_despite_data_gap() -> None:
    cluster = in_alarm()
    cluster.fail(["node1"])
    cluster.run(60)
    come_back(cluster, THREE, OLD_UPTIME_S + 60)
    cluster.run(10)
    assert not cluster.state.outages


@pytest.mark.slow
def test_earlier_node_loss_is_not_evidence() -> None:
    cluster = running_for_a_day(writes=0)
    for node in THREE[1:]:
        cluster.fail([node])
        cluster.run(60)
    assert cluster.state.outages
    come_back(cluster, ["node3"], OLD_UPTIME_S + 80)
    cluster.run(10)
    assert not cluster.state.outages
