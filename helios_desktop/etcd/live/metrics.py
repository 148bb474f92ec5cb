"""Parse etcd's `/metrics` response and extract the few metrics that the monitor uses. Performs no I/O.

Only gauges and counter deltas are recorded, which takes 1 kB per scrape instead of 200 kB.
"""

import re
from collections.abc import Iterable, Mapping
from itertools import groupby, islice, pairwise
from typing import Annotated, Final, NamedTuple

from msgspec import Meta, Struct

from helios_desktop.core.model.member_report import DiskWrites
from helios_desktop.core.text.short_names import common_prefix
from helios_protocol.messages import MAX_INT64, Stats


class _Histogram(NamedTuple):
    """Definition of a disk write latency histogram, whose buckets are in seconds.

    Attributes:
        recommended_ms: The p99 limit recommended by the etcd docs (FAQ, "apply entries took too long").
        slow_ms: The latency above which a write counts as slow: a bucket boundary near ten times `recommended_ms`. For
            WAL fsyncs, this is just above the leader's heartbeat interval (100 ms). For backend commits, it is just
            above etcd's own alert threshold (250 ms).
    """

    name: str
    family: str
    recommended_ms: float
    slow_ms: float


class _Field(NamedTuple):
    """A metric that maps directly to a `Measurement` field. Missing and out-of-range values are ignored.

    Attributes:
        digits: The number of significant digits to keep. Rounding makes recordings smaller.
    """

    field: str
    is_gauge: bool
    digits: int = 3


_MESSAGES: Final = 'grpc_server_msg_sent_total{{grpc_method="{}",grpc_service="etcdserverpb.{}",grpc_type="{}"}}'
_COMPACT_REVISION: Final = "etcd_debugging_mvcc_compact_revision"
FIELDS: Final = {
    "process_resident_memory_bytes": _Field("memory_bytes", is_gauge=True),
    "process_open_fds": _Field("open_files", is_gauge=True, digits=19),
    "process_max_fds": _Field("max_open_files", is_gauge=True, digits=19),
    "etcd_debugging_mvcc_keys_total": _Field("keys", is_gauge=True, digits=4),
    "etcd_debugging_mvcc_watcher_total": _Field("watchers", is_gauge=True),
    "etcd_debugging_mvcc_slow_watcher_total": _Field("slow_watchers", is_gauge=True),
    _COMPACT_REVISION: _Field("compact_revision", is_gauge=True, digits=19),
    "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_sum": _Field("compaction_ms", is_gauge=False),
    "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count": _Field("compaction_steps", is_gauge=False),
    "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds_count": _Field("compactions", is_gauge=False),
    "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds_sum": _Field("index_pause_ms", is_gauge=False),
    "etcd_debugging_mvcc_total_put_size_in_bytes": _Field("put_bytes", is_gauge=False, digits=2),
    "etcd_mvcc_put_total": _Field("puts", is_gauge=False, digits=2),
    "etcd_debugging_mvcc_events_total": _Field("watch_events", is_gauge=False, digits=2),
    "etcd_network_client_grpc_sent_bytes_total": _Field("client_bytes", is_gauge=False, digits=2),
    _MESSAGES.format("Range", "KV", "unary"): _Field("reads", is_gauge=False, digits=2),
    _MESSAGES.format("Watch", "Watch", "bidi_stream"): _Field("watch_responses", is_gauge=False, digits=2),
    _MESSAGES.format("Snapshot", "Maintenance", "server_stream"): _Field("backup_parts", is_gauge=False),
}
"""`Measurement` fields by metric name. To read another metric, add an entry here and a field to `Measurement`."""
_HISTOGRAMS: Final = (
    _Histogram("WAL fsync", "etcd_disk_wal_fsync_duration_seconds", 10, 128),
    _Histogram("backend commit", "etcd_disk_backend_commit_duration_seconds", 25, 256),
)
SYNCS: Final = "etcd_disk_wal_fsync_duration_seconds_count"
SYNC_SECONDS: Final = "etcd_disk_wal_fsync_duration_seconds_sum"
LATE_HEARTBEATS: Final = "etcd_server_heartbeat_send_failures_total"
FAILED: Final = "etcd_server_proposals_failed_total"
PENDING: Final = "etcd_server_proposals_pending"
SIZE: Final = "etcd_mvcc_db_total_size_in_bytes"
USED: Final = "etcd_mvcc_db_total_size_in_use_in_bytes"
QUOTA: Final = "etcd_server_quota_backend_bytes"
DEFRAGMENTING: Final = "etcd_disk_defrag_inflight"
RECEIVED: Final = "etcd_network_peer_received_bytes_total"
LINK_HEARTBEATS: Final = RECEIVED + '{From="0"}'
SENT: Final = "etcd_network_peer_sent_bytes_total"
RECEIVING_SNAPSHOT: Final = "etcd_network_snapshot_receive_inflights_total"
SNAPSHOTS: Final = "etcd_debugging_snap_save_total_duration_seconds_count"
SNAPSHOT_SECONDS: Final = "etcd_debugging_snap_save_total_duration_seconds_sum"
_ROUND_TRIPS: Final = "etcd_network_peer_round_trip_time_seconds_count"
_ROUND_TRIP_SECONDS: Final = "etcd_network_peer_round_trip_time_seconds_sum"
_STARTED: Final = "process_start_time_seconds"
_PLAIN_GAUGES: Final = (PENDING, SIZE, USED, QUOTA, DEFRAGMENTING, RECEIVING_SNAPSHOT, _STARTED)
GAUGES: Final = (*_PLAIN_GAUGES, *(name for name, field in FIELDS.items() if field.is_gauge))
_NAMES: Final = (
    *_PLAIN_GAUGES,
    SYNCS,
    SYNC_SECONDS,
    LATE_HEARTBEATS,
    FAILED,
    RECEIVED,
    SENT,
    SNAPSHOTS,
    SNAPSHOT_SECONDS,
    _ROUND_TRIPS,
    _ROUND_TRIP_SECONDS,
)
_LIMIT: Final = r"[0-9]{1,9}(?:\.[0-9]{1,20})?"


