"""Body types for all gateway messages (protocol docs, "Message Types" and "Server Message Types").

Each type has the documented fields. The Go gateway sends some values under different names (wire.md §3). These are
declared as optional fields, and decoding copies their values to the documented fields. None means unknown and is
omitted when encoding, so a gateway that sets only the documented fields sends nothing else.

The size limits are far above anything a real cluster needs. They stop a single message from costing seconds of CPU
time or gigabytes of memory. Data that exceeds them is discarded.

`*_ms` fields are in milliseconds and `*_bytes` fields in bytes. `*_index` and `term` start at 1; 0 means none yet.
"""

import math
from itertools import islice
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import (
    NS_PER_MS,
    EpochNs,
    format_duration,
    parse_duration,
    parse_timestamp,
    parse_unix,
)

MAX_INT64: Final = 2**63 - 1
"""Maximum accepted term or log index.

Both are uint64 in the protocol, but a value above the int64 range indicates an unsigned integer underflow in the
gateway.
"""
BoundedInt = Annotated[int, Meta(ge=-MAX_INT64, le=MAX_INT64)]
LAST_TIME_S: Final = 253_402_300_799
"""Unix time of the end of year 9999, which RFC 5280 uses for certificates that never expire."""

MAX_TEXT: Final = 1_000
"""Maximum length of a string field, such as a name, address or error message."""
MAX_MEMBERS: Final = 100
"""Maximum number of cluster members. Raft clusters rarely have more than nine."""
MAX_METRICS: Final = 2_000
MAX_LABELS: Final = 100
"""Maximum number of labels per metric."""
MAX_ITEMS: Final = 10_000
"""Maximum length of a list of numbers or historical events."""

Text = Annotated[str, Meta(max_length=MAX_TEXT)]


class Body(Struct, frozen=True, gc=False):
    """Base class for decoded message payloads. Subclasses implement `record` to convert themselves to JSON.

    Do not rename a subclass: recordings contain the class names.
    """

    def record(self) -> dict[str, object] | None:
        """Return the body as a JSON object with the documented keys.

        Values that the server did not report are None. For a message that carries no data, such as `pong`, the whole
        result is None.
        """
        raise NotImplementedError


class UptimeEvent(Struct, frozen=True, gc=False, omit_defaults=True):
    """An event in the uptime history (wire.md §5).

    Attributes:
        type: "start", "stop", "restart", "crash", "election" or "demote".
        timestamp: The time in RFC 3339.
        timestamp_unix: The time in seconds since the epoch.
        duration_ms: The length of the period that the event ended, if any.
        duration_str: `duration_ms` as text, such as `1d4h5s`.
        reason: The server's explanation in free text, such as "after crash", if any.
        state: The node's Raft role, such as "Leader", if reported.
        leader_id: The leader's node ID, if reported.
    """

    type: Text = ""
    timestamp: Text = ""
    timestamp_unix: BoundedInt | None = None
    reason: Text | None = None
    duration_ms: BoundedInt | None = None
    duration_str: Text | None = None
    state: Text | None = None
    term: BoundedInt | None = None
    leader_id: Text | None = None

    @property
    def at_ns(self) -> EpochNs | None:
        """The event time, or None if unknown."""
        reported_ns = parse_timestamp(self.timestamp)
        return reported_ns if reported_ns is not None else parse_unix(self.timestamp_unix)


class UptimeSession(Struct, frozen=True, gc=False, omit_defaults=True):
    """One run of the node's process, either finished or ongoing.

    `*_unix` fields are in seconds since the epoch. Each `*_str` field is the matching `*_ms` duration as text.

    Attributes:
        start_time: The start time in RFC 3339, or "" if not reported.
        end_time: The end time in RFC 3339, or None if still running.
        end_reason: The reason the run ended, such as "crash", or None if still running.
        leader_time_ms: The time spent as leader during this run. `follower_time_ms` and `candidate_time_ms` cover the
            other roles.
    """

    start_time: Text = ""
    start_time_unix: BoundedInt | None = None
    end_time: Text | None = None
    end_time_unix: BoundedInt | None = None
    duration_ms: BoundedInt | None = None
    duration_str: Text | None = None
    end_reason: Text | None = None
    leader_time_ms: BoundedInt | None = None
    leader_time_str: Text | None = None
    follower_time_ms: BoundedInt | None = None
    follower_time_str: Text | None = None
    candidate_time_ms: BoundedInt | None = None
    candidate_time_str: Text | None = None
    elections: BoundedInt | None = None
    terms_served: BoundedInt | None = None


