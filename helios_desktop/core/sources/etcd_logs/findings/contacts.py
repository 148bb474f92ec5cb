"""Members that ran, but had no contact: frozen, partitioned, a broken link, or unreachable for no known reason. Pure.

A member that runs and is cut off campaigns again and again. One that is frozen logs nothing, although it should.
"""

import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import duration_text
from helios_desktop.core.model.sentences import names_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd_logs.findings.elections import Succession
from helios_desktop.core.sources.etcd_logs.history import LoggedFault, LoggedOutage
from helios_desktop.core.sources.etcd_logs.timeline.entries import LineEntry, Says, heartbeat_pause_ns
from helios_desktop.core.sources.etcd_logs.timeline.leaders import (
    DELAY_NS,
    ClusterPast,
    FaultTimes,
    error_of,
    in_series,
)
from helios_desktop.core.sources.etcd_logs.timeline.members import FIRST_PROBE_NS, NEVER, PROBE_NS, Run, Stay, Timeline

_NO_RESPONSE: Final = re.compile("timeout|deadline exceeded|no route to host|is unreachable|host is down")
_CAMPAIGNS: Final = frozenset({Says.PRE_CANDIDATE, Says.CANDIDATE})
_HUNG_NS: Final = 4 * NS
STARTING_CAMPAIGNS: Final = 4
"""A member that starts can campaign a few times before its connections are up."""


def contact_faults(
    past: ClusterPast, successions: list[Succession], outages: list[LoggedOutage], stops: list[LoggedFault]
) -> list[LoggedFault]:
    """Return the faults of members without contact.

    outages: in the order of time. A member that campaigns in one of them need not be cut off
    stops:   explain the times in which a member did not run
    """
    faults = _freezes(past, successions)
    proved = [outage for outage in outages if outage.is_proved]
    frozen = FaultTimes(fault for fault in faults if fault.is_lost)
    for timeline in past.timelines.values():
        for gap in _gaps(timeline):
            fault = None if _is_in_outage(past, timeline, gap, proved) else _cut_off(past, timeline, gap)
            if fault is not None and not frozen.overlap(timeline.log.name, gap.since_ns - NS, gap.since_ns):
                faults.append(fault)
    return [*faults, *_probe_faults(past, successions, FaultTimes([*stops, *faults]))]


def leader_pauses(past: ClusterPast) -> list[LoggedFault]:
    """Return the times in which a leader sent no heartbeat for longer than an election timeout, in order."""
    faults = (fault for timeline in past.timelines.values() for fault in _late_leaders(past, timeline))
    return sorted(faults, key=lambda fault: fault.since_ns)


def _freezes(past: ClusterPast, successions: list[Succession]) -> list[LoggedFault]:
    faults = leader_pauses(past)
    known = FaultTimes(faults)
    for succession in successions:
        if succession.outage is None:
            continue
        began_ns = succession.outage.began_ns[1]
        for stay in succession.old.last_stays:
            log, timers = past.timelines[stay.member].log, past.timers(stay.member)
            # By then a leader has stepped down, and after as long again its last followers have given it up.
            is_leader = stay.member == stay.leader
            due_ns = began_ns + (2 * timers.longest_ns + DELAY_NS if is_leader else 4 * timers.longest_ns + NS)
            woke_ns = log.next_written_ns(began_ns + NS)
            is_silent = woke_ns is not None and due_ns < woke_ns <= stay.until_ns and stay.since_ns < began_ns
            is_voter = stay.member in past.config(stay.member, began_ns).voters
            if woke_ns and is_silent and is_voter and not known.overlap(log.name, began_ns, woke_ns):
                text = f"{log.name} logged nothing while it had no contact, and then continued without a restart."
                others = [other.left for other in succession.old.last_stays if other.left and other is not stay]
                evidence = [*filter(None, [stay.left]), *others[:1]] or [stay.first]
                faults.append(_loss("frozen", log.name, (began_ns, woke_ns), text, evidence, is_probable=True))
    return faults


