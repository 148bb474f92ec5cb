"""What a simulation reports: events as they happen, and a view of each node.

Times and durations whose names end in `_s` are in simulated seconds. `node` is the node that reports an event.
"""

from msgspec import Struct


class MetricView(Struct, frozen=True):
    """A custom metric: a counter, a gauge or a histogram, whose value is its number of observations.

    observations: the last thousand, in the unit of the metric
    """

    type: str
    help: str
    value: float
    labels: dict[str, str] | None
    buckets: tuple[float, ...] | None
    created_s: float
    updated_s: float
    observations: tuple[float, ...] = ()


class StateChanged(Struct, frozen=True):
    """The node changed its role: "Follower", "Candidate" or "Leader"."""

    at_s: float
    node: str
    old_state: str
    new_state: str
    term: int


class PeerChanged(Struct, frozen=True):
    """The node's configuration changed: `event_type` is "added" or "removed"."""

    at_s: float
    node: str
    event_type: str
    peer_id: str
    peer_address: str


class SnapshotTaken(Struct, frozen=True):
    """The node has written a snapshot of its own state."""

    at_s: float
    node: str
    index: int
    term: int
    size_bytes: int
    duration_ms: float


class MetricsChanged(Struct, frozen=True):
    """The clients reported metrics to the node. `metrics` has only those whose value changed."""

    at_s: float
    node: str
    metrics: dict[str, MetricView]


class Stopped(Struct, frozen=True):
    """The node's process stopped: `reason` is "stop", "crash" or "removed"."""

    at_s: float
    node: str
    reason: str


class Started(Struct, frozen=True):
    """The node's process started."""

    at_s: float
    node: str


SimulationEvent = StateChanged | PeerChanged | SnapshotTaken | MetricsChanged | Stopped | Started


class RpcRecord(Struct, frozen=True):
    """Round-trip times of one type of RPC; all values are 0 if `count` is 0.

    Minimum, maximum and average cover all round trips. Percentiles and standard deviation cover `recent_ms`, the last
    hundred, oldest first. Errors are requests without a reply in time.
    """

    count: int
    last_ms: float
    min_ms: float
    max_ms: float
    avg_ms: float
    p50_ms: float
    p90_ms: float
    p99_ms: float
    std_dev_ms: float
    error_count: int
    last_error_at_s: float | None
    recent_ms: tuple[float, ...] = ()


class PeerRecord(Struct, frozen=True):
    """The latency that a node has measured to one peer since it started.

    last_contact_s: time of the last reply, or None
    reachable:      False after three errors in a row
    consecutive_refusals: requests in a row that failed because nothing listens at the peer
    """

    address: str
    append_entries: RpcRecord
    request_vote: RpcRecord
    install_snapshot: RpcRecord
    aggregated: RpcRecord
    last_contact_s: float | None
    reachable: bool
    consecutive_errors: int
    consecutive_refusals: int = 0


class PeerView(Struct, frozen=True):
    """A peer in a node's configuration. Only a leader knows the indices."""

    id: str
    address: str
    match_index: int | None
    next_index: int | None


class SessionRecord(Struct, frozen=True):
    """One run of the process. `end_s` is None while it runs; `elections` counts those that it won."""

    start_s: float
    end_s: float | None
    end_reason: str | None
    leader_s: float
    follower_s: float
    candidate_s: float
    elections: int


class SimulatedUptimeEvent(Struct, frozen=True):
    """An event in the life of the process.

    type:       start, stop, restart, crash, election (won) or demote
    duration_s: how long the previous role, run or downtime lasted
    """

    at_s: float
    type: str
    state: str
    term: int
    leader_id: str
    reason: str
    duration_s: float | None


class UptimeRecord(Struct, frozen=True):
    """The last thousand runs of the process and the last thousand events, oldest first.

    session_started_s: None while the process is stopped
    """

    session_started_s: float | None
    sessions: tuple[SessionRecord, ...]
    events: tuple[SimulatedUptimeEvent, ...]
    first_tracked_s: float


class SimulatedSnapshotEvent(Struct, frozen=True):
    """An event of type created, received, restored or error. `from_peer` is the leader that sent the snapshot."""

    at_s: float
    type: str
    index: int
    term: int
    size_bytes: int
    duration_ms: float
    is_success: bool
    error_message: str
    from_peer: str
    entries_compacted: int


class SimulatedSnapshotMeta(Struct, frozen=True):
    """A snapshot that the node wrote or received."""

    index: int
    term: int
    size_bytes: int
    created_s: float
    creation_ms: float
    entries_compacted: int
    peers: tuple[str, ...]
    is_received: bool
    last_restored_s: float | None

    @property
    def id(self) -> str:
        """The snapshot's name, in the format of the Go gateway."""
        return f"{self.term}-{self.index}"


class SnapshotRecord(Struct, frozen=True):
    """The snapshots of a node since it first started.

    snapshots: the last hundred, oldest first
    events:    the last thousand, oldest first
    threshold: number of applied entries after which the next snapshot is due
    tracked:   number of snapshots created or received
    """

    latest: SimulatedSnapshotMeta | None
    snapshots: tuple[SimulatedSnapshotMeta, ...]
    events: tuple[SimulatedSnapshotEvent, ...]
    threshold: int
    tracked: int
    created: int
    received: int
    restores: int
    failed_creations: int
    bytes_written: int
    entries_compacted: int
    total_size_bytes: int
    largest_size_bytes: int
    total_creation_ms: float
    max_creation_ms: float
    last_creation_ms: float


class NodeView(Struct, frozen=True):
    """The state of a node at one point in time. For a stopped node, it is what its disk has.

    is_running: the process runs and is not frozen
    role:    "Follower", "Candidate" or "Leader"
    leader:  the leader that the node knows, or ""
    peers:   the other members of its configuration, sorted
    latency: by peer, sorted; only peers to which it has sent a request since it started
    """

    id: str
    address: str
    is_running: bool
    role: str
    term: int
    commit_index: int
    last_applied: int
    last_log_index: int
    last_log_term: int
    leader: str
    peers: tuple[PeerView, ...]
    latency: dict[str, PeerRecord]
    uptime: UptimeRecord
    snapshots: SnapshotRecord
    metrics: dict[str, MetricView]
