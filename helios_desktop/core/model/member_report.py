"""What a member has reported, in the one form that all sources fill.

A source sets only what its servers really report. None means unknown, never zero. All `*_ns` are times by this
machine's clock, in nanoseconds since the Unix epoch.
"""

from collections.abc import Mapping
from enum import StrEnum
from types import MappingProxyType
from typing import Annotated, Final, Generic, TypeVar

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

T = TypeVar("T")

KEPT_STATUSES: Final = 8
KEPT_MEASUREMENTS: Final = 16
KEPT_COUNTS: Final = 15
"""At one report per second and a heartbeat of 250 ms, this covers the 50 responses that renew a link's median."""
RESERVED_FILES: Final = 150
"""etcd keeps so many open files for its data and its peers, so that clients never use up its limit."""
_TREND_NS: Final = 3_600 * NS
_TREND_PERIOD_NS: Final = 60 * NS
_FINE_TREND_NS: Final = 180 * NS
_FINE_TREND_PERIOD_NS: Final = 5 * NS
RESTART_TOLERANCE_NS: Final = 1_500_000_000
"""Uptimes are rounded to seconds, so a smaller step back means nothing."""


class Role(StrEnum):
    """A member's role."""

    LEADER = "leader"
    FOLLOWER = "follower"
    CANDIDATE = "candidate"  # a voter without a leader, which starts elections
    LEARNER = "learner"  # receives the log, but does not vote
    UNKNOWN = "unknown"


_ROLES: Final = {role.value: role for role in Role}


def role_of(name: str | None) -> Role:
    """Return the role with this name, ignoring case; `Role.UNKNOWN` for None or any other name."""
    return _ROLES.get((name or "").lower(), Role.UNKNOWN)


def safe_name(name: str) -> str:
    """Return a name on one line, with escapes for what is not printable, and cut off after `MAX_TEXT` characters.

    A safe name is returned unchanged. All names in a report pass through this when an observation is applied.
    """
    if len(name) <= MAX_TEXT and name.isprintable():
        return name
    escaped = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in name[:MAX_TEXT])
    return escaped[:MAX_TEXT]


class Sourced(Struct, Generic[T], frozen=True, gc=False):
    """A value and the observation that reported it."""

    value: T
    observation: Observation

    @property
    def at_ns(self) -> EpochNs:
        """When the value was received."""
        return self.observation.received_ns


class Capabilities(Struct, frozen=True, gc=False):
    """What a server is able to report. The rest of the program asks this, and never which source it is.

    Attributes:
        server: The noun in messages: "member", or "server" for a gateway, a recorder or the demo server.
        is_own_process: The server is the member itself, so that they run and stop together.
        lists_servers: The member list has the addresses of the other servers, so the user needs to name only one.
        detects_freeze: A process that hangs is reported as `Cause.NO_RESPONSE`, so other timeouts are the network's.
        status_period_ns: The time between two statuses.
        contact_timeout_ns: A peer that has been silent for this long is lost.
        slowdown: The server is polled this many times less often than usual. The two times above include the factor.
        has_topics: The server pushes messages, to whose topics the user can subscribe. Otherwise it only responds.
        pushes_changes: Role changes, snapshots and metrics are reported when they happen, and only then.
        names_leader: A follower reports which member leads.
        reports_candidates: False if `Role.CANDIDATE` only means that a voter knows no leader. That voter may just be
            voting for another member.
        reports_latency: A leader reports the latency of its RPCs.
        reports_measurements: A `Measurement` is to be expected, which shows pending writes and broken links.
        numbers_messages: Messages are numbered, so that lost messages are counted and not estimated.
        commits_with_half: A leader takes half of an even number of members for a majority.
        restarts_log: The log begins at 1 again after a snapshot, while the commit index stays.
        spreads_membership: False if a change of membership stays on the member that was asked to make it.
        dialect: The variant of the protocol, only for display.
        without_metrics: What cannot be seen if a member serves no metrics; "" if the source has no metrics anyway.
        tool: How the cluster's own command line tool reaches the server; None if unknown.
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

    def role_text(self, role: Role) -> str:
        """Return a role's display name in lower case. Without `reports_candidates`, a candidate is "leaderless"."""
        return "leaderless" if role is Role.CANDIDATE and not self.reports_candidates else role.value


