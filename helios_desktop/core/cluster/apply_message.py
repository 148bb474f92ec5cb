"""The stages of the fold that apply a message to the state of the observer that received it.

`is_stale` rejects a message that is older than what is known, `count_message` counts it, and `apply_message` applies it
to the report of the observed node.

One connection keeps the order of its frames, but a gateway writes to it from several goroutines (wire.md §2,
"Ordering"), so one status can overtake another. Only the demo gateway numbers its messages. For others the server's
clock and the uptime of the node show the order.
"""

from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any, Final, TypeVar

from msgspec.structs import replace

from helios_desktop.core.cluster.state import (
    MAX_MESSAGE_TYPES,
    MessageCounters,
    NodeReport,
    ObserverState,
    Role,
    Sourced,
)
from helios_desktop.core.model.messages import (
    MAX_METRICS,
    Certificate,
    CustomMetrics,
    DataHash,
    DecodedFrame,
    Latency,
    Malformed,
    PeerChange,
    PeerLatency,
    PolledBody,
    Pong,
    ServerError,
    Snapshot,
    StateChange,
    Stats,
    Status,
    StorageReport,
    Unknown,
    Uptime,
    UptimeHistory,
)
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Observation, Phase
from helios_desktop.core.model.timestamps import NS, parse_duration, parse_timestamp
from helios_desktop.core.model.topics import TOPICS_BY_TYPE, Topic

T = TypeVar("T")

_KEPT_DATA_HASHES: Final = 16
"""Hashes that are kept per member. A confirmed difference must outlast later comparisons that have no result."""
PUSHED: Final[frozenset[type]] = frozenset({StateChange, PeerChange, Snapshot, CustomMetrics})
"""Bodies that report a change, and would report it twice if they arrived twice."""
ORDERED: Final[frozenset[type]] = frozenset({Status, StateChange})
"""Bodies that a gateway sends in the order in which things happened."""
MAX_REMEMBERED_PUSHES: Final = 32
MAX_DELAY_NS: Final = 30 * NS
"""If a server's clock went back by more than this, it was corrected: no message is delayed that long."""
OTHER_TYPES: Final = "other"
_ROLES: Final = {str(role): role for role in (Role.LEADER, Role.FOLLOWER, Role.CANDIDATE, Role.LEARNER)}
_RPC_LATENCY_VALID_NS: Final = 3 * STATUS_PERIOD_NS
"""How long latency that was measured per kind of RPC is preferred to the mix of all kinds in a status."""
KEPT_STORAGE_NS: Final = 30 * NS
"""How long reports about the disk are kept. The disk counts as healthy again after this long without slow writes."""
_MAX_STORAGE_REPORTS: Final = 16
GROWTH_PERIOD_NS: Final = 60 * NS
_MAX_GROWTH_SAMPLES: Final = 60
NODE_IS_DOWN: Final = "failed to retrieve cluster status"
"""The `error` message that a gateway sends instead of a status while its node is stopped (guide, "Error")."""


# --- Reject what is stale ---------------------------------------------------------------------------------------------


def is_stale(observer: ObserverState, message: DecodedFrame, observation: Observation) -> bool:
    """Return whether a status or a role change is older than the last status on the same connection.

    After a reconnect nothing is stale: another process may answer there, with another clock.
    """
    body, last = message.body, observer.report.status
    if type(body) not in ORDERED or last is None or last.observation.epoch != observation.epoch:
        return False
    if message.seq is not None and observer.seq is not None and message.boot == observer.boot:
        return message.seq < observer.seq
    before, after = observer.report.status_timestamp, message.timestamp
    # Up to the second, timestamps in UTC sort like the times.
    if after == before or (after[:19] > before[:19] and after[-1:] == before[-1:] == "Z"):
        return False
    sent_before_ns, sent_ns = parse_timestamp(before), parse_timestamp(after)
    if sent_before_ns is None or sent_ns is None or sent_ns >= sent_before_ns:
        return False
    if isinstance(body, Status):
        # If the server's clock was set back, the uptime still rose.
        uptime_before_ns, uptime_after_ns = uptime_ns(last.value), uptime_ns(body)
        if uptime_before_ns is not None and uptime_after_ns is not None:
            return uptime_after_ns <= uptime_before_ns
    # A message that was overtaken arrives right behind the other one.
    is_right_behind = observation.received_ns - last.at_ns <= observer.status_period_ns // 2
    return sent_before_ns - sent_ns <= MAX_DELAY_NS and is_right_behind


