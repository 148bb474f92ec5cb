"""What a node records about itself: its runs, its snapshots, and the round-trip times to its peers."""

from collections import deque
from math import inf, sqrt
from typing import Final

from msgspec.structs import replace

from helios_gateway.simulation.engine.raft_interface import (
    AppendEntries,
    RaftSnapshot,
    RaftState,
    Reply,
    Request,
    RequestVote,
)
from helios_gateway.simulation.engine.reports import (
    PeerRecord,
    RpcRecord,
    SessionRecord,
    SimulatedSnapshotEvent,
    SimulatedSnapshotMeta,
    SimulatedUptimeEvent,
    SnapshotRecord,
    UptimeRecord,
)

RPC_TIMEOUT_S: Final = 1.0
"""A request without a reply after this time counts as an error, even if a reply arrives later."""
MAX_SAMPLES: Final = 100
"""Percentiles cover this many round trips."""
ERRORS_UNTIL_UNREACHABLE: Final = 3


class _ProcessRun:
    """One run of the process."""

    def __init__(self, now: float) -> None:
        self.start_s = self.role_since_s = now
        self.end_s: float | None = None
        self.end_reason: str | None = None
        self.role = RaftState.FOLLOWER
        self.in_role_s = dict.fromkeys(RaftState, 0.0)
        self.elections = 0

    def set_role(self, role: RaftState, now: float) -> float:
        """Change the role, and return how long the old one lasted."""
        duration_s = now - self.role_since_s
        self.in_role_s[self.role] += duration_s
        self.role, self.role_since_s = role, now
        self.elections += role is RaftState.LEADER
        return duration_s

    def to_record(self, now: float) -> SessionRecord:
        in_role_s = self.in_role_s.copy()
        if self.end_s is None:
            in_role_s[self.role] += now - self.role_since_s
        return SessionRecord(
            self.start_s,
            self.end_s,
            self.end_reason,
            in_role_s[RaftState.LEADER],
            in_role_s[RaftState.FOLLOWER],
            in_role_s[RaftState.CANDIDATE],
            self.elections,
        )


class RunHistory:
    """The runs of a node's process.

    last_leader_s: when the node was last known to be leader in this run; None if it was not
    """

    def __init__(self) -> None:
        self._sessions: deque[_ProcessRun] = deque(maxlen=1000)
        self._events: deque[SimulatedUptimeEvent] = deque(maxlen=1000)
        self.last_leader_s: float | None = None

    @property
    def has_started(self) -> bool:
        """Whether the process was ever started."""
        return bool(self._sessions)

    def started(self, now: float, term: int) -> None:
        """Record the start of the process."""
        kind, reason, down_s = "start", "", None
        if self._sessions:
            last = self._sessions[-1]
            kind, reason = "restart", f"after {last.end_reason}"
            down_s = None if last.end_s is None else now - last.end_s
        self._sessions.append(_ProcessRun(now))
        self._events.append(SimulatedUptimeEvent(now, kind, RaftState.FOLLOWER, term, "", reason, down_s))
        self.last_leader_s = None

    def role_changed(self, now: float, role: RaftState, term: int, leader: str) -> None:
        """Record a change of role."""
        session = self._sessions[-1]
        was_leader = session.role is RaftState.LEADER
        duration_s = session.set_role(role, now)
        if role is RaftState.LEADER:
            self.last_leader_s = now
            self._events.append(SimulatedUptimeEvent(now, "election", role, term, leader, "won election", duration_s))
        elif was_leader:
            self.last_leader_s = now
            self._events.append(SimulatedUptimeEvent(now, "demote", role, term, leader, "lost leadership", duration_s))

    def stopped(self, now: float, term: int, leader: str, reason: str) -> None:
        """Record the end of the process, with the same `reason` as in `Stopped`."""
        session = self._sessions[-1]
        role = session.role
        session.in_role_s[role] += now - session.role_since_s
        session.end_s, session.end_reason = now, reason
        kind = "crash" if reason == "crash" else "stop"
        self._events.append(SimulatedUptimeEvent(now, kind, role, term, leader, reason, now - session.start_s))

    def to_record(self, now: float) -> UptimeRecord:
        """Return the history up to `now`."""
        if not self._sessions:
            return UptimeRecord(None, (), (), now)
        last = self._sessions[-1]
        return UptimeRecord(
            last.start_s if last.end_s is None else None,
            tuple(session.to_record(now) for session in self._sessions),
            tuple(self._events),
            self._sessions[0].start_s,
        )


