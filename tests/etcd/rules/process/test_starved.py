"""A process that responds late to everything."""

from tests.support.polled_cluster import PolledCluster


def test_starved_leader_is_not_blamed_on_its_disk() -> None:
    cluster = PolledCluster()
    cluster.change("a", took_ms=400, sync_ms=300)
    cluster.run(12)
    assert cluster.found == [("starved", "a")]
    cluster.change("a", took_ms=1, sync_ms=2)
    cluster.run(25)
    assert cluster.findings == [("starved", "a", True)]


def test_one_late_response_is_nothing() -> None:
    cluster = PolledCluster()
    cluster.change("a", took_ms=400)
    cluster.run(1)
    cluster.change("a", took_ms=1)
    cluster.run(10)
    assert cluster.findings == []


def test_busy_monitor_blames_no_member() -> None:
    cluster = PolledCluster()
    cluster.change("abc", took_ms=180)
    cluster.run(12)
    assert cluster.findings == []