class Stats(Struct, frozen=True, gc=False, omit_defaults=True):
    """Latency statistics for one RPC type. Percentiles cover the last 100 samples (wire.md §3.5).

    Attributes:
        count: The total number of samples, including those older than the last 100. If 0, the latency values
            are placeholders.
        avg_value_ms: The mean latency. The Go gateway computes the mean, minimum and maximum from the last 100 samples.
        last_error_unix: The time of the last failed RPC, in seconds since the epoch, if reported.
    """

    count: BoundedInt
    avg_value_ms: float
    min_value_ms: float
    max_value_ms: float
    p50_value_ms: float | None = None
    p90_value_ms: float | None = None
    p99_value_ms: float | None = None
    last_value_ms: float | None = None
    std_dev_ms: float | None = None
    error_count: BoundedInt | None = None
    last_error_unix: BoundedInt | None = None


class PeerLatency(Struct, frozen=True, gc=False, omit_defaults=True):
    """Latency of all RPCs to one peer (wire.md §3.5).

    Attributes:
        address: The peer's Raft address as `host:port`, not its HTTP address; "" if unknown.
        aggregated: The statistics across all RPC types.
        last_contact: The time of the last contact in RFC 3339; `0001-01-01T00:00:00Z` for never.
        last_contact_unix: The time of the last contact, in seconds since the epoch; negative for never.
        reachable: Whether the peer responds. The Go gateway reports False after three consecutive errors.
        connection_healthy: Like `reachable`, but also requires contact within the last 30 s.
    """

    peer_id: Text
    address: Text = ""
    append_entries: Stats | None = None
    request_vote: Stats | None = None
    install_snapshot: Stats | None = None
    aggregated: Stats | None = None
    last_contact: Text | None = None
    last_contact_unix: BoundedInt | None = None
    reachable: bool | None = None
    consecutive_errors: BoundedInt | None = None
    connection_healthy: bool | None = None


class StatusPeerLatency(Struct, frozen=True, gc=False):
    """Per-peer latency in the Go gateway's status (wire.md §3.1). Fields that were not reported are None.

    Attributes:
        avg_latency_ms: The mean of the last 100 samples per RPC type. Minimum, maximum and percentiles cover the
            same samples.
        last_latency_ms: The latency of the last RPC. If there has been a vote or snapshot RPC, its latency is reported
            even if a heartbeat is more recent.
        sample_count: The number of samples since the process started.
        error_rate: The fraction of failed RPCs, from 0 to 1. It stays 0 if no RPC has ever succeeded.
        last_contact_unix: The time of the last contact, in seconds since the epoch; negative for never.
        reachable: Whether the peer responds. The Go gateway reports False after three consecutive errors.
        connection_healthy: Like `reachable`, but also requires contact within the last 30 s.
    """

    avg_latency_ms: float | None = None
    min_latency_ms: float | None = None
    max_latency_ms: float | None = None
    p50_latency_ms: float | None = None
    p90_latency_ms: float | None = None
    p99_latency_ms: float | None = None
    last_latency_ms: float | None = None
    sample_count: BoundedInt | None = None
    error_count: BoundedInt | None = None
    error_rate: float | None = None
    last_contact_unix: BoundedInt | None = None
    reachable: bool | None = None
    connection_healthy: bool | None = None
    consecutive_errors: BoundedInt | None = None


class StatusPeer(Struct, frozen=True, gc=False, omit_defaults=True):
    """A peer in the Go gateway's status. Only the leader reports indices, and only if they are non-zero.

    Attributes:
        id: The peer's node ID, such as "node-1".
        address: The peer's Raft address as `host:port`, not its HTTP address; "" if unknown.
    """

    id: Text
    address: Text = ""
    match_index: BoundedInt | None = None
    next_index: BoundedInt | None = None
    latency: StatusPeerLatency | None = None


