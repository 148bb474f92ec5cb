"""When were writes applied, and for how long were they not? This is the only place that measures an outage."""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.health.commits import BUSY_GAP_NS, is_busy, was_busy_at
from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.lateness import has_slept
from helios_desktop.core.cluster.health.leader import (
    ELECTION_NS,
    Leadership,
    is_steady_follower,
    stopped_voters,
)
from helios_desktop.core.cluster.health.signs import (
    BLOCKED_NS,
    JITTER_NS,
    MIN_BACKLOG,
    STOPPED_NS,
    WARM_UP_NS,
    has_waiting,
    statuses_of,
)
from helios_desktop.core.cluster.health.writes import KEPT_RISES, WriteVerdict
from helios_desktop.core.cluster.state import MAX_SPANS, ObserverState, Rise, WriteHistory
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import Sourced
from helios_desktop.core.model.timestamps import NS, EpochNs

_SLOWNESS_KEPT_NS: Final = 600 * NS  # our choice: many of the periods in which etcd measures its round trips
_MAX_UNSEEN_NS: Final = 60 * NS
"""If the writes before and after an election are further apart, they do not measure it. Our choice."""
_STARTUP_NS: Final = 15 * NS  # our choice: a new process opens its data and takes part in an election within this time
_RECONNECT_NS: Final = _STARTUP_NS + 30 * NS  # and the monitor waits at most this much between attempts


def track_progress(history: WriteHistory, observer: ObserverState) -> WriteHistory:
    """Record in the write history that a member's revision or commit index has reached a new maximum.

    Args:
        history: The cluster's write history so far.
        observer: The state of one server, to which its new status was already applied.

    Returns:
        An updated copy; `history` itself if the status does not exceed `history.highest`.
    """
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
    rises = history.rises
    # What a candidate reports was committed before its term.
    term = rises[-1].term if rises and status.has_leader is False else status.term or 0
    # That a member was behind does not show that the others wrote nothing.
    is_behind = (before.progress or 0) < history.highest.value
    after_ns = min(before.after_ns, history.highest.at_ns) if is_behind else before.after_ns
    rise = Rise(term, after_ns, status.at_ns, progress)
    is_same_poll = rises and rise.at_ns - rises[-1].at_ns < observer.capabilities.status_period_ns // 4
    if is_same_poll and rises[-1].term == rise.term:
        return replace(history, highest=highest)
    return replace(history, highest=highest, rises=(*rises[1 - KEPT_RISES :], rise))


