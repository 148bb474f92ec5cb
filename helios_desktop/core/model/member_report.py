"""Normalized member report shared by all sources.

A source only sets the fields that its servers actually report. None means unknown, never zero. Timestamps use the local
clock, in nanoseconds since the Unix epoch.
"""

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Observation, Slowdown, ToolAccess
from helios_protocol.messages import (
    LAST_TIME_S,
    MAX_TEXT,
    BoundedInt,
    CustomMetrics,
    Latency,
    Snapshot,
    Stats,
    Text,
    Uptime,
    UptimeHistory,
)
from helios_protocol.timestamps import NS, DurationNs, EpochNs

GO_DIALECT: Final = "go_gateway"
KEPT_STATUSES: Final = 8
KEPT_MEASUREMENTS: Final = 16
KEPT_COUNTS: Final = 15
"""Number of `RequestCounts` samples to keep per peer.

The samples must span the time that a peer's median latency takes to reflect a change. The median covers the last 100
requests, so it needs 50 new responses, or 12.5 s with a 250 ms heartbeat. One sample arrives per second.
"""
RESERVED_FILES: Final = 150
"""Number of file descriptors that etcd reserves for storage and peers, so that clients cannot exhaust its limit."""
_TREND_NS: Final = 3_600 * NS
_TREND_PERIOD_NS: Final = 60 * NS
_FINE_TREND_NS: Final = 180 * NS
_FINE_TREND_PERIOD_NS: Final = 5 * NS
RESTART_TOLERANCE_NS: Final = 1_500_000_000
"""Margin of error when comparing a member's uptimes or start times to detect a restart.

Uptimes are rounded to seconds, so a decrease within this margin is noise.
"""


class Role(StrEnum):
    """A member's Raft role."""

    LEADER = "leader"
    FOLLOWER = "follower"
    CANDIDATE = "candidate"  # a voter without a leader, which starts elections
    LEARNER = "learner"  # receives the log, but does not vote
    UNKNOWN = "unknown"


_ROLES: Final = {role.value: role for role in Role}


def role_of(name: str | None) -> Role:
    """Parse a role name case-insensitively. Return `Role.UNKNOWN` for None or an unrecognized name."""
    return _ROLES.get((name or "").lower(), Role.UNKNOWN)


def safe_name(name: str) -> str:
    """Escape a name's unprintable characters and truncate it to `MAX_TEXT` characters.

    Safe names are returned unchanged. Every name in a report is sanitized this way when an observation is applied.
    """
    if len(name) <= MAX_TEXT and name.isprintable():
        return name
    escaped = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in name[:MAX_TEXT])
    return escaped[:MAX_TEXT]


class Sourced[T](Struct, frozen=True, gc=False):
    """A value and the observation that reported it."""

    value: T
    observation: Observation

    @property
    def at_ns(self) -> EpochNs:
        """The time the value was received."""
        return self.observation.received_ns