class StatusNode(Struct, frozen=True, gc=False):
    """The `node` section of the Go gateway's status: the node's ID, role (`state`, such as `Leader`) and term."""

    id: Text
    state: Text | None = None
    term: BoundedInt | None = None


class StatusLeader(Struct, frozen=True, gc=False):
    """The `leader` section of the Go gateway's status. The ID is empty on every node except the leader.

    Attributes:
        address: The leader's Raft address as `host:port`, not its HTTP address; "" if unknown.
        is_leader: Whether the reporting node is the leader.
    """

    id: Text = ""
    address: Text = ""
    is_leader: bool = False


class StatusIndices(Struct, frozen=True, gc=False):
    """The `indices` section of the Go gateway's status: the node's position in the Raft log.

    `last_log` and `last_log_term` are the index and the term of the last entry. In every field, 0 means that there is
    no such entry yet, and None means that the value was not reported.
    """

    last_log: BoundedInt | None = None
    last_log_term: BoundedInt | None = None
    commit_index: BoundedInt | None = None
    applied_index: BoundedInt | None = None


class StatusClusterHealth(Struct, frozen=True, gc=False):
    """Peer health summary in the Go gateway's status. Removed peers are still counted.

    Fields that were not reported are None.

    Attributes:
        avg_cluster_latency_ms: The mean latency of this node's RPCs to its peers.
        cluster_error_rate: The fraction of these RPCs that failed, from 0 to 1.
    """

    healthy_peers: BoundedInt | None = None
    unhealthy_peers: BoundedInt | None = None
    total_peers: BoundedInt | None = None
    avg_cluster_latency_ms: float | None = None
    max_cluster_latency_ms: float | None = None
    cluster_error_rate: float | None = None


class UptimeStatistics(Struct, frozen=True, gc=False, omit_defaults=True):
    """The Go gateway's uptime statistics (wire.md §3.5). Status messages include only a subset.

    Fields that were not reported are None. Percentages range from 0 to 100. Each `*_str` field is the matching `*_ms`
    duration as text, such as `1d4h5s`.

    Attributes:
        current_session_start: The start time of the running process, in RFC 3339. `last_restart`, `last_crash` and
            `first_tracked_time` have the same format.
        leadership_ratio: The fraction of the uptime spent as leader, from 0 to 1.
        total_elections: The number of elections that this node won.
        mtbf_ms: The mean time between failures.
    """

    current_uptime_ms: BoundedInt
    current_session_start: Text | None = None
    current_uptime_str: Text | None = None
    total_sessions: BoundedInt | None = None
    total_uptime_ms: BoundedInt | None = None
    total_uptime_str: Text | None = None
    total_downtime_ms: BoundedInt | None = None
    total_downtime_str: Text | None = None
    longest_session_ms: BoundedInt | None = None
    longest_session_str: Text | None = None
    shortest_session_ms: BoundedInt | None = None
    shortest_session_str: Text | None = None
    average_session_ms: BoundedInt | None = None
    average_session_str: Text | None = None
    uptime_percentage_24h: float | None = None
    uptime_percentage_7d: float | None = None
    uptime_percentage_30d: float | None = None
    uptime_percentage_all: float | None = None
    total_leader_time_ms: BoundedInt | None = None
    total_leader_time_str: Text | None = None
    total_follower_time_ms: BoundedInt | None = None
    total_follower_time_str: Text | None = None
    total_candidate_time_ms: BoundedInt | None = None
    total_candidate_time_str: Text | None = None
    leadership_ratio: float | None = None
    total_elections: BoundedInt | None = None
    total_terms_as_leader: BoundedInt | None = None
    total_restarts: BoundedInt | None = None
    total_crashes: BoundedInt | None = None
    last_restart: Text | None = None
    last_crash: Text | None = None
    mtbf_ms: BoundedInt | None = None
    mtbf_str: Text | None = None
    first_tracked_time: Text | None = None

    def to_uptime(self) -> Uptime:
        """Return an uptime message body that summarises these statistics and includes them in full."""
        total_ms = self.total_uptime_ms
        return Uptime(
            format_duration(self.current_uptime_ms * NS_PER_MS),
            self.total_sessions,
            None if total_ms is None else format_duration(total_ms * NS_PER_MS),
            self,
        )


