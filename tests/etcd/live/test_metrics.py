"""Tests for extracting measurements from `/metrics` responses."""

from collections.abc import Sequence

import pytest

from helios_desktop.core.model.member_report import DiskWrites
from helios_desktop.etcd.live.metrics import (
    FAILED,
    QUOTA,
    Metrics,
    Scrape,
    disk_writes,
    fields_of,
    read_metrics,
    scrape_of,
)

STARTED = "process_start_time_seconds"

ID = 'etcd_server_id{server_id="1"} 1\n'


def between(before: Metrics | None, after: Metrics) -> Scrape:
    return scrape_of(before, after, took_ms=5, interval_ms=2000, now_s=1000)


def written_between(before: tuple[int, ...], after: tuple[int, ...]) -> Sequence[DiskWrites]:
    """Return the disk writes between two scrapes, given their bucket counts for 1 ms, 2 ms, 256 ms and +Inf."""
    name = "etcd_disk_wal_fsync_duration_seconds_bucket"
    limits = ("0.001", "0.002", "0.256", "+Inf")
    first, second = (
        read_metrics(
            ID + "\n".join(f'{name}{{le="{limit}"}} {count}' for limit, count in zip(limits, item, strict=True))
        )
        for item in (before, after)
    )
    return disk_writes(between(first, second))


def test_wal_fsync_latency_covers_scrape_interval() -> None:
    (writes,) = written_between((50, 50, 50, 50), (50, 150, 152, 153))
    stats = writes.stats
    assert writes.name == "WAL fsync"
    assert writes.recommended_ms == 10
    assert writes.slow == 3
    assert stats.count == 103
    assert stats.max_value_ms == 256.0
    assert stats.p50_value_ms == pytest.approx(1.515)
    assert written_between((5, 5, 5, 5), (5, 5, 5, 5)) == ()


def test_first_scrape_has_quota_but_no_counters() -> None:
    assert between(None, {QUOTA: 2e9, FAILED: 5, STARTED: 900}) == Scrape(5, {QUOTA: 2e9}, uptime_s=100)


def test_restart_detected_by_counter_reset_or_uptime() -> None:
    assert between({FAILED: 5}, {FAILED: 1}) == Scrape(5, {}, has_restarted=True)
    assert between({STARTED: 900}, {STARTED: 999}) == Scrape(5, {}, uptime_s=1, has_restarted=True)


def test_clock_that_was_set_is_no_restart() -> None:
    assert between({STARTED: 300, FAILED: 1}, {STARTED: 900, FAILED: 3}) == Scrape(5, {FAILED: 2}, 2000, 100)


@pytest.mark.parametrize("value", ["1e300", "-5", "NaN", "+Inf", "x"])
def test_impossible_metrics_are_refused(value: str) -> None:
    with pytest.raises(ValueError, match=r"invalid etcd metrics|could not convert"):
        read_metrics(f"{ID}{QUOTA} 1\n{FAILED} {value}")


def test_optional_metrics_rounded_or_unknown_if_invalid() -> None:
    lines = (
        "process_resident_memory_bytes 1.23456789e+08",
        "process_max_fds 1.8446744073709552e+19",
        "etcd_debugging_mvcc_watcher_total 0",
        "etcd_debugging_mvcc_slow_watcher_total -2",
        "etcd_debugging_mvcc_compact_revision -1",
        'grpc_server_msg_sent_total{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"} 7',
    )
    scrape = between({}, read_metrics(ID + "\n".join(lines)))
    assert fields_of(scrape) == {"memory_bytes": 123_000_000, "watchers": 0, "compact_revision": 0, "reads": 7}
