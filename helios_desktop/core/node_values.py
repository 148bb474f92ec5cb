"""The table of values displayed for a node, shared by the node cards, the side panel and the `status` command."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum
from functools import partial
from typing import Any, Final, NamedTuple

from helios_desktop.core.cluster.ingest.staleness import current_latency, last_off_ns, stats_by_rpc
from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.cluster.observer_state import IntervalMean, LatencyBaseline, ObserverState, observers_by_node
from helios_desktop.core.cluster.state import ClusterState, is_state_old
from helios_desktop.core.diagnosis.health.leader import is_reported_stopped
from helios_desktop.core.diagnosis.rules.adviser import adviser_of
from helios_desktop.core.model.health import ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.model.member_report import GO_DIALECT, Role, safe_name
from helios_desktop.core.model.observation import CONNECTED, Kind, Phase
from helios_desktop.core.projection.history.sampling import find_range_reporter
from helios_desktop.core.projection.history.series import is_heartbeat
from helios_desktop.core.sources.readers import READERS
from helios_desktop.core.text.formatting import UNKNOWN, age_text, count_text, latency_text, rough_age_text, size_text
from helios_protocol.messages import Status
from helios_protocol.timestamps import DAY_NS, NS, EpochNs, format_timestamp
from helios_protocol.topics import Topic

TURNED_OFF: Final = "Turned off"
_POLLED_VALID_NS: Final = 35 * NS
"""Age after which a polled value, such as uptime, is stale. Covers three of the longest polling intervals."""
_MINUTE_NS: Final = 60 * NS


class NodeContext:
    """The data from which a node's values are read.

    Args:
        node_id: A key of `state.nodes`.
        state: The cluster state.
        health: The cluster's health at `now_ns`.
        now_ns: The reference time for computing ages.
    """

    def __init__(self, node_id: str, state: ClusterState, health: ClusterHealth, now_ns: EpochNs) -> None:
        self.state = state
        self.now_ns = now_ns
        self.node = state.nodes[node_id]
        self.member = health.members.get(node_id) or MemberHealth(node_id)
        self.observer = observers_by_node(state.observers.values()).get(node_id) or ObserverState(node_id)
        self.report = self.observer.report
        self.status = None if self.report.status is None else self.report.status.value

    @property
    def status_message(self) -> Status:
        """The node's last Helios status message, or an empty `Status` if there is none.

        Read display-only fields from this message rather than from the cached health evaluation, which is not refreshed
        when such a field changes. Strings are untrusted input, so format them with `safe_name`.
        """
        # The reader's memory outlives a discarded report, as when the address now leads to another cluster.
        if self.status is None or self.observer.memory is None:
            return Status()
        return READERS[self.observer.source].status_message(self.observer.memory) or Status()

    @property
    def is_stale(self) -> bool:
        """Whether the node's last reports may be out of date."""
        if off_since_ns(self.state, Topic.STATUS) is not None:
            return self.observer.connection.opened_ns is None or self.report.stopped is not None
        if self.member.is_lost or self.member.is_unknown:
            return not self.is_reporting
        return self.node.is_stale

    @property
    def is_reporting(self) -> bool:
        """Whether the node's own status is current, even if the node has no contact with its peers."""
        observer = self.observer
        if self.status is None or self.node.is_stale or observer.is_down or observer.is_late:
            return False
        return (
            self.member.reachability is not Reachability.UNREACHABLE
            and self.now_ns - self.status.at_ns <= observer.valid_ns
        )

    @property
    def claims_leadership(self) -> bool:
        """Whether the node currently reports that it leads, but no quorum confirms that."""
        is_evaluated = self.member.reason is not None
        return is_evaluated and self.member.is_unknown and self.is_reporting and self.report.has_role(Role.LEADER)

    @property
    def role_text(self) -> str:
        """The node's role or failure state, such as `Follower` or `Not responding`."""
        if self.member.is_lost:
            return self.member.lost_text
        return "Claims to lead" if self.claims_leadership else self.state.role_word(self.member)

    @property
    def is_helios(self) -> bool:
        """Whether the cluster speaks the Helios protocol. etcd reports a different set of values."""
        return any(observer.capabilities.has_topics for observer in self.state.observers.values())


