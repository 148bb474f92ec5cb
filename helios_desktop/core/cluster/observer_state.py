"""Immutable data types for what is known about one monitored server. `ClusterState` has one for each."""

from collections.abc import Iterable, Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from msgspec import Struct

from helios_desktop.core.model.event import LatencyRise
from helios_desktop.core.model.member_report import Capabilities, MemberReport, Sourced
from helios_desktop.core.model.observation import (
    HELIOS_SOURCE,
    RECEIVING,
    STATUS_PERIOD_NS,
    Cause,
    Diagnosis,
    Observation,
    Phase,
)
from helios_protocol.timestamps import NS, DurationNs, EpochNs, OffsetNs
from helios_protocol.topics import Topic

STALE_AFTER_NS: Final = 2 * STATUS_PERIOD_NS + NS
"""Age at which a status becomes stale: two status periods, plus one second for network delay."""
_EARLY_NS: Final = NS // 2
"""Margin by which a periodic message can precede its due time and still count for that period.

The due time is based on the previous message's arrival. If that message was delayed, the next one appears early.
"""
MAX_MESSAGE_TYPES: Final = 32
NO_ANSWER: Final = frozenset(
    {Cause.REFUSED, Cause.UNREACHABLE, Cause.TIMEOUT, Cause.NO_RESPONSE, Cause.SERVER_CLOSED, Cause.SILENT}
)
"""Connection failures consistent with a dead server. All others imply a live server or a local problem."""
NOT_CONNECTED: Final = frozenset({Phase.IDLE, Phase.CLOSED})
"""Phases in which the monitor does not try to connect."""


class TopicState(Struct, frozen=True, gc=False):
    """State of the monitor's subscription to one message topic on one server.

    Attributes:
        requested: Whether the last `subscribe` included the topic. A client that never subscribed gets all topics.
        requested_ns: Time of that request, or None if none was sent.
        resumed_ns: Time at which the topic was last re-enabled, or 0. No messages are expected before then.
        is_confirmed: Whether the request took effect: a message arrived after subscribing, or none arrived for two
            periods after unsubscribing.
        count: Number of messages since the session started.
        rate_hz: Messages per second over the last ten seconds.
        last_seen_ns: Arrival time of the last message, if any.
        is_unreadable: Whether the last message was malformed.
    """

    requested: bool = True
    requested_ns: EpochNs | None = None
    resumed_ns: EpochNs = 0
    is_confirmed: bool = False
    count: int = 0
    rate_hz: float = 0.0
    last_seen_ns: EpochNs | None = None
    is_unreadable: bool = False


class RateSample(Struct, frozen=True, gc=False):
    """The cumulative message counts of one server at one moment, from which rates are computed.

    Attributes:
        at_ns: The time of the sample.
        counts: One count per topic, in the order of `Topic`.
    """

    at_ns: EpochNs
    counts: tuple[int, ...]


class CounterSample(Struct, frozen=True, gc=False):
    """A node's commit index at one moment. The commit rate is computed from consecutive samples.

    Attributes:
        delay_ns: Extra time that the message spent in transit, compared with the server's first message.
        is_starting: Whether the node may have restarted and has had no leader since. Raft does not persist the commit
            index, so such a node may report an old index and then jump ahead. That jump must not count towards the
            commit rate.
    """

    at_ns: EpochNs
    value: int | float
    delay_ns: DurationNs = 0
    is_starting: bool = False

    @property
    def sent_ns(self) -> EpochNs:
        """Estimated send time on the local clock: the arrival time minus the message's extra transit delay.

        The result still includes the first message's unknown transit time, which cancels out between two samples.
        """
        return self.at_ns - self.delay_ns