class Uptime(Body, frozen=True, gc=False, omit_defaults=True):
    """Uptime of one node (protocol docs, "Uptime Update"). None means not reported.

    Attributes:
        current_uptime: The uptime of the running process as a Go duration, such as `1m20.5s`.
        total_sessions: The number of times the process has been started.
        total_uptime: The uptime of all runs, in the same format.
        statistics: The details that only the Go gateway sends.
    """

    current_uptime: Text
    total_sessions: BoundedInt | None = None
    total_uptime: Text | None = None
    statistics: UptimeStatistics | None = None

    @property
    def current_ns(self) -> int | None:
        """Current process uptime in nanoseconds, or None if the reported value is not a valid duration."""
        if self.statistics is not None:
            return self.statistics.current_uptime_ms * NS_PER_MS
        return parse_duration(self.current_uptime)

    @property
    def total_ns(self) -> int | None:
        """Total uptime across all sessions in nanoseconds, or None if unknown."""
        if self.statistics is not None and self.statistics.total_uptime_ms is not None:
            return self.statistics.total_uptime_ms * NS_PER_MS
        return parse_duration(self.total_uptime or "")

    def record(self) -> dict[str, object]:
        """Return a JSON object with `current_uptime`, `total_uptime` (duration strings) and `total_sessions`."""
        return {
            "current_uptime": self.current_uptime,
            "total_sessions": self.total_sessions,
            "total_uptime": self.total_uptime,
        }


class UptimeHistory(Body, frozen=True, gc=False, omit_defaults=True):
    """A node's uptime history, as returned by the REST API. Lists are ordered oldest first (wire.md §5)."""

    node_id: Text = ""
    events: Annotated[tuple[UptimeEvent, ...], Meta(max_length=MAX_ITEMS)] = ()
    stats: UptimeStatistics | None = None
    recent_sessions: Annotated[tuple[UptimeSession, ...], Meta(max_length=MAX_ITEMS)] = ()

    def record(self) -> dict[str, object]:
        """Return a JSON object with the event count under `events`."""
        return {"events": len(self.events)}


class SnapshotStatistics(Struct, frozen=True, gc=False, omit_defaults=True):
    """The Go gateway's snapshot statistics (wire.md §3.5). Status messages include only a subset.

    Fields that were not reported are None. Sizes are in bytes, and `*_time_ms` fields are durations.

    Attributes:
        latest_snapshot_id: The snapshot's ID as `<term>-<index>`, such as "1-41".
        latest_snapshot_time: The snapshot's creation time in RFC 3339.
        latest_snapshot_time_unix: The same time in seconds since the epoch.
        latest_snapshot_age: The snapshot's age as a Go duration such as `14s`, or "" if there is no snapshot.
            `time_since_last_snapshot` has the same format.
        last_creation_time_ms: The time taken to create the last snapshot.
        snapshot_interval: The configured interval as a Go duration, such as `5m0s`.
    """

    has_snapshot: bool
    latest_snapshot_id: Text | None = None
    latest_snapshot_index: BoundedInt | None = None
    latest_snapshot_term: BoundedInt | None = None
    latest_snapshot_size: BoundedInt | None = None
    latest_snapshot_time: Text | None = None
    latest_snapshot_time_unix: BoundedInt | None = None
    latest_snapshot_age_ms: BoundedInt | None = None
    latest_snapshot_age: Text | None = None
    total_snapshots: BoundedInt | None = None
    total_snapshots_created: BoundedInt | None = None
    total_snapshots_received: BoundedInt | None = None
    total_restores: BoundedInt | None = None
    total_bytes_written: BoundedInt | None = None
    total_entries_compacted: BoundedInt | None = None
    failed_creations: BoundedInt | None = None
    failed_restores: BoundedInt | None = None
    avg_snapshot_size: BoundedInt | float | None = None
    largest_snapshot_size: BoundedInt | None = None
    avg_creation_time_ms: BoundedInt | float | None = None
    max_creation_time_ms: BoundedInt | float | None = None
    last_creation_time_ms: BoundedInt | float | None = None
    avg_restore_time_ms: BoundedInt | float | None = None
    last_restore_time_ms: BoundedInt | float | None = None
    snapshot_interval_ms: BoundedInt | None = None
    snapshot_interval: Text | None = None
    snapshot_threshold: BoundedInt | None = None
    retention_count: BoundedInt | None = None
    time_since_last_snapshot_ms: BoundedInt | None = None
    time_since_last_snapshot: Text | None = None
    snapshots_on_disk: BoundedInt | None = None

    def latest(self) -> Snapshot:
        """Return a `Snapshot` body for the node's latest snapshot, with these statistics attached.

        If the node has no snapshot yet, the result's `index` is None.
        """
        if not self.has_snapshot:
            return Snapshot(None, statistics=self)
        return Snapshot(
            index=self.latest_snapshot_index,
            term=self.latest_snapshot_term,
            size_bytes=self.latest_snapshot_size,
            duration_ms=self.last_creation_time_ms,
            statistics=self,
        )


