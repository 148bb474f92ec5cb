"""What is known about one cluster: frozen values, each with the observation that reported it.

The state is kept per observer and merged into one view. `reducer.py` creates a new state from an old one and an
observation. A part that did not change stays the same object, so that a widget can compare by identity.

All `*_ns` are nanoseconds; times are those of this machine's clock, since the Unix epoch.
"""

from collections.abc import Collection, Iterable, Mapping
from enum import StrEnum, auto
from types import MappingProxyType
from typing import Annotated, Final, NamedTuple

from msgspec import Struct, field

from helios_desktop.core.model.event import Event, Gap, LatencyRise
from helios_desktop.core.model.formatting import age_text, count_text
from helios_desktop.core.model.health import ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.model.incident import FindingSpan, Incident, Outage
from helios_desktop.core.model.member_colours import assign_slots
from helios_desktop.core.model.member_report import Capabilities, ListedMember, MemberReport, Role, Sourced
from helios_desktop.core.model.observation import (
    HELIOS_SOURCE,
    RECEIVING,
    STATUS_PERIOD_NS,
    Cause,
    Diagnosis,
    Int64,
    Observation,
    Phase,
)
from helios_protocol.messages import Snapshot, Stats, UptimeHistory
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, DurationNs, EpochNs, OffsetNs, TimeKind
from helios_protocol.topics import Topic

STALE_AFTER_NS: Final = 2 * STATUS_PERIOD_NS + NS
"""A status is stale after two missed periods, plus a second for the network."""
_EARLY_NS: Final = NS // 2
"""A periodic message can seem this much too early, because the one before it was late."""
MAX_SPANS: Final = 2_000
MAX_MESSAGE_TYPES: Final = 32
NO_ANSWER: Final = frozenset(
    {Cause.REFUSED, Cause.UNREACHABLE, Cause.TIMEOUT, Cause.NO_RESPONSE, Cause.SERVER_CLOSED, Cause.SILENT}
)
"""A dead server causes these failures. All others need one that responds, or are the monitor's own."""
NOT_CONNECTED: Final = frozenset({Phase.IDLE, Phase.CLOSED})
"""In these phases, the monitor does not try to connect."""


class TopicState(Struct, frozen=True, gc=False):
    """One subscription of an observer.

    Attributes:
        requested: Whether our last `subscribe` included the topic. A client that never subscribed gets all topics.
        requested_ns: When the request was sent; None if there was none.
        resumed_ns: When the topic was last turned on again; 0 for never. No message was due before that.
        is_confirmed: Messages confirm the subscription, or their absence for two periods confirms the unsubscribe.
        count: Messages since the session began.
        rate_hz: Messages per second over the last ten seconds.
        last_seen_ns: When the last message arrived; None before the first.
    """

    requested: bool = True
    requested_ns: EpochNs | None = None
    resumed_ns: EpochNs = 0
    is_confirmed: bool = False
    count: int = 0
    rate_hz: float = 0.0
    last_seen_ns: EpochNs | None = None


class RateSample(Struct, frozen=True, gc=False):
    """The cumulative message counts of one server at a tick, from which rates are computed.

    Attributes:
        at_ns: The time of the tick.
        counts: One count per topic, in the order of `Topic`.
    """

    at_ns: EpochNs
    counts: tuple[int, ...]


class CounterSample(Struct, frozen=True, gc=False):
    """The value of a counter at `at_ns`, from which its next rate is computed.

    Attributes:
        delay_ns: As in `SenderClock`.
        is_starting: For a commit index: the node may have restarted, and has had no leader since. The index is not
            persistent, so it can be that of an old snapshot.
    """

    at_ns: EpochNs
    value: int | float
    delay_ns: DurationNs = 0
    is_starting: bool = False

    @property
    def sent_ns(self) -> EpochNs:
        """When the value would have arrived if all messages took equally long."""
        return self.at_ns - self.delay_ns