@dataclass(frozen=True)
class NodeValue[T]:
    """The definition of one displayed value.

    Attributes:
        label: The value's name.
        read: Returns the value, or None if it is unknown.
        format: Formats a known value.
        topic: The subscription that delivers the value, if any.
        priority: The priority on node cards, or None to omit the value. Narrow cards drop the highest numbers first.
        short_label: Replaces `label` on the cards.
        is_on_card: Returns False to hide the value on a node's card, for example if the node cannot report it.
        is_stale: Returns whether the value may be out of date.
        note: User-facing help for a derived value, such as "Latency is the round trip from the leader."
    """

    label: str
    read: Callable[[NodeContext], T | None]
    format: Callable[[T], str] = str
    topic: Topic | None = None
    priority: int | None = None
    short_label: str = ""
    is_on_card: Callable[[NodeContext], bool] = lambda _context: True
    is_stale: Callable[[NodeContext], bool] = lambda context: context.is_stale
    note: str = ""

    def is_off(self, context: NodeContext) -> bool:
        """Return whether the user has turned off updates for this value by unsubscribing from its message topic."""
        return self.topic is not None and off_since_ns(context.state, self.topic) is not None

    def text(self, context: NodeContext) -> str:
        """Return the formatted value for display.

        Return a placeholder if the user has unsubscribed from the value's topic (`TURNED_OFF`), or if the value is
        unknown (`UNKNOWN`).
        """
        if self.is_off(context):
            return TURNED_OFF
        value = self.read(context)
        return UNKNOWN if value is None else self.format(value)

    def current(self, context: NodeContext) -> T | None:
        """Return the value, or None if it is unknown or stale."""
        return None if self.is_stale(context) else self.read(context)


# Replication


def reported_role(observer: ObserverState) -> str:
    """Return the role that a server's node last reported, such as `Follower`, or "" if unknown."""
    role = observer.report.role
    if role is None or role.value is Role.UNKNOWN:
        return observer.report.other_role
    return observer.capabilities.role_text(role.value).capitalize()


def _lag(context: NodeContext) -> int | None:
    """Return the number of committed entries by which a node is behind, or None if unknown.

    For a follower, these are the entries not yet replicated to it. For the leader, they are the entries that it has not
    yet applied.
    """
    status = context.status
    if status is None:
        return context.node.lag
    role = status.role if context.member.is_unknown else context.member.role
    return status.unapplied if role is Role.LEADER else context.node.lag


def _is_lag_stale(context: NodeContext) -> bool:
    lag_ns = context.node.lag_ns
    if lag_ns is None or context.member.is_lost or context.member.is_unknown:
        return context.is_stale
    # The leader can report a follower's lag even if the follower's own status is stale.
    return context.now_ns - lag_ns > context.observer.stale_after_ns


def _uncommitted_entries(context: NodeContext) -> int | None:
    status = context.status
    if status is None or status.role is not Role.LEADER:
        return None
    if status.log_end is None or status.commit_index is None or status.has_log_restarted:
        return None
    return status.uncommitted


def _median_latency_ms(context: NodeContext) -> float | None:
    return None if context.node.latency is None else context.node.latency.p50_value_ms


def _mean_latency_ms(context: NodeContext) -> float | None:
    """Return the mean round-trip time from the leader to the node, if the leader reports no median."""
    latency = context.node.latency
    return None if latency is None or latency.p50_value_ms is not None else latency.avg_value_ms


def _sent_latency_ms(rpc: str, context: NodeContext) -> float | None:
    """Return the mean latency of the node's RPCs to all its peers, if the latency graph draws this node's values."""
    observer = context.observer
    sender = find_range_reporter(context.state)
    is_sender = context.report.has_role(Role.LEADER) if sender is None else sender.name == observer.name
    stats = stats_by_rpc(current_latency(observer, context.now_ns)).get(rpc)
    if not is_sender or stats is None or not stats.count:
        return None

    # A cumulative average would hide a spike.
    has_totals = observer.latency_levels.get(rpc, LatencyBaseline()).has_totals
    return observer.interval_means.get(rpc, IntervalMean()).mean_ms if has_totals else stats.avg_value_ms


def _p99_latency_ms(context: NodeContext) -> float | None:
    return None if context.node.latency is None else context.node.latency.p99_value_ms


