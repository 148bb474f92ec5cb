"""Checks of the five safety properties of the Raft paper (figure 3), with access to the state of all servers."""

from typing import Final

from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.node import SimulatedNode
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import Configuration, LogEntry, RaftLog, RaftSnapshot, StateMachine

_EMPTY: Final = RaftSnapshot(0, 0, Configuration(()), {}, 0)


class ViolationError(AssertionError):
    """A safety property is violated. `rule` is its name in figure 3."""

    def __init__(self, rule: str, what: str) -> None:
        super().__init__(f"{rule}: {what}")
        self.rule = rule


class _LastState:
    """The state of a server after the previous step."""

    __slots__ = ("base_index", "commit_index", "entries", "last_leader_term", "raft", "snapshot")

    def __init__(self) -> None:
        self.entries: list[LogEntry] = []
        self.base_index = 0
        self.raft: Raft | None = None
        self.last_leader_term = 0
        self.commit_index = 0
        self.snapshot: RaftSnapshot | None = None


class Safety:
    """A simulation `inspect` hook that checks the safety properties after each step. Raises `ViolationError`.

    Attributes:
        committed: All committed entries, starting at index 1.
    """

    def __init__(self) -> None:
        self.committed: list[LogEntry] = []
        self._commit_terms: list[int] = []
        self._leaders: dict[int, str] = {}
        self._entries: dict[tuple[int, int], tuple[LogEntry, int]] = {}
        self._last_states: dict[str, _LastState] = {}
        self._replayed = StateMachine(_EMPTY)
        self._replayed_index = 0

    def __call__(self, cluster: RaftCluster) -> None:
        """Check all servers after a step."""
        for server in cluster.servers.values():
            last = self._last_states.get(server.id)
            if last is None:
                last = self._last_states[server.id] = _LastState()
            self._check(server, last, cluster)

    def replay(self, index: int) -> StateMachine:
        """Return the state machine after the committed entries up to `index`; it must not be modified."""
        if index < self._replayed_index:
            self._replayed = StateMachine(_EMPTY)
            self._replayed_index = 0
        self._replayed.apply(self.committed[self._replayed_index : index])
        self._replayed_index = index
        return self._replayed

    def _check(self, server: SimulatedNode, last: _LastState, cluster: RaftCluster) -> None:
        raft = server.raft
        storage = server.storage
        log = server.storage.log
        if raft is not last.raft:
            last.raft = raft
            last.last_leader_term = 0
            last.commit_index = 0
        if log.base_index != last.base_index or log.entries != last.entries:
            first_new = self._check_append_only(server, last)
            self._check_matching(server.id, log, first_new)
            last.commit_index = min(last.commit_index, first_new - 1)
            last.entries = log.entries.copy()
            last.base_index = log.base_index
        if raft is not None:
            if raft.leader_state is None:
                last.last_leader_term = 0
            elif last.last_leader_term != storage.term:
                last.last_leader_term = storage.term
                self._check_election(server.id, log, storage.term)
            if raft.commit_index > last.commit_index:
                self._check_commits(server.id, raft, last.commit_index, cluster)
                last.commit_index = raft.commit_index
        if storage.snapshot is not last.snapshot:
            last.snapshot = storage.snapshot
            self._check_snapshot(server.id, storage.snapshot)

    def _check_append_only(self, server: SimulatedNode, last: _LastState) -> int:
        """Check Leader Append-Only, and return the index of the first new entry."""
        log = server.storage.log
        old = last.entries
        index = max(log.base_index, last.base_index) + 1
        old_last = last.base_index + len(old)
        end = min(log.last_index, old_last)
        while index <= end and _entry_at(log, index) == old[index - last.base_index - 1]:
            index += 1
        is_leader = server.raft is not None and server.raft.leader_state is not None
        is_same_leader = is_leader and last.last_leader_term == server.storage.term
        if is_same_leader and index <= old_last and old_last > log.base_index:
            raise ViolationError("Leader Append-Only", f"{server.id} changed its entry {index} while it was leader")
        return index

    def _check_matching(self, node: str, log: RaftLog, first_new: int) -> None:
        """Check Log Matching: each (index, term) must be the same entry after the same term on all servers."""
        for index in range(first_new, log.last_index + 1):
            entry = _entry_at(log, index)
            prev_term = log.term_at(index - 1)
            first_record = self._entries.setdefault((index, entry.term), (entry, prev_term))
            if first_record != (entry, prev_term):
                raise ViolationError("Log Matching", f"{node} has a different entry {index} of term {entry.term}")

    def _check_election(self, node: str, log: RaftLog, term: int) -> None:
        """Check Election Safety, and Leader Completeness for the entries that were committed in earlier terms."""
        other = self._leaders.setdefault(term, node)
        if other != node:
            raise ViolationError("Election Safety", f"{other} and {node} are both leader of term {term}")
        for index in range(log.base_index + 1, len(self.committed) + 1):
            if self._commit_terms[index - 1] < term:
                self._check_has_entry(node, log, index, term)

    def _check_has_entry(self, node: str, log: RaftLog, index: int, term: int) -> None:
        if index > log.last_index or (index > log.base_index and _entry_at(log, index) != self.committed[index - 1]):
            raise ViolationError(
                "Leader Completeness", f"{node} is leader of term {term} without committed entry {index}"
            )

    def _check_commits(self, node: str, raft: Raft, before: int, cluster: RaftCluster) -> None:
        """Check State Machine Safety: all servers must apply the same entry at each index. Record new commits."""
        log = raft.storage.log
        if raft.commit_index > log.last_index:
            raise ViolationError("State Machine Safety", f"{node} lost entry {raft.commit_index}, which it had applied")
        for index in range(max(before, log.base_index) + 1, raft.commit_index + 1):
            entry = _entry_at(log, index)
            if index <= len(self.committed):
                if entry != self.committed[index - 1]:
                    raise ViolationError("State Machine Safety", f"{node} applied a different entry {index}")
                continue
            self.committed.append(entry)
            self._commit_terms.append(raft.storage.term)
            for other in cluster.leaders():
                if other.storage.term > raft.storage.term:
                    self._check_has_entry(other.id, other.storage.log, index, other.storage.term)
        if raft.commit_index > len(self.committed):
            raise ViolationError("State Machine Safety", f"{node} applied entry {raft.commit_index} before any leader")

    def _check_snapshot(self, node: str, snapshot: RaftSnapshot) -> None:
        """Check State Machine Safety: a snapshot must equal the state after the committed entries."""
        index = snapshot.index
        if index == 0:
            return
        is_known = index <= len(self.committed) and self.committed[index - 1].term == snapshot.term
        if not is_known or self.replay(index).values != snapshot.values:
            raise ViolationError(
                "State Machine Safety", f"{node} has a snapshot of {index} that differs from the committed entries"
            )


def _entry_at(log: RaftLog, index: int) -> LogEntry:
    return log.entries[index - log.base_index - 1]