class Capabilities(Struct, frozen=True, gc=False):
    """A server's features and quirks. Other code checks these instead of the source type.

    Attributes:
        server: The stored kind of server: "member", or "server" for a gateway or recorder. See `noun`.
        is_own_process: Whether the server and the member are the same process, and so stop together.
        lists_servers: Whether the member list includes server addresses, so that one address suffices for discovery.
        detects_freeze: Whether a hung process can be told apart from a network problem. If so, a hang is reported as
            `Cause.NO_RESPONSE`, and any other timeout points to the network.
        status_period_ns: The interval between status reports.
        contact_timeout_ns: The time after which a silent peer is considered lost.
        slowdown: The factor by which polling is slowed down. `status_period_ns` and `contact_timeout_ns` already
            include it.
        has_topics: Whether the server pushes messages on subscribable topics, rather than only answering requests.
        pushes_changes: Whether the server pushes role changes, snapshots and metric updates as they occur, so that
            silence means that nothing has changed.
        names_leader: Whether followers report the current leader.
        reports_candidates: Whether `Role.CANDIDATE` means that the member is standing for election. If false, every
            voter without a leader has this role.
        reports_latency: Whether leaders report their RPC latency.
        reports_measurements: Whether the server provides a `Measurement`, which shows pending writes and broken links.
        numbers_messages: Whether messages have sequence numbers, so that losses can be counted rather than estimated.
        commits_with_half: Whether a leader treats exactly half of the members as a majority.
        restarts_log: Whether log indices restart at 1 after a snapshot while the commit index is preserved.
        spreads_membership: False if a membership change only takes effect on the member that received it.
        dialect: The protocol variant, for display only.
        without_metrics: A description of the data that is unavailable if a member serves no metrics, or "" if the
            source never has metrics.
        tool: Connection options for the cluster's own CLI tool, or None if unknown.
    """

    server: str = "server"
    is_own_process: bool = False
    lists_servers: bool = False
    detects_freeze: bool = False
    status_period_ns: Annotated[DurationNs, Meta(gt=0)] = STATUS_PERIOD_NS
    contact_timeout_ns: DurationNs = 4 * NS
    slowdown: Slowdown = 1
    has_topics: bool = True
    pushes_changes: bool = True
    names_leader: bool = True
    reports_candidates: bool = True
    reports_latency: bool = True
    reports_measurements: bool = False
    numbers_messages: bool = False
    commits_with_half: bool = False
    restarts_log: bool = False
    spreads_membership: bool = True
    dialect: str = ""
    without_metrics: str = ""
    tool: ToolAccess | None = None

    @property
    def noun(self) -> str:
        """User-facing term for this server: "member" for etcd, "gateway" for Helios."""
        return "member" if self.server == "member" else "gateway"

    @property
    def stale_after_ns(self) -> int:
        """Age at which a status is overdue: two status periods plus 1 s."""
        return 2 * self.status_period_ns + NS

    def role_text(self, role: Role) -> str:
        """Return a role's display name in lower case, such as "follower".

        Some servers report every voter without a leader as a candidate, even if it is not standing for election. For
        these servers, the candidate role is shown as "leaderless".
        """
        return "leaderless" if role is Role.CANDIDATE and not self.reports_candidates else role.value


class ListedMember(Struct, frozen=True, gc=False, omit_defaults=True):
    """An entry in a server's member list.

    Attributes:
        id: The name that the application uses for the member.
        address: The listed address, or "" if unknown.
        member_id: The ID used by the cluster's own tools, if it differs from `id`. Stable across renames.
        is_learner: Whether the member is non-voting, or None if unknown.
        is_started: False if the member was added but has never run. It still counts towards the quorum size.
    """

    id: str
    address: str = ""
    member_id: str = ""
    is_learner: bool | None = None
    is_started: bool = True


class Alarm(Struct, frozen=True, gc=False):
    """A cluster alarm, which stays active until it is disarmed.

    Attributes:
        kind: "no_space" or "corrupt". Both block writes.
        node: The member that raised the alarm, or "" if unknown.
    """

    kind: str
    node: str = ""