def _any_of(names: Iterable[tuple[str, str]]) -> str:
    """Build a regex that matches any of the (name, label pattern) pairs, with common prefixes factored out."""
    first, *others = ordered = sorted(names)
    if not others:
        return re.escape(first[0]) + first[1]
    shared = common_prefix([name for name, _labels in ordered])
    groups = groupby(((name[len(shared) :], labels) for name, labels in ordered), key=lambda rest: rest[0][:1])
    return f"{re.escape(shared)}(?:{'|'.join(_any_of(group) for _letter, group in groups)})"


_NAME: Final = _any_of(
    [(name, r'(?:\{(?:From|To)="[0-9a-f]{1,16}"\})?') for name in _NAMES]
    + [(name, "") for name in FIELDS]
    + [(histogram.family, rf'_bucket\{{le="(?:{_LIMIT}|\+Inf)"\}}') for histogram in _HISTOGRAMS]
)
_USED_LINE: Final = re.compile(rf"\n({_NAME}) (\S{{1,100}})(?=\n)")
_SERVER_ID: Final = re.compile(r'\netcd_server_id\{server_id="([1-9a-f][0-9a-f]{0,15})"')
MAX_LINES: Final = 100_000
"""Maximum number of lines in a `/metrics` response. A typical response has 2,000."""
_MAX_USED: Final = 1_000
"""Maximum number of relevant series in one response. A response with more is rejected as invalid.

A member has about 70 relevant series, plus five for each peer it has ever had.
"""
_CLOCK_TOLERANCE_S: Final = 2.0
_LAST_LIMIT_S: Final = 8.192

Amount = Annotated[float, Meta(ge=0, lt=float(MAX_INT64))]
Metrics = Mapping[str, float]
"""Metric values keyed by name and labels, as written in `/metrics`."""


class Scrape(Struct, frozen=True, gc=False, omit_defaults=True):
    """The recorded form of a `/metrics` response.

    Attributes:
        values: The gauge values and the counter increases since the previous scrape. Zeros are omitted, except for the
            gauges that map directly to `Measurement` fields.
        interval_ms: The time since the previous scrape, or None if this is the first for the process.
        uptime_s: The process uptime, or None if unknown.
    """

    took_ms: Amount
    values: Annotated[dict[Annotated[str, Meta(pattern=rf"\A(?:{_NAME})\Z")], Amount], Meta(max_length=_MAX_USED)]
    interval_ms: Amount | None = None
    uptime_s: Amount | None = None
    has_restarted: bool = False

    def count(self, name: str) -> int:
        """Return a metric's value rounded to an integer, or 0 if it is missing."""
        return round(self.values.get(name, 0))

    def by_member(self, name: str) -> dict[str, int]:
        """Return a metric's values, keyed by the hexadecimal member ID in their label."""
        prefix = name + "{"
        return {key.split('"')[1]: round(value) for key, value in self.values.items() if key.startswith(prefix)}


def read_metrics(text: str, member_id: str = "") -> Metrics:
    """Parse the relevant metrics from a `/metrics` response. `member_id` is hexadecimal, or "" to accept any member.

    Raises `ValueError` if the response is not from that member, is too large, or contains an invalid value.
    """
    id_prefix = '\netcd_server_id{server_id="'
    if member_id:
        id_prefix += f'{member_id}"'
    if id_prefix not in f"\n{text}":
        raise ValueError("the metrics are not from this etcd member")
    if text.count("\n") > MAX_LINES:
        raise ValueError(f"the metrics have more than {MAX_LINES} lines")

    lines = list(islice(_USED_LINE.finditer(f"\n{text}\n"), _MAX_USED + 1))
    metrics = {line[1]: float(line[2]) for line in lines}
    if metrics.get(_COMPACT_REVISION) == -1:  # never compacted
        metrics[_COMPACT_REVISION] = 0

    # etcd's watcher counts can go negative, and the open file limit can be infinite.
    metrics = {name: value for name, value in metrics.items() if name not in FIELDS or 0 <= value < MAX_INT64 / 2}
    if not all(0 <= value < MAX_INT64 for value in metrics.values()) or not 0 < len(lines) <= _MAX_USED:
        raise ValueError("invalid etcd metrics")
    return metrics


