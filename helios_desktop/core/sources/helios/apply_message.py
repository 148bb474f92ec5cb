"""Update a node's `MemberReport` from decoded gateway messages. `reader.py` filters out stale messages first."""

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.member_report import (
    KEPT_COUNTS,
    Capabilities,
    Contact,
    ListedMember,
    MemberReport,
    MemberStatus,
    RequestCounts,
    Role,
    Sourced,
    role_of,
    safe_name,
    with_status,
)
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Observation
from helios_protocol.messages import (
    MAX_METRICS,
    CustomMetrics,
    Latency,
    Metric,
    PeerLatency,
    Snapshot,
    StateChange,
    Stats,
    Status,
    Uptime,
)
from helios_protocol.timestamps import NS, EpochNs

_RPC_SENDERS: Final = frozenset({Role.LEADER, Role.CANDIDATE})
"""Roles that send RPCs to their peers and therefore have up-to-date peer data (wire.md §3.1)."""
_RPC_LATENCY_VALID_NS: Final = 3 * STATUS_PERIOD_NS
"""Maximum age of latency data that is broken down by RPC type.

A status message only has one aggregate over all RPC types, so the breakdown takes precedence until it expires.
"""
_MAX_ROLE: Final = 40  # characters, so that it fits on a card
_LATE_MS: Final = 250.0  # minimum round-trip time that counts as slow
_TIMED_OUT_NS: Final = 30 * NS
"""Threshold for guessing whether a failed request to a peer was refused or timed out.

The Go server takes two minutes to time out, so an error that appears much sooner suggests a refused connection. An
error within this time of the peer's last response or refusal counts as a refusal. A later error counts as a timeout.
"""
_HUNG_MS: Final = Capabilities().contact_timeout_ns / 1e6
"""Response time at which a peer is considered unreachable."""


def apply_status(
    report: MemberReport, status: Status, observation: Observation, times_ns: tuple[EpochNs, int], *, is_unled: bool
) -> MemberReport:
    """Apply a status message and return the updated report.

    Args:
        report: The node's current report.
        status: The decoded status.
        observation: The frame or response that contained the status.
        times_ns: The earliest possible creation time of the status (on the local clock), and the clock offset. The
            offset is the gateway's clock minus the local clock.
        is_unled: Whether an absent leader ID means that the node has no leader. Some servers never report the ID.
    """
    role = role_of(status.state)
    peers = status.peer_details
    after_ns, offset_ns = times_ns

    leader = None if role is Role.CANDIDATE else status.leader_id
    has_leader = None
    if leader is not None or role is Role.LEADER:
        has_leader = True
    elif role is Role.CANDIDATE or is_unled:
        has_leader = False

    member_status = MemberStatus(
        after_ns,
        observation.received_ns,
        role=role,
        term=status.term,
        leader=leader,
        has_leader=has_leader,
        commit_index=status.commit_index,
        applied_index=status.last_applied,
        log_end=None if status.indices is None else status.indices.last_log,
        match_indices={peer.id: peer.match_index for peer in peers if peer.match_index is not None},
    )

    by_peer = latency_by_peer(status)
    is_first = report.status is None
    report = _apply_go_fields(report, status, by_peer, observation)
    report = with_status(report, member_status, observation)
    report = _with_other_role(report, status.state)
    if by_peer:
        # The Go gateway has no statistics for a peer while its first request to that peer hangs.
        silent_peers = {peer.id: PeerLatency(peer.id, last_contact_unix=0) for peer in peers}
        report = apply_contacts(report, silent_peers | by_peer, observation, offset_ns)

    if status.peers is None:
        # Discard the previous list, which could resurrect a member that has since been removed.
        itself = Sourced((ListedMember(status.node_id),), observation) if is_first else None
        return replace(report, node=status.node_id, members=itself, hides_members=is_first or report.hides_members)

    peer_ids = status.peer_ids or ()
    # Some servers include the node itself in the list, but a node never replicates to itself.
    replicates_to_itself = status.node_id in by_peer or status.node_id in member_status.match_indices
    is_twice = peer_ids.count(status.node_id) > 1 or replicates_to_itself

    addresses = dict.fromkeys(peer_ids, "") | {peer.id: peer.address for peer in peers}
    addresses[status.node_id] = ""
    member_list = tuple(ListedMember(*member) for member in sorted(addresses.items()))
    members = report.members
    if members is None or members.value != member_list or members.observation.epoch != observation.epoch:
        members = Sourced(member_list, observation)
    return replace(report, node=status.node_id, members=members, lists_itself_twice=is_twice, hides_members=False)


