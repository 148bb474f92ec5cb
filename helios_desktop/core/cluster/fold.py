"""The fold: what is known about a cluster after one more observation, and which events follow from it.

A message passes these stages, in this order (`_fold_frame`):

1. decode it                                        `sources.registry`
2. reject it if it is stale or arrived before       `apply_message`
3. count it, and find gaps in the messages          `apply_message`, `connection_stats`
4. apply it to the report of its node               `apply_message`
5. merge the reports into one view of the cluster   `merge`
6. infer events from what changed                   `inferred_events`, `disagreement`
7. deduplicate events that were reported twice      `deduplicate`

The fold is pure and total: the same observations give the same states and events, live and in a replay, and no
observation raises an exception. A part of the state that did not change stays the same object.
"""

from collections.abc import Callable
from types import MappingProxyType
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster import inferred_events, role_history
from helios_desktop.core.cluster.apply_message import (
    ORDERED,
    PUSHED,
    apply_message,
    count_message,
    count_polled_response,
    count_response,
    identified_members,
    is_stale,
    is_stale_response,
)
from helios_desktop.core.cluster.connection_stats import (
    add_gap,
    apply_sent,
    apply_tick,
    close_connection,
    end_gap,
    end_gaps_of_removed,
    gap_event,
    gaps_after_phase_change,
    gaps_after_subscription,
    has_lost_messages,
    lost_messages,
)
from helios_desktop.core.cluster.deduplicate import complete_pushes, fill_push, merge_duplicate, remember_events
from helios_desktop.core.cluster.disagreement import update_disagreements
from helios_desktop.core.cluster.incidents import suspect_data_loss, suspect_lost_commits, update_incidents
from helios_desktop.core.cluster.merge import (
    learners_after_report,
    members_after_peer_change,
    members_after_status,
    merge,
)
from helios_desktop.core.cluster.state import (
    MAX_SPANS,
    ClusterState,
    LeadershipSpan,
    NodeReport,
    ObserverState,
    OpenIncidents,
    Sourced,
)
from helios_desktop.core.model.event import ConnectionEvent, Event
from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.messages import (
    Body,
    Certificate,
    DataHash,
    DecodedFrame,
    Malformed,
    PeerChange,
    Status,
    StorageReport,
)
from helios_desktop.core.model.observation import RECEIVING, Cause, Kind, Observation, Phase, connection_change
from helios_desktop.core.sources.reader import Reader
from helios_desktop.core.sources.registry import READERS, STREAM

CONNECTED: Final = RECEIVING | {Phase.SYNCING}
"""Phases with an open WebSocket, or with REST responses instead."""
_REJECTED_WHILE_LIVE: Final = frozenset({Cause.BAD_CREDENTIALS, Cause.REST_REFUSED})

Step = tuple[ClusterState, tuple[Event, ...]]


def fold(state: ClusterState, observation: Observation) -> Step:
    """Apply one observation. The event of a message itself comes first, then the events that follow from it."""
    stepped, events = _FOLDS[observation.kind](state, observation)
    if (stepped.commit_index or 0) < (state.commit_index or 0):
        stepped = suspect_lost_commits(stepped, state, observation)
    if len(events) > 1 or observation.kind is Kind.TICK:
        return update_incidents(stepped, events, observation)
    return stepped, events


