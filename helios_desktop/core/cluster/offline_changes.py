"""Detect cluster changes that happened between two monitoring runs.

These changes produce the same event types as changes seen live. Their exact time is unknown, so the detection time is
shown as an upper bound.

Changes are found by comparing the cluster with a summary of the previous run. The summary is carried by the new run's
first clock tick. It is therefore recorded like any other observation, and a replay produces the same events.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.state import ClusterState, LastSeen, ObserverState
from helios_desktop.core.model.event import ClusterReset, Event, LeaderChange, NodeRestarted, OtherCluster
from helios_desktop.core.model.observation import MONITOR, Kind, Observation
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import PeerChange
from helios_protocol.timestamps import EpochNs

_SOURCE: Final = "last run"


def last_seen_in(state: ClusterState) -> LastSeen | None:
    """Summarize the cluster at the end of a monitoring run, so that the next run can detect changes.

    Returns:
        The summary, which includes the members, the leader and the time at which each node started. If this run never
        received a member list, the previous run's summary (if any) is returned instead. For a simulated run the result
        is None, so that a real cluster is never compared with a simulated one.
    """
    if state.is_simulated:
        return None
    if not state.members:
        return state.last_seen

    # Carry values that this run has not compared yet over to the next run.
    pending = state.last_seen or LastSeen(0)
    members = () if _hides_members(state) else tuple(state.members)
    observers = state.observers.values()
    seen = LastSeen(
        at_ns=max((observer.report.reported_ns for observer in observers), default=state.now_ns),
        members=pending.members or members,
        leader=pending.leader,
        term=pending.term,
        commit_index=pending.commit_index,
        started_ns=_start_times(state),
        nodes_by_server=_nodes_by_server(state) if members else {},
        colour_slots=dict(state.all_colour_slots),
    )
    if not state.leaderships:
        return seen

    last = state.leaderships[-1]
    return replace(seen, leader=last.leader, term=last.term, commit_index=_commit_index(state))


def first_tick(at_ns: EpochNs, seen: LastSeen) -> Observation:
    """Create the clock tick that starts a monitoring run and carries the previous run's summary.

    `seen` is that summary, from `last_seen_in`. Apply this tick before any other observation, so that the changes
    between the two runs become events.
    """
    return Observation(
        observer=MONITOR,
        epoch=0,
        received_ns=at_ns,
        kind=Kind.TICK,
        text=msgspec.json.encode(seen).decode(),
        source=_SOURCE,
    )


def compare_with_last_run(
    state: ClusterState, events: Sequence[Event], observation: Observation
) -> tuple[ClusterState, tuple[Event, ...]]:
    """Create events for changes since the previous monitoring run.

    The state holds a summary of that run, with values such as its leader and members. Each value is removed from the
    summary once it has been compared with the current value, so a change is reported only once.

    Args:
        state: The state after the observation.
        events: The events found for the observation so far.
        observation: The current observation. If it is the clock tick that starts a run, the summary is read from it.

    Returns:
        The state with the remaining summary, and `events` followed by the new events.
    """
    is_tick = observation.kind is Kind.TICK
    seen = state.last_seen
    if is_tick and observation.source == _SOURCE:
        seen = _decode(observation)
        if seen is not None and not state.members:
            state = replace(state, colour_slots=seen.colour_slots)
    if seen is None or state.is_simulated:
        return state, tuple(events)
    state = replace(state, earlier_nodes=seen.nodes_by_server)

    if seen.members and state.members and state.members.keys().isdisjoint(seen.members) and not _hides_members(state):
        state, unknown_events = _report_unknown_members(state, seen, observation)
        return state, (*events, *unknown_events)

    all_events: list[Event] = []
    for event in events:
        if isinstance(event.body, LeaderChange) and seen.leader is not None:
            all_events.append(_first_leader(seen, event, event.body))
            seen = replace(seen, leader=None)
        else:
            all_events.append(event)
    if is_tick:
        seen, tick_events = _compare_at_tick(state, seen, observation)
        all_events += tick_events

    is_pending = seen.leader or seen.term or seen.members or seen.started_ns
    return replace(state, last_seen=seen if is_pending else None), tuple(all_events)


def _compare_at_tick(state: ClusterState, seen: LastSeen, observation: Observation) -> tuple[LastSeen, list[Event]]:
    """Compare the current term, members and start times with the previous monitoring run's values in `seen`.

    Returns:
        A copy of `seen` without the values that have now been compared, and an event for each change.
    """
    events: list[Event] = []

    if seen.term and seen.leader is None:
        is_due = any(has_waited(state, observer) for observer in state.observers.values())
        if is_due or (state.term or 0) >= seen.term:
            events += _resets(state, seen, observation)
            seen = replace(seen, term=None)

    list_source = _member_list_source(state) if seen.members else None
    if list_source is not None:
        for change in _member_changes(state, seen):
            event = inferred("peer_change", change.peer_id, change, observation, before=list_source.report.last_report)
            events.append(replace(event, after_ns=seen.at_ns))
        seen = replace(seen, members=())

    if seen.started_ns:
        started_ns = _start_times(state)
        for node in sorted(seen.started_ns.keys() & started_ns.keys()):
            if started_ns[node] > seen.at_ns:
                body = NodeRestarted(node, seen.at_ns - seen.started_ns[node], state.now_ns - started_ns[node])
                event = inferred("node_restarted", node, body, observation, before=None)
                events.append(replace(event, after_ns=seen.at_ns))
        pending_starts = {node: at_ns for node, at_ns in seen.started_ns.items() if node not in started_ns}
        seen = replace(seen, started_ns=pending_starts)
    return seen, events


def _decode(observation: Observation) -> LastSeen | None:
    try:
        return msgspec.json.decode(observation.text, type=LastSeen)
    except DECODE_ERRORS:
        return None


def _hides_members(state: ClusterState) -> bool:
    return any(observer.report.hides_members for observer in state.observers.values())


def _commit_index(state: ClusterState) -> int:
    return max((node.commit_index or 0 for node in state.nodes.values()), default=0)


def _nodes_by_server(state: ClusterState) -> dict[str, str]:
    nodes = {}
    for name, observer in state.observers.items():
        node = state.last_known_node(observer)
        if node is not None and (node in state.members or state.is_removed(observer)):
            nodes[name] = node
    return nodes


def _start_times(state: ClusterState) -> dict[str, int]:
    reports = (observer.report for observer in state.observers.values())
    return {report.node: report.started_ns.value for report in reports if report.node and report.started_ns}


def _report_unknown_members(
    state: ClusterState, seen: LastSeen, observation: Observation
) -> tuple[ClusterState, list[Event]]:
    """Report that no member of the previous run is known, and discard that run's summary."""
    # A stray node may have responded first, so wait for the others.
    observers = state.observers.values()
    have_all_responded = all(observer.report.status or observer.other_cluster for observer in observers)
    is_due = have_all_responded or any(has_waited(state, observer) for observer in observers)
    if observation.kind is not Kind.TICK or not is_due:
        return state, []

    event = inferred("unknown_members", "", OtherCluster(tuple(state.members)), observation, before=None)
    return replace(state, last_seen=None, earlier_nodes={}), [replace(event, after_ns=seen.at_ns)]


