"""The latency column of the node table, and the waits for a second status and for etcd's peer links."""

import pytest

from helios_desktop.cli.cluster_status import ClusterStatus
from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.text.formatting import plain_numbers
from tests.support.etcd.fake_cluster import FakeEtcdCluster, idle_cluster
from tests.support.reducer_driver import ReducerDriver
from tests.support.spec_messages import GATEWAY, SpecDriver


def table_after(*averages_ms: float, rpc: str = "append_entries") -> list[str]:
    """Return the header and node1's row after cumulative statistics with these averages, 100 calls apart."""
    driver = SpecDriver()
    for number, average_ms in enumerate(averages_ms, 1):
        stats = {"count": 100 * number, "avg_value_ms": average_ms, "min_value_ms": 1, "max_value_ms": 500}
        driver.frame(GATEWAY, "latency", {"aggregated": {rpc: stats}})
        driver.run(5)
    return [plain_numbers(line) for line in ClusterStatus(driver.state).lines()[-4:-2]]


def test_column_is_left_out_without_latency() -> None:
    header, _node1 = table_after()

    assert header.endswith("Lag")


def test_average_is_in_the_senders_row() -> None:
    header, node1 = table_after(2.5)

    assert header.endswith("Latency to peers, avg")
    assert node1.endswith(" 2.5 ms")


def test_title_names_another_rpc_type() -> None:
    header, _node1 = table_after(2.5, rpc="request_vote")

    assert header.endswith("request_vote latency, avg")


def test_totals_do_not_hide_a_spike() -> None:
    _header, node1 = table_after(*[2.001] * 4, 21.601)

    assert node1.endswith(" 100 ms")


def conclude(cluster: FakeEtcdCluster) -> tuple[int, ClusterStatus]:
    """Run until the status is conclusive or 15 s have passed. Return the seconds and the status."""
    seconds = 0
    while seconds < 15 and not ClusterStatus(cluster.state).is_conclusive:
        cluster.run(1)
        seconds += 1
    status = ClusterStatus(cluster.state)
    status.admit_doubts()
    return seconds, status


@pytest.mark.parametrize(("size", "expected_s"), [(1, 6), (3, 6), (5, 9)])
def test_healthy_once_links_are_counted(size: int, expected_s: int) -> None:
    seconds, status = conclude(idle_cluster(size))

    assert (seconds, status.health.level) == (expected_s, Health.HEALTHY)


def test_split_followers_are_not_healthy() -> None:
    cluster = idle_cluster(5)
    cluster.change("bc", cut="de")

    _seconds, status = conclude(cluster)

    assert status.health.level is not Health.HEALTHY


@pytest.mark.parametrize("fields", [{"has_metrics": False}, {"version": "3.4.30"}])
def test_links_that_cannot_be_counted_are_not_awaited(fields: dict[str, object]) -> None:
    cluster = idle_cluster(3)
    cluster.change("abc", **fields)

    seconds, status = conclude(cluster)

    assert seconds <= 7
    assert status.health.level is Health.HEALTHY
    assert status.health.detail.endswith(" The peer links of a, b and c could not be counted.")


def test_overdue_count_is_unknown() -> None:
    cluster = idle_cluster(3)
    cluster.run(2)
    cluster.change("c", has_metrics=False)

    _seconds, status = conclude(cluster)

    assert status.health.level is Health.UNKNOWN
    assert status.health.headline == "The peer links of c could not be counted"


def test_late_count_is_awaited_through_a_recorder() -> None:
    cluster = FakeEtcdCluster(calm_s=14)
    checkpoint_ns = cluster.now_ns

    cluster.change("c", has_metrics=False)
    cluster.run(5)

    assert cluster.state.health.level is Health.HEALTHY
    assert not ClusterStatus(cluster.state, checkpoint_ns).is_conclusive


@pytest.mark.parametrize(
    ("status_seconds", "rate", "expected_s", "writes"),
    [
        ((0, 5), 10, 6, Writes.WORKING),
        ((0, 5), 0, 6, Writes.IDLE),
        ((3, 8), 10, 9, Writes.WORKING),
        ((3, 8), 0, 9, Writes.IDLE),
        ((3, 3, 8), 10, 9, Writes.WORKING),
        ((0, 10), 0, 11, Writes.IDLE),
        ((0, 10), 10, 11, Writes.UNKNOWN),  # commits that follow an overdue status have no known time
    ],
)
def test_writes_need_a_second_status(
    status_seconds: tuple[int, ...], rate: int, expected_s: int, writes: Writes
) -> None:
    driver = ReducerDriver("node1")

    for second in range(expected_s):
        assert not ClusterStatus(driver.state).is_conclusive
        if second <= status_seconds[-1]:
            assert ClusterStatus(driver.state).record("prod", is_ready=None)["writes"] is Writes.UNKNOWN
        for _ in range(status_seconds.count(second)):
            driver.status("node1", "Leader", commit=100 + rate * second)
        driver.wait(1)

    status = ClusterStatus(driver.state)
    assert status.is_conclusive
    assert status.health.writes is writes
