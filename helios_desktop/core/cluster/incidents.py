"""The last stage of the fold: groups what belongs together into incidents, and finds their causes.

An incident begins when the health shows that something is wrong, and ends when that is over. Its cause follows from the
pattern of the reports, and can become clearer while it lasts: a process that stopped and one that froze look the same
until they are back.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.apply_message import uptime_ns
from helios_desktop.core.cluster.evidence import CONTACT_NS
from helios_desktop.core.cluster.health import (
    CUT_OFF_NS,
    DATA_LOSS_NS,
    FLAPPING_NS,
    LOST,
    SETTLED_NS,
    ClusterHealth,
    MemberHealth,
    Reachability,
    assess,
    find_elections,
    is_flapping,
)
from helios_desktop.core.cluster.inferred_events import inferred
from helios_desktop.core.cluster.problems import has_valid_storage, last_slow_write_ns
from helios_desktop.core.cluster.replication import SLOW_MS
from helios_desktop.core.cluster.role_history import leaderless_since_ns, member_since_ns
from helios_desktop.core.cluster.state import (
    NOT_CONNECTED,
    ClusterState,
    LeadershipSpan,
    ObserverState,
    OpenIncidents,
    Role,
    RoleSpan,
    Sourced,
    Takeover,
    observers_by_node,
)
from helios_desktop.core.model.event import (
    PROBLEMS,
    ConflictKind,
    DataLost,
    Event,
    Incident,
    IncidentCause,
    LeaderChange,
    LeaderLost,
)
from helios_desktop.core.model.formatting import size_text
from helios_desktop.core.model.messages import StateChange
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Cause, Kind, Observation, Phase
from helios_desktop.core.model.timestamps import NS

CONFIRM_NS: Final = STATUS_PERIOD_NS + NS
"""After this time, another status has arrived."""
RECONNECT_NS: Final = 35 * NS
"""After this time, a node's own gateway should be connected again, and has shown whether its process restarted."""
START_NS: Final = 30 * NS
"""A member that was added is usually started within this time."""


def update_incidents(
    state: ClusterState, events: tuple[Event, ...], observation: Observation
) -> tuple[ClusterState, tuple[Event, ...]]:
    """Return the state with its open incidents, and the events with those of incidents that began or ended."""
    known = state.open_incidents
    updated = known
    for event in events:
        match event.body:
            case LeaderLost():
                updated = replace(updated, lost_ns=(_after_ns(event), event.at_ns))
            case LeaderChange(old, new):
                *spans, last = state.leaderships
                after_ns = _leaderless_until_ns(state, event, events[0])
                state = replace(state, leaderships=(*spans, replace(last, after_ns=after_ns)))
                terms = _terms_between(spans, last)
                if old is not None and old != new and terms:
                    updated = replace(updated, takeover=_takeover(updated, old, new, event, terms, after_ns))
                updated = replace(updated, lost_ns=None)
    found: list[Event] = []
    if observation.kind is Kind.TICK and state.members:
        if updated.suspected:
            state, updated, found = _confirm_data_loss(state, updated, observation)
        health = assess(state)
        updated, changes = _update_at_tick(updated, state, health)
        found += [inferred(event_type, one.node, one, observation, None) for event_type, one in changes]
    if updated is not known:
        state = replace(state, open_incidents=updated)
    return state, (*events, *found) if found else events


def suspect_data_loss(
    state: ClusterState, before: ObserverState, after: ObserverState, observation: Observation, *, is_cluster_wide: bool
) -> ClusterState:
    """Remember that a node reports a term below the one that it had on disk. A late message can look the same."""
    old, new, status = after.report.term_before_restart, after.report.term, after.report.status
    if old is None or new is None or new >= old or (before.report.term is not None and before.report.term < old):
        return state
    highest = before.report.max_commit_index
    if is_cluster_wide and _has_all_data(after, (*state.observers.values(), before)):
        return state
    old_index = state.commit_index if is_cluster_wide or highest is None else highest.value
    new_index = None if status is None else status.value.commit_index
    loss = DataLost("" if is_cluster_wide else after.node or "", old, new, old_index, new_index)
    known = state.open_incidents
    return replace(state, open_incidents=replace(known, suspected=(*known.suspected, Sourced(loss, observation))))


