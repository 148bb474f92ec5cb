"""Track periods in which the user unsubscribed from a topic. Views must not present these as lost data."""

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.connection_stats import add_gap, end_gap
from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS, ObserverState, observers_by_node
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, Gap
from helios_desktop.core.model.health import ClusterHealth, MemberHealth
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import RECEIVING, Observation
from helios_protocol.timestamps import EpochNs
from helios_protocol.topics import Topic


def off_spans(state: ClusterState, topic: Topic) -> list[Gap]:
    """Return the periods in which a topic was turned off, oldest first. Only the last one can be open."""
    return [span for span in state.off_spans if span.topic is topic]


def off_since_ns(state: ClusterState, topic: Topic) -> EpochNs | None:
    """Return the time at which the user turned a topic off, or None if it is on."""
    return next((span.since_ns for span in off_spans(state, topic) if span.until_ns is None), None)


def status_resumed_ns(state: ClusterState) -> EpochNs:
    """Return the time at which the user last re-enabled the Status topic, or 0 if that never happened."""
    return max((span.until_ns or 0 for span in off_spans(state, Topic.STATUS)), default=0)


def health_without_status(state: ClusterState) -> ClusterHealth | None:
    """Return the placeholder health to show while the Status topic is off, or None if health can be evaluated.

    Health cannot be evaluated without status messages, so the placeholder shows it as unknown. After the topic is
    turned on again, the health stays unknown until the connected servers have sent a status or the staleness timeout
    (`STALE_AFTER_NS`) has elapsed.
    """
    if not state.off_spans:
        return None

    since_ns = off_since_ns(state, Topic.STATUS)
    observers = observers_by_node(state.observers.values())
    members = {node: MemberHealth(node, role=_pushed_role(observers.get(node))) for node in state.members}
    if since_ns is not None:
        return ClusterHealth(
            headline="Status is turned off",
            detail="Until you turn it on, health is unknown, and an outage raises no alert.",
            members=members,
        )

    resumed_ns = status_resumed_ns(state)
    if state.now_ns - resumed_ns > STALE_AFTER_NS:
        return None
    for observer in state.observers.values():
        expects_status = observer.connection.phase in RECEIVING and observer.report.stopped is None
        if expects_status and (observer.freshness.last_status_ns or 0) < resumed_ns:
            return ClusterHealth(members=members)
    return None


def _pushed_role(observer: ObserverState | None) -> Role:
    """Return a node's last reported role, or `Role.UNKNOWN` if that role may be stale.

    Without status messages, the role can only be trusted if the monitor has been subscribed to the server's role
    changes ever since the report.
    """
    if observer is None or observer.report.role is None or observer.report.stopped is not None:
        return Role.UNKNOWN
    changes = observer.traffic.topics[Topic.STATE_CHANGES]
    opened_ns = observer.connection.opened_ns
    is_pushed = observer.capabilities.pushes_changes and changes.requested
    if not is_pushed or opened_ns is None or observer.report.reported_ns < max(opened_ns, changes.resumed_ns):
        return Role.UNKNOWN
    return observer.report.role.value


def after_subscribe(
    state: ClusterState, topics: frozenset[Topic], observation: Observation
) -> tuple[ClusterState, list[Event]]:
    """Record which topics a `subscribe` request has turned off or on.

    Subscriptions are cluster-wide, so the change is recorded when the first gateway is sent the request.

    Args:
        state: The state before the request.
        topics: The complete set of requested topics.
        observation: The request.

    Returns:
        The new state, and one event per topic that changed.
    """
    spans = state.off_spans
    now_ns = observation.received_ns
    changed_spans: list[Gap] = []
    for topic in Topic:
        if topic in topics:
            spans, ended_span = end_gap(spans, now_ns, observer="", cause="topic_off", topic=topic)
            if ended_span is not None:
                changed_spans.append(ended_span)
        elif off_since_ns(state, topic) is None:
            new_span = Gap("", "topic_off", now_ns, topic=topic)
            spans = add_gap(spans, new_span)
            changed_spans.append(new_span)

    events = [
        Event(
            type="subscription",
            at_ns=now_ns,
            timestamp="",
            observer=observation.observer,
            node="",
            body=span,
            observation=observation,
        )
        for span in changed_spans
    ]
    return replace(state, off_spans=spans), events
