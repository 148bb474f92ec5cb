"""Per-node symptoms of write problems, such as apply lag and CPU starvation.

All `node` arguments are node IDs, as in the keys of `ClusterState.members`.
"""

from collections.abc import Sequence
from itertools import pairwise, takewhile
from statistics import fmean, median_low
from typing import Final

from helios_desktop.core.diagnosis.health.applying import has_unapplied_writes
from helios_desktop.core.diagnosis.health.evidence import MEASUREMENT_VALID_NS, Evidence
from helios_desktop.core.diagnosis.health.leader import is_reported_stopped
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.member_report import Measurement, MemberStatus, Role
from helios_protocol.timestamps import NS

JITTER_NS: Final = NS // 5  # heuristic: statuses do not arrive exactly one period apart
BLOCKED_NS: Final = 2 * NS
"""Time without a leader, or without applying an entry, before a member can count as unable to apply writes.

Tuned on fault injection runs.
"""
STOPPED_NS: Final = 3 * NS  # tuned on fault injection runs with etcd 3.5 and 3.6
WARM_UP_NS: Final = 6 * NS
"""Time allowed after connecting for a member's first two metrics samples to arrive: three 2 s polling intervals.

Until they arrive, the monitor cannot tell whether writes are pending.
"""
REQUEST_TIMEOUT_NS: Final = 8 * NS  # etcd's default of 7 s (`ServerConfig.ReqTimeout`), plus a margin
MIN_BACKLOG: Final = 5
"""Minimum number of entries that counts as a backlog rather than as in flight. Tuned on fault injection runs."""
MIN_WAITING: Final = 3  # heuristic: fewer pending writes are considered in flight
_IN_FLIGHT_S: Final = 0.1  # heuristic: several times the write latency of cloud disks
_SLOW_WAIT_S: Final = 0.5  # heuristic: a healthy write takes milliseconds
MAX_GEOGRAPHIC_RTT_MS: Final = 500
"""Round-trip time too long to be explained by distance. etcd's documentation gives 400 ms as the global maximum."""
SLOW_SYNC_MS: Final = 250.0  # mean WAL sync time, tuned on runs with slow disks
HICCUP_MS: Final = 2_000  # heuristic: cloud disks routinely stall for a second
_RETRANSMISSION: Final = 3  # in our runs, a lost packet delayed a response by up to three round trips
STARVED_MS: Final = 125.0  # heuristic: in our runs, CPU-starved members responded in 0.2 to 0.6 s


def statuses_of(evidence: Evidence, node: str) -> Sequence[MemberStatus]:
    """Return the member's recent statuses, oldest first, or an empty sequence if the latest is stale."""
    return evidence.valid_observers[node].report.statuses if evidence.status(node) is not None else ()


def unchanged_statuses(statuses: Sequence[MemberStatus], field: str) -> list[MemberStatus]:
    """Return a member's statuses since the last change in one field, newest first.

    Args:
        statuses: The member's recent statuses, oldest first.
        field: The name of the `MemberStatus` attribute to compare, such as "commit_index".
    """
    return list(takewhile(lambda status: getattr(status, field) == getattr(statuses[-1], field), reversed(statuses)))


def _span_ns(statuses: Sequence[MemberStatus]) -> int:
    return abs(statuses[0].at_ns - statuses[-1].at_ns) + JITTER_NS if statuses else 0


def _was_late(evidence: Evidence) -> bool:
    """Return whether the monitor stalled recently, making its delay and timeout measurements unreliable."""
    return evidence.now_ns - evidence.state.late_ns <= evidence.scale_duration(WARM_UP_NS)


def _unchanged_for_ns(evidence: Evidence, unchanged: Sequence[MemberStatus]) -> int:
    """Return the duration for which a member has reported the same value, such as its commit index.

    After a monitor stall, the newest status may have been read long after it was sent, so a lower bound is returned.

    Args:
        evidence: The cluster state and the members' current reports.
        unchanged: The consecutive statuses that contain the value, newest first.
    """
    if unchanged and _was_late(evidence):
        return unchanged[0].after_ns - unchanged[-1].at_ns
    return _span_ns(unchanged)


def _applied_per_s(statuses: Sequence[MemberStatus]) -> float:
    if not statuses:
        return 0.0
    entries = (statuses[-1].applied_index or 0) - (statuses[0].applied_index or 0)
    return entries * NS / max(NS, _span_ns(statuses))


