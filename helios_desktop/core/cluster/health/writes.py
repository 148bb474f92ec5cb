"""Do writes work? This is the only place that decides it, and that measures how long they did not.

Having a leader does not prove that they work, and neither does a rising commit index of etcd, which also counts
entries that are refused. The evidence is `MemberStatus.progress`, and what waits on each member.
"""

from collections.abc import Mapping, Sequence
from itertools import pairwise, takewhile
from statistics import fmean, median_low
from types import MappingProxyType
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.health.evidence import MEASUREMENT_VALID_NS, Evidence
from helios_desktop.core.cluster.health.lateness import has_slept
from helios_desktop.core.cluster.health.leader import Leadership, is_reported_stopped
from helios_desktop.core.cluster.health.round_trips import (
    Interval,
    failed_share,
    find_intervals,
    lossy_intervals,
    slow_intervals,
)
from helios_desktop.core.cluster.state import MAX_SPANS, ObserverState, Rise, WriteHistory
from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.health import MemberHealth, Writes
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import Measurement, MemberStatus, Role, Sourced
from helios_desktop.core.model.sentences import sorted_names
from helios_desktop.core.model.timestamps import NS

_JITTER_NS: Final = NS // 5  # our choice: statuses do not arrive exactly one period apart
_BLOCKED_NS: Final = 2 * NS
"""A member without a leader or without progress for this long is blocked. Our choice, fitted to runs with faults."""
_STOPPED_NS: Final = 3 * NS  # our choice, fitted to runs with faults on etcd 3.5 and 3.6
_MAX_GAP_NS: Final = 30 * NS
"""A cluster with longer gaps between writes is idle in the gaps. Our choice of a round number."""
_MIN_IDLE_NS: Final = 5 * NS  # our choice: a shorter pause is not worth a mention, even if the usual one is unknown
_BUSY_GAP_NS: Final = 8 * NS // 5  # our choice: a write in every status, even if a status is late
_SUSPICIOUS_NS: Final = 600 * NS
"""For this long after regular writes end, "idle" needs proof that nothing waits. Our choice of a round number."""
_KEPT_RISES: Final = 9  # our choice: enough to estimate the usual gap between writes
_WARM_UP_NS: Final = 6 * NS
"""Within this time, a member that has metrics has reported them twice. Our choice: three periods of 2 s."""
_REQUEST_TIMEOUT_NS: Final = 8 * NS  # etcd's default of 7 s (`ServerConfig.ReqTimeout`), plus a margin
_MIN_BACKLOG: Final = 5
"""Fewer entries are only in flight. Our choice, fitted to runs with faults."""
_MIN_WAITING: Final = 3  # our choice: fewer pending writes are only in flight
_IN_FLIGHT_S: Final = 0.1  # our choice: several times what a write takes on cloud disks
_STARTUP_NS: Final = 15 * NS  # our choice: a new process opens its data and takes part in an election within this time
_MOSTLY: Final = 0.5  # our choice: a link is late if at least half of the requests fail
_SLOW_WAIT_S: Final = 0.5  # our choice: a healthy write takes milliseconds
BEYOND_DISTANCE_MS: Final = 500
"""No distance explains such a round trip. etcd's documentation gives 400 ms for the longest way around the world."""
SLOW_SYNC_MS: Final = 250.0  # our choice for the mean WAL sync, fitted to runs with slow disks
HICCUP_MS: Final = 2_000  # our choice: cloud disks stall for a second on any ordinary day
STARVED_MS: Final = 125.0  # our choice: in our runs, members that lacked CPU time responded in 0.2 to 0.6 s


class WriteVerdict(Struct, frozen=True, gc=False):
    """Whether writes work, and why not.

    blocked:         the members that can apply no write, each with a phrase such as `has no leader`
    is_blocked_here: all members that respond are blocked, but the others could form a quorum
    troubled:        the members that take part, but whose clients' writes wait or fail
    is_refused:      writes are stopped because an alarm refuses them
    """

    writes: Writes = Writes.UNKNOWN
    text: str = "It is unknown whether writes work."
    blocked: Mapping[str, str] = MappingProxyType({})
    is_blocked_here: bool = False
    troubled: tuple[str, ...] = ()
    is_refused: bool = False