class SenderClock(Struct, frozen=True, gc=False):
    """How the timestamps of one kind of message relate to their arrival. See `next_clock`.

    Attributes:
        delay_ns: How much longer than the first message the last one took. It can be negative.
        timestamp_us: The last timestamp, in microseconds since the Unix epoch.
        earliest_ns: The earliest arrival, with that delay, of a message that was sent exactly at the timestamp.
        latest_ns: The latest such arrival; 0 before the first timestamp. The two differ only with whole seconds.
        advanced_ns: When the timestamp last grew; 0 if it has not since the start or a jump.
        arrived_ns: When the last timestamp arrived.
        silence_ns: The longest time between two messages while the timestamp stands still.
    """

    delay_ns: DurationNs = 0
    timestamp_us: int = 0
    earliest_ns: EpochNs = 0
    latest_ns: EpochNs = 0
    advanced_ns: EpochNs = 0
    arrived_ns: EpochNs = 0
    silence_ns: DurationNs = 0


class MessageCounters(Struct, frozen=True, gc=False):
    """Data quality of one observer: counts since its session began.

    Attributes:
        by_type: Messages by type; the types beyond `MAX_MESSAGE_TYPES` are counted together as "other".
        unknown: Messages of an unknown type.
        partly_parsed: Messages and REST responses with a part that was left out, because its type or size was wrong.
        out_of_order: Messages that were stale or arrived twice, and were ignored.
        missed_statuses: Status messages that should have arrived and did not. An estimate, because only the demo
            gateway numbers its messages.
        rest_responses: All REST responses.
        rest_failures: REST responses with an error status.
        pushed: Changes of roles, members, snapshots and metrics that the server reported.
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

    The fields from `phase` to `token_expires_at_ns` are those of the `ConnectionChange` in `changed`.

    Attributes:
        detail: The error text of the system or the server, without secrets; "" if there is none.
        attempt: How many attempts to connect have failed in a row.
    """

    phase: Phase = Phase.IDLE
    cause: Cause = Cause.NONE
    diagnosis: Diagnosis = Diagnosis.NONE
    detail: str = ""
    attempt: int = 0
    retry_at_ns: EpochNs | None = None
    token_expires_at_ns: EpochNs | None = None
    changed: Observation | None = None
    """The last observation about the connection; None before the first."""
    since_ns: EpochNs | None = None
    """When the phase began. Another cause or attempt in the same phase does not change this time."""
    opened_ns: EpochNs | None = None
    """When the connection became live; None unless the phase is in `CONNECTED`."""
    epoch: int = 0
    """The `Observation.epoch` of the last observation."""
    failure: Cause = Cause.NONE
    """Why the last attempt failed, also during the next one; `UNREACHABLE` if a proxy does not reach the server."""
    lost_ns: EpochNs | None = None
    """When the first of the present failures happened. Both are cleared when a message arrives again."""
    login_path: str = ""
    """Where the last login worked; "" before the first. The path outlasts the connection."""
    is_catching_up: bool = False
    """The server is sending what the monitor missed. This ends with the next pong, or with the connection."""
    connected_ns: EpochNs = 0
    """Since when no message can have been missed. A handover to a new token does not change it."""


class Traffic(Struct, frozen=True, gc=False):
    """Statistics of the messages from one server. The counts only grow, also across reconnects."""

    last_ns: EpochNs | None = None
    """When the last message of any type arrived; None while `messages` is 0."""
    messages: int = 0
    malformed: int = 0
    """How many of `messages` were malformed."""
    lost: int = 0
    """The number of gaps, each of at least one message."""
    counters: MessageCounters = MessageCounters()
    topics: Mapping[Topic, TopicState] = MappingProxyType({topic: TopicState() for topic in Topic})
    """Always has every topic, in the order of `Topic`."""
    rate_samples: tuple[RateSample, ...] = ()
    """The message counts at the last ticks, oldest first."""
    rtt_ns: DurationNs | None = None
    """The round trip time of the last ping."""
    clock_offset_ns: OffsetNs | None = None
    """The server's clock minus ours at the last ping, as the smallest possible offset; 0 if within the round trip."""

    @property
    def not_understood(self) -> int:
        """The messages and responses that were malformed or had an unknown type. A skipped field does not count."""
        return self.malformed + self.counters.unknown


