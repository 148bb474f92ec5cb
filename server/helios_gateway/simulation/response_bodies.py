"""Build WebSocket message and REST response bodies from simulated node state (wire.md §3 and §5).

A Go gateway statistic is included only if the protocol docs describe it or our client reads it.
Durations are in simulated time; timestamps are converted to wall-clock time.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from helios_gateway.simulation.engine.history import rpc_record
from helios_gateway.simulation.engine.reports import (
    MetricView,
    NodeView,
    PeerRecord,
    PeerView,
    RpcRecord,
    SnapshotRecord,
    UptimeRecord,
)
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import (
    Latency,
    Metric,
    MetricsTable,
    PeerLatency,
    SnapshotStatistics,
    Stats,
    Status,
    StatusIndices,
    StatusLeader,
    StatusNode,
    StatusPeer,
    StatusPeerLatency,
    Uptime,
    UptimeEvent,
    UptimeHistory,
    UptimeStatistics,
)
from helios_protocol.timestamps import (
    NS,
    ZERO_TIME_S,
    EpochNs,
    format_duration,
    format_timestamp,
)

HEALTHY_FOR_S: Final = 30.0
"""Time for which a peer is considered healthy after its last reply (wire.md §3.1)."""

WallNs = Callable[[float], EpochNs]
"""Function that converts simulated seconds to wall-clock time."""


def admin_body(call: RestCall, view: NodeView, now_s: float, wall_ns: WallNs) -> Any:
    """Return a node's response to a REST call, in the format of the Go gateway (wire.md §3.1, §3.5 and §5)."""
    match call:
        case RestCall.STATUS:
            return _rest_status(view, now_s, wall_ns)
        case RestCall.LATENCY:
            return _rest_latency(view, now_s, wall_ns)
        case RestCall.UPTIME:
            return uptime_statistics(view.uptime, now_s)
        case RestCall.UPTIME_HISTORY:
            return uptime_history(view.id, view.uptime, now_s, wall_ns)
        case RestCall.SNAPSHOT:
            return snapshot_statistics(view.snapshots, now_s)
        case RestCall.METRICS:
            return metrics_table(view.metrics)


# Status


def status(view: NodeView) -> Status:
    """Return the body of a `status` message in the documented format."""
    return Status(
        node_id=view.id,
        state=view.role,
        term=view.term,
        commit_index=view.commit_index,
        last_applied=view.last_applied,
        leader=view.leader,
        peers=tuple(peer.id for peer in view.peers),
    )


def _rest_status(view: NodeView, now_s: float, wall_ns: WallNs) -> dict[str, Any]:
    """Return the status in the Go gateway's nested format.

    Unlike the Go gateway, this includes the leader's ID even if the node is a follower.
    """
    addresses = {view.id: view.address} | {peer.id: peer.address for peer in view.peers}
    return {
        "node": StatusNode(view.id, view.role, view.term),
        "leader": StatusLeader(view.leader, addresses.get(view.leader, ""), view.role == "Leader"),
        "indices": StatusIndices(view.last_log_index, view.last_log_term, view.commit_index, view.last_applied),
        "peers": [_status_peer(peer, view.latency.get(peer.id), now_s, wall_ns) for peer in view.peers],
        "uptime": uptime(view.uptime, now_s).current_uptime,
        "uptime_stats": uptime_statistics(view.uptime, now_s),
        "snapshot": replace(snapshot_statistics(view.snapshots, now_s), last_creation_time_ms=None),
        "custom_metrics": metrics_table(view.metrics),
    }


def _status_peer(peer: PeerView, record: PeerRecord | None, now_s: float, wall_ns: WallNs) -> StatusPeer:
    return StatusPeer(
        id=peer.id,
        address=peer.address,
        match_index=peer.match_index or None,
        next_index=peer.next_index or None,
        latency=None if record is None else _status_peer_latency(record, now_s, wall_ns),
    )


def _status_peer_latency(record: PeerRecord, now_s: float, wall_ns: WallNs) -> StatusPeerLatency:
    stats = full_stats(record.aggregated)
    contact_s = record.last_contact_s
    return StatusPeerLatency(
        avg_latency_ms=stats.avg_value_ms,
        min_latency_ms=stats.min_value_ms,
        max_latency_ms=stats.max_value_ms,
        p50_latency_ms=stats.p50_value_ms,
        p90_latency_ms=stats.p90_value_ms,
        p99_latency_ms=stats.p99_value_ms,
        last_latency_ms=stats.last_value_ms,
        sample_count=stats.count,
        error_count=record.aggregated.error_count,
        error_rate=error_rate(record.aggregated),
        last_contact_unix=ZERO_TIME_S if contact_s is None else wall_ns(contact_s) // NS,
        reachable=record.reachable,
        connection_healthy=is_healthy(record, now_s),
        consecutive_errors=record.consecutive_errors,
    )