def track_progress(history: WriteHistory, observer: ObserverState) -> WriteHistory:
    """Apply the observer's new status."""
    known, statuses = observer.report.status, observer.report.statuses
    progress = None if known is None else known.value.progress
    if known is None or progress is None or (history.highest is not None and progress <= history.highest.value):
        return history
    status, highest = known.value, Sourced(progress, known.observation)
    before = statuses[-2] if len(statuses) > 1 else None
    if (
        history.highest is None
        or before is None
        or observer.connection.is_catching_up
        or observer.freshness.steady_ns == known.at_ns
    ):
        return replace(history, highest=highest, since_ns=known.at_ns)  # it is unknown when these were written
    rise, rises = Rise(status.term or 0, before.after_ns, status.at_ns), history.rises
    is_same_poll = rises and rise.at_ns - rises[-1].at_ns < observer.capabilities.status_period_ns // 4
    if is_same_poll and rises[-1].term == rise.term:
        return replace(history, highest=highest)
    return replace(history, highest=highest, rises=(*rises[1 - _KEPT_RISES :], rise))


# --- One member -------------------------------------------------------------------------------------------------------


def _statuses(evidence: Evidence, node: str) -> Sequence[MemberStatus]:
    return evidence.valid[node].report.statuses if evidence.status(node) is not None else ()


def _standing(statuses: Sequence[MemberStatus], field: str) -> list[MemberStatus]:
    """Return the last statuses in which a field has its present value, newest first."""
    return list(takewhile(lambda status: getattr(status, field) == getattr(statuses[-1], field), reversed(statuses)))


def _span_ns(statuses: Sequence[MemberStatus]) -> int:
    return abs(statuses[0].at_ns - statuses[-1].at_ns) + _JITTER_NS if statuses else 0


def _was_late(evidence: Evidence) -> bool:
    """Return whether the monitor was late while it measured the last delays and timeouts."""
    return evidence.now_ns - evidence.state.late_ns <= evidence.paced(_WARM_UP_NS)


def _stood_ns(evidence: Evidence, standing: Sequence[MemberStatus]) -> int:
    """Return for how long a value has stood. A late monitor can have read the newest status long after it was sent."""
    return standing[0].after_ns - standing[-1].at_ns if standing and _was_late(evidence) else _span_ns(standing)


def _applied_per_s(statuses: Sequence[MemberStatus]) -> float:
    applied = (statuses[-1].applied_index or 0) - (statuses[0].applied_index or 0) if statuses else 0
    return applied * NS / max(NS, _span_ns(statuses))


def is_behind(evidence: Evidence, node: str) -> bool:
    """Return whether committed entries wait to be applied: 0.15 s of work in three statuses, or one for a second."""
    last = _statuses(evidence, node)[-3:]
    if len(last) < 3:
        return False
    has_waited = all((after.applied_index or 0) < (before.commit_index or 0) for before, after in pairwise(last))
    work_s = 0.05 if evidence.state.health.writes is Writes.SLOW else 0.15  # so that it does not flicker
    backlog = max(_MIN_BACKLOG, work_s * _applied_per_s(last))
    return last[-1].applied_index is not None and (has_waited or all(status.unapplied >= backlog for status in last))


def is_starved(evidence: Evidence, node: str) -> bool:
    """Return whether a member's status and metrics are both slow. A slow disk or an overload delays only one of them.

    A delay that all members share can be that of the monitor's link, as far as distance can explain it.
    """
    delays_ms = _delays_ms(evidence, node)
    if delays_ms is None or min(delays_ms) < STARVED_MS or _was_late(evidence):
        return False
    others = [max(found) for other in evidence.valid if other != node and (found := _delays_ms(evidence, other))]
    return min(delays_ms) >= STARVED_MS + min([BEYOND_DISTANCE_MS, *others])


def _delays_ms(evidence: Evidence, node: str) -> tuple[float, float] | None:
    """Return how late a member's last statuses and last metrics typically were; None if there are too few."""
    # More than half of the statuses must be late, because every second one competes with a request for metrics.
    statuses = [status.delay_ms for status in _statuses(evidence, node)[-6:] if status.delay_ms is not None]
    measurements = [measurement.delay_ms for measurement in evidence.measurements(node)[-3:]]
    return (median_low(statuses), median_low(measurements)) if len(statuses) == 6 and len(measurements) == 3 else None


def _lately(evidence: Evidence, node: str) -> list[Measurement]:
    """Return the measurements of the time in which a write succeeds or fails, and the metrics show that."""
    since_ns = evidence.now_ns - evidence.paced(_REQUEST_TIMEOUT_NS + MEASUREMENT_VALID_NS)
    return [measurement for measurement in evidence.measurements(node) if measurement.at_ns >= since_ns]


