"""Turns the history of a cluster into observations, each at the true time of its change. Pure.

A tick follows each time at which something changes, and another when an incident can close. There are no others.
"""

from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from enum import IntEnum, auto
from itertools import groupby
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import CALM_NS, NOTICEABLE_S, Certainty, Outage
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.model.report import ListedMember, ProvedCondition, safe_name
from helios_desktop.etcd.logs.history import LoggedFault, LoggedOutage, LogHistory, RaftStep
from helios_desktop.etcd.logs.parse.line import LogLine
from helios_desktop.etcd.logs.reader import NAME, Conclusion, State
from helios_protocol.timestamps import NS, format_timestamp

_MOMENT_NS: Final = NS // 1000
_SEVERITIES: Final = {
    **dict.fromkeys(("data_differs", "data_lost", "no_quorum_logged", "no_space", "split_brain"), Severity.CRITICAL),
    **dict.fromkeys(("leader_change", "membership_change"), Severity.NOTICE),
}
"""These are the severities by cause; all others are warnings."""
_encode: Final = msgspec.json.Encoder().encode


class _Order(IntEnum):
    """The order of the changes at one time. Losses come first, so that a member is never back before it is."""

    BEGINS = auto()
    STATE = auto()
    ENDS = auto()
    LOG_ENDS = auto()


class _Change(NamedTuple):
    at_ns: int
    order: _Order
    member: str
    line: LogLine | None
    conclusion: Conclusion


def observations_of(history: LogHistory, layout: str = "") -> Iterator[Observation]:
    """Yield the observations in the order of time; none if no member has a log. For `layout`, see `LogFile`."""
    logged_members = [member for member in history.members if member.covered]
    if not logged_members:
        return

    first_ns = min(member.covered[0][0] for member in logged_members)
    last_ns = max(member.covered[-1][1] for member in logged_members)
    writers = _Writers(history, logged_members[0].name)
    changes = [*_state_changes(history, last_ns), *_condition_changes(history, writers)]
    changes.sort(key=lambda change: (change.at_ns, change.order))
    if changes:
        first_ns = min(first_ns, changes[0].at_ns)

    first_step = next((step for step in history.steps if step.members), None)
    opening = Conclusion(history.cluster_id, _listed(history, first_step), layout=layout)
    for member in logged_members:
        yield connection_observation(member.name, 1, first_ns, ConnectionChange(Phase.LIVE, source=NAME))
        yield _observation(member.name, first_ns, None, opening)

    at_ns = None
    calm_ns = last_ns
    for at_ns, simultaneous in groupby(changes, key=lambda change: change.at_ns):
        if calm_ns < min(at_ns, last_ns):
            yield tick(calm_ns)
        calm_ns = at_ns + CALM_NS
        yield from (_observation(change.member, at_ns, change.line, change.conclusion) for change in simultaneous)
        yield tick(at_ns)

    if calm_ns < last_ns:
        yield tick(calm_ns)
    if at_ns is None or at_ns < last_ns:
        yield tick(last_ns)


def _observation(member: str, at_ns: int, line: LogLine | None, conclusion: Conclusion | None) -> Observation:
    fields: dict[str, object] = {}
    if line is not None:
        fields = {"level": line.level, "ts": format_timestamp(line.at_ns), "msg": line.msg, **line.fields}
    if conclusion is not None:
        fields["conclusion"] = conclusion
    source = "" if line is None else safe_name(f"{line.file[-150:]}:{line.number}")
    return Observation(
        observer=member, epoch=1, received_ns=at_ns, kind=Kind.LOG, text=_encode(fields).decode(), source=source
    )


def _listed(history: LogHistory, step: RaftStep | None) -> tuple[ListedMember, ...]:
    """Return the members that a step knows, or else all that the logs mention."""
    by_name = {member.name: member for member in history.members}
    names = by_name.keys() if step is None else step.members
    members = []
    for name in sorted(names):
        member = by_name.get(name)
        address = f"{member.host}:" if member and member.host else ""
        member_id = member.member_id if member else ""
        is_learner = step is not None and name in step.learners
        members.append(ListedMember(name, address, member_id, is_learner))
    return tuple(members)


def _state_changes(history: LogHistory, last_ns: int) -> Iterator[_Change]:
    last_lists: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {}
    for step in history.steps:
        is_new = bool(step.members) and last_lists.get(step.member) != (step.members, step.learners)
        last_lists[step.member] = step.members, step.learners
        state = State(step.role, step.term, step.leader, step.version)
        conclusion = Conclusion(members=_listed(history, step) if is_new else (), state=state)
        yield _Change(step.at_ns, _Order.STATE, step.member, step.line, conclusion)

    for member in history.members:
        for _since_ns, until_ns in member.covered:
            if until_ns < last_ns:
                yield _Change(until_ns, _Order.LOG_ENDS, member.name, line=None, conclusion=Conclusion(log_ends=True))


