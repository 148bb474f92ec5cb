"""Track cluster membership by reconciling the member lists that the servers report.

The lists can disagree. If several members vanish from a list at once, and no quorum of voters reports that same list,
they are marked as "dropped". A dropped member still counts as a member for a grace period before it is removed.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, MemberChange
from helios_desktop.core.diagnosis.health.evidence import quorum_of
from helios_desktop.core.diagnosis.health.joining import admit_new_members
from helios_desktop.core.diagnosis.health.role_spans import MAX_REMOVED, rename_role_spans
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.member_colours import assign_slots
from helios_desktop.core.model.member_report import ListedMember, Role
from helios_desktop.core.model.observation import Observation
from helios_protocol.messages import MAX_MEMBERS, PeerChange
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS

KEPT_CHANGES_NS: Final = 600 * NS
"""Retention time for member changes, chosen to be long enough for users to notice them.

Also the grace period before the monitor removes members that vanished from a server's member list without a quorum's
agreement.
"""
_MAX_CHANGES: Final = 200  # arbitrary limit on the state's size
_CHANGES: Final = ("added", "removed")

Members = Mapping[str, ListedMember]


def with_change(state: ClusterState, change: MemberChange) -> ClusterState:
    """Add `change` to the history of member changes, keeping the last 200. The member list is not updated."""
    return replace(state, changes=(*state.changes[1 - _MAX_CHANGES :], change))


def forget_old_changes(state: ClusterState) -> ClusterState:
    """Expire member changes that are past their retention time (`KEPT_CHANGES_NS`).

    A "dropped" change records that a node vanished from a server's member list without a quorum's agreement. It times
    the node's deferred removal, so it is kept for as long as the monitor still counts the node as a member.
    """
    changes = tuple(
        change
        for change in state.changes
        if state.now_ns - change.at_ns <= KEPT_CHANGES_NS or (change.kind == "dropped" and change.node in state.members)
    )
    return state if len(changes) == len(state.changes) else replace(state, changes=changes)


def after_peer_change(state: ClusterState, change: PeerChange, observation: Observation) -> ClusterState:
    """Apply a server-pushed membership change to the member list, and add it to the change history.

    Args:
        state: The cluster state. It is returned unchanged if it already reflects the change, has no members yet, or
            would exceed `MAX_MEMBERS`.
        change: The membership change that a server pushed.
        observation: The message that contained `change`. Its arrival time is used as the time of the change.
    """
    kind = change.event_type.lower()
    node = change.peer_id
    members = state.members
    if kind == "added" and node and node not in members and 0 < len(members) < MAX_MEMBERS:
        members = {**members, node: ListedMember(node, change.peer_address or "")}
    elif kind == "removed" and node in members:
        members = {other: member for other, member in members.items() if other != node}
    else:
        return state

    at_ns = observation.received_ns
    state = admit_new_members(state, _with_members(state, members))
    return with_change(state, MemberChange(kind, node, at_ns, at_ns))


def after_member_list(
    state: ClusterState, before: ObserverState, after: ObserverState
) -> tuple[ClusterState, list[PeerChange]]:
    """Update the known members from the member list that one server reports.

    The leader's list replaces the known members. A follower's list can be out of date, so only the changes since its
    previous list are applied.

    Not every update is a membership event. For example, a new leader that never learned of an added member has not
    removed it (wire.md §4). Additions and removals therefore normally become events only if this server's own list
    changed.

    Args:
        state: The state with the members known so far.
        before: The server's state with its previous list.
        after: The server's state with its new list.

    Returns:
        The new state, and the events (promotions, additions and removals) that the server has not already pushed.
    """
    new_list = _member_list(after)
    old_list = _member_list(before) if before.node == after.node else None
    if new_list is None:
        return state, []
    # Fast path. Members without a `member_id` cannot use it, because their learner flag depends on their role.
    if new_list == state.members and not state.changes and all(member.member_id for member in new_list.values()):
        return state, []

    is_in_latest_term = (after.report.latest_term or 0) >= (state.term or 0)
    is_leader = after.report.has_role(Role.LEADER) and is_in_latest_term
    has_changed = old_list is not None and old_list != new_list

    old_learner_ids = _learner_ids(state.members) & _learner_ids(old_list or {})
    # A member that was known only by its ID has no name to keep.
    is_first_full_list = before.report.is_locked_out and before.report.hides_members
    state = _with_details(state, new_list, after, is_current=is_leader or has_changed or is_first_full_list)
    promoted_ids = old_learner_ids - _learner_ids(state.members)
    promotions = [
        PeerChange(node, "promoted") for node, member in state.members.items() if member.member_id in promoted_ids
    ]

    if old_list is not None:
        old_list = _with_current_names(old_list, state)
    lists = _MemberLists(after, _with_current_names(new_list, state), old_list, is_leader)
    added, missing = _differences(state, lists)
    state, removed = _confirm_removals(state, lists, added, missing)
    members = {node: member for node, member in state.members.items() if node not in removed}
    members |= {node: lists.present[node] for node in added}
    if not (added or removed) or len(members) > MAX_MEMBERS:
        return state, promotions

    state = admit_new_members(state, _with_members(state, members))
    changes = _seen_changes(lists, added, removed)
    for change in changes:
        after_ns = before.report.reported_ns
        state = with_change(state, MemberChange(change.event_type, change.peer_id, after_ns, state.now_ns))
    return state, promotions + changes


class _MemberLists(NamedTuple):
    """A server's current and previous member lists. `earlier` is None for the first list."""

    observer: ObserverState
    present: Members
    earlier: Members | None
    is_leader: bool