def _with_other_role(report: MemberReport, state: str | None) -> MemberReport:
    other_role = ""
    if state and report.has_role(Role.UNKNOWN) and state.lower() != Role.UNKNOWN:
        other_role = safe_name(state)[:_MAX_ROLE]
    return report if other_role == report.other_role else replace(report, other_role=other_role)


def apply_contacts(
    report: MemberReport, peers: Mapping[str, PeerLatency], observation: Observation, offset_ns: int
) -> MemberReport:
    """Update each peer's last contact time and return the new report.

    `reachable: true` is ignored, because it remains set for minutes while packets are being dropped.

    Args:
        report: The node's current report. Its contacts are cleared unless the node is a leader or a candidate.
        peers: The node's latency measurements, keyed by peer ID.
        observation: The frame or response that contained `peers`.
        offset_ns: Clock offset (gateway minus local).
    """
    if report.role is None or report.role.value not in _RPC_SENDERS:
        return report if report.contacts is None else replace(report, contacts=None)

    contacts = {}
    old_contacts = {} if report.contacts is None else report.contacts.value
    by_rpc = _latency_by_rpc(report.latency, observation.received_ns)
    for name, peer in peers.items():
        last_s = peer.last_contact_unix
        before = old_contacts.get(name, Contact())
        contact = _with_errors(before, peer, report.role.at_ns, observation.received_ns)
        entries = peer.append_entries
        if entries is None and name in by_rpc:
            entries = by_rpc[name].append_entries
        counts = _with_counts(before.counts, peer, entries, observation.received_ns)

        if last_s is None:
            contacts[name] = replace(contact, counts=counts)
        elif last_s <= 0:
            contacts[name] = replace(contact, quiet_ns=0)
        else:
            last_ns = min(max(0, last_s * NS - offset_ns), observation.received_ns)
            contacts[name] = replace(contact, contact_ns=last_ns, quiet_ns=last_ns, counts=counts)
    return replace(report, contacts=Sourced(contacts, observation))


def _with_errors(before: Contact, peer: PeerLatency, role_ns: int, now_ns: int) -> Contact:
    # `reachable` stays false if a peer first refuses connections and then stops responding. Only a growing error count
    # shows that it is still refusing them.
    errors = peer.consecutive_errors or 0
    answered_ns = max(role_ns, before.contact_ns or 0, before.refused_ns or 0)
    is_refused = errors > before.errors and now_ns - answered_ns < _TIMED_OUT_NS
    refused_ns = now_ns if is_refused else before.refused_ns
    return Contact(is_failing=peer.reachable is False, errors=errors, refused_ns=refused_ns)


def _with_counts(
    history: tuple[RequestCounts, ...], peer: PeerLatency, entries: Stats | None, now_ns: int
) -> tuple[RequestCounts, ...]:
    # The Go gateway only counts errors in aggregate, not per RPC type (wire.md §3.5).
    stats = peer.aggregated
    if stats is None:
        return ()

    new = RequestCounts(
        at_ns=now_ns,
        answered=stats.count,
        failed=stats.error_count or 0,
        typical_ms=_typical_ms(entries or stats),
        fastest_ms=stats.min_value_ms,
    )

    last = history[-1] if history else None
    if last is None or new.answered < last.answered or new.failed < last.failed:
        return (new,)
    if now_ns - last.at_ns < NS // 2:
        return history

    # The Go gateway's minimum covers only the last 100 requests, and is 0 if there are none (wire.md §3.5).
    if last.fastest_ms:
        new = replace(new, fastest_ms=min(new.fastest_ms, last.fastest_ms))
    if now_ns - last.at_ns > _RPC_LATENCY_VALID_NS:
        return (new,)
    return (*history, new)[-KEPT_COUNTS:]


