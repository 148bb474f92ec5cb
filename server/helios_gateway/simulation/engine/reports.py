"""Simulation output types: events and read-only views of node state.

Times and durations whose names end in `_s` are in simulated seconds. `node` is the node that reports an event.
"""

from msgspec import Struct


class MetricView(Struct, frozen=True):
    """A custom metric of a simulated node.

    Attributes:
        type: "counter", "gauge" or "histogram".
        help: The metric's description.
        value: The current value. For a histogram, the total number of observations.
        labels: The label values by name, or None if there are no labels.
        observations: The latest samples of a histogram, oldest first; None for the other types.
    """

    type: str
    help: str
    value: float
    labels: dict[str, str] | None
    observations: tuple[float, ...] | None = None


class StateChanged(Struct, frozen=True):
    """Event for a role change at `at_s`, in simulated seconds. Roles are "Follower", "Candidate" and "Leader"."""

    at_s: float
    node: str
    old_state: str
    new_state: str
    term: int


class PeerChanged(Struct, frozen=True):
    """Event emitted when a peer is added to or removed from a node's configuration.

    Attributes:
        at_s: The event time, in simulated seconds.
        node: The name of the reporting node.
        event_type: "added" or "removed".
        peer_id: The peer's name, such as "node2".
        peer_address: The peer's address, such as localhost:8002.
    """

    at_s: float
    node: str
    event_type: str
    peer_id: str
    peer_address: str


class SnapshotTaken(Struct, frozen=True):
    """Event emitted when a node has written a snapshot of its own state.

    Attributes:
        at_s: The event time, in simulated seconds.
        node: The name of the reporting node.
        index: The index of the last entry that the snapshot includes.
        term: The term of that entry.
        size_bytes: The size of the snapshot.
        duration_ms: The write duration.
    """

    at_s: float
    node: str
    index: int
    term: int
    size_bytes: int
    duration_ms: float


class MetricsChanged(Struct, frozen=True):
    """Event emitted when the simulated clients report custom metrics to a node.

    Attributes:
        at_s: The event time, in simulated seconds.
        node: The node's name.
        metrics: Only the metrics whose value changed, by name.
    """

    at_s: float
    node: str
    metrics: dict[str, MetricView]


class Stopped(Struct, frozen=True):
    """Event for a process stopping at `at_s`, in simulated seconds. `reason` is "stop", "crash" or "removed"."""

    at_s: float
    node: str
    reason: str


class Started(Struct, frozen=True):
    """Event for a node's process starting at `at_s`, in simulated seconds."""

    at_s: float
    node: str


SimulationEvent = StateChanged | PeerChanged | SnapshotTaken | MetricsChanged | Stopped | Started


class RpcRecord(Struct, frozen=True):
    """Round-trip statistics for one RPC type.

    The last, minimum, maximum, average and percentile values are computed from `recent_ms`. They are 0 if there are no
    samples.

    Attributes:
        count: The total number of completed round trips.
        error_count: The total number of timed-out requests.
        recent_ms: The durations of the last hundred round trips, oldest first.
        waited_s: The last hundred durations as the Go server would measure them. Unlike `recent_ms`, they include
            timed-out requests, each measured until the peer responded again.
    """

    count: int
    last_ms: float
    min_ms: float
    max_ms: float
    avg_ms: float
    p50_ms: float
    p90_ms: float
    p99_ms: float
    error_count: int
    recent_ms: tuple[float, ...] = ()
    waited_s: tuple[float, ...] = ()


class PeerRecord(Struct, frozen=True):
    """The latency that a node has measured to one peer since it started.

    Attributes:
        address: The peer's address, such as localhost:8001.
        append_entries: The round trips of AppendEntries, including heartbeats.
        request_vote: The round trips of RequestVote.
        install_snapshot: The round trips of InstallSnapshot.
        aggregated: The round trips of all three types.
        last_contact_s: The simulated time of the last reply, or None if there was none.
        reachable: False after three errors in a row.
        consecutive_errors: The number of consecutive timeouts.
        consecutive_refusals: The number of consecutive refused connections.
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
    """A peer in a node's configuration.

    Attributes:
        id: The peer's name, such as "node2".
        address: The peer's address, such as localhost:8002.
        match_index: The highest log index that the peer is known to have; None unless the node is leader.
        next_index: The index of the next entry to send to the peer; None unless the node is leader.
    """

    id: str
    address: str
    match_index: int | None
    next_index: int | None


class SessionRecord(Struct, frozen=True):
    """One run of a node's process, from start to stop.

    Attributes:
        start_s: The simulated start time.
        end_s: The simulated end time, or None if still running.
        end_reason: "stop", "crash" or "removed", or None if still running.
    """

    start_s: float
    end_s: float | None = None
    end_reason: str | None = None


class SimulatedUptimeEvent(Struct, frozen=True):
    """A lifecycle event of a node's process.

    Attributes:
        at_s: The event time, in simulated seconds.
        type: "start", "stop", "restart", "crash", "election" (won) or "demote".
        term: The node's term at that time.
        reason: A short description, such as "after crash" or "won election"; "" for the first start.
    """

    at_s: float
    type: str
    term: int
    reason: str


class UptimeRecord(Struct, frozen=True):
    """A node's uptime history: the last 1,000 runs and the last 100 events, oldest first."""

    sessions: tuple[SessionRecord, ...]
    events: tuple[SimulatedUptimeEvent, ...]


class SnapshotRecord(Struct, frozen=True):
    """A snapshot that a simulated node has written, or received from its leader.

    Attributes:
        index: The index of the last entry that the snapshot includes.
        term: The term of that entry.
        size_bytes: The size of the snapshot.
        created_s: When the node stored the snapshot, in simulated seconds.
        creation_ms: The write duration, or None if the leader sent the snapshot.
    """

    index: int
    term: int
    size_bytes: int
    created_s: float
    creation_ms: float | None


class NodeView(Struct, frozen=True):
    """A point-in-time view of a node's state. For a stopped node, the values come from its disk.

    Attributes:
        id: The name, such as "node1".
        address: The address, such as localhost:8001.
        is_running: Whether the process is running and not frozen.
        role: "Follower", "Candidate" or "Leader".
        term: The current term.
        commit_index: The highest index that the node knows to be committed.
        last_applied: The highest applied index, which is behind `commit_index` only with a slow disk.
        last_log_index: The index of the last log entry.
        last_log_term: The term of the last log entry.
        leader: The leader's name, or "" if unknown.
        peers: The other members of the node's configuration, sorted.
        latency: Round-trip statistics, keyed and sorted by peer name. Peers that have not been contacted since the node
            started are omitted.
        uptime: The runs and events of the process.
        snapshots: The last hundred snapshots, oldest first.
        metrics: The custom metrics by name.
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
    snapshots: tuple[SnapshotRecord, ...]
    metrics: dict[str, MetricView]