class Snapshot(Body, frozen=True, gc=False, omit_defaults=True):
    """Metadata of a node's Raft snapshot (protocol docs, "Snapshot Update").

    Attributes:
        index: The last log index in the snapshot, or None if the node has no snapshot yet.
        duration_ms: The time taken to create the snapshot, if reported.
    """

    index: BoundedInt | None
    term: BoundedInt | None = None
    size_bytes: BoundedInt | None = None
    duration_ms: BoundedInt | float | None = None
    statistics: SnapshotStatistics | None = None

    def record(self) -> dict[str, object]:
        """Return a JSON object with `index`, `term`, `size_bytes` and `duration_ms`; unknown values are None."""
        return {
            "index": self.index,
            "term": self.term,
            "size_bytes": self.size_bytes,
            "duration_ms": self.duration_ms,
        }


DISTRIBUTIONS: Final = ("histogram", "summary")
MEAN_OBSERVATIONS: Final = 100


class Metric(Struct, frozen=True, gc=False, omit_defaults=True):
    """A custom application metric.

    Attributes:
        type: "counter", "gauge", "histogram", "summary", or any other string that the server sends.
        value: The current value, in the metric's own unit. For a histogram or summary, the number of observations.
        help: The server's description of the metric, or "".
        name: The metric's name, or None if the name appears only as the key in the enclosing JSON object.
        labels: The label values by label name, such as `{"svc": "api"}`, if reported.
        buckets: The upper bounds (not the counts) of a histogram's buckets, if reported.
        created_at: The creation time in RFC 3339, if reported.
        updated_at: The last update time in RFC 3339, if reported.
        observations: A histogram's latest observed values, oldest first, if reported.
        sum: The sum of all observations in a histogram or summary, if reported.
    """

    type: Text
    value: BoundedInt | float
    help: Text = ""
    name: Text | None = None
    labels: Annotated[dict[str, Text], Meta(max_length=MAX_LABELS)] | None = None
    buckets: Annotated[tuple[float, ...], Meta(max_length=MAX_ITEMS)] | None = None
    created_at: Text | None = None
    updated_at: Text | None = None
    observations: Annotated[tuple[float, ...], Meta(max_length=MAX_ITEMS)] | None = None
    sum: float | None = None

    @property
    def is_distribution(self) -> bool:
        """Whether the metric is a histogram or a summary, in which case `value` is its number of observations."""
        return self.type in DISTRIBUTIONS

    def mean(self, before: Metric | None) -> float | None:
        """Return the mean of the metric's latest observations.

        If individual values are reported, the last `MEAN_OBSERVATIONS` are averaged. Otherwise, the mean is derived
        from the increase in the sum and count since `before`.

        Args:
            before: The previous report of this metric, if any. A mean based on `sum` requires it, because a single
                `sum` covers an unknown period.

        Returns:
            The mean, or None if there are no new observations or a finite mean cannot be computed.
        """
        if before is not None and (before.value, before.observations) == (self.value, self.observations):
            return None
        latest = (self.observations or ())[-MEAN_OBSERVATIONS:]
        total = sum(latest)
        count = float(len(latest))
        if not latest and self.sum is not None and before is not None and before.sum is not None:
            total = self.sum - before.sum
            count = self.value - before.value
        return total / count if count >= 1 and math.isfinite(total) else None