def _differences(state: ClusterState, lists: _MemberLists) -> tuple[set[str], set[str]]:
    """Compare a server's member list with the known members, and return the added and the missing node IDs."""
    known_nodes = state.members.keys()
    listed_nodes = lists.present.keys()
    earlier = lists.earlier
    if lists.is_leader or not known_nodes:
        added = listed_nodes - known_nodes
        missing = known_nodes - listed_nodes
    elif earlier is not None:
        added = listed_nodes - earlier.keys() - known_nodes
        missing = (earlier.keys() - listed_nodes) & known_nodes
    else:
        added = set() if state.health.leader else listed_nodes - known_nodes
        missing = set()

    if earlier is None and state.is_removed(lists.observer) and not lists.is_leader:
        # A removed node receives no more entries, so its first list may still include itself and other former members.
        added = added.intersection(state.members)

    # Another member may have applied a change a moment earlier.
    since_ns = state.now_ns - lists.observer.valid_ns
    recent_changes = (change for change in state.changes if change.at_ns > since_ns)
    outdated = {change.node for change in recent_changes if change.kind in _CHANGES}
    if earlier is not None:
        own_changes = earlier.keys() ^ listed_nodes
        outdated -= own_changes
    return added - outdated, missing - outdated


def _confirm_removals(
    state: ClusterState, lists: _MemberLists, added: set[str], missing: set[str]
) -> tuple[ClusterState, set[str]]:
    """Decide which of the members that are missing from a list count as removed.

    If several members disappear at once without a quorum's agreement, they are marked as "dropped" and their removal is
    deferred. If the missing members have their own leader, the cluster has split, and none is removed.

    Returns:
        The state with updated "dropped" markers, and the IDs of the removed members.
    """
    if lists.is_leader:
        changes = tuple(
            change for change in state.changes if change.kind != "dropped" or change.node not in lists.present
        )
        if changes != state.changes:
            state = replace(state, changes=changes)

    if not missing or _have_own_leader(state, missing, lists.observer):
        return state, set()
    is_forced = len(missing) > 1 and not added and not _is_agreed(state, lists.present)
    return _drop(state, missing) if is_forced else (state, missing)


def _seen_changes(lists: _MemberLists, added: set[str], removed: set[str]) -> list[PeerChange]:
    """Return the additions and removals to report as events.

    A difference from the known members can be a mere correction, which is applied without an event. It normally becomes
    an event only if it also shows between the server's previous and current lists. A server's first list thus yields no
    events.

    A leader's removals are the exception: they count even if its previous list lacked the member too. If the leader is
    behind a gateway, its list must still have changed in some way.
    """
    earlier = lists.earlier
    present = lists.present
    if earlier is None:
        return []

    changes = [PeerChange(node, "added", present[node].address or None) for node in sorted(added - earlier.keys())]
    if lists.observer.capabilities.is_own_process or earlier != present:
        removals = removed if lists.is_leader else removed & earlier.keys()
        changes += [PeerChange(node, "removed") for node in sorted(removals)]
    return changes


def _learner_ids(members: Members) -> set[str]:
    return {member.member_id for member in members.values() if member.is_learner and member.member_id}


def _member_list(observer: ObserverState) -> Members | None:
    return None if observer.report.members is None else {member.id: member for member in observer.report.members.value}


def _with_current_names(listed: Members, state: ClusterState) -> Members:
    """Re-key a server's member list by the names under which the monitor knows the members.

    An etcd member gets its name when it first starts, so an outdated list can have it under another key. Entries are
    matched by their member ID.
    """
    names = {member.member_id: node for node, member in state.members.items() if member.member_id}
    return {names.get(member.member_id, node): member for node, member in listed.items()}


