"""What is known about one cluster: frozen values, each with the observation that reported it.

The state is kept per observer and merged into one view. `fold.py` creates a new state from an old one and an
observation. A part that did not change stays the same object, so that a widget can compare by identity.

All `*_ns` are nanoseconds; times are those of this machine's clock, since the Unix epoch.
"""

from collections.abc import Iterable, Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Final, Generic, TypeVar

from msgspec import Struct

from helios_desktop.core.model.event import DataLost, Disagreement, Event, Gap, Incident, IncidentCause
from helios_desktop.core.model.messages import (
    Certificate,
    CustomMetrics,
    DataHash,
    Latency,
    PeerLatency,
    Snapshot,
    Stats,
    Status,
    StorageReport,
    Uptime,
    UptimeHistory,
)
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Cause, Observation, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic

T = TypeVar("T")

STALE_AFTER_NS: Final = 2 * STATUS_PERIOD_NS + NS
"""A status is stale after two missed periods, plus a second for the network."""
MAX_SPANS: Final = 2_000
MAX_MESSAGE_TYPES: Final = 32
NOT_CONNECTED: Final = frozenset({Phase.IDLE, Phase.CLOSED})
"""Phases in which the monitor does not try to connect."""


class Role(StrEnum):
    """A node's role, or why it is unknown."""

    LEADER = "leader"
    FOLLOWER = "follower"
    CANDIDATE = "candidate"
    LEARNER = "learner"  # receives the log, but does not vote
    UNREACHABLE = "unreachable"  # reported as such, or connections are refused; a missing status is not enough
    UNKNOWN = "unknown"


class Sourced(Struct, Generic[T], frozen=True, gc=False):
    """A value and the observation that reported it."""

    value: T
    observation: Observation

    @property
    def at_ns(self) -> int:
        """When it was received."""
        return self.observation.received_ns


class TopicState(Struct, frozen=True, gc=False):
    """One subscription of an observer.

    requested:    what our last `subscribe` said; a client that never subscribed gets all topics
    requested_ns: when that was sent, None if it was not
    is_confirmed: messages confirm the subscription, or their absence for two periods confirms the unsubscribe
    count:        messages since the session began
    rate_hz:      over the last ten seconds
    """

    requested: bool = True
    requested_ns: int | None = None
    is_confirmed: bool = False
    count: int = 0
    rate_hz: float = 0.0
    last_seen_ns: int | None = None


class RateSample(Struct, frozen=True, gc=False):
    """Message counts at `at_ns`, in total and per topic (in the order of `Topic`). Rates are computed from them."""

    at_ns: int
    messages: int
    counts: tuple[int, ...]