def is_behind(evidence: Evidence, node: str) -> bool:
    """Return whether the member is slow to apply committed entries, according to its last three statuses.

    A member is behind in either of two cases:

    - All three statuses show a backlog of at least `MIN_BACKLOG` entries that would take 0.15 s or more to apply.
      While writes are already slow, 0.05 s is enough, to avoid flapping.
    - Twice in a row, an entry that was committed in one status is still unapplied in the next.

    Always False with fewer than three statuses.
    """
    statuses = statuses_of(evidence, node)[-3:]
    if len(statuses) < 3 or statuses[-1].applied_index is None:
        return False
    if statuses[0].unapplied and not has_unapplied_writes(evidence, statuses[0]):
        return False  # only a new leader's empty entry was waiting

    has_waited = all((after.applied_index or 0) < (before.commit_index or 0) for before, after in pairwise(statuses))
    work_s = 0.05 if evidence.state.health.writes is Writes.SLOW else 0.15  # hysteresis, to avoid flapping
    backlog = max(MIN_BACKLOG, work_s * _applied_per_s(statuses))
    return has_waited or all(status.unapplied >= backlog for status in statuses)


def is_starved(evidence: Evidence, node: str) -> bool:
    """Return whether a member appears CPU-starved.

    CPU starvation delays the responses to both status and metrics requests, whereas a slow disk or an overload delays
    only one kind. Both must therefore take at least `STARVED_MS` longer than the network latency.

    Packet loss on the monitor's own network could also delay both, so the threshold is raised by a few round trips
    (`_RETRANSMISSION`). The round-trip time is measured to the fastest other member and capped at
    `MAX_GEOGRAPHIC_RTT_MS`.
    """
    delays_ms = _delays_ms(evidence, node)
    if delays_ms is None or min(delays_ms) < STARVED_MS or _was_late(evidence):
        return False

    link_ms: float = MAX_GEOGRAPHIC_RTT_MS
    for other in evidence.valid_observers.keys() - {node}:
        trips_ns = sorted(status.at_ns - status.after_ns for status in statuses_of(evidence, other)[-6:])
        if trips_ns:
            # The second slowest round trip rises quickly when a link degrades, and falls slowly when it recovers.
            trip_ns = trips_ns[-2] if len(trips_ns) > 1 else trips_ns[0]
            link_ms = min(link_ms, trip_ns / 1e6)
    return min(delays_ms) >= STARVED_MS + _RETRANSMISSION * link_ms


def _delays_ms(evidence: Evidence, node: str) -> tuple[float, float] | None:
    """Return a member's median response delays for recent (status, metrics) requests, or None with too few samples.

    A delay is the response time in excess of network latency.
    """
    # More than half of the statuses must be late, because every other one competes with a metrics request.
    status_delays_ms = [status.delay_ms for status in statuses_of(evidence, node)[-6:] if status.delay_ms is not None]
    metrics_delays_ms = [measurement.delay_ms for measurement in evidence.measurements(node)[-3:]]
    if len(status_delays_ms) < 6 or len(metrics_delays_ms) < 3:
        return None
    return median_low(status_delays_ms), median_low(metrics_delays_ms)


def recent_measurements(evidence: Evidence, node: str) -> list[Measurement]:
    """Return the member's recent metrics samples, oldest first, or an empty list if the latest is stale.

    The list covers etcd's request timeout plus one metrics polling interval, with a margin. This window grows
    proportionally if polling has been slowed down.
    """
    since_ns = evidence.now_ns - evidence.scale_duration(REQUEST_TIMEOUT_NS + MEASUREMENT_VALID_NS)
    return [measurement for measurement in evidence.measurements(node) if measurement.at_ns >= since_ns]


def has_slow_syncs(evidence: Evidence, node: str) -> bool:
    """Return whether the member is persistently slow to sync its log to disk.

    A metrics sample is slow if its syncs average at least `SLOW_SYNC_MS`. Samples without syncs are skipped. The syncs
    in the current streak of slow samples must total more than `HICCUP_MS`, so that a brief disk stall does not count.
    """
    synced = (measurement for measurement in reversed(recent_measurements(evidence, node)) if measurement.syncs)
    slow = takewhile(lambda measurement: (measurement.sync_ms or 0) >= SLOW_SYNC_MS, synced)
    return sum(measurement.syncs * (measurement.sync_ms or 0) for measurement in slow) > HICCUP_MS


def has_write_backlog(evidence: Evidence, node: str) -> bool:
    """Return whether writes are queuing up on the member.

    The latest metrics must show at least a second's worth of pending writes at the current apply rate, and at least
    `MIN_BACKLOG`. The queue must not be draining: it may have shrunk by at most one write since the previous sample.
    """
    pending = [measurement.pending for measurement in evidence.measurements(node)[-2:]]
    backlog = max(MIN_BACKLOG, _applied_per_s(statuses_of(evidence, node)[-3:]))
    return len(pending) == 2 and pending[1] >= max(backlog, pending[0] - 1)


