"""Supporting types for the simulated Raft server: storage, state machine, settings, RPCs and host interface.

The storage is the persistent state of the Raft paper (figure 2): term, vote, log and snapshot.

The messages are the RPCs of the Raft paper (figures 2 and 13). A reply repeats the `request_id` of its request, so
that the round trip can be measured and a duplicate recognised.
"""

from enum import StrEnum
from typing import Protocol

from msgspec import Struct


class Put(Struct, frozen=True, gc=False):
    """A client's request to set `key` to a value of `size_bytes`. `id` is unique in a simulation."""

    id: int
    key: int
    size_bytes: int


class Configuration(Struct, frozen=True):
    """Cluster membership as sorted voter names. Takes effect as soon as it is in a server's log (Raft thesis, 4.1)."""

    voters: tuple[str, ...]

    @property
    def quorum(self) -> int:
        """The number of voters that form a majority."""
        return len(self.voters) // 2 + 1


class LogEntry(Struct, frozen=True, gc=False):
    """A Raft log entry.

    Attributes:
        term: The term of the leader that created the entry.
        command: A client's request or a new configuration. None for the no-op that a new leader appends first, to
            commit the entries before it.
    """

    term: int
    command: Put | Configuration | None


class RaftSnapshot(Struct, frozen=True):
    """A snapshot of the state machine at `index`, with its log metadata (Raft paper, figure 13).

    Attributes:
        index: The index of the last entry that the snapshot includes.
        term: The term of that entry.
        configuration: The voters at that entry.
        values: The latest request per key. It is shared between servers, so it must not be modified.
        size_bytes: The total size of the values.
    """

    index: int
    term: int
    configuration: Configuration
    values: dict[int, Put]
    size_bytes: int


class RaftLog:
    """The in-memory log of a simulated Raft server. It starts empty, and the first entry has index 1.

    Attributes:
        entries: The entries from `base_index + 1` to `last_index`.
        base_index: The index of the last compacted entry, or 0 if nothing was compacted.
        base_term: The term at `base_index`.
        last_index: The index of the newest entry, or `base_index` if `entries` is empty.
        last_term: The term at `last_index`.
    """

    def __init__(self) -> None:
        self.entries: list[LogEntry] = []
        self.base_index = self.base_term = 0
        self.last_index = self.last_term = 0

    def term_at(self, index: int) -> int:
        """Return the term of the entry at `index`, which must be in the log or be the last compacted entry."""
        if index == self.base_index:
            return self.base_term
        return self.entries[index - self.base_index - 1].term

    def append(self, entry: LogEntry) -> int:
        """Append an entry and return its index."""
        self.entries.append(entry)
        self.last_term = entry.term
        self.last_index += 1
        return self.last_index

    def truncate(self, index: int) -> None:
        """Delete the entry at `index` and all later ones."""
        del self.entries[index - self.base_index - 1 :]
        self.last_index = index - 1
        self.last_term = self.term_at(self.last_index)

    def compact(self, index: int) -> None:
        """Delete the entries up to and including `index`, which must be in the log or be the last compacted entry."""
        self.base_term = self.term_at(index)
        del self.entries[: index - self.base_index]
        self.base_index = index

    def reset(self, index: int, term: int) -> None:
        """Delete all entries, and set the log's base to `index` and `term`.

        The next entry will be appended at `index + 1`.
        """
        self.entries.clear()
        self.base_index = self.last_index = index
        self.base_term = self.last_term = term


class Storage:
    """A server's persistent state, which survives crashes.

    Args:
        configuration: The initial voters; empty for a server that joins an existing cluster.

    Attributes:
        term: The latest term that the server has seen.
        voted_for: The candidate voted for in this term, or "".
        log: The entries that were not compacted.
        snapshot: The latest snapshot; initially an empty snapshot with index 0.
        configurations: (log index, configuration) pairs, oldest first. The last is the current membership. Earlier
            pairs are kept because truncating the log can undo a membership change.
    """

    def __init__(self, configuration: Configuration) -> None:
        self.term = 0
        self.voted_for = ""
        self.log = RaftLog()
        self.snapshot = RaftSnapshot(index=0, term=0, configuration=configuration, values={}, size_bytes=0)
        self.configurations: list[tuple[int, Configuration]] = [(0, configuration)]

    def append(self, entry: LogEntry) -> int:
        """Append an entry to the log and return its index."""
        index = self.log.append(entry)
        if isinstance(entry.command, Configuration):
            self.configurations.append((index, entry.command))
        return index

    def truncate(self, index: int) -> None:
        """Delete the entry at `index` and all later ones, including their configurations."""
        self.log.truncate(index)
        while self.configurations[-1][0] >= index:
            self.configurations.pop()

    def configuration_at(self, index: int) -> Configuration:
        """Return the configuration that was in use at `index`."""
        return next(configuration for at, configuration in reversed(self.configurations) if at <= index)

    def save_snapshot(self, snapshot: RaftSnapshot, trailing_entries: int) -> None:
        """Save a locally created snapshot and compact the log.

        Of the log entries that the snapshot covers, the newest `trailing_entries` are kept. A slightly lagging follower
        can then catch up without a snapshot.
        """
        self.snapshot = snapshot
        while len(self.configurations) > 1 and self.configurations[1][0] <= snapshot.index:
            self.configurations.pop(0)
        index = snapshot.index - trailing_entries
        if index > self.log.base_index:
            self.log.compact(index)

    def install_snapshot(self, snapshot: RaftSnapshot) -> None:
        """Save a newer snapshot from the leader, and delete the log entries that it covers (Raft paper, figure 13).

        Later entries are kept only if the log has an entry with the snapshot's index and term.
        """
        log = self.log
        index = snapshot.index
        self.snapshot = snapshot
        if index <= log.last_index and log.term_at(index) == snapshot.term:
            self.configurations = [(index, snapshot.configuration), *(c for c in self.configurations if c[0] > index)]
            log.compact(index)
        else:
            self.configurations = [(index, snapshot.configuration)]
            log.reset(index, snapshot.term)


