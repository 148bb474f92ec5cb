"""Health of a cluster whose members cannot be logged in to, because they have no quorum."""

import pytest

from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Phase
from helios_desktop.etcd.live.responses import LEADERLESS
from tests.support.etcd.fake_cluster import FakeEtcdCluster


def after_lost_quorum(*, is_locked_out: bool) -> FakeEtcdCluster:
    cluster = FakeEtcdCluster(calm_s=4)
    cluster.load.per_second = 0
    cluster.fail("b")
    cluster.fail("c")
    cluster.change("a", leader="", is_locked_out=is_locked_out)
    cluster.run(8)
    return cluster


def started_in_outage(size: int, survivors: str) -> FakeEtcdCluster:
    cluster = FakeEtcdCluster(size, calm_s=0)
    cluster.change(survivors, is_locked_out=True, leader="")
    for name in cluster.members.keys() - set(survivors):
        cluster.fail(name)
    cluster.run(12)
    return cluster


@pytest.mark.slow
def test_expired_token_does_not_change_the_diagnosis() -> None:
    expected = after_lost_quorum(is_locked_out=False)

    cluster = after_lost_quorum(is_locked_out=True)

    assert cluster.state.health.level is Health.CRITICAL
    assert cluster.state.health.text == expected.state.health.text
    assert cluster.findings == expected.findings


@pytest.mark.parametrize(("size", "survivors"), [(3, "a"), (5, "ab")])
def test_unknown_members_may_still_have_a_quorum(size: int, survivors: str) -> None:
    cluster = started_in_outage(size, survivors)

    health = cluster.state.health

    assert (health.level, health.writes, health.tolerance) == (Health.CRITICAL, Writes.UNKNOWN, None)
    assert [finding.cause for finding in health.findings] == ["no_quorum_seen"]
    assert [member.role for member in health.members.values()] == [Role.CANDIDATE] * len(survivors)


@pytest.mark.slow
def test_recovery_changes_no_membership() -> None:
    cluster = started_in_outage(5, "ab")

    cluster.change("ab", is_locked_out=False, leader="a")
    for name in "cde":
        cluster.connect(name, Phase.LIVE)
    cluster.run(15)

    assert list(cluster.state.members) == list("abcde")
    assert cluster.state.health.level is Health.HEALTHY
    assert not cluster.state.changes


@pytest.mark.slow
def test_member_without_a_leader_is_partitioned_if_its_peers_have_one() -> None:
    cluster = FakeEtcdCluster(calm_s=0)
    cluster.change("c", is_locked_out=True, leader="", cut="ab")

    cluster.run(15)

    assert cluster.state.health.members["c"].reachability is Reachability.PARTITIONED
    assert cluster.state.health.writes is Writes.WORKING


@pytest.mark.parametrize("text", ["", "{}", '{"took_ms":1,"member_id":"0"}', '{"took_ms":-1,"member_id":"1"}'])
def test_malformed_status_is_ignored(text: str) -> None:
    cluster = FakeEtcdCluster(calm_s=1)

    cluster.respond("a", LEADERLESS, text)

    assert cluster.report("a").has_role(Role.LEADER)
