"""Uptime history and RPC round-trip statistics of a simulated node."""

from collections import defaultdict, deque
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from helios_gateway.simulation.engine.raft_interface import (
    AppendEntries,
    RaftState,
    Reply,
    Request,
    RequestVote,
)
from helios_gateway.simulation.engine.reports import (
    PeerRecord,
    RpcRecord,
    SessionRecord,
    SimulatedUptimeEvent,
    UptimeRecord,
)

RPC_TIMEOUT_S: Final = 1.0
"""Timeout after which an unanswered request counts as an error, even if a reply arrives later."""
MAX_SAMPLES: Final = 100
"""Number of recent round trips covered by the statistics. Matches the Go server."""
ERRORS_UNTIL_UNREACHABLE: Final = 3


class RunHistory:
    """History of a simulated node's starts, stops and leadership changes, used for its uptime statistics.

    Attributes:
        last_leader_s: The simulated time at which the node last gained or lost leadership, or None if it has not been
            leader since its last start.
    """

    def __init__(self) -> None:
        self._sessions: deque[SessionRecord] = deque(maxlen=1000)
        self._events: deque[SimulatedUptimeEvent] = deque(maxlen=100)
        self.last_leader_s: float | None = None

    @property
    def has_started(self) -> bool:
        """Whether the process was ever started."""
        return bool(self._sessions)

    def started(self, now: float, term: int) -> None:
        """Record that the process started or restarted at `now` (simulated seconds), in the node's Raft `term`."""
        kind, reason = ("restart", f"after {self._sessions[-1].end_reason}") if self._sessions else ("start", "")
        self._sessions.append(SessionRecord(now))
        self._events.append(SimulatedUptimeEvent(now, kind, term, reason))
        self.last_leader_s = None

    def role_changed(self, now: float, old: RaftState, new: RaftState, term: int) -> None:
        """Record a role change if the node gained or lost leadership.

        Args:
            now: The current time, in simulated seconds.
            old: The previous role.
            new: The new role.
            term: The node's current term.
        """
        if RaftState.LEADER in (old, new):
            self.last_leader_s = now
            kind, reason = ("election", "won election") if new is RaftState.LEADER else ("demote", "lost leadership")
            self._events.append(SimulatedUptimeEvent(now, kind, term, reason))

    def stopped(self, now: float, term: int, reason: str) -> None:
        """Record that the process stopped.

        Args:
            now: The current time, in simulated seconds.
            term: The node's current term.
            reason: "stop", "crash" or "removed".
        """
        self._sessions[-1] = replace(self._sessions[-1], end_s=now, end_reason=reason)
        self._events.append(SimulatedUptimeEvent(now, "crash" if reason == "crash" else "stop", term, reason))

    def to_record(self) -> UptimeRecord:
        """Return the latest runs and events of the process, oldest first."""
        return UptimeRecord(tuple(self._sessions), tuple(self._events))


class RpcTimings:
    """Round-trip time collector for one RPC type and one peer."""

    def __init__(self) -> None:
        self.count = self.error_count = 0
        self.recent: deque[float] = deque(maxlen=MAX_SAMPLES)
        self.waited: deque[float] = deque(maxlen=MAX_SAMPLES)
        self.hung_since: deque[float] = deque(maxlen=10 * MAX_SAMPLES)

    def add(self, duration_s: float, now: float) -> None:
        """Record a successful round trip that ended at `now`, in simulated seconds.

        The Go server's requests to an unreachable peer hang until the peer is back. To imitate this, each success also
        completes up to two timed-out requests, oldest first. Their waiting times are reported only in
        `RpcRecord.waited_s`, and do not affect the other statistics.
        """
        self.waited.append(duration_s)
        self.waited += (now - self.hung_since.popleft() for _request in range(min(2, len(self.hung_since))))
        self.count += 1
        self.recent.append(duration_s)

    def to_record(self) -> RpcRecord:
        """Return the statistics, in milliseconds."""
        record = rpc_record(self.count, self.error_count, [duration_s * 1e3 for duration_s in self.recent])
        return replace(record, waited_s=tuple(self.waited))


def rpc_record(count: int, error_count: int, recent_ms: Sequence[float]) -> RpcRecord:
    """Compute summary statistics from round-trip samples.

    Args:
        count: The total number of completed round trips.
        error_count: The total number of timed-out requests.
        recent_ms: Recent round-trip times, oldest first. If empty, every field except `error_count` is 0.
    """
    if not recent_ms:
        return RpcRecord(
            count=0,
            last_ms=0.0,
            min_ms=0.0,
            max_ms=0.0,
            avg_ms=0.0,
            p50_ms=0.0,
            p90_ms=0.0,
            p99_ms=0.0,
            error_count=error_count,
        )
    ms = sorted(recent_ms)
    p50, p90, p99 = (_percentile(ms, fraction) for fraction in (0.5, 0.9, 0.99))
    return RpcRecord(
        count=count,
        last_ms=recent_ms[-1],
        min_ms=ms[0],
        max_ms=ms[-1],
        avg_ms=sum(ms) / len(ms),
        p50_ms=p50,
        p90_ms=p90,
        p99_ms=p99,
        error_count=error_count,
        recent_ms=tuple(recent_ms),
    )