def suspect_lost_commits(state: ClusterState, before: ClusterState, observation: Observation) -> ClusterState:
    """Remember that the leader's commit index is below one that was already reached.

    A leader has all committed entries (Raft paper, figure 3), but right after a restart it does not know that yet.
    """
    if before.commit_index is None or state.commit_index is None or before.term is None:
        return state
    old, new = (known.observers.get(observation.observer) for known in (before, state))
    if old is not None and new is not None and new.is_simulated and old.boot != new.boot:
        return state  # the demo gateway has restarted, with another cluster
    if new is not None and _has_all_data(new, before.observers.values()):
        return state
    loss = DataLost("", before.term, before.term, before.commit_index, state.commit_index)
    known = state.open_incidents
    return replace(state, open_incidents=replace(known, suspected=(*known.suspected, Sourced(loss, observation))))


def _has_all_data(member: ObserverState, known: Iterable[ObserverState]) -> bool:
    """Return whether a member has the latest revision in earlier reports: then a snapshot of all data was restored."""
    return 0 < _revision(member) >= max(map(_revision, known), default=0)


def _revision(observer: ObserverState) -> int:
    status = observer.report.status
    return 0 if status is None else status.value.revision or 0


def _has_leader_reported(state: ClusterState, since_ns: int) -> bool:
    """Return whether the gateway of a known leader sent a status after that time."""
    if state.leader is None:
        return False
    statuses = (one.report.status for one in state.observers.values() if one.node == state.leader)
    return any(status is not None and status.at_ns > since_ns for status in statuses)


def _is_restored(state: ClusterState, suspected: Sourced[DataLost]) -> bool:
    """Return whether later reports show that the data is there."""
    loss = suspected.value
    if loss.new_term < loss.old_term:
        reporting = [one for one in state.observers.values() if loss.node_id in ("", one.node)]
        has_term = any((observer.report.term or 0) >= loss.old_term for observer in reporting)
        if loss.node_id or not has_term:
            return has_term
        # A new cluster soon reaches a low term too.
    statuses = [one.report.status for one in state.observers.values() if one.report.status is not None]
    if any(
        status.at_ns > suspected.at_ns and (status.value.commit_index or 0) >= (loss.old_commit_index or 0)
        for status in statuses
    ):
        return True  # only the leader's reports arrive late
    leader = next((one for one in state.observers.values() if one.node == state.leader), None)
    status = None if leader is None or leader.report.status is None else leader.report.status.value
    if status is None or leader is None or leader.is_stale:
        return True
    # A restarted cluster commits nothing until the first write, but its log is there.
    last_log = None if status.indices is None else status.indices.last_log
    if last_log is None and not status.commit_index:
        return True
    return max(state.commit_index or 0, last_log or 0) >= (loss.old_commit_index or 0)


def _confirm_data_loss(
    state: ClusterState, known: OpenIncidents, observation: Observation
) -> tuple[ClusterState, OpenIncidents, list[Event]]:
    """Report data as lost if the term is still lower after the next status."""
    events: list[Event] = []
    waiting = []
    for suspected in known.suspected:
        loss = suspected.value
        waited_ns = state.now_ns - suspected.at_ns
        if waited_ns < CONFIRM_NS or (waited_ns < 4 * CONFIRM_NS and not _has_leader_reported(state, suspected.at_ns)):
            waiting.append(suspected)
            continue
        if _is_restored(state, suspected):
            continue
        same_ns = DATA_LOSS_NS if loss.node_id else RECONNECT_NS
        if state.data_loss is not None and suspected.at_ns - state.data_loss.at_ns <= same_ns:
            continue  # the whole cluster lost its data, and this node with it
        if not loss.node_id:
            state = replace(state, data_loss=suspected)
        incident = Incident(IncidentCause.DATA_LOST, loss.node_id, suspected.at_ns, suspected.at_ns)
        events.append(inferred("data_lost", loss.node_id, loss, observation, suspected.observation))
        events.append(inferred("outage", loss.node_id, incident, observation, suspected.observation))
    return state, replace(known, suspected=tuple(waiting)), events