class SenderClock(Struct, frozen=True, gc=False):
    """State for estimating the transit delay of one message type from its timestamps. Updated by `next_clock`.

    Attributes:
        delay_ns: Transit time of the last message relative to the first. May be negative.
        timestamp_us: The server's timestamp in the last message, in microseconds since the Unix epoch.
        earliest_ns: Lower bound on the local arrival time of a message sent exactly at `timestamp_us`.
        latest_ns: Corresponding upper bound, or 0 before the first timestamp. The bounds differ only if timestamps have
            one-second resolution.
        advanced_ns: Time at which the timestamp last advanced, or 0 if it has not since startup or a clock jump.
        arrived_ns: Arrival time of the last timestamp.
        silence_ns: Longest interval between messages while the timestamp was unchanged.
    """

    delay_ns: DurationNs = 0
    timestamp_us: int = 0
    earliest_ns: EpochNs = 0
    latest_ns: EpochNs = 0
    advanced_ns: EpochNs = 0
    arrived_ns: EpochNs = 0
    silence_ns: DurationNs = 0


class MessageCounters(Struct, frozen=True, gc=False):
    """Data quality counters for one server's messages, cumulative over the session.

    Attributes:
        by_type: Messages by type; the types beyond `MAX_MESSAGE_TYPES` are counted together as "other".
        unknown: Messages of an unknown type.
        partly_parsed: Messages and REST responses in which a field was skipped because of an invalid type or size.
        out_of_order: Messages that were stale or arrived twice, and were ignored.
        missed_statuses: Status messages that should have arrived and did not. An estimate, because only the demo
            gateway numbers its messages.
        rest_responses: All REST responses.
        rest_failures: REST responses with an error status.
        pushed: Role, membership, snapshot and metric changes that the server reported.
        inferred: Changes of these kinds that the monitor inferred.
        confirmed: Inferred changes that the server reported as well.
    """

    by_type: Mapping[str, int] = MappingProxyType({})
    unknown: int = 0
    partly_parsed: int = 0
    out_of_order: int = 0
    missed_statuses: int = 0
    rest_responses: int = 0
    rest_failures: int = 0
    pushed: int = 0
    inferred: int = 0
    confirmed: int = 0


class ConnectionState(Struct, frozen=True, gc=False):
    """The monitor's connection to one server.

    The fields from `phase` to `token_expires_at_ns` describe the most recent connection change.

    Attributes:
        detail: Error message from the OS or the server with secrets redacted, or "".
        attempt: Number of consecutive failed connection attempts.
    """

    phase: Phase = Phase.IDLE
    cause: Cause = Cause.NONE
    diagnosis: Diagnosis = Diagnosis.NONE
    detail: str = ""
    attempt: int = 0
    retry_at_ns: EpochNs | None = None
    token_expires_at_ns: EpochNs | None = None
    changed: Observation | None = None
    """Most recent connection observation, if any."""
    since_ns: EpochNs | None = None
    """Start time of the current phase. A new cause or attempt within the phase does not reset it."""
    opened_ns: EpochNs | None = None
    """Time at which the connection became live, or None if not connected."""
    epoch: int = 0
    """Number of the connection that delivered the last observation, starting at 1. 0 before the first connection."""
    failure: Cause = Cause.NONE
    """Cause of the last failure, retained during retries. `UNREACHABLE` if a proxy cannot reach the server."""
    lost_ns: EpochNs | None = None
    """Time at which the current streak of failures started. Cleared along with `failure` when messages resume."""
    login_path: str = ""
    """URL path of the last successful login, or "". Preserved across reconnects."""
    is_catching_up: bool = False
    """Whether the server is resending missed messages. Cleared by the next pong or a disconnect."""
    connected_ns: EpochNs = 0
    """Start time of uninterrupted message delivery. Renewing the token does not count as an interruption."""


class Traffic(Struct, frozen=True, gc=False):
    """Message statistics for one server. Counts accumulate across reconnects."""

    last_ns: EpochNs | None = None
    """Arrival time of the last message of any type, or None if none has arrived."""
    messages: int = 0
    malformed: int = 0
    """Number of malformed messages, which are included in `messages`."""
    lost: int = 0
    """Number of gaps in the message stream. Each gap covers at least one message."""
    counters: MessageCounters = MessageCounters()
    topics: Mapping[Topic, TopicState] = MappingProxyType({topic: TopicState() for topic in Topic})
    """Subscription state by topic. Always contains every topic, in `Topic` order."""
    rate_samples: tuple[RateSample, ...] = ()
    """Recent snapshots of the message counts, oldest first, from which rates are computed."""
    rtt_ns: DurationNs | None = None
    """The round trip time of the last ping."""
    clock_offset_ns: OffsetNs | None = None
    """Offset of the server's clock from the local clock, positive if the server is ahead.

    The offset is measured with a ping, so it is only accurate to within the round-trip time. Within that range, the
    value closest to zero is used, so that network delay is not mistaken for clock skew.
    """

    @property
    def not_understood(self) -> int:
        """Number of messages and responses that were malformed or of unknown type. Skipped fields do not count."""
        return self.malformed + self.counters.unknown