def _percentile(sorted_values: list[float], fraction: float) -> float:
    """Return the percentile for a fraction from 0 to 1, interpolated linearly. Needs at least one value."""
    position = fraction * (len(sorted_values) - 1)
    below = int(position)
    above = min(below + 1, len(sorted_values) - 1)
    return sorted_values[below] + (sorted_values[above] - sorted_values[below]) * (position - below)


class PeerTimings:
    """Round-trip time collector for one peer, with an `RpcTimings` per RPC type.

    The caller adds each round trip to the matching `RpcTimings`. It must also append the duration in seconds to
    `recent`, which holds the samples for the combined statistics.
    """

    def __init__(self) -> None:
        self.append_entries = RpcTimings()
        self.request_vote = RpcTimings()
        self.install_snapshot = RpcTimings()
        self.recent: deque[float] = deque(maxlen=MAX_SAMPLES)
        self.last_contact_s: float | None = None
        self.consecutive_errors = self.consecutive_refusals = 0

    def to_record(self, address: str) -> PeerRecord:
        """Return the statistics per RPC type and in total, labelled with the peer's Raft `address` (`host:port`)."""
        return PeerRecord(
            address=address,
            append_entries=self.append_entries.to_record(),
            request_vote=self.request_vote.to_record(),
            install_snapshot=self.install_snapshot.to_record(),
            aggregated=self._aggregate(),
            last_contact_s=self.last_contact_s,
            reachable=self.consecutive_errors < ERRORS_UNTIL_UNREACHABLE,
            consecutive_errors=self.consecutive_errors,
            consecutive_refusals=self.consecutive_refusals,
        )

    def _aggregate(self) -> RpcRecord:
        all_timings = (self.append_entries, self.request_vote, self.install_snapshot)
        count = sum(timings.count for timings in all_timings)
        error_count = sum(timings.error_count for timings in all_timings)
        return rpc_record(count, error_count, [duration_s * 1e3 for duration_s in self.recent])


class RoundTrips:
    """Tracker for RPC round trips from a simulated node to each peer since the node started.

    Report the traffic with `request_sent`, `reply_received` and `connection_refused`. Call `expire`
    regularly, and read the statistics with `to_record`.
    """

    def __init__(self) -> None:
        self._peers: dict[str, PeerTimings] = defaultdict(PeerTimings)
        self._pending: dict[int, tuple[float, PeerTimings, RpcTimings]] = {}

    def request_sent(self, request: Request, now: float) -> None:
        """Start timing a request sent at `now`, in simulated seconds."""
        peer = self._peers[request.receiver]
        if isinstance(request, AppendEntries):
            timings = peer.append_entries
        elif isinstance(request, RequestVote):
            timings = peer.request_vote
        else:
            timings = peer.install_snapshot
        self._pending[request.request_id] = (now, peer, timings)

    def reply_received(self, reply: Reply, now: float) -> None:
        """Record the round trip that ends at `now`, in simulated seconds. Late and duplicate replies are ignored."""
        pending = self._pending.pop(reply.request_id, None)
        if pending is not None:
            sent_s, peer, timings = pending
            duration_s = now - sent_s
            timings.add(duration_s, now)
            peer.recent.append(duration_s)
            peer.last_contact_s = now
            peer.consecutive_errors = peer.consecutive_refusals = 0

    def connection_refused(self, request: Request) -> None:
        """Record that a request's connection was refused.

        The request stays pending, so it also counts as an error once it times out.
        """
        if request.request_id in self._pending:
            self._peers[request.receiver].consecutive_refusals += 1

    def expire(self, now: float) -> None:
        """Count requests that have been pending for `RPC_TIMEOUT_S` as errors.

        Call this regularly, and before reading the statistics. `now` is the current time, in simulated seconds.
        """
        since = now - RPC_TIMEOUT_S
        expired = []
        for request_id, (sent_s, peer, timings) in self._pending.items():
            if sent_s > since:
                break
            expired.append(request_id)
            if peer.last_contact_s is None or sent_s > peer.last_contact_s:
                peer.consecutive_errors += 1
            timings.error_count += 1
            if not peer.consecutive_refusals:
                timings.hung_since.append(sent_s)
        for request_id in expired:
            del self._pending[request_id]

    def to_record(self, addresses: dict[str, str]) -> dict[str, PeerRecord]:
        """Return each peer's round-trip statistics, keyed and sorted by peer name.

        Call `expire` first, so that timed-out requests are counted.

        Args:
            addresses: The address of each peer to report, by name. Peers that were never contacted are omitted.
        """
        return {peer: self._peers[peer].to_record(addresses[peer]) for peer in sorted(self._peers) if peer in addresses}