def _after_ns(event: Event) -> int:
    return event.at_ns if event.after_ns is None else event.after_ns


def _leaderless_until_ns(state: ClusterState, event: Event, first: Event) -> int | None:
    """Return until when there was certainly no leader; None if another node may have led before the new leader.

    `event` is its `LeaderChange`, and `first` the first event of the same observation.
    """
    observers = observers_by_node(state.observers.values())
    reporting = sum(not observer.is_stale and observer.report.role is not None for observer in observers.values())
    if reporting < len(state.members) // 2 + 1:
        return None
    if isinstance(first.body, StateChange) and not first.is_derived:
        return event.at_ns  # it was pushed when it happened
    *before, last = state.leaderships
    return event.after_ns if _terms_between(before, last) <= 1 else None


def _terms_between(spans: Sequence[LeadershipSpan], last: LeadershipSpan) -> int:
    """Return how many terms after the previous leader the last one leads; 1 if that is unknown.

    0 is no takeover, but one node under two ids, or a conflict.
    """
    before = next((span.term for span in reversed(spans) if span.leader is not None), None)
    return 1 if before is None or last.term is None else last.term - before


def _takeover(known: OpenIncidents, old: str, new: str, event: Event, terms: int, after_ns: int | None) -> Takeover:
    """Return the takeover with the bounds of the time without a leader, of which both ends are uncertain."""
    lost_after_ns, lost_until_ns = known.lost_ns or (_after_ns(event), event.at_ns)
    gap_ns = max(0, (after_ns or 0) - lost_until_ns), max(0, event.at_ns - lost_after_ns)
    return Takeover(old, new, event.at_ns, (lost_after_ns, lost_until_ns), gap_ns, terms)


def open_incident_events(state: ClusterState) -> Iterator[Event]:
    """Yield an event for each open incident, as if it had been noticed only now."""
    health = assess(state)
    for incident in state.open_incidents.incidents:
        if state.last_tick is not None:
            yield inferred(_event_type(incident, health), incident.node, incident, state.last_tick, None)


def _event_type(incident: Incident, health: ClusterHealth) -> str:
    """Return the type of the event that reports the beginning of an incident."""
    if incident.cause in PROBLEMS:
        is_critical = any(problem.is_critical and problem.is_of(incident) for problem in health.problems)
    else:
        is_critical = health.is_quorum_lost or health.has_leader is False
    return "outage" if is_critical else "incident"