def waiting_s(evidence: Evidence, nodes: Sequence[str]) -> float:
    """Estimate the mean wait time in seconds for writes submitted to `nodes`, using Little's law.

    The queue length is the number of pending writes on all of `nodes` together. The estimate is the mean queue length
    over the last three metrics samples, divided by the number of entries applied per second.

    Return 0 if nothing is being applied, or if the queue is so short that its writes could simply be in flight. The
    queue is too short if it is below `MIN_WAITING` in any sample, or if its median is at most one write per node.
    """
    counts = [[measurement.pending for measurement in evidence.measurements(node)[-3:]] for node in nodes]
    complete = [member_counts for member_counts in counts if len(member_counts) == 3]
    totals = [sum(at_once) for at_once in zip(*complete, strict=True)]
    applied_per_s = max((_applied_per_s(statuses_of(evidence, node)) for node in nodes), default=0)

    # A periodic client may be in phase with the polls, so that every poll finds a write in flight.
    do_wait = totals and min(totals) >= MIN_WAITING and median_low(totals) > len(nodes)
    return fmean(totals) / applied_per_s if do_wait and applied_per_s else 0


def slow_wait_s(evidence: Evidence) -> float:
    """Return the mean wait time, in seconds, at which writes start to count as slow.

    Even in a healthy cluster, a write sent to a follower takes two round trips between members. The threshold is
    therefore `_SLOW_WAIT_S` plus twice the usual round-trip time of the slowest link. Links that are too slow to be
    explained by distance are ignored.
    """
    # Round trips first measured after writes slowed down already include the delay, so they cannot be the baseline.
    history = evidence.state.writes
    was_fast = history.slowed_ns > history.since_ns + evidence.scale_duration(2 * WARM_UP_NS)
    delayed_ns = history.slowed_ns if was_fast else evidence.now_ns

    observers = evidence.valid_observers.values()
    trips = (trip.value for observer in observers for trip in observer.report.round_trips.values())
    usual_ms = (min(trip.ms, trip.usual_ms) for trip in trips if trip.first_ns <= delayed_ns)
    longest_ms = max((ms for ms in usual_ms if ms < MAX_GEOGRAPHIC_RTT_MS), default=0)
    return _SLOW_WAIT_S + 2 * longest_ms / 1000


def measured_twice(evidence: Evidence, node: str, field: str) -> bool:
    """Return whether a symptom, such as pending or failed writes, persists across two metrics samples.

    True if the `Measurement` attribute named `field` is above 0 in both of the last two samples from `node`.
    """
    measurements = evidence.measurements(node)[-2:]
    return len(measurements) == 2 and all(getattr(measurement, field) for measurement in measurements)


def keeps_failing(evidence: Evidence, node: str) -> bool:
    """Return whether writes submitted to the member are still failing.

    Its last two metrics samples must show failed writes and a backlog that is not draining. Failures alone are not
    enough, because they can predate a recovery. In addition, etcd counts a cancelled write as failed even if the client
    gave up immediately.
    """
    if not measured_twice(evidence, node, "failed"):
        return False
    before, last = (measurement.pending for measurement in evidence.measurements(node)[-2:])
    in_flight = max(1, _IN_FLIGHT_S * _applied_per_s(statuses_of(evidence, node)))
    return min(before, last) > in_flight and last >= before - 1  # a decrease of one may be noise


def stuck_since_ns(evidence: Evidence, node: str) -> int:
    """Return the time since which the member's commit index has been unchanged, according to the retained statuses.

    If the member has no current status, return 1 (just after the epoch) to mean "long ago". Callers would read 0 as
    "never".
    """
    statuses = statuses_of(evidence, node)
    return unchanged_statuses(statuses, "commit_index")[-1].at_ns if statuses else 1


def why_blocked(evidence: Evidence, node: str) -> str:
    """Return the reason why the member cannot apply writes, or "" if it does not appear blocked.

    The reason is a phrase to append to the member's name, such as `has no leader`. `node` must be a member whose server
    is monitored.
    """
    observer = evidence.observers[node]
    statuses = statuses_of(evidence, node)
    if is_reported_stopped(observer):
        return "is down"

    measurements = evidence.measurements(node)
    if observer.report.timed_out is not None and measurements and not measurements[-1].is_at_file_limit:
        is_own_fault = _was_late(evidence) and not measured_twice(evidence, node, "pending")
        return "" if is_own_fault else "is not answering requests"

    if evidence.has_no_leader(node):
        return "" if _may_be_normal_election(evidence, node) else "has no leader"
    if evidence.leader_of(node) is None and _has_failed_elections(evidence, statuses):
        return "has no leader"
    if is_stuck_leader(evidence, node) or _appends_without_commits(evidence, statuses):
        return "is not committing pending writes"
    return _why_not_applying(evidence, node)