def _first_leader(seen: LastSeen, event: Event, new: LeaderChange) -> Event:
    """Add the previous run's leader to this run's first `leader_change` event, if there was an election in between.

    The first such event has no old leader, because this run has not seen one. An election is inferred from a higher
    term or, if either term is unknown, from a different leader.

    Args:
        seen: The summary of the previous monitoring run.
        event: The event. It is returned unchanged if it already has a lower bound on the time of the election.
        new: The event's body.
    """
    is_elected = seen.term < new.term if seen.term and new.term else seen.leader != new.new_leader
    if not is_elected or event.after_ns is not None:
        return event
    return replace(event, body=replace(new, old_leader=seen.leader), evidence=(event.observation,))


def _resets(state: ClusterState, seen: LastSeen, observation: Observation) -> Iterator[Event]:
    """Yield a `cluster_reset` event if the term decreased, which no election can cause (Raft paper, figure 2)."""
    if state.term and seen.term and state.term < seen.term:
        body = ClusterReset(seen.term, state.term, seen.commit_index, _commit_index(state))
        event = inferred("cluster_reset", "", body, observation, before=None)
        yield replace(event, after_ns=seen.at_ns)


def has_waited(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether the monitor has waited long enough for other servers to contradict this server's report.

    True once `observer` has been reporting on time for a full status period (the interval between status messages). A
    single member may be partitioned and far behind, so callers wait this long before trusting its report.
    """
    steady_since_ns = observer.freshness.steady_ns or state.now_ns
    return state.now_ns - steady_since_ns >= observer.capabilities.status_period_ns


def _member_list_source(state: ClusterState) -> ObserverState | None:
    """Return a server whose member list is current enough to compare with the previous monitoring run's list.

    A follower's list may be outdated, so it is used only after the leader has had time to report. Return None if no
    server qualifies yet, or if a server hides the member list.
    """
    if state.members and not _hides_members(state):
        for observer in state.active_observers:
            is_trusted = observer.node == state.health.leader or has_waited(state, observer)
            if is_trusted and observer.report.members is not None:
                return observer
    return None


def _member_changes(state: ClusterState, seen: LastSeen) -> Iterator[PeerChange]:
    changed_nodes = state.members.keys() ^ seen.members
    reported_nodes = {change.node for change in state.changes if change.kind in {"added", "removed"}}
    for node in sorted(changed_nodes - reported_nodes):
        if node in state.members:
            yield PeerChange(node, "added", state.members[node].address or None)
        else:
            yield PeerChange(node, "removed")