class Freshness(Struct, frozen=True, gc=False):
    """Whether the statuses of one server arrive on time. Each status clears `is_stale` and `is_silent`."""

    last_status_ns: EpochNs | None = None
    """When the last status arrived; None before the first."""
    steady_ns: EpochNs | None = None
    """Since when no status has been late; None before the first."""
    is_stale: bool = True
    """There was no status on this connection, or none for `ObserverState.stale_after_ns`."""
    is_silent: bool = False
    """There was a `status_timeout` event, and no `status_resumed` since."""


class IntervalMean(Struct, frozen=True, gc=False):
    """The mean latency of one kind of RPC between two messages, derived from cumulative statistics.

    Start with `IntervalMean()`, and call `next_mean` for each latency message. A server may report a sliding
    window instead of totals, so there is a mean only after several messages were consistent with totals.

    Attributes:
        fits: Counts the consistent pairs of messages. An inconsistent pair sets it far below 0.
        digits: The most decimal places in a reported average, from which the rounding error is estimated.
        mean_ms: The mean of the RPCs between the last two counts; None if there was none, if `fits` is too low,
            or if the rounding error is too large.
        earlier: The count and the average in milliseconds of the earlier of the two messages that give `mean_ms`.
        called_ns: When a message last had another count.
    """

    fits: int = 0
    digits: int = 0
    mean_ms: float | None = None
    earlier: tuple[int, float] | None = None
    called_ns: EpochNs = 0


class LatencyLevel(Struct, frozen=True, gc=False):
    """The baseline latency of one peer or kind of RPC, against which rises are detected.

    Attributes:
        usual_ms: The last values outside of rises, oldest first.
        rise: The ongoing rise, if any.
        last_ns: When the last value arrived; 0 before the first.
        has_totals: True if the server reports averages since its start. The values are then the computed
            means between two messages (`IntervalMean`). Otherwise, they are as reported.
        intervals_ns: The time before each of `usual_ms`.
    """

    usual_ms: tuple[float, ...] = ()
    rise: LatencyRise | None = None
    last_ns: EpochNs = 0
    has_totals: bool = False
    intervals_ns: tuple[DurationNs, ...] = ()


