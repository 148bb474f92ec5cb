"""Explains why a graph is empty, and what to do about it. Pure functions of the state."""

import math

from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.graphs.definitions import COMMIT_RATE, LAG, ROUND_TRIP, GraphDefinition
from helios_desktop.core.model.formatting import amount_text
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.qt.wording.connection_text import (
    active_observers,
    awaits_first_status,
    cause_of,
    connection_rank,
    is_connecting,
    observer_title,
)


def graph_absence(graph: GraphDefinition, state: ClusterState, now_ns: int) -> str:
    """Return why a graph has no data."""
    if math.isinf(graph.valid_s):
        return "No RPC of this kind was sent in this period."
    by_key = {ROUND_TRIP: round_trip_absence, COMMIT_RATE: commit_absence, LAG: lag_absence}
    by_topic = {Topic.LATENCY: latency_absence, Topic.CUSTOM_METRICS: metric_absence}
    return by_key.get(graph.key, by_topic.get(graph.topic or Topic.STATUS, status_absence))(state, now_ns)


def latency_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there is no latency."""
    if reason := _common_absence(state, Topic.LATENCY, now_ns):
        return reason
    leader = state.health.leader
    servers = [observer for observer in state.observers.values() if observer.node is not None]
    only = servers[0] if len(servers) == 1 else None
    if (
        leader is None
        and only is not None
        and only.report.has_role(Role.FOLLOWER)
        and not only.capabilities.names_leader
    ):
        return (
            "No data: latency is measured by the leader, and the leader is unknown. "
            f"This is the gateway of {only.node}, a follower. Add the gateways of the other nodes to this connection."
        )
    if leader is None:
        return "No data: latency is measured by the leader, and no leader is known."
    if not all(observer.capabilities.reports_latency for observer in servers):
        return "No data: the members do not report the latency of their RPCs."
    if state.members.keys() == {leader}:
        return f"No data: {leader} is the only member, so it sends no RPCs."
    if all(observer.node != leader for observer in servers):
        return f"No data: latency is measured by the leader. Add {leader}'s gateway to this connection."
    return f"No latency yet: waiting for {leader}'s gateway to send it."


def round_trip_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there are no round trips between the members."""
    if len(state.members) == 1:
        return "No data: the cluster has only one member."
    return _common_absence(state, Topic.STATUS, now_ns) or "No data yet: the leader publishes a value twice per minute."


def commit_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there is no commit rate."""
    if reason := _common_absence(state, Topic.STATUS, now_ns):
        return reason
    return f"No commit rate yet: it needs two status messages (one every {_period_text(state)})."


def lag_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there is no replication lag."""
    return (
        _common_absence(state, Topic.STATUS, now_ns)
        or "No lag yet: it needs the status of the leader and of each follower."
    )


def status_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there is no data of the kind that comes with each status."""
    return _common_absence(state, Topic.STATUS, now_ns) or f"No data yet: a status is due every {_period_text(state)}."


def metric_absence(state: ClusterState, now_ns: int) -> str:
    """Return why there is no data of a custom metric."""
    return (
        _common_absence(state, Topic.CUSTOM_METRICS, now_ns)
        or "No data yet: a counter is shown as its increase, which needs two values."
    )


def _common_absence(state: ClusterState, topic: Topic, now_ns: int) -> str:
    observers = active_observers(state)
    if not observers:
        return "No data: not connected. Try the demo or connect to a cluster."
    working = [
        observer for observer in observers if observer.connection.phase in {Phase.SYNCING, Phase.LIVE, Phase.POLLING}
    ]
    if not working:
        if any(is_connecting(observer) and not observer.connection.attempt for observer in observers):
            return "No data yet: connecting."
        return "No data: not connected. See the top of the window."
    if not any(observer.traffic.topics[topic].requested for observer in working):
        return f"No data: {topic.value} is turned off. Turn it on under Subscriptions."
    best = min(working, key=lambda observer: connection_rank(observer, now_ns))
    return _waiting_text(best, now_ns) if best.report.status is None else ""


def _waiting_text(observer: ObserverState, now_ns: int) -> str:
    """Return what an open connection without a status is waiting for."""
    gateway, cause = observer_title(observer), cause_of(observer, now_ns)
    if observer.connection.phase is Phase.SYNCING:
        return f"Connected to {gateway}, waiting for its first message."
    if observer.connection.phase is Phase.POLLING:
        return f"WebSocket to {gateway} blocked. Waiting for the first status over REST."
    if cause is Cause.RAFT_NOT_ENABLED:
        return f"Connected, but Raft is not enabled on {gateway}. Connect to another gateway."
    if cause is Cause.NO_STATUS:
        return f"Connected, but no status received from {gateway}. Check its log."
    if awaits_first_status(observer):
        period = amount_text(observer.capabilities.status_period_ns / NS, "s")
        return f"Connected to {gateway}. Waiting for the first status (one every {period})."
    return ""


def _period_text(state: ClusterState) -> str:
    """Return how often a status arrives."""
    periods_ns = (observer.capabilities.status_period_ns for observer in state.observers.values())
    return amount_text(max(periods_ns) / NS, "s")
