"""Tests for detecting followers that briefly lose their leader."""

import pytest

from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
@pytest.mark.parametrize(("apart_s", "is_lossy"), [(5, True), (25, False)])
def test_follower_that_drops_out_twice_in_20_s_loses_packets(apart_s: int, *, is_lossy: bool) -> None:
    cluster = FakeEtcdCluster()
    for following_s in (apart_s, 2):
        cluster.change("c", leader="")
        cluster.run(1)
        cluster.change("c", leader="a")
        cluster.run(following_s)
    assert (("packet_loss", "c") in cluster.found) is is_lossy