def _late_leaders(past: ClusterPast, timeline: Timeline) -> Iterator[LoggedFault]:
    """Yield the pauses that a leader measured itself. It blames its disk, but a slow sync has its own line."""
    log, timers, until_ns = timeline.log, past.timers(timeline.log.member_id), 0
    for entry in log.entries:
        if entry.says is not Says.LATE_HEARTBEAT or entry.at_ns - until_ns < NS:
            continue
        late_ns = heartbeat_pause_ns(entry)
        since_ns = entry.at_ns - late_ns
        if late_ns < timers.shortest_ns + DELAY_NS:
            continue
        stay = timeline.stay_at(since_ns + DELAY_NS)
        has_led = stay is None or (stay.leader == stay.member and stay.until_ns > entry.at_ns - NS)
        has_synced = any(line_entry.says is Says.SLOW_SYNC for line_entry in log.between(since_ns, entry.at_ns + NS))
        # Several syncs of less than a second each can take as long, and are not logged.
        is_probable = late_ns < 3 * NS
        earlier = log.between(since_ns - 5 * NS, since_ns + DELAY_NS)
        is_just_slow = is_probable and any(entry.says is Says.LATE_HEARTBEAT for entry in earlier)
        if not has_led or has_synced or is_just_slow or not log.covers(since_ns, entry.at_ns):
            continue
        until_ns, pause = entry.at_ns, duration_text(late_ns)
        if (log.next_written_ns(since_ns + NS) or 0) >= entry.at_ns - NS:
            text = (
                f"{log.name} sent no heartbeat and logged nothing for {pause}. "
                "etcd blames the disk for any such delay, but it logged no slow fsync."
            )
            yield _loss("frozen", log.name, (since_ns, until_ns), text, [entry], is_probable=is_probable)
        elif late_ns >= _HUNG_NS:
            text = (
                f"{log.name} was running, but sent no heartbeat for {pause}. It does that while it waits for its disk."
            )
            yield LoggedFault("disk_hangs", (log.name,), since_ns, until_ns, text, (entry.line,), is_probable=True)


