"""Keeps what was observed during an incident in the incident itself, so that its story needs nothing else."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.model.health import Finding, Writes
from helios_desktop.core.model.incident import Clue, Incident
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS

LOST_CLUE: Final = "lost"
ELECTED_CLUE: Final = "elected"
KEPT_RUNNING_CLUE: Final = "kept_running"
MAX_CLUES: Final = 12
MAX_MESSAGE_LENGTH: Final = 16_000
"""Each event of an incident has a copy of its messages."""


def with_clues(incident: Incident, findings: Sequence[Finding], facts: Facts) -> Incident:
    """Return the incident with what this second adds to its evidence, and to the time for which writes suffered."""
    found = [
        replace(clue, at_ns=clue.at_ns or finding.since_ns or facts.now_ns)
        for finding in findings
        for clue in finding.clues
        if _is_about(clue, finding)
    ]
    found += _election(incident, facts)
    if incident.until_ns is not None:
        found += _kept_running(incident, facts)
    writes = facts.writes.writes if incident.until_ns is None and incident.back_ns is None else None
    if incident.is_logged:  # its ticks are not seconds
        saw_outage = incident.saw_outage or writes is Writes.STOPPED
        return replace(incident, clues=_merged(incident, found, facts.now_ns), saw_outage=saw_outage)
    is_slow = writes is Writes.SLOW or any(finding.cause == "slow_writes" for finding in findings)
    return replace(
        incident,
        clues=_merged(incident, found, facts.now_ns),
        slow_s=incident.slow_s + is_slow,
        unknown_s=incident.unknown_s + (writes in (Writes.UNKNOWN, Writes.IDLE)),
        saw_outage=incident.saw_outage or writes is Writes.STOPPED,
    )


def _is_about(clue: Clue, finding: Finding) -> bool:
    """Return False if the clue is about a member of the same finding that belongs to another incident."""
    return not clue.node or not finding.nodes or clue.node in finding.nodes


def _merged(incident: Incident, found: Iterable[Clue], now_ns: int) -> tuple[Clue, ...]:
    clues = {(clue.kind, clue.node): clue for clue in incident.clues}
    for clue in found:
        old = clues.get((clue.kind, clue.node))
        has_room = len(clues) < (2 * MAX_CLUES if clue.cause in (incident.cause, ELECTED_CLUE) else MAX_CLUES)
        if has_room if old is None else clue.value > old.value:
            message = clue.message and replace(clue.message, text=clue.message.text[:MAX_MESSAGE_LENGTH])
            at_ns = (clue.at_ns or now_ns) if old is None else old.at_ns
            clues[clue.kind, clue.node] = replace(clue, at_ns=at_ns, message=message)
    return tuple(clues.values())


def _election(incident: Incident, facts: Facts) -> Iterator[Clue]:
    """Yield the first election since the incident began, if the incident has a part in it."""
    is_related = incident.new_leader or incident.outage or any(clue.cause == "leader_change" for clue in incident.clues)
    if not is_related or any(clue.kind == ELECTED_CLUE for clue in incident.clues):
        return
    for span in facts.state.leaderships[-20:]:
        if (span.elected_ns or 0) >= incident.since_ns and incident.new_leader in (None, span.leader):
            observer = facts.evidence.valid.get(span.leader)
            role = observer.report.role if observer and observer.report.has_role(Role.LEADER) else None
            term = "" if span.term is None else f" in term {span.term}"
            led = [
                leadership.leader for leadership in facts.state.leaderships[-20:] if leadership.since_ns < span.since_ns
            ]
            what = "was re-elected" if led[-1:] == [span.leader] else "became leader"
            if role is None and incident.outage is not None and not incident.outage.is_proved:
                what = "was first seen as leader"  # the others can have elected it long before
            yield Clue(
                kind=ELECTED_CLUE,
                node=span.leader,
                at_ns=span.elected_ns or span.since_ns,
                text=f"{span.leader} reports that it leads{term}." if role else "",
                message=role.observation if role else None,
                mark=f"{span.leader} {what}",
            )
            return


def _kept_running(incident: Incident, facts: Facts) -> Iterator[Clue]:
    """Yield for each member whose uptime, reported after the incident, goes back to before it."""
    for node in incident.nodes:
        observer = facts.evidence.valid.get(node)
        started = None if observer is None else observer.report.started_ns
        if started and started.at_ns >= (incident.until_ns or 0) and started.value < incident.since_ns - 2 * NS:
            text = f"{node} was not restarted. Its process started before the incident."
            yield Clue(kind=KEPT_RUNNING_CLUE, node=node, text=text, message=started.observation)
