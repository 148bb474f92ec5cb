"""The bodies of messages and REST responses, built from what the simulated nodes have recorded (wire.md §3 and §5).

Durations are in simulated time, points in time are converted to the wall clock.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from helios_desktop.core.model.messages import (
    Latency,
    Metric,
    MetricsTable,
    PeerLatency,
    SnapshotStatistics,
    Stats,
    Status,
    Uptime,
    UptimeStatistics,
)
from helios_desktop.core.model.timestamps import (
    NS,
    ZERO_TIME_S,
    format_duration,
    format_duration_in_days,
    format_timestamp,
)
from helios_gateway.simulation.engine.history import percentile, standard_deviation
from helios_gateway.simulation.engine.reports import (
    MetricView,
    NodeView,
    PeerRecord,
    RpcRecord,
    SessionRecord,
    SimulatedSnapshotEvent,
    SimulatedSnapshotMeta,
    SimulatedUptimeEvent,
    SnapshotRecord,
    UptimeRecord,
)

HEALTHY_FOR_S: Final = 30.0
"""A peer counts as healthy for this long after its last reply (wire.md §3.1)."""
ZERO_TIME: Final = "0001-01-01T00:00:00Z"
_SNAPSHOT_INTERVAL: Final = "0s"
"""Simulated nodes take snapshots by the length of the log, not by time."""
_DAY_S: Final = 86_400.0

WallNs = Callable[[float], int]
"""Converts simulated seconds to wall-clock time in nanoseconds since the epoch."""

# Status


def status(view: NodeView) -> Status:
    """Return the body of `status` in the documented API."""
    return Status(
        node_id=view.id,
        state=view.role,
        term=view.term,
        commit_index=view.commit_index,
        last_applied=view.last_applied,
        leader=view.leader,
        peers=tuple(peer.id for peer in view.peers),
    )


# Latency


def latency(view: NodeView, now_s: float, wall_ns: WallNs) -> Latency:
    """Return the body of `latency` in the documented API, for the RPCs that this node has sent since it started."""
    return Latency(aggregated=latency_by_rpc(view.latency.values()), peers=peer_table(view, now_s, wall_ns))


def latency_by_rpc(peers: Iterable[PeerRecord]) -> dict[str, Stats]:
    """Return the latency over all peers for each type of RPC that had a reply, with percentiles."""
    records = tuple(peers)
    by_rpc = {
        "append_entries": [peer.append_entries for peer in records],
        "request_vote": [peer.request_vote for peer in records],
        "install_snapshot": [peer.install_snapshot for peer in records],
    }
    return {rpc: _short_stats(combined(some)) for rpc, some in by_rpc.items() if any(record.count for record in some)}


def combined(records: Iterable[RpcRecord]) -> RpcRecord:
    """Combine several records into one. Percentiles and standard deviation are those of all their recent samples."""
    records = tuple(records)
    error_count = sum(record.error_count for record in records)
    last_error_at_s = max((at_s for record in records if (at_s := record.last_error_at_s) is not None), default=None)
    with_replies = [record for record in records if record.count]
    if not with_replies:
        return RpcRecord(0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, error_count, last_error_at_s)
    count = sum(record.count for record in with_replies)
    recent = sorted(duration_ms for record in with_replies for duration_ms in record.recent_ms)
    return RpcRecord(
        count,
        with_replies[-1].last_ms,
        min(record.min_ms for record in with_replies),
        max(record.max_ms for record in with_replies),
        sum(record.count * record.avg_ms for record in with_replies) / count,
        percentile(recent, 0.50),
        percentile(recent, 0.90),
        percentile(recent, 0.99),
        standard_deviation(recent),
        error_count,
        last_error_at_s,
    )


def error_rate(record: RpcRecord) -> float:
    """Return the share of requests that got no reply in time, 0 to 1."""
    requests = record.count + record.error_count
    return record.error_count / requests if requests else 0.0


def peer_table(view: NodeView, now_s: float, wall_ns: WallNs) -> dict[str, PeerLatency]:
    """Return the latency to each peer, by its id."""
    return {peer: peer_latency(peer, record, now_s, wall_ns) for peer, record in view.latency.items()}


def peer_latency(peer: str, record: PeerRecord, now_s: float, wall_ns: WallNs) -> PeerLatency:
    """Return the latency to one peer."""
    contact_s = record.last_contact_s
    contact_ns = ZERO_TIME_S * NS if contact_s is None else wall_ns(contact_s)
    return PeerLatency(
        peer_id=peer,
        address=record.address,
        append_entries=full_stats(record.append_entries),
        request_vote=full_stats(record.request_vote),
        install_snapshot=full_stats(record.install_snapshot),
        aggregated=full_stats(record.aggregated, wall_ns),
        last_contact=ZERO_TIME if contact_s is None else format_timestamp(contact_ns),
        last_contact_unix=contact_ns // NS,
        reachable=record.reachable,
        consecutive_errors=record.consecutive_errors,
        connection_healthy=is_healthy(record, now_s),
    )


def is_healthy(record: PeerRecord, now_s: float) -> bool:
    """Return whether the peer is reachable and has replied recently."""
    contact_s = record.last_contact_s
    return record.reachable and contact_s is not None and now_s - contact_s < HEALTHY_FOR_S


def full_stats(record: RpcRecord, wall_ns: WallNs | None = None) -> Stats:
    """Return the statistics with all their keys (wire.md §3.5); with `last_error_unix` only if `wall_ns` is given."""
    last_error_at_s = record.last_error_at_s
    return Stats(
        count=record.count,
        last_value_ms=_ms(record.last_ms),
        min_value_ms=_ms(record.min_ms),
        max_value_ms=_ms(record.max_ms),
        avg_value_ms=_ms(record.avg_ms),
        p50_value_ms=_ms(record.p50_ms),
        p90_value_ms=_ms(record.p90_ms),
        p99_value_ms=_ms(record.p99_ms),
        std_dev_ms=_ms(record.std_dev_ms),
        error_count=record.error_count,
        last_error_unix=None if last_error_at_s is None or wall_ns is None else wall_ns(last_error_at_s) // NS,
    )


def _short_stats(record: RpcRecord) -> Stats:
    return Stats(
        count=record.count,
        avg_value_ms=_ms(record.avg_ms),
        min_value_ms=_ms(record.min_ms),
        max_value_ms=_ms(record.max_ms),
        p50_value_ms=_ms(record.p50_ms),
        p90_value_ms=_ms(record.p90_ms),
        p99_value_ms=_ms(record.p99_ms),
    )


def _ms(value: float) -> float:
    # Rounded to nanoseconds, like the durations of Go.
    return round(value, 6)


# Custom metrics


def changed_metrics(metrics: Mapping[str, MetricView]) -> dict[str, Metric]:
    """Return the body of `custom_metrics`, with the metrics that have changed."""
    return {name: Metric(metric.type, _number(metric.value), metric.help) for name, metric in metrics.items()}


def metrics_table(metrics: Mapping[str, MetricView], wall_ns: WallNs) -> MetricsTable:
    """Return all metrics, with their number per type."""
    types = [metric.type for metric in metrics.values()]
    return MetricsTable(
        metrics={name: full_metric(name, metric, wall_ns) for name, metric in metrics.items()},
        total_metrics=len(types),
        counter_metrics=types.count("counter"),
        gauge_metrics=types.count("gauge"),
        histogram_metrics=types.count("histogram"),
    )


def full_metric(name: str, metric: MetricView, wall_ns: WallNs, *, has_observations: bool = False) -> Metric:
    """Return a metric with all its keys; with observations only if `has_observations`."""
    return Metric(
        type=metric.type,
        value=_number(metric.value),
        help=metric.help,
        name=name,
        labels=metric.labels,
        buckets=metric.buckets,
        created_at=format_timestamp(wall_ns(metric.created_s)),
        updated_at=format_timestamp(wall_ns(metric.updated_s)),
        observations=metric.observations or None if has_observations else None,
    )


def _number(value: float) -> int | float:
    # The documented API has integers for counters.
    return int(value) if float(value).is_integer() else value


# Snapshots


def snapshot_statistics(record: SnapshotRecord, now_s: float, wall_ns: WallNs) -> SnapshotStatistics:
    """Return the statistics with all their keys."""
    latest = record.latest
    age_s = 0.0 if latest is None else now_s - latest.created_s
    return SnapshotStatistics(
        has_snapshot=latest is not None,
        latest_snapshot_id=None if latest is None else latest.id,
        latest_snapshot_index=0 if latest is None else latest.index,
        latest_snapshot_term=0 if latest is None else latest.term,
        latest_snapshot_size=0 if latest is None else latest.size_bytes,
        latest_snapshot_time=None if latest is None else format_timestamp(wall_ns(latest.created_s), 0),
        latest_snapshot_time_unix=0 if latest is None else wall_ns(latest.created_s) // NS,
        latest_snapshot_age_ms=int(age_s * 1e3),
        latest_snapshot_age="" if latest is None else _age(age_s),
        total_snapshots=record.tracked,
        total_snapshots_created=record.created,
        total_snapshots_received=record.received,
        total_restores=record.restores,
        failed_creations=record.failed_creations,
        failed_restores=0,
        total_bytes_written=record.bytes_written,
        total_entries_compacted=record.entries_compacted,
        avg_snapshot_size=record.total_size_bytes // record.tracked if record.tracked else 0,
        largest_snapshot_size=record.largest_size_bytes,
        avg_creation_time_ms=round(record.total_creation_ms / record.created) if record.created else 0,
        max_creation_time_ms=round(record.max_creation_ms),
        last_creation_time_ms=round(record.last_creation_ms),
        avg_restore_time_ms=0,
        last_restore_time_ms=0,
        snapshot_interval_ms=0,
        snapshot_interval=_SNAPSHOT_INTERVAL,
        snapshot_threshold=record.threshold,
        retention_count=1,
        time_since_last_snapshot_ms=int(age_s * 1e3),
        time_since_last_snapshot="" if latest is None else _age(age_s),
        snapshots_on_disk=0 if latest is None else 1,
    )


def snapshot_history(
    node: str, record: SnapshotRecord, wall_ns: WallNs, max_events: int, max_snapshots: int
) -> dict[str, Any]:
    """Return the last events, newest first, and the last snapshots, lowest index first (wire.md §5)."""
    return {
        "node_id": node,
        "events": [_snapshot_event(event, wall_ns) for event in reversed(record.events[-max_events:])],
        "snapshots": [_snapshot_meta(node, snapshot, wall_ns) for snapshot in record.snapshots[-max_snapshots:]],
        "total_events": len(record.events),
        "total_snapshots": len(record.snapshots),
    }


def _snapshot_event(event: SimulatedSnapshotEvent, wall_ns: WallNs) -> dict[str, Any]:
    body: dict[str, Any] = {
        "timestamp": format_timestamp(wall_ns(event.at_s)),
        "type": event.type,
        "snapshot_id": f"{event.term}-{event.index}",
        "index": event.index,
        "term": event.term,
        "size": event.size_bytes,
        "duration_ms": round(event.duration_ms),
        "success": event.is_success,
    }
    if event.error_message:
        body["error_message"] = event.error_message
    if event.from_peer:
        body["from_peer"] = event.from_peer
    if event.entries_compacted:
        body["entries_compacted"] = event.entries_compacted
    return body


def _snapshot_meta(node: str, snapshot: SimulatedSnapshotMeta, wall_ns: WallNs) -> dict[str, Any]:
    restored_s = snapshot.last_restored_s
    return {
        "id": snapshot.id,
        "index": snapshot.index,
        "term": snapshot.term,
        "size": snapshot.size_bytes,
        "created_at": format_timestamp(wall_ns(snapshot.created_s)),
        "creation_duration": round(snapshot.creation_ms * 1e6),
        "last_restored_at": None if restored_s is None else format_timestamp(wall_ns(restored_s)),
        "restore_duration": 0,
        "node_id": node,
        "is_from_peer": snapshot.is_received,
        "peer_count": len(snapshot.peers),
        "peers": snapshot.peers,
        "entries_compacted": snapshot.entries_compacted,
    }


def _age(seconds: float) -> str:
    return format_duration(round(seconds) * NS)


# Uptime


def uptime(record: UptimeRecord, now_s: float) -> Uptime:
    """Return the body of `uptime`."""
    total_s = sum(_session_s(session, now_s) for session in record.sessions)
    return Uptime(
        current_uptime=_go_duration(_current_uptime_s(record, now_s)),
        total_sessions=len(record.sessions),
        total_uptime=_go_duration(total_s),
    )


def _current_uptime_s(record: UptimeRecord, now_s: float) -> float:
    """Return the uptime of the current session in seconds; 0 if the process is stopped."""
    return 0.0 if record.session_started_s is None else now_s - record.session_started_s


def _go_duration(seconds: float) -> str:
    """Return the duration in the format of Go, rounded to milliseconds."""
    return format_duration(round(seconds * 1e3) * 1_000_000)


def uptime_statistics(record: UptimeRecord, now_s: float, wall_ns: WallNs) -> UptimeStatistics:
    """Return all statistics of wire.md §3.5, without the bugs of the Go gateway that are listed there."""
    sessions = record.sessions
    durations_s = [_session_s(session, now_s) for session in sessions]
    total_s = sum(durations_s)
    leader_s = sum(session.leader_s for session in sessions)
    follower_s = sum(session.follower_s for session in sessions)
    candidate_s = sum(session.candidate_s for session in sessions)
    elections = sum(session.elections for session in sessions)
    crashes = [session for session in sessions if session.end_reason == "crash"]
    down_s = max(0.0, now_s - record.first_tracked_s - total_s)
    between_failures_s = total_s / len(crashes) if crashes else 0.0
    started_s = sessions[-1].start_s if record.session_started_s is None else record.session_started_s
    crashed_at_s = crashes[-1].end_s if crashes else None
    return UptimeStatistics(
        current_session_start=_timestamp(started_s, wall_ns),
        current_uptime_ms=_uptime_ms(_current_uptime_s(record, now_s)),
        current_uptime_str=_duration_text(_current_uptime_s(record, now_s)),
        total_sessions=len(sessions),
        total_uptime_ms=_uptime_ms(total_s),
        total_uptime_str=_duration_text(total_s),
        total_downtime_ms=_uptime_ms(down_s),
        total_downtime_str=_duration_text(down_s),
        longest_session_ms=_uptime_ms(max(durations_s)),
        longest_session_str=_duration_text(max(durations_s)),
        shortest_session_ms=_uptime_ms(min(durations_s)),
        shortest_session_str=_duration_text(min(durations_s)),
        average_session_ms=_uptime_ms(total_s / len(sessions)),
        average_session_str=_duration_text(total_s / len(sessions)),
        uptime_percentage_24h=_uptime_percentage(record, now_s, _DAY_S),
        uptime_percentage_7d=_uptime_percentage(record, now_s, 7 * _DAY_S),
        uptime_percentage_30d=_uptime_percentage(record, now_s, 30 * _DAY_S),
        uptime_percentage_all=_uptime_percentage(record, now_s, now_s - record.first_tracked_s),
        total_leader_time_ms=_uptime_ms(leader_s),
        total_leader_time_str=_duration_text(leader_s),
        total_follower_time_ms=_uptime_ms(follower_s),
        total_follower_time_str=_duration_text(follower_s),
        total_candidate_time_ms=_uptime_ms(candidate_s),
        total_candidate_time_str=_duration_text(candidate_s),
        leadership_ratio=leader_s / total_s if total_s else 0.0,
        total_elections=elections,
        total_terms_as_leader=elections,  # the winner of an election leads for that one term
        total_restarts=len(sessions) - 1,
        total_crashes=len(crashes),
        last_restart=_timestamp(sessions[-1].start_s, wall_ns) if len(sessions) > 1 else None,
        last_crash=None if crashed_at_s is None else _timestamp(crashed_at_s, wall_ns),
        mtbf_ms=_uptime_ms(between_failures_s),
        mtbf_str=_duration_text(between_failures_s),
        first_tracked_time=_timestamp(record.first_tracked_s, wall_ns),
    )


def uptime_history(
    node: str, record: UptimeRecord, now_s: float, wall_ns: WallNs, max_events: int, max_sessions: int
) -> dict[str, Any]:
    """Return the last events and sessions, oldest first (wire.md §5)."""
    return {
        "node_id": node,
        "events": [_uptime_event(event, wall_ns) for event in record.events[-max_events:]],
        "stats": uptime_statistics(record, now_s, wall_ns),
        "recent_sessions": [_session(session, now_s, wall_ns) for session in record.sessions[-max_sessions:]],
    }


def _uptime_event(event: SimulatedUptimeEvent, wall_ns: WallNs) -> dict[str, Any]:
    body: dict[str, Any] = {
        "timestamp": _timestamp(event.at_s, wall_ns),
        "timestamp_unix": wall_ns(event.at_s) // NS,
        "type": event.type,
    }
    if event.reason:
        body["reason"] = event.reason
    if event.duration_s:
        body["duration_ms"] = _uptime_ms(event.duration_s)
    body["duration_str"] = _duration_text(event.duration_s or 0.0)
    body["state"] = event.state
    if event.term:
        body["term"] = event.term
    if event.leader_id:
        body["leader_id"] = event.leader_id
    return body


def _session(session: SessionRecord, now_s: float, wall_ns: WallNs) -> dict[str, Any]:
    body: dict[str, Any] = {
        "start_time": _timestamp(session.start_s, wall_ns),
        "start_time_unix": wall_ns(session.start_s) // NS,
    }
    if session.end_s is not None:
        body["end_time"] = _timestamp(session.end_s, wall_ns)
        body["end_time_unix"] = wall_ns(session.end_s) // NS
    duration_s = _session_s(session, now_s)
    body |= {"duration_ms": _uptime_ms(duration_s), "duration_str": _duration_text(duration_s)}
    if session.end_reason:
        body["end_reason"] = session.end_reason
    return body | {
        "leader_time_ms": _uptime_ms(session.leader_s),
        "leader_time_str": _duration_text(session.leader_s),
        "follower_time_ms": _uptime_ms(session.follower_s),
        "follower_time_str": _duration_text(session.follower_s),
        "candidate_time_ms": _uptime_ms(session.candidate_s),
        "candidate_time_str": _duration_text(session.candidate_s),
        "elections": session.elections,
        "terms_served": session.elections,
    }


def _session_s(session: SessionRecord, now_s: float) -> float:
    return (now_s if session.end_s is None else session.end_s) - session.start_s


def _uptime_percentage(record: UptimeRecord, now_s: float, window_s: float) -> float:
    """Return the uptime in the last `window_s`, 0 to 100. Time before the node was first tracked does not count."""
    since_s = max(record.first_tracked_s, now_s - window_s)
    if now_s <= since_s:
        return 100.0
    up_s = sum(
        max(0.0, (now_s if session.end_s is None else session.end_s) - max(since_s, session.start_s))
        for session in record.sessions
    )
    return min(100.0, 100.0 * up_s / (now_s - since_s))


def _timestamp(at_s: float, wall_ns: WallNs) -> str:
    return format_timestamp(wall_ns(at_s), 0)


def _uptime_ms(seconds: float) -> int:
    return int(seconds * 1e3)


def _duration_text(seconds: float) -> str:
    return format_duration_in_days(int(seconds * 1e9))
