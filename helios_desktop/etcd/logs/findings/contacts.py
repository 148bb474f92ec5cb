"""Members that ran, but had no contact: frozen, partitioned, a broken link, or unreachable for no known reason. Pure.

A member that runs and is cut off campaigns again and again. One that was frozen shows that its timers stood still.
"""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import duration_text
from helios_desktop.core.model.sentences import names_text
from helios_desktop.core.model.times import RangeNs
from helios_desktop.etcd.logs.findings.elections import LeaderTransition, has_timed_out
from helios_desktop.etcd.logs.history import LoggedFault, LoggedOutage
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag, heartbeat_pause_ns
from helios_desktop.etcd.logs.timeline.leaders import (
    DELAY_NS,
    NO_RESPONSE,
    ClusterPast,
    FaultTimes,
    LoggedLeadership,
    error_of,
    in_series,
)
from helios_desktop.etcd.logs.timeline.members import FIRST_PROBE_NS, NEVER, PROBE_NS, MemberTimeline, Run, Stay
from helios_protocol.timestamps import NS

_HUNG_NS: Final = 4 * NS
STARTING_CAMPAIGNS: Final = 4
"""A member that starts can campaign a few times before its connections are up."""


def contact_faults(
    past: ClusterPast, transitions: list[LeaderTransition], outages: list[LoggedOutage], stops: list[LoggedFault]
) -> list[LoggedFault]:
    """Return the faults of members without contact.

    Args:
        past: The cluster's past, with the timeline of each member.
        transitions: The ends of the leaderships.
        outages: The outages, oldest first. A member that campaigns during an outage need not be cut off.
        stops: The faults that explain the times in which a member did not run.
    """
    faults = _freezes(past, transitions)
    proved_outages = [outage for outage in outages if outage.is_proved]
    freezes = FaultTimes(fault for fault in faults if fault.is_lost)
    for timeline in past.timelines.values():
        for gap in _gaps(timeline):
            if _is_in_outage(past, timeline, gap, proved_outages):
                continue
            fault = _cut_off(past, timeline, gap)
            if fault is not None and not freezes.overlap(timeline.log.name, gap.since_ns - NS, gap.since_ns):
                faults.append(fault)
    return [*faults, *_probe_faults(past, transitions, FaultTimes([*stops, *faults]))]


def leader_pauses(past: ClusterPast) -> list[LoggedFault]:
    """Return the times in which a leader sent no heartbeat for longer than an election timeout, in order."""
    faults = (fault for timeline in past.timelines.values() for fault in _late_leaders(past, timeline))
    return sorted(faults, key=lambda fault: fault.since_ns)


def _freezes(past: ClusterPast, transitions: list[LeaderTransition]) -> list[LoggedFault]:
    faults = leader_pauses(past)
    pauses = FaultTimes(faults)
    for transition in transitions:
        if transition.outage is None:
            continue
        began_ns = transition.outage.began_ns.latest
        for stay in transition.old.last_stays:
            log = past.timelines[stay.member].log
            timers = past.timers(stay.member)
            # By then a leader has stepped down, and after as long again its last followers have given it up.
            if stay.member == stay.leader:
                due_ns = began_ns + 2 * timers.longest_ns + DELAY_NS
            else:
                due_ns = began_ns + 4 * timers.longest_ns + NS
            woke_ns = log.next_written_ns(began_ns + NS)
            left = stay.left
            if left is None or woke_ns is None or not stay.since_ns < began_ns < due_ns < woke_ns <= left.at_ns:
                continue

            is_voter = stay.member in past.config(stay.member, began_ns).voters
            has_lost = any(entry.tag in {Tag.LOST, Tag.ELECTED} for entry in log.between(woke_ns, left.at_ns + NS))
            if is_voter and has_lost and not pauses.overlap(log.name, began_ns, woke_ns):
                text = f"{log.name} logged nothing, and noticed only afterwards that the cluster had lost its leader."
                others = [other.left for other in transition.old.last_stays if other.left and other is not stay]
                evidence = [left, *others[:1]]
                faults.append(_loss("frozen", log.name, (began_ns, woke_ns), text, evidence, is_probable=True))
    return faults