def _update_at_tick(
    known: OpenIncidents, state: ClusterState, health: ClusterHealth
) -> tuple[OpenIncidents, list[tuple[str, Incident]]]:
    """Return the open incidents after a tick, and the incidents that began or ended, with the type of their events."""
    observers = observers_by_node(state.observers.values(), connected_only=True)
    if known.takeover is not None:
        known = replace(known, takeover=_update_takeover(known.takeover, state, health, observers))
    changes: list[tuple[str, Incident]] = []
    still_open: list[Incident] = []
    back_ns: dict[str, int] = {}
    ended_ns = known.ended_ns
    for incident in known.incidents:
        ended = _update_incident(incident, known, state, health, observers.get(incident.node), back_ns)
        if ended.until_ns is None:
            still_open.append(ended)
        else:
            changes.append(("incident_resolved", ended))
            if ended.cause not in PROBLEMS:
                ended_ns = max(ended_ns or 0, ended.until_ns)
    for incident in _new_incidents(still_open, known, state, health, observers):
        still_open.append(incident)
        changes.append((_event_type(incident, health), incident))
    takeover = known.takeover
    if takeover is not None and state.now_ns - takeover.at_ns > SETTLED_NS:
        old = observers.get(takeover.old_leader)
        has_incident = any(one.node == takeover.old_leader and one.new_leader is not None for one in still_open)
        # A node that was partitioned returns with a later term, and so ends the leadership of another one.
        is_explained = any(one.cause not in PROBLEMS for one in still_open) or (
            ended_ns is not None and takeover.lost_ns[0] <= ended_ns + SETTLED_NS
        )
        member = health.members.get(takeover.old_leader)
        may_be_disk = old is not None and _may_be_disk(old, takeover)
        # Until it is known what became of the old leader, it may still get an incident, to which the takeover belongs.
        if member is None or has_incident or (is_explained and member.reachability is not Reachability.UNKNOWN):
            takeover = None
        elif state.now_ns - takeover.at_ns > RECONNECT_NS or (
            member.reachability is Reachability.REACHABLE
            and _is_restart_known(old, takeover.lost_ns[0])
            and not may_be_disk
        ):
            transfer = _transfer(takeover, observers, health)
            if transfer is not None:
                changes.append(("incident_resolved", transfer))
                if transfer.cause is not IncidentCause.TRANSFERRED:
                    ended_ns = max(ended_ns or 0, transfer.until_ns or 0)
            takeover = None
    incidents = tuple(still_open)
    if incidents == known.incidents and back_ns == known.back_ns and takeover is known.takeover:
        return known, changes
    return replace(known, incidents=incidents, back_ns=back_ns, takeover=takeover, ended_ns=ended_ns), changes


def _update_takeover(
    takeover: Takeover, state: ClusterState, health: ClusterHealth, observers: Mapping[str, ObserverState]
) -> Takeover | None:
    """Return the takeover with what is known now about the old leader; None if the new leader has no majority."""
    if health.is_quorum_lost:
        return None  # an etcd member that is stopped first transfers leadership, even if no majority is left then
    if takeover.cause is IncidentCause.TRANSFERRED:
        takeover = _with_cause(takeover, state, health, observers)
    old = health.members.get(takeover.old_leader)
    if old is None or old.reachability is Reachability.REACHABLE:
        return takeover
    return replace(takeover, away_ns=state.now_ns)


def _new_incidents(
    still_open: list[Incident],
    known: OpenIncidents,
    state: ClusterState,
    health: ClusterHealth,
    observers: dict[str, ObserverState],
) -> Iterator[Incident]:
    open_causes = {incident.cause for incident in still_open}
    if health.duplicates and IncidentCause.DUPLICATE_ID not in open_causes:
        yield Incident(IncidentCause.DUPLICATE_ID, min(health.duplicates), state.now_ns)
    if health.duplicates or IncidentCause.DUPLICATE_ID in open_causes:
        return  # every other change can be a report about the wrong node
    open_subjects = {incident.subject for incident in still_open}
    for problem in health.problems:
        incident = Incident(problem.cause, problem.node, problem.since_ns, detail=problem.detail, value=problem.value)
        if incident.subject not in open_subjects:
            open_subjects.add(incident.subject)
            yield _with_takeover(incident, known) if incident.cause is IncidentCause.SLOW_DISK else incident
    lost = [member for member in health.members.values() if member.reachability in LOST]
    for member in lost:
        is_new = not member.is_started and state.now_ns - member_since_ns(state, member.id) < START_NS
        if member.id not in open_subjects and not is_new:
            yield _lost_incident(member, known, state, observers.get(member.id))
    if any(conflict.kind is ConflictKind.SPLIT_BRAIN for conflict in state.disagreements):
        if IncidentCause.SPLIT_BRAIN not in open_causes:
            yield Incident(IncidentCause.SPLIT_BRAIN, "", state.now_ns)
    elif health.has_leader is False and not lost and all(incident.cause in PROBLEMS for incident in still_open):
        since_ns = leaderless_since_ns(state)
        if since_ns is not None and state.now_ns - since_ns > NS:  # an election takes less
            yield Incident(IncidentCause.NO_LEADER, "", since_ns)
    if is_flapping(state, state.now_ns) and IncidentCause.FLAPPING not in open_causes:
        elections = find_elections(state, state.now_ns - FLAPPING_NS)
        yield Incident(IncidentCause.FLAPPING, "", elections[0], elections=len(elections))