def update_outages(
    evidence: Evidence, leadership: Leadership, verdict: WriteVerdict, *, is_elected: bool
) -> tuple[Outage, ...]:
    """Begin, extend or end an outage, and return the new `ClusterState.outages`.

    Args:
        evidence: The valid reports, and the state with the outages so far.
        leadership: The result of `find_leadership`.
        verdict: The result of `judge_writes`.
        is_elected: An election has just ended, so there was an outage, however short.
    """
    outages = _with_restarts(evidence, _after_blindness(evidence))
    is_local = verdict.name == "blocked_here" or verdict.is_probably_stopped
    is_down = verdict.writes is Writes.STOPPED or is_local or leadership.exists is False
    new_term = _find_election(evidence, leadership, is_elected=is_elected)
    is_leaderless = bool(new_term) or (
        is_down and not leadership.exists and any(map(evidence.has_no_leader, evidence.valid))
    )
    if outages and outages[-1].ended_ns is None:
        outages, outage = outages[:-1], outages[-1]
    elif verdict.is_probably_stopped and not new_term:
        outage = _after(outages, _begin_silence(evidence, verdict.silent_ns))
    elif is_down or new_term:
        outage = _after(outages, _begin_outage(evidence, new_term, is_leaderless=is_leaderless))
    else:
        return outages
    outage = replace(outage, is_leaderless=outage.is_leaderless or is_leaderless)
    is_undated = outage.is_leaderless and not outage.shortest_ns
    if is_down:
        statuses = filter(None, map(evidence.status, verdict.blocked or evidence.valid))
        lasted_ns = max(outage.lasted_ns, min((status.after_ns for status in statuses), default=0))
        if leadership.exists is False:
            lasted_ns = max(lasted_ns, _leaderless_until_ns(evidence))
        # What is proved now holds for the whole outage only if the members that were missing wrote nothing meanwhile.
        is_proved = not is_local and (outage.is_proved or _was_quiet(evidence, outage))
        is_probable = not is_proved and (outage.is_probable or verdict.is_probably_stopped)
        outage = replace(outage, lasted_ns=lasted_ns, is_proved=is_proved, is_probable=is_probable)
        if leadership.exists and outage.shortest_ns >= 2 * evidence.paced(STOPPED_NS) and not outage.is_leaderless:
            outage = replace(outage, had_leader=True)
        outage = replace(outage, is_refused=outage.is_refused or verdict.is_refused)
        if leadership.leader and _has_backlog(evidence, leadership.leader):
            outage = replace(outage, is_unapplied=True)
    elif not _is_crawling(outage, evidence):
        outage = _end_outage(outage, evidence, leadership, verdict)
    wrote_ns = max((rise.at_ns for rise in evidence.state.writes.rises), default=0)
    if is_undated and outage.ended_ns is None and wrote_ns > outage.began_ns[1]:
        # A write has turned up that does not end it. Only the time after that write can be certain.
        outage = replace(outage, began_ns=(outage.began_ns[0], wrote_ns), lasted_ns=max(outage.lasted_ns, wrote_ns))
    is_shown = verdict.writes is Writes.STOPPED or verdict.is_blocked_here or verdict.is_probably_stopped
    return (*outages[1 - MAX_SPANS :], replace(outage, may_be_over=outage.ended_ns is None and not is_shown))


def _after(outages: Sequence[Outage], outage: Outage) -> Outage:
    """Return a new outage so that it does not overlap the last one. Its longest duration stays the same."""
    ended_ns, (earliest_ns, latest_ns) = (outages[-1].ended_ns or 0) if outages else 0, outage.began_ns
    if earliest_ns >= ended_ns:
        return outage
    return replace(outage, began_ns=(ended_ns, max(ended_ns, latest_ns)), earlier_ns=ended_ns - earliest_ns)


def _find_election(evidence: Evidence, leadership: Leadership, *, is_elected: bool) -> int:
    """Return the term of an election that has ended, and is in no outage yet; 0 if there is none.

    Commits in a new term show one even if no member names its leader.
    """
    state, rises = evidence.state, evidence.state.writes.rises
    led_term = (state.leaderships[-1].term or 0) if state.leaderships else 0
    if is_elected:
        term = leadership.term or (state.term or 0) + 1
    elif leadership.leader is None and rises and max(rises[0].term, led_term) < rises[-1].term:
        term = rises[-1].term
    else:
        return 0
    before = [rise for rise in rises if rise.term < term]
    ended_ns = (state.outages[-1].ended_ns or 0) if state.outages else 0
    if len(before) < len(rises) and ended_ns >= rises[len(before)].at_ns:
        return 0
    if before and before[-1].at_ns < ended_ns >= state.now_ns - evidence.capabilities.status_period_ns:
        return 0  # it ended the outage that has just been measured
    is_measured = is_elected or max(ended_ns, rises[len(before)].at_ns - _MAX_UNSEEN_NS) <= before[-1].at_ns
    return term if is_measured else 0


def _is_last(evidence: Evidence, rise: Rise) -> bool:
    """Return whether a status shows that no write followed. A pushed role or a member that is behind does not."""
    gap_ns = _least_pause_ns(evidence)
    statuses = (
        status for status in map(evidence.status, evidence.valid) if status and (status.progress or 0) >= rise.progress
    )
    return any(status.at_ns >= rise.at_ns + (0 if status.has_leader is False else gap_ns) for status in statuses)


