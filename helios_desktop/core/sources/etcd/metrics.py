"""The few metrics of a member that are used, out of the thousands in its response to `/metrics`. Pure.

A recording contains what is new since the last response: 2 kB instead of 160 kB.
"""

import re
from collections.abc import Mapping
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.model.messages import MAX_INT64, DiskWrites, Stats, StorageReport


class _Histogram(NamedTuple):
    """The histogram of one kind of write, in seconds.

    recommended_ms: etcd's documentation recommends a lower 99th percentile (FAQ, "apply entries took too long")
    slow_ms:        above this, a write is slow. It is a limit of a bucket, about ten times the recommendation: after
                    0.1 s the leader should have sent a heartbeat, and at 0.25 s etcd's own alert rules warn
    """

    name: str
    family: str
    recommended_ms: float
    slow_ms: float


_HISTOGRAMS: Final = (
    _Histogram("WAL fsync", "etcd_disk_wal_fsync_duration_seconds", 10, 128),
    _Histogram("backend commit", "etcd_disk_backend_commit_duration_seconds", 25, 256),
)
_LATE_HEARTBEATS: Final = "etcd_server_heartbeat_send_failures_total"
_SIZE: Final = "etcd_mvcc_db_total_size_in_bytes"
_USED: Final = "etcd_mvcc_db_total_size_in_use_in_bytes"
_QUOTA: Final = "etcd_server_quota_backend_bytes"
_DEFRAGMENTING: Final = "etcd_disk_defrag_inflight"
_GAUGES: Final = frozenset({_SIZE, _USED, _QUOTA, _DEFRAGMENTING})
_RECEIVED: Final = re.compile(r'etcd_network_peer_received_bytes_total\{From="([1-9a-f][0-9a-f]*)"\}')
"""From another member, by its id. Followers respond to each heartbeat of the leader."""
_LIMIT: Final = r"[0-9]{1,9}(?:\.[0-9]{1,20})?"
_MAX_USED: Final = 1_000
"""A member has about 40 of the metrics that are used, and one more for each peer that it ever had."""
_USED_LINE: Final = re.compile(
    rf"^((?:{'|'.join((*_GAUGES, _LATE_HEARTBEATS))})|{_RECEIVED.pattern.replace('(', '(?:')}"
    rf'|(?:{"|".join(histogram.family for histogram in _HISTOGRAMS)})_bucket\{{le="(?:{_LIMIT}|\+Inf)"\}}) (\S+)$',
    re.MULTILINE,
)

Metrics = Mapping[str, float]
"""The values by their names, with the limit of a bucket as in `/metrics`."""


def read_metrics(text: str) -> Metrics:
    """Return the metrics that are used. Raises `ValueError` if a value is not a count or size, or if there are none."""
    found = {name: float(value) for name, value in _USED_LINE.findall(text)}
    are_counts = all(value.is_integer() and 0 <= value <= MAX_INT64 for value in found.values())
    if not are_counts or not 0 < len(found) <= _MAX_USED:
        raise ValueError("no metrics of etcd")
    return found


def increase_since(before: Metrics | None, after: Metrics) -> Metrics:
    """Return the metrics with only what was counted between two responses; nothing if there was none before."""
    counted = after.keys() - _GAUGES
    if before is None:
        return {name: value for name, value in after.items() if name not in counted}
    if any(after[name] < before.get(name, 0) for name in counted):
        before = {}  # the member has restarted
    return {name: value - before.get(name, 0) if name in counted else value for name, value in after.items()}


def format_metrics(metrics: Metrics) -> str:
    """Return metrics in the format of `/metrics`."""
    return "\n".join(f"{name} {value:.15g}" for name, value in metrics.items())


def silent_members(metrics: Metrics) -> tuple[str, ...]:
    """Return the ids, in hexadecimal, of the members from which nothing was received since the last response."""
    matches = (_RECEIVED.fullmatch(name) for name, count in metrics.items() if not count)
    return tuple(match[1] for match in matches if match)


def storage_of(metrics: Metrics) -> StorageReport:
    """Return what the metrics since the last response say about the disk and the database."""
    writes = []
    for name, family, recommended_ms, slow_ms in _HISTOGRAMS:
        prefix = f'{family}_bucket{{le="'
        buckets = {float(key[len(prefix) : -2]): count for key, count in metrics.items() if key.startswith(prefix)}
        stats = _stats(buckets)
        if stats is not None:
            fast = max((count for limit, count in buckets.items() if limit * 1000 <= slow_ms), default=0)
            writes.append(DiskWrites(name, stats, round(max(buckets.values()) - fast), recommended_ms))
    return StorageReport(
        tuple(writes),
        round(metrics.get(_LATE_HEARTBEATS, 0)),
        _integer(metrics, _SIZE),
        _integer(metrics, _USED),
        _integer(metrics, _QUOTA),
        is_defragmenting=bool(metrics.get(_DEFRAGMENTING)),
    )


def _integer(metrics: Metrics, name: str) -> int | None:
    value = metrics.get(name)
    return None if value is None else round(value)


def _stats(histogram: Mapping[float, float]) -> Stats | None:
    """Return the statistics of a histogram in milliseconds: by limit, how many values were at most as large."""
    limits = sorted(histogram)
    counts = [histogram[limit] for limit in limits]
    total = counts[-1] if counts else 0
    if total <= 0:
        return None
    # The last limit is infinite: a value beyond the one before it counts as that.
    edges = [0.0, *limits[:-1], limits[-2] if len(limits) > 1 else 0.0]
    buckets = [
        (low, high, below, up_to)
        for (low, high), (below, up_to) in zip(pairwise(edges), pairwise([0, *counts]), strict=True)
        if up_to > below
    ]

    def quantile_ms(part: float) -> float:
        rank = part * total
        low, high, below, up_to = next(bucket for bucket in buckets if bucket[3] >= rank)
        return 1000 * (low + (high - low) * (rank - below) / (up_to - below))

    average = sum((low + high) / 2 * (up_to - below) for low, high, below, up_to in buckets) / total
    return Stats(
        count=round(total),
        avg_value_ms=1000 * average,
        min_value_ms=1000 * buckets[0][0],
        max_value_ms=1000 * buckets[-1][1],
        p50_value_ms=quantile_ms(0.5),
        p90_value_ms=quantile_ms(0.9),
        p99_value_ms=quantile_ms(0.99),
    )