def _lost_incident(
    member: MemberHealth, known: OpenIncidents, state: ClusterState, observer: ObserverState | None
) -> Incident:
    cause, is_probable = _cause_of_loss(member, observer, state.now_ns)
    since_ns = state.now_ns if member.lost_ns is None else min(member.lost_ns, state.now_ns)
    if observer is not None and member.reachability is Reachability.UNREACHABLE:
        since_ns = max(since_ns, observer.last_report_ns)  # it still ran then
        if member.lost_ns is None and observer.report.has_role(Role.UNREACHABLE):
            since_ns = observer.last_report_ns  # its gateway reported then that it is stopped
    if not member.is_started:
        since_ns = member_since_ns(state, member.id)
    takeover = known.takeover
    if takeover is not None and takeover.old_leader == member.id:
        since_ns = min(max(since_ns, takeover.lost_ns[0]), takeover.lost_ns[1])
    return _with_takeover(Incident(cause, member.id, since_ns, is_probable=is_probable), known)


def _cause_of_loss(member: MemberHealth, observer: ObserverState | None, now_ns: int) -> tuple[IncidentCause, bool]:
    """Return the cause by the present reports, and whether another one would look the same."""
    if not member.is_started:
        return IncidentCause.NOT_STARTED, False
    if member.reachability is Reachability.PARTITIONED:
        return IncidentCause.PARTITIONED, False
    if observer is None:
        return IncidentCause.UNREACHABLE, False
    # The system closes the sockets of a process that ended. Those of a frozen one stay open.
    if observer.is_down or observer.cause in (Cause.REFUSED, Cause.SERVER_CLOSED):
        return IncidentCause.STOPPED, False
    if (
        observer.phase is Phase.LIVE
        and observer.last_ns is not None
        and observer.last_ns - observer.last_report_ns > SETTLED_NS
    ):
        # It responds, but not with a status: a node behind a gateway is stopped, an etcd member may wait for its disk.
        return (IncidentCause.UNREACHABLE, False) if observer.is_member else (IncidentCause.STOPPED, True)
    # The process is frozen, or the whole host is cut off. A login gets no response either.
    last_ns = max(observer.last_report_ns + SETTLED_NS, (observer.since_ns or 0) + CONTACT_NS)
    if observer.cause in (Cause.SILENT, Cause.TIMEOUT) or (observer.phase is not Phase.BACKOFF and now_ns > last_ns):
        return IncidentCause.FROZEN, True
    return IncidentCause.UNREACHABLE, False


def _update_incident(
    incident: Incident,
    known: OpenIncidents,
    state: ClusterState,
    health: ClusterHealth,
    observer: ObserverState | None,
    back_ns: dict[str, int],
) -> Incident:
    """Return the incident as it is now. `until_ns` is set if it is over."""
    now_ns = state.now_ns
    match incident.cause:
        case IncidentCause.FLAPPING:
            elections = find_elections(state, state.now_ns - FLAPPING_NS)
            if is_flapping(state, now_ns):
                new = sum(at_ns > now_ns - NS for at_ns in elections)
                return replace(incident, elections=incident.elections + new)
            return replace(incident, until_ns=max(elections, default=now_ns))
        case IncidentCause.SPLIT_BRAIN:
            is_over = all(conflict.kind is not ConflictKind.SPLIT_BRAIN for conflict in state.disagreements)
            return replace(incident, until_ns=now_ns) if is_over else incident
        case IncidentCause.DUPLICATE_ID:
            # Both can be followers for a while, which looks like one node with two gateways.
            observers = [one for one in state.observers.values() if one.phase not in NOT_CONNECTED]
            is_over = not health.duplicates and sum(one.node == incident.node for one in observers) < 2
            return replace(incident, until_ns=now_ns) if is_over else incident
        case IncidentCause.NO_LEADER:
            return replace(incident, until_ns=now_ns) if health.has_leader else incident
    if incident.cause in PROBLEMS:
        if incident.cause is IncidentCause.SLOW_DISK:
            incident = _with_takeover(incident, known)
        return _update_problem(incident, state, health, observer)
    return _update_loss(_with_takeover(incident, known), known, state, health, observer, back_ns)


