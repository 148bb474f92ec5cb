"""Heartbeats arrive, but entries do not."""

import pytest

from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.parametrize(("followers", "named"), [("b", "b"), ("bc", "a")])
def test_followers_that_get_no_entries_are_named_but_only_the_leader_if_all_do(followers: str, named: str) -> None:
    cluster = FakeEtcdCluster()
    cluster.change(followers, syncs=0, commits=False)
    if followers == "bc":
        cluster.change("a", commits=False, pending=4)
    cluster.run(8)
    assert cluster.found == [("packet_loss", named)]
    assert cluster.incidents[0].main.is_probable
    cluster.change("abc", syncs=10, commits=True, pending=0)
    cluster.run(32)
    assert cluster.findings == [("packet_loss", named, True)]
