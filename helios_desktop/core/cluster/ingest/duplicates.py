"""Deduplicate changes that are reported twice: in a pushed notification and in a periodic status.

The second report is merged into the first event instead of creating a new one. The merged event replaces the original
in the event log and the journal, and keeps a reference to it (`Event.completes`).
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, PendingEvent, PendingKey
from helios_desktop.core.model.event import Event, Fact
from helios_desktop.core.model.event_cache import event_bytes
from helios_desktop.core.model.member_report import role_of
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Kind, Observation
from helios_protocol.message_types import CHANGE_BODIES, PERIODIC_TYPES
from helios_protocol.messages import Body, CustomMetrics, PeerChange, Snapshot, StateChange

SAME_CHANGE_WITHIN_NS: Final = 3 * STATUS_PERIOD_NS
"""Deduplication window. Reports further apart are treated as separate changes."""
MAX_PENDING: Final = 64
_MAX_PENDING_BYTES: Final = 8 * 1024 * 1024


def fill_push(state: ClusterState, observer: ObserverState, body: Body) -> tuple[Body, str]:
    """Fill in the fields that a server omitted from a pushed role or membership change, where their values are known.

    The Go gateway sends role changes with `old_state` "" and `term` 0, and membership changes without an address
    (wire.md §3). The old role and the address are taken from earlier reports. The term is not, because the last known
    term belongs to the old role.

    Args:
        state: The cluster state, which provides member addresses.
        observer: The sender's state before the message, which provides the old role.
        body: The message. Anything but a `StateChange` or a `PeerChange` is returned unchanged.

    Returns:
        A `(body, missing)` pair. `missing` is "term" or "address" if a later status still has to supply that field, and
        "" otherwise.
    """
    if type(body) is StateChange:
        old_state = body.old_state
        last_role = observer.report.role
        is_running = observer.report.stopped is None
        if not old_state and last_role is not None and is_running and last_role.value is not role_of(body.new_state):
            old_state = last_role.value.value.capitalize()
        # Don't fill in the last known term, which belongs to the previous role.
        missing = "" if body.term > 0 else "term"
        return replace(body, old_state=old_state, term=max(0, body.term)), missing

    if type(body) is PeerChange and not body.peer_address:
        node = state.nodes.get(body.peer_id)
        if node is None or not node.address:
            return body, "address"
        return replace(body, peer_address=node.address), ""
    return body, ""


def merge_duplicate(state: ClusterState, pushed: Event) -> Event:
    """Merge an event that a server pushed with an earlier report of the same change, so the change is listed once.

    Returns:
        The merged event, which replaces the earlier event and keeps its time. If there is no match within the
        deduplication window (`SAME_CHANGE_WITHIN_NS`), `pushed` is returned unchanged.
    """
    key = _key(pushed) if state.pending_events else None
    pending = None if key is None else state.pending_events.get(key)
    if pending is None or pushed.at_ns - pending.event.at_ns > SAME_CHANGE_WITHIN_NS:
        return pushed
    earlier = pending.event
    if not _is_same_change(earlier, pushed):
        return pushed

    # A server's report takes precedence over an inferred event, whose interval and evidence are kept.
    primary, secondary = (pushed, earlier) if earlier.is_derived and not pushed.is_derived else (earlier, pushed)
    return replace(
        earlier,
        body=_fill_body(primary.body, secondary.body),
        timestamp=primary.timestamp,
        observer=primary.observer,
        observation=primary.observation,
        evidence=(*earlier.evidence, pushed.observation),
        completes=earlier,
        is_pushed=True,
    )


def complete_pushes(state: ClusterState, after: ObserverState, observation: Observation) -> tuple[Event, ...]:
    """Use a new status to fill in missing fields of events that a gateway pushed shortly before.

    The fields are the term of a role change and the address of an added member. Events that are older than the
    deduplication window (`SAME_CHANGE_WITHIN_NS`) are skipped.

    Args:
        state: The state that holds the incomplete events. It is not changed.
        after: The gateway's state after the status was applied.
        observation: The status message, which is added to each event's evidence.

    Returns:
        Completed copies of the events, each marked as replacing its original.
    """
    if after.report.status is None or after.node is None:
        return ()
    if not any(pending.missing for pending in state.pending_events.values()):
        return ()

    status = after.report.status.value
    completions: list[tuple[PendingEvent, Fact]] = []
    push = state.pending_events.get(PendingKey("state_change", after.node, status.role))
    if push and push.missing == "term" and isinstance(push.event.body, StateChange) and status.term:
        completions.append((push, replace(push.event.body, term=status.term)))

    peers = () if after.report.members is None else after.report.members.value
    for peer in peers:
        push = state.pending_events.get(PendingKey("peer_change", peer.id, "added"))
        if push and push.missing == "address" and isinstance(push.event.body, PeerChange) and peer.address:
            completions.append((push, replace(push.event.body, peer_address=peer.address)))

    return tuple(
        replace(
            pending.event,
            body=body,
            evidence=(*pending.event.evidence, observation),
            completes=pending.event,
            is_pushed=True,
        )
        for pending, body in completions
        if observation.received_ns - pending.event.at_ns <= SAME_CHANGE_WITHIN_NS
    )


def attribute_early_events(state: ClusterState, observer: ObserverState) -> list[Event]:
    """Return copies of the events that a gateway sent before its first status, with that status's node."""
    early = (pending.event for pending in state.pending_events.values() if pending.missing == "node")
    return [
        replace(event, node=observer.node or "", completes=event)
        for event in early
        if event.observer == observer.name and event.at_ns >= observer.connection.connected_ns
    ]