def _has_slow_syncs(evidence: Evidence, node: str) -> bool:
    """Return whether a member's last syncs took so long that each write waits, and longer than a hiccup in total."""
    synced = (measurement for measurement in reversed(_lately(evidence, node)) if measurement.syncs)
    slow = takewhile(lambda measurement: (measurement.sync_ms or 0) >= SLOW_SYNC_MS, synced)
    return sum(measurement.syncs * (measurement.sync_ms or 0) for measurement in slow) > HICCUP_MS


def piles_up(evidence: Evidence, node: str) -> bool:
    """Return whether the writes of a member's clients that wait need over a second, and do not get fewer."""
    pending = [measurement.pending for measurement in evidence.measurements(node)[-2:]]
    backlog = max(_MIN_BACKLOG, _applied_per_s(_statuses(evidence, node)[-3:]))
    return len(pending) == 2 and pending[1] >= max(backlog, pending[0] - 1)


def waiting_s(evidence: Evidence, nodes: Sequence[str]) -> float:
    """Return how long writes wait on average (Little's law); 0 unless several waited three times in a row."""
    counts = [[measurement.pending for measurement in evidence.measurements(node)[-3:]] for node in nodes]
    totals = [
        sum(at_once)
        for at_once in zip(*(member_counts for member_counts in counts if len(member_counts) == 3), strict=True)
    ]
    per_s = max((_applied_per_s(_statuses(evidence, node)) for node in nodes), default=0)
    # A periodic client can be in step with the polls, so that each of them finds its write in flight.
    do_wait = totals and min(totals) >= _MIN_WAITING and median_low(totals) > len(nodes)
    return fmean(totals) / per_s if do_wait and per_s else 0


def slow_wait_s(evidence: Evidence) -> float:
    """Return the wait from which writes are slow. A write through a follower needs two usual round trips anyway."""
    known = (trip.value for observer in evidence.valid.values() for trip in observer.report.round_trips.values())
    # If writes were seen to become slow, round trips that were first measured after that show the delay itself.
    watched_ns = evidence.state.writes.since_ns + evidence.paced(2 * _WARM_UP_NS)
    delays = [span for span in evidence.state.recent_findings if span.cause == "slow_replication"]
    delayed_ns = min((span.since_ns for span in delays if span.since_ns > watched_ns), default=evidence.now_ns)
    usual_ms = (min(round_trip.ms, round_trip.usual_ms) for round_trip in known if round_trip.first_ns <= delayed_ns)
    return _SLOW_WAIT_S + 2 * max((ms for ms in usual_ms if ms < BEYOND_DISTANCE_MS), default=0) / 1000


def _twice(evidence: Evidence, node: str, field: str) -> bool:
    last = evidence.measurements(node)[-2:]
    return len(last) == 2 and all(getattr(measurement, field) for measurement in last)


def _keeps_failing(evidence: Evidence, node: str) -> bool:
    """Return whether writes wait and fail, and not only the last ones from before a repair.

    etcd also counts a write as failed if its client cancels it, however soon.
    """
    if not _twice(evidence, node, "failed"):
        return False
    before, last = (measurement.pending for measurement in evidence.measurements(node)[-2:])
    in_flight = max(1, _IN_FLIGHT_S * _applied_per_s(_statuses(evidence, node)))
    return min(before, last) > in_flight and last >= before - 1  # one fewer can be chance


def _why_blocked(evidence: Evidence, node: str) -> str:
    """Return why the member can apply no write, as a phrase; "" if nothing shows that."""
    observer, statuses = evidence.observers[node], _statuses(evidence, node)
    blocked_ns = evidence.paced(_BLOCKED_NS)
    if is_reported_stopped(observer):
        return "is stopped"
    measurements = evidence.measurements(node)
    if observer.report.timed_out is not None and measurements and not measurements[-1].is_at_file_limit:
        return "" if _was_late(evidence) and not _twice(evidence, node, "pending") else "does not answer requests"
    if evidence.has_no_leader(node):
        # Waiting is only useful if the end of a normal election would be reported meanwhile.
        can_wait = observer.capabilities.pushes_changes or observer.capabilities.status_period_ns <= blocked_ns
        since_ns = 0 if observer.report.role is None or not can_wait else observer.report.role.at_ns
        return "has no leader" if evidence.now_ns - since_ns >= blocked_ns else ""
    if _votes_in_vain(evidence, statuses):
        return "has no leader"
    if _is_stuck_leader(evidence, node):
        return "commits nothing, although writes are pending"
    standing = _standing(statuses, "applied_index")
    if _stood_ns(evidence, standing) < blocked_ns:
        return ""
    if (standing[0].unapplied and standing[1].unapplied) or _twice(evidence, node, "pending"):
        return "applies nothing, although writes are pending"
    if standing[0].role is Role.LEADER:
        return "has no majority" if evidence.has_majority(node) is False else ""
    leader = standing[0].leader or ""
    contact = evidence.contacts(node).get(leader)
    return "gets nothing from its leader" if (contact and contact.is_lost) or evidence.has_no_leader(leader) else ""