def labelled_name(name: str, labels: object) -> str:
    """Return a metric's name with its labels appended, as in `name{label="text"}`.

    The name is returned unchanged if there are no labels, if it already includes labels, or if the result would be
    longer than `MAX_TEXT`.
    """
    if "{" in name or not isinstance(labels, dict):
        return name
    pairs = sorted(islice(labels.items(), MAX_LABELS))
    selector = ",".join(f'{label}="{text}"' for label, text in pairs if isinstance(text, str | int | float))
    full_name = f"{name}{{{selector}}}"
    return full_name if selector and len(full_name) <= MAX_TEXT else name


class MetricsTable(Struct, frozen=True, gc=False, omit_defaults=True):
    """All custom metrics, as the Go gateway sends them (wire.md §3.3)."""

    metrics: Annotated[dict[str, Metric], Meta(max_length=MAX_METRICS)]
    total_metrics: BoundedInt
    counter_metrics: BoundedInt | None = None
    gauge_metrics: BoundedInt | None = None
    histogram_metrics: BoundedInt | None = None


class Status(Body, frozen=True, gc=False, omit_defaults=True):
    """One node's view of the cluster (protocol docs, "Status Update"; wire.md §3.1).

    Attributes:
        node_id: The node's ID, or "" if not reported. All other fields are None if not reported.
        state: The node's Raft role: "Follower", "Candidate", "Leader" or "Unknown".
        leader: The leader's node ID, or a `StatusLeader` from the Go gateway. Use `leader_id` to get the ID from either
            form. An empty ID means unknown, not that there is no leader.
        peers: The other members in any order, as node IDs or as `StatusPeer` objects from the Go gateway. Use
            `peer_ids` to get the IDs from either form.
        snapshot_last: The last log index in the latest snapshot.
        uptime: The uptime of the process as a Go duration, such as `1m20.5s`.
    """

    node_id: Text = ""
    state: Text | None = None
    term: BoundedInt | None = None
    commit_index: BoundedInt | None = None
    last_applied: BoundedInt | None = None
    leader: Text | StatusLeader | None = None
    peers: Annotated[tuple[Text | StatusPeer, ...], Meta(max_length=MAX_MEMBERS - 1)] | None = None
    snapshot_last: BoundedInt | None = None
    node: StatusNode | None = None
    indices: StatusIndices | None = None
    uptime: Text | None = None
    uptime_stats: UptimeStatistics | None = None
    cluster_health: StatusClusterHealth | None = None
    snapshot: SnapshotStatistics | None = None
    custom_metrics: MetricsTable | None = None

    def flattened(self) -> Status:
        """Return the status with the Go gateway's nested fields copied to the documented fields (wire.md §3.1)."""
        node = self.node
        if node is None:
            return self

        commit_index = self.commit_index
        last_applied = self.last_applied
        if self.indices is not None:
            if self.indices.commit_index is not None:
                commit_index = self.indices.commit_index
            if self.indices.applied_index is not None:
                last_applied = self.indices.applied_index

        snapshot_last = self.snapshot_last
        if self.snapshot is not None and self.snapshot.has_snapshot:
            snapshot_last = self.snapshot.latest_snapshot_index

        return replace(
            self,
            node_id=node.id,
            state=node.state if node.state is not None else self.state,
            term=node.term if node.term is not None else self.term,
            commit_index=commit_index,
            last_applied=last_applied,
            snapshot_last=snapshot_last,
        )

    @property
    def leader_id(self) -> str | None:
        """The leader's ID, or None if this node does not know it. None does not imply that there is no leader."""
        leader = self.leader
        name = leader.id if isinstance(leader, StatusLeader) else leader
        # With numeric IDs, these values mean "no leader".
        is_none = name in ("0", "-1") and name not in (self.node_id, *(self.peer_ids or ()))
        return None if is_none else name or None

    @property
    def peer_ids(self) -> tuple[str, ...] | None:
        """The sorted IDs of the other members, or None if unknown."""
        if self.peers is None:
            return None
        return tuple(sorted_names(peer if isinstance(peer, str) else peer.id for peer in self.peers))

    @property
    def peer_details(self) -> tuple[StatusPeer, ...]:
        """Details of each peer, sorted by ID. Only the Go gateway reports them."""
        if not self.peers:
            return ()
        peers = [peer for peer in self.peers if not isinstance(peer, str)]
        return tuple(sorted(peers, key=lambda peer: peer.id))

    def record(self) -> dict[str, object]:
        """Return the node's ID, role, term, commit and applied indices, leader and peers as a JSON object.

        The keys are `node_id`, `state`, `term`, `commit_index`, `last_applied`, `leader` and `peers`.
        `leader` is an ID, and `peers` is a sorted list of IDs. Unknown values are None.
        """
        return {
            "node_id": self.node_id,
            "state": self.state,
            "term": self.term,
            "commit_index": self.commit_index,
            "last_applied": self.last_applied,
            "leader": self.leader_id,
            "peers": None if self.peer_ids is None else list(self.peer_ids),
        }