# Latency


def latency(view: NodeView, now_s: float, wall_ns: WallNs) -> Latency | None:
    """Return the `latency` message body, or None if no RPC has been answered since the node started.

    Args:
        view: The node's state.
        now_s: The current time, in simulated seconds.
        wall_ns: Converts simulated seconds to wall-clock time.
    """
    aggregated = latency_by_rpc(view.latency.values())
    return Latency(aggregated=aggregated, peers=peer_table(view, now_s, wall_ns)) if aggregated else None


def _rest_latency(view: NodeView, now_s: float, wall_ns: WallNs) -> dict[str, Any]:
    healthy = sum(is_healthy(record, now_s) for record in view.latency.values())
    total = len(view.latency)
    return {
        "aggregated": full_stats(combined(record.aggregated for record in view.latency.values())),
        "health_summary": {"healthy": healthy, "total": total, "unhealthy": total - healthy},
        "peers": peer_table(view, now_s, wall_ns),
    }


def latency_by_rpc(peers: Iterable[PeerRecord]) -> dict[str, Stats]:
    """Combine the peers' latency statistics into one entry per RPC type.

    Each entry includes percentiles. RPC types without samples are omitted.
    """
    records = tuple(peers)
    by_rpc = {
        "append_entries": [peer.append_entries for peer in records],
        "request_vote": [peer.request_vote for peer in records],
        "install_snapshot": [peer.install_snapshot for peer in records],
    }
    return {
        rpc: _short_stats(combined(rpc_records))
        for rpc, rpc_records in by_rpc.items()
        if any(record.count for record in rpc_records)
    }


def combined(records: Iterable[RpcRecord]) -> RpcRecord:
    """Merge several records, pooling their recent samples."""
    records = tuple(records)
    recent_ms = [duration_ms for record in records for duration_ms in record.recent_ms]
    return rpc_record(sum(record.count for record in records), sum(record.error_count for record in records), recent_ms)


def error_rate(record: RpcRecord) -> float:
    """Return the fraction of requests that timed out, from 0 to 1."""
    requests = record.count + record.error_count
    return record.error_count / requests if requests else 0.0


def peer_table(view: NodeView, now_s: float, wall_ns: WallNs) -> dict[str, PeerLatency]:
    """Return the latency to each peer, keyed by peer ID.

    Args:
        view: The state of the node that has measured the latency.
        now_s: The current time, in simulated seconds.
        wall_ns: Converts simulated seconds to wall-clock time.
    """
    return {peer: peer_latency(peer, record, now_s, wall_ns) for peer, record in view.latency.items()}


def peer_latency(peer: str, record: PeerRecord, now_s: float, wall_ns: WallNs) -> PeerLatency:
    """Return the latency to one peer.

    Args:
        peer: The peer ID.
        record: The node's measurements for this peer.
        now_s: The current time, in simulated seconds.
        wall_ns: Converts simulated seconds to wall-clock time.
    """
    contact_s = record.last_contact_s
    return PeerLatency(
        peer_id=peer,
        address=record.address,
        append_entries=full_stats(record.append_entries),
        request_vote=full_stats(record.request_vote),
        install_snapshot=full_stats(record.install_snapshot),
        aggregated=full_stats(record.aggregated),
        last_contact_unix=ZERO_TIME_S if contact_s is None else wall_ns(contact_s) // NS,
        reachable=record.reachable,
        consecutive_errors=record.consecutive_errors,
        connection_healthy=is_healthy(record, now_s),
    )


def is_healthy(record: PeerRecord, now_s: float) -> bool:
    """Return whether the peer is reachable and has replied in the last `HEALTHY_FOR_S` seconds.

    `now_s` is the current time, in simulated seconds.
    """
    contact_s = record.last_contact_s
    return record.reachable and contact_s is not None and now_s - contact_s < HEALTHY_FOR_S