class Freshness(Struct, frozen=True, gc=False):
    """Timeliness of a server's status messages."""

    last_status_ns: EpochNs | None = None
    """Arrival time of the last status, if any."""
    steady_ns: EpochNs | None = None
    """Start of the current streak of on-time statuses, or None before this run's first status."""
    is_stale: bool = True
    """True if the last status is too old (`ObserverState.stale_after_ns`), or if this connection has had none."""
    is_silent: bool = False
    """Whether the monitor has emitted a status timeout event for this server, and no status has arrived since."""

    @property
    def has_reported(self) -> bool:
        """Whether the server has sent a status in this run."""
        return self.steady_ns is not None


class TimedMean(NamedTuple):
    """The mean latency of the interval that ended at `at_ns`."""

    at_ns: EpochNs
    mean_ms: float


class IntervalMean(Struct, frozen=True, gc=False):
    """Mean latency of one RPC type between two messages, derived from cumulative statistics.

    Each latency message has an RPC count and an average. If these are cumulative, two messages give the mean of the
    RPCs between them. The result would be wrong for a server that reports a sliding window, so no mean is computed
    until several updates have looked cumulative. Start with `IntervalMean()` and call `next_mean` for each message.

    Attributes:
        fits: Confidence that the statistics are cumulative, as a count of updates that looked so. An update that cannot
            be cumulative sets it far below zero, which suppresses `mean_ms` for about an hour.
        digits: Maximum number of decimal places seen in a reported average, used to estimate the rounding error.
        mean_ms: Mean latency over the last interval, or None if there were no RPCs, `fits` is too low, or the rounding
            error is too large.
        earlier: Reported count and average (in milliseconds) at the start of that interval.
        called_ns: Time at which the reported count last changed.
        early: The means from before the statistics were confirmed to be cumulative. They are dropped after the
            update that confirms this, which adds them to the graph.
    """

    fits: int = 0
    digits: int = 0
    mean_ms: float | None = None
    earlier: tuple[int, float] | None = None
    called_ns: EpochNs = 0
    early: tuple[TimedMean, ...] = ()


class LatencyBaseline(Struct, frozen=True, gc=False):
    """Baseline latency of one peer or RPC type, used to detect spikes.

    Attributes:
        usual_ms: Recent samples, excluding spikes, oldest first.
        rise: The ongoing spike, if any.
        last_ns: Arrival time of the last sample, or 0.
        has_totals: Whether the server reports cumulative averages. If so, samples are per-interval means
            (`IntervalMean`) instead of the reported values.
        intervals_ns: Interval preceding each sample in `usual_ms`.
        last_ms: The last sample.
        high_ns: Total length of the spikes that gaps in the data have cut off since the last usual sample.
    """

    usual_ms: tuple[float, ...] = ()
    rise: LatencyRise | None = None
    last_ns: EpochNs = 0
    has_totals: bool = False
    intervals_ns: tuple[DurationNs, ...] = ()
    last_ms: float = 0.0
    high_ns: DurationNs = 0


