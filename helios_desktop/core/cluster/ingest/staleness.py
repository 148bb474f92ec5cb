"""Determine which reported metrics and latencies are still current.

Servers only need to send gauges and counters when they change (protocol docs, "Custom Metrics Update"). A value
therefore stays current until it is changed or deleted, or its connection, process or subscription ends.
"""

import math
from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from helios_desktop.core.cluster.ingest.subscriptions import off_spans
from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.member_report import RESTART_TOLERANCE_NS, Role, Sourced
from helios_desktop.core.model.observation import CONNECTED, RECEIVING, STATUS_PERIOD_NS
from helios_protocol.messages import Latency, Metric, Stats
from helios_protocol.timestamps import EpochNs
from helios_protocol.topics import Topic

_TABLE_VALID_NS: Final = STATUS_PERIOD_NS * 3 // 2
"""Time after which the Go gateway's custom metrics become stale, unless they are sent again.

That gateway repeats all its metrics in each status, but omits the table when it is empty. The deletion of the last
metric is therefore never reported, and can only be detected by this timeout.
"""


class SentMetric(NamedTuple):
    """A custom metric and its arrival time."""

    metric: Metric
    at_ns: EpochNs


def is_reporting(observer: ObserverState) -> bool:
    """Return whether a monitored server is connected, and either has fresh data or reports that its node is stopped."""
    if observer.connection.phase not in RECEIVING:
        return False
    return not observer.freshness.is_stale or observer.report.stopped is not None


def last_off_ns(state: ClusterState, topic: Topic | None) -> float:
    """Return the end of the last period in which the user had turned a topic off (unsubscribed from it).

    Return `inf` if the topic is still off. Return `-inf` if it was never off or if `topic` is None.
    """
    if topic is None or not state.off_spans:
        return -math.inf
    spans = off_spans(state, topic)
    if not spans:
        return -math.inf
    return spans[-1].until_ns or math.inf


def current_latency(observer: ObserverState, now_ns: EpochNs) -> Sourced[Latency] | None:
    """Return the server's last reported latency, or None if it is missing or stale at `now_ns`.

    Latency also becomes stale when the node turns into a follower, because followers send no RPCs.
    """
    latency = observer.report.latency
    if latency is None or role_since_latency(observer) is Role.FOLLOWER:
        return None
    return latency if latency.at_ns >= _uninterrupted_since_ns(observer, latency, now_ns) else None


def role_since_latency(observer: ObserverState) -> Role | None:
    """Return the role that the server's node took after its last latency message, or None if it kept its role."""
    latency, role = observer.report.latency, observer.report.role
    if latency is None or role is None or role.at_ns <= latency.at_ns or role.at_ns == observer.freshness.steady_ns:
        return None
    return role.value


def stats_by_rpc(latency: Sourced[Latency] | None) -> Mapping[str, Stats]:
    """Return a latency message's statistics by RPC type, or an empty mapping if there are none."""
    if latency is None:
        return {}
    return latency.value.aggregated or {}


def metrics_valid_since_ns(state: ClusterState, observer: ObserverState) -> float:
    """Return the earliest arrival time at which a server's custom metric still counts as current.

    Metrics are stale if they arrived before the last reconnect or restart, or before the user last re-enabled their
    topic. Return infinity if all of the server's metrics are stale.
    """
    table = observer.report.metrics
    if table is None or (not observer.capabilities.pushes_changes and state.now_ns - table.at_ns >= _TABLE_VALID_NS):
        return math.inf
    return max(_uninterrupted_since_ns(observer, table, state.now_ns), last_off_ns(state, Topic.CUSTOM_METRICS))


def current_metric(state: ClusterState, observer: ObserverState, name: str) -> SentMetric | None:
    """Return a server's latest value for the named custom metric, or None if it is missing or stale."""
    table = observer.report.metrics
    if table is None or name not in table.value.metrics:
        return None
    at_ns = observer.report.lacking_metrics_ns.get(name, table.at_ns)
    return SentMetric(table.value.metrics[name], at_ns) if at_ns >= metrics_valid_since_ns(state, observer) else None


def current_metrics(state: ClusterState, observer: ObserverState) -> Mapping[str, Metric]:
    """Return a server's current custom metrics by name."""
    table = observer.report.metrics
    since_ns = metrics_valid_since_ns(state, observer)
    if table is None or table.at_ns < since_ns:
        return {}

    ended_names = {name for name, at_ns in observer.report.lacking_metrics_ns.items() if at_ns < since_ns}
    metrics = table.value.metrics
    if not ended_names:
        return metrics
    return {name: metric for name, metric in metrics.items() if name not in ended_names}


def _uninterrupted_since_ns(observer: ObserverState, last: Sourced[Any], now_ns: int) -> float:
    """Return the time since which a server has been reporting without a reconnect or restart.

    Args:
        observer: The server's state.
        last: The server's latest latency or custom metrics. If recent, they show that the server is still reporting
            even when its statuses are overdue.
        now_ns: The current time.

    Returns:
        The time, or infinity if the server is disconnected or silent, or its node is stopped.
    """
    connection = observer.connection
    report = observer.report
    if connection.phase not in CONNECTED or report.stopped is not None:
        return math.inf

    # A gateway may stay connected after its node dies, which only the missing statuses reveal.
    lacks_status = observer.freshness.is_stale and observer.traffic.topics[Topic.STATUS].requested
    if lacks_status and now_ns - last.at_ns > observer.stale_after_ns:
        return math.inf

    started_ns = report.started_ns.value - RESTART_TOLERANCE_NS if report.restart and report.started_ns else 0
    return max(connection.connected_ns, started_ns)