class ObserverState(Struct, frozen=True, gc=False):
    """What a gateway or an etcd member has reported, and how its reports reach the monitor.

    `name` identifies the connection, and is its key in `ClusterState.observers`. For the member's ID, use `node`.
    """

    name: str
    source: str = HELIOS_SOURCE
    """A key of `SOURCES`."""
    capabilities: Capabilities = Capabilities()
    memory: object = None
    """The private state of the source; only its reader knows the type."""

    report: MemberReport = MemberReport()
    """Outlasts the connection: `freshness` says whether the report is current."""
    is_simulated: bool = False
    """The last message said that the cluster is simulated."""
    is_balanced: bool = False
    """Its address has led to more than one node, as that of a load balancer does."""
    raft_disabled: Sourced[str] | None = None
    """The REST response that said that Raft is not enabled. A status or the end of the connection clears it."""
    other_cluster: Sourced[str] | None = None
    """The id of the server's cluster, if the other servers have another id. `report` then has no status."""
    status_clock: SenderClock = SenderClock()
    metrics_clock: SenderClock = SenderClock()
    """Each kind of message has its own clock, because a server may write their timestamps in different ways."""
    resent_ns: EpochNs = 0
    """When our gateway last sent the present metrics again, whose age is unknown; 0 for never."""
    commit_sample: CounterSample | None = None
    """The commit index from which the next rate of commits is computed."""
    interval_means: Mapping[str, IntervalMean] = MappingProxyType({})
    """The mean latency between two messages, for each kind of RPC whose last latency has no percentiles."""
    latency_levels: Mapping[str, LatencyLevel] = MappingProxyType({})
    """The baseline latency for each kind of RPC, unless the server reports on each follower."""
    not_understood: Sourced[str] | None = None
    """The beginning of the last message that was not understood, and the reason as a phrase."""
    skipped: str = ""
    """The fields that were last left out of a message, because their type or size was wrong."""
    error: Sourced[str] | None = None
    """The last `error` message of the server."""

    connection: ConnectionState = ConnectionState()
    traffic: Traffic = Traffic()
    freshness: Freshness = Freshness()

    @property
    def node(self) -> str | None:
        """The id of the member that this server reports on; None until that is known."""
        return self.report.node

    @property
    def server(self) -> str:
        """The word for this server in texts for the user: "member" or "server"."""
        return self.capabilities.server

    @property
    def valid_ns(self) -> int:
        """How long a report counts as current after it was received: the status period plus 2 s."""
        return self.capabilities.status_period_ns + 2 * NS

    @property
    def stale_after_ns(self) -> int:
        """How long the values of a status are shown as current: until two more should have arrived."""
        return 2 * self.capabilities.status_period_ns + NS

    @property
    def is_refused(self) -> bool:
        """Whether nothing listens at the address of this member's own server."""
        # A connection with `?node=` has the node's name. If that is refused, it is the gateway of all nodes.
        # In recordings made over SSH, a host often has the name of its member, too.
        is_own_server = self.capabilities.is_own_process or self.name != self.node
        return is_own_server and self.connection.phase is Phase.BACKOFF and self.connection.cause is Cause.REFUSED

    @property
    def answers_without_status(self) -> bool:
        """Whether the server is connected, but has sent errors in place of two statuses. One failure can be chance."""
        period_ns = self.capabilities.status_period_ns
        topic = self.traffic.topics[Topic.STATUS]
        last_ns = max(self.freshness.last_status_ns or 0, topic.resumed_ns)
        if self.error is None or self.error.at_ns <= last_ns or not topic.requested:
            return False
        # A gateway greets a new connection with a status.
        second_due_ns = max(last_ns + period_ns, self.connection.connected_ns) + period_ns
        is_second_error = self.error.at_ns > second_due_ns - _EARLY_NS
        is_second_missing = (self.traffic.last_ns or 0) > second_due_ns + 2 * NS
        return self.connection.phase in RECEIVING and (is_second_error or is_second_missing)

    @property
    def last_activity_ns(self) -> EpochNs | None:
        """When the last sign of the member arrived. Pongs and errors alone only show that a gateway lives."""
        if self.answers_without_status:
            return self.freshness.last_status_ns or self.connection.connected_ns
        return self.traffic.last_ns

    @property
    def gone_ns(self) -> int:
        """If the member is down, it was by this time: its connection failed, or a message was due. 0 if unknown."""
        last_ns = self.last_activity_ns
        due_ns = last_ns and last_ns + self.capabilities.status_period_ns
        return min(filter(None, (self.connection.lost_ns, due_ns)), default=0)

    @property
    def is_late(self) -> bool:
        """Whether the connection works, but so slowly that its messages are no longer current when they arrive."""
        is_queued = self.capabilities.has_topics and (self.traffic.rtt_ns or 0) > self.valid_ns
        return self.connection.phase is Phase.LIVE and (is_queued or self.connection.cause is Cause.SLOW_LINK)

    @property
    def is_excused(self) -> bool:
        """Whether missing reports have a reason that says nothing about the member, such as a refused login."""
        has_failed = self.connection.failure not in {Cause.NONE, *NO_ANSWER}
        return has_failed or self.connection.phase in NOT_CONNECTED or self.is_late or self.is_tunnel_in_doubt

    def has_error_for_status(self, now_ns: int) -> bool:
        """Return whether the server is connected, but has sent an `error` instead of its overdue status."""
        last_ns = self.freshness.last_status_ns or 0
        is_overdue = self.connection.phase in RECEIVING and now_ns - last_ns > self.valid_ns
        is_wanted = self.traffic.topics[Topic.STATUS].requested
        return is_overdue and is_wanted and self.error is not None and self.error.at_ns > last_ns

    @property
    def is_tunnel_in_doubt(self) -> bool:
        """Whether its connection fails at a tunnel or a forwarded port, which says nothing about the member."""
        return self.connection.diagnosis is Diagnosis.FORWARDED_PORT

    @property
    def is_failing(self) -> bool:
        """Whether the monitor tries to connect, and has failed at least once."""
        return self.connection.phase not in {*RECEIVING, *NOT_CONNECTED} and self.connection.attempt > 0

    @property
    def is_down(self) -> bool:
        """Whether the monitor waits to reconnect, or the server is stale and its last status request timed out."""
        return self.connection.phase is Phase.BACKOFF or (self.freshness.is_stale and self.report.timed_out is not None)


