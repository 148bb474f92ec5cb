"""What the rules about lost and restarted members have in common."""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.rule import takes_part
from helios_desktop.core.cluster.state import MemberChange, ObserverState
from helios_desktop.core.model.health import Finding, Health, MemberHealth, Reachability, Reason
from helios_desktop.core.model.incident import CALM_NS, LOST_CLUE, Clue
from helios_desktop.core.model.observation import RECEIVING, Cause, Phase
from helios_desktop.core.model.timestamps import NS

JUST_NOW_NS: Final = 3 * NS
"""For this long, a restart is a finding. Our choice: a few polling periods."""
SETTLED_NS: Final = 7 * NS
"""After this time, a missing report is not merely late. Our choice: several polling periods."""


def changes(facts: Facts, kind: str, within_ns: int, node: str = "") -> list[MemberChange]:
    """Return the changes of one kind that were seen within that time, oldest first; by default of all members."""
    since_ns = facts.now_ns - within_ns
    return [
        change
        for change in facts.state.changes
        if change.kind == kind and change.at_ns > since_ns and node in ("", change.node)
    ]


def is_awaited(facts: Facts, node: str) -> bool:
    """Return whether a member has never run: its cluster says so, or it was added and has never responded."""
    if node not in facts.members:
        return False
    added = [change.at_ns for change in facts.state.changes if change.kind == "added" and change.node == node]
    if not added or facts.members[node].reachability is not Reachability.UNREACHABLE or node in facts.evidence.valid:
        return not facts.state.members[node].is_started
    spans = (span for span in facts.state.role_spans.get(node, ()) if span.since_ns >= added[-1])
    return all(span.reachability is not Reachability.REACHABLE for span in spans)


def lost_members(facts: Facts, reachability: Reachability = Reachability.UNREACHABLE) -> Iterator[MemberHealth]:
    """Yield the members that were started and are lost in this way."""
    if facts.evidence.duplicates:
        return  # each report can be about the wrong member
    for node, member in facts.members.items():
        if member.reachability is reachability and not is_awaited(facts, node):
            yield member


def loss(member: MemberHealth, text: str, *, is_probable: bool = False, clue: Clue | None = None) -> Finding:
    """Return a finding about a lost member. `clue` is what shows the cause, beside what shows that it is lost."""
    reason = member.reason or Reason(text, Health.DEGRADED)
    clues = (Clue(kind=LOST_CLUE, node=member.id, text=reason.text, message=reason.evidence),)
    return Finding(
        nodes=(member.id,),
        text=text,
        evidence=reason.evidence,
        since_ns=member.since_ns,
        is_probable=is_probable,
        clues=clues if clue is None else (replace(clue, node=member.id, text=text), *clues),
    )


def is_closed(observer: ObserverState) -> bool:
    """Return whether the server has closed the connection, or refuses it. The system does so if a process ends."""
    return observer.is_refused or (
        observer.connection.phase not in RECEIVING and observer.connection.cause is Cause.SERVER_CLOSED
    )


def is_silent(observer: ObserverState, now_ns: int) -> bool:
    """Return whether a connection to the server is open, on which nothing arrives."""
    if observer.connection.cause is Cause.NO_RESPONSE:
        return True
    if observer.capabilities.detects_freeze:
        return False  # its source tests whether the machine accepts connections
    if observer.connection.cause in (Cause.SILENT, Cause.TIMEOUT):
        return True
    waited_ns = now_ns - (observer.connection.since_ns or 0)
    is_waiting = observer.connection.phase is not Phase.BACKOFF and waited_ns > observer.capabilities.contact_timeout_ns
    return is_waiting and now_ns - (observer.traffic.last_ns or 0) > SETTLED_NS


def in_hindsight(facts: Facts, cause: str) -> Iterator[Finding]:
    """Yield a finding, once, for each member that seemed stopped, but is back without a restart and had this cause.

    A gateway reports the same error for a node that is stopped and for a node that does not respond to it.
    """
    recent = facts.state.recent_findings
    for lost in recent:
        if not (lost.is_lost and lost.cause == "stopped" and facts.now_ns - lost.last_ns < CALM_NS):
            continue
        node, observer = lost.node, facts.evidence.valid.get(lost.node)
        if observer is None or observer.report.started_ns is None or not takes_part(facts, node):
            continue
        started, opened_ns = observer.report.started_ns, observer.connection.opened_ns or facts.now_ns
        # An uptime can be in whole seconds.
        has_run = started.at_ns >= max(opened_ns, lost.last_ns - NS) and started.value < lost.since_ns - NS
        is_known = any(span.is_past and span.node == node and span.last_ns > lost.since_ns for span in recent)
        # If the connection stayed open, the process paused. Otherwise its machine was cut off from us, too.
        if has_run and not is_known and cause == ("frozen" if opened_ns <= lost.since_ns else "partitioned"):
            yield Finding(
                nodes=(node,),
                text=f"{node} is back, and its process was not restarted.",
                level=Health.HEALTHY,
                since_ns=lost.since_ns,
                until_ns=lost.last_ns,
                is_probable=True,
            )