class SnapshotTracker:
    """The snapshots that a node has written, received and restored from. `threshold` is that of `SnapshotRecord`."""

    def __init__(self, threshold: int) -> None:
        self._threshold = threshold
        self._snapshots: deque[SimulatedSnapshotMeta] = deque(maxlen=100)
        self._events: deque[SimulatedSnapshotEvent] = deque(maxlen=1000)
        self._total_creation_ms = self._max_creation_ms = self._last_creation_ms = 0.0
        self._created = self._received = self._restores = self._failed = 0
        self._bytes_written = self._total_bytes = self._largest_bytes = self._entries_compacted = 0

    def created(self, snapshot: RaftSnapshot, now: float, duration_ms: float, entries_compacted: int) -> None:
        """Record a snapshot that the node has written."""
        self._created += 1
        self._total_creation_ms += duration_ms
        self._max_creation_ms = max(self._max_creation_ms, duration_ms)
        self._last_creation_ms = duration_ms
        self._bytes_written += snapshot.size_bytes
        self._add(snapshot, now, duration_ms, entries_compacted, sender="")

    def received(self, snapshot: RaftSnapshot, sender: str, now: float, entries_compacted: int) -> None:
        """Record a snapshot that the node has installed from its leader."""
        self._received += 1
        self._add(snapshot, now, 0.0, entries_compacted, sender=sender)
        self.restored(snapshot, now)

    def restored(self, snapshot: RaftSnapshot, now: float) -> None:
        """Record that the state machine was restored, which takes no simulated time."""
        self._restores += 1
        self._events.append(_snapshot_event("restored", snapshot, now))
        if self._snapshots:
            self._snapshots[-1] = replace(self._snapshots[-1], last_restored_s=now)

    def failed(self, snapshot: RaftSnapshot, now: float, reason: str) -> None:
        """Record a snapshot that could not be completed."""
        self._failed += 1
        event = _snapshot_event("error", snapshot, now)
        self._events.append(replace(event, is_success=False, error_message=reason))

    def to_record(self) -> SnapshotRecord:
        """Return the statistics and the history."""
        return SnapshotRecord(
            latest=self._snapshots[-1] if self._snapshots else None,
            snapshots=tuple(self._snapshots),
            events=tuple(self._events),
            threshold=self._threshold,
            tracked=self._created + self._received,
            created=self._created,
            received=self._received,
            restores=self._restores,
            failed_creations=self._failed,
            bytes_written=self._bytes_written,
            entries_compacted=self._entries_compacted,
            total_size_bytes=self._total_bytes,
            largest_size_bytes=self._largest_bytes,
            total_creation_ms=self._total_creation_ms,
            max_creation_ms=self._max_creation_ms,
            last_creation_ms=self._last_creation_ms,
        )

    def _add(
        self, snapshot: RaftSnapshot, now: float, duration_ms: float, entries_compacted: int, *, sender: str
    ) -> None:
        """Record a new snapshot. `sender` is "" for one that the node itself has written."""
        size_bytes = snapshot.size_bytes
        self._total_bytes += size_bytes
        self._largest_bytes = max(self._largest_bytes, size_bytes)
        self._entries_compacted += entries_compacted
        self._snapshots.append(
            SimulatedSnapshotMeta(
                snapshot.index,
                snapshot.term,
                size_bytes,
                now,
                duration_ms,
                entries_compacted,
                snapshot.configuration.voters,
                bool(sender),
                None,
            )
        )
        event = _snapshot_event("received" if sender else "created", snapshot, now)
        self._events.append(
            replace(event, duration_ms=duration_ms, from_peer=sender, entries_compacted=entries_compacted)
        )


def _snapshot_event(kind: str, snapshot: RaftSnapshot, now: float) -> SimulatedSnapshotEvent:
    return SimulatedSnapshotEvent(now, kind, snapshot.index, snapshot.term, snapshot.size_bytes, 0.0, True, "", "", 0)


class RpcTimings:
    """Round-trip times of one type of RPC to one peer."""

    def __init__(self) -> None:
        self.count = self.error_count = 0
        self.total_s = 0.0
        self.min_s = inf
        self.max_s = 0.0
        self.recent: deque[float] = deque(maxlen=MAX_SAMPLES)
        self.last_error_at_s: float | None = None

    def add(self, duration_s: float) -> None:
        """Record a completed round trip."""
        self.count += 1
        self.total_s += duration_s
        self.recent.append(duration_s)
        self.min_s = min(self.min_s, duration_s)
        self.max_s = max(self.max_s, duration_s)

    def add_error(self, at_s: float) -> None:
        """Record a request that timed out at `at_s`."""
        self.error_count += 1
        self.last_error_at_s = at_s

    def to_record(self) -> RpcRecord:
        """Return the statistics, in milliseconds."""
        if not self.count:
            return RpcRecord(0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, 0.0, self.error_count, self.last_error_at_s)
        recent = sorted(self.recent)
        return RpcRecord(
            self.count,
            self.recent[-1] * 1e3,
            self.min_s * 1e3,
            self.max_s * 1e3,
            self.total_s / self.count * 1e3,
            percentile(recent, 0.50) * 1e3,
            percentile(recent, 0.90) * 1e3,
            percentile(recent, 0.99) * 1e3,
            standard_deviation(recent) * 1e3,
            self.error_count,
            self.last_error_at_s,
            tuple(duration_s * 1e3 for duration_s in self.recent),
        )