class NodeState(Struct, frozen=True, gc=False):
    """The last known figures of one member; None means unknown, never zero. Its state is in `MemberHealth`.

    Attributes:
        id: The member's name.
        address: The address from the member list; "" if unknown.
        member_id: See `ListedMember.member_id`.
        term: The member's own term.
        commit_index: The commit index in the member's last status.
        last_applied: The applied index in that status.
        reported_ns: When the member's own server sent that status; None if it never did.
        is_stale: The term, the indices, the uptime and the snapshot are old, and must not look current.
        lag: How many committed entries the member lacks, by the leader's match index or by its own status.
        lag_ns: When the newest report behind `lag` arrived.
        latency: AppendEntries round trips from the leader to the member; None for the leader.
        latency_ns: When `latency` was reported.
        uptime_ns: The uptime of the running process, as last reported.
        history: Starts, stops, crashes and elections in the past, if they were reported.
        snapshot: The last snapshot that the member reported.
    """

    id: str
    address: str = ""
    member_id: str = ""
    term: int | None = None
    commit_index: int | None = None
    last_applied: int | None = None
    reported_ns: EpochNs | None = None
    is_stale: bool = True
    lag: int | None = None
    lag_ns: EpochNs | None = None
    latency: Stats | None = None
    latency_ns: EpochNs | None = None
    uptime_ns: DurationNs | None = None
    history: UptimeHistory | None = None
    snapshot: Sourced[Snapshot] | None = None


class LeadershipSpan(Struct, frozen=True, gc=False):
    """A period in which one member was known to lead.

    Attributes:
        leader: The member's name.
        term: The leader's term; None if unknown.
        since_ns: When the monitor learned that the member leads.
        until_ns: When the period ended; None while it lasts.
        elected_ns: When the election was seen; None if the member was already leader when the monitor saw it.
    """

    leader: str
    term: int | None
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    elected_ns: EpochNs | None = None


class NoDataSpan(Struct, frozen=True, gc=False):
    """A period without a status from any gateway, so that the leader is unknown. `until_ns` is None while it lasts."""

    since_ns: EpochNs
    until_ns: EpochNs | None = None
    is_refused: bool = False
    """All servers have refused connections, so the monitor's own network worked."""


class RoleSpan(Struct, frozen=True, gc=False):
    """A period in which a member's role, term and reachability stayed the same. The member's next span ends it.

    Attributes:
        role: None if the node was not a member.
        term: The member's own term; None if unknown.
        reachability: The member's `MemberHealth.reachability` during the period.
    """

    role: Role | None
    term: int | None
    since_ns: EpochNs
    reachability: Reachability = Reachability.UNKNOWN


class PendingKey(NamedTuple):
    """What identifies a change. Its `detail` is the new role, the change of a peer, or the index of a snapshot."""

    event_type: str
    node: str
    detail: str | int


class PendingEvent(Struct, frozen=True, gc=False):
    """An event that another report of the same change may still complete.

    Attributes:
        event: The event as it was last emitted.
        missing: What the server left out and a later status may add: "term", "address" or "".
    """

    event: Event
    missing: str = ""


class WriteProgress(Struct, frozen=True, gc=False):
    """One observed increase of `MemberStatus.progress`, which proves that writes were applied.

    Attributes:
        term: The term of the writes; 0 if unknown.
        after_ns: The writes were applied later than this time.
        at_ns: The time of the status that showed the writes.
        progress: The new value.
    """

    term: int
    after_ns: EpochNs
    at_ns: EpochNs
    progress: int = 0


class WriteHistory(Struct, frozen=True, gc=False):
    """What is known about the writes of the cluster so far.

    Attributes:
        highest: The highest `MemberStatus.progress` of any member, with the status that showed it first.
        advances: The last increases of `highest`, oldest first. Checkpoints store them as "rises".
        since_ns: The start of the period in which the monitor would have seen every write.
        led_ns: The last time at which a leader is proved to have had a majority.
        slowed_ns: The start of the recent period of slow writes; 0 if there is none.
        slow_ns: When writes were last slow in that period; 0 if there is none.
    """

    highest: Sourced[int] | None = None
    advances: tuple[WriteProgress, ...] = field(default=(), name="rises")
    since_ns: EpochNs = 0
    led_ns: EpochNs = 0
    slowed_ns: EpochNs = 0
    slow_ns: EpochNs = 0