def remember_events(state: ClusterState, events: list[Event], missing: str) -> ClusterState:
    """Remember events in the state, so that a later report of the same change can be merged into them.

    An event is remembered only if a second report might follow. This applies to changes that the monitor inferred,
    pushed changes with a missing field, messages from before the first status, and all membership changes. The oldest
    entries are evicted when the size limits are exceeded.

    Args:
        state: The state after an observation. It is not modified; the updated state is returned.
        events: All events of that observation.
        missing: The field missing from the pushed event ("term" or "address"), or "".
    """
    pending_events: dict[PendingKey, PendingEvent] | None = None  # copy on write
    for event in events:
        is_derived = event.is_derived
        if _is_early(event.completes or event):
            key: PendingKey | None = PendingKey(event.type, event.observer, event.at_ns)
            is_room = len(state.pending_events) < MAX_PENDING // 2  # a gateway may never send a status
            missing_field = "node" if is_room and not event.node else ""
        else:
            key = _key(event) if event.body.__class__ in CHANGE_BODIES else None
            missing_field = "" if is_derived or event.completes is not None else missing
        if key is None:
            continue
        may_be_completed = is_derived or missing_field or type(event.body) is PeerChange
        if may_be_completed or key in state.pending_events:
            if pending_events is None:
                pending_events = dict(state.pending_events)
            pending_events.pop(key, None)
            if may_be_completed:
                pending_events[key] = PendingEvent(event, missing_field)
    if pending_events is None:
        return state

    size = sum(event_bytes(pending.event) for pending in pending_events.values())
    while len(pending_events) > MAX_PENDING or size > _MAX_PENDING_BYTES:
        oldest_key = next(iter(pending_events))
        size -= event_bytes(pending_events.pop(oldest_key).event)
    return replace(state, pending_events=pending_events)


def _is_early(event: Event) -> bool:
    """Return whether a gateway sent a notable message before a status named its node."""
    is_message = event.observation.kind is Kind.FRAME and not event.is_derived
    return is_message and not event.node and event.type not in PERIODIC_TYPES


def _key(event: Event) -> PendingKey | None:
    """Return the key for matching two reports of the same change, or None if the event is never deduplicated."""
    body = event.body
    if type(body) is StateChange:
        return PendingKey("state_change", event.node, role_of(body.new_state))
    if type(body) is PeerChange:
        return PendingKey("peer_change", body.peer_id, body.event_type.lower())
    if type(body) is Snapshot:
        return None if body.index is None else PendingKey("snapshot", event.node, body.index)
    return PendingKey("custom_metrics", event.node, "") if type(body) is CustomMetrics else None


def _is_same_change(earlier: Event, event: Event) -> bool:
    """Return whether two events with the same deduplication key report one change rather than two separate changes."""
    old = earlier.body
    new = event.body
    if earlier.is_derived is event.is_derived:
        # Two pushes from one node are two changes, but every member pushes the same membership change.
        sources = [observation.observer for observation in (earlier.observation, *earlier.evidence)]
        return type(new) is PeerChange and event.observer not in sources
    if isinstance(old, StateChange) and isinstance(new, StateChange):
        return not (old.term and new.term) or old.term == new.term
    if isinstance(old, CustomMetrics) and isinstance(new, CustomMetrics):
        return not old.removed and all(new.metrics.get(name) == metric for name, metric in old.metrics.items())
    return True


def _fill_body(body: Fact, other: Fact) -> Fact:
    if isinstance(body, StateChange) and isinstance(other, StateChange):
        return replace(body, old_state=body.old_state or other.old_state, term=body.term or other.term)
    if isinstance(body, PeerChange) and isinstance(other, PeerChange):
        return replace(body, peer_address=body.peer_address or other.peer_address)
    return body
