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

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.messages import (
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
from helios_desktop.core.model.observation import STATUS_PERIOD_NS, Observation, Slowdown, ToolAccess
from helios_desktop.core.model.timestamps import NS

T = TypeVar("T")

KEPT_STATUSES: Final = 8
KEPT_MEASUREMENTS: Final = 16
KEPT_COUNTS: Final = 9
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
    """Return the role with this name, in any case."""
    return _ROLES.get((name or "").lower(), Role.UNKNOWN)


def safe_name(name: str) -> str:
    """Return a name on one line, with escapes for what is not printable, and cut off after `MAX_TEXT` characters.

    A name that is safe already is returned itself. The fold applies this to all names in a report.
    """
    if len(name) <= MAX_TEXT and name.isprintable():
        return name
    return "".join(character if character.isprintable() else ascii(character)[1:-1] for character in name[:MAX_TEXT])[
        :MAX_TEXT
    ]


class Sourced(Struct, Generic[T], frozen=True, gc=False):
    """A value and the observation that reported it."""

    value: T
    observation: Observation

    @property
    def at_ns(self) -> int:
        """When the value was received."""
        return self.observation.received_ns


class Capabilities(Struct, frozen=True, gc=False):
    """What a server is able to report. The rest of the program asks this, and never which source it is.

    server:             what messages call it: "member", or "server" for a gateway, a recorder or the demo server
    is_own_process:     the server is the member itself, so that they run and stop together
    has_hindsight:      it reads logs of the past. It reports each change at its true time, and proves all faults and
                        outages itself, as conditions. There is a tick only after a change
    has_connection:     its reports arrive over a connection, which can fail and has statistics
    lists_servers:      its member list has the addresses of the other servers, so the user needs to name only one
    detects_freeze:     a process that hangs is reported as `Cause.NO_RESPONSE`, so other timeouts are the network's
    status_period_ns:   how often a status arrives
    contact_timeout_ns: a peer that has been silent for this long is lost
    slowdown:           it is polled this many times less often than usual. The two times above include that
    has_topics:         it pushes messages, to whose topics the user can subscribe. Otherwise it only responds
    pushes_changes:     it reports role changes, snapshots and metrics when they happen, and only then
    names_leader:       a follower reports which member leads
    reports_candidates: False if `Role.CANDIDATE` only means that a voter knows no leader. It may just vote for another
    reports_latency:    a leader reports the latency of its RPCs
    reports_replication: it reports indices and contacts, from which lag, links, writes and their graphs follow
    reports_measurements: a `Measurement` is to be expected, which shows pending writes and broken links
    numbers_messages:   lost messages are counted, and not estimated
    commits_with_half:  a leader takes half of an even number of members for a majority
    restarts_log:       its log begins at 1 again after a snapshot, while its commit index stays
    spreads_membership: False if a change of membership stays on the member that was asked to make it
    dialect:            the variant of its protocol, only to be shown
    without_metrics:    what cannot be seen if a member serves no metrics; "" if it has none anyway
    tool:               how the cluster's own command line tool reaches it; None if that is unknown
    layout:             how its process is run, in the source's own terms; "" if that is unknown
    """

    server: str = "server"
    is_own_process: bool = False
    has_hindsight: bool = False
    has_connection: bool = True
    lists_servers: bool = False
    detects_freeze: bool = False
    status_period_ns: Annotated[int, Meta(gt=0)] = STATUS_PERIOD_NS
    contact_timeout_ns: int = 4 * NS
    slowdown: Slowdown = 1
    has_topics: bool = True
    pushes_changes: bool = True
    names_leader: bool = True
    reports_candidates: bool = True
    reports_latency: bool = True
    reports_replication: bool = True
    reports_measurements: bool = False
    numbers_messages: bool = False
    commits_with_half: bool = False
    restarts_log: bool = False
    spreads_membership: bool = True
    dialect: str = ""
    without_metrics: str = ""
    tool: ToolAccess | None = None
    layout: str = ""

    def role_text(self, role: Role) -> str:
        """Return what a role that this server reports is called, in lower case."""
        return "leaderless" if role is Role.CANDIDATE and not self.reports_candidates else role.value


class ListedMember(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member in the member list of a server.

    member_id:  the id that the cluster's own tools need, if it has another one than `id`. It survives a renaming
    is_started: False if it was added, but has never run. It already counts for the quorum
    """

    id: str
    address: str = ""
    member_id: str = ""
    is_learner: bool | None = None
    is_started: bool = True


class Alarm(Struct, frozen=True, gc=False):
    """An alarm that a cluster has raised, and keeps until someone disarms it.

    kind: "no_space" or "corrupt"; both refuse writes
    node: the member that raised it; "" if that is unknown
    """

    kind: str
    node: str = ""


class MemberStatus(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's position in Raft.

    after_ns, at_ns: it was true at some time between these two: the request, and the response
    leader:          the leader that it names
    has_leader:      whether it knows a leader; None if it does not say
    log_end:         the index of the last entry in its log
    revision:        the revision of its data, which only writes raise. A restore keeps it
    match_indices:   from a leader: how far the log of each peer is known to match
    delay_ms:        how much longer the response took than the network explains; None if it was not requested
    """

    after_ns: int
    at_ns: int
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
        """A number that rises with each write: the revision, or else the commit index."""
        return self.commit_index if self.revision is None else self.revision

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
    """The requests of a member to one peer since its start, as reported at `at_ns`.

    typical_ms: how long the peer has lately needed for `append_entries`
    fastest_ms: its best known time for any request
    """

    at_ns: int
    answered: BoundedInt
    failed: BoundedInt
    typical_ms: float
    fastest_ms: float


class Contact(Struct, frozen=True, gc=False, omit_defaults=True):
    """What a member reports about the messages from a peer from which it expects some.

    contact_ns: a message arrived at this time or later; None if none is known
    quiet_ns:   none has arrived since this time; None if that is unknown
    is_failing: its last requests have failed
    counts:     from a leader: the last `KEPT_COUNTS` reports without a gap, oldest first
    errors:     how many requests have failed in a row; refused_ns: when a report last had new refusals among them
    """

    contact_ns: int | None = None
    quiet_ns: int | None = None
    is_failing: bool = False
    counts: tuple[RequestCounts, ...] = ()
    errors: int = 0
    refused_ns: int | None = None


class DiskWrites(Struct, frozen=True, gc=False):
    """How long the writes of one kind took.

    slow:           how many of them took so long that they disturb the cluster
    recommended_ms: the 99th percentile should be below this, according to the documentation of the source
    """

    name: Text
    stats: Stats
    slow: BoundedInt
    recommended_ms: float


class Measurement(Struct, frozen=True, gc=False, omit_defaults=True):
    """A member's own metrics at `at_ns`. The counts are those since `since_ns`, and 0 if that is None.

    delay_ms:        how much longer the response took than the network explains
    pending, failed: its clients' writes that wait to be applied, and those that failed
    syncs, sync_ms:  how often it synced its log to the disk, and how long that took on average
    sent_bytes:      Raft messages to its peers, without what only keeps the links open
    links:           at most so many links to peers worked during the whole time since `links_since_ns`
    size_bytes:      the size of the database file, which cannot grow beyond `quota_bytes`
    used_bytes:      the part of it that has data. New data fills the rest first
    round_trips_ms:  by name, to the peers that responded, if it published a new value
    snapshot_ms:     how long it took to save a snapshot, on average; None if it saved none
    memory_bytes:    the resident memory of its process, with the parts of the database that are mapped
    open_files:      its open files and connections, of which it can have `max_open_files`
    keys:            how many exist now, without their old versions
    watchers:        those of its own clients; slow_watchers: those of them that are behind
    compact_revision: up to which the history is compacted, or is being compacted; 0 if it never was
    compaction_steps: the batches in which it deleted old versions. They blocked writes for `compaction_ms` in all
    compactions:     how many it finished; index_pause_ms: how long those took that it finished in its index
    puts, put_bytes: the keys that were written through any member, and their size with their values
    client_bytes:    what it sent to clients: the responses to `reads`, `watch_responses` with `watch_events`, and
                     `backup_parts`, among others
    """

    at_ns: int
    since_ns: int | None = None
    delay_ms: float = 0.0
    pending: int = 0
    failed: int = 0
    syncs: int = 0
    sync_ms: float | None = None
    writes: tuple[DiskWrites, ...] = ()
    late_heartbeats: int = 0
    sent_bytes: int = 0
    links: int | None = None
    links_since_ns: int | None = None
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
        """Whether the member has no files left for new clients. Connected clients go on."""
        return self.open_files is not None and 0 < (self.max_open_files or 0) <= self.open_files + RESERVED_FILES


class Usage(Struct, frozen=True, gc=False, array_like=True):
    """The revision of a member, and the fields of a `Measurement` that are also needed for longer."""

    revision: int | None
    at_ns: int
    size_bytes: int | None
    used_bytes: int | None
    keys: int | None
    compact_revision: int | None
    watchers: int | None
    memory_bytes: int | None


class PeerRoundTrip(Struct, frozen=True, gc=False):
    """The average round trip to a peer, as a member has measured it.

    before_ms: the value before, about 30 s earlier; 0 if that is unknown
    usual_ms:  it has been at most this at some time since the member started
    first_ns:  when the first value for this peer arrived
    """

    ms: float
    before_ms: float
    usual_ms: float
    first_ns: int = 0


class Certificate(Struct, frozen=True, gc=False):
    """The TLS certificate that a server presents: until when it is valid, in seconds since the epoch.

    Fields in nanoseconds would not do: they end in 2262, and are shifted if this machine's clock is corrected.
    """

    expires_s: Annotated[int, Meta(ge=0, le=LAST_TIME_S)]


class DataHash(Struct, frozen=True, gc=False):
    """The hash of all data of a member, from its last compaction up to a revision.

    compact_revision: the revision of the last compaction. Hashes are only comparable if it is the same
    comparison:       the same number for the hashes that were requested together, and higher for later ones
    """

    hash: Text
    revision: BoundedInt
    compact_revision: Text
    comparison: BoundedInt


class Restart(Struct, frozen=True, gc=False):
    """The process was started again, later than `after_ns`. The uptimes are those before and after, if known."""

    after_ns: int
    old_uptime_ns: int | None = None
    new_uptime_ns: int | None = None


class ProvedCondition(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """What a source has itself proved, from something that no rule reads. It holds until the source takes it back.

    cause:    the name of a rule, which has the sentences and the advice for it
    nodes:    the members that it is about; none for the cluster
    text:     a sentence with the evidence, in the present tense
    evidence: the observations that show it, the best one first
    since_ns: when it began; None if that is unknown
    severity: NOTICE for a note, CRITICAL if writes are stopped or data may be lost
    detail:   what was measured, in a few words; value: the number in it

    Only with `Capabilities.has_hindsight`:

    variant:  a key of the rule's `variants`; "" for its usual texts
    is_lost:  its members take no part in the cluster
    outage:   the whole time without writes that it is about, also while that lasts
    """

    cause: str
    nodes: tuple[str, ...] = ()
    text: str
    evidence: tuple[Observation, ...] = ()
    since_ns: int | None = None
    is_probable: bool = False
    severity: Severity = Severity.WARNING
    detail: str = ""
    value: float | None = None
    variant: str = ""
    is_lost: bool = False
    outage: Outage | None = None


class MemberReport(Struct, frozen=True, gc=False):
    """Everything that one server has reported about its member. A part that did not change stays the same object.

    node:         the member's id; None until it is known, which can be before the first status
    status:       the last one; statuses: the last `KEPT_STATUSES` of this process, oldest first, with that one
    role, term:   the latest known, from a status or a pushed change, each with the observation that showed it first.
                  `term` is None after a change of the role that did not name its term
    stopped:      the server reports that the member is stopped, and has sent no status since
    timed_out:    the last request for a status timed out although the server responds to others, and none came since
    members:      its member list, sorted by id, with the observation that showed it first on this connection. It has
                  the member itself, unless the member does not list itself
    lists_itself_twice: another member in its list has the same id
    hides_members: the server or a proxy does not pass on the list, so `members` has only those that have responded
    contacts:     by peer. A report from before its present role does not count
    measurements: the last `KEPT_MEASUREMENTS` of this process, oldest first; measured: the observation of the last
    trend:        its usage, also before a restart: every 5 s for 3 min, and before that every minute for an hour
    round_trips:  the latest of this process to each peer, by its `ListedMember.member_id`
    started_ns:   when the process started, with the last observation that showed its uptime
    restart:      the last restart that was seen
    latency:      of its RPCs, as a leader or candidate
    metrics:      the latest value of each custom metric
    data_hashes:  its hashes from the last data comparisons, oldest first
    conditions:   what the source has itself proved. They count even if the member does not report
    lacks_ssh_session: sshd has refused the session for its metrics, and none came since
    """

    node: str | None = None
    cluster_id: str = ""
    status: Sourced[MemberStatus] | None = None
    statuses: tuple[MemberStatus, ...] = ()
    role: Sourced[Role] | None = None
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
    started_ns: Sourced[int] | None = None
    restart: Sourced[Restart] | None = None
    latency: Sourced[Latency] | None = None
    uptime: Sourced[Uptime] | None = None
    uptime_history: Sourced[UptimeHistory] | None = None
    snapshot: Sourced[Snapshot] | None = None
    metrics: Sourced[CustomMetrics] | None = None
    lacking_metrics_ns: Mapping[str, int] = MappingProxyType({})
    """When each of the `metrics` was last reported that the last message lacked."""
    means: dict[str, float] | None = None
    """`Metric.mean` by name, from the last message that had any."""
    certificate: Sourced[Certificate] | None = None
    data_hashes: tuple[Sourced[DataHash], ...] = ()
    conditions: tuple[ProvedCondition, ...] = ()
    lacks_ssh_session: bool = False

    def has_role(self, role: Role) -> bool:
        """Return whether `role` is the last role that was reported, and the member was not stopped since."""
        return self.stopped is None and self.role is not None and self.role.value is role

    @property
    def present_term(self) -> int | None:
        """The value of `term`."""
        return None if self.term is None else self.term.value

    @property
    def last_report(self) -> Observation | None:
        """The last observation that reported a status, a role, or that the member is stopped."""
        found = [known.observation for known in (self.status, self.role) if known is not None]
        return self.stopped or max(found, key=lambda observation: observation.received_ns, default=None)

    @property
    def reported_ns(self) -> int:
        """The time of `last_report`; 0 for never."""
        if self.stopped is not None:
            return self.stopped.received_ns
        return max(0 if self.role is None else self.role.at_ns, 0 if self.status is None else self.status.at_ns)


def with_status(report: MemberReport, status: MemberStatus, observation: Observation) -> MemberReport:
    """Return the report with a new status, and with its role and term."""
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
    """Return the report with a new measurement, and with its trend."""
    trend, at_ns = report.trend, measurement.at_ns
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
