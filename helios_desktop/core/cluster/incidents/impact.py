"""Keeps the evidence of an incident, and what it meant for the cluster, which is all that its description needs."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.incidents.spans import TickFindings
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.incident import ELECTED_CLUE, KEPT_RUNNING_CLUE, Clue, Incident, Votes
from helios_desktop.core.model.report import Role
from helios_protocol.timestamps import NS

MAX_CLUES: Final = 32
_MAX_CLUES_PER_CAUSE: Final = 8
MAX_MESSAGE_LENGTH: Final = 16_000
"""Each event of an incident has a copy of its messages."""


def with_clues(incident: Incident, tick: TickFindings) -> Incident:
    """Return the incident with its `clues` extended from the tick's findings that match its open spans."""
    own = {span.key for span in incident.spans if span.is_open}
    found = (
        replace(clue, at_ns=clue.at_ns or span.since_ns)
        for span, finding in tick.findings
        if span.key in own
        for clue in finding.clues
    )
    return _with_more(incident, (*found, *_kept_running(incident, tick.facts)))


def with_writes(incident: Incident, tick: TickFindings) -> Incident:
    """Return the incident with `saw_outage`, `wrote`, `slow_s` and `unknown_s` updated from the tick.

    Call this once per tick, because each call counts as one second. An incident with `over_ns` is returned unchanged.
    """
    if incident.over_ns is not None:
        return incident
    writes = tick.facts.writes.writes
    rises = tick.facts.state.writes.rises
    incident = replace(incident, saw_outage=incident.saw_outage or writes is Writes.STOPPED)
    if tick.is_exact:  # such ticks are not seconds
        return incident
    return replace(
        incident,
        wrote=incident.wrote or any(rise.after_ns > incident.since_ns for rise in rises[-1:]),
        slow_s=incident.slow_s + (writes is Writes.SLOW),
        unknown_s=incident.unknown_s + (writes in (Writes.UNKNOWN, Writes.IDLE)),
    )


def with_leader(incident: Incident, tick: TickFindings) -> Incident:
    """Return the incident with `votes`, `new_leader` and the clues about elections updated from the tick.

    `votes` keeps the lowest number of voters that were left at any tick of the incident.
    """
    facts = tick.facts
    evidence = tick.facts.evidence
    left = sum(not facts.members[node].is_lost for node in evidence.voters)
    # Members without a log may be down as well, unless there is a leader.
    is_known = not tick.is_exact or facts.leadership.exists or left < evidence.quorum
    if is_known and (incident.votes is None or left < incident.votes.left):
        incident = replace(incident, votes=Votes(left, len(evidence.voters), evidence.quorum))
    old = tick.leader_before(incident.since_ns, incident.since_ns)
    new = facts.leadership.leader
    if old and new and incident.nodes and not incident.is_planned:
        incident = replace(incident, new_leader=None if new == old else new)
    return _with_more(incident, _elections(incident, facts))


def _with_more(incident: Incident, found: Iterable[Clue]) -> Incident:
    clues = {(clue.kind, clue.node): clue for clue in incident.clues}
    counts = Counter(clue.cause for clue in incident.clues)
    for clue in found:
        old = clues.get((clue.kind, clue.node))
        has_room = len(clues) < MAX_CLUES and counts[clue.cause] < _MAX_CLUES_PER_CAUSE
        if has_room if old is None else clue.value > old.value:
            message = clue.message and replace(clue.message, text=clue.message.text[:MAX_MESSAGE_LENGTH])
            clues[clue.kind, clue.node] = replace(clue, at_ns=(old or clue).at_ns, message=message)
            counts[clue.cause] += old is None
    return replace(incident, clues=tuple(clues.values()))


def _elections(incident: Incident, facts: Facts) -> Iterator[Clue]:
    since_ns = incident.since_ns
    known = {clue.node for clue in incident.clues if clue.kind == ELECTED_CLUE}
    for span in facts.state.leaderships[-20:]:
        if span.leader in known or (span.elected_ns or 0) < since_ns:
            continue
        observer = facts.evidence.valid.get(span.leader)
        role = observer.report.role if observer and observer.report.has_role(Role.LEADER) else None
        term = "" if span.term is None else f" in term {span.term}"
        yield Clue(
            kind=ELECTED_CLUE,
            node=span.leader,
            at_ns=span.elected_ns or span.since_ns,
            text=f"{span.leader} reports that it leads{term}." if role else "",
            message=role.observation if role else None,
        )


def _kept_running(incident: Incident, facts: Facts) -> Iterator[Clue]:
    """Yield a clue for each member whose uptime, reported after its fault, goes back to before the fault."""
    for fault in incident.faults:
        observer = facts.evidence.valid.get(fault.node)
        started = None if observer is None else observer.report.started_ns
        if started and fault.until_ns and started.at_ns >= fault.until_ns and started.value < fault.since_ns - 2 * NS:
            text = f"{fault.node} was not restarted. Its process started before the incident."
            yield Clue(
                kind=KEPT_RUNNING_CLUE, node=fault.node, at_ns=started.at_ns, text=text, message=started.observation
            )