def _votes_in_vain(evidence: Evidence, statuses: Sequence[MemberStatus]) -> bool:
    """Return whether a follower that names no leader has followed a candidate into two terms, without a commit."""
    last = _standing(statuses[-3:], "commit_index")
    if len({status.term for status in last if status.role is Role.FOLLOWER and status.leader is None}) < 3:
        return False
    others = filter(None, map(evidence.status, evidence.valid))
    return any(other.role is Role.CANDIDATE and (other.term or 0) >= (last[0].term or 0) for other in others)


def _is_stuck_leader(evidence: Evidence, node: str) -> bool:
    """Return whether the member leads, and its commit index stands although it has entries to commit."""
    standing = _standing(_statuses(evidence, node), "commit_index")
    if not standing or standing[0].role is not Role.LEADER or standing[0].commit_index is None:
        return False
    commit_index = standing[0].commit_index
    # After a snapshot, the log of a Go gateway's node begins at 1 again. It commits nothing until the log has caught up
    # with the old commit index (wire.md §9).
    if standing[0].log_end is not None and standing[0].log_end < commit_index:
        return True
    waiting = list(takewhile(lambda status: (status.log_end or 0) > commit_index, standing))
    return _stood_ns(evidence, standing if _twice(evidence, node, "pending") else waiting) >= evidence.paced(
        _STOPPED_NS
    )


def _has_waiting(evidence: Evidence, node: str) -> bool:
    measurements, last = evidence.measurements(node), _statuses(evidence, node)[-2:]
    is_waiting = len(last) == 2 and all(status.unapplied for status in last)
    return is_waiting or (bool(measurements) and bool(measurements[-1].pending or measurements[-1].failed))


# --- The cluster ------------------------------------------------------------------------------------------------------


def judge_writes(evidence: Evidence, leadership: Leadership, members: Mapping[str, MemberHealth]) -> WriteVerdict:
    """Return the first verdict that the evidence proves."""
    blocked = {node: why for node in evidence.observers if (why := _why_blocked(evidence, node))}
    history, period_ns = evidence.state.writes, evidence.capabilities.status_period_ns
    quiet_ns = evidence.now_ns - (history.rises[-1].at_ns if history.rises else 0)
    stall = _judge_stall(evidence, leadership, blocked, is_quiet=quiet_ns > evidence.paced(_STOPPED_NS))
    if stall is not None:
        return stall
    unknown = WriteVerdict(blocked=blocked)
    if leadership.exists is False or not evidence.valid or _is_history_outdated(evidence, blocked):
        return unknown
    if quiet_ns <= _MAX_GAP_NS and _ended_with_leader(evidence, leadership.leader or ""):
        return unknown
    if _is_warming_up(evidence):
        return replace(unknown, text="The next reports will show whether writes work.")
    active = [node for node in evidence.valid if not members[node].is_lost and not evidence.has_no_leader(node)]
    claimants = [node for node, observer in evidence.valid.items() if observer.report.has_role(Role.LEADER)]
    leaders = [leadership.leader] if leadership.leader else claimants
    is_led = leadership.exists and all(evidence.has_majority(node) is not False for node in leaders)
    is_calm = is_led and not blocked.keys() & active
    if quiet_ns <= (period_ns if is_led else 0) + evidence.paced(2 * NS):
        troubled = _find_troubled(evidence, leadership, [node for node in active if node in evidence.voters], blocked)
        if not troubled and leadership.leader and _is_majority_late(evidence, leadership.leader, members):
            troubled = (leadership.leader,)
        if troubled:
            return WriteVerdict(Writes.SLOW, "Writes are slow.", blocked, troubled=troubled)
        return WriteVerdict(Writes.WORKING, "Writes work.", blocked)
    has_just_connected = all(len(_statuses(evidence, node)) < 2 for node in active)
    if not is_calm or not active or (has_just_connected and evidence.capabilities.reports_measurements):
        return unknown
    # A cluster with a write every few seconds must not flicker, so this waits for three of its usual pauses.
    gaps_ns = [after.at_ns - before.at_ns for before, after in pairwise(history.rises)]
    usual_ns = max((gap_ns for gap_ns in gaps_ns if gap_ns <= _MAX_GAP_NS and len(gaps_ns) > 2), default=0)
    if any(_has_waiting(evidence, node) for node in active):
        return unknown
    if quiet_ns <= min(max(3 * usual_ns, evidence.paced(_MIN_IDLE_NS)), _MAX_GAP_NS):
        return WriteVerdict(Writes.WORKING, "Writes work.", blocked)
    is_unmeasured = evidence.capabilities.reports_measurements and not any(map(evidence.measurements, active))
    if is_unmeasured and len(history.rises) == _KEPT_RISES and usual_ns and quiet_ns <= _SUSPICIOUS_NS:
        text = f"No writes for {age_text(quiet_ns)}. Without metrics, it is unknown whether any are pending."
        return WriteVerdict(Writes.UNKNOWN, text, blocked)
    seen_ns = min(quiet_ns, evidence.now_ns - history.since_ns)
    is_long = history.highest is not None and seen_ns > period_ns + evidence.paced(2 * NS)
    return WriteVerdict(
        Writes.IDLE, f"No writes for {age_text(seen_ns)}." if is_long else "No writes seen yet.", blocked
    )