def _loss(
    cause: str, name: str, span: tuple[int, int], text: str, evidence: Sequence[LineEntry], *, is_probable: bool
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


def _gaps(timeline: Timeline) -> Iterator[_Gap]:
    stays: dict[Run, list[Stay]] = defaultdict(list)
    for stay in timeline.stays:
        stays[stay.run].append(stay)
    for run in timeline.runs:
        for before, after in zip([None, *stays[run]], [*stays[run], None], strict=True):
            since_ns = (run.raft_start or run.first).at_ns if before is None else before.until_ns
            until_ns = after.since_ns if after else run.end.at_ns if run.end else run.last_ns
            if until_ns - since_ns >= NS // 2:
                yield _Gap(run, before, after, since_ns, until_ns)


def _is_in_outage(past: ClusterPast, timeline: Timeline, gap: _Gap, outages: list[LoggedOutage]) -> bool:
    """Return whether no member had a leader during the gap. One that is frozen still seems to have it."""
    index = bisect_right(outages, gap.since_ns, key=lambda outage: outage.began_ns[0])
    due_ns = gap.until_ns - past.timers(timeline.log.member_id).shortest_ns
    return any(outage.ended_ns is None or outage.ended_ns[1] >= due_ns for outage in outages[max(0, index - 1) : index])


def _leader_meanwhile(past: ClusterPast, member: str, gap: _Gap) -> Stay | None:
    """Return a stay which proves that the cluster had a leader during the gap."""
    timers, before, after = past.timers(member), gap.before, gap.after
    if gap.until_ns - gap.since_ns < timers.shortest_ns:
        return None
    if after is not None:
        reign = past.reign_of(after)
        if reign.since_ns < gap.until_ns - timers.shortest_ns:
            return reign.stays[0]
    # A leader that has lost its quorum, and its followers, take a while to notice that.
    at_ns = gap.since_ns + 4 * timers.longest_ns + NS
    for other, timeline in past.timelines.items():
        stay = timeline.stay_at(min(at_ns, gap.until_ns - timers.shortest_ns))
        if other != member and stay is not None and stay.leader != member:
            is_newer = before is not None and stay.term > before.term and stay.since_ns >= before.since_ns
            due_ns = stay.since_ns + timers.shortest_ns if is_newer else at_ns
            if due_ns <= min(stay.until_ns, gap.until_ns) and (is_newer or stay.until_ns > due_ns + PROBE_NS // 2):
                return stay
    return None


def _cut_off(past: ClusterPast, timeline: Timeline, gap: _Gap) -> LoggedFault | None:
    log, member = timeline.log, timeline.log.member_id
    timers = past.timers(member)
    led = _leader_meanwhile(past, member, gap)
    if led is None or member not in past.config(led.member, gap.until_ns).voters:
        return None
    entries = list(log.between(gap.since_ns, gap.until_ns))
    campaigns = [entry for entry in entries if entry.says in _CAMPAIGNS]
    left = gap.before.left if gap.before else None
    has_timed_out = left is not None and left.says in {*_CAMPAIGNS, Says.STEPPED_DOWN}
    if not has_timed_out and sum(entry.line.count for entry in campaigns) < STARTING_CAMPAIGNS:
        return None
    since_ns = timers.contact_ended(gap.since_ns)[1] if has_timed_out else gap.since_ns
    if led.since_ns > gap.since_ns + 4 * timers.longest_ns:  # until then, no member had a leader
        since_ns = led.since_ns
    elif gap.before is not None and gap.before.leader == member:
        since_ns = min(since_ns, timers.contact_ended(led.since_ns)[1])
    is_over = gap.after is not None or gap.run is not timeline.runs[-1] or gap.run.end is not None
    span = (since_ns, gap.until_ns if is_over else NEVER)
    evidence = [*filter(None, [left]), *campaigns[-1:], led.first]
    name, leader = log.name, past.name(led.leader)
    reached = _reached_by(past, member, max(gap.since_ns, led.since_ns), gap.until_ns)
    if led.leader in reached:
        text = f"The messages of {name} reach the leader {leader}, but those of the leader do not reach {name}."
        return _loss("partitioned", name, span, text, [reached[led.leader], *evidence], is_probable=True)
    if reached:
        peer, entry = next(iter(reached.items()))
        text = f"{name} reaches {past.name(peer)}, but has no contact with the leader {leader}."
        is_probable = gap.until_ns - since_ns < PROBE_NS
        return _loss("broken_link", name, span, text, [entry, *evidence], is_probable=is_probable)
    failed = {
        entry.peer for entry in entries if entry.says is Says.PROBE_FAILED and _NO_RESPONSE.search(error_of(entry))
    }
    if failed == {led.leader} and gap.until_ns - gap.since_ns > FIRST_PROBE_NS:
        text = f"{name} has no contact with the leader {leader}, and logs no such errors for its other peers."
        return _loss("broken_link", name, span, text, evidence, is_probable=True)
    text = f"{name} keeps starting elections and gets no majority, while {leader} leads the others."
    is_probable = len(failed) < past.blocking(member, gap.since_ns)
    return _loss("partitioned", name, span, text, evidence, is_probable=is_probable)


def _reached_by(past: ClusterPast, member: str, since_ns: int, until_ns: int) -> dict[str, LineEntry]:
    """Return the members with a leader that got a request for a vote. Later ones may have waited in a buffer."""
    until_ns = min(since_ns + 6 * past.timers(member).longest_ns, (since_ns + until_ns) // 2)
    reached = {}
    for other, timeline in past.timelines.items():
        for entry in timeline.log.between(since_ns - DELAY_NS, until_ns):
            stay = timeline.stay_at(entry.at_ns)
            is_led = stay is not None and stay.until_ns >= until_ns
            if entry.says is Says.REFUSED and entry.peer == member and is_led:
                reached[other] = entry
    return reached


def _probe_faults(past: ClusterPast, successions: list[Succession], lost: FaultTimes) -> Iterator[LoggedFault]:
    """Yield what the probes without a response show, as far as no other fault explains them."""
    probes: dict[str, list[tuple[str, LineEntry]]] = defaultdict(list)
    for observer, timeline in past.timelines.items():
        for entry in timeline.probes:
            names = (past.name(observer), past.name(entry.peer))
            is_explained = any(lost.overlap(name, entry.at_ns - PROBE_NS, entry.at_ns) for name in names)
            is_member = entry.peer in past.config(observer, entry.at_ns).members
            if _NO_RESPONSE.search(error_of(entry)) and is_member and not is_explained:
                probes[entry.peer].append((observer, entry))
    falls: dict[str, list[int]] = defaultdict(list)
    for succession in successions:
        if succession.outage is not None and succession.outage.is_proved:
            falls[succession.old.leader].append(succession.outage.began_ns[1])
    links: dict[tuple[str, ...], list[LoggedFault]] = defaultdict(list)
    for peer, own in sorted(probes.items()):
        own.sort(key=lambda probe: probe[1].at_ns)
        for series in in_series(
            own, lambda earlier, other: other[1].line.first_ns - earlier[1].line.last_ns <= PROBE_NS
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
    (observer, first), last = series[0], series[-1][1]
    since_ns, last_ns, name = first.at_ns, last.line.last_ns, past.name(peer)
    if last_ns - since_ns < 4 * NS or past.is_awaited(peer, since_ns):
        return None
    observers = sorted({member for member, _entry in series})
    is_watched = any(_runs(past.timelines[member], last_ns, last_ns + PROBE_NS) for member in observers)
    until_ns = min(past.next_sign_of_life(peer, last_ns) or NEVER, last_ns + PROBE_NS // 2 if is_watched else NEVER)
    span, evidence = (since_ns, until_ns), [first, last]
    own = past.timelines.get(peer)
    is_running = own is not None and _runs(own, since_ns, last_ns - PROBE_NS // 2)
    woke_ns = (own and own.log.next_written_ns(since_ns - PROBE_NS)) or 0
    if own is not None and is_running and woke_ns > max(since_ns, last_ns - PROBE_NS // 2):
        text = f"{name} did not respond to its peers and logged nothing, and then continued without a restart."
        if silent_ns := own.log.last_written_ns(since_ns):
            text += f" By the gap in its log, this lasted {duration_text(woke_ns - silent_ns)} at most."
        return _noticed_late(
            _loss("frozen", name, (since_ns, min(woke_ns, until_ns)), text, evidence, is_probable=True)
        )
    content = [member for member in past.timelines if member not in {peer, *observers}]
    is_reached = any(_runs(past.timelines[member], since_ns, since_ns + FIRST_PROBE_NS) for member in content)
    if is_running or (is_reached and len(observers) == 1):
        names = tuple(sorted({name, *map(past.name, observers)}))
        text = f"{past.name(observer)} gets no response from {name}, although both are running."
        fault = _loss("broken_link", name, span, text, evidence, is_probable=True)
        return _noticed_late(replace(fault, members=names, is_lost=False))
    stays = [past.timelines[member].stay_at(entry.at_ns) for member, entry in series]
    led = [stay for stay, (_one, entry) in zip(stays, series, strict=True) if stay and stay.until_ns >= entry.at_ns]
    if not led or any(stay.leader == peer for stay in led):
        return None  # it can be the observer that is cut off, or just this link
    is_probable = len(observers) == 1 and not any(stay.leader == stay.member for stay in led)
    text = f"{name} does not respond to {names_text([*map(past.name, observers)])}. No log from it shows why."
    fault = _loss("unreachable", name, span, text, evidence, is_probable=is_probable)
    index = bisect_right(falls, since_ns)
    if index and since_ns - falls[index - 1] < FIRST_PROBE_NS:
        fell_ns = falls[index - 1]
        if (past.next_sign_of_life(peer, fell_ns) or NEVER) > since_ns:
            return replace(fault, since_ns=fell_ns, is_probable=False)
    return _noticed_late(fault)


def _noticed_late(fault: LoggedFault) -> LoggedFault:
    return replace(fault, is_begin_seen=False)


def _runs(timeline: Timeline, since_ns: int, until_ns: int) -> bool:
    """Return whether one process of the member is known to have existed for all of that time."""
    run = timeline.run_at(since_ns)
    return run is not None and run.last_ns >= max(since_ns, until_ns)


def _joined_links(faults: list[LoggedFault]) -> Iterator[LoggedFault]:
    """Yield one fault for what both ends of a link have logged. That leaves no doubt."""
    faults.sort(key=lambda fault: fault.since_ns)
    for series in in_series(faults, lambda fault, other: other.since_ns <= (fault.until_ns or NEVER)):
        until_ns = max(fault.until_ns or NEVER for fault in series)
        lines = tuple(fault.lines[0] for fault in series[:3])
        is_probable = len({fault.text for fault in series}) == 1
        yield replace(series[0], until_ns=None if until_ns == NEVER else until_ns, lines=lines, is_probable=is_probable)