def _typical_ms(stats: Stats) -> float:
    """Estimate the peer's typical response time, or return 0 if it is unknown.

    The estimate is normally the median, or the mean if no median is reported.

    Requests that hung during an outage complete up to a minute after the peer recovers, and can distort both values. If
    p90 (or the maximum, without a p90) indicates hung requests (`_HUNG_MS`), the minimum is used instead. The minimum
    is only a lower bound, so it is returned only if it already counts as slow (`_LATE_MS`). Otherwise, the response
    time is unknown.
    """
    slow_request_ms = stats.max_value_ms if stats.p90_value_ms is None else stats.p90_value_ms
    if slow_request_ms >= _HUNG_MS:
        return stats.min_value_ms if stats.min_value_ms >= _LATE_MS else 0
    return stats.avg_value_ms if stats.p50_value_ms is None else stats.p50_value_ms


def apply_state_change(report: MemberReport, change: StateChange, observation: Observation) -> MemberReport:
    """Apply a pushed role and term change. Return the original report if nothing changed.

    Args:
        report: The node's current report.
        change: The decoded message. A term of 0 means unknown (wire.md §3).
        observation: The frame that contained the change.
    """
    role = role_of(change.new_state)
    is_same_role = report.has_role(role)
    # The Go gateway leaves the term at 0, which means that it is unknown (wire.md §3).
    has_term = change.term > 0
    is_new_term = has_term and change.term != report.latest_term
    if is_same_role and not is_new_term:
        return _with_other_role(report, change.new_state)

    if not has_term:
        term = None
    elif is_new_term:
        term = Sourced(change.term, observation)
    else:
        term = report.term
    report = replace(report, role=report.role if is_same_role else Sourced(role, observation), term=term, stopped=None)
    return _with_other_role(report, change.new_state)


def apply_metrics(report: MemberReport, metrics: CustomMetrics, observation: Observation) -> MemberReport:
    """Apply custom metrics and return the updated report.

    Args:
        report: The node's current report.
        metrics: A complete set replaces the known metrics. A partial set is merged into them, and omitted metrics keep
            their previous timestamp.
        observation: The frame or response that contained the metrics.
    """
    old = report.metrics
    if old is None or metrics.is_complete:
        return replace(report, metrics=Sourced(metrics, observation), lacking_metrics_ns={})

    new = metrics.metrics
    removed_names = set(metrics.removed)
    entries = []
    for name, metric in (old.value.metrics | new).items():
        name_without_labels = name.partition("{")[0]
        if name in new or removed_names.isdisjoint((name, name_without_labels)):
            entries.append((name, metric))
    metrics = CustomMetrics(dict(entries[-MAX_METRICS:]))  # bound memory use if the names keep changing

    earlier_ns = report.lacking_metrics_ns
    lacking_ns = {name: earlier_ns.get(name, old.at_ns) for name in metrics.metrics if name not in new}
    return replace(report, metrics=Sourced(metrics, observation), lacking_metrics_ns=lacking_ns)


def apply_means(report: MemberReport, metrics: dict[str, Metric]) -> MemberReport:
    """Return a copy of the report with the mean of each histogram or summary metric's latest samples.

    A mean depends on how the metric has changed since the previous message. Call this before `apply_metrics`, which
    overwrites the previous values. If no mean can be computed, the report is returned unchanged.

    Args:
        report: The node's current report, which holds the previous values.
        metrics: The newly received metrics, keyed by name.
    """
    old_metrics = {} if report.metrics is None else report.metrics.value.metrics
    all_means = {name: metric.mean(old_metrics.get(name)) for name, metric in metrics.items()}
    means = {name: mean for name, mean in all_means.items() if mean is not None}
    return replace(report, means=means) if means else report


