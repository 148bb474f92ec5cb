"""Faults that are a series of events, or planned work: elections, crash loops and changes of the members. Pure."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from msgspec.structs import replace

from helios_desktop.core.model.sentences import members_text
from helios_desktop.core.model.series_limits import (
    CHANGE_PAUSE_NS,
    CRASH_LOOP_NS,
    CRASH_LOOP_RESTARTS,
    FLAPPING_ELECTIONS,
    FLAPPING_NS,
    PLANNED_NS,
    RESTART_PAUSE_NS,
)
from helios_desktop.etcd.logs.findings.elections import LeaderTransition, is_deposed, is_split
from helios_desktop.etcd.logs.findings.stops import Downtime, ProcessEnd, Stops
from helios_desktop.etcd.logs.history import LoggedFault
from helios_desktop.etcd.logs.timeline.entries import LineEntry, Tag
from helios_desktop.etcd.logs.timeline.leaders import ClusterPast, FaultTimes, LoggedLeadership, in_series
from helios_desktop.etcd.logs.timeline.members import Run
from helios_protocol.timestamps import NS


def election_faults(
    past: ClusterPast, transitions: list[LeaderTransition], losses: list[LoggedFault]
) -> Iterator[LoggedFault]:
    """Yield the transfers, and the elections that no loss of a member explains."""
    loss_times = FaultTimes(fault for fault in losses if fault.is_lost)
    elections = []
    for transition in transitions:
        old = transition.old
        new = old.following
        outage = transition.outage
        if new is None or new.elected is None or transition.stop is not None or new.is_forced:
            continue

        old_name = past.name(old.leader)
        new_name = past.name(new.leader)
        since_ns = new.since_ns if outage is None else min(outage.began_ns.latest, new.since_ns)
        fault = LoggedFault(
            cause="leader_change",
            members=(),
            since_ns=since_ns,
            until_ns=new.since_ns,
            text=f"{new_name} won an election in term {new.term}. No log shows that {old_name} had stopped.",
            lines=(new.stays[0].first.line,),
            detail=f"leadership moved from {old_name} to {new_name}",
        )
        if handover := transition.handover:
            text = f"{old_name} handed leadership over to {new_name}."
            yield replace(fault, since_ns=min(since_ns, handover.at_ns), text=text, lines=(handover.line, *fault.lines))
            continue

        suspect = "" if _has_lost_quorum(old) else old_name  # "" stands for any member
        if loss_times.overlap(suspect, since_ns, new.since_ns):
            continue
        if past.config(new.leader, new.since_ns).voters == {old.leader}:
            continue  # a single voter is elected only when it starts

        if old_name == new_name:
            fault = replace(fault, detail=f"the members elected {new_name} again")
        if old.own and old.own.left and is_deposed(old.own):
            text = f"{past.name(old.own.left.peer)} responded with a higher term, which forced an election."
            fault = replace(fault, text=text)
        leaving_lines = [stay.left.line for stay in old.last_stays if stay.left]
        elections.append(replace(fault, lines=(*fault.lines, *leaving_lines[:2])))
    yield from elections

    for series in _bursts(elections, FLAPPING_ELECTIONS, FLAPPING_NS, lambda fault: fault.since_ns):
        detail = f"{len(series)} elections"
        yield LoggedFault(
            cause="flapping",
            members=(),
            since_ns=series[0].since_ns,
            until_ns=series[-1].until_ns,
            text=f"There were {detail}. No log shows that a leader had stopped.",
            lines=tuple(fault.lines[0] for fault in series[:3]),
            detail=detail,
            value=len(series),
        )


def _has_lost_quorum(leadership: LoggedLeadership) -> bool:
    own = leadership.own
    following = leadership.following
    is_elected_again = following is not None and following.leader == leadership.leader
    has_stepped_down = own is not None and own.left is not None and own.left.tag is Tag.STEPPED_DOWN
    return is_elected_again or has_stepped_down


def crash_loop_faults(past: ClusterPast, stops: Stops) -> Iterator[LoggedFault]:
    """Yield the crash loops."""
    for member, own_stops in stops.by_member.items():
        crashes = [stop for stop in own_stops if not (stop.is_orderly or _is_of_whole_cluster(past, stops, stop))]
        for series in _loops(past, crashes):
            count = sum(fault.until_ns is not None for fault in series)
            if count >= CRASH_LOOP_RESTARTS:
                *earlier, last = series
                yield replace(
                    series[0],
                    cause="crash_loop",
                    until_ns=last.until_ns,
                    text=f"{past.name(member)} was restarted {count} times. {last.text}",
                    lines=tuple(fault.lines[0] for fault in (last, *earlier[:2])),
                    is_lost=False,
                    is_probable=all(fault.is_probable for fault in series),
                    detail=f"{count} restarts",
                    value=count,
                )


def _loops(past: ClusterPast, crashes: Iterable[Downtime]) -> Iterator[Sequence[LoggedFault]]:
    """Yield the series of crashes whose restarts are close together, without a long run in between."""
    for series in in_series(crashes, lambda crash, following: following.since_ns - crash.until_ns <= RESTART_PAUSE_NS):
        faults = [crash.fault(past) for crash in series]
        yield from _bursts(faults, CRASH_LOOP_RESTARTS, CRASH_LOOP_NS, lambda fault: fault.until_ns or fault.since_ns)


def _is_of_whole_cluster(past: ClusterPast, stops: Stops, stop: Downtime) -> bool:
    """Return whether all other voters with a log were stopped too, which does not suggest that this member crashes."""
    others = (past.config(stop.member, stop.since_ns).voters & past.timelines.keys()) - {stop.member}
    is_shared = all(stops.during(other, stop.ended.earliest, stop.until_ns + NS) for other in others)
    return bool(others) and is_shared and stop.ending is not ProcessEnd.CRASHED


def membership_faults(past: ClusterPast) -> Iterator[LoggedFault]:
    """Yield the changes of the member list."""
    runs = [run for timeline in past.timelines.values() for run in timeline.runs]
    edits: dict[tuple[Tag, str], LineEntry] = {}
    for edit in sorted((edit for run in runs for edit in run.edits), key=lambda edit: edit.at_ns):
        edits.setdefault((edit.tag, edit.peer), edit)

    # Adding a member is finished when that member has started.
    ends_ns = {}
    for (tag, member), edit in edits.items():
        started_ns = past.next_sign_of_life(member, edit.at_ns) if tag is Tag.ADDED else None
        ends_ns[edit.at_ns] = min(started_ns or edit.at_ns, edit.at_ns + PLANNED_NS)

    for series in in_series(edits.values(), lambda entry, other: other.at_ns - ends_ns[entry.at_ns] <= CHANGE_PAUSE_NS):
        names_by_verb: dict[str, list[str]] = {}
        for edit in series:
            verb = edit.tag.name.lower()
            if edit.tag is Tag.ADDED and edit.peer in past.config(edit.own, edit.at_ns).learners:
                verb += " as a learner"
            names_by_verb.setdefault(verb, []).append(past.name(edit.peer))
        phrases = (f"{members_text(names)} {verb}" for verb, names in names_by_verb.items())

        yield LoggedFault(
            cause="membership_change",
            members=(),
            since_ns=series[0].at_ns,
            until_ns=max(ends_ns[edit.at_ns] for edit in series),
            text="The member list was changed.",
            lines=tuple(edit.line for edit in series[:5]),
            detail=", ".join(phrases),
        )


def data_faults(past: ClusterPast) -> Iterator[LoggedFault]:
    """Yield the members that came back with an earlier term, forced clusters, and split brains."""
    for member, run, before in past.setbacks:
        start = run.raft_start or run.first
        name = past.name(member)
        text = (
            f"{name} started in term {start.term}, but had been in term {before.term}. Its data was replaced or lost."
        )
        yield LoggedFault(
            cause="data_lost",
            members=(name,),
            since_ns=start.at_ns,
            until_ns=_joined_ns(past, run),
            text=text,
            lines=(start.line, before.last.line),
        )

    for member, timeline in past.timelines.items():
        for run in timeline.runs:
            dropped = sorted(map(past.name, past.config(member, run.since_ns - 1).members - {member}))
            if run.forced is not None and dropped:
                text = f"{past.name(member)} forced a new cluster. Writes that only the dropped members had are lost."
                yield LoggedFault(
                    cause="forced_cluster",
                    members=tuple(dropped),
                    since_ns=run.forced.at_ns,
                    until_ns=_joined_ns(past, run),
                    text=text,
                    lines=(run.forced.line,),
                )

    for old in past.leaderships:
        new = old.following
        if new is not None and new.own is not None and is_split(past, old, new):
            names = tuple(sorted(map(past.name, (old.leader, new.leader))))
            text = (
                f"{past.name(new.leader)} leads a forced cluster, while {past.name(old.leader)} still leads the others."
            )
            until_ns = None if new.own.run is past.timelines[new.leader].runs[-1] else new.own.until_ns
            lines = (new.own.first.line, old.stays[0].first.line)
            yield LoggedFault("split_brain", names, new.since_ns, until_ns, text, lines)


def _joined_ns(past: ClusterPast, run: Run) -> int | None:
    last_ns = run.last_ns if run.last_ns < past.end_ns - 2 * NS else None
    return next((state.at_ns for state in run.states if state.leader), last_ns)


def _bursts(
    faults: Sequence[LoggedFault], count: int, window_ns: int, time_of: Callable[[LoggedFault], int]
) -> Iterator[Sequence[LoggedFault]]:
    """Yield the longest series in which each fault is one of `count` within the window."""
    starts = [
        index
        for index in range(len(faults) - count + 1)
        if time_of(faults[index + count - 1]) - time_of(faults[index]) <= window_ns
    ]
    for series in in_series(starts, lambda earlier, other: other - earlier < count):
        yield faults[series[0] : series[-1] + count]