def _late_leaders(past: ClusterPast, timeline: MemberTimeline) -> Iterator[LoggedFault]:
    """Yield the pauses that a leader measured itself. It blames its disk, but a slow sync has its own line."""
    log = timeline.log
    timers = past.timers(timeline.log.member_id)
    until_ns = 0
    for entry in log.entries:
        if entry.tag is not Tag.LATE_HEARTBEAT or entry.at_ns - until_ns < NS:
            continue
        late_ns = heartbeat_pause_ns(entry)
        since_ns = entry.at_ns - late_ns
        if late_ns < timers.shortest_ns + DELAY_NS:
            continue

        stay = timeline.stay_at(since_ns + DELAY_NS)
        has_led = stay is None or (stay.leader == stay.member and stay.until_ns > entry.at_ns - NS)
        has_synced = any(line_entry.tag is Tag.SLOW_SYNC for line_entry in log.between(since_ns, entry.at_ns + NS))
        # Several syncs of less than a second each can take as long, and are not logged.
        is_probable = late_ns < 3 * NS
        earlier = log.between(since_ns - 5 * NS, since_ns + DELAY_NS)
        is_just_slow = is_probable and any(entry.tag is Tag.LATE_HEARTBEAT for entry in earlier)
        if not has_led or has_synced or is_just_slow or not log.covers(since_ns, entry.at_ns):
            continue

        until_ns = entry.at_ns
        pause = duration_text(late_ns)
        if (log.next_written_ns(since_ns + NS) or 0) >= entry.at_ns - NS:
            text = (
                f"{log.name} sent no heartbeat and logged nothing for {pause}. "
                "etcd blames the disk for any such delay, but it logged no slow fsync."
            )
            yield _loss("frozen", log.name, (since_ns, until_ns), text, evidence=[entry], is_probable=is_probable)
        elif late_ns >= _HUNG_NS:
            text = (
                f"{log.name} was running, but sent no heartbeat for {pause}. It does that while it waits for its disk."
            )
            yield LoggedFault(
                cause="disk_hangs",
                members=(log.name,),
                since_ns=since_ns,
                until_ns=until_ns,
                text=text,
                lines=(entry.line,),
                is_probable=True,
            )


def _loss(
    cause: str, name: str, span: RangeNs, text: str, evidence: Sequence[LineEntry], *, is_probable: bool
) -> LoggedFault:
    until_ns = None if span[1] == NEVER else max(span)
    lines = tuple(entry.line for entry in evidence)
    return LoggedFault(cause, (name,), span[0], until_ns, text, lines, is_lost=True, is_probable=is_probable)


@dataclass(frozen=True, slots=True)
class _Gap:
    """A time in which a process had no leader."""

    run: Run
    before: Stay | None
    after: Stay | None
    since_ns: int
    until_ns: int


def _gaps(timeline: MemberTimeline) -> Iterator[_Gap]:
    stays: dict[Run, list[Stay]] = defaultdict(list)
    for stay in timeline.stays:
        stays[stay.run].append(stay)

    for run in timeline.runs:
        for before, after in zip([None, *stays[run]], [*stays[run], None], strict=True):
            since_ns = (run.raft_start or run.first).at_ns if before is None else before.until_ns
            if after:
                until_ns = after.since_ns
            elif run.end:
                until_ns = run.end.at_ns
            else:
                until_ns = run.last_ns
            if until_ns - since_ns >= NS // 2:
                yield _Gap(run, before, after, since_ns, until_ns)


def _is_in_outage(past: ClusterPast, timeline: MemberTimeline, gap: _Gap, outages: list[LoggedOutage]) -> bool:
    """Return whether no member had a leader during the gap. One that is frozen still seems to have it."""
    index = bisect_right(outages, gap.since_ns, key=lambda outage: outage.began_ns.earliest)
    if index == 0:
        return False

    outage = outages[index - 1]
    due_ns = gap.until_ns - past.timers(timeline.log.member_id).shortest_ns
    return outage.ended_ns is None or outage.ended_ns.latest >= due_ns


