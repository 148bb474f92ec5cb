"""The stage of the fold that merges the reports of all nodes into one view of the cluster.

Each node is merged from its own gateway's report, the leader's, and what other nodes say. Only a report makes a node
unreachable: a missing status makes it unknown.
"""

from collections.abc import Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster import role_history
from helios_desktop.core.cluster.apply_message import are_entries_pending, members_of
from helios_desktop.core.cluster.leadership import LeadershipClaim, find_leader, is_leader_unknown
from helios_desktop.core.cluster.state import (
    MAX_SPANS,
    ClusterState,
    LeadershipSpan,
    NodeState,
    ObserverState,
    Role,
    Sourced,
    observers_by_node,
)
from helios_desktop.core.model.messages import MAX_MEMBERS, PeerChange, PeerLatency, Stats, Status, StatusPeer
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Observation

STALL_AFTER_NS: Final = 15_000_000_000
_STEADY_NS: Final = STATUS_PERIOD_NS * 3 // 2
_STEADY_STREAK: Final = 3
"""How many status messages in a row must have moved the commit index before a pause is reported as a stall. An idle
cluster is not stalled."""
SAME_PERIOD_NS: Final = 500_000_000
"""Status messages that arrive this close together were sent at the same tick of the gateway."""


class Sources(Struct, frozen=True, gc=False):
    """What the nodes are merged from.

    observers: by node
    leader:    the observer of the leader, if it has one
    reports:   how the leader's RPCs to each peer went; without a leader, those of candidates to nodes without a report
    latency:   AppendEntries round trips from the leader to each peer; latency_ns: when they were reported
    details:   what the leader of a Go gateway reports about each peer in its status
    """

    observers: Mapping[str, ObserverState]
    leader: ObserverState | None
    reports: Mapping[str, PeerLatency]
    latency: Mapping[str, Stats]
    latency_ns: int | None
    details: Mapping[str, StatusPeer]


def members_after_peer_change(members: frozenset[str], change: PeerChange) -> frozenset[str]:
    """Apply a pushed membership change. Return the same object if it is known, or if there are too many members."""
    kind = change.event_type.lower()
    if kind == "added" and change.peer_id and change.peer_id not in members and len(members) < MAX_MEMBERS:
        return members | {change.peer_id}
    if kind == "removed" and change.peer_id in members:
        return members - {change.peer_id}
    return members


def learners_after_report(learners: frozenset[str], observer: ObserverState) -> frozenset[str]:
    """Apply the role that a node reports. While its role is unknown, it stays what it was.

    Some sources also report which peers are learners, because these may never have started. Those name a `member_id`.
    """
    node, role, status = observer.node, observer.report.role, observer.report.status
    if status is not None:
        listed = [peer for peer in status.value.peer_details if peer.member_id]
        learners = learners - {peer.id for peer in listed} | {peer.id for peer in listed if peer.is_learner}
    if node is None or role is None or role.value in (Role.UNREACHABLE, Role.UNKNOWN):
        return learners
    if role.value is Role.LEARNER:
        return learners | {node}
    return learners - {node}


def members_after_status(
    state: ClusterState, before: ObserverState, after: ObserverState
) -> tuple[frozenset[str], tuple[PeerChange, ...]]:
    """Apply the peers that a status lists. Returns the members, and the changes that no push has reported.

    The leader's list replaces the known members. From other nodes only a difference to their own last list counts,
    because they may lag behind the leader. A change also needs a difference in this node's own list: a new leader that
    never knew a member, because only its predecessor applied the change, has not removed it (wire.md §4, row 17).
    """
    status = after.report.status
    listed = None if status is None else members_of(status.value)
    if status is None or listed is None or listed == state.members:
        return state.members, ()
    if not state.members:
        return listed, ()
    last = before.report.status if before.node == after.node else None
    earlier = None if last is None else members_of(last.value)
    is_leader = after.report.has_role(Role.LEADER)
    if is_leader and (state.term is None or (after.report.term or 0) >= state.term):
        added, removed = listed - state.members, state.members - listed
    elif earlier is not None:
        added, removed = listed - earlier - state.members, (earlier - listed) & state.members
    elif any(other.report.has_role(Role.LEADER) and not other.is_stale for other in state.observers.values()):
        return state.members, ()
    else:
        # The first list of a node while no leader reports: nothing has changed.
        known = state.members | listed
        return (known if len(known) <= MAX_MEMBERS else state.members), ()
    members = (state.members | added) - removed
    if not (added or removed) or len(members) > MAX_MEMBERS:
        return state.members, ()
    if earlier is None:
        return members, ()  # the first list of a node: nothing has changed
    addresses = {peer.id: peer.address or None for peer in status.value.peer_details}
    renamed = frozenset() if last is None else _renamed(last.value, status.value)
    changes = [PeerChange(peer, "added", addresses.get(peer)) for peer in sorted(added - earlier - renamed)]
    changes += [PeerChange(peer, "removed") for peer in sorted((removed & earlier) - renamed)]
    return members, tuple(changes)