def _is_latency_stale(context: NodeContext) -> bool:
    if context.member.is_lost:
        return True
    if context.member.reachability is Reachability.REACHABLE:
        return False
    # Only new round trips show that the node still responds to the leader.
    changed_ns = context.node.latency_ns
    return changed_ns is None or context.now_ns - changed_ns > context.observer.stale_after_ns


# Uptime


def _uptime_ns(context: NodeContext) -> int | None:
    """Estimate the node's current uptime: the last reported uptime plus the time since that report.

    If the next report is overdue, no time is added. Return None if the uptime is unknown or the node is stopped. Also
    return None if its reports are stale, because it may no longer be running.
    """
    # A partitioned node still runs and reports, whereas a silent one may be dead.
    is_silent = context.is_stale and (context.node.is_stale or is_state_old(context.state, context.now_ns))
    if is_silent or context.member.is_stopped or is_reported_stopped(context.observer):
        return None

    # `node.uptime_ns` can still be from the previous report, and would not match `report.at_ns`.
    report = context.report.uptime
    if report is None or report.value.current_ns is None or context.node.uptime_ns is None:
        return None
    if _is_uptime_overdue(context):
        return report.value.current_ns
    return report.value.current_ns + max(0, context.now_ns - report.at_ns)


def _is_uptime_overdue(context: NodeContext) -> bool:
    # A gateway that pushes changes would report a new uptime (protocol docs, "Uptime Update").
    capabilities = context.observer.capabilities
    report = context.report.uptime
    if report is None or (capabilities.has_topics and capabilities.pushes_changes):
        return False
    return context.now_ns - report.at_ns > _POLLED_VALID_NS


def _uptime_text(uptime_ns: int) -> str:
    """Format an uptime in its two largest non-zero units, such as `1 d 30 min`. Seconds appear only below a minute."""
    if uptime_ns < _MINUTE_NS:
        return age_text(uptime_ns)
    rest_ns = uptime_ns % DAY_NS
    if uptime_ns > DAY_NS and rest_ns >= _MINUTE_NS:
        return f"{rough_age_text(uptime_ns)} {rough_age_text(rest_ns)}"
    return age_text(uptime_ns - uptime_ns % _MINUTE_NS)


def _total_uptime_ns(context: NodeContext) -> int | None:
    """Return the uptime of the earlier sessions plus the current uptime, which advances between reports."""
    report = context.report.uptime
    if report is None or report.value.total_ns is None:
        return None
    reported_ns = report.value.current_ns or 0
    earlier_ns = max(0, report.value.total_ns - reported_ns)
    confirmed_ns = reported_ns + max(0, context.report.reported_ns - report.at_ns)  # if the node has gone silent
    return earlier_ns + (_uptime_ns(context) or confirmed_ns)


def _sessions(context: NodeContext) -> int | None:
    return None if context.report.uptime is None else context.report.uptime.value.total_sessions


# Snapshots


def _snapshot_age(context: NodeContext) -> str | None:
    """Format the age of the node's last snapshot.

    Return `none yet` if the node has no snapshot, or None if the age is unknown.
    """
    report = context.report.snapshot
    if report is None or not _is_snapshot_latest(context):
        return None
    snapshot = report.value
    if snapshot.index is None:
        return "none yet"

    elapsed_ns = context.now_ns - report.at_ns
    if report.observation.kind is Kind.FRAME:
        if context.report.snapshot_delay_ns is None:
            return None
        elapsed_ns += context.report.snapshot_delay_ns
    if snapshot.statistics is not None:
        age_ms = snapshot.statistics.latest_snapshot_age_ms
        if age_ms is not None:
            return f"{rough_age_text(elapsed_ns + age_ms * 1_000_000)} ago"
    elif report.observation.kind is Kind.FRAME:
        # The snapshot is known to be new if it was pushed (it then has a size), or if its index changed between two
        # on-time statuses.
        steady_ns = context.observer.freshness.steady_ns
        if snapshot.size_bytes is not None or (steady_ns and report.at_ns > steady_ns):
            return f"{rough_age_text(elapsed_ns)} ago"
    return None