def _fold_frame(state: ClusterState, observation: Observation) -> Step:
    message = STREAM.read_frame(observation.text)
    body, name = message.body, observation.observer
    before = state.observers.get(name) or ObserverState(name)
    if before.previous_seq is not None:
        return _fold_first_frame(state, before, message, observation)

    is_push = type(body) in PUSHED
    is_repeated = is_push and observation.text in before.recent_pushes
    is_old = is_repeated or (type(body) in ORDERED and is_stale(before, message, observation))

    is_after_loss = has_lost_messages(before, message, observation)
    counted = count_message(before, message, observation, is_stale=is_old, is_after_loss=is_after_loss)
    if is_repeated:
        observers = {**state.observers, name: counted}
        return replace(state, now_ns=observation.received_ns, observers=observers), ()

    missing = ""
    if is_push:
        body, missing = fill_push(state, before, body)
    after = counted if is_old else apply_message(counted, body, observation, message.timestamp)
    stepped = replace(state, now_ns=observation.received_ns, observers={**state.observers, name: after})

    node = after.node if after.node is not None else _node_of(state, after)
    if type(body) is PeerChange:
        node = body.peer_id
    event_type = "malformed" if type(body) is Malformed else message.type
    event = Event(event_type, observation.received_ns, message.timestamp, name, node, body, observation)
    events = [merge_duplicate(state, event, missing) if is_push else event]
    if is_after_loss:
        gap = lost_messages(before, message, observation)
        stepped = replace(stepped, gaps=add_gap(state.gaps, gap))
        events.append(gap_event(gap, node, observation))

    if after is not counted or type(body) is PeerChange:
        stepped, inferred = _merge_and_infer(state, stepped, before, after, body, observation)
        events += inferred
    elif before.is_catching_up and not after.is_catching_up:
        stepped, inferred = _merge_cluster(state, stepped, observation)
        events += inferred
    return _remember(stepped, events, name, missing)


def _fold_first_frame(
    state: ClusterState, before: ObserverState, message: DecodedFrame, observation: Observation
) -> Step:
    """Apply the first message after a reconnect to the demo gateway, which ends the gap between the connections.

    If the gateway continued where the last connection ended, nothing was missed.
    """
    is_resumed = message.prev is not None and message.prev == before.previous_seq and message.boot == before.boot
    lost = 0 if is_resumed else None
    gaps, ended = end_gap(state.gaps, observation.received_ns, before.name, "disconnected", lost=lost)
    if message.simulated and before.boot not in {None, message.boot}:
        state = _reset_simulation(state, before.boot)
        before = state.observers[before.name]
    observer = replace(before, previous_seq=None, is_catching_up=is_resumed)
    stepped, events = _fold_frame(
        replace(state, observers={**state.observers, observer.name: observer}, gaps=gaps), observation
    )
    if ended is None:
        return stepped, events
    return stepped, (*events, gap_event(ended, _node_of(state, before), observation))


def _merge_and_infer(
    state: ClusterState,
    stepped: ClusterState,
    before: ObserverState,
    after: ObserverState,
    body: Body,
    observation: Observation,
) -> tuple[ClusterState, list[Event]]:
    """Merge a changed report into the view of the cluster, and infer events from both.

    state, before: as they were before the message; stepped, after: with the message applied
    """
    events = inferred_events.from_report(state, before, after, observation, body)
    old, new = before.report, after.report
    # A promotion changes the peers, but not the members. Only sources that are polled report it like that.
    has_new_peers = observation.kind is Kind.REST and old.status is not new.status and old.status is not None
    if old.role is not new.role or old.members is not new.members or has_new_peers:
        stepped = replace(stepped, learners=learners_after_report(state.learners, after))
    if type(body) is PeerChange:
        stepped = _with_members(stepped, members_after_peer_change(state.members, body), observation)
    elif type(body) is Status:
        if after.report.term_before_restart is not None:
            is_cluster_wide = _has_cluster_term_fallen(stepped, after)
            stepped = suspect_data_loss(stepped, before, after, observation, is_cluster_wide=is_cluster_wide)
            if is_cluster_wide:
                stepped = _reset_cluster(stepped)
        listed = after.report.members
        if listed is not None and listed.value != stepped.members:
            members, changes = members_after_status(stepped, before, after)
            stepped = _with_members(stepped, members, observation)
            last = None if before.report.status is None else before.report.status.observation
            for change in changes:
                events.append(inferred_events.inferred("peer_change", change.peer_id, change, observation, last))
        if state.pending_events:
            events += complete_pushes(state, after, observation)
    has_new_members = stepped.members is not state.members
    if after.is_catching_up and not has_new_members:
        # These messages are replayed from the past. The state is merged with the pong that follows them.
        return stepped, events
    if not (has_new_members or _may_change_leader(before, after) or _merged_parts(old) != _merged_parts(new)):
        return stepped, events  # such as custom metrics, or a push of what is already known
    stepped, inferred = _merge_cluster(state, stepped, observation)
    return stepped, events + inferred