def _judge_stall(
    evidence: Evidence, leadership: Leadership, blocked: Mapping[str, str], *, is_quiet: bool
) -> WriteVerdict | None:
    stopped = WriteVerdict(Writes.STOPPED, "Writes are stopped.", blocked)
    latest = max(filter(None, map(evidence.status, evidence.valid)), key=lambda status: status.at_ns, default=None)
    if latest is not None and latest.alarms:
        return replace(stopped, text="Writes are refused.", is_refused=True)
    if _can_succeed(evidence):
        # A status also waits for a slow disk, so the completed syncs are the only sign of progress.
        slow = tuple(node for node in sorted_names(evidence.voters) if _has_slow_syncs(evidence, node))
        if slow and evidence.lacks_quorum_without(len(slow)):
            return WriteVerdict(Writes.SLOW, "Writes are slow.", blocked, troubled=slow)
        if _have_few_begun_to_wait(evidence):
            return None
    leader = leadership.leader or ""
    if leadership.gets_no_responses or (_is_stuck_leader(evidence, leader) and evidence.has_majority(leader)):
        return stopped
    is_proved = evidence.lacks_quorum_without(len(blocked.keys() & evidence.voters))
    claimants = (node for node, observer in evidence.valid.items() if observer.report.has_role(Role.LEADER))
    is_cut_off = any(evidence.has_majority(node, evidence.cut_off_ns) is False for node in claimants)
    if (is_proved or is_cut_off) and leadership.exists is False:
        return stopped
    responding = {node for node in evidence.voters if node in evidence.valid or evidence.measurements(node)}
    if not is_quiet or not responding or not responding <= blocked.keys():
        return None
    if is_proved or evidence.is_connecting():
        return stopped if is_proved else None
    text = "Writes are stopped, unless the other members have a quorum."
    return WriteVerdict(Writes.UNKNOWN, text, blocked, is_blocked_here=True)


def _can_succeed(evidence: Evidence) -> bool:
    """Return whether the writes that wait can still succeed: a quorum runs, with a leader, and no write has failed."""
    lately = [found for node in evidence.voters if (found := _lately(evidence, node))]
    has_failed = any(measurement.failed for found in lately for measurement in found)
    return len(lately) >= evidence.quorum and not has_failed and not any(map(evidence.has_no_leader, evidence.valid))


def _have_few_begun_to_wait(evidence: Evidence) -> bool:
    """Return whether one or two writes wait, and not for long. Only their end tells a slow disk from one that hangs."""
    lately = [found for node in evidence.voters if (found := _lately(evidence, node))]
    has_begun = any(found[-1].pending and not all(old.pending and old.since_ns for old in found) for found in lately)
    return has_begun and sum(found[-1].pending for found in lately) < _MIN_WAITING