def full_stats(record: RpcRecord) -> Stats:
    """Return the statistics in the Go gateway's format (wire.md §3.5)."""
    return Stats(
        count=record.count,
        last_value_ms=_ms(record.last_ms),
        min_value_ms=_ms(record.min_ms),
        max_value_ms=_ms(record.max_ms),
        avg_value_ms=_ms(record.avg_ms),
        p50_value_ms=_ms(record.p50_ms),
        p90_value_ms=_ms(record.p90_ms),
        p99_value_ms=_ms(record.p99_ms),
        error_count=record.error_count,
    )


def _short_stats(record: RpcRecord) -> Stats:
    return replace(full_stats(record), last_value_ms=None, error_count=None)


def _ms(value: float) -> float:
    # Round to nanoseconds, like Go durations.
    return round(value, 6)


# Custom metrics


def changed_metrics(metrics: Mapping[str, MetricView]) -> dict[str, Metric]:
    """Build a `custom_metrics` message body, omitting labels. Pass only the changed metrics."""
    return {
        name: Metric(metric.type, _number(metric.value), metric.help, observations=metric.observations)
        for name, metric in metrics.items()
    }


def metrics_table(metrics: Mapping[str, MetricView]) -> MetricsTable:
    """Build a REST response body with each metric's type, value, help text and labels."""
    table = {
        name: Metric(metric.type, _number(metric.value), metric.help, labels=metric.labels)
        for name, metric in metrics.items()
    }
    return MetricsTable(table, len(table))


def _number(value: float) -> int | float:
    # The Helios protocol uses integers for counters.
    return int(value) if float(value).is_integer() else value


# Snapshots


def snapshot_statistics(snapshots: Sequence[SnapshotRecord], now_s: float) -> SnapshotStatistics:
    """Return the index, term, size, age and write duration of a node's latest snapshot.

    Args:
        snapshots: The node's snapshots, oldest first. If empty, the result only says that there is no snapshot.
        now_s: The current time, in simulated seconds.
    """
    if not snapshots:
        return SnapshotStatistics(has_snapshot=False)
    latest = snapshots[-1]
    return SnapshotStatistics(
        has_snapshot=True,
        latest_snapshot_index=latest.index,
        latest_snapshot_term=latest.term,
        latest_snapshot_size=latest.size_bytes,
        latest_snapshot_age_ms=int((now_s - latest.created_s) * 1e3),
        last_creation_time_ms=None if latest.creation_ms is None else round(latest.creation_ms),
    )


# Uptime


def uptime(record: UptimeRecord, now_s: float) -> Uptime:
    """Return the `uptime` message body at the simulated time `now_s`."""
    current_s, total_s = _uptimes_s(record, now_s)
    return Uptime(_go_duration(current_s), len(record.sessions), _go_duration(total_s))


def uptime_statistics(record: UptimeRecord, now_s: float) -> UptimeStatistics:
    """Return a node's current uptime, total uptime, restart count and crash count at the simulated time `now_s`."""
    current_s, total_s = _uptimes_s(record, now_s)
    return UptimeStatistics(
        current_uptime_ms=int(current_s * 1e3),
        total_sessions=len(record.sessions),
        total_uptime_ms=int(total_s * 1e3),
        total_restarts=len(record.sessions) - 1,
        total_crashes=sum(session.end_reason == "crash" for session in record.sessions),
    )


def uptime_history(node: str, record: UptimeRecord, now_s: float, wall_ns: WallNs) -> UptimeHistory:
    """Return a node's recent uptime events, oldest first, and its uptime statistics (wire.md §5).

    Args:
        node: The node's name.
        record: The runs and events of the node's process.
        now_s: The current time, in simulated seconds.
        wall_ns: Converts simulated seconds to wall-clock time.
    """
    events = tuple(
        UptimeEvent(
            event.type, format_timestamp(wall_ns(event.at_s), 0), reason=event.reason or None, term=event.term or None
        )
        for event in record.events
    )
    return UptimeHistory(node, events, uptime_statistics(record, now_s))


def _uptimes_s(record: UptimeRecord, now_s: float) -> tuple[float, float]:
    """Return the current uptime (0 if stopped) and the total uptime across all runs."""
    current_s = sum(now_s - session.start_s for session in record.sessions if session.end_s is None)
    ended_s = sum(session.end_s - session.start_s for session in record.sessions if session.end_s is not None)
    return current_s, ended_s + current_s


def _go_duration(seconds: float) -> str:
    """Format seconds as a Go duration string, rounded to milliseconds."""
    return format_duration(round(seconds * 1e3) * 1_000_000)