class DataLoss(Struct, frozen=True, gc=False):
    """A member, or the whole cluster, reports less than it had on disk.

    Attributes:
        node: The member; "" for the whole cluster.
        detail: The evidence as a phrase, such as `the term fell from 7 to 1`.
        old_term: The term that must be reached again to refute the loss; None if the term did not fall.
        old_progress: The revision or index that must be reached again; None if only the term counts.
        is_confirmed: Later reports show the same. A late message, or a process that is still starting, can look like a
            loss.
    """

    node: str
    detail: str
    old_term: int | None = None
    old_progress: int | None = None
    is_confirmed: bool = False


class MemberChange(Struct, frozen=True, gc=False):
    """A change of membership, or a restart.

    Attributes:
        kind: "added", "removed", "restarted", or "dropped" from a list without the consent of a quorum.
        node: The member's name.
        after_ns: The earliest time at which the change can have happened.
        at_ns: When the monitor saw the change.
    """

    kind: str
    node: str
    after_ns: EpochNs
    at_ns: EpochNs


class LastSeen(Struct, frozen=True, gc=False):
    """The last facts of an earlier monitoring run, from which `compare_with_last_run` finds what has changed since.

    Attributes:
        at_ns: When the run's last report arrived, in nanoseconds since the Unix epoch.
        members: The names of the members; empty if unknown.
        leader: The last known leader, if any.
        term: The term of that leader, if known.
        commit_index: The highest reported commit index; 0 if unknown.
        started_ns: When each member's process had started, by member name.
        nodes_by_server: The present or removed member on which each server reported, by `ObserverState.name`.
        colour_slots: The run's `ClusterState.all_colour_slots`, which the next run adopts.
    """

    at_ns: Annotated[Int64, TimeKind.INSTANT]
    members: tuple[str, ...] = ()
    leader: str | None = None
    term: int | None = None
    commit_index: int = 0
    started_ns: Mapping[str, Annotated[Int64, TimeKind.INSTANT]] = field(default_factory=dict)
    nodes_by_server: Mapping[str, str] = field(default_factory=dict)
    colour_slots: Mapping[str, Int64] = field(default_factory=dict)


class DirtyLevel(StrEnum):
    """What must be computed again when the view is next updated: see `health_cache.py`."""

    NOTHING = auto()
    FIGURES = auto()
    VERDICT = auto()