def _renamed(before: Status, after: Status) -> frozenset[str]:
    """Return the old and new names of renamed peers. An etcd member gets its name when it first starts."""
    names = {peer.member_id: peer.id for peer in before.peer_details if peer.member_id}
    pairs = ({names.get(peer.member_id, peer.id), peer.id} for peer in after.peer_details)
    return frozenset(name for pair in pairs if len(pair) > 1 for name in pair)


def merge(state: ClusterState, observation: Observation) -> ClusterState:
    """Merge everything: leader, term, commit index and nodes. Parts that do not change stay the same objects."""
    observers = observers_by_node(state.observers.values(), connected_only=True)
    now_ns = observation.received_ns
    claim = find_leader(state, observers)
    is_known = claim is not None or not is_leader_unknown(state, observers, now_ns)
    terms = [state.term, *[observer.report.term for observer in observers.values() if not observer.is_stale]]
    highest = max([term for term in terms if term is not None], default=None)
    if highest != state.term:
        state = replace(state, term=highest)
    state = _merge_commit_index(_merge_leader(state, claim, now_ns, is_known=is_known), observers)
    return _merge_nodes(state, find_sources(state, observers), observation)


def _merge_leader(state: ClusterState, claim: LeadershipClaim | None, now_ns: int, *, is_known: bool) -> ClusterState:
    leader = None if claim is None else claim.leader
    term = (claim.term if claim is not None else 0) or None
    spans = state.leaderships
    if spans and spans[-1].until_ns is None:
        last = spans[-1]
        if is_known and last.leader == leader and (term is None or last.term == term):
            return state
        spans = (*spans[:-1], replace(last, until_ns=now_ns))
    if is_known and (spans or leader is not None):
        span = LeadershipSpan(leader, term if leader is not None else state.term, now_ns)
        spans = (*spans, span)[-MAX_SPANS:]
    if spans is state.leaderships:
        return state
    since_ns = None if leader is None else now_ns
    last_led_term = max(state.last_led_term, term or 0)
    return replace(state, leader=leader, leader_since_ns=since_ns, leaderships=spans, last_led_term=last_led_term)


def _merge_commit_index(state: ClusterState, observers: Mapping[str, ObserverState]) -> ClusterState:
    """Take the commit index from the leader; without its report, the highest one that any node reports."""
    leader = None if state.leader is None else observers.get(state.leader)
    if leader is not None:
        last, role = leader.report.status, leader.report.role
        if leader.is_stale or last is None or (role is not None and last.at_ns < role.at_ns):
            leader = None  # a status from before it became leader can be behind
    status = _highest_committed(observers) if leader is None else leader.report.status
    index = None if status is None else status.value.commit_index
    if status is None or index is None:
        return state
    known, moved_ns, at_ns = state.commit_index, state.commit_moved_ns, status.observation.received_ns
    if leader is not None and known is not None and index < known and state.is_commit_stalled:
        # A commit index that falls does not mean that entries are committed again.
        return replace(state, commit_index=index, commit_streak=0)
    if known is None or index > known or (leader is not None and index < known):
        streak = 0
        if known is not None and index > known and moved_ns is not None:
            streak = min(state.commit_streak + 1, _STEADY_STREAK) if at_ns - moved_ns <= _STEADY_NS else 1
        return replace(state, commit_index=index, commit_moved_ns=at_ns, commit_streak=streak, is_commit_stalled=False)
    # Only a status that arrived now and repeats the index shows that it is still the same.
    if at_ns != state.now_ns or index < known or moved_ns is None or at_ns - moved_ns < STALL_AFTER_NS:
        return state
    is_pending = are_entries_pending(status.value)
    if is_pending is not None and leader is None:
        # A follower's log can be ahead of its leader's, so it does not show what is pending (wire.md §3.1).
        return state
    if is_pending and leader is not None and leader.report.pending_since_ns == at_ns:
        return state  # these entries are new, and may be committed in a moment
    is_stalled = state.commit_streak >= _STEADY_STREAK if is_pending is None else is_pending
    return state if is_stalled == state.is_commit_stalled else replace(state, is_commit_stalled=is_stalled)