def _is_snapshot_latest(context: NodeContext) -> bool:
    """Return whether no gap can have hidden a snapshot since the known one was last reported."""
    report = context.report.snapshot
    observer = context.observer
    if report is None or observer.connection.phase not in CONNECTED:
        return False

    reported_ns = report.at_ns
    if context.status is not None and (context.status_message.snapshot_last or -1) == report.value.index:
        reported_ns = max(reported_ns, context.status.at_ns)

    state = context.state
    gap_ends_ns = [observer.connection.connected_ns, last_off_ns(state, Topic.SNAPSHOT)]
    gap_ends_ns += [gap.until_ns or 0 for gap in state.gaps if gap.observer == observer.name and gap.cause == "lost"]
    if not observer.capabilities.pushes_changes:
        gap_ends_ns.append(last_off_ns(state, Topic.STATUS))
    return reported_ns >= max(gap_ends_ns)


def _last_snapshot(context: NodeContext) -> str | None:
    """Format the age of the node's last snapshot, or its log index (such as `index 500`) if the age is unknown."""
    report = context.report.snapshot
    if report is None:
        return None
    index = report.value.index
    return _snapshot_age(context) or (None if index is None else f"index {index}")


def _snapshot_field(name: str, context: NodeContext) -> Any:
    report = context.report.snapshot
    return None if report is None else getattr(report.value, name)


def _snapshot_position(context: NodeContext) -> str | None:
    report = context.report.snapshot
    if report is None or report.value.index is None:
        return None

    snapshot = report.value
    details = []
    if snapshot.term is not None:
        details.append(f"term {snapshot.term}")
    if snapshot.size_bytes is not None:
        details.append(size_text(snapshot.size_bytes))
    index = count_text(snapshot.index)
    return f"{index} ({', '.join(details)})" if details else index


# Connection


def round_trip_ms(observer: ObserverState) -> float | None:
    """Return the round-trip time of the last ping to a server, or None if it is unknown."""
    # Showing a round-trip time for a closed connection would make it look alive.
    if observer.traffic.rtt_ns is None or observer.connection.phase not in {Phase.LIVE, Phase.POLLING}:
        return None
    return observer.traffic.rtt_ns / 1e6


def dropped_count(observer: ObserverState) -> int | None:
    """Return the number of a server's messages that never arrived, or None if losses cannot be detected."""
    capabilities = observer.capabilities
    if capabilities.numbers_messages:
        return observer.traffic.lost
    if capabilities.has_topics and not capabilities.pushes_changes:
        # Without sequence numbers, only missing status messages can be detected.
        return observer.traffic.counters.missed_statuses
    return None


# etcd


def _database_bytes(context: NodeContext) -> int | None:
    measurements = context.report.measurements
    return measurements[-1].size_bytes if measurements else None


def _has_etcd_metrics(context: NodeContext) -> bool:
    return not context.is_helios and context.report.measured is not None and _database_bytes(context) is not None


def _are_metrics_stale(context: NodeContext) -> bool:
    measured = context.report.measured
    return context.is_stale or measured is None or context.now_ns - measured.received_ns > _POLLED_VALID_NS


def _database_quota(context: NodeContext) -> str | None:
    measurements = context.report.measurements
    if not measurements or not measurements[-1].quota_bytes:
        return None
    quota = size_text(measurements[-1].quota_bytes)
    forecast = adviser_of(context.state.observers.values()).forecast(context.report)
    return f"{quota}, {forecast}" if forecast else quota


def _version(context: NodeContext) -> str | None:
    return None if context.status is None else context.status.version or None


def _certificate_expiry(context: NodeContext) -> str | None:
    certificate = context.report.certificate
    return None if certificate is None else format_timestamp(certificate.value.expires_s * NS)[:10]


def _disk_p99_ms(operation: str, context: NodeContext) -> float | None:
    for measurement in reversed(context.report.measurements):
        for writes in measurement.writes:
            if writes.name == operation:
                return writes.stats.p99_value_ms
    return None


