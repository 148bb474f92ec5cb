"""Tests for detecting members that commit entries without applying them."""

import pytest

from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
def test_member_that_applies_nothing_is_one_incident() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("c", applies=False)
    cluster.run(8)
    assert cluster.found == [("not_applying", "c")]
    cluster.change("c", applies=True)
    cluster.run(20)
    assert cluster.findings == [("not_applying", "c", True)]
