"""Tests for Helios clusters that commit entries without applying them."""

import pytest

from helios_desktop.core.model.health import Health, Writes
from helios_protocol.timestamps import NS
from tests.core.diagnosis.health.spec_cluster import FIVE, FakeSpecCluster, address_of
from tests.support.reducer_driver import THREE

pytestmark = pytest.mark.slow


def hang(cluster, nodes=None):
    for node in nodes or cluster.nodes:
        cluster.own[node]["last_applied"] = cluster.commit


def recover(cluster):
    for fields in cluster.own.values():
        fields.pop("last_applied", None)
    cluster.run(20)


def is_critical(health_history):
    return any(health.level is Health.CRITICAL for health in health_history)


@pytest.mark.parametrize(("monitored", "nodes"), [(THREE[:1], THREE), (THREE, THREE), (FIVE, FIVE)])
@pytest.mark.parametrize("later_writes", [50, 0])
def test_hang_is_one_outage(monitored, nodes, later_writes):
    cluster = FakeSpecCluster(nodes, monitored=monitored)
    hang(cluster)
    cluster.run(15)
    cluster.writes = later_writes
    assert {(health.level, health.writes) for health in cluster.run(85)} == {(Health.CRITICAL, Writes.STOPPED)}

    cluster.writes = 50
    recover(cluster)
    (outage,) = cluster.state.outages
    assert outage.is_proved
    assert 90 * NS <= outage.shortest_ns <= 100 * NS <= outage.longest_ns <= 115 * NS
    assert cluster.state.health.writes is Writes.WORKING
    assert "critical" in [level for _at, level in cluster.alerts()]


def test_single_blocked_write_is_outage():
    cluster = FakeSpecCluster()
    hang(cluster)
    cluster.write(1)
    assert cluster.run(15)[-1].writes is Writes.STOPPED


@pytest.mark.parametrize("interruption", ["reconnect", "relaunch", "sleep", "election"])
def test_hang_outlasts_interruption(interruption):
    cluster = FakeSpecCluster()
    hang(cluster)
    cluster.run(30)
    if interruption == "reconnect":
        cluster.fail(THREE)
        cluster.run(100)
        cluster.reconnect(THREE)
    elif interruption == "relaunch":
        cluster.relaunch(*map(address_of, THREE), away_s=100)
    elif interruption == "sleep":
        cluster.now_ns += 100 * NS
        cluster.tick()
        cluster.reconnect(THREE)
    else:
        applied = cluster.own["node1"]["last_applied"]
        cluster.elect("node2", 2)
        for fields in cluster.own.values():
            fields["last_applied"] = applied
        cluster.run(100)

    assert cluster.run(30)[-1].writes is Writes.STOPPED
    (incident,) = cluster.state.open_incidents
    recover(cluster)
    (outage,) = cluster.state.outages
    assert [other.began_ns for other in incident.outages] == [outage.began_ns]
    if interruption in ("relaunch", "sleep"):
        assert 50 * NS <= outage.shortest_ns <= 60 * NS
        assert outage.record()["unobserved_s"] == 100
    else:
        assert 150 * NS <= outage.shortest_ns <= 160 * NS <= outage.longest_ns <= 175 * NS


def test_recovery_while_away_has_no_known_end():
    cluster = FakeSpecCluster()
    hang(cluster)
    cluster.run(30)
    cluster.relaunch(*map(address_of, THREE), away_s=600)
    recover(cluster)
    (outage,) = cluster.state.outages
    assert outage.is_end_missed
    assert outage.shortest_ns <= 30 * NS


@pytest.mark.parametrize("monitored", [THREE[2:], THREE[1:]])
def test_hang_without_leader_status_is_degraded(monitored):
    cluster = FakeSpecCluster(monitored=monitored)
    hang(cluster)
    health_history = cluster.write(50, 50, 50, 50) + cluster.run(30)
    assert health_history[-1].level is Health.DEGRADED
    assert not is_critical(health_history)


def test_hung_leader_with_applying_followers_is_no_outage():
    cluster = FakeSpecCluster()
    hang(cluster, ["node1"])
    health_history = cluster.run(30)
    cluster.fail(THREE[1:])
    assert not is_critical(health_history + cluster.run(40))


def test_survivors_that_hang_behind_the_dead_leader_are_an_outage():
    cluster = FakeSpecCluster()
    applied = cluster.commit - 20
    cluster.fail(["node1"])
    cluster.elect("node2", 2)
    for node in THREE[1:]:
        cluster.own[node]["last_applied"] = applied

    assert cluster.run(30)[-1].writes is Writes.STOPPED