TERM: Final = NodeValue("Term", lambda context: context.node.term, count_text, Topic.STATUS, priority=0)
COMMIT_INDEX: Final = NodeValue(
    "Commit index",
    read=lambda context: context.node.commit_index,
    format=count_text,
    topic=Topic.STATUS,
    priority=2,
    short_label="Commit",
)
LAG: Final = NodeValue(
    "Lag",
    read=_lag,
    format=count_text,
    topic=Topic.STATUS,
    priority=1,
    is_stale=_is_lag_stale,
    note="Helios Desktop computes the lag, in committed entries.",
)
LATENCY: Final = NodeValue(
    "Latency, p50",
    read=_median_latency_ms,
    format=latency_text,
    topic=Topic.LATENCY,
    is_stale=_is_latency_stale,
    note="Latency is the round trip from the leader.",
)
MEAN_LATENCY: Final = replace(LATENCY, label="Latency, avg", read=_mean_latency_ms)

NODE_VALUES: Final[tuple[NodeValue[Any], ...]] = (
    TERM,
    COMMIT_INDEX,
    NodeValue(
        "Last applied",
        read=lambda context: context.node.last_applied,
        format=count_text,
        topic=Topic.STATUS,
        priority=3,
        short_label="Applied",
    ),
    NodeValue(
        "Pending writes",
        read=_uncommitted_entries,
        format=count_text,
        topic=Topic.STATUS,
        note="Pending writes are the leader's uncommitted entries.",
    ),
    LAG,
    LATENCY,
    MEAN_LATENCY,
    NodeValue("Latency, p99", _p99_latency_ms, latency_text, Topic.LATENCY, is_stale=_is_latency_stale),
    NodeValue(
        "Uptime",
        read=_uptime_ns,
        format=rough_age_text,
        topic=Topic.UPTIME,
        priority=4,
        is_on_card=lambda context: context.is_helios or _has_etcd_metrics(context),
        is_stale=_is_uptime_overdue,
    ),
    NodeValue("Total uptime", _total_uptime_ns, _uptime_text, Topic.UPTIME),
    NodeValue("Sessions", _sessions, count_text, Topic.UPTIME),
    NodeValue(
        "Last snapshot", _last_snapshot, topic=Topic.SNAPSHOT, priority=7, is_on_card=lambda context: context.is_helios
    ),
    NodeValue("Snapshot at", _snapshot_position, topic=Topic.SNAPSHOT),
    NodeValue(
        "Version",
        read=_version,
        priority=5,
        is_on_card=lambda context: _version(context) is not None and not _has_etcd_metrics(context),
    ),
    NodeValue("Certificate until", _certificate_expiry),
    NodeValue(
        "Database", _database_bytes, size_text, priority=6, is_on_card=_has_etcd_metrics, is_stale=_are_metrics_stale
    ),
    NodeValue("Database quota", _database_quota),
)
"""All values with a fixed label, in display order."""


def latency_value(state: ClusterState) -> NodeValue[float] | None:
    """Return the most specific latency that the servers have sent, or None if they have sent none.

    The choice ignores which values are current, so that it does not change during an election.
    """
    messages = [observer.report.latency.value for observer in state.observers.values() if observer.report.latency]
    peers = [peer for message in messages for peer in (message.peers or {}).values()]
    if by_peer := [stats for peer in peers if (stats := peer.append_entries or peer.aggregated)]:
        return LATENCY if any(stats.p50_value_ms is not None for stats in by_peer) else MEAN_LATENCY

    rpcs = {rpc for message in messages for rpc, stats in (message.aggregated or {}).items() if stats.count}
    if not rpcs:
        return None
    rpc = min(rpcs, key=lambda rpc: (not is_heartbeat(rpc), rpc))
    label = "Latency to peers, avg" if is_heartbeat(rpc) else f"{safe_name(rpc)} latency, avg"
    return NodeValue(label, partial(_sent_latency_ms, rpc), latency_text, Topic.LATENCY)


def disk_values(state: ClusterState) -> list[NodeValue[float]]:
    """Define a displayed latency value, such as "WAL fsync, p99", for each disk operation that the members measure."""
    operations = dict.fromkeys(
        writes.name
        for observer in state.observers.values()
        for measurement in observer.report.measurements
        for writes in measurement.writes
    )
    return [
        NodeValue(f"{name[:1].upper()}{name[1:]}, p99", partial(_disk_p99_ms, name), latency_text)
        for name in operations
    ]


# Status panels