def _highest_committed(observers: Mapping[str, ObserverState]) -> Sourced[Status] | None:
    best: Sourced[Status] | None = None
    highest = -1
    for observer in observers.values():
        status = observer.report.status
        index = None if status is None or observer.is_stale else status.value.commit_index
        if index is not None and index >= highest:
            best, highest = status, index
    return best


# --- Nodes ------------------------------------------------------------------------------------------------------------


def find_sources(state: ClusterState, observers: Mapping[str, ObserverState]) -> Sources:
    """Collect the sources for all nodes at once."""
    leader = None if state.leader is None else observers.get(state.leader)
    reports: Mapping[str, PeerLatency] = {}
    if leader is not None:
        reports = rpc_results(leader, Role.LEADER)
    elif state.leader is None:
        reports = _candidate_results(observers)
    if leader is None:
        return Sources(observers, None, reports, {}, None, {})
    details, status = {}, leader.report.status
    if status is not None and not leader.is_stale:
        for peer in status.value.peers or ():
            if not isinstance(peer, str):
                details[peer.id] = peer
    latency, role = leader.report.latency, leader.report.role
    if latency is None or role is None or latency.at_ns < role.at_ns:
        return Sources(observers, leader, reports, {}, None, details)
    round_trips = {}
    for name, measured in (latency.value.peers or {}).items():
        by_rpc = measured.append_entries
        stats = by_rpc if by_rpc is not None and by_rpc.count else measured.aggregated
        if stats is not None and stats.count:
            round_trips[name] = stats
    return Sources(observers, leader, reports, round_trips, latency.at_ns, details)


def rpc_results(observer: ObserverState, role: Role) -> Mapping[str, PeerLatency]:
    """Return what a node with this role last reported about its RPCs to each peer; empty if that is old."""
    peer_latency, known = observer.report.peer_latency, observer.report.role
    if observer.is_stale or peer_latency is None or known is None or known.value is not role:
        return {}
    # A report from before its present role is about the RPCs of another role.
    return {} if peer_latency.observation.received_ns < known.observation.received_ns else peer_latency.value


def _merge_nodes(state: ClusterState, sources: Sources, observation: Observation) -> ClusterState:
    unreachable = _find_unreachable(state, sources.observers, sources.reports, observation)
    if unreachable is not state.unreachable:
        state = replace(state, unreachable=unreachable)
    nodes, new_roles = {}, []
    is_same = len(state.nodes) == len(state.members)
    for name in sorted(state.members):
        known = state.nodes.get(name)
        merged = merge_node(name, known, state, sources)
        if known is None or merged != known:
            if known is None or (known.role, known.term, known.is_stale) != (merged.role, merged.term, merged.is_stale):
                new_roles.append(merged)
            known, is_same = merged, False
        nodes[name] = known
    if is_same:
        return state
    removed = sorted(state.nodes.keys() - nodes.keys())
    if new_roles or removed:
        role_spans = role_history.update_role_spans(state.role_spans, new_roles, removed, observation.received_ns)
        return replace(state, nodes=nodes, role_spans=role_spans)
    return replace(state, nodes=nodes)