def _merged_parts(report: NodeReport) -> tuple[object, ...]:
    """Return what the view of the cluster takes from a report, besides role and term."""
    return report.status, report.latency, report.uptime, report.uptime_history, report.snapshot


def _merge_cluster(
    state: ClusterState, stepped: ClusterState, observation: Observation
) -> tuple[ClusterState, list[Event]]:
    """Merge the reports in `stepped`. Infer events from what changed since `state`, then from reports that conflict."""
    merged = merge(stepped, observation)
    events = inferred_events.from_cluster(state, merged, observation)
    merged, conflicts = update_disagreements(merged, observation)
    return merged, events + conflicts


def _remember(state: ClusterState, events: list[Event], observer: str, missing: str = "") -> Step:
    """Remember events that another report may complete, and count what was inferred from this observer's reports."""
    state = remember_events(state, events, missing)
    inferred = confirmed = 0
    for event in events:
        if event.completes is not None:
            confirmed += event.completes.is_derived
        elif event.evidence:
            inferred += event.body.__class__ in PUSHED
    if inferred or confirmed:
        known = state.observers[observer]
        counters = replace(
            known.counters,
            inferred=known.counters.inferred + inferred,
            confirmed=known.counters.confirmed + confirmed,
        )
        state = replace(state, observers={**state.observers, observer: replace(known, counters=counters)})
    return state, tuple(events)


def _fold_rest(state: ClusterState, observation: Observation) -> Step:
    response = STREAM.read_response(observation)
    now = replace(state, now_ns=observation.received_ns)
    if response is None:
        read = READERS.get(observation.source)
        return (now, ()) if read is None else _fold_polled_response(state, read, observation)
    name = observation.observer
    before = state.observers.get(name) or ObserverState(name)
    body = response.body
    if body is None:
        after = count_response(before, is_error=True)
        if response.is_raft_disabled and after.raft_disabled is None:
            after = replace(after, raft_disabled=Sourced(observation.text, observation))
        return replace(now, observers={**state.observers, name: after}), ()
    is_old = is_stale_response(before, body, observation)
    counted = count_response(before, is_stale=is_old, is_partly_parsed=response.is_partly_parsed)
    after = counted if is_old else apply_message(counted, body, observation)
    stepped = replace(now, observers={**state.observers, name: after})
    if after is counted:
        return stepped, ()
    stepped, events = _merge_and_infer(state, stepped, before, after, body, observation)
    return _remember(stepped, events, name)


def _fold_polled_response(state: ClusterState, read: Reader, observation: Observation) -> Step:
    """Apply a response from a polled source, such as etcd."""
    name = observation.observer
    before = state.observers.get(name) or ObserverState(name)
    # An etcd learner does not report the names of the members, but others do.
    shared = before.context or next((one.context for one in state.observers.values() if one.context), "")
    body, context = read(observation.text, shared)
    counted = count_polled_response(before, body, observation, before.context if context == shared else context)
    if type(body) is Status:
        if _is_of_other_cluster(state, name, body.cluster_id):
            known = before.other_cluster or Sourced(body.cluster_id, observation)
            after = replace(counted, other_cluster=known, report=NodeReport(), node=None)
            return replace(state, now_ns=observation.received_ns, observers={**state.observers, name: after}), ()
        counted = counted if before.other_cluster is None else replace(counted, other_cluster=None)
    after = counted if body is None else apply_message(counted, body, observation)
    observers = {**state.observers, name: after}
    if type(body) is Status:
        observers |= identified_members(observers.values(), body)
    stepped = replace(state, now_ns=observation.received_ns, observers=observers)
    if body is None or after is counted or isinstance(body, (StorageReport, Certificate, DataHash)):
        return stepped, ()  # these change nothing in the view of the cluster
    stepped, events = _merge_and_infer(state, stepped, before, after, body, observation)
    return _remember(stepped, events, name)