def _is_history_outdated(evidence: Evidence, blocked: Mapping[str, str]) -> bool:
    """Return whether the last writes say nothing about the present: a stall came after them, or their index is gone."""
    history, outages = evidence.state.writes, evidence.state.outages
    last = outages[-1] if outages and outages[-1].ended_ns is None else None
    if last is not None and not (history.rises and history.rises[-1].at_ns > last.began_ns[1]):
        is_recent = not last.is_leaderless and evidence.now_ns - last.lasted_ns <= evidence.cut_off_ns
        if is_recent or any(
            evidence.valid[node].report.has_role(Role.LEADER) for node in evidence.valid.keys() & blocked
        ):
            return True
    highest, statuses = history.highest, list(filter(None, map(evidence.status, evidence.valid)))
    if highest is None or not statuses:
        return False
    return all(status.after_ns > highest.at_ns and 0 < (status.progress or 0) < highest.value for status in statuses)


def _ended_with_leader(evidence: Evidence, leader: str) -> bool:
    """Return whether the leader's status is overdue, and no write is known to have come after its last one."""
    observer = evidence.observers.get(leader)
    if observer is None or observer.freshness.last_status_ns is None or leader in evidence.valid:
        return False
    due_ns = observer.freshness.last_status_ns + observer.capabilities.status_period_ns
    return all(rise.after_ns < due_ns for rise in evidence.state.writes.rises)


def _is_warming_up(evidence: Evidence) -> bool:
    """Return whether the monitor has just connected, and what waits on the members is not known yet."""
    if not evidence.capabilities.reports_measurements:
        return False
    # A member that is connected next would begin the wait again, after a moment of "Healthy".
    if all(len(evidence.measurements(node)) > 1 for node in evidence.valid) and not evidence.is_connecting():
        return False
    return evidence.now_ns - min(
        observer.freshness.steady_ns or 0 for observer in evidence.valid.values()
    ) < evidence.paced(_WARM_UP_NS)


def _is_majority_late(evidence: Evidence, leader: str, members: Mapping[str, MemberHealth]) -> bool:
    """Return whether each write has to wait for a follower whose responses are slow or mostly missing."""

    def is_late(intervals: Sequence[Interval]) -> bool:
        return bool(slow_intervals(intervals)) or failed_share(lossy_intervals(intervals)) >= _MOSTLY

    links = find_intervals(evidence, leader, members)
    late = sum(is_late(intervals) for peer, intervals in links.items() if peer in evidence.voters)
    return bool(late) and evidence.lacks_quorum_without(late + sum(members[node].is_lost for node in evidence.voters))


def _find_troubled(
    evidence: Evidence, leadership: Leadership, active: Sequence[str], blocked: Mapping[str, str]
) -> tuple[str, ...]:
    if leadership.leader is not None and is_starved(evidence, leadership.leader):
        return (leadership.leader,)
    free = [node for node in active if node not in blocked] or active
    if free and all(is_behind(evidence, node) or _has_slow_syncs(evidence, node) for node in free):
        return tuple(free)
    outages = evidence.state.outages
    if outages and evidence.now_ns - (outages[-1].ended_ns or evidence.now_ns) < evidence.paced(_REQUEST_TIMEOUT_NS):
        return ()  # what fails now was sent during the outage
    found = tuple(node for node in active if piles_up(evidence, node) or _keeps_failing(evidence, node))
    if found or waiting_s(evidence, active) < slow_wait_s(evidence):
        return found
    # Writes that wait on one member until they time out raise the average, but say nothing about the other members.
    failing = tuple(node for node in active if _twice(evidence, node, "failed"))
    others = [node for node in active if node not in failing]
    is_local = failing and not any(
        measurement.pending for node in others for measurement in evidence.measurements(node)[-2:]
    )
    return failing if is_local else tuple(active)


# --- Time without writes ----------------------------------------------------------------------------------------------