def merge_node(name: str, known: NodeState | None, state: ClusterState, sources: Sources) -> NodeState:
    """Merge one member. `known` is the last result, whose lag stays until there is a newer one."""
    observer, result, detail = sources.observers.get(name), sources.reports.get(name), sources.details.get(name)
    address = "" if detail is None else detail.address
    if not address and known is not None:
        address = known.address
    if not address:
        address = (result.address if result is not None else "") or _listed_address(name, sources)
    if observer is not None:
        return _merge_reporting(name, known, state, sources, observer, result, address)
    # Only others report the node, because no gateway of its own has sent anything.
    role, term, source, reported_ns = Role.UNKNOWN, None, None, None
    is_reachable = None if result is None else result.reachable
    if name in state.unreachable:
        reason = state.unreachable[name]
        role, reported_ns, is_reachable = Role.UNREACHABLE, reason.at_ns, False
        source = state.observers.get(reason.observation.observer)
    elif name == state.leader:
        role, term = Role.LEADER, state.leaderships[-1].term
        source = _find_follower(name, sources)
        reported_ns = None if source is None or source.report.status is None else source.report.status.at_ns
        is_reachable = True if source is not None and not source.is_stale else None
    elif result is not None and sources.leader is not None and sources.leader.report.peer_latency is not None:
        source, reported_ns = sources.leader, sources.leader.report.peer_latency.at_ns
    lag, lag_ns = _lag(name, known, sources, None, is_reachable=is_reachable)
    latency = None if name == state.leader else sources.latency.get(name)
    return NodeState(
        id=name,
        role=role,
        address=address,
        term=term,
        reported_by="" if source is None else source.name,
        reported_ns=reported_ns,
        is_stale=source is None or source.is_stale,
        lag=lag,
        lag_ns=lag_ns,
        latency=latency,
        latency_ns=None if latency is None else sources.latency_ns,
        is_reachable=is_reachable,
    )


def _candidate_results(observers: Mapping[str, ObserverState]) -> Mapping[str, PeerLatency]:
    """Return how the RPCs of candidates went, to nodes that do not report themselves.

    An isolated candidate reaches no other node, which says nothing about the others.
    """
    return {
        peer: result
        for candidate in observers.values()
        for peer, result in rpc_results(candidate, Role.CANDIDATE).items()
        if peer not in observers or observers[peer].is_stale
    }


def _listed_address(name: str, sources: Sources) -> str:
    """Return the node's address from the status of any other node, "" if there is none."""
    for observer in sources.observers.values():
        if (observer.is_go_gateway or observer.is_member) and observer.report.status is not None:
            for peer in observer.report.status.value.peers or ():
                if not isinstance(peer, str) and peer.id == name and peer.address:
                    return peer.address
    return ""


def _merge_reporting(
    name: str,
    known: NodeState | None,
    state: ClusterState,
    sources: Sources,
    observer: ObserverState,
    result: PeerLatency | None,
    address: str,
) -> NodeState:
    """Merge a node whose own gateway is connected, or was."""
    report = observer.report
    status = None if report.status is None else report.status.value
    role = Role.UNKNOWN if report.role is None else report.role.value
    term, reported_by, is_stale = report.term, observer.name, observer.is_stale
    own_report_ns = None if report.status is None else report.status.at_ns
    reported_ns = own_report_ns if own_report_ns is not None or report.role is None else report.role.at_ns
    is_reachable: bool | None = True
    if name in state.unreachable:
        is_reachable = False
        role = Role.UNREACHABLE if observer.is_stale else role
    elif observer.is_stale:
        is_reachable = None if result is None else result.reachable
        follower = _find_follower(name, sources) if name == state.leader else None
        if follower is not None and follower.report.status is not None and not follower.is_stale:
            # Its own gateway is lost, but others still report it as their leader.
            role, term, is_reachable = Role.LEADER, state.leaderships[-1].term, True
            reported_by, reported_ns, is_stale = follower.name, follower.report.status.at_ns, False
    lag, lag_ns = _lag(name, known, sources, observer, is_reachable=is_reachable)
    latency = None if name == state.leader else sources.latency.get(name)
    return NodeState(
        id=name,
        role=role,
        address=address,
        term=term,
        commit_index=None if status is None else status.commit_index,
        last_applied=None if status is None else status.last_applied,
        leader=None if status is None else status.leader_id,
        reported_by=reported_by,
        reported_ns=reported_ns,
        is_direct=reported_by == observer.name,
        is_stale=is_stale,
        own_report_ns=own_report_ns,
        is_own_report_stale=observer.is_stale,
        lag=lag,
        lag_ns=lag_ns,
        latency=latency,
        latency_ns=None if latency is None else sources.latency_ns,
        uptime_ns=None if report.uptime is None else report.uptime.value.current_ns,
        uptime_reported_ns=None if report.uptime is None else report.uptime.at_ns,
        history=None if report.uptime_history is None else report.uptime_history.value,
        snapshot=report.snapshot,
        is_reachable=is_reachable,
    )


def _find_follower(leader: str, sources: Sources) -> ObserverState | None:
    """Return the latest report that names this leader, preferably one that is not stale."""
    followers = [
        observer
        for observer in sources.observers.values()
        if observer.report.status is not None and observer.report.status.value.leader_id == leader
    ]
    return max(followers, key=lambda observer: (not observer.is_stale, observer.last_status_ns or 0), default=None)