def _may_be_normal_election(evidence: Evidence, node: str) -> bool:
    """Return whether a member lost its leader so recently that a normal election may still be in progress.

    Always False unless the member pushes role changes or is polled often enough to show the election's outcome
    promptly.
    """
    observer = evidence.observers[node]
    blocked_ns = evidence.scale_duration(BLOCKED_NS)
    reports_quickly = observer.capabilities.pushes_changes or observer.capabilities.status_period_ns <= blocked_ns
    if not reports_quickly or observer.report.role is None:
        return False

    since_ns = observer.report.role.at_ns
    if observer.report.has_role(Role.FOLLOWER):
        since_ns = max(since_ns, unchanged_statuses(statuses_of(evidence, node), "has_leader")[-1].at_ns)
    return evidence.now_ns - since_ns < blocked_ns


def _why_not_applying(evidence: Evidence, node: str) -> str:
    """Return the reason why a member has stopped applying entries, such as `is getting nothing from its leader`.

    Return "" if the member is still applying entries, or could simply be idle.
    """
    unchanged = unchanged_statuses(statuses_of(evidence, node), "applied_index")
    if _unchanged_for_ns(evidence, unchanged) < evidence.scale_duration(BLOCKED_NS):
        return ""
    # A Helios node's backlog is evaluated for the whole cluster, in `applying.py`.
    has_backlog = evidence.state.writes.applied is None and unchanged[0].unapplied and unchanged[1].unapplied
    if has_backlog or measured_twice(evidence, node, "pending"):
        return "is not applying pending writes"
    if unchanged[0].role is Role.LEADER:
        return "has no majority" if _has_lost_majority(evidence, node) else ""

    leader = evidence.leader_of(node) or ""
    contact = evidence.contacts(node).get(leader)
    has_lost_contact = contact is not None and contact.is_lost
    is_unled = has_lost_contact or evidence.has_no_leader(leader) or _has_lost_majority(evidence, leader)
    return "is getting nothing from its leader" if is_unled else ""


def _has_lost_majority(evidence: Evidence, leader: str) -> bool:
    status = evidence.status(leader)
    return status is not None and status.role is Role.LEADER and evidence.can_commit(leader) is False


def _has_failed_elections(evidence: Evidence, statuses: Sequence[MemberStatus]) -> bool:
    """Return whether a member has gone through two elections without a commit.

    The candidate in those elections may be this member or another.
    """
    unchanged = unchanged_statuses(statuses, "commit_index")
    if len({status.term for status in unchanged[:3] if status.leader is None}) < 3:
        return False

    term = unchanged[0].term or 0
    current_statuses = filter(None, map(evidence.status, evidence.valid_observers))
    rivals = (other for other in current_statuses if (other.term or 0) >= term)
    return any(status.role is Role.CANDIDATE for status in (*unchanged, *rivals))


def _appends_without_commits(evidence: Evidence, statuses: Sequence[MemberStatus]) -> bool:
    """Return whether a member's log grows without any commits, as happens when its leader has no majority."""
    waiting = list(takewhile(lambda status: status.uncommitted, unchanged_statuses(statuses, "commit_index")))
    has_lasted = _unchanged_for_ns(evidence, waiting) >= evidence.scale_duration(STOPPED_NS)
    return has_lasted and waiting[0].uncommitted > waiting[-1].uncommitted


def is_stuck_leader(evidence: Evidence, node: str) -> bool:
    """Return whether `node` is a leader whose commit index has stalled although it has entries to commit."""
    unchanged = unchanged_statuses(statuses_of(evidence, node), "commit_index")
    if not unchanged or unchanged[0].role is not Role.LEADER or unchanged[0].commit_index is None:
        return False

    commit_index = unchanged[0].commit_index
    # After a snapshot, a Go node's log index restarts at 1. It commits nothing until the log has caught up
    # with the old commit index (wire.md §9).
    if unchanged[0].has_log_restarted:
        return True

    if measured_twice(evidence, node, "pending"):
        waiting = unchanged
    else:
        waiting = list(takewhile(lambda status: (status.log_end or 0) > commit_index, unchanged))
    return _unchanged_for_ns(evidence, waiting) >= evidence.scale_duration(STOPPED_NS)


def has_pending_writes(evidence: Evidence, node: str) -> bool:
    """Return whether the member has uncommitted or unapplied entries, or pending or failed client writes."""
    measurements = evidence.measurements(node)
    if measurements and (measurements[-1].pending or measurements[-1].failed):
        return True

    statuses = statuses_of(evidence, node)[-2:]
    if len(statuses) == 1:
        return statuses[0].role is Role.LEADER and bool(statuses[0].uncommitted)
    return len(statuses) == 2 and all(has_unapplied_writes(evidence, status) for status in statuses)