def _with_members(state: ClusterState, members: Members) -> ClusterState:
    names = sorted_names(members)
    slots = assign_slots(state.all_colour_slots, names)

    # Current members go last, which keeps the others in order of removal.
    removed_nodes = [node for node in slots if node not in members]
    kept_slots = {node: slots[node] for node in [*removed_nodes[-MAX_REMOVED:], *names]}
    return replace(state, members={node: members[node] for node in names}, colour_slots=kept_slots)


def _with_details(state: ClusterState, listed: Members, observer: ObserverState, *, is_current: bool) -> ClusterState:
    """Update the known members' names, addresses and learner flags from a server's member list.

    An etcd member has no name until it first starts, so its key can change. Its colour, role history, changes and open
    incidents then move to the new name.

    Set `is_current` if `listed` is the leader's list or has just changed. Any other list could be out of date, so it is
    used only to fill in missing addresses and to update newly started members.
    """
    by_member_id = {member.member_id: member for member in listed.values() if member.member_id}
    members = {}
    changes = state.changes
    incidents = state.open_incidents
    spans = state.role_spans
    slots = dict(state.all_colour_slots)

    for node, old in state.members.items():
        entry = by_member_id.get(old.member_id) or listed.get(node) or old
        new = _updated_member(old, entry, is_current=is_current)
        role = observer.report.role
        if node == observer.node and role is not None and role.value is not Role.UNKNOWN and not new.member_id:
            new = replace(new, is_learner=role.value is Role.LEARNER)
        members[new.id] = new

        if new.id != node:
            if node in slots:
                slots.setdefault(new.id, slots.pop(node))
            spans = rename_role_spans(spans, node, new.id)
            changes = tuple(replace(change, node=new.id) if change.node == node else change for change in changes)
            incidents = tuple(_with_name(incident, node, new.id) for incident in incidents)

    if members == state.members:
        return state
    state = replace(state, changes=changes, open_incidents=incidents, role_spans=spans, colour_slots=slots)
    return _with_members(state, members)


def _updated_member(old: ListedMember, new: ListedMember, *, is_current: bool) -> ListedMember:
    """Merge two member list entries for the same member.

    If only one entry shows the member as started, that entry is the newer and takes precedence. Otherwise, `new` takes
    precedence only if `is_current` indicates that its list is up to date.
    """
    is_newer = is_current if new.is_started == old.is_started else new.is_started
    if not is_newer:
        return replace(old, address=old.address or new.address)

    # Voters are never demoted, so a list that shows a voter as a learner predates its promotion.
    is_voter = old.is_learner is False and old.member_id and old.member_id == new.member_id
    is_learner = old.is_learner if new.is_learner is None or is_voter else new.is_learner
    return replace(new, address=new.address or old.address, is_learner=is_learner)


def _with_name(incident: Incident, old: str, new: str) -> Incident:
    return replace(
        incident, spans=tuple(replace(span, node=new) if span.node == old else span for span in incident.spans)
    )


def _have_own_leader(state: ClusterState, removed: set[str], lister: ObserverState) -> bool:
    """Return whether the members missing from a list have their own leader, meaning that the cluster has split.

    Args:
        state: The cluster state with each server's last report. Stale reports are ignored.
        removed: The IDs of the members that are missing from the list.
        lister: The server that sent the list. Its own report is ignored.
    """
    for observer in state.observers.values():
        if observer.node not in removed or observer.freshness.is_stale or observer is lister:
            continue
        status = observer.report.status
        follows_removed = status is not None and status.value.leader in removed
        if follows_removed or observer.report.has_role(Role.LEADER):
            return True
    return False


def _is_agreed(state: ClusterState, listed: Members) -> bool:
    """Return whether a quorum of the known voters reports this member list."""
    voters = {node for node, member in state.members.items() if not member.is_learner}
    supporters = set()
    for observer in state.observers.values():
        own_list = _member_list(observer) or {}
        if own_list.keys() == listed.keys():
            supporters.add(observer.node)
    return len(supporters & voters) >= quorum_of(len(voters))


def _drop(state: ClusterState, nodes: set[str]) -> tuple[ClusterState, set[str]]:
    """Mark `nodes` as "dropped": missing from a member list without a quorum's agreement, but not yet removed.

    Returns:
        The new state, and the nodes that were first marked long enough ago (`KEPT_CHANGES_NS`) to be removed now.
    """
    dropped_ns = {change.node: change.at_ns for change in state.changes if change.kind == "dropped"}
    for node in sorted(nodes - dropped_ns.keys()):
        state = with_change(state, MemberChange("dropped", node, state.now_ns, state.now_ns))
    return state, {node for node in nodes if state.now_ns - dropped_ns.get(node, state.now_ns) > KEPT_CHANGES_NS}