def test_hang_ends_if_the_applied_index_is_no_longer_sent():
    cluster = FakeSpecCluster()
    hang(cluster)
    assert cluster.run(20)[-1].writes is Writes.STOPPED

    for fields in cluster.own.values():
        fields["last_applied"] = None

    assert cluster.run(30)[-1].writes is Writes.WORKING


@pytest.mark.parametrize("refresh_entries", [100, 600, 10**9])
def test_rarely_refreshed_index_proves_nothing(refresh_entries):
    def round_down(data):
        data["last_applied"] -= data["last_applied"] % refresh_entries

    cluster = FakeSpecCluster(spell=round_down)
    assert not is_critical(cluster.run(93) + cluster.write(50) + cluster.run(40))
    assert cluster.state.outages == ()


def test_slowly_applied_writes_are_no_outage():
    cluster = FakeSpecCluster()
    hang(cluster)
    for _period in range(10):
        for fields in cluster.own.values():
            fields["last_applied"] += 1
        cluster.run(5)
    assert cluster.state.health.writes is Writes.SLOW
    assert cluster.state.outages == ()


@pytest.mark.parametrize("earlier_writes", [0, 50])
def test_empty_entries_of_new_leaders_are_no_writes(earlier_writes):
    cluster = FakeSpecCluster(writes=earlier_writes)
    applied = cluster.commit
    for term, leader in enumerate(THREE[1:], 2):
        cluster.elect(leader, term)
        for fields in cluster.own.values():
            fields["last_applied"] = applied
        health_history = cluster.write(1) + cluster.run(40)
        assert not is_critical(health_history)
        assert "not_applying" not in {finding.cause for health in health_history for finding in health.findings}


@pytest.mark.parametrize(
    ("idle_statuses", "entries", "level"),
    [(1, 1, Health.CRITICAL), (2, 1, Health.DEGRADED), (6, 4, Health.DEGRADED), (6, 5, Health.CRITICAL)],
)
def test_few_unapplied_entries_only_warn_unless_commits_were_steady(idle_statuses, entries, level):
    cluster = FakeSpecCluster()
    hang(cluster)

    cluster.write(*[0] * idle_statuses, entries)

    health = cluster.run(30)[-1]
    assert health.level is level
    assert "not_applying" in {finding.cause for finding in health.findings}


@pytest.mark.parametrize("offset", [1, 2, 4])
def test_constant_offset_is_no_backlog(offset):
    def subtract(data):
        data["last_applied"] -= offset

    cluster = FakeSpecCluster(spell=subtract)
    health_history = cluster.write(0, 0, 0, 0, 0, 0)
    assert "not_applying" not in {finding.cause for health in health_history for finding in health.findings}
    assert not is_critical(health_history)

    cluster.write(*[50] * 5)
    hang(cluster)
    cluster.write(1)
    assert cluster.run(15)[-1].writes is Writes.STOPPED


def test_hang_behind_a_full_queue_is_an_outage():
    cluster = FakeSpecCluster(writes=200, spell=lambda data: data.update(last_applied=data["commit_index"] - 128))

    assert cluster.write(0, 0, 0, 0)[-1].writes is Writes.STOPPED


def test_offset_survives_a_write_in_flight():
    cluster = FakeSpecCluster(spell=lambda data: data.update(last_applied=data["last_applied"] - 2))
    cluster.own = {node: {"last_applied": cluster.commit + 49} for node in THREE}
    cluster.write(50)
    cluster.own = {node: {} for node in THREE}

    assert not is_critical(cluster.write(50, 0, 0, 0, 0))


def test_member_that_lags_without_jumps_is_partitioned_at_once():
    cluster = FakeSpecCluster(writes=2_000)
    for _status in range(20):
        cluster.own["node3"] = dict.fromkeys(("commit_index", "last_applied"), cluster.commit + 1_500 - _status * 500)
        cluster.run(5)
    assert [finding.cause for finding in cluster.state.health.findings] == ["lagging"]

    assert cluster.run(15)[-1].members["node3"].is_lost


def test_member_that_catches_up_in_jumps_is_partitioned_only_once_they_stop():
    cluster = FakeSpecCluster(writes=2_000)

    def causes_after_jump(seconds):
        cluster.own["node3"] = dict.fromkeys(("commit_index", "last_applied"), cluster.commit - 6_000)
        return [{finding.cause for finding in health.findings} for health in cluster.run(seconds)]

    cluster.own["node3"] = dict.fromkeys(("commit_index", "last_applied"), cluster.commit)
    cluster.run(60)
    causes_after_jump(60)

    assert all(causes == {"lagging"} for causes in causes_after_jump(60))
    assert causes_after_jump(330)[-1] == {"partitioned"}
