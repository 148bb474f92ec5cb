"""Tests for detecting broken links between otherwise healthy members."""

import pytest

from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.model.observation import Cause
from tests.support.etcd.fake_cluster import FakeEtcdCluster

pytestmark = pytest.mark.slow


def test_followers_that_are_cut_from_each_other_are_named() -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.change("b", cut="c")
    cluster.run(8)
    assert cluster.found == [("broken_link", "bc")]
    assert cluster.state.health.level == Health.DEGRADED
    assert cluster.state.health.writes == Writes.WORKING
    assert cluster.state.health.tolerance is None
    assert cluster.state.health.detail == "a is leader. Writes work."
    cluster.change("b", cut="")
    cluster.run(32)
    assert cluster.findings == [("broken_link", "bc", True)]


def test_partitioned_member_links_ignored_after_recovery() -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.change("b", cut="ac", leader="", syncs=0, commits=False)
    cluster.run(20)
    cluster.change("b", cut="", leader="a", syncs=10, commits=True)
    cluster.run(20)
    assert cluster.findings == [("partitioned", "b", True)]


def test_late_link_recovery_is_not_second_incident() -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.change("b", cut="ac", leader="", syncs=0, commits=False)
    cluster.run(20)
    cluster.change("b", cut="c", leader="a", syncs=10, commits=True)
    cluster.run(18)
    assert cluster.found == []
    cluster.run(110)
    assert cluster.found == [("broken_link", "bc")]


def test_link_loss_before_member_loss_is_not_broken_link() -> None:
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.change("b", cut="ac")
    cluster.run(2)
    cluster.change("b", leader="", syncs=0, commits=False)
    for _second in range(10):
        assert "broken_link" not in dict(cluster.found)
        cluster.run(1)


def test_only_common_member_of_failing_links_is_named() -> None:
    cluster = FakeEtcdCluster(size=5, calm_s=20)
    cluster.change("b", cut="cd")
    cluster.run(14)
    assert cluster.found == [("broken_link", "b")]


def after_power_loss(stale: str) -> FakeEtcdCluster:
    """Return a cluster in which c has just restarted and the `stale` members still hold old connections to it."""
    cluster = FakeEtcdCluster(calm_s=20)
    cluster.fail("c", Cause.TIMEOUT)
    cluster.run(20)
    cluster.change(stale, stale="c")
    cluster.connect("c")
    return cluster


def test_old_connections_get_two_minutes_and_blame_no_member() -> None:
    cluster = after_power_loss("ab")
    cluster.run(60)
    assert cluster.found == []
    assert cluster.state.health.tolerance is None
    cluster.run(70)
    assert cluster.found == [("broken_link", "")]


def test_full_count_of_links_does_not_shorten_the_two_minutes() -> None:
    cluster = after_power_loss("")
    cluster.run(16)
    cluster.change("b", stale="c")
    cluster.run(30)
    assert cluster.found == []
    cluster.run(80)
    assert cluster.found == [("broken_link", "")]


def test_old_broken_link_not_blamed_on_recovered_member() -> None:
    cluster = FakeEtcdCluster(5, calm_s=20)
    cluster.change("d", cut="e")
    cluster.run(12)
    cluster.fail("c", Cause.TIMEOUT)
    cluster.run(20)
    cluster.connect("c")
    cluster.run(45)
    assert ("broken_link", "de", False) in cluster.findings
    cluster.run(80)
    assert cluster.found == [("broken_link", "de")]