def _lag(
    name: str, known: NodeState | None, sources: Sources, observer: ObserverState | None, *, is_reachable: bool | None
) -> tuple[int | None, int | None]:
    """Return how many committed entries the node is missing, and when that was reported.

    It follows from the leader's match index, or from a status of the node that is not older than the leader's: it is
    missing what the leader had committed by then. Otherwise the known lag stays.
    """
    leader = sources.leader
    if leader is None or leader.report.status is None or leader is observer:
        return None, None
    committed, leader_ns = leader.report.status.value.commit_index, leader.report.status.at_ns
    detail = sources.details.get(name)
    if committed is not None and detail is not None and detail.match_index is not None:
        return max(0, committed - detail.match_index), leader_ns
    if is_reachable is False:
        return None, None  # the lag grows, and there is no report of it
    status = None if observer is None else observer.report.status
    index = None if status is None or leader_ns - status.at_ns > SAME_PERIOD_NS else status.value.commit_index
    if committed is not None and status is not None and index is not None:
        return max(0, committed - index), max(status.at_ns, leader_ns)
    return (None, None) if known is None else (known.lag, known.lag_ns)


Reports = Mapping[str, PeerLatency]
"""How the RPCs to each peer went."""

RPC_SENDERS: Final = frozenset({Role.LEADER, Role.CANDIDATE})
"""Roles that send RPCs to their peers, so that what they report about them is new (wire.md §3.1)."""


def _find_unreachable(
    state: ClusterState, observers: Mapping[str, ObserverState], reports: Reports, observation: Observation
) -> Mapping[str, Sourced[str]]:
    """Return the reason for each unreachable member, as a phrase; the same object if these are the same members.

    observers: by node
    """
    found: dict[str, Sourced[str]] = {}
    for node in sorted(state.members):
        known = state.unreachable.get(node)
        reason = _why_unreachable(node, state, observers, reports.get(node))
        if reason:
            found[node] = known if known is not None else Sourced(reason, observation)
        elif known is not None and not _is_reachable_again(node, known, state, observers.get(node), reports.get(node)):
            found[node] = known
    return state.unreachable if found.keys() == state.unreachable.keys() else found


def _why_unreachable(
    node: str, state: ClusterState, observers: Mapping[str, ObserverState], report: PeerLatency | None
) -> str:
    """Return the reason as a phrase; "" if the node is not reported as unreachable."""
    observer, leader = observers.get(node), None if state.leader is None else observers.get(state.leader)
    if observer is not None and report is not None and report.reachable and leader is not None:
        peer_latency = leader.report.peer_latency
        silent_ns = 0 if peer_latency is None else peer_latency.at_ns - observer.last_report_ns
        if silent_ns > observer.stale_after_ns and not observer.report.has_role(Role.UNREACHABLE):
            return ""  # only its gateway is down: the leader still reaches the node itself
    if observer is not None and observer.is_down:
        if observer.report.has_role(Role.UNREACHABLE):
            return "its own gateway reports that the node is stopped"
        return "it refuses connections"
    if node != state.leader and report is not None and report.reachable is False:
        errors = report.consecutive_errors
        return "no response to its peers" if not errors else f"no response to its peers, {errors} times in a row"
    return ""


def _is_reachable_again(
    node: str, known: Sourced[str], state: ClusterState, observer: ObserverState | None, report: PeerLatency | None
) -> bool:
    """Return whether the source that reported the node as unreachable now reports it as reachable, or cannot know.

    observer: the observer of the node
    """
    if report is not None and report.reachable is not None:
        return report.reachable
    is_fresh = observer is not None and not observer.is_stale
    if node == state.leader and is_fresh:
        return True
    if observer is not None and observer.name == known.observation.observer:
        return is_fresh and observer.last_status_ns is not None and observer.last_status_ns > known.at_ns
    # A peer reported it. That stays true during an election. Afterwards, only a node that sends RPCs can know better.
    peer = state.observers.get(known.observation.observer)
    if peer is None or peer.report.role is None:
        return True
    if peer.is_stale:
        return state.now_ns - peer.last_report_ns > peer.stale_after_ns
    is_old = state.now_ns - peer.report.role.at_ns > peer.stale_after_ns
    return is_old and peer.report.role.value not in RPC_SENDERS