def _update_problem(
    incident: Incident, state: ClusterState, health: ClusterHealth, observer: ObserverState | None
) -> Incident:
    """Return the incident of a member that takes part, with the worst value so far."""
    now_ns = state.now_ns
    if incident.node and incident.node not in state.members:
        return replace(incident, until_ns=now_ns)  # it was removed from the cluster
    problem = next((problem for problem in health.problems if problem.is_of(incident)), None)
    if problem is not None:
        is_less = incident.cause is IncidentCause.SLOW_DISK and (problem.value or 0) < (incident.value or 0)
        is_same = (problem.detail, problem.value) == (incident.detail, incident.value)
        return incident if is_less or is_same else replace(incident, detail=problem.detail, value=problem.value)
    if all(other.is_stale for other in state.observers.values()):
        return incident  # nothing shows that it is over
    if incident.cause not in (IncidentCause.SLOW_DISK, IncidentCause.DEFRAGMENTATION):
        return replace(incident, until_ns=now_ns)
    if observer is None or not has_valid_storage(observer, now_ns):
        return incident
    if incident.cause is IncidentCause.SLOW_DISK:
        return replace(incident, until_ns=max(incident.since_ns, last_slow_write_ns(observer)))
    latest = observer.report.storage[-1]
    if latest.value.is_defragmenting:
        return incident  # its next report is a little late
    detail = f"{incident.detail} became {size_text(latest.value.size_bytes or 0)}"
    return replace(incident, until_ns=latest.at_ns, detail=detail)


def _update_loss(
    incident: Incident,
    known: OpenIncidents,
    state: ClusterState,
    health: ClusterHealth,
    observer: ObserverState | None,
    back_ns: dict[str, int],
) -> Incident:
    """Return the incident of a lost member as it is now."""
    now_ns = state.now_ns
    member = health.members.get(incident.node)
    if member is None:
        return replace(incident, until_ns=now_ns)  # it was removed from the cluster
    if member.reachability is not Reachability.REACHABLE or not health.has_leader:
        if member.reachability not in LOST or incident.cause is IncidentCause.PARTITIONED:
            return incident
        cause, is_probable = _cause_of_loss(member, observer, now_ns)
        if cause is IncidentCause.PARTITIONED and incident.cause is not IncidentCause.UNREACHABLE:
            # A process that continues or starts again first has to find the leader.
            since_ns = known.back_ns.get(incident.node, now_ns)
            if now_ns - since_ns <= CUT_OFF_NS:
                back_ns[incident.node] = since_ns
                return incident
        if cause is IncidentCause.UNREACHABLE or (incident.cause is IncidentCause.STOPPED and is_probable):
            return incident
        return replace(incident, cause=cause, is_probable=is_probable)
    since_ns = back_ns[incident.node] = known.back_ns.get(incident.node, now_ns)
    is_certain = incident.cause is IncidentCause.STOPPED and not incident.is_probable
    has_own_report = observer is None or (
        observer.last_report_ns >= since_ns and _is_restart_known(observer, incident.since_ns)
    )
    if not is_certain and not has_own_report and now_ns - since_ns < RECONNECT_NS:
        return incident
    del back_ns[incident.node]
    return replace(_with_final_cause(incident, observer), until_ns=since_ns)


