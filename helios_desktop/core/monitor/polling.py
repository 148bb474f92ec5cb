"""Determine which messages a session must poll for because its server does not push them."""

from typing import Final

from helios_desktop.core.cluster.ingest.connection_stats import is_missing_status, is_reported_down
from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import RECEIVING, Phase
from helios_protocol.message_types import MESSAGE_TYPES
from helios_protocol.messages import Body, CustomMetrics, Status, UptimeHistory
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

PUSH_TIMEOUT_NS: Final = 30 * NS
"""Time without a push after which a topic is polled. Equals three times the slowest push interval."""


def messages_to_poll(state: ClusterState, observer: ObserverState, now_ns: EpochNs) -> frozenset[type[Body]]:
    """Return the subscribed message types that must be polled because the gateway does not push them.

    Polling is needed for the Go gateway, which pushes only two kinds of changes (wire.md §3). That gateway is
    recognised by its status messages.

    The Go gateway is also polled once for `Status` when the leader changes, or when the leader or its gateway is lost.
    This avoids waiting for the next periodic status.

    Args:
        state: The cluster's current state.
        observer: The gateway. The result is empty unless its connection is receiving data.
        now_ns: The current time, from `Monitor.now_ns`.
    """
    if observer.connection.phase not in RECEIVING or observer.connection.opened_ns is None:
        return frozenset()
    if is_reported_down(observer):
        return frozenset()  # the gateway will report when the node is back
    if observer.raft_disabled is not None:
        return frozenset({Status})

    messages: set[type[Body]] = set()
    for message in MESSAGE_TYPES.values():
        if message.subscription:
            topic = message.subscription.topic
            messages.update(body for body in message.polled if _must_poll(observer, topic, body, now_ns))

    is_pushing = observer.capabilities.pushes_changes
    is_overdue = is_missing_status(observer, now_ns, observer.capabilities.status_period_ns + NS)
    if is_overdue or (not is_pushing and observer.report.reported_ns < _lost_ns(state)):
        messages.add(Status)
    return frozenset(messages)


def histograms_of(observer: ObserverState) -> tuple[str, ...]:
    """Return the sorted names of a gateway's non-empty histogram metrics."""
    metrics = {} if observer.report.metrics is None else observer.report.metrics.value.metrics
    return tuple(sorted(name for name, metric in metrics.items() if metric.type == "histogram" and metric.value))


def _lost_ns(state: ClusterState) -> int:
    """Return the last time that the leader changed, the leader was lost, or the connection to its gateway failed.

    The result is 0 if no leader has been seen yet.
    """
    if not state.leaderships:
        return 0

    span = state.leaderships[-1]
    lost_ns = span.since_ns if span.until_ns is None else span.until_ns
    for observer in state.observers.values():
        connection = observer.connection
        if observer.node == span.leader and connection.phase is Phase.BACKOFF and connection.attempt <= 1:
            lost_ns = max(lost_ns, connection.since_ns or 0)
    return lost_ns


def _must_poll(observer: ObserverState, topic: Topic, message: type[Body], now_ns: int) -> bool:
    if observer.is_balanced:
        return False  # only status responses identify the responding node
    stats = observer.traffic.topics[topic]
    # The Helios protocol defines no REST API and no interval for these topics, so silence means no change.
    if observer.capabilities.pushes_changes or not stats.requested or observer.report.status is None:
        return False
    is_pushed = stats.last_seen_ns is not None and now_ns - stats.last_seen_ns <= PUSH_TIMEOUT_NS
    # Uptime history and histogram values are never pushed, even if their topic is.
    return not is_pushed or message is UptimeHistory or (message is CustomMetrics and bool(histograms_of(observer)))