class MemberStatus(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's Raft status. None means unknown.

    Do not add display-only fields here, because each change to such a field would invalidate the cached health
    evaluation. Read display-only values from `NodeContext.status_message`.

    Attributes:
        after_ns: The time of the request. The member was in this state at some time between `after_ns` and `at_ns`.
        at_ns: The time of the response.
        role: The member's own view of its role.
        term: The member's current term.
        leader: The leader according to this member.
        has_leader: Whether the member has a leader.
        commit_index: The index of the last entry that the member knows to be committed.
        applied_index: The index of the last applied entry.
        log_end: The index of the last entry in the member's log.
        revision: The data revision, which only increases on writes and is preserved by a restore.
        match_indices: The highest index known to be replicated on each peer. Only reported by leaders.
        alarms: The active alarms.
        delay_ms: The response time in excess of network latency, or None if the status was not requested.
        version: The member's software version, or "" if unknown.
        is_locked_out: Whether the real status needs a login, which the member cannot grant without a quorum. All that
            is known then is that it has no leader.
    """

    after_ns: EpochNs
    at_ns: EpochNs
    role: Role = Role.UNKNOWN
    term: int | None = None
    leader: str | None = None
    has_leader: bool | None = None
    commit_index: int | None = None
    applied_index: int | None = None
    log_end: int | None = None
    revision: int | None = None
    match_indices: Mapping[str, int] = MappingProxyType({})
    alarms: tuple[Alarm, ...] = ()
    delay_ms: float | None = None
    version: str = ""
    is_locked_out: bool = False

    @property
    def progress(self) -> int | None:
        """A counter that increases with each write: the revision if available, otherwise the commit index."""
        return self.commit_index if self.revision is None else self.revision

    def has_commit_fallen(self, capabilities: Capabilities) -> bool:
        """Return whether the commit index is below the applied index, as in the Go server's stall after a snapshot.

        A follower's commit index can then restart at 1, and climb with each failed write. A node that has only just
        started reports 0.
        """
        return capabilities.restarts_log and 0 < (self.commit_index or 0) < (self.applied_index or 0)

    def highest_commit(self, capabilities: Capabilities) -> int | None:
        """Return the commit index, or the applied index if the commit index has fallen below it."""
        return self.applied_index if self.has_commit_fallen(capabilities) else self.commit_index

    @property
    def has_log_restarted(self) -> bool:
        """Whether the log's numbering has restarted, detected by a last log index below the commit index.

        After a snapshot, the Helios Go server counts the last log index and the match indices from 1 again, but keeps
        its commit index. These indices then cannot be compared with the commit index.
        """
        return self.log_end is not None and self.commit_index is not None and self.log_end < self.commit_index

    @property
    def uncommitted(self) -> int:
        """The number of uncommitted log entries, or 0 if unknown."""
        return 0 if self.commit_index is None else max(0, (self.log_end or 0) - self.commit_index)

    @property
    def unapplied(self) -> int:
        """The number of committed entries that have not been applied, or 0 if unknown."""
        if self.commit_index is None or self.applied_index is None:
            return 0
        return max(0, self.commit_index - self.applied_index)


class RequestCounts(Struct, frozen=True, gc=False, array_like=True):
    """Statistics for a member's requests to one peer, cumulative since the member started.

    Attributes:
        at_ns: The time of the report.
        answered: The number of requests that got a response.
        failed: The number of requests that failed.
        typical_ms: The peer's recent `append_entries` latency.
        fastest_ms: The peer's lowest known latency for any request.
    """

    at_ns: EpochNs
    answered: BoundedInt
    failed: BoundedInt
    typical_ms: float
    fastest_ms: float


class Contact(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's own view of its link to a peer that is expected to send messages.

    Attributes:
        contact_ns: A lower bound on the arrival time of the last message, or None if no message is known.
        quiet_ns: The time since which the member has not heard from the peer, or None if unknown. Also set for a
            healthy peer, where it is recent.
        is_failing: Whether the most recent requests to the peer failed.
        counts: The last `KEPT_COUNTS` consecutive samples of the request statistics, oldest first. Only reported by
            leaders.
        errors: The number of consecutive failed requests.
        refused_ns: The time of the last report that showed the peer refusing a new connection, or None.
    """

    contact_ns: EpochNs | None = None
    quiet_ns: EpochNs | None = None
    is_failing: bool = False
    counts: tuple[RequestCounts, ...] = ()
    errors: int = 0
    refused_ns: EpochNs | None = None

    @property
    def is_latency_only(self) -> bool:
        """Whether the member reported this peer's latency, but not whether the peer is still responding."""
        return bool(self.counts) and self.quiet_ns is None and not self.is_failing


class DiskWrites(Struct, frozen=True, gc=False):
    """Latency statistics for one kind of disk write.

    Attributes:
        name: The kind of write.
        stats: The count and latencies.
        slow: The number of writes that were slow enough to affect the cluster.
        recommended_ms: The maximum p99 latency recommended by the server's documentation.
    """

    name: Text
    stats: Stats
    slow: BoundedInt
    recommended_ms: float


class Measurement(Struct, frozen=True, gc=False, omit_defaults=True):
    """A sample of a member's metrics. None means unknown.

    Attributes:
        at_ns: The time of the measurement.
        since_ns: The start of the interval over which counters such as `failed` and `syncs` were accumulated. If it is
            None, these counters are 0.
        delay_ms: The response time in excess of network latency.
        pending: The number of client writes on this member that are waiting to be applied.
        failed: The number of client writes on this member that failed.
        syncs: The number of times the log was synced to disk.
        sync_ms: The mean sync duration.
        writes: The latencies of each kind of disk write.
        late_heartbeats: The number of heartbeats sent late.
        sent_bytes: The size of the Raft messages sent to peers, excluding keepalive traffic.
        links: An upper bound on the number of peer links that worked continuously since `links_since_ns`.
        counts_links: Whether `links` can be counted for this server version.
        links_since_ns: The start of the interval that `links` covers.
        size_bytes: The size of the database file.
        used_bytes: The space in use within the file. Free space is reused before the file grows.
        quota_bytes: The maximum size of the file.
        is_defragmenting: Whether the database is being defragmented.
        is_receiving_snapshot: Whether the member is receiving a snapshot.
        round_trips_ms: (name, round-trip time) for each peer that responded, if the member published a new value.
        snapshot_ms: The mean time to save a snapshot, or None if none was saved.
        memory_bytes: The resident memory of the process, including memory-mapped database pages.
        open_files: The number of open files and connections.
        max_open_files: The limit for `open_files`.
        keys: The current number of keys, excluding old versions.
        watchers: The number of watchers on this member.
        slow_watchers: The number of watchers that are lagging.
        compact_revision: The target revision of the latest or ongoing compaction, or 0 if never compacted.
        compaction_steps: The number of batches in which old versions were deleted.
        compaction_ms: The total time for which these batches blocked writes.
        compactions: The number of finished compactions.
        index_pause_ms: The duration of the finished index compactions.
        puts: The number of keys written through any member.
        put_bytes: The total size of these keys and their values.
        client_bytes: The total data sent to clients, including reads, watches and backups.
        reads: The number of client reads.
        watch_responses: The number of responses sent to watchers.
        watch_events: The number of events in these responses.
        backup_parts: The number of backup chunks sent to clients.
    """

    at_ns: EpochNs
    since_ns: EpochNs | None = None
    delay_ms: float = 0.0
    pending: int = 0
    failed: int = 0
    syncs: int = 0
    sync_ms: float | None = None
    writes: tuple[DiskWrites, ...] = ()
    late_heartbeats: int = 0
    sent_bytes: int = 0
    links: int | None = None
    links_since_ns: EpochNs | None = None
    counts_links: bool = False
    size_bytes: int | None = None
    used_bytes: int | None = None
    quota_bytes: int | None = None
    is_defragmenting: bool = False
    is_receiving_snapshot: bool = False
    round_trips_ms: tuple[tuple[str, float], ...] = ()
    snapshot_ms: float | None = None
    memory_bytes: int | None = None
    open_files: int | None = None
    max_open_files: int | None = None
    keys: int | None = None
    watchers: int | None = None
    slow_watchers: int | None = None
    compact_revision: int | None = None
    compaction_steps: int = 0
    compaction_ms: int = 0
    compactions: int = 0
    index_pause_ms: int = 0
    puts: int = 0
    put_bytes: int = 0
    client_bytes: int = 0
    reads: int = 0
    watch_responses: int = 0
    watch_events: int = 0
    backup_parts: int = 0

    @property
    def is_at_file_limit(self) -> bool:
        """Whether the member has run out of file descriptors, apart from etcd's internal reserve. False if unknown.

        The member then accepts no new clients, but still serves connected clients.
        """
        return self.open_files is not None and 0 < (self.max_open_files or 0) <= self.open_files + RESERVED_FILES


class Usage(Struct, frozen=True, gc=False, array_like=True):
    """A compact resource usage sample for detecting trends, retained for longer than the full metrics.

    The revision comes from the member's status, and the other fields from its metrics. None means unknown.

    Attributes:
        at_ns: The time of the sample.
        size_bytes: The size of the database file.
        used_bytes: The space in use within the file.
        memory_bytes: The resident memory of the process.
    """

    revision: int | None
    at_ns: EpochNs
    size_bytes: int | None
    used_bytes: int | None
    keys: int | None
    compact_revision: int | None
    watchers: int | None
    memory_bytes: int | None


class PeerRoundTrip(Struct, frozen=True, gc=False):
    """The mean round-trip time from a member to one of its peers.

    Attributes:
        ms: The latest value.
        before_ms: The previous value, from about 30 s earlier, or 0 if unknown.
        usual_ms: The baseline for detecting increases. It estimates the lowest round-trip time since the member
            started, and errs on the high side.
        first_ns: The arrival time of the first value for this peer.
    """

    ms: float
    before_ms: float
    usual_ms: float
    first_ns: EpochNs = 0


class Certificate(Struct, frozen=True, gc=False):
    """The expiry time of a server's TLS certificate, in seconds since the epoch.

    The time is not an `EpochNs`, which cannot represent dates after 2262. `EpochNs` fields are also shifted when the
    local clock is adjusted, whereas an expiry date is fixed.
    """

    expires_s: Annotated[int, Meta(ge=0, le=LAST_TIME_S)]


class DataHash(Struct, frozen=True, gc=False):
    """A hash of a member's data from its last compaction up to a given revision.

    Attributes:
        hash: The hash as the member reported it.
        revision: The last revision that the hash covers.
        compact_revision: The revision of the last compaction. Two hashes are only comparable if this revision matches.
        comparison: An increasing sequence number shared by hashes that were requested together.
    """

    hash: Text
    revision: BoundedInt
    compact_revision: Text
    comparison: BoundedInt


class Restart(Struct, frozen=True, gc=False):
    """A restart of a member's process.

    Attributes:
        after_ns: An exclusive lower bound on the time of the restart.
        old_uptime_ns: The uptime before the restart, or None if unknown.
        new_uptime_ns: The uptime after the restart, or None if unknown.
        is_repeated: Whether the process is known to have started more than once since `after_ns`.
    """

    after_ns: EpochNs
    old_uptime_ns: DurationNs | None = None
    new_uptime_ns: DurationNs | None = None
    is_repeated: bool = False


class MemberReport(Struct, frozen=True, gc=False):
    """The accumulated data that one server has reported about its member.

    Unchanged fields keep their object identity across updates.

    Attributes:
        node: The member's ID, or None until it is known. May be set before the first status.
        cluster_id: The cluster ID, or "" if unknown.
        status: The latest status.
        statuses: The last `KEPT_STATUSES` statuses of the current process, oldest first, including `status`.
        jumped_ns: The last time at which the commit index moved after standing still, or 0.
        role: The latest role from a status or pushed change, with the observation that first reported it.
        other_role: The raw state reported by the server if `role` is unknown, otherwise "".
        term: The latest term, with the observation that first reported it. None after a role change that did not
            include a term.
        stopped: The server's report that the member is stopped. Cleared by the next status.
        timed_out: The last status request, if it timed out while other requests succeeded. Cleared by the next status.
        members: The member list sorted by ID, with the observation that first reported it on this connection. The list
            includes this member, unless the server leaves it out.
        lists_itself_twice: Whether another entry in the list has this member's ID.
        hides_members: Whether the server or a proxy withholds the member list. If so, `members` only contains members
            that have responded.
        contacts: The link status of each peer. Reports that predate the current role are ignored.
        measurements: The last `KEPT_MEASUREMENTS` measurements of the current process, oldest first.
        measured: The observation containing the latest measurement.
        trend: Usage samples, kept across restarts: every 5 s for the last 3 min, and every minute for the last hour.
        round_trips: The current process's latest round-trip time to each peer, by `ListedMember.member_id`.
        started_ns: The process start time, with the latest observation that reported its uptime.
        restart: The last observed restart.
        latency: The member's RPC latency as a leader or candidate.
        uptime: The last reported uptime.
        uptime_history: The last reported history of process runs.
        snapshot: The latest snapshot.
        snapshot_delay_ns: The age of the last snapshot message when it arrived, or None if unknown.
        metrics: The latest value of each custom metric.
        certificate: The server's TLS certificate.
        data_hashes: The hashes from recent data comparisons, oldest first.
    """

    node: str | None = None
    cluster_id: str = ""
    status: Sourced[MemberStatus] | None = None
    statuses: tuple[MemberStatus, ...] = ()
    jumped_ns: EpochNs = 0
    role: Sourced[Role] | None = None
    other_role: str = ""
    term: Sourced[int] | None = None
    stopped: Observation | None = None
    timed_out: Observation | None = None
    members: Sourced[tuple[ListedMember, ...]] | None = None
    lists_itself_twice: bool = False
    hides_members: bool = False
    contacts: Sourced[Mapping[str, Contact]] | None = None
    measurements: tuple[Measurement, ...] = ()
    measured: Observation | None = None
    trend: tuple[Usage, ...] = ()
    round_trips: Mapping[str, Sourced[PeerRoundTrip]] = MappingProxyType({})
    started_ns: Sourced[EpochNs] | None = None
    restart: Sourced[Restart] | None = None
    latency: Sourced[Latency] | None = None
    uptime: Sourced[Uptime] | None = None
    uptime_history: Sourced[UptimeHistory] | None = None
    snapshot: Sourced[Snapshot] | None = None
    snapshot_delay_ns: DurationNs | None = 0
    metrics: Sourced[CustomMetrics] | None = None
    lacking_metrics_ns: Mapping[str, EpochNs] = MappingProxyType({})
    """Last arrival time of each custom metric that the latest message omitted, by name.

    A partial update only contains some of the metrics. The others keep their earlier values, which arrived at these
    times.
    """
    means: dict[str, float] | None = None
    """The mean of each histogram or summary metric (see `Metric.mean`), by name.

    The values come from the latest message that provided any mean. None until such a message arrives.
    """
    certificate: Sourced[Certificate] | None = None
    data_hashes: tuple[Sourced[DataHash], ...] = ()

    def has_role(self, role: Role) -> bool:
        """Return whether the member last reported this role and has not stopped since."""
        return self.stopped is None and self.role is not None and self.role.value is role

    @property
    def is_locked_out(self) -> bool:
        """Whether the member withholds its status and member list until it has a quorum for a login."""
        return self.status is not None and self.status.value.is_locked_out

    @property
    def reports_on_peers(self) -> bool:
        """Whether the member has reported liveness information for at least one peer."""
        contacts = () if self.contacts is None else self.contacts.value.values()
        return any(contact.quiet_ns is not None or contact.is_failing for contact in contacts)

    @property
    def latest_term(self) -> int | None:
        """The latest reported Raft term, or None if there is none yet or the last role change omitted it."""
        return None if self.term is None else self.term.value

    @property
    def last_report(self) -> Observation | None:
        """The last observation that reported a status, a role, or that the member is stopped."""
        found = [known.observation for known in (self.status, self.role) if known is not None]
        return self.stopped or max(found, key=lambda observation: observation.received_ns, default=None)

    @property
    def reported_ns(self) -> EpochNs:
        """The time the server last reported a status, a role or that the member is stopped, or 0 if it never has."""
        if self.stopped is not None:
            return self.stopped.received_ns
        return max(0 if self.role is None else self.role.at_ns, 0 if self.status is None else self.status.at_ns)


def with_status(report: MemberReport, status: MemberStatus, observation: Observation) -> MemberReport:
    """Return a copy of `report` updated with a new status, which came from `observation`.

    The role, the term and the status history are updated. The member is no longer marked as stopped or timed out.
    """
    role = report.role if report.has_role(status.role) else Sourced(status.role, observation)
    is_same_term = status.term is None or status.term == report.latest_term
    indices = [earlier.commit_index for earlier in report.statuses[-2:]]
    is_jump = len(indices) == 2 and indices[0] == indices[1] != status.commit_index
    return replace(
        report,
        status=Sourced(status, observation),
        statuses=(*report.statuses[1 - KEPT_STATUSES :], status),
        jumped_ns=status.at_ns if is_jump else report.jumped_ns,
        role=role,
        term=report.term if is_same_term or status.term is None else Sourced(status.term, observation),
        stopped=None,
        timed_out=None,
    )


def with_measurement(report: MemberReport, measurement: Measurement, observation: Observation) -> MemberReport:
    """Return a copy of `report` updated with a new measurement, which came from `observation`.

    At most once per sampling period (`_FINE_TREND_PERIOD_NS`), a sample is also added to the resource usage history,
    and older samples are thinned out.
    """
    trend = report.trend
    at_ns = measurement.at_ns
    if not trend or at_ns - trend[-1].at_ns >= _FINE_TREND_PERIOD_NS:
        kept: list[Usage] = []
        for usage in trend:
            is_fine = at_ns - usage.at_ns <= _FINE_TREND_NS
            if at_ns - usage.at_ns <= _TREND_NS and (
                is_fine or not kept or usage.at_ns - kept[-1].at_ns >= _TREND_PERIOD_NS
            ):
                kept.append(usage)
        revision = None if report.status is None else report.status.value.revision
        trend = (*kept, Usage(revision, *(getattr(measurement, name) for name in Usage.__struct_fields__[1:])))
    measurements = (*report.measurements[1 - KEPT_MEASUREMENTS :], measurement)
    return replace(report, measurements=measurements, measured=observation, trend=trend)