def _least_pause_ns(evidence: Evidence) -> int:
    """Return how long after the last write of a busy cluster a status must come to show a pause."""
    return min(BUSY_GAP_NS, evidence.capabilities.status_period_ns // 2)


def _after_blindness(evidence: Evidence) -> tuple[Outage, ...]:
    """Return the outages, with the last one ended if writes were applied while the monitor saw no member."""
    state, outages = evidence.state, evidence.state.outages
    if outages and outages[-1].ended_ns is None and state.blind_spans:
        seen_ns = state.blind_spans[-1].until_ns or 0
        if outages[-1].began_ns[1] < seen_ns == state.writes.since_ns and not outages[-1].is_refused:
            return (*outages[:-1], replace(outages[-1], ended_ns=seen_ns))
    return outages


def _with_restarts(evidence: Evidence, outages: tuple[Outage, ...]) -> tuple[Outage, ...]:
    """Apply what uptimes prove: while the downtimes of too many voters overlap, there is an outage.

    A voter that was seen to be unable to write counts as down too.
    """
    last = next(reversed(outages), None)
    if not evidence.state.changes or (last is not None and last.ended_ns is None):
        return outages
    downtimes = _downtimes(evidence)
    if last is not None and not (last.is_proved or last.is_probable):
        observed = (node for node in evidence.voters if evidence.is_running(node, last.began_ns[1]))
        downtimes |= dict.fromkeys(observed, Outage(last.began_ns, last.lasted_ns))
    down = _overlap(evidence, list(downtimes.values()))
    if down is None:
        return outages
    # What was seen at that time, or just afterwards, is the same outage.
    place = sum(outage.began_ns[0] < down.lasted_ns for outage in outages)
    place -= place > 0 and (outages[place - 1].ended_ns or 0) >= down.began_ns[1]
    earlier, seen = outages[:place], next(iter(outages[place:]), None)
    if seen is None or seen.began_ns[0] > down.lasted_ns + _STARTUP_NS:
        return (*earlier, _after(earlier, replace(down, ended_ns=seen and seen.began_ns[0])), *outages[place:])
    is_covered = seen.is_proved and seen.shortest_ns and seen.began_ns[1] <= down.began_ns[1]
    if is_covered or (not seen.is_proved and seen.lasted_ns > down.lasted_ns + _STARTUP_NS):
        return outages
    return (*earlier, _after(earlier, _proved_by(down, seen, evidence)), *outages[place + 1 :])


def _proved_by(down: Outage, seen: Outage, evidence: Evidence) -> Outage:
    """Return an outage that was seen, with what overlapping downtimes add to it."""
    # What was seen after the restarts counts too, unless the others can have written meanwhile.
    is_quiet = not (seen.is_probable or _has_missed_writes(evidence, seen.began_ns[1]))
    is_known = seen.shortest_ns and (seen.is_proved or is_quiet)
    is_earlier = down.began_ns[1] < seen.began_ns[1]
    earliest_ns = down.began_ns[0] if down.began_ns[1] < seen.began_ns[0] else seen.began_ns[0]
    return replace(
        seen,
        began_ns=(earliest_ns, down.began_ns[1]) if is_earlier else seen.began_ns,
        lasted_ns=max(seen.lasted_ns, down.lasted_ns) if is_known else down.lasted_ns,
        is_proved=True,
        is_probable=False,
        is_begin_seen=seen.is_begin_seen or is_earlier,
    )


def _downtimes(evidence: Evidence) -> dict[str, Outage]:
    """Return the last time without each voter that was restarted: from its last report until its new process began.

    The start must have ended the silence. Otherwise that had another cause, such as the monitor's own network or login.
    """
    found: dict[str, Outage] = {}
    state, margin_ns = evidence.state, evidence.capabilities.status_period_ns + JITTER_NS
    for change in (change for change in state.changes if change.kind == "restarted" and change.node in evidence.voters):
        started = evidence.observers[change.node].report.started_ns if change.node in evidence.observers else None
        if started is None or started.value > change.at_ns:
            continue
        until_ns = started.value - NS  # an uptime has whole seconds
        opened_ns = evidence.observers[change.node].connection.opened_ns or 0
        blind = (span for span in state.blind_spans[-20:] if span.since_ns <= change.after_ns + margin_ns)
        if has_slept(state, change.after_ns):
            # It is only known to have been down while an outage was seen.
            if state.outages and (seen := state.outages[-1]).lasted_ns > change.after_ns:
                found[change.node] = Outage(seen.began_ns, min(seen.lasted_ns, until_ns))
        elif opened_ns - started.value <= _RECONNECT_NS and all(
            span.is_refused or (span.until_ns and span.until_ns - started.value <= _STARTUP_NS) for span in blind
        ):
            found[change.node] = Outage((change.after_ns - margin_ns, change.after_ns + margin_ns), until_ns)
    return found


def _overlap(evidence: Evidence, downtimes: Sequence[Outage]) -> Outage | None:
    """Return the last time that is in too many of these downtimes for a quorum; None if there is none."""
    for until_ns in sorted((down.lasted_ns for down in downtimes), reverse=True):
        during = sorted(down.began_ns for down in downtimes if down.began_ns[1] < until_ns <= down.lasted_ns)
        deciding = (began for count, began in enumerate(during, 1) if evidence.lacks_quorum_without(count))
        if (began_ns := next(deciding, None)) is not None:
            # A member outlives its last report if only its gateway was down at first.
            rises = evidence.state.writes.rises
            wrote = any(began_ns[1] < rise.after_ns and rise.at_ns < until_ns for rise in rises)
            is_forgotten = len(rises) == KEPT_RISES and rises[0].at_ns >= until_ns
            return None if wrote or is_forgotten else Outage(began_ns, until_ns)
    return None


def _leaderless_until_ns(evidence: Evidence) -> int:
    """Return until when statuses show that too few members were left for a leader. Older ones do not matter."""
    stopped = stopped_voters(evidence)
    statuses = filter(None, map(evidence.status, evidence.voters - stopped))
    times_ns = sorted((status.after_ns for status in statuses if status.has_leader is False), reverse=True)
    return next(
        (at_ns for count, at_ns in enumerate(times_ns, len(stopped) + 1) if evidence.lacks_quorum_without(count)), 0
    )


def _has_backlog(evidence: Evidence, node: str) -> bool:
    status = evidence.status(node)
    return status is not None and status.unapplied >= MIN_BACKLOG


def _is_crawling(outage: Outage, evidence: Evidence) -> bool:
    """Return whether no member has applied more than the entry that blocked it, while many others still wait."""

    def crawls(node: str) -> bool:
        statuses = statuses_of(evidence, node)
        before = [status.applied_index or 0 for status in statuses if status.after_ns <= outage.lasted_ns]
        return _has_backlog(evidence, node) and bool(before) and (statuses[-1].applied_index or 0) <= before[-1] + 1

    return outage.is_unapplied and all(map(crawls, evidence.valid))


def _was_quiet(evidence: Evidence, outage: Outage) -> bool:
    """Return whether no write has turned up since an outage began, and enough members report to know of any."""
    history, since_ns = evidence.state.writes, outage.began_ns[1] + evidence.capabilities.status_period_ns
    is_known = outage.shortest_ns <= _STARTUP_NS or evidence.lacks_quorum_without(len(evidence.valid))
    return is_known and (history.highest is None or history.highest.at_ns <= since_ns)


def _has_missed_writes(evidence: Evidence, since_ns: int) -> bool:
    """Return whether writes were applied since then at an unknown time, such as while the monitor slept."""
    return evidence.state.writes.since_ns > since_ns


def _begin_outage(evidence: Evidence, new_term: int, *, is_leaderless: bool) -> Outage:
    """Return an outage that begins at the last proof that writes worked, or at the last write of a busy cluster."""
    state, now_ns = evidence.state, evidence.now_ns
    ends_ns = (*(outage.ended_ns for outage in state.outages[-1:]), *(span.until_ns for span in state.blind_spans[-1:]))
    watched_ns = max(filter(None, ends_ns), default=0)
    rises = [rise for rise in state.writes.rises if not 0 < new_term <= rise.term]
    after_ns = max(rises[-1].after_ns if rises else 0, state.writes.led_ns if is_leaderless else 0)
    after_ns = max([after_ns, *(outage.lasted_ns for outage in state.outages[-1:])])
    if is_busy(evidence, rises) and (new_term or _is_last(evidence, rises[-1])):
        # A majority still responds while writes are stalled, so that proves nothing then.
        worked_ns = state.writes.led_ns if is_leaderless else now_ns - 3 * evidence.paced(BLOCKED_NS)
        is_watched = rises[-1].at_ns >= watched_ns and not _has_missed_writes(evidence, rises[-1].at_ns)
        if worked_ns - rises[-1].at_ns <= evidence.paced(BLOCKED_NS) and is_watched:
            return Outage((min(after_ns, rises[-1].at_ns), rises[-1].at_ns), rises[-1].at_ns)
    # A monitor that has just connected cannot know whether writes were stalled already.
    is_new = evidence.capabilities.reports_measurements and now_ns - state.writes.since_ns < evidence.paced(WARM_UP_NS)
    # An election that is already over can have been at any time in which the monitor saw nothing.
    is_unseen = bool(new_term) and any((span.until_ns or 0) > after_ns for span in state.blind_spans[-1:])
    is_begin_seen = bool(after_ns) and (bool(rises) or not is_new) and not is_unseen
    return Outage((min(after_ns, now_ns) or now_ns, now_ns), now_ns, is_begin_seen=is_begin_seen)


def _begin_silence(evidence: Evidence, silent_ns: int) -> Outage:
    """Return an outage that begins when too many members were gone, or at the last write of a busy cluster."""
    history = evidence.state.writes
    earliest_ns, latest_ns = silent_ns - evidence.capabilities.status_period_ns, silent_ns
    if was_busy_at(evidence, silent_ns):
        earliest_ns, latest_ns = history.rises[-1].after_ns, history.rises[-1].at_ns
    return Outage((earliest_ns, latest_ns), latest_ns, is_begin_seen=history.since_ns < silent_ns)


def _end_outage(outage: Outage, evidence: Evidence, leadership: Leadership, verdict: WriteVerdict) -> Outage:
    rises = evidence.state.writes.rises
    was_busy = any(rise.at_ns == outage.began_ns[1] < evidence.now_ns for rise in rises)
    # Not one in the poll that still showed the outage: a full database accepts deletions.
    after_ns = max(outage.lasted_ns + evidence.capabilities.status_period_ns // 4, outage.began_ns[1])
    rise = next((rise for rise in rises if rise.at_ns > after_ns), None)
    if rise is not None and leadership.exists is not False:
        if was_busy and not _has_missed_writes(evidence, outage.began_ns[1]):
            paused_ns = rise.after_ns if outage.shortest_ns else _paused_until_ns(evidence, outage.began_ns[1], rise)
            outage = replace(outage, lasted_ns=max(outage.lasted_ns, paused_ns))
        is_found_late = evidence.now_ns - rise.at_ns > evidence.capabilities.status_period_ns
        return replace(outage, ended_ns=rise.at_ns if was_busy or is_found_late else evidence.now_ns)
    # The last status of a dead leader still counts as valid until an attempt to connect to it has failed.
    own = evidence.valid.get(leadership.leader or "")
    is_outdated = own is not None and own.report.reported_ns < outage.began_ns[1] < evidence.now_ns
    can_lead = leadership.leader is not None and leadership.leader not in verdict.blocked and not is_outdated
    can_lead = can_lead and not (outage.had_leader and has_waiting(evidence, leadership.leader or ""))
    has_committed = len(rises) > 1 and rises[0].term < rises[-1].term == evidence.state.term
    is_elected = can_lead or (has_committed and rises[-1].at_ns >= outage.began_ns[0] and not outage.shortest_ns)
    is_followed = outage.is_leaderless and any(
        is_steady_follower(observer, 3 * ELECTION_NS) and observer.report.role.at_ns > outage.began_ns[1]
        for observer in evidence.valid.values()
        if observer.report.role is not None
    )
    if verdict.writes is Writes.IDLE or is_followed or (is_elected and outage.is_leaderless and not was_busy):
        return replace(outage, ended_ns=evidence.now_ns)
    return outage


def _paused_until_ns(evidence: Evidence, since_ns: int, rise: Rise) -> int:
    """Return until when an election that was only found afterwards is proved to have held up writes; or 0.

    Clients can pause too. So a status without a new write counts only just before the new term, or if entries wait.
    """
    period_ns = evidence.capabilities.status_period_ns
    statuses = [status for node in evidence.valid for status in statuses_of(evidence, node) if status.at_ns > since_ns]
    elected_ns = min((status.at_ns for status in statuses if (status.term or 0) >= rise.term), default=since_ns)
    if elected_ns - since_ns > ELECTION_NS + period_ns or not _shows_pause_of_all(evidence, rise):
        return 0
    written = max((other.progress for other in evidence.state.writes.rises if other.at_ns < rise.at_ns), default=0)
    current = (status for status in statuses if (status.progress or 0) >= written)
    waiting = (status for status in current if status.at_ns < elected_ns or status.uncommitted)
    until_ns = min(rise.after_ns, max((status.after_ns for status in waiting), default=0))
    return until_ns if until_ns - since_ns >= _least_pause_ns(evidence) else 0


def _shows_pause_of_all(evidence: Evidence, rise: Rise) -> bool:
    """Return whether no member wrote before this rise. A minority that was cut off would have much to catch up on."""
    lost = {node for node, member in evidence.state.health.members.items() if member.is_lost}
    if evidence.lacks_quorum_without(len(evidence.voters & (lost | evidence.valid.keys()))):
        return True
    earlier = [other.progress for other in evidence.state.writes.rises if other.at_ns <= rise.at_ns]
    *usual, last = (after - before for before, after in pairwise(earlier))
    return last <= max(usual, default=0) + 1


def track_majority(history: WriteHistory, evidence: Evidence, leader: str | None) -> WriteHistory:
    """Return `history` with `led_ns` advanced to the leader's last proved contact with a majority.

    Args:
        history: The `ClusterState.writes` so far.
        evidence: The valid reports.
        leader: The leader's id. With None, or without a valid status of the leader, `history` is returned unchanged.
    """
    status, contacts = evidence.status(leader or ""), evidence.contacts(leader or "")
    if status is None:
        return history
    contact_ns = [contacts[peer].contact_ns or 0 for peer in evidence.voters if peer in contacts]
    if not (evidence.has_peer_reports or is_busy(evidence, history.rises)):
        # Commits are better evidence, because a follower names a lost leader until its election timeout.
        named = (evidence.status(peer) for peer in evidence.voters if evidence.leader_of(peer) == leader)
        contact_ns = [
            min(own.after_ns, status.after_ns) - evidence.capabilities.status_period_ns for own in named if own
        ]
    times_ns = sorted([status.after_ns, *contact_ns], reverse=True)
    led_ns = times_ns[evidence.quorum - 1] if len(times_ns) >= evidence.quorum else 0
    return replace(history, led_ns=led_ns) if led_ns > history.led_ns else history


def track_verdict(history: WriteHistory, verdict: WriteVerdict, now_ns: EpochNs) -> WriteHistory:
    """Return `history` with its period of slow writes extended to `now_ns` if `verdict` says that they are slow.

    The period is forgotten after ten minutes without slow writes.
    """
    if verdict.writes is Writes.SLOW:
        return replace(history, slowed_ns=history.slowed_ns or now_ns, slow_ns=now_ns)
    is_over = history.slow_ns and now_ns - history.slow_ns > _SLOWNESS_KEPT_NS
    return replace(history, slowed_ns=0, slow_ns=0) if is_over else history
