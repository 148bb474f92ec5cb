"""Tests for detecting members that were added but never started."""

import pytest

from helios_desktop.core.model.health import Health
from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
def test_new_member_is_planned_work_for_a_minute() -> None:
    cluster = FakeEtcdCluster()
    cluster.load.more_members.append({"ID": "9", "peerURLs": ["http://d:2"]})
    cluster.run(50)
    assert [finding.cause for finding in cluster.state.health.findings] == ["membership_change"]
    assert cluster.state.health.level is Health.DEGRADED
    cluster.run(15)
    assert [(item.cause, item.is_probable) for item in cluster.state.health.findings] == [("not_started", False)]