def update_outages(
    evidence: Evidence, leadership: Leadership, verdict: WriteVerdict, *, is_elected: bool
) -> tuple[Outage, ...]:
    """Begin, extend or end an outage.

    `is_elected`: an election has just ended, so there was an outage, however short.
    """
    outages = _with_restarts(evidence, _after_blindness(evidence))
    is_down = verdict.writes is Writes.STOPPED or verdict.is_blocked_here or leadership.exists is False
    is_leaderless = is_elected or (
        is_down and not leadership.exists and any(map(evidence.has_no_leader, evidence.valid))
    )
    if outages and outages[-1].ended_ns is None:
        outages, outage = outages[:-1], outages[-1]
    elif is_down or is_elected:
        outage = _begin_outage(evidence, is_leaderless=is_leaderless)
    else:
        return outages
    outage = replace(outage, is_leaderless=outage.is_leaderless or is_leaderless)
    if is_down:
        statuses = filter(None, map(evidence.status, verdict.blocked or evidence.valid))
        lasted_ns = max(outage.lasted_ns, min((status.after_ns for status in statuses), default=0))
        if leadership.exists is False:
            lasted_ns = max(lasted_ns, _leaderless_until_ns(evidence))
        outage = replace(outage, lasted_ns=lasted_ns, is_proved=not verdict.is_blocked_here)
        if leadership.exists and outage.shortest_ns >= 2 * evidence.paced(_STOPPED_NS) and not outage.is_leaderless:
            outage = replace(outage, had_leader=True)
        outage = replace(outage, is_refused=outage.is_refused or verdict.is_refused)
        if leadership.leader and _has_backlog(evidence, leadership.leader):
            outage = replace(outage, is_unapplied=True)
    elif not _is_crawling(outage, evidence):
        outage = _end_outage(outage, evidence, leadership, verdict)
    return (*outages[1 - MAX_SPANS :], outage)


def _after_blindness(evidence: Evidence) -> tuple[Outage, ...]:
    """Return the outages, with the last one ended if writes were applied while the monitor saw no member."""
    state, outages = evidence.state, evidence.state.outages
    if outages and outages[-1].ended_ns is None and state.blind_spans:
        seen_ns = state.blind_spans[-1].until_ns or 0
        if outages[-1].began_ns[1] < seen_ns == state.writes.since_ns and not outages[-1].is_refused:
            return (*outages[:-1], replace(outages[-1], ended_ns=seen_ns))
    return outages


def _with_restarts(evidence: Evidence, outages: tuple[Outage, ...]) -> tuple[Outage, ...]:
    """Apply what restarts prove: that the missing members had no quorum, or that all were down while none responded."""
    state, last = evidence.state, next(reversed(outages), None)
    if not state.changes or (last is not None and last.ended_ns is None):
        return outages
    blind = next(reversed(state.blind_spans), None)
    if blind and blind.until_ns and (last is None or (last.ended_ns or 0) < blind.since_ns):
        starts = _starts_ns(evidence, blind.since_ns, blind.until_ns)
        if starts and evidence.lacks_quorum_without(len(starts)) and not has_slept(state, blind.since_ns):
            margin_ns = evidence.capabilities.status_period_ns + _JITTER_NS
            lasted_ns = min(blind.until_ns, *starts.values()) - NS  # an uptime has whole seconds
            return (*outages, Outage((blind.since_ns - margin_ns, blind.since_ns + margin_ns), lasted_ns))
    if last is not None and not last.is_proved and (starts := _starts_ns(evidence, last.began_ns[1], last.lasted_ns)):
        observed = {node for node in evidence.voters if evidence.is_running(node, last.began_ns[1])}
        if evidence.lacks_quorum_without(len(observed | starts.keys())):
            return (*outages[:-1], replace(last, is_proved=True))
    return outages


def _starts_ns(evidence: Evidence, since_ns: int, until_ns: int) -> dict[str, int]:
    """Return the start of each voter whose old process was last seen before a period, and that started at its end."""
    found = {}
    for change in evidence.state.changes:
        started = evidence.observers[change.node].report.started_ns if change.node in evidence.observers else None
        was_gone = change.kind == "restarted" and change.after_ns <= since_ns + evidence.paced(_BLOCKED_NS)
        if was_gone and started and max(since_ns, until_ns - _STARTUP_NS) <= started.value <= change.at_ns:
            found[change.node] = started.value
    return {node: at_ns for node, at_ns in found.items() if node in evidence.voters}


def _leaderless_until_ns(evidence: Evidence) -> int:
    """Return until when statuses show that too few members were left for a leader. Older ones do not matter."""
    stopped = {node for node, observer in evidence.observers.items() if is_reported_stopped(observer)} & evidence.voters
    statuses = filter(None, map(evidence.status, evidence.voters - stopped))
    times_ns = sorted((status.after_ns for status in statuses if status.has_leader is False), reverse=True)
    return next(
        (at_ns for count, at_ns in enumerate(times_ns, len(stopped) + 1) if evidence.lacks_quorum_without(count)), 0
    )


def _has_backlog(evidence: Evidence, node: str) -> bool:
    status = evidence.status(node)
    return status is not None and status.unapplied >= _MIN_BACKLOG


