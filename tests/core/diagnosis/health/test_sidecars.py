"""Tests for sidecar gateways that outlive their nodes and send `error` instead of `status`."""

import pytest

from helios_desktop.core.diagnosis.incidents.rows import incident_rows
from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.timeline.fault_rows import rows_of_incident
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.reducer_driver import THREE


@pytest.mark.slow
@pytest.mark.parametrize("writes", [0, 50])
def test_node_whose_gateway_only_sends_errors_is_not_responding(writes: int) -> None:
    cluster = FakeSpecCluster(writes=writes)
    cluster.failing = {"node2"}
    health_history = cluster.run(40)
    assert {(health.level, health.headline) for health in health_history[5:]} == {
        (Health.DEGRADED, "node2 is not responding")
    }
    assert "gateway is up" in health_history[-1].detail
    assert cluster.alerts() == [(39, "warning")]


@pytest.mark.slow
def test_node_that_was_dead_from_the_start_is_not_responding() -> None:
    cluster = FakeSpecCluster(failing=["node2"])
    (incident,) = cluster.state.open_incidents
    assert incident.cause == "silent"
    assert incident.nodes == ("node2",)
    assert incident.is_begin_seen is False
    assert [level for _at, level in cluster.alerts()] == ["warning"]


@pytest.mark.slow
def test_isolated_status_failures_raise_no_incident() -> None:
    cluster = FakeSpecCluster()
    for second in range(60):
        cluster.failing = {"node2"} if second % 10 == 0 else set()
        cluster.frame("node2:8080", "pong", None)
        assert not cluster.run(1)[0].findings


def test_errors_between_statuses_raise_no_incident() -> None:
    cluster = FakeSpecCluster()
    for _second in range(30):
        cluster.frame("node2:8080", "error", {"error": "disk is almost full"})
        assert cluster.run(1)[0].level is Health.HEALTHY


def test_single_gateway_error_is_not_node_activity() -> None:
    cluster = FakeSpecCluster()
    cluster.failing = {"node2"}
    cluster.run(1)
    cluster.silent = {"node2"}
    for _second in range(10):
        cluster.frame("node2:8080", "pong", None)
        cluster.run(1)
    assert cluster.state.health.members["node2"].silence


@pytest.mark.slow
def test_leaderless_survivor_skips_idle_alert_delay() -> None:
    cluster = FakeSpecCluster(writes=0)
    cluster.failing = set(THREE[:2])
    cluster.own["node3"] = {"state": "Candidate", "leader": ""}
    cluster.run(30)
    assert next(at for at, level in cluster.alerts() if level == "critical") <= 37


@pytest.mark.slow
@pytest.mark.parametrize("sends_errors", [True, False])
def test_health_stable_with_commits_but_missing_statuses(sends_errors: bool) -> None:
    cluster = FakeSpecCluster()
    health_history = []
    (cluster.failing if sends_errors else cluster.silent).update(THREE[:2])
    for _second in range(40):
        for node in THREE:
            cluster.frame(f"{node}:8080", "pong", None)
        health_history += cluster.run(1)
    assert len({health.text for health in health_history[15:]}) == 1
    assert health_history[-1].writes == Writes.WORKING
    assert health_history[-1].leader == "node1"


@pytest.mark.slow
def test_status_gap_not_reported_as_write_pause() -> None:
    cluster = FakeSpecCluster()
    cluster.failing = set(THREE)
    cluster.writes = 0
    cluster.run(45)
    cluster.failing = set()
    health_history = cluster.run(10)
    assert health_history[0].writes_text == "No writes seen yet."
    assert health_history[-1].writes_text == "No writes for 10\N{NO-BREAK SPACE}s."


@pytest.mark.slow
def test_restart_during_a_closed_incident_is_bounded_by_the_last_report() -> None:
    cluster = FakeSpecCluster()
    cluster.report_uptime("node1", 86_400)
    cluster.fail(["node1"], Cause.BAD_CREDENTIALS)
    cluster.run(5)
    cluster.elect("node2", 2)
    cluster.run(70)
    cluster.reconnect(["node1"])
    cluster.report_uptime("node1", 1)
    cluster.run(40)
    _election, restart = incident_rows(cluster.events)
    assert [row.duration for row in rows_of_incident(restart)] == ["up to 1\xa0min 14\xa0s"]
    assert "was down for up to 1\xa0min 14\xa0s" in restart.summary