class MessageCounters(Struct, frozen=True, gc=False):
    """Data quality of one observer: counts since its session began.

    by_type:         messages by type; the types beyond `MAX_MESSAGE_TYPES` are counted together as "other"
    unknown:         messages of an unknown type
    partly_parsed:   messages and REST responses with a part that was left out, because its type or size was wrong
    out_of_order:    messages that were stale or arrived twice, and were ignored
    missed_statuses: status messages that should have arrived and did not. An estimate, because only the demo gateway
                     numbers its messages
    rest_responses, rest_failures: REST responses, and those of them with an error status
    pushed:          changes of roles, members, snapshots and metrics that the server reported
    inferred:        changes that were inferred; confirmed: those of them that the server reported as well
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


class NodeReport(Struct, frozen=True, gc=False):
    """Everything that a node has reported through its gateway, each value with its source.

    `NodeReport()` is the report of a node that has not sent anything yet, so a reset cannot miss a field.

    role:                from `status`, `state_change` or the error of a stopped node, whichever came last
    term:                from `status` or `state_change`, whichever came last
    metrics:             the latest value of each metric
    uptime_history:      earlier runs of the process, as REST reports them
    peer_latency:        the latest latency of the node's RPCs to each peer, from a status, a push or REST
    status_timestamp:    the server's own timestamp of the last status, "" if it had none
    latency_timestamp:   the same for `peer_latency`; a REST response has none
    max_commit_index:    the highest commit index since the node's process started
    pending_since_ns:    since when each status has shown entries that wait to be committed; None if the last did not
    term_before_restart: the term before the process ended, until a status shows that the node still knows it
    term_source, members: the term and the members of the last status, with the first status that reported them
    storage:             what it reported about its disk and its database in the last half minute, oldest first
    growth:              how many bytes of the database had data, once per minute in the last hour: time, size
    certificate:         the TLS certificate of its server, if the connection is encrypted
    data_hashes:         its hashes from the last data comparisons, oldest first
    """

    status: Sourced[Status] | None = None
    role: Sourced[Role] | None = None
    term: int | None = None
    latency: Sourced[Latency] | None = None
    peer_latency: Sourced[Mapping[str, PeerLatency]] | None = None
    uptime: Sourced[Uptime] | None = None
    uptime_history: Sourced[UptimeHistory] | None = None
    snapshot: Sourced[Snapshot] | None = None
    metrics: Sourced[CustomMetrics] | None = None
    status_timestamp: str = ""
    latency_timestamp: str = ""
    max_commit_index: Sourced[int] | None = None
    pending_since_ns: int | None = None
    term_before_restart: int | None = None
    term_source: Sourced[int] | None = None
    members: Sourced[frozenset[str]] | None = None
    storage: tuple[Sourced[StorageReport], ...] = ()
    growth: tuple[tuple[int, int], ...] = ()
    certificate: Sourced[Certificate] | None = None
    data_hashes: tuple[Sourced[DataHash], ...] = ()

    def has_role(self, role: Role) -> bool:
        """Return whether `role` is the last role that was reported."""
        return self.role is not None and self.role.value is role

    def cannot_lead(self, term: int | None) -> bool:
        """Return whether the node is a follower in `term` or a later one, so that it cannot be the leader of `term`."""
        return self.has_role(Role.FOLLOWER) and self.term is not None and self.term >= (term or 0)


class ObserverState(Struct, frozen=True, gc=False):
    """One observer: the connection to a gateway or an etcd member, and what that server has reported.

    node:           the node that it observes; None before the first status
    since_ns:       when the phase began
    opened_ns:      when the connection became live; None without one
    last_ns:        when the last message of any type arrived; last_status_ns: the last status
    steady_ns:      since when no status has been late; None before the first
    ping_ns:        when the JSON ping was sent that has no pong yet
    rtt_ns:         round trip time of the last JSON ping
    clock_offset_ns: the server's clock minus ours, from the same ping
    status_period_ns: how often a status should arrive
    is_member:      the server is the member itself, so a refused connection means that the member is stopped
    context:        the response that names the members, for sources that report them by number
    is_stale:       not connected, or no status for `stale_after_ns`
    is_silent:      there was a `status_timeout` event, and no `status_resumed` since
    messages, malformed, lost: counts since the session began; `lost` counts the gaps, each at least one message
    boot, seq:      from the envelope of the demo gateway's last message on this connection
    previous_seq:   `seq` of the last connection, until the first message shows whether the gateway continues there
    is_catching_up: the gateway is sending what happened while there was no connection; a pong ends that
    rate_samples:   the message counts at the last ticks, oldest first
    login_path:     where the last login worked, "" before the first
    is_go_gateway:  its status has the Go gateway's form, so that most topics are never pushed (wire.md §3)
    is_simulated:   the gateway reports that its cluster is simulated
    raft_disabled:  the REST response that reported that Raft is not enabled
    recent_pushes:  texts of the last pushed changes, to recognise one that arrives twice
    other_cluster:  the id of its cluster, if that is not the one of the other servers. Its reports are then ignored
    """

    name: str
    phase: Phase = Phase.IDLE
    cause: Cause = Cause.NONE
    detail: str = ""
    attempt: int = 0
    since_ns: int | None = None
    retry_at_ns: int | None = None
    token_expires_at_ns: int | None = None
    epoch: int = 0
    opened_ns: int | None = None
    last_ns: int | None = None
    last_status_ns: int | None = None
    steady_ns: int | None = None
    ping_ns: int | None = None
    rtt_ns: int | None = None
    clock_offset_ns: int | None = None
    status_period_ns: int = STATUS_PERIOD_NS
    is_stale: bool = True
    is_silent: bool = False
    messages: int = 0
    rate_hz: float = 0.0
    malformed: int = 0
    lost: int = 0
    boot: str | None = None
    seq: int | None = None
    previous_seq: int | None = None
    is_catching_up: bool = False
    topics: Mapping[Topic, TopicState] = MappingProxyType({topic: TopicState() for topic in Topic})
    rate_samples: tuple[RateSample, ...] = ()
    node: str | None = None
    report: NodeReport = NodeReport()
    counters: MessageCounters = MessageCounters()
    login_path: str = ""
    is_go_gateway: bool = False
    is_simulated: bool = False
    raft_disabled: Sourced[str] | None = None
    recent_pushes: tuple[str, ...] = ()
    is_member: bool = False
    context: str = ""
    other_cluster: Sourced[str] | None = None

    @property
    def server(self) -> str:
        """The kind of server, for messages: "member" or "gateway"."""
        return "member" if self.is_member else "gateway"

    @property
    def valid_ns(self) -> int:
        """How long a report is evidence for the present after it was received: until the next one is overdue."""
        return self.status_period_ns + 2 * NS

    @property
    def stale_after_ns(self) -> int:
        """How long the values of a status are shown as current: until two more should have arrived."""
        return 2 * self.status_period_ns + NS

    @property
    def last_report_ns(self) -> int:
        """When the gateway last reported a status or a role of its node; 0 for never."""
        role_ns = 0 if self.report.role is None else self.report.role.at_ns
        return role_ns if self.report.status is None else max(role_ns, self.report.status.at_ns)

    @property
    def is_down(self) -> bool:
        """Whether the gateway reports that its node is stopped, or refuses connections."""
        if self.report.role is not None and self.report.role.value is Role.UNREACHABLE:
            return True
        # A connection with `?node=` has the node's name. If that is refused, it is the gateway of all nodes.
        return self.name != self.node and self.phase is Phase.BACKOFF and self.cause is Cause.REFUSED


class NodeState(Struct, frozen=True, gc=False):
    """One member in the merged view; None means unknown, never zero.

    role:               as its own gateway reports it; otherwise as other nodes do
    reported_by:        the gateway that `role`, `term` and the indices are from; "" if there is none
    reported_ns:        when it reported them
    is_direct:          that is the node's own gateway
    is_stale:           role and term are old and must not look current
    own_report_ns:      when its own gateway last reported indices, uptime and snapshot; None if it never did
    is_own_report_stale: these are old, whatever other nodes still report about this one
    lag:                committed entries that the node is missing, by its own status or by the
                        leader's match index; lag_ns: when the newer of the two reports arrived
    latency:            AppendEntries round trips from the leader to this node, None for the leader
    latency_ns:         when they were reported
    uptime_ns:          the uptime of the running process, as reported at `uptime_reported_ns`
    history:            starts, stops, crashes and elections in the past, if REST reported them
    is_reachable:       as its own gateway or the leader reports; None if neither does
    """

    id: str
    role: Role = Role.UNKNOWN
    address: str = ""
    term: int | None = None
    commit_index: int | None = None
    last_applied: int | None = None
    leader: str | None = None
    reported_by: str = ""
    reported_ns: int | None = None
    is_direct: bool = False
    is_stale: bool = True
    own_report_ns: int | None = None
    is_own_report_stale: bool = True
    lag: int | None = None
    lag_ns: int | None = None
    latency: Stats | None = None
    latency_ns: int | None = None
    uptime_ns: int | None = None
    uptime_reported_ns: int | None = None
    history: UptimeHistory | None = None
    snapshot: Sourced[Snapshot] | None = None
    is_reachable: bool | None = None


class LeadershipSpan(Struct, frozen=True, gc=False):
    """A period with one leader, or without any if `leader` is None. `until_ns` is None while it lasts.

    after_ns: there was certainly no leader until then; None if another node may have been leader unnoticed
    """

    leader: str | None
    term: int | None
    since_ns: int
    until_ns: int | None = None
    after_ns: int | None = None


class BlindSpan(Struct, frozen=True, gc=False):
    """A period without a status from any gateway, so that the leader is unknown. `until_ns` is None while it lasts."""

    since_ns: int
    until_ns: int | None = None


class RoleSpan(Struct, frozen=True, gc=False):
    """A node had this role in this term from `since_ns` until its next span; `role` None: it was not a member."""

    role: Role | None
    term: int | None
    since_ns: int


PendingKey = tuple[str, str, str | int]
"""Event type, node, and the new role, change or index."""


class PendingEvent(Struct, frozen=True, gc=False):
    """An event that another report of the same change may still complete.

    missing: what the server left out and a later status may add: "term", "address" or ""
    """

    event: Event
    missing: str = ""


class Takeover(Struct, frozen=True, gc=False):
    """A change of the leader whose cause is not known yet.

    lost_ns: the last time at which the old leader is known to have led, and the first one at which it did not
    terms: how many elections there were since the old leader led: the new term minus the old one
    cause: TRANSFERRED until the old leader does not respond to the new one
    away_ns: the last time at which the old leader was not known to take part; 0 if it always was
    """

    old_leader: str
    new_leader: str
    at_ns: int
    lost_ns: tuple[int, int]
    gap_ns: tuple[int, int]
    terms: int = 1
    cause: IncidentCause = IncidentCause.TRANSFERRED
    away_ns: int = 0


class OpenIncidents(Struct, frozen=True, gc=False):
    """The open incidents, and the evidence that is collected to find their causes.

    back_ns:   since when the members of open incidents are reachable again
    lost_ns:   when the last leader was lost: after the first time, and until the second
    ended_ns:  when the last incident was over
    suspected: data that seems to be lost, until later reports confirm that
    """

    incidents: tuple[Incident, ...] = ()
    back_ns: Mapping[str, int] = MappingProxyType({})
    lost_ns: tuple[int, int] | None = None
    takeover: Takeover | None = None
    ended_ns: int | None = None
    suspected: tuple[Sourced[DataLost], ...] = ()

    def of_node(self, node: str) -> Incident | None:
        """Return the incident of a node that takes no part in the cluster."""
        return next((one for one in self.incidents if one.subject == node), None)


class ClusterState(Struct, frozen=True, gc=False):
    """The whole state of a cluster.

    now_ns:          when the last observation was made
    observers:       by name, in the order in which they appeared
    nodes:           members by id, sorted
    leader:          the leader, None if there is none or it is unknown
    leader_since_ns: since when that is known; None before the first leader
    term:            the highest term that any node reports; `cluster_term` is the one to show
    leaderships:     oldest first, at most `MAX_SPANS`. The last one has no end, unless the present leader is unknown
    gaps:            oldest first, at most `MAX_SPANS`; open gaps have no end
    last_led_term:   the latest term that had a leader, 0 before the first
    commit_streak:   how many status messages in a row moved the commit index, until it last stopped
    members:         ids of the members, from status messages and peer changes; `nodes` has one entry for each
    learners:        nodes whose last known role is learner, also while they are unreachable
    unreachable:     members that are reported as unreachable, with the reason
    disagreements:   present conflicts between reports, most severe first
    blind_spans:     oldest first, at most `MAX_SPANS`
    role_spans:      the latest roles of each node, oldest first, also of nodes that were removed lately
    pending_events:  the last events that another report may complete
    data_loss:       the last time that the whole cluster came back with older data or none
    open_incidents:  the incidents that are not resolved yet
    last_tick:       ticks come once per second, so missing seconds mean that the monitor was suspended
    """

    now_ns: int = 0
    observers: Mapping[str, ObserverState] = MappingProxyType({})
    nodes: Mapping[str, NodeState] = MappingProxyType({})
    leader: str | None = None
    leader_since_ns: int | None = None
    term: int | None = None
    commit_index: int | None = None
    commit_moved_ns: int | None = None
    is_commit_stalled: bool = False
    leaderships: tuple[LeadershipSpan, ...] = ()
    gaps: tuple[Gap, ...] = ()
    last_led_term: int = 0
    commit_streak: int = 0
    members: frozenset[str] = frozenset()
    learners: frozenset[str] = frozenset()
    unreachable: Mapping[str, Sourced[str]] = MappingProxyType({})
    disagreements: tuple[Disagreement, ...] = ()
    blind_spans: tuple[BlindSpan, ...] = ()
    role_spans: Mapping[str, tuple[RoleSpan, ...]] = MappingProxyType({})
    pending_events: Mapping[PendingKey, PendingEvent] = MappingProxyType({})
    data_loss: Sourced[DataLost] | None = None
    open_incidents: OpenIncidents = OpenIncidents()
    last_tick: Observation | None = None

    @property
    def cluster_term(self) -> int | None:
        """The leader's term; without a leader, the highest term that any node reports.

        An isolated candidate raises its own term with every election that it starts. The cluster's term stays the same.
        """
        return self.term if self.leader is None else self.last_led_term or None

    @property
    def voters(self) -> frozenset[str]:
        """The members that vote. Only these count for a quorum."""
        return self.members - self.learners

    @property
    def is_simulated(self) -> bool:
        """Whether any gateway reports that its cluster is simulated."""
        return any(observer.is_simulated for observer in self.observers.values())


def observers_by_node(observers: Iterable[ObserverState], *, connected_only: bool = False) -> dict[str, ObserverState]:
    """Return the observer of each node.

    If a node has several observers, the one with the latest role or report is used, preferably one that is not stale.

    connected_only: leave out those that do not try to connect
    """
    found: dict[str, ObserverState] = {}
    for observer in observers:
        if connected_only and observer.phase in NOT_CONNECTED:
            continue
        if observer.node is None and observer.report.role is None:
            continue
        node = observer.node if observer.node is not None else observer.name
        other = found.get(node)
        if other is None or _is_more_current(observer, other):
            found[node] = observer
    return found


def _is_more_current(observer: ObserverState, other: ObserverState) -> bool:
    if observer.is_stale != other.is_stale:
        return other.is_stale
    role, other_role = observer.report.role, other.report.role
    if role is not None and other_role is not None and role.value is not other_role.value:
        # Two nodes with one id report in turns. The latest report would make that a change of the role each time.
        return role.at_ns > other_role.at_ns
    return observer.last_report_ns > other.last_report_ns