def _process_start(observer: ObserverState) -> tuple[int, int] | None:
    """Return when the latest uptime was reported, and the start time that follows from it; None if it is unknown."""
    status, uptime = observer.report.status, observer.report.uptime
    reports = (
        None if status is None else (status.at_ns, uptime_ns(status.value)),
        None if uptime is None else (uptime.at_ns, uptime.value.current_ns),
    )
    found = [(at_ns, at_ns - up_ns) for at_ns, up_ns in filter(None, reports) if up_ns is not None]
    return max(found, default=None)


def _is_restart_known(observer: ObserverState | None, since_ns: int) -> bool:
    """Return whether a node's gateway has shown, as far as it can, whether the process restarted after that time."""
    if observer is None or (observer.opened_ns is not None and observer.opened_ns <= since_ns):
        return True
    start = _process_start(observer)
    return observer.opened_ns is not None and start is not None and start[0] >= observer.opened_ns


def _has_restarted(observer: ObserverState, since_ns: int) -> bool:
    start = _process_start(observer)
    return start is not None and start[1] > since_ns - NS  # an uptime can be in whole seconds


def _with_takeover(incident: Incident, known: OpenIncidents) -> Incident:
    takeover = known.takeover
    if incident.new_leader is not None or takeover is None or takeover.old_leader != incident.node:
        return incident
    return replace(incident, new_leader=takeover.new_leader, takeover_ns=takeover.gap_ns)


def _with_final_cause(incident: Incident, observer: ObserverState | None) -> Incident:
    """Return the incident with the cause that the node's own reports show after it is back."""
    if incident.cause is IncidentCause.PARTITIONED or observer is None:
        return incident
    if _has_restarted(observer, incident.since_ns):
        return replace(incident, cause=IncidentCause.STOPPED, is_probable=False)
    if incident.cause is not IncidentCause.UNREACHABLE:
        return incident
    # Its process continued. If the socket stayed open, it was frozen; otherwise its host was cut off, too.
    cause = IncidentCause.PARTITIONED
    if observer.opened_ns is not None and observer.opened_ns <= incident.since_ns:
        cause = IncidentCause.SLOW if observer.is_member else IncidentCause.FROZEN  # a frozen member is known as such
    return replace(incident, cause=cause, is_probable=True)


def _may_be_disk(old: ObserverState, takeover: Takeover) -> bool:
    """Return whether the next reports of the old leader may show that its disk is slow."""
    reports = old.report.storage
    since_takeover = [report.value.writes for report in reports if report.at_ns >= takeover.at_ns]
    return bool(reports) and (not since_takeover or any(one.slow for writes in since_takeover for one in writes))


def _with_cause(
    takeover: Takeover, state: ClusterState, health: ClusterHealth, observers: Mapping[str, ObserverState]
) -> Takeover:
    """Return the takeover with its cause if the old leader does not respond, even if only for a few seconds."""
    old, observer = health.members.get(takeover.old_leader), observers.get(takeover.old_leader)
    if old is None or observer is None or observer.last_ns is None:
        return takeover
    if old.lost_ns is not None:
        # The time of the last response is in whole seconds.
        is_running = observer.last_ns > old.lost_ns + 2 * NS
        return replace(takeover, cause=IncidentCause.PARTITIONED if is_running else IncidentCause.FROZEN)
    # After a transfer, it follows within a round trip, and pushes that, except behind a Go gateway.
    is_push_missing = not observer.is_go_gateway and observer.last_ns < takeover.at_ns < state.now_ns - NS
    if observer.phase is Phase.LIVE and (is_push_missing or state.now_ns - observer.last_report_ns > CONFIRM_NS):
        return replace(takeover, cause=IncidentCause.FROZEN)
    # A transfer takes one round trip. A leader that loses its majority steps down before the others elect another one.
    is_too_long = takeover.gap_ns[0] > NS // 2
    if is_too_long and _is_deposed(takeover, state.role_spans.get(takeover.old_leader, ())):
        return replace(takeover, terms=2)
    is_unanswered = observer.last_ns > takeover.at_ns and _is_unanswered(observers.get(takeover.new_leader), takeover)
    if observer.is_member and _led_until_ns(observer) > takeover.at_ns + NS:
        return replace(takeover, cause=IncidentCause.SLOW)  # if it were partitioned, it would know no leader by then
    if is_too_long or is_unanswered or _led_until_ns(observer) > takeover.at_ns + NS // 2:
        return replace(takeover, cause=IncidentCause.PARTITIONED)
    return takeover