def leaderless_member(text: str) -> str:
    """Return the member's decimal ID if its `/metrics` response shows that it has no leader, or else ""."""
    lines = f"\n{text}\n"
    match = _SERVER_ID.search(lines) if "\netcd_server_has_leader 0\n" in lines else None
    return "" if match is None else str(int(match[1], 16))


def scrape_of(
    before: Metrics | None, after: Metrics, *, took_ms: float, interval_ms: float, now_s: int | None
) -> Scrape:
    """Compute the gauges and counter increases to record from two consecutive `/metrics` responses.

    The result has only gauges if there is no previous response, or if the member restarted in between.

    Args:
        before: The previous response's metrics, or None.
        after: The new response's metrics.
        took_ms: The duration of the new request.
        interval_ms: The time between the two responses.
        now_s: The member's clock in seconds since the epoch, or None if unknown. Used to compute its uptime.
    """
    gauges = {
        name: _rounded(name, value)
        for name, value in after.items()
        if name.startswith(GAUGES) and (value or name in FIELDS)
    }
    started_s = gauges.pop(_STARTED, None)
    uptime_s = None if started_s is None or now_s is None else max(0, round(now_s - started_s))
    if before is None:
        return Scrape(took_ms, gauges, None, uptime_s)

    differences = {name: value - before.get(name, 0) for name, value in after.items() if not name.startswith(GAUGES)}
    # A new start time only indicates a restart if the uptime is short, because adjusting the member's clock also
    # changes it.
    is_young = uptime_s is not None and uptime_s <= interval_ms / 1000 + _CLOCK_TOLERANCE_S
    has_new_start = is_young and started_s != before.get(_STARTED)
    if has_new_start or any(value < 0 for value in differences.values()):
        return Scrape(took_ms, gauges, None, uptime_s, has_restarted=True)

    increase = {name: _rounded(name, round(value, 6)) for name, value in differences.items() if value}
    return Scrape(took_ms, gauges | increase, interval_ms, uptime_s)


def _rounded(name: str, value: float) -> float:
    return float(f"{value:.{FIELDS[name].digits}g}") if name in FIELDS else value


def fields_of(scrape: Scrape) -> dict[str, int]:
    """Return the scraped values that map directly to `Measurement` fields, keyed by field name."""
    return {FIELDS[name].field: round(value) for name, value in scrape.values.items() if name in FIELDS}


def disk_writes(scrape: Scrape) -> tuple[DiskWrites, ...]:
    """Return latency statistics for each kind of disk write since the previous scrape."""
    writes = []
    for name, family, recommended_ms, slow_ms in _HISTOGRAMS:
        prefix = f'{family}_bucket{{le="'
        buckets = {float(key[len(prefix) : -2]): scrape.count(key) for key in scrape.values if prefix in key}
        if buckets and min(buckets) != float("inf"):
            buckets[min(buckets) / 2] = 0  # restore the omitted empty bucket below; bounds double at each step
        elif buckets:
            buckets[_LAST_LIMIT_S] = 0
        stats = _stats(buckets)
        if stats is not None:
            fast = max((count for limit, count in buckets.items() if limit * 1000 <= slow_ms), default=0)
            slow = min(max(buckets.values()) - fast, MAX_INT64)
            writes.append(DiskWrites(name, stats, slow, recommended_ms))
    return tuple(writes)


def round_trips_ms(scrape: Scrape) -> dict[str, float]:
    """Return the round-trip times published since the previous scrape, keyed by hexadecimal peer ID.

    etcd publishes a moving average of its probes every 30 s. While probes fail, etcd repeats the last value. Until a
    probe succeeds, it publishes 0.
    """
    round_trips = {}
    for peer, count in scrape.by_member(_ROUND_TRIPS).items():
        seconds = scrape.values.get(f'{_ROUND_TRIP_SECONDS}{{To="{peer}"}}')
        if count and seconds:
            round_trips[peer] = 1000 * seconds / count
    return round_trips


def _stats(histogram: Mapping[float, int]) -> Stats | None:
    """Estimate latency statistics in milliseconds from a histogram, or return None if it is empty.

    `histogram` maps each bucket's upper bound, in seconds, to its cumulative count.
    """
    limits = sorted(histogram)
    counts = [histogram[limit] for limit in limits]
    total = counts[-1] if counts else 0
    if total < 1:
        return None
    # Clamp values in the +Inf bucket to the highest finite bound.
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
        count=total,
        avg_value_ms=1000 * average,
        min_value_ms=1000 * buckets[0][0],
        max_value_ms=1000 * buckets[-1][1],
        p50_value_ms=quantile_ms(0.5),
        p90_value_ms=quantile_ms(0.9),
        p99_value_ms=quantile_ms(0.99),
    )