class StateChange(Body, frozen=True, gc=False, omit_defaults=True):
    """A role change of the reporting node. An empty `old_state` or a `term` of 0 means unknown.

    Attributes:
        new_state: The new Raft role, such as "Follower", "Candidate" or "Leader".
    """

    old_state: Text
    new_state: Text
    term: BoundedInt

    def record(self) -> dict[str, object]:
        """Return a JSON object with `old_state`, `new_state` and `term`. An unknown old state or term is None."""
        return {"old_state": self.old_state or None, "new_state": self.new_state, "term": self.term or None}


class PeerChange(Body, frozen=True, gc=False, omit_defaults=True):
    """A membership change that adds or removes a peer (protocol docs, "Peer Change"; wire.md §3.2).

    Attributes:
        peer_id: The peer's node ID.
        event_type: The type of change, such as "added" or "removed".
        peer_address: The peer's address, or None if unknown.
        event: An alias of `event_type` in other protocol dialects, copied to that field during decoding.
        action: Another alias of `event_type`, copied in the same way.
        address: An alias of `peer_address`, copied in the same way.
    """

    peer_id: Text
    event_type: Text = ""
    peer_address: Text | None = None
    event: Text | None = None
    action: Text | None = None
    address: Text | None = None

    def record(self) -> dict[str, object]:
        """Return a JSON object with `event_type`, `peer_id` and `peer_address` (None if unknown)."""
        return {"event_type": self.event_type, "peer_id": self.peer_id, "peer_address": self.peer_address or None}


class HealthSummary(Struct, frozen=True, gc=False):
    """Healthy and unhealthy peer counts in the REST latency response (wire.md §5)."""

    healthy: BoundedInt
    unhealthy: BoundedInt
    total: BoundedInt


class Latency(Body, frozen=True, gc=False, omit_defaults=True):
    """Latency of a node's outgoing RPCs: by RPC type, by peer and in total, where available.

    Attributes:
        aggregated: Statistics across all peers, keyed by RPC type such as "append_entries", if reported.
        peers: Per-peer latency, keyed by node ID, if reported.
        total: Statistics across all peers and RPC types, if reported.
    """

    aggregated: Annotated[dict[str, Stats], Meta(max_length=MAX_MEMBERS)] | None = None
    peers: Annotated[dict[str, PeerLatency], Meta(max_length=MAX_MEMBERS)] | None = None
    total: Stats | None = None
    health_summary: HealthSummary | None = None

    def record(self) -> dict[str, object]:
        """Return a JSON object with the statistics per RPC type under the key `aggregated`.

        Each entry has `count`, `avg_value_ms`, `min_value_ms` and `max_value_ms`. If no statistics were reported,
        `aggregated` is None.
        """
        if self.aggregated is None:
            return {"aggregated": None}
        keys = ("count", "avg_value_ms", "min_value_ms", "max_value_ms")
        return {"aggregated": {rpc: {k: getattr(stats, k) for k in keys} for rpc, stats in self.aggregated.items()}}