def _is_of_other_cluster(state: ClusterState, name: str, cluster_id: str) -> bool:
    """Return whether a server belongs to another cluster than those that responded before it."""
    reports = (one.report.status for other, one in state.observers.items() if other != name and not one.is_stale)
    others = {report.value.cluster_id for report in reports if report is not None}
    return bool(cluster_id) and bool(others) and cluster_id not in others


def _fold_sent(state: ClusterState, observation: Observation) -> Step:
    name = observation.observer
    before = state.observers.get(name) or ObserverState(name)
    after = apply_sent(before, STREAM.read_sent(observation.text), observation)
    if after is before:
        return replace(state, now_ns=observation.received_ns), ()
    gaps, ended = gaps_after_subscription(state.gaps, before, after, observation)
    observers = {**state.observers, name: after}
    stepped = replace(state, now_ns=observation.received_ns, observers=observers, gaps=gaps)
    return stepped, tuple(gap_event(gap, _node_of(state, after), observation) for gap in ended)


def _fold_connection(state: ClusterState, observation: Observation) -> Step:
    now_ns, name = observation.received_ns, observation.observer
    try:
        change = connection_change(observation)
    except DECODE_ERRORS:
        return replace(state, now_ns=now_ns), ()
    before = state.observers.get(name) or ObserverState(name)
    is_new_phase = change.phase is not before.phase
    has_ended = before.phase in CONNECTED and change.phase not in CONNECTED
    after = close_connection(before) if has_ended else before
    after = replace(
        after,
        phase=change.phase,
        cause=change.cause,
        detail=change.detail,
        attempt=change.attempt,
        retry_at_ns=change.retry_at_ns,
        token_expires_at_ns=change.token_expires_at_ns,
        login_path=change.login_path or before.login_path,
        status_period_ns=change.status_period_ns,
        is_member=change.is_member,
        epoch=observation.epoch,
        since_ns=now_ns if is_new_phase else before.since_ns,
        opened_ns=now_ns if is_new_phase and change.phase in RECEIVING else after.opened_ns,
    )
    gaps, ended = gaps_after_phase_change(state, before, after, observation) if is_new_phase else (state.gaps, None)
    stepped = replace(state, now_ns=now_ns, observers={**state.observers, name: after}, gaps=gaps)
    node = _node_of(state, after)
    events: list[Event] = []
    if is_new_phase or (change.cause, change.attempt) != (before.cause, before.attempt):
        event_type = "connection"
        if change.phase is Phase.REJECTED or (change.phase is Phase.LIVE and change.cause in _REJECTED_WHILE_LIVE):
            event_type = "connection_rejected"
        elif change.phase is Phase.BACKOFF and before.phase in CONNECTED:
            event_type = "connection_lost"
        body = ConnectionEvent(change.phase, change.cause, change.detail, change.attempt, change.retry_at_ns)
        events.append(Event(event_type, now_ns, "", name, node, body, observation))
    if ended is not None:
        events.append(gap_event(ended, node, observation))
    if _may_change_leader(before, after):
        stepped, inferred = _merge_cluster(state, stepped, observation)
        events += inferred
    return stepped, tuple(events)


def _fold_tick(state: ClusterState, observation: Observation) -> Step:
    """Apply a tick: update rates, and detect timeouts."""
    now_ns = observation.received_ns
    changed: dict[str, ObserverState] = {}
    suspended = inferred_events.monitor_suspended(state, observation)
    events = [event for event in (inferred_events.clock_changed(observation), suspended) if event is not None]
    is_newly_stale = False
    for name, before in state.observers.items():
        after = apply_tick(before, now_ns)
        if after is before:
            continue
        changed[name] = after
        if after.is_stale is before.is_stale:
            continue
        is_newly_stale = True
        # While this machine was suspended, no status could arrive. Another gateway may still report the same node.
        event = None if suspended is not None else inferred_events.status_timeout(after, observation)
        has_other_source = any(
            other.node == after.node and not changed.get(other_name, other).is_stale
            for other_name, other in state.observers.items()
            if other_name != name
        )
        if event is not None and after.node in state.members and not has_other_source:
            events.append(event)
            changed[name] = replace(after, is_silent=True)
    stepped = replace(state, now_ns=now_ns, last_tick=observation)
    if changed:
        stepped = replace(stepped, observers={**state.observers, **changed})
    if is_newly_stale:
        stepped, inferred = _merge_cluster(state, stepped, observation)
        events += inferred
    return stepped, tuple(events)