def _is_deposed(takeover: Takeover, spans: Sequence[RoleSpan]) -> bool:
    """Return whether the old leader stepped down for a later term, which then was that of another candidate."""
    return any(
        before.role is Role.LEADER and (span.term or 0) > (before.term or 0)
        for before, span in pairwise(spans)
        if span.since_ns >= takeover.lost_ns[0]
    )


def _is_unanswered(new: ObserverState | None, takeover: Takeover) -> bool:
    """Return whether other members respond to the new leader, but the old one does not."""
    results = None if new is None else new.report.peer_latency
    if results is None or results.at_ns < takeover.at_ns:
        return False
    contacts_s = {peer: result.last_contact_unix or 0 for peer, result in results.value.items()}
    old_s = contacts_s.get(takeover.old_leader)
    return old_s is not None and max(contacts_s.values()) - old_s >= 2  # in whole seconds


def _led_until_ns(observer: ObserverState) -> int:
    """Return until when a leader certainly claimed to lead; 0 if that is unknown."""
    if observer.report.has_role(Role.LEADER):
        return observer.last_report_ns
    # A Go gateway does not push that it follows now.
    return 0 if observer.report.role is None or observer.is_go_gateway else observer.report.role.at_ns


def _slowness(takeover: Takeover, new: ObserverState | None) -> tuple[IncidentCause, str] | None:
    """Return the cause and the node if the new leader waits long for responses; the node is "" if all are slow.

    Most responses are late if a disk or the network is slow, but only the first ones after a pause.
    """
    results = None if new is None else new.report.peer_latency
    if results is None or results.at_ns < takeover.at_ns:
        return None
    found = {peer: result.append_entries or result.aggregated for peer, result in results.value.items()}
    slow = {peer for peer, stats in found.items() if stats is not None and (stats.p50_value_ms or 0) >= SLOW_MS}
    if takeover.old_leader in slow:
        return IncidentCause.SLOW, takeover.old_leader if len(slow) == 1 else ""
    late = {peer for peer, stats in found.items() if stats is not None and (stats.p99_value_ms or 0) >= SLOW_MS}
    return (IncidentCause.FROZEN, takeover.old_leader) if late == {takeover.old_leader} else None


def _transfer(takeover: Takeover, observers: Mapping[str, ObserverState], health: ClusterHealth) -> Incident | None:
    """Return an incident for a change of the leader that no other incident explains."""
    old, observer = health.members.get(takeover.old_leader), observers.get(takeover.old_leader)
    if old is None or old.reachability is not Reachability.REACHABLE:
        return None
    has_restarted = observer is not None and _has_restarted(observer, takeover.lost_ns[0])
    cause, node = IncidentCause.STOPPED if has_restarted else takeover.cause, takeover.old_leader
    if cause is IncidentCause.TRANSFERRED:
        cause, node = _slowness(takeover, observers.get(takeover.new_leader)) or (cause, node)
    if cause is IncidentCause.TRANSFERRED and takeover.terms > 1:
        return None  # a transfer takes one election, but the cause of several is unknown
    # An election after lost heartbeats looks the same: the old leader leads until it gets a message of the new term.
    is_transfer = cause is IncidentCause.TRANSFERRED
    return Incident(
        cause,
        node,
        takeover.at_ns if is_transfer else takeover.lost_ns[0],
        takeover.at_ns if is_transfer else max(takeover.at_ns, takeover.away_ns),
        not has_restarted,
        takeover.new_leader,
        takeover.gap_ns,
    )