def is_stale_response(observer: ObserverState, body: object, observation: Observation) -> bool:
    """Return whether a status from REST is older than the last one on the connection that is still open.

    Without a connection a lower uptime means a restart, because responses arrive one at a time.
    """
    last = observer.report.status
    if not isinstance(body, Status) or last is None or observer.phase is not Phase.LIVE:
        return False
    if last.observation.epoch != observation.epoch:
        return False
    before_ns, after_ns = uptime_ns(last.value), uptime_ns(body)
    return before_ns is not None and after_ns is not None and after_ns < before_ns


def uptime_ns(status: Status) -> int | None:
    """Return how long the node's process has been running; None if the status does not contain it."""
    if status.uptime_stats is not None:
        return status.uptime_stats.current_uptime_ms * 1_000_000
    return parse_duration(status.uptime) if status.uptime else None


# --- Count ------------------------------------------------------------------------------------------------------------


def count_message(
    observer: ObserverState, message: DecodedFrame, observation: Observation, *, is_stale: bool, is_after_loss: bool
) -> ObserverState:
    """Count a message, track the sequence numbers of the demo gateway, and measure the round trip of a pong."""
    now_ns = observation.received_ns
    body_type = type(message.body)
    topics = observer.topics
    topic = TOPICS_BY_TYPE.get(message.type)
    if topic is not None:
        known = topics[topic]
        # A message that was sent before its topic was turned off confirms nothing.
        seen = replace(known, is_confirmed=known.requested, count=known.count + 1, last_seen_ns=now_ns)
        topics = {**topics, topic: seen}
    counters = _count_by_type(observer, message, observation, is_stale=is_stale)
    if message.boot is not None and observer.boot is not None and message.boot != observer.boot:
        # The gateway restarted. Its old measurements must not be mixed with the new ones.
        report = replace(observer.report, latency=None, uptime=None, snapshot=None, metrics=None, peer_latency=None)
        observer = replace(observer, report=report)
    if body_type is Pong and observer.ping_ns is not None:
        server_ns = parse_timestamp(message.timestamp)
        observer = replace(
            observer,
            ping_ns=None,
            rtt_ns=max(0, now_ns - observer.ping_ns),
            clock_offset_ns=None if server_ns is None else server_ns - (observer.ping_ns + now_ns) // 2,
            is_catching_up=False,
        )
    recent_pushes = observer.recent_pushes
    # Without a fraction of a second, two different changes can have the same text.
    if body_type in PUSHED and message.seq is None and "." in message.timestamp:
        recent_pushes = (*recent_pushes[-MAX_REMEMBERED_PUSHES + 1 :], observation.text)
    return replace(
        observer,
        epoch=observation.epoch,
        last_ns=now_ns,
        messages=observer.messages + 1,
        malformed=observer.malformed + (body_type is Malformed),
        lost=observer.lost + is_after_loss,
        boot=message.boot if message.boot is not None else observer.boot,
        seq=message.seq if message.seq is not None else observer.seq,
        topics=topics,
        counters=counters,
        # A frame without a type is not a message, so it says nothing about the gateway.
        is_simulated=message.simulated if message.type else observer.is_simulated,
        recent_pushes=recent_pushes,
    )


def _count_by_type(
    observer: ObserverState, message: DecodedFrame, observation: Observation, *, is_stale: bool
) -> MessageCounters:
    known, body_type = observer.counters, type(message.body)
    by_type = dict(known.by_type)
    name = "malformed" if body_type is Malformed else message.type
    if name not in by_type and len(by_type) >= MAX_MESSAGE_TYPES:
        name = OTHER_TYPES  # a hostile server could invent a new type for each message
    by_type[name] = by_type.get(name, 0) + 1
    missed, last = 0, observer.report.status
    if body_type is Status and observer.is_go_gateway and last is not None and observer.phase is Phase.LIVE:
        # The Go gateway does not number its messages, but it sends a status in each period.
        topic, last_ns = observer.topics[Topic.STATUS], last.observation.received_ns
        is_requested = topic.requested and (topic.requested_ns or 0) <= last_ns
        if is_requested and last.observation.epoch == observation.epoch:
            missed = max(0, round((observation.received_ns - last_ns) / observer.status_period_ns) - 1)
    return replace(
        known,
        by_type=by_type,
        unknown=known.unknown + (body_type is Unknown),
        partly_parsed=known.partly_parsed + bool(message.unread),
        out_of_order=known.out_of_order + is_stale,
        missed_statuses=known.missed_statuses + missed,
        pushed=known.pushed + (body_type in PUSHED),
    )