def _may_change_leader(before: ObserverState, after: ObserverState) -> bool:
    return (
        before.report.role is not after.report.role
        or before.report.term != after.report.term
        or before.is_stale is not after.is_stale
        or before.phase is not after.phase
        or before.cause is not after.cause
    )


def _with_members(state: ClusterState, members: frozenset[str], observation: Observation) -> ClusterState:
    if members is state.members:
        return state
    removed, gaps = state.members - members, state.gaps
    if removed:
        names = frozenset(name for name, one in state.observers.items() if one.node in removed or name in removed)
        gaps = end_gaps_of_removed(gaps, observation.received_ns, names)
    return replace(state, members=members, gaps=gaps)


def _has_cluster_term_fallen(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether the term of the whole cluster fell: it is another one, or was restored from an older copy.

    A node keeps its term on disk and never lowers it (Raft paper, figure 2). If its term fell, it has lost its disk. If
    no other node still reports a later term, the whole cluster has.
    """
    term = observer.report.term or 0
    if (state.term or 0) <= term:
        return False
    return not any(not other.is_stale and (other.report.term or 0) > term for other in state.observers.values())


def _reset_cluster(state: ClusterState) -> ClusterState:
    """Forget members, leader, term and commit index. Connections, gaps and past leaderships stay."""
    spans = state.leaderships
    if spans and spans[-1].leader is not None:
        ended = replace(spans[-1], until_ns=state.now_ns)
        spans = (*spans[:-1], ended, LeadershipSpan(None, None, state.now_ns))[-MAX_SPANS:]
    observers = {
        name: replace(observer, report=replace(observer.report, term_before_restart=None))
        for name, observer in state.observers.items()
    }
    return replace(
        state,
        observers=observers,
        nodes=MappingProxyType({}),
        role_spans=role_history.update_role_spans(state.role_spans, (), state.nodes, state.now_ns),
        leader=None,
        leader_since_ns=None,
        term=None,
        commit_index=None,
        commit_moved_ns=None,
        is_commit_stalled=False,
        leaderships=spans,
        last_led_term=0,
        commit_streak=0,
        members=frozenset(),
        learners=frozenset(),
        unreachable=MappingProxyType({}),
    )


def _reset_simulation(state: ClusterState, boot: str | None) -> ClusterState:
    """Forget the cluster that the demo gateway simulated until it restarted, with all reports about it.

    boot: identifies the old process
    """
    observers = {
        name: replace(observer, boot=None, report=NodeReport(), is_silent=False) if observer.boot == boot else observer
        for name, observer in state.observers.items()
    }
    # The next tick ends the open incidents. What else is known about them concerns the old cluster.
    return replace(
        _reset_cluster(replace(state, observers=observers)),
        open_incidents=OpenIncidents(state.open_incidents.incidents),
        pending_events=MappingProxyType({}),
        disagreements=(),
    )


def _node_of(state: ClusterState, observer: ObserverState) -> str:
    """Return the observed node. Before the first status, that is the one in `?node=`."""
    if observer.node is not None:
        return observer.node
    return observer.name if observer.name in state.members else ""


_FOLDS: Final[dict[Kind, Callable[[ClusterState, Observation], Step]]] = {
    Kind.FRAME: _fold_frame,
    Kind.SENT: _fold_sent,
    Kind.REST: _fold_rest,
    Kind.CONNECTION: _fold_connection,
    Kind.TICK: _fold_tick,
}