class CustomMetrics(Body, frozen=True, gc=False):
    """Body of a `custom_metrics` message.

    Attributes:
        metrics: The metrics by name: all of them if `is_complete`, otherwise those that changed.
        is_complete: Whether `metrics` is the full set rather than a partial update.
        removed: The names of deleted metrics. A metric is deleted if it is sent as null, or disappears from the full
            set.
    """

    metrics: Annotated[dict[str, Metric], Meta(max_length=MAX_METRICS)]
    is_complete: bool = False
    removed: tuple[str, ...] = ()

    def record(self) -> dict[str, object]:
        """Return a JSON object that maps each metric's name to its `type`, `help` and `value`."""
        return {
            name: {"type": metric.type, "help": metric.help, "value": metric.value}
            for name, metric in self.metrics.items()
        }


class ServerError(Body, frozen=True, gc=False, omit_defaults=True):
    """A gateway error (protocol docs, "Error"). The text is for display only and does not indicate node health.

    Attributes:
        error: The error message, or "" if there is none.
        message: An alternative field for the error message, used when `error` is empty.
        lost: The number of messages that the gateway dropped (sent only by our gateways).
        node_stopped: Whether the error replaces the status of a stopped node (demo gateway only).
    """

    error: Text = ""
    message: Text | None = None
    lost: BoundedInt | None = None
    node_stopped: bool = False

    def record(self) -> dict[str, object]:
        """Return a JSON object with the server's error message under `error`."""
        return {"error": self.error}


class Pong(Body, frozen=True, gc=False):
    """The response to a JSON ping. It has no body."""

    def record(self) -> None:
        return None


class Unknown(Body, frozen=True, gc=False):
    """A message of an unknown type.

    Attributes:
        raw: The JSON text of the whole message, not only of its `data`.
    """

    raw: str

    def record(self) -> Any:
        """Return the message's unvalidated `data`, or None if there is none."""
        try:
            message = msgspec.json.decode(self.raw)
        except msgspec.MsgspecError, RecursionError, UnicodeError:
            return None
        return message.get("data") if isinstance(message, dict) else None


class Malformed(Body, frozen=True, gc=False):
    """A frame that is not a valid message, or a message whose body lacks required fields.

    Attributes:
        reason: The decoding error, such as `nested too deeply`.
        raw: The received text.
        message_type: The message's `type`, or "" if the type is missing or unknown.
    """

    reason: str
    raw: str
    message_type: str = ""

    def record(self) -> dict[str, object]:
        """Return a JSON object with `reason` (why decoding failed) and `raw` (the received text)."""
        return {"reason": self.reason, "raw": self.raw}


class DecodedFrame(Struct, frozen=True, gc=False):
    """A decoded WebSocket text frame, normalized across protocol dialects.

    Attributes:
        type: The message type as received, or "" if missing.
        timestamp: The timestamp as received, or "" if missing.
        body: The decoded `data`, or `Unknown` or `Malformed`.
        boot: The ID of the gateway run. Like `seq` and `prev`, only sent by our gateway.
        seq: The message's sequence number.
        prev: The previous message's sequence number. If it differs from the last received `seq`, messages were lost.
        unread: The paths of fields that were discarded for having the wrong type or being too large.
        simulated: Whether the cluster is simulated (demo gateway only).
        inferred: Whether the gateway inferred the message from a real cluster's node reports (our gateway only).
        resent: Whether the message repeats earlier metrics for a client that missed them. The values are then older
            than `timestamp` (our gateway only).
    """

    type: str
    timestamp: str
    body: Body
    boot: str | None = None
    seq: BoundedInt | None = None
    prev: BoundedInt | None = None
    unread: tuple[str, ...] = ()
    simulated: bool = False
    inferred: bool = False
    resent: bool = False


class Envelope(Struct, frozen=True, gc=False, kw_only=True):
    """Message metadata: all fields except the type and body. Missing fields take their defaults.

    Attributes:
        timestamp: The gateway's timestamp, unparsed.
        boot: The ID of the gateway run.
        seq: The message's sequence number within that run.
        prev: The `seq` of this client's previous message, used to detect lost messages.
        simulated: Whether the cluster is simulated.
        inferred: Whether the message was inferred by the gateway rather than sent by the node.
        resent: Whether these are earlier metrics, resent for a client that missed them.
    """

    timestamp: str = ""
    boot: str | None = None
    seq: BoundedInt | None = None
    prev: BoundedInt | None = None
    simulated: bool = False
    inferred: bool = False
    resent: bool = False