def percentile(sorted_values: list[float], fraction: float) -> float:
    """Return the percentile for a fraction from 0 to 1, interpolated linearly. Needs at least one value."""
    position = fraction * (len(sorted_values) - 1)
    below = int(position)
    above = min(below + 1, len(sorted_values) - 1)
    return sorted_values[below] + (sorted_values[above] - sorted_values[below]) * (position - below)


def standard_deviation(values: list[float]) -> float:
    """Return the standard deviation of all values, of which there must be at least one."""
    mean = sum(values) / len(values)
    return sqrt(sum([(value - mean) ** 2 for value in values]) / len(values))


class PeerTimings:
    """Round-trip times of all RPCs to one peer."""

    def __init__(self) -> None:
        self.append_entries = RpcTimings()
        self.request_vote = RpcTimings()
        self.install_snapshot = RpcTimings()
        self.recent: deque[float] = deque(maxlen=MAX_SAMPLES)
        self.last_contact_s: float | None = None
        self.consecutive_errors = self.consecutive_refusals = 0

    def to_record(self, address: str) -> PeerRecord:
        """Return the statistics per type of RPC and in total."""
        return PeerRecord(
            address,
            self.append_entries.to_record(),
            self.request_vote.to_record(),
            self.install_snapshot.to_record(),
            self._aggregate().to_record(),
            self.last_contact_s,
            self.consecutive_errors < ERRORS_UNTIL_UNREACHABLE,
            self.consecutive_errors,
            self.consecutive_refusals,
        )

    def _aggregate(self) -> RpcTimings:
        all_timings = (self.append_entries, self.request_vote, self.install_snapshot)
        errors_s = [timings.last_error_at_s for timings in all_timings if timings.last_error_at_s is not None]
        total = RpcTimings()
        total.count = sum(timings.count for timings in all_timings)
        total.total_s = sum(timings.total_s for timings in all_timings)
        total.min_s = min(timings.min_s for timings in all_timings)
        total.max_s = max(timings.max_s for timings in all_timings)
        total.recent = self.recent
        total.error_count = sum(timings.error_count for timings in all_timings)
        total.last_error_at_s = max(errors_s, default=None)
        return total


class RoundTrips:
    """Measures the round trips of all requests since the process started."""

    def __init__(self) -> None:
        self._peers: dict[str, PeerTimings] = {}
        self._pending: dict[int, tuple[float, PeerTimings, RpcTimings]] = {}

    def request_sent(self, request: Request, now: float) -> None:
        """Start the measurement of a request."""
        peer = self._peers.get(request.receiver)
        if peer is None:
            peer = self._peers[request.receiver] = PeerTimings()
        if isinstance(request, AppendEntries):
            timings = peer.append_entries
        elif isinstance(request, RequestVote):
            timings = peer.request_vote
        else:
            timings = peer.install_snapshot
        self._pending[request.request_id] = (now, peer, timings)

    def reply_received(self, reply: Reply, now: float) -> None:
        """Record the round trip. Late and duplicate replies are ignored."""
        pending = self._pending.pop(reply.request_id, None)
        if pending is not None:
            sent_s, peer, timings = pending
            duration_s = now - sent_s
            timings.add(duration_s)
            peer.recent.append(duration_s)
            peer.last_contact_s = now
            peer.consecutive_errors = peer.consecutive_refusals = 0

    def connection_refused(self, request: Request) -> None:
        """Record that no process listens at the destination. `expire` counts the request as an error, too."""
        if request.request_id in self._pending:
            self._peers[request.receiver].consecutive_refusals += 1

    def expire(self, now: float) -> None:
        """Record requests that have timed out as errors. Call this regularly, and before `to_record`."""
        since = now - RPC_TIMEOUT_S
        expired = []
        for request_id, (sent_s, peer, timings) in self._pending.items():
            if sent_s > since:
                break
            expired.append(request_id)
            if peer.last_contact_s is None or sent_s > peer.last_contact_s:
                peer.consecutive_errors += 1
            timings.add_error(sent_s + RPC_TIMEOUT_S)
        for request_id in expired:
            del self._pending[request_id]

    def to_record(self, addresses: dict[str, str]) -> dict[str, PeerRecord]:
        """Return the statistics per peer, sorted by name, for the peers in `addresses`."""
        return {peer: self._peers[peer].to_record(addresses[peer]) for peer in sorted(self._peers) if peer in addresses}