class StateMachine:
    """A simulated server's key-value store, with the latest `Put` per key. It starts as a copy of `snapshot`."""

    def __init__(self, snapshot: RaftSnapshot) -> None:
        self.values: dict[int, Put] = dict(snapshot.values)
        self.size_bytes = snapshot.size_bytes

    def apply(self, entries: list[LogEntry]) -> None:
        """Apply committed entries, in order."""
        values = self.values
        for entry in entries:
            put = entry.command
            if isinstance(put, Put):
                before = values.get(put.key)
                self.size_bytes += put.size_bytes if before is None else put.size_bytes - before.size_bytes
                values[put.key] = put


class RaftState(StrEnum):
    """A server's role, called its state in the Raft paper (figure 4). Values match the Helios protocol."""

    FOLLOWER = "Follower"
    CANDIDATE = "Candidate"
    LEADER = "Leader"


class RaftSettings(Struct, frozen=True):
    """Timeouts and limits for a Raft server.

    Attributes:
        heartbeat_s: The heartbeat interval.
        election_min_s: The lower bound of the random election timeout.
        election_max_s: The upper bound of the random election timeout.
        snapshot_threshold: The number of applied entries between snapshots. Each server adds up to 40% at random.
        trailing_entries: The number of entries kept in the log although a snapshot covers them, for slightly lagging
            followers.
        max_append_entries: The maximum number of entries in one AppendEntries request.
        check_quorum: Whether to enable two safeguards that the Go gateway lacks. A leader steps down when it loses its
            quorum, and a server ignores vote requests while it has an active leader.
    """

    heartbeat_s: float = 0.1
    election_min_s: float = 1.0
    election_max_s: float = 2.0
    snapshot_threshold: int = 500
    trailing_entries: int = 100
    max_append_entries: int = 256
    check_quorum: bool = True


class _Rpc(Struct, frozen=True, gc=False):
    """Base class for RPC requests and replies.

    Attributes:
        sender: The name of the sending node.
        receiver: The name of the receiving node.
        term: The sender's current term.
        request_id: An ID that is unique per sender, and is echoed in the reply.
    """

    sender: str
    receiver: str
    term: int
    request_id: int


class AppendEntries(_Rpc, frozen=True, gc=False):
    """A leader's request to replicate entries (Raft paper, figure 2).

    Attributes:
        prev_index: The index of the entry before `entries`.
        prev_term: The term of that entry.
        entries: The entries to store; empty for a heartbeat.
        commit_index: The leader's commit index.
    """

    prev_index: int
    prev_term: int
    entries: tuple[LogEntry, ...]
    commit_index: int


class AppendReply(_Rpc, frozen=True, gc=False):
    """The reply to `AppendEntries`.

    Attributes:
        is_success: Whether the follower accepted the request.
        index: On success, the highest index at which the follower's log matches the leader's. On failure, the
            `prev_index` that the leader should try next.
    """

    is_success: bool
    index: int


class RequestVote(_Rpc, frozen=True, gc=False):
    """A candidate's request for a vote.

    Attributes:
        last_index: The index of the candidate's last log entry.
        last_term: The term of that entry.
        is_transfer: Whether the election is part of a leadership transfer. If so, servers consider the request even
            while they have an active leader.
    """

    last_index: int
    last_term: int
    is_transfer: bool


class VoteReply(_Rpc, frozen=True, gc=False):
    """The reply to `RequestVote`."""

    is_granted: bool


class InstallSnapshot(_Rpc, frozen=True, gc=False):
    """A leader's request to install a full snapshot, sent when a follower needs entries that were compacted."""

    snapshot: RaftSnapshot


class SnapshotReply(_Rpc, frozen=True, gc=False):
    """The reply to `InstallSnapshot`: the follower has everything up to `index`."""

    index: int


class TimeoutNow(Struct, frozen=True, gc=False):
    """A leader's request that a follower start an election now, to transfer leadership (Raft thesis, 3.10).

    `sender` names the leader, and `receiver` the follower.
    """

    sender: str
    receiver: str
    term: int


Request = AppendEntries | RequestVote | InstallSnapshot
Reply = AppendReply | VoteReply | SnapshotReply
Message = Request | Reply | TimeoutNow


class NodeEnvironment(Protocol):
    """Interface between a Raft server and its host node. Implementations must not call back into the server."""

    def send_request(self, request: Request) -> None:
        """Send a request. The network may drop, delay or duplicate it."""

    def send(self, message: Reply | TimeoutNow) -> None:
        """Send a message to which no reply is expected. The network may drop, delay or duplicate it."""

    def role_changed(self, old: RaftState, new: RaftState) -> None:
        """Handle a change of the server's role."""

    def configuration_changed(self, old: Configuration, new: Configuration) -> None:
        """Handle a new configuration, which may not be committed yet."""

    def committed(self, entries: list[LogEntry]) -> None:
        """Handle entries that this server has committed and applied as leader."""

    def snapshot_started(self, snapshot: RaftSnapshot) -> None:
        """Start writing a snapshot to disk.

        Call `Raft.finish_snapshot` when the write is complete, but never from within this method.
        """

    def snapshot_installed(self, snapshot: RaftSnapshot) -> None:
        """Handle a snapshot that the server has installed from its leader."""