class ObserverState(Struct, frozen=True, gc=False):
    """Latest report and connection state of one gateway or etcd member.

    `name` identifies the connection, and is its key in `ClusterState.observers`. For the member's ID, use `node`.
    """

    name: str
    source: str = HELIOS_SOURCE
    """The server type, such as Helios or etcd, as a key of `SOURCES`."""
    capabilities: Capabilities = Capabilities()
    memory: object = None
    """Source-specific parser state, opaque to everything but the source's reader."""
    added_ns: EpochNs = 0
    """Time from which this server was monitored, or 0 if unknown."""

    report: MemberReport = MemberReport()
    """Latest report, retained after a disconnect. Check `freshness` to see whether it is current."""
    is_simulated: bool = False
    """Whether the last message was marked as simulated."""
    is_balanced: bool = False
    """Whether different nodes have responded at this address, as happens behind a load balancer."""
    raft_disabled: Sourced[str] | None = None
    """REST response indicating that Raft is disabled. Cleared by a status or a disconnect."""
    other_cluster: Sourced[str] | None = None
    """Identity of the server's cluster if that is not the monitored cluster, otherwise None.

    The value is the cluster ID, or the member IDs with one per line. While it is set, the server's statuses are
    discarded instead of being stored in `report`.
    """
    status_clock: SenderClock = SenderClock()
    metrics_clock: SenderClock = SenderClock()
    """Transit delay estimate for metrics.

    Separate from the one for statuses, as timestamps may differ by message type.
    """
    resent_ns: EpochNs = 0
    """Arrival time of the last metrics message that the gateway marked as resent, or 0 if there was none.

    Resent values were measured at an unknown earlier time, so they would distort rates.
    """
    commit_sample: CounterSample | None = None
    """Previous commit index sample, used to compute the commit rate."""
    interval_means: Mapping[str, IntervalMean] = MappingProxyType({})
    """Per-interval mean latency for each RPC type that is reported without percentiles."""
    latency_levels: Mapping[str, LatencyBaseline] = MappingProxyType({})
    """Baseline latency by RPC type. Unused if the server reports per-follower latency."""
    not_understood: Sourced[str] | None = None
    """Reason why the last unparsable message was rejected. The attached observation contains the message, truncated."""
    skipped: str = ""
    """Comma-separated names of the message fields most recently skipped because of an invalid type or size."""
    error: Sourced[str] | None = None
    """The server's last `error` message."""

    connection: ConnectionState = ConnectionState()
    traffic: Traffic = Traffic()
    freshness: Freshness = Freshness()

    @property
    def node(self) -> str | None:
        """ID of the member that this server reports on, or None if not yet known."""
        return self.report.node

    @property
    def server(self) -> str:
        """User-facing term for this server: "member" for etcd, "gateway" for Helios."""
        return self.capabilities.noun

    @property
    def valid_ns(self) -> int:
        """Maximum age at which this server's report still counts as current when evaluating health.

        The limit is the interval between status messages plus 2 s.
        """
        return self.capabilities.status_period_ns + 2 * NS

    @property
    def stale_after_ns(self) -> int:
        """Age at which status values are displayed as stale."""
        return self.capabilities.stale_after_ns

    @property
    def is_refused(self) -> bool:
        """Whether the member's own server is refusing connections.

        A refusal by a gateway that all nodes share does not count, because it says nothing about this member.
        """
        # A `?node=` connection is named after its node, but a refusal comes from the gateway shared by all nodes.
        # Matching names are not enough to detect this: in recordings made over SSH, hosts are often named after
        # members.
        is_own_server = self.capabilities.is_own_process or self.name != self.node
        return is_own_server and self.connection.phase is Phase.BACKOFF and self.connection.cause is Cause.REFUSED

    @property
    def answers_without_status(self) -> bool:
        """Whether the server is connected, but has sent errors instead of statuses for two periods.

        Two status periods are required because a single failure may be transient.
        """
        period_ns = self.capabilities.status_period_ns
        topic = self.traffic.topics[Topic.STATUS]
        last_ns = max(self.freshness.last_status_ns or 0, topic.resumed_ns)
        if self.error is None or self.error.at_ns <= last_ns or not topic.requested:
            return False
        # A gateway sends a status as soon as a client connects.
        second_due_ns = max(last_ns + period_ns, self.connection.connected_ns) + period_ns
        is_second_error = self.error.at_ns > second_due_ns - _EARLY_NS
        is_second_missing = (self.traffic.last_ns or 0) > second_due_ns + 2 * NS
        return self.connection.phase in RECEIVING and (is_second_error or is_second_missing)

    @property
    def last_activity_ns(self) -> EpochNs | None:
        """Time of the last message that showed the member to be alive.

        Pongs and errors do not count while the gateway sends no statuses, since they show only that the gateway is
        alive.
        """
        if self.answers_without_status:
            return self.freshness.last_status_ns or self.connection.connected_ns
        return self.traffic.last_ns

    @property
    def gone_ns(self) -> int:
        """Upper bound on the time at which the member went down, assuming that it is down, or 0 if unknown.

        A running member would have kept its connection and sent its next message. The bound is therefore the time at
        which the connection failed or that message was due, whichever came first.
        """
        last_ns = self.last_activity_ns
        due_ns = last_ns and last_ns + self.capabilities.status_period_ns
        return min(filter(None, (self.connection.lost_ns, due_ns)), default=0)

    @property
    def is_late(self) -> bool:
        """Whether the connection is live, but so slow that messages are stale on arrival."""
        is_queued = self.capabilities.has_topics and (self.traffic.rtt_ns or 0) > self.valid_ns
        return self.connection.phase is Phase.LIVE and (is_queued or self.connection.cause is Cause.SLOW_LINK)

    @property
    def is_excused(self) -> bool:
        """Whether reports are missing for a reason unrelated to the member's health, such as a rejected login."""
        has_failed = self.connection.failure not in {Cause.NONE, *NO_ANSWER}
        return has_failed or self.connection.phase in NOT_CONNECTED or self.is_late or self.is_tunnel_in_doubt

    def has_error_for_status(self, now_ns: int) -> bool:
        """Return whether the server is connected, but has sent an `error` instead of a status overdue at `now_ns`.

        One missed status is enough here, whereas `answers_without_status` requires two.
        """
        last_ns = self.freshness.last_status_ns or 0
        is_overdue = self.connection.phase in RECEIVING and now_ns - last_ns > self.valid_ns
        is_wanted = self.traffic.topics[Topic.STATUS].requested
        return is_overdue and is_wanted and self.error is not None and self.error.at_ns > last_ns

    @property
    def is_tunnel_in_doubt(self) -> bool:
        """Whether the connection failure might be caused by a tunnel or forwarded port rather than by the member.

        A tunnel is suspected if the member has responded at this address, but advertises a different one.
        """
        return self.connection.diagnosis is Diagnosis.FORWARDED_PORT

    @property
    def is_failing(self) -> bool:
        """Whether the monitor is trying to connect and has failed at least once."""
        return self.connection.phase not in {*RECEIVING, *NOT_CONNECTED} and self.connection.attempt > 0

    @property
    def is_down(self) -> bool:
        """Whether the server appears to be down.

        True while the monitor is waiting to retry a failed connection. Also true if the status is stale and the last
        status request timed out.
        """
        return self.connection.phase is Phase.BACKOFF or (self.freshness.is_stale and self.report.timed_out is not None)