class ClusterState(Struct, frozen=True, gc=False):
    """The whole state of a cluster, as `apply_observation` returns it.

    `leaderships`, `outages`, `gaps` and `blind_spans` are oldest first, and limited to `MAX_SPANS` each.

    Attributes:
        now_ns: When the last observation was made.
        observers: The servers that the monitor reads, by name, in the order in which they appeared.
        members: The member list by id, sorted. `nodes` and `health.members` have one entry per member.
        nodes: The last known figures of each member, by id.
        health: The view, as of the last tick or the last change of a role. `assess` also checks its age.
        term: The highest term that any member has reported; `health.term` is the one to show.
        has_peer_reports: Some server has reported which of its peers respond. Otherwise see `unresponsive.py`.
        mixes_simulation: A simulation has responded where a real cluster did before, in this run or an earlier one.
        writes: When writes were seen.
        leaderships: The periods with a known leader.
        outages: The periods in which writes were interrupted.
        gaps: The periods in which messages of one server are missing.
        off_spans: When the user had turned topics off, oldest first; see `subscriptions.py`.
        blind_spans: The periods without a status from any server.
        role_spans: The latest roles of each member by id, oldest first. Recently removed members are included.
        changes: What happened to members in the last minutes, oldest first.
        pending_events: The last events that another report may complete.
        data_losses: The suspected and the confirmed losses of the last minutes.
        open_incidents: The incidents that are not resolved yet.
        resolved_ns: When the last closed incident of bad health was over. No later one begins before that.
        recent_findings: The last finding of each rule about each member, for `RuleContext.recent`.
        last_tick: None before the first tick. Ticks come once per second, so missing seconds mean that the monitor was
            suspended.
        logged_until_ns: Only in recordings from before 0.9.0: the end of the history imported from etcd logs.
        late_ns: When a tick was last late; 0 for never.
        last_sleep: The last period without ticks, if any. See `monitor_stalls.py`.
        last_seen: The facts of the run before this one that were not compared with a report yet.
        outdated: What the next update of the view must compute.
        withdrawn_outages: The last guesses that were taken out of `outages`. See `unconfirmed_outages.py`.
        earlier_nodes: `LastSeen.nodes_by_server` of the run before, since a server that is off cannot name its node.
        colour_slots: The colour assignments of current and recently removed members. Read `all_colour_slots`.
    """

    now_ns: EpochNs = 0
    observers: Mapping[str, ObserverState] = MappingProxyType({})
    members: Mapping[str, ListedMember] = MappingProxyType({})
    nodes: Mapping[str, NodeState] = MappingProxyType({})
    health: ClusterHealth = ClusterHealth()
    term: int | None = None
    has_peer_reports: bool = False
    mixes_simulation: bool = False
    writes: WriteHistory = WriteHistory()
    leaderships: tuple[LeadershipSpan, ...] = ()
    outages: tuple[Outage, ...] = ()
    gaps: tuple[Gap, ...] = ()
    off_spans: tuple[Gap, ...] = ()
    blind_spans: tuple[NoDataSpan, ...] = ()
    role_spans: Mapping[str, tuple[RoleSpan, ...]] = MappingProxyType({})
    changes: tuple[MemberChange, ...] = ()
    pending_events: Mapping[PendingKey, PendingEvent] = MappingProxyType({})
    data_losses: tuple[Sourced[DataLoss], ...] = ()
    open_incidents: tuple[Incident, ...] = ()
    resolved_ns: EpochNs = 0
    recent_findings: tuple[FindingSpan, ...] = ()
    last_tick: Observation | None = None
    logged_until_ns: EpochNs | None = None
    late_ns: EpochNs = 0
    last_sleep: NoDataSpan | None = None
    last_seen: LastSeen | None = None
    outdated: DirtyLevel = DirtyLevel.VERDICT
    withdrawn_outages: tuple[Outage, ...] = ()
    earlier_nodes: Mapping[str, str] = MappingProxyType({})
    colour_slots: Mapping[str, int] = MappingProxyType({})

    @property
    def all_colour_slots(self) -> Mapping[str, int]:
        """The slots for `member_colours`. Checkpoints from before 0.9.0 store none, so their nodes go by name."""
        return self.colour_slots or assign_slots({}, sorted_names({*self.role_spans, *self.nodes}))

    @property
    def server(self) -> str:
        """The word for a server of this cluster in texts for the user: "member" or "server"."""
        return next((observer.server for observer in self.observers.values()), "server")

    @property
    def noun(self) -> str:
        """What this kind of cluster consists of, in texts for the user: Helios has a "node", and etcd a "member"."""
        return "member" if self.server == "member" else "node"

    @property
    def lists_servers(self) -> bool:
        """Whether the monitor can discover the other servers from the addresses in `members`, as with etcd."""
        return any(observer.capabilities.lists_servers for observer in self.observers.values())

    @property
    def is_disconnected(self) -> bool:
        """Whether the user has closed all connections."""
        connections = (observer.connection for observer in self.observers.values())
        return {(connection.phase, connection.cause) for connection in connections} == {(Phase.CLOSED, Cause.ASKED)}

    @property
    def source(self) -> str:
        """The cluster's key in `SOURCES`: the first source of an observer that is not Helios, else `HELIOS_SOURCE`.

        A gateway that only relays the observations of another source therefore does not count.
        """
        sources = (observer.source for observer in self.observers.values())
        return next((source for source in sources if source != HELIOS_SOURCE), HELIOS_SOURCE)

    @property
    def active_observers(self) -> list[ObserverState]:
        """The connections that count, for gaps, warnings and alerts: not those to removed nodes or former addresses."""
        return [observer for observer in self.observers.values() if self._is_active(observer)]

    def _is_active(self, observer: ObserverState) -> bool:
        if self.is_removed(observer):
            return False
        if observer.connection.phase is not Phase.CLOSED:
            return True
        if observer.node is not None:
            return observer.node in self.members

        is_offline = all(other.connection.phase is Phase.CLOSED for other in self.observers.values())
        return is_offline or not observer.capabilities.lists_servers

    @property
    def watches_only_removed(self) -> bool:
        """Whether no present member is watched, because all watched nodes have left the cluster."""
        return any(map(self.is_removed, self.observers.values())) and not self.active_observers

    @property
    def last_known_members(self) -> Collection[str]:
        """The names of the members. Until a server lists them, they are those of the run before."""
        return self.members if self.members or self.last_seen is None else self.last_seen.members

    def last_known_node(self, observer: ObserverState) -> str | None:
        """Return the node of this cluster on which a server reports, or did in an earlier run; None if unknown."""
        if observer.other_cluster is not None:
            return None
        if observer.node is None and observer.name in self.role_spans:
            return observer.name  # a connection with `?node=` has the node's name
        return observer.node or self.earlier_nodes.get(observer.name)

    def is_removed(self, observer: ObserverState) -> bool:
        """Return whether a connection leads to a node that was a member, in any run, and no longer is."""
        node = self.last_known_node(observer)
        if node in self.members or not self.last_known_members:
            return False
        if self.last_seen is not None and node in self.last_seen.members:
            return False  # the first list of a run can be outdated, or that of another cluster
        return node in self.earlier_nodes.values() or (bool(self.members) and node in self.role_spans)

    def role_text(self, role: Role) -> str:
        """Return a role's display name in lower case.

        A candidate is called "leaderless" if the servers lack `Capabilities.reports_candidates`.
        """
        return next(
            (observer.capabilities.role_text(role) for observer in self.observers.values() if observer.node), role.value
        )

    def role_word(self, member: MemberHealth) -> str:
        """Return a member's role as a label, such as `Leader`; one that we do not know as its server wrote it."""
        return member.other_role or self.role_text(member.role).capitalize()

    @property
    def not_understood_text(self) -> str:
        """`3 messages not understood`, of all servers; "" if there were none."""
        count = sum(observer.traffic.not_understood for observer in self.observers.values())
        return f"{count_text(count, 'message')} not understood" if count else ""

    @property
    def is_simulated(self) -> bool:
        """Whether any server reports that its cluster is simulated."""
        return any(observer.is_simulated and not observer.other_cluster for observer in self.observers.values())