def count_response(
    observer: ObserverState, *, is_error: bool = False, is_stale: bool = False, is_partly_parsed: bool = False
) -> ObserverState:
    """Count a REST response."""
    known = observer.counters
    counters = replace(
        known,
        rest_responses=known.rest_responses + 1,
        rest_failures=known.rest_failures + is_error,
        out_of_order=known.out_of_order + is_stale,
        partly_parsed=known.partly_parsed + is_partly_parsed,
    )
    return replace(observer, counters=counters)


def count_polled_response(
    observer: ObserverState, body: PolledBody | None, observation: Observation, context: str
) -> ObserverState:
    """Count a response of a source that is polled. Its statuses count as those of a subscription, with a period."""
    topics, now_ns = observer.topics, observation.received_ns
    if type(body) is Status:
        known = topics[Topic.STATUS]
        status = replace(known, is_confirmed=True, count=known.count + 1, last_seen_ns=now_ns)
        topics = {**topics, Topic.STATUS: status}
    return replace(
        count_response(observer),
        epoch=observation.epoch,
        messages=observer.messages + 1,
        malformed=observer.malformed + (type(body) is Malformed),
        last_ns=now_ns,
        topics=topics,
        context=context,
    )


def identified_members(observers: Iterable[ObserverState], status: Status) -> dict[str, ObserverState]:
    """Return the observers of members that have never responded, but whose address is in the status of another one."""
    unknown = {one.name: one for one in observers if one.is_member and one.node is None}
    if not unknown:
        return {}
    peers = {peer.address: peer.id for peer in status.peer_details}
    return {name: replace(one, node=peers[name]) for name, one in unknown.items() if name in peers}


# --- Apply to the report of the node ----------------------------------------------------------------------------------


def apply_message(
    observer: ObserverState, body: PolledBody, observation: Observation, timestamp: str = ""
) -> ObserverState:
    """Return the observer with what `body` reports about its node; the same object if that is nothing.

    timestamp: the server's own timestamp of the message, "" for a REST response
    """
    if type(body) is Status:
        return _apply_status(observer, body, observation, timestamp)
    apply = _APPLY.get(type(body))
    if apply is None:
        return observer
    report = apply(observer.report, body, observation)
    if report.peer_latency is not observer.report.peer_latency:
        report = replace(report, latency_timestamp=timestamp)
    return observer if report is observer.report else replace(observer, report=report)


def role_of(state: str | None) -> Role:
    """Return the role with this name on the wire, in any case (wire.md §6)."""
    return (None if state is None else _ROLES.get(state.lower())) or Role.UNKNOWN


def _apply_latency(report: NodeReport, latency: Latency, observation: Observation) -> NodeReport:
    peer_latency = report.peer_latency
    # The status of a Go gateway has it too, with the role and the time that it belongs to. A response has neither.
    if latency.peers is not None and (report.status is None or not _latency_by_peer(report.status.value)):
        peer_latency = Sourced(latency.peers, observation)
    return replace(report, latency=Sourced(latency, observation), peer_latency=peer_latency)


def _apply_uptime(report: NodeReport, uptime: Uptime, observation: Observation) -> NodeReport:
    return replace(report, uptime=Sourced(uptime, observation))


def _apply_uptime_history(report: NodeReport, history: UptimeHistory, observation: Observation) -> NodeReport:
    return replace(report, uptime_history=Sourced(history, observation))


def _apply_snapshot(report: NodeReport, snapshot: Snapshot, observation: Observation) -> NodeReport:
    return replace(report, snapshot=Sourced(snapshot, observation))


def _apply_metrics(report: NodeReport, metrics: CustomMetrics, observation: Observation) -> NodeReport:
    if report.metrics is not None and not metrics.is_complete:
        merged = {**report.metrics.value.metrics, **metrics.metrics}
        # New names in each message must not fill the memory.
        metrics = CustomMetrics(merged if len(merged) <= MAX_METRICS else dict(islice(merged.items(), MAX_METRICS)))
    return replace(report, metrics=Sourced(metrics, observation))


def _apply_state_change(report: NodeReport, change: StateChange, observation: Observation) -> NodeReport:
    # The Go gateway leaves the term at 0, which means that it is unknown (wire.md §3).
    term = change.term if change.term > 0 else report.term
    role = role_of(change.new_state)
    if report.has_role(role) and report.term == term:
        return report
    return replace(report, role=Sourced(role, observation), term=term)


