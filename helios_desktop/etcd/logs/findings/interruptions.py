"""Outages without an election: the leader paused or had no quorum, and then continued in the same term. Pure.

That happens if too few members are left to replace it, for example because one of them is down already.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import NamedTuple

from helios_desktop.core.model.times import TimeBounds
from helios_desktop.etcd.logs.findings.elections import (
    LeaderTransition,
    contact_ended,
    has_timed_out,
    pause_began,
)
from helios_desktop.etcd.logs.findings.stops import Stops
from helios_desktop.etcd.logs.history import LoggedFault, LoggedOutage
from helios_desktop.etcd.logs.timeline.leaders import DELAY_NS, ClusterPast, LoggedLeadership
from helios_desktop.etcd.logs.timeline.members import NEVER, Stay
from helios_protocol.timestamps import NS


class _Absence(NamedTuple):
    """A time in which a follower had no contact with the leader, or the leader sent nothing.

    Attributes:
        until_ns: It lasted at least until then.
        is_back: Whether the member then went on in the same leadership.
    """

    member: str
    began: TimeBounds
    until_ns: int
    is_back: bool


def find_interruptions(
    past: ClusterPast, stops: Stops, transitions: Sequence[LeaderTransition], pauses: Sequence[LoggedFault]
) -> Iterator[LoggedOutage]:
    """Yield the outages within each leadership. `pauses` are those that leaders measured themselves, oldest first."""
    ends_ns = {
        transition.old: transition.outage.began_ns.latest for transition in transitions if transition.outage is not None
    }
    for leadership in past.leaderships:
        end_ns = ends_ns.get(leadership, NEVER if leadership.following is None else leadership.following.since_ns)
        absences = [*_of_leader(past, leadership, pauses), *_of_followers(past, stops, leadership, end_ns)]
        yield from _without_quorum(
            past, leadership, [absence for absence in absences if absence.began.latest < absence.until_ns], end_ns
        )


def _of_leader(past: ClusterPast, leadership: LoggedLeadership, pauses: Sequence[LoggedFault]) -> Iterator[_Absence]:
    if (own := leadership.own) is None:
        return
    first = bisect_left(pauses, own.since_ns, key=lambda fault: fault.since_ns)
    last = bisect_left(pauses, own.until_ns, key=lambda fault: fault.since_ns)
    for pause in pauses[first:last]:
        if pause.members == (past.name(own.member),) and pause.until_ns is not None:
            # If the others had replaced it, it would soon have stepped down, and none would have returned to it.
            has_stayed = own.until_ns > pause.until_ns + 2 * past.timers(own.member).longest_ns + DELAY_NS
            is_back = has_stayed or leadership.stays[-1].since_ns > pause.until_ns - DELAY_NS
            yield _Absence(own.member, pause_began(past, own.member, pause.since_ns), pause.until_ns, is_back)


def _of_followers(past: ClusterPast, stops: Stops, leadership: LoggedLeadership, end_ns: int) -> Iterator[_Absence]:
    stays: dict[str, list[Stay]] = defaultdict(list)
    for stay in leadership.stays:
        stays[stay.member].append(stay)
    for member in sorted(past.names.keys() - {leadership.leader}):
        own = stays[member]
        for stay, after in zip(own, [*own[1:], None], strict=False):
            if stay.left is not None and has_timed_out(stay):
                back_ns = after.since_ns if after is not None and after.run is stay.run else None
                began = contact_ended(past, stay, stay.left)
                until_ns = back_ns or stay.run.last_ns
                last = [stay.left, *past.timelines[member].campaigns(stay.left.at_ns, until_ns)][-1].line
                is_known = until_ns - last.last_ns < 2 * past.timers(member).longest_ns + NS
                yield _Absence(member, began, until_ns if is_known else last.last_ns, is_known and back_ns is not None)
        at_ns = leadership.since_ns
        while (stop := stops.during(member, at_ns, end_ns)) is not None:
            at_ns = stop.until_ns
            later = own[bisect_left(own, at_ns, key=lambda stay: stay.since_ns) :][:1]
            back_ns = next((stay.since_ns for stay in later if stay.run.since_ns <= at_ns), None)
            yield _Absence(member, stop.ended, back_ns or at_ns, back_ns is not None)


def _without_quorum(
    past: ClusterPast, leadership: LoggedLeadership, absences: list[_Absence], end_ns: int
) -> Iterator[LoggedOutage]:
    """Yield the times in which the absences added up to an outage, if the leadership went on afterwards."""

    def blocks(some: Sequence[_Absence], at_ns: int) -> bool:
        members = {absence.member for absence in some}
        voters = members & past.config(leadership.leader, at_ns).voters
        return leadership.leader in members or len(voters) >= past.blocking(leadership.leader, at_ns)

    edges = [(at_ns, absence) for absence in absences for at_ns in (absence.began.latest, absence.until_ns)]
    edges = sorted((at_ns, absence) for at_ns, absence in edges if at_ns < end_ns)

    present: list[_Absence] = []
    involved: list[_Absence] = []
    since_ns = None
    for at_ns, together in groupby(edges, key=lambda edge: edge[0]):
        changed = [absence for _at_ns, absence in together]
        begun = [absence for absence in changed if absence.until_ns > at_ns]
        present = [absence for absence in (*present, *begun) if absence.until_ns > at_ns]
        if blocks(present, at_ns):
            if since_ns is None:
                since_ns = at_ns
                involved = present
            else:
                involved = [*involved, *begun]
        elif since_ns is not None:
            if any(absence.is_back for absence in changed):
                # The outage began, at the earliest, when enough of the absences can have begun.
                for low_ns in sorted(absence.began.earliest for absence in involved):
                    if blocks([absence for absence in involved if absence.began.earliest <= low_ns], since_ns):
                        break
                slack_ns = max(past.timelines[absence.member].log.slack_ns for absence in changed if absence.is_back)
                began = TimeBounds(max(low_ns, leadership.since_ns), max(since_ns, leadership.since_ns))
                ended = TimeBounds(max(since_ns, at_ns - DELAY_NS - slack_ns), at_ns + slack_ns)
                yield LoggedOutage(began, ended)
            since_ns = None