def observers_by_node(observers: Iterable[ObserverState], *, connected_only: bool = False) -> dict[str, ObserverState]:
    """Return the observer (monitored server) with the most current data for each node.

    If a node has several observers, prefer one that is not stale, then the one with the latest role or report.

    Args:
        observers: Usually `state.observers.values()`.
        connected_only: Whether to exclude idle and closed observers. Observers that are trying to connect are kept.

    Returns:
        The observers by node ID. An observer that has reported without naming its node is listed under its own name.
    """
    found: dict[str, ObserverState] = {}
    for observer in observers:
        if connected_only and observer.connection.phase in NOT_CONNECTED:
            continue
        if observer.node is None and observer.report.last_report is None:
            continue
        node = observer.node if observer.node is not None else observer.name
        other = found.get(node)
        if other is None or _is_more_current(observer, other):
            found[node] = observer
    return found


def _is_more_current(observer: ObserverState, other: ObserverState) -> bool:
    if observer.freshness.is_stale != other.freshness.is_stale:
        return other.freshness.is_stale
    role = observer.report.role
    other_role = other.report.role
    if role is not None and other_role is not None and role.value is not other_role.value:
        # Two nodes with the same ID report alternately, so picking the latest report would make the role flap.
        return role.at_ns > other_role.at_ns
    return observer.report.reported_ns > other.report.reported_ns
