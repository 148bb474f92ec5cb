"""Tests for resolving membership from incomplete or ambiguous member lists."""

import pytest

from helios_desktop.core.model.health import Health
from helios_desktop.etcd.live.responses import MEMBER_LIST, METRICS, STATUS
from tests.support.etcd.captures import state_at
from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
def test_duplicate_name_affects_no_leader_or_incident() -> None:
    cluster = FakeEtcdCluster()
    cluster.load.more_members.append({"ID": "171", "name": "a", "clientURLs": ["http://d:1"]})
    cluster.run(2)
    assert cluster.state.health.leader == "a"
    assert set(cluster.state.members) == {"a", "b", "c", "ab"}
    cluster.load.more_members.clear()
    cluster.run(3)
    assert set(cluster.state.members) == {"a", "b", "c"}
    assert [event.type for event in cluster.events].count("peer_change") == 2
    assert all(incident.is_planned for incident in cluster.incidents)


def test_learner_alone_does_not_know_the_members() -> None:
    cluster = FakeEtcdCluster(1, calm_s=0)
    status = {"header": {"member_id": "1"}, "leader": "2", "raftTerm": "2", "raftIndex": "5", "isLearner": True}
    cluster.respond("a", STATUS, {"took_ms": 1, "response": status})
    cluster.tick()
    assert cluster.state.health.level is Health.UNKNOWN


def test_member_that_was_started_without_a_name_has_its_id() -> None:
    cluster = FakeEtcdCluster(1, calm_s=0)
    header = {"member_id": "1"}
    cluster.respond("a", MEMBER_LIST, {"header": header, "members": [{"ID": "1", "clientURLs": ["http://a:1"]}]})
    cluster.respond("a", STATUS, {"took_ms": 1, "response": {"header": header, "leader": "1", "raftTerm": "2"}})
    cluster.tick()
    assert cluster.state.health.leader == "1"


@pytest.mark.slow
def test_unstarted_member_counts_for_quorum_unless_learner() -> None:
    health = state_at("learner_and_members", 9).health
    assert health.level == Health.DEGRADED
    assert health.tolerance == 1


@pytest.mark.slow
@pytest.mark.parametrize("value", [1e300, -5, float("nan"), "x"])
def test_impossible_metrics_are_ignored(value: object) -> None:
    cluster = FakeEtcdCluster()
    cluster.respond("a", METRICS, {"took_ms": 1, "values": {"etcd_mvcc_db_total_size_in_bytes": value}})
    cluster.run(2)
    assert cluster.state.health.level == Health.HEALTHY
    assert cluster.state.observers["a:1"].traffic.malformed == 1