def _apply_error(report: NodeReport, error: ServerError, observation: Observation) -> NodeReport:
    if error.error.strip().lower() != NODE_IS_DOWN or report.has_role(Role.UNREACHABLE):
        return report
    # The next report comes from another process of the node.
    return replace(
        report,
        role=Sourced(Role.UNREACHABLE, observation),
        max_commit_index=None,
        term_before_restart=report.term,
    )


def _apply_storage(report: NodeReport, storage: StorageReport, observation: Observation) -> NodeReport:
    growth, now_ns = report.growth, observation.received_ns
    recent = [known for known in report.storage if now_ns - known.at_ns <= KEPT_STORAGE_NS]
    if storage.used_bytes is not None and (not growth or now_ns - growth[-1][0] >= GROWTH_PERIOD_NS):
        growth = (*growth[-_MAX_GROWTH_SAMPLES + 1 :], (now_ns, storage.used_bytes))
    return replace(report, storage=(*recent[-_MAX_STORAGE_REPORTS + 1 :], Sourced(storage, observation)), growth=growth)


def _apply_certificate(report: NodeReport, certificate: Certificate, observation: Observation) -> NodeReport:
    return replace(report, certificate=Sourced(certificate, observation))


def _apply_data_hash(report: NodeReport, data_hash: DataHash, observation: Observation) -> NodeReport:
    return replace(report, data_hashes=(*report.data_hashes, Sourced(data_hash, observation))[-_KEPT_DATA_HASHES:])


_APPLY: Final[dict[type, Callable[[NodeReport, Any, Observation], NodeReport]]] = {
    Latency: _apply_latency,
    Uptime: _apply_uptime,
    UptimeHistory: _apply_uptime_history,
    Snapshot: _apply_snapshot,
    CustomMetrics: _apply_metrics,
    StateChange: _apply_state_change,
    ServerError: _apply_error,
    StorageReport: _apply_storage,
    Certificate: _apply_certificate,
    DataHash: _apply_data_hash,
}


def _apply_status(observer: ObserverState, status: Status, observation: Observation, timestamp: str) -> ObserverState:
    is_other_node = observer.node is not None and observer.node != status.node_id
    before = NodeReport() if is_other_node else observer.report
    role, known_role = role_of(status.state), before.role
    max_commit_index, index = before.max_commit_index, status.commit_index
    # A restarted process begins below the commit index that it had before (Raft paper, figure 2).
    if index is not None and (
        max_commit_index is None or index >= max_commit_index.value or _may_have_restarted(before, status, observation)
    ):
        max_commit_index = Sourced(index, observation)
    pending_since_ns = None
    if are_entries_pending(status):
        pending_since_ns = observation.received_ns if before.pending_since_ns is None else before.pending_since_ns
    # A lower term from the same process only means that messages overtook each other.
    term_before_restart = before.term_before_restart
    if status.term is not None and term_before_restart is not None:
        term_before_restart = term_before_restart if status.term < term_before_restart else None
    elif status.term is not None and status.term < (before.term or 0):
        term_before_restart = before.term if _may_have_restarted(before, status, observation) else None
    report = _apply_go_parts(before, status, observation)
    report = replace(
        report,
        status=Sourced(status, observation),
        # An unchanged role keeps the observation that reported it first, so that its age is right.
        role=known_role if known_role is not None and known_role.value is role else Sourced(role, observation),
        term=status.term if status.term is not None else before.term,
        status_timestamp=timestamp or before.status_timestamp,
        latency_timestamp=before.latency_timestamp if report.peer_latency is before.peer_latency else timestamp,
        max_commit_index=max_commit_index,
        pending_since_ns=pending_since_ns,
        term_before_restart=term_before_restart,
        term_source=_first_source(before.term_source, status.term, observation),
        members=_first_source(before.members, members_of(status), observation),
    )
    is_late = observation.received_ns - (observer.last_status_ns or 0) > observer.valid_ns
    return replace(
        observer,
        node=status.node_id,
        report=report,
        last_status_ns=observation.received_ns,
        steady_ns=observation.received_ns if is_late else observer.steady_ns,
        is_stale=False,
        is_silent=False,
        is_go_gateway=status.node is not None,
        raft_disabled=None,
    )


