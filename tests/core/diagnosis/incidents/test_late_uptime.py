"""Tests for uptime messages that arrive long after a node recovers."""

import pytest

from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.timelines import build_live_timeline, rows_of


def recovered_cluster(*, has_uptime: bool) -> FakeSpecCluster:
    cluster = FakeSpecCluster()
    if has_uptime:
        cluster.report_uptime("node3", 900)
    cluster.fail(["node3"])
    cluster.run(20)
    cluster.reconnect(["node3"])
    return cluster


def fault_count(cluster: FakeSpecCluster) -> int:
    return sum(row.type == "fault" for row in rows_of(build_live_timeline(cluster.observations)))


@pytest.mark.slow
@pytest.mark.parametrize("has_uptime", [False, True])
@pytest.mark.parametrize("delay_s", [1, 29, 30, 31, 33, 120])
def test_late_uptime_adds_no_fault(delay_s: int, has_uptime: bool) -> None:
    cluster = recovered_cluster(has_uptime=has_uptime)
    cluster.run(delay_s)
    cluster.report_uptime("node3", delay_s)
    cluster.run(10)
    assert fault_count(cluster) == 1


@pytest.mark.slow
def test_second_restart_is_a_fault() -> None:
    cluster = recovered_cluster(has_uptime=True)
    cluster.run(60)
    cluster.reconnect(["node3"])
    cluster.report_uptime("node3", 1)
    cluster.run(10)
    assert fault_count(cluster) == 2