def _leader_meanwhile(past: ClusterPast, member: str, gap: _Gap) -> Stay | None:
    """Return a stay which proves that the cluster had a leader during the gap."""
    timers = past.timers(member)
    before = gap.before
    after = gap.after
    if gap.until_ns - gap.since_ns < timers.shortest_ns:
        return None

    if after is not None:
        leadership = past.leadership_of(after)
        if leadership.since_ns < gap.until_ns - timers.shortest_ns and _has_worked(past, member, leadership, gap):
            return leadership.stays[0]

    # A leader that has lost its quorum, and its followers, take a while to notice that.
    at_ns = gap.since_ns + 4 * timers.longest_ns + NS
    for other, timeline in past.timelines.items():
        stay = timeline.stay_at(min(at_ns, gap.until_ns - timers.shortest_ns))
        if other == member or stay is None or stay.leader == member:
            continue

        is_newer = before is not None and stay.term > before.term and stay.since_ns >= before.since_ns
        due_ns = stay.since_ns + timers.shortest_ns if is_newer else at_ns
        if due_ns > min(stay.until_ns, gap.until_ns):
            continue
        is_lasting = stay.until_ns > due_ns + PROBE_NS // 2
        if is_newer or (is_lasting and _has_worked(past, member, past.leadership_of(stay), gap)):
            return stay
    return None


def _has_worked(past: ClusterPast, member: str, leadership: LoggedLeadership, gap: _Gap) -> bool:
    """Return whether more than its term speaks for a leader during the gap. One that is frozen keeps its term, too."""
    since_ns = gap.since_ns
    until_ns = gap.until_ns - NS
    is_brief = until_ns - since_ns < FIRST_PROBE_NS  # the others need not have logged anything
    breaks = past.timelines[member].breaks
    lost_peers = {pause.peer for pause in breaks if pause.since_ns < since_ns < pause.until_ns}

    middle_ns = (since_ns + until_ns) // 2
    for stay in leadership.stays:
        if stay.member != member and stay.since_ns < since_ns and stay.until_ns > middle_ns:
            written_ns = past.timelines[stay.member].log.next_written_ns(since_ns) or NEVER
            has_logged = written_ns < min(until_ns, stay.until_ns)
            is_connected_follower = stay.member != stay.leader and stay.member not in lost_peers
            if has_logged or (is_brief and is_connected_follower):
                return True

    is_new = leadership.since_ns > since_ns - 4 * past.timers(member).longest_ns and gap.before not in leadership.stays
    return is_new or _misses_majority(past, member, gap)


def _misses_majority(past: ClusterPast, member: str, gap: _Gap) -> bool:
    entries = past.timelines[member].log.between(gap.since_ns, gap.until_ns)
    silent_peers = {entry.peer for entry in entries if entry.peer and NO_RESPONSE.search(error_of(entry))}
    return len(silent_peers) >= past.blocking(member, gap.since_ns)