def _apply_go_parts(report: NodeReport, status: Status, observation: Observation) -> NodeReport:
    """Apply the parts that only the Go gateway puts into a status; return the same object if there are none."""
    latency, peer_latency, uptime, snapshot = report.latency, report.peer_latency, report.uptime, report.snapshot
    by_peer = _latency_by_peer(status)
    if by_peer:
        peer_latency = Sourced(by_peer, observation)
        last = report.status
        is_mix = last is not None and latency is not None and latency.observation is last.observation
        if is_mix or not _has_latency_by_rpc(latency, observation.received_ns):
            latency = Sourced(Latency(peers=by_peer), observation)
    if status.uptime_stats is not None or status.uptime is not None:
        sessions = None if status.uptime_stats is None else status.uptime_stats.total_sessions
        uptime = Sourced(Uptime(status.uptime or "", sessions, statistics=status.uptime_stats), observation)
    if status.snapshot is not None:
        if status.snapshot.has_snapshot:
            snapshot = Sourced(status.snapshot.latest(), observation)
    elif (status.snapshot_last or 0) > 0 and (snapshot is None or snapshot.value.index != status.snapshot_last):
        snapshot = Sourced(Snapshot(status.snapshot_last), observation)
    table = status.custom_metrics
    if table is not None:
        metrics = CustomMetrics(table.metrics, is_complete=len(table.metrics) == table.total_metrics)
        report = _apply_metrics(report, metrics, observation)
    if not by_peer and uptime is report.uptime and snapshot is report.snapshot:
        return report
    return replace(report, latency=latency, peer_latency=peer_latency, uptime=uptime, snapshot=snapshot)


def _latency_by_peer(status: Status) -> dict[str, PeerLatency]:
    """Return the latency that a status lists for each peer, in the form in which a `latency` message has it."""
    by_peer = {}
    for peer in status.peers or ():
        if isinstance(peer, str) or peer.latency is None:
            continue
        reported = peer.latency
        stats = Stats(
            count=reported.sample_count or 0,
            avg_value_ms=reported.avg_latency_ms or 0.0,
            min_value_ms=reported.min_latency_ms or 0.0,
            max_value_ms=reported.max_latency_ms or 0.0,
            p50_value_ms=reported.p50_latency_ms,
            p90_value_ms=reported.p90_latency_ms,
            p99_value_ms=reported.p99_latency_ms,
            last_value_ms=reported.last_latency_ms,
            error_count=reported.error_count,
        )
        by_peer[peer.id] = PeerLatency(
            peer_id=peer.id,
            address=peer.address,
            aggregated=stats,
            last_contact_unix=reported.last_contact_unix,
            reachable=reported.reachable,
            consecutive_errors=reported.consecutive_errors,
            connection_healthy=reported.connection_healthy,
        )
    return by_peer


def _has_latency_by_rpc(known: Sourced[Latency] | None, now_ns: int) -> bool:
    """Return whether there is recent latency for each kind of RPC, which the mix in a status must not replace."""
    if known is None or now_ns - known.observation.received_ns > _RPC_LATENCY_VALID_NS:
        return False
    return any(peer.append_entries is not None for peer in (known.value.peers or {}).values())


def members_of(status: Status) -> frozenset[str] | None:
    """Return the members that a status lists, including its own node; None if it lists none."""
    if status.peers is None:
        return None
    return frozenset([status.node_id, *[peer if isinstance(peer, str) else peer.id for peer in status.peers]])


def _first_source(known: Sourced[T] | None, value: T | None, observation: Observation) -> Sourced[T] | None:
    """Return `value` with the observation that reported it first on this connection."""
    if value is None:
        return known
    is_known = known is not None and known.value == value and known.observation.epoch == observation.epoch
    return known if is_known else Sourced(value, observation)


def are_entries_pending(status: Status) -> bool | None:
    """Return whether the log has entries that are not committed; None if the status does not say."""
    if status.indices is None or status.indices.last_log is None or status.commit_index is None:
        return None
    # After its first snapshot, the log of a Go gateway's node begins at 1 again. It commits nothing until the log has
    # caught up with the old commit index (wire.md §9).
    return status.indices.last_log > status.commit_index or 0 < status.indices.last_log < status.commit_index


def _may_have_restarted(report: NodeReport, status: Status, observation: Observation) -> bool:
    """Return whether the node may have restarted since its last status."""
    last = report.status
    if last is None:
        return False
    before_ns, after_ns = uptime_ns(last.value), uptime_ns(status)
    if before_ns is not None and after_ns is not None:
        # After a long break, the new process may have been running longer than the old one had.
        return after_ns < max(before_ns, observation.received_ns - last.at_ns)
    return last.observation.epoch != observation.epoch