def _is_crawling(outage: Outage, evidence: Evidence) -> bool:
    """Return whether no member has applied more than the entry that blocked it, while many others still wait."""

    def crawls(node: str) -> bool:
        statuses = _statuses(evidence, node)
        before = [status.applied_index or 0 for status in statuses if status.after_ns <= outage.lasted_ns]
        return _has_backlog(evidence, node) and bool(before) and (statuses[-1].applied_index or 0) <= before[-1] + 1

    return outage.is_unapplied and all(map(crawls, evidence.valid))


def _has_missed_writes(evidence: Evidence, since_ns: int) -> bool:
    """Return whether writes were applied since then at an unknown time, such as while the monitor slept."""
    return evidence.state.writes.since_ns > since_ns


def _begin_outage(evidence: Evidence, *, is_leaderless: bool) -> Outage:
    """Return an outage that begins at the last proof that writes worked, or at the last write of a busy cluster."""
    state, now_ns = evidence.state, evidence.now_ns
    led_term = (state.leaderships[-1].term or 0) if state.leaderships else 0
    ended_ns = (state.outages[-1].ended_ns or 0) if state.outages else 0
    rises = [rise for rise in state.writes.rises if rise.term <= led_term]
    busy_gap_ns = evidence.paced(_BUSY_GAP_NS)
    if len(rises) > 3 and all(after.at_ns - before.at_ns <= busy_gap_ns for before, after in pairwise(rises[-4:])):
        # A majority still responds while writes are stalled, so that proves nothing then.
        worked_ns = state.writes.led_ns if is_leaderless else now_ns - 3 * evidence.paced(_BLOCKED_NS)
        is_last = rises[-1].at_ns >= ended_ns and not _has_missed_writes(evidence, rises[-1].at_ns)
        if worked_ns - rises[-1].at_ns <= evidence.paced(_BLOCKED_NS) and is_last:
            return Outage((rises[-1].after_ns, rises[-1].at_ns), rises[-1].at_ns)
    after_ns = max(rises[-1].after_ns if rises else 0, state.writes.led_ns if is_leaderless else 0)
    # A monitor that has just connected cannot know whether writes were stalled already.
    is_new = evidence.capabilities.reports_measurements and now_ns - state.writes.since_ns < evidence.paced(_WARM_UP_NS)
    is_begin_seen = bool(after_ns) and (bool(rises) or not is_new)
    return Outage((min(after_ns, now_ns) or now_ns, now_ns), now_ns, is_begin_seen=is_begin_seen)


def _end_outage(outage: Outage, evidence: Evidence, leadership: Leadership, verdict: WriteVerdict) -> Outage:
    rises = evidence.state.writes.rises
    was_busy = any((rise.after_ns, rise.at_ns) == outage.began_ns for rise in rises)
    # Not one in the poll that still showed the outage: a full database accepts deletions.
    after_ns = max(outage.lasted_ns + evidence.capabilities.status_period_ns // 4, outage.began_ns[1])
    rise = next((rise for rise in rises if rise.at_ns > after_ns), None)
    if rise is not None and leadership.exists:
        is_first = was_busy and not _has_missed_writes(evidence, outage.began_ns[1])
        lasted_ns = max(outage.lasted_ns, rise.after_ns if is_first else 0)
        return replace(outage, lasted_ns=lasted_ns, ended_ns=rise.at_ns if was_busy else evidence.now_ns)
    # The last status of a dead leader counts as valid again during each attempt to connect to it.
    own = evidence.valid.get(leadership.leader or "")
    is_outdated = own is not None and own.report.reported_ns < outage.began_ns[1] < evidence.now_ns
    can_lead = leadership.leader is not None and leadership.leader not in verdict.blocked and not is_outdated
    if verdict.writes is Writes.IDLE or (can_lead and outage.is_leaderless and not was_busy):
        return replace(outage, ended_ns=evidence.now_ns)
    return outage


def track_majority(history: WriteHistory, evidence: Evidence, leader: str | None) -> WriteHistory:
    """Remember until when the leader is proved to have had a majority."""
    status, contacts = evidence.status(leader or ""), evidence.contacts(leader or "")
    if status is None:
        return history
    contact_ns = [contacts[peer].contact_ns or 0 for peer in evidence.voters if peer in contacts]
    times_ns = sorted([status.after_ns, *contact_ns], reverse=True)
    led_ns = times_ns[evidence.quorum - 1] if len(times_ns) >= evidence.quorum else 0
    return replace(history, led_ns=led_ns) if led_ns > history.led_ns else history