def _cut_off(past: ClusterPast, timeline: MemberTimeline, gap: _Gap) -> LoggedFault | None:
    """Return the fault of a member that campaigned in vain during the gap; None if the logs show none."""
    member = timeline.log.member_id
    name = timeline.log.name
    timers = past.timers(member)
    campaigns = timeline.campaigns(gap.since_ns, gap.until_ns)
    timeout = gap.before.left if gap.before and has_timed_out(gap.before) else None
    if timeout is None and sum(entry.line.count for entry in campaigns) < STARTING_CAMPAIGNS:
        return None

    evidence = campaigns if timeout is None else [timeout, *campaigns]
    # Only the campaigns show that it had no leader. The line with which it found one can be missing.
    until_ns = min(gap.until_ns, evidence[-1].line.last_ns + 2 * timers.longest_ns + NS)
    gap = _Gap(gap.run, gap.before, gap.after, evidence[0].at_ns, until_ns)
    peer_view = _leader_meanwhile(past, member, gap)
    is_same_term = gap.before is not None and gap.after is not None and gap.before.term == gap.after.term
    if peer_view is None and is_same_term and len(evidence) > 2:
        text = f"{name} has no contact with the leader. The logs do not show whether the other members have."
        return LoggedFault(
            cause="no_quorum_logged",
            members=(),
            since_ns=gap.since_ns,
            until_ns=until_ns,
            text=text,
            lines=(evidence[0].line,),
        )
    if peer_view is None or member not in past.config(peer_view.member, until_ns).voters:
        return None

    since_ns = timers.contact_ended(gap.since_ns).latest if timeout else gap.since_ns
    if peer_view.since_ns > gap.since_ns + 4 * timers.longest_ns:  # until then, no member had a leader
        since_ns = peer_view.since_ns
    elif gap.before is not None and gap.before.leader == member:
        since_ns = min(since_ns, timers.contact_ended(peer_view.since_ns).latest)
    if not (gap.after or gap.run.end) and until_ns >= past.end_ns - 2 * timers.longest_ns:
        until_ns = NEVER

    leader = past.name(peer_view.leader)
    first_ns = max(gap.since_ns, peer_view.since_ns)
    arrivals = _arrivals(past, member, first_ns, gap.until_ns)
    # A later request can have waited in a buffer, and shows that the partition is over.
    prompt_ns = min(first_ns + 2 * timers.longest_ns + DELAY_NS, (first_ns + gap.until_ns) // 2)
    reached = {entry.own: entry for entry in arrivals if entry.at_ns <= prompt_ns}
    if peer_view.leader in reached:
        text = f"The messages of {name} reach the leader {leader}, but those of the leader do not reach {name}."
        cause = "partitioned"
        is_probable = True
    elif reached:
        text = f"{name} reaches {past.name(min(reached))}, but has no contact with the leader {leader}."
        cause = "broken_link"
        is_probable = gap.until_ns - since_ns < PROBE_NS
    else:
        text = f"{name} keeps starting elections and gets no majority, while {leader} leads the others."
        cause = "partitioned"
        is_probable = not _misses_majority(past, member, gap)
        until_ns = min([until_ns, *(entry.at_ns for entry in arrivals)])

    first_and_last = [evidence[0], evidence[-1]] if len(evidence) > 1 else evidence
    evidence = [*reached.values(), *first_and_last, peer_view.first]
    return _loss(cause, name, (since_ns, until_ns), text, evidence, is_probable=is_probable)


def _arrivals(past: ClusterPast, member: str, since_ns: int, until_ns: int) -> list[LineEntry]:
    """Return the member's requests for a vote that others refused, who then kept their leader for a while."""
    kept_ns = 2 * past.timers(member).shortest_ns
    arrivals = []
    for timeline in past.timelines.values():
        for entry in timeline.log.between(since_ns - DELAY_NS, until_ns):
            if entry.tag is Tag.REFUSED and entry.peer == member:
                stay = timeline.stay_at(entry.at_ns)
                if stay is not None and stay.until_ns >= entry.at_ns + kept_ns:
                    arrivals.append(entry)
    return arrivals


def _probe_faults(past: ClusterPast, transitions: list[LeaderTransition], losses: FaultTimes) -> Iterator[LoggedFault]:
    """Yield what the failed probes show, as far as no other fault explains them."""
    probes: dict[str, list[tuple[str, LineEntry]]] = defaultdict(list)
    for observer, timeline in past.timelines.items():
        for entry in timeline.probes:
            names = (past.name(observer), past.name(entry.peer))
            is_explained = any(losses.overlap(name, entry.at_ns - PROBE_NS, entry.at_ns) for name in names)
            is_member = entry.peer in past.config(observer, entry.at_ns).members
            if timeline.has_joined(entry.at_ns) and is_member and not is_explained:
                probes[entry.peer].append((observer, entry))

    falls: dict[str, list[int]] = defaultdict(list)
    for transition in transitions:
        if transition.outage is not None and transition.outage.is_proved:
            falls[transition.old.leader].append(transition.outage.began_ns.latest)

    links: dict[tuple[str, ...], list[LoggedFault]] = defaultdict(list)
    for peer, peer_probes in sorted(probes.items()):
        peer_probes.sort(key=lambda probe: probe[1].at_ns)
        for series in in_series(
            peer_probes, lambda earlier, other: other[1].line.first_ns - earlier[1].line.last_ns <= PROBE_NS
        ):
            fault = _unanswered(past, peer, series, falls[peer])
            if fault is not None and fault.cause == "broken_link":
                links[fault.members].append(fault)
            elif fault is not None:
                yield fault

    for faults in links.values():
        yield from _joined_links(faults)


def _unanswered(
    past: ClusterPast, peer: str, series: Sequence[tuple[str, LineEntry]], falls: list[int]
) -> LoggedFault | None:
    """Return what a series of failed probes shows. `falls` are the times at which the peer's leaderships ended."""
    observer, first = series[0]
    _, last = series[-1]
    since_ns = first.at_ns
    last_ns = last.line.last_ns
    name = past.name(peer)
    if last_ns - since_ns < 4 * NS or past.is_awaited(peer, since_ns):
        return None

    observers = sorted({member for member, _entry in series})
    # A member that is cut off itself gets no response either.
    if not any(_has_leader(past.timelines[member], since_ns) for member in observers):
        return None

    until_ns = past.next_sign_of_life(peer, last_ns) or NEVER
    if past.end_ns > last_ns + PROBE_NS:
        until_ns = min(until_ns, last_ns)
    span = (since_ns, until_ns)
    evidence = [first, last]
    text = f"{names_text([*map(past.name, observers)])} cannot reach {name}."

    if timeline := past.timelines.get(peer):
        woke_ns = timeline.log.next_written_ns(since_ns) or NEVER
        near_end_ns = last_ns - PROBE_NS // 2
        if len(observers) == 1 and woke_ns < near_end_ns and _has_leader(timeline, since_ns):
            fault = _loss("broken_link", name, span, f"{text} Both are running.", evidence, is_probable=True)
            both_ends = tuple(sorted({name, past.name(observer)}))
            return replace(fault, members=both_ends, is_lost=False, is_begin_seen=False)
        written_ns = timeline.log.last_written_ns(since_ns)
        if written_ns and near_end_ns < woke_ns < NEVER:
            silence = duration_text(woke_ns - written_ns)
            text += f" Its log has no line for {silence}: it was frozen, or lines are missing."
    fault = _loss("unreachable", name, span, text, evidence, is_probable=len(observers) == 1)

    # Probes report late. If the peer lost its leadership shortly before and was not seen since, the fault began then.
    index = bisect_right(falls, since_ns)
    if index and since_ns - falls[index - 1] < FIRST_PROBE_NS:
        fell_ns = falls[index - 1]
        if (past.next_sign_of_life(peer, fell_ns) or NEVER) > since_ns:
            return replace(fault, since_ns=fell_ns, is_probable=False)
    return replace(fault, is_begin_seen=False)


def _has_leader(timeline: MemberTimeline, at_ns: int) -> bool:
    """Return whether the member did not campaign around that time, although its log would show that."""
    stay = timeline.stay_at(at_ns)
    since_ns = max(at_ns - PROBE_NS, stay.since_ns + 1 if stay else 0)
    return timeline.watches(at_ns, at_ns + 4 * NS) and not timeline.campaigns(since_ns, at_ns + 4 * NS)


def _joined_links(faults: list[LoggedFault]) -> Iterator[LoggedFault]:
    """Yield one fault for what both ends of a link have logged. That leaves no doubt."""
    faults.sort(key=lambda fault: fault.since_ns)
    for series in in_series(faults, lambda fault, other: other.since_ns <= (fault.until_ns or NEVER)):
        until_ns = max(fault.until_ns or NEVER for fault in series)
        lines = tuple(fault.lines[0] for fault in series[:3])
        is_probable = len({fault.text for fault in series}) == 1
        yield replace(series[0], until_ns=None if until_ns == NEVER else until_ns, lines=lines, is_probable=is_probable)