def assess(state: ClusterState, now_ns: EpochNs | None = None) -> ClusterHealth:
    """Return `state.health`, or an unknown health if the state is too old.

    Args:
        state: The cluster's state.
        now_ns: The current time, for `is_state_old`; None skips that check.
    """
    if now_ns is None or not state.members or not is_state_old(state, now_ns):
        return state.health
    return ClusterHealth(detail=f"No data: the last status is {age_text(now_ns - state.now_ns)} old.")


def is_state_old(state: ClusterState, now_ns: EpochNs) -> bool:
    """Return whether the last observation, ticks included, was more than `STALE_AFTER_NS` before `now_ns`.

    An old state must not be shown as current.
    """
    return now_ns - state.now_ns > STALE_AFTER_NS


def observers_by_node(observers: Iterable[ObserverState], *, connected_only: bool = False) -> dict[str, ObserverState]:
    """Return the most current observer of each node.

    Of several observers of a node, the one with the latest role or report is used, preferably one that is not stale.

    Args:
        observers: Usually `state.observers.values()`.
        connected_only: Leave out the idle and the closed observers. An observer that is trying to connect is kept.

    Returns:
        The observers by node id. An observer that has reported without naming its node is listed under its own name.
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
        # Two nodes with one id report in turns. The latest report would make that a change of the role each time.
        return role.at_ns > other_role.at_ns
    return observer.report.reported_ns > other.report.reported_ns