class _Writers:
    """Finds the member that wrote a line, and the first line about Raft from a time on."""

    def __init__(self, history: LogHistory, default: str) -> None:
        self._steps = history.steps
        self.default = default
        self._offsets_ns = {member.name: member.offset_ns for member in history.members if member.covered}
        self._by_file: dict[str, set[str]] = {}
        for step in history.steps:
            if step.term is not None:  # the end of a process can be from the log of a peer
                self._by_file.setdefault(step.line.file, set()).add(step.member)

    def member(self, line: LogLine | None, suspects: Sequence[str] = ()) -> str:
        """Return the member that wrote a line. If its file has several members, one of `suspects` is preferred."""
        file = "" if line is None else line.file
        names = sorted(self._by_file.get(file, ())) or list(self._offsets_ns)
        fallback = self.default if line is None else names[0]
        return next((name for name in names if name in suspects), fallback)

    def evidence(self, line: LogLine, suspects: Sequence[str] = ()) -> Observation:
        """Return a line as an observation, at its time by the common clock."""
        member = self.member(line, suspects)
        return _observation(member, line.at_ns - self._offsets_ns.get(member, 0), line, None)

    def first_without_leader(self, since_ns: int, until_ns: int | None) -> tuple[LogLine, ...]:
        """Return the first line in that time in which a running member has no leader, if there is one."""
        for index in range(bisect_left(self._steps, since_ns, key=lambda step: step.at_ns), len(self._steps)):
            step = self._steps[index]
            if until_ns is not None and step.at_ns > until_ns:
                break
            if step.leader is None and step.term is not None:
                return (step.line,)
        return ()


def _condition_changes(history: LogHistory, writers: _Writers) -> Iterator[_Change]:
    elections = {fault.since_ns: fault for fault in history.faults if fault.cause == "leader_change"}
    faults: list[tuple[LoggedFault, Outage | None]] = [(fault, None) for fault in history.faults]
    faults += (_outage_fault(outage, elections, writers) for outage in history.outages)

    for number, (fault, outage) in enumerate(faults, 1):
        line = fault.lines[0] if fault.lines else None
        member = writers.member(line, fault.members)
        condition = ProvedCondition(
            cause=fault.cause,
            nodes=tuple(map(safe_name, fault.members)),
            text=fault.text,
            evidence=tuple(writers.evidence(line, fault.members) for line in fault.lines),
            since_ns=fault.since_ns if fault.is_begin_seen else None,
            is_probable=fault.is_probable,
            severity=_severity(fault, outage),
            detail=fault.detail,
            value=fault.value,
            variant=fault.variant,
            is_lost=fault.is_lost,
            outage=outage,
        )
        yield _Change(fault.since_ns, _Order.BEGINS, member, line, Conclusion(begins=condition, number=number))
        if fault.until_ns is not None:
            until_ns = max(fault.until_ns, fault.since_ns + _MOMENT_NS)
            yield _Change(until_ns, _Order.ENDS, member, line=None, conclusion=Conclusion(ends=True, number=number))

    # An outage needs a tick at its end while it is still a condition.
    for logged in history.outages:
        if logged.ended_ns is not None:
            yield _Change(max(logged.ended_ns), _Order.STATE, writers.default, line=None, conclusion=Conclusion())


def _severity(fault: LoggedFault, outage: Outage | None) -> Severity:
    if outage is None:
        return _SEVERITIES.get(fault.cause, Severity.WARNING)
    return Severity.CRITICAL if _is_long(outage) else Severity.NOTICE


def _is_long(outage: Outage) -> bool:
    """Return whether the outage is more than a normal election."""
    return outage.is_refused or outage.ended_ns is None or outage.shortest_ns >= NOTICEABLE_S * NS


def _outage_fault(
    logged: LoggedOutage, elections: Mapping[int, LoggedFault], writers: _Writers
) -> tuple[LoggedFault, Outage]:
    """Return an outage, and the effect that it is shown as until a cause is found."""
    since_ns = logged.began_ns.latest
    lasted_until_ns, ended_ns = logged.ended_ns or (since_ns, None)
    outage = Outage(
        logged.began_ns,
        lasted_until_ns,
        ended_ns,
        is_leaderless=not logged.is_refused,
        certainty=Certainty.PROVED if logged.is_proved else Certainty.LOCAL,
        is_refused=logged.is_refused,
        is_begin_seen=logged.is_end_seen,  # either makes its duration a lower bound
    )

    until_ns = None if ended_ns is None else max(ended_ns, since_ns) + 1
    lines = () if logged.is_refused else writers.first_without_leader(logged.began_ns.earliest, ended_ns)
    fault = LoggedFault(
        cause="no_leader",
        members=(),
        since_ns=since_ns,
        until_ns=until_ns,
        text="The cluster has no leader.",
        lines=lines,
    )
    if logged.is_refused:
        fault = replace(fault, cause="writes_stopped", text="An alarm blocks writes.")
    elif not _is_long(outage) and since_ns in elections:
        fault = replace(elections[since_ns], until_ns=until_ns)
    elif not logged.is_proved:
        text = "Writes are stopped, unless the members without a log have a quorum."
        fault = replace(fault, cause="no_quorum_logged", text=text)
    return fault, outage