class ListedMember(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member in the member list of a server.

    Attributes:
        id: The name by which this program knows the member.
        address: The listed address; "" if unknown.
        member_id: The id that the cluster's own tools need, if it differs from `id`. It survives a renaming.
        is_learner: Whether the member has no vote; None if unknown.
        is_started: False if the member was added, but has never run. It already counts for the quorum.
    """

    id: str
    address: str = ""
    member_id: str = ""
    is_learner: bool | None = None
    is_started: bool = True


class Alarm(Struct, frozen=True, gc=False):
    """An alarm that a cluster has raised, and keeps until someone disarms it.

    Attributes:
        kind: "no_space" or "corrupt". Both refuse writes.
        node: The member that raised the alarm; "" if unknown.
    """

    kind: str
    node: str = ""


class MemberStatus(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's position in Raft. None means unknown.

    These fields are inputs to the health evaluation, so a new field invalidates the health cache whenever it changes.
    Do not add display-only fields here: read them from `NodeContext.status_message`.

    Attributes:
        after_ns: The time of the request. The status was true at some time between `after_ns` and `at_ns`.
        at_ns: The time of the response.
        role: The member's own view of its role.
        term: The member's current term.
        leader: The leader that the member names.
        has_leader: Whether the member knows a leader.
        commit_index: The index of the last entry that the member knows to be committed.
        applied_index: The index of the last applied entry.
        log_end: The index of the last entry in the member's log.
        revision: The revision of the data, which only writes raise. A restore keeps it.
        match_indices: From a leader: by peer, the index up to which the peer's log is known to match.
        alarms: The active alarms.
        delay_ms: How much longer the response took than the network explains; None if the status was not requested.
        version: The version of the member's software; "" if unknown.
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

    @property
    def progress(self) -> int | None:
        """A number that grows with each write: the revision, or else the commit index."""
        return self.commit_index if self.revision is None else self.revision

    @property
    def has_log_restarted(self) -> bool:
        """Whether the log ends before the commit index, as it does after a snapshot of the Go server.

        `log_end` and `match_indices` then count from 1 again, and cannot be compared with `commit_index`.
        """
        return self.log_end is not None and self.commit_index is not None and self.log_end < self.commit_index

    @property
    def uncommitted(self) -> int:
        """How many entries of its log are not committed yet; 0 if that is unknown."""
        return 0 if self.commit_index is None else max(0, (self.log_end or 0) - self.commit_index)

    @property
    def unapplied(self) -> int:
        """How many committed entries are not applied yet; 0 if that is unknown."""
        if self.commit_index is None or self.applied_index is None:
            return 0
        return max(0, self.commit_index - self.applied_index)


class RequestCounts(Struct, frozen=True, gc=False, array_like=True):
    """The requests of a member to one peer since the member started.

    Attributes:
        at_ns: The time of the report.
        answered: The number of requests that got a response.
        failed: The number of requests that failed.
        typical_ms: How long the peer has lately needed for `append_entries`.
        fastest_ms: The peer's best known time for any request.
    """

    at_ns: EpochNs
    answered: BoundedInt
    failed: BoundedInt
    typical_ms: float
    fastest_ms: float


class Contact(Struct, frozen=True, gc=False, omit_defaults=True):
    """What a member reports about the messages from a peer from which it expects some.

    Attributes:
        contact_ns: A message arrived at this time or later; None if no message is known.
        quiet_ns: No message has arrived since this time; None if unknown.
        is_failing: The member's last requests to the peer have failed.
        counts: From a leader: the last `KEPT_COUNTS` reports without a gap, oldest first.
        errors: How many requests have failed in a row.
        refused_ns: When a report last had new refusals among these errors.
    """

    contact_ns: EpochNs | None = None
    quiet_ns: EpochNs | None = None
    is_failing: bool = False
    counts: tuple[RequestCounts, ...] = ()
    errors: int = 0
    refused_ns: EpochNs | None = None

    @property
    def is_latency_only(self) -> bool:
        """Whether the report has round trips, but does not say if the peer still responds."""
        return bool(self.counts) and self.quiet_ns is None and not self.is_failing


class DiskWrites(Struct, frozen=True, gc=False):
    """How long the writes of one kind took.

    Attributes:
        name: The kind of write.
        stats: The count and the latencies.
        slow: How many writes took so long that they disturb the cluster.
        recommended_ms: The limit for the 99th percentile, according to the documentation of the source.
    """

    name: Text
    stats: Stats
    slow: BoundedInt
    recommended_ms: float


class Measurement(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's own metrics. None means unknown.

    Attributes:
        at_ns: The time of the measurement.
        since_ns: The start of the interval that the counts cover. If it is None, the counts are 0.
        delay_ms: How much longer the response took than the network explains.
        pending: The writes of the member's clients that wait to be applied.
        failed: The writes of the member's clients that failed.
        syncs: How often the log was synced to the disk.
        sync_ms: How long a sync took on average.
        writes: The latencies of each kind of disk write.
        late_heartbeats: The heartbeats that the member sent late.
        sent_bytes: The size of the Raft messages to peers, without what only keeps the links open.
        links: At most this many links to peers worked during the whole time since `links_since_ns`.
        links_since_ns: The start of the interval that `links` covers.
        size_bytes: The size of the database file.
        used_bytes: The part of the file that has data. New data fills the rest first.
        quota_bytes: The size beyond which the file cannot grow.
        is_defragmenting: Whether the database is being defragmented.
        is_receiving_snapshot: Whether the member is receiving a snapshot.
        round_trips_ms: (name, round trip) for each peer that responded, if the member published a new value.
        snapshot_ms: How long saving a snapshot took on average; None if no snapshot was saved.
        memory_bytes: The resident memory of the process, with the parts of the database that are mapped.
        open_files: The number of open files and connections.
        max_open_files: The limit for `open_files`.
        keys: How many keys exist now, without their old versions.
        watchers: The watchers of the member's own clients.
        slow_watchers: How many of these watchers are behind.
        compact_revision: The revision up to which the history is compacted, or is being compacted; 0 for never.
        compaction_steps: The number of batches in which old versions were deleted.
        compaction_ms: How long these batches blocked writes in all.
        compactions: The number of finished compactions.
        index_pause_ms: How long the finished compactions of the index took.
        puts: The number of keys that were written through any member.
        put_bytes: The size of these keys with their values.
        client_bytes: The size of all that was sent to clients, including reads, watches and backups.
        reads: The number of reads by clients.
        watch_responses: The number of responses sent to watchers.
        watch_events: The number of events in these responses.
        backup_parts: The number of parts of backups sent to clients.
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
        """Whether the member has at most `RESERVED_FILES` free file descriptors; False if that is unknown.

        The member then accepts no new clients, but still serves connected clients.
        """
        return self.open_files is not None and 0 < (self.max_open_files or 0) <= self.open_files + RESERVED_FILES


class Usage(Struct, frozen=True, gc=False, array_like=True):
    """One sample of `MemberReport.trend`, which is kept for longer than a whole `Measurement`.

    `revision` is as in `MemberStatus`, and the other fields are as in `Measurement`. None means unknown.

    Attributes:
        at_ns: The time of the sample.
        size_bytes: The size of the database file.
        used_bytes: The part of the file that has data.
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
    """The average round trip to a peer, as a member has measured it.

    Attributes:
        ms: The latest value.
        before_ms: The previous value, about 30 s earlier; 0 if unknown.
        usual_ms: The round trip was at most this long at some time since the member started.
        first_ns: When the first value for this peer arrived.
    """

    ms: float
    before_ms: float
    usual_ms: float
    first_ns: EpochNs = 0


class Certificate(Struct, frozen=True, gc=False):
    """The TLS certificate that a server presents: until when it is valid, in seconds since the epoch.

    Fields in nanoseconds would not do: they end in 2262, and are shifted if this machine's clock is corrected.
    """

    expires_s: Annotated[int, Meta(ge=0, le=LAST_TIME_S)]


class DataHash(Struct, frozen=True, gc=False):
    """The hash of all data of a member, from its last compaction up to a revision.

    Attributes:
        hash: The hash as the member reported it.
        revision: The last revision that the hash covers.
        compact_revision: The revision of the last compaction. Hashes are only comparable if it is the same.
        comparison: The same number for the hashes that were requested together, and higher for later requests.
    """

    hash: Text
    revision: BoundedInt
    compact_revision: Text
    comparison: BoundedInt


class Restart(Struct, frozen=True, gc=False):
    """A restart of a member's process.

    Attributes:
        after_ns: The restart happened later than this time.
        old_uptime_ns: The uptime before the restart; None if unknown.
        new_uptime_ns: The uptime after the restart; None if unknown.
    """

    after_ns: EpochNs
    old_uptime_ns: DurationNs | None = None
    new_uptime_ns: DurationNs | None = None


class MemberReport(Struct, frozen=True, gc=False):
    """Everything that one server has reported about its member. A part that did not change stays the same object.

    Attributes:
        node: The member's id; None until it is known, which can be before the first status.
        cluster_id: The id of the member's cluster; "" if unknown.
        status: The last status.
        statuses: The last `KEPT_STATUSES` statuses of this process, oldest first, including `status`.
        role: The latest role, from a status or a pushed change, with the observation that showed it first.
        other_role: The latest state as the server wrote it, if `role` is unknown; otherwise "".
        term: The latest term, likewise; None after a change of role that did not name its term.
        stopped: The server's report that the member is stopped; None once a status follows.
        timed_out: The last status request, if it timed out although the server responds to other requests; None once a
            status follows.
        members: The member list, sorted by id, with the observation that showed it first on this connection. It
            includes the member itself, unless the member does not list itself.
        lists_itself_twice: Another member in the list has the same id.
        hides_members: The server or a proxy does not pass on the list, so `members` has only those that have responded.
        contacts: The contact with each peer, by peer. A report from before the present role does not count.
        measurements: The last `KEPT_MEASUREMENTS` measurements of this process, oldest first.
        measured: The observation of the last measurement.
        trend: The usage, also before a restart: every 5 s for 3 min, and before that every minute for an hour.
        round_trips: The latest round trip of this process to each peer, by `ListedMember.member_id`.
        started_ns: When the process started, with the last observation that showed its uptime.
        restart: The last restart that was seen.
        latency: The latency of the member's RPCs, as a leader or candidate.
        uptime: The last reported uptime.
        uptime_history: The last reported runs of the process.
        snapshot: The latest snapshot.
        metrics: The latest value of each custom metric.
        certificate: The TLS certificate of the server.
        data_hashes: The hashes from the last data comparisons, oldest first.
    """

    node: str | None = None
    cluster_id: str = ""
    status: Sourced[MemberStatus] | None = None
    statuses: tuple[MemberStatus, ...] = ()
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
    metrics: Sourced[CustomMetrics] | None = None
    lacking_metrics_ns: Mapping[str, EpochNs] = MappingProxyType({})
    """The `metrics` that the latest message left out: maps each name to its last arrival."""
    means: dict[str, float] | None = None
    """The `Metric.mean` of each histogram or summary by name, from the last message with a mean; None before that."""
    certificate: Sourced[Certificate] | None = None
    data_hashes: tuple[Sourced[DataHash], ...] = ()

    def has_role(self, role: Role) -> bool:
        """Return whether `role` is the last role that was reported, and the member was not stopped since."""
        return self.stopped is None and self.role is not None and self.role.value is role

    @property
    def reports_on_peers(self) -> bool:
        """Whether `contacts` shows for any peer if it responds."""
        contacts = () if self.contacts is None else self.contacts.value.values()
        return any(contact.quiet_ns is not None or contact.is_failing for contact in contacts)

    @property
    def present_term(self) -> int | None:
        """The latest reported Raft term; None before the first, or after a role change that did not name its term."""
        return None if self.term is None else self.term.value

    @property
    def last_report(self) -> Observation | None:
        """The last observation that reported a status, a role, or that the member is stopped."""
        found = [known.observation for known in (self.status, self.role) if known is not None]
        return self.stopped or max(found, key=lambda observation: observation.received_ns, default=None)

    @property
    def reported_ns(self) -> EpochNs:
        """When `last_report` was received; 0 if there is no report."""
        if self.stopped is not None:
            return self.stopped.received_ns
        return max(0 if self.role is None else self.role.at_ns, 0 if self.status is None else self.status.at_ns)


def with_status(report: MemberReport, status: MemberStatus, observation: Observation) -> MemberReport:
    """Return a copy of `report` with the `status` that `observation` reported.

    The role, the term and the history of statuses are updated, and `stopped` and `timed_out` are cleared.
    """
    role = report.role if report.has_role(status.role) else Sourced(status.role, observation)
    is_same_term = status.term is None or status.term == report.present_term
    return replace(
        report,
        status=Sourced(status, observation),
        statuses=(*report.statuses[1 - KEPT_STATUSES :], status),
        role=role,
        term=report.term if is_same_term or status.term is None else Sourced(status.term, observation),
        stopped=None,
        timed_out=None,
    )


def with_measurement(report: MemberReport, measurement: Measurement, observation: Observation) -> MemberReport:
    """Return a copy of `report` with the `measurement` that `observation` reported, and with an updated trend."""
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