class Panel(Enum):
    """The key of a status panel. Its value is the title. A key never equals a node ID, which is a string."""

    PEERS = "Peers"
    SNAPSHOT = "Last snapshot"
    UPTIME = "Uptime"
    LATENCY = "Latency"
    GATEWAY = "Gateway"


class PanelDefinition(NamedTuple):
    """The values of one status panel.

    Attributes:
        subject: The RPC type or gateway that the values describe, or "".
        period: The period that the values cover, or "" if it is unknown.
    """

    key: Panel
    values: tuple[NodeValue[Any], ...]
    subject: str = ""
    period: str = ""


_SNAPSHOT_PANEL: Final = PanelDefinition(
    Panel.SNAPSHOT,
    (
        NodeValue("Taken", _snapshot_age, topic=Topic.SNAPSHOT),
        NodeValue("Index", partial(_snapshot_field, "index"), count_text, Topic.SNAPSHOT),
        NodeValue("Size", partial(_snapshot_field, "size_bytes"), size_text, Topic.SNAPSHOT),
        NodeValue("Duration", partial(_snapshot_field, "duration_ms"), latency_text, Topic.SNAPSHOT),
    ),
)
_uptime_value: Final = partial(
    NodeValue, topic=Topic.UPTIME, is_stale=lambda context: context.is_stale or _is_uptime_overdue(context)
)
_UPTIME_PANEL: Final = PanelDefinition(
    Panel.UPTIME,
    (
        _uptime_value("Current", _uptime_ns, _uptime_text),
        _uptime_value("Total", _total_uptime_ns, _uptime_text),
        _uptime_value("Sessions", _sessions, count_text),
    ),
)
_GATEWAY_VALUES: Final[tuple[NodeValue[Any], ...]] = (
    NodeValue("Round trip", lambda context: round_trip_ms(context.observer), latency_text),
    NodeValue("Dropped", lambda context: dropped_count(context.observer), count_text),
    NodeValue("Malformed", lambda context: context.observer.traffic.malformed, count_text),
)


def only_monitored_node(state: ClusterState) -> str | None:
    """Return the node that all connections lead to, or None if there are several or the node is not known yet."""
    nodes = {observer.node for observer in state.active_observers}
    return nodes.pop() if len(nodes) == 1 and nodes <= state.nodes.keys() else None


def status_panels(context: NodeContext, rpc: str) -> tuple[PanelDefinition, ...]:
    """Define a node's status panels, most important first. etcd has none, because it lacks most of their values.

    Args:
        context: The node.
        rpc: The RPC type for the *Latency* panel. If the node has no statistics for it, heartbeats are preferred.
    """
    if not context.is_helios:
        return ()
    gateway = PanelDefinition(Panel.GATEWAY, _GATEWAY_VALUES, context.observer.name)
    if context.observer.capabilities.dialect == GO_DIALECT:
        return _SNAPSHOT_PANEL, _UPTIME_PANEL, gateway  # it reports latency per peer, which the graph shows
    return _SNAPSHOT_PANEL, _UPTIME_PANEL, _latency_panel(context.observer, rpc), gateway


def _latency_panel(observer: ObserverState, wanted_rpc: str) -> PanelDefinition:
    used_rpcs = {rpc: stats for rpc, stats in stats_by_rpc(observer.report.latency).items() if stats.count}
    rpc = min(used_rpcs, key=lambda rpc: (rpc != wanted_rpc, not is_heartbeat(rpc), rpc), default="")

    def statistic(label: str, field: str, to_text: Callable[[Any], str]) -> NodeValue[Any]:
        number = getattr(used_rpcs[rpc], field) if used_rpcs else None
        return NodeValue(label, lambda _context: number, to_text, Topic.LATENCY, is_stale=_is_sent_latency_stale)

    values = (
        statistic("Average", "avg_value_ms", latency_text),
        statistic("Minimum", "min_value_ms", latency_text),
        statistic("Maximum", "max_value_ms", latency_text),
        statistic("Calls", "count", count_text),
    )
    has_totals = observer.latency_levels.get(rpc, LatencyBaseline()).has_totals
    return PanelDefinition(Panel.LATENCY, values, safe_name(rpc) if rpc else "", "since start" if has_totals else "")


def _is_sent_latency_stale(context: NodeContext) -> bool:
    return context.is_stale or current_latency(context.observer, context.now_ns) is None