def _apply_go_fields(
    report: MemberReport, status: Status, by_peer: dict[str, PeerLatency], observation: Observation
) -> MemberReport:
    """Apply the peer latency, uptime, snapshot and custom metrics that the Go gateway adds to a status.

    `by_peer` is the latency already extracted from the status, keyed by peer ID. If the status has none of these
    fields, the original report is returned.
    """
    latency = report.latency
    if by_peer:
        last = report.status
        is_mix = last is not None and latency is not None and latency.observation is last.observation
        if is_mix or not _latency_by_rpc(latency, observation.received_ns):
            latency = Sourced(Latency(peers=by_peer), observation)

    uptime = report.uptime
    if status.uptime_stats is not None or status.uptime is not None:
        sessions = None if status.uptime_stats is None else status.uptime_stats.total_sessions
        uptime = Sourced(Uptime(status.uptime or "", sessions, statistics=status.uptime_stats), observation)

    snapshot = report.snapshot
    if status.snapshot is not None:
        # After a reconnect, the known snapshot may have been on a disk that was since wiped.
        if status.snapshot.has_snapshot or snapshot is None or snapshot.observation.epoch != observation.epoch:
            latest = status.snapshot.latest()
            if snapshot is not None and snapshot.value.index == latest.index and latest.duration_ms is None:
                latest = replace(latest, duration_ms=snapshot.value.duration_ms)  # only the REST response has it
            snapshot = Sourced(latest, observation)
    elif status.snapshot_last is not None and status.snapshot_last > 0:
        old_index = None if snapshot is None else snapshot.value.index
        if status.snapshot_last != old_index:
            snapshot = Sourced(Snapshot(status.snapshot_last), observation)

    table = status.custom_metrics
    if table is not None:
        metrics = CustomMetrics(table.metrics, is_complete=len(table.metrics) == table.total_metrics)
        report = apply_metrics(report, metrics, observation)

    if not by_peer and uptime is report.uptime and snapshot is report.snapshot:
        return report
    return replace(report, latency=latency, uptime=uptime, snapshot=snapshot)


def latency_by_peer(status: Status) -> dict[str, PeerLatency]:
    """Extract per-peer latency from a status, in the format used by `latency` messages."""
    by_peer = {}
    for peer in status.peers or ():
        if isinstance(peer, str) or peer.latency is None:
            continue

        latency = peer.latency
        stats = Stats(
            count=latency.sample_count or 0,
            avg_value_ms=latency.avg_latency_ms or 0.0,
            min_value_ms=latency.min_latency_ms or 0.0,
            max_value_ms=latency.max_latency_ms or 0.0,
            p50_value_ms=latency.p50_latency_ms,
            p90_value_ms=latency.p90_latency_ms,
            p99_value_ms=latency.p99_latency_ms,
            last_value_ms=latency.last_latency_ms,
            error_count=latency.error_count,
        )
        by_peer[peer.id] = PeerLatency(
            peer_id=peer.id,
            address=peer.address,
            aggregated=stats,
            last_contact_unix=latency.last_contact_unix,
            reachable=latency.reachable,
            consecutive_errors=latency.consecutive_errors,
            connection_healthy=latency.connection_healthy,
        )
    return by_peer


def _latency_by_rpc(latency: Sourced[Latency] | None, now_ns: int) -> dict[str, PeerLatency]:
    """Return the latency data that is broken down by RPC type, keyed by peer ID.

    This data is more precise than the aggregate in a status. Peers without AppendEntries statistics are omitted. The
    result is empty if `latency` is missing or older than `_RPC_LATENCY_VALID_NS`.
    """
    if latency is None or now_ns - latency.observation.received_ns > _RPC_LATENCY_VALID_NS:
        return {}
    peers = latency.value.peers or {}
    return {name: peer for name, peer in peers.items() if peer.append_entries is not None}
