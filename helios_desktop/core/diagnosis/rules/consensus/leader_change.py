"""Detect a leader election.

No cause is given, because a leadership transfer is indistinguishable from an election after a short pause or brief
packet loss.
"""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.health.leader import find_elections
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Rule, Scope, Step
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.text.sentences import as_sentence
from helios_protocol.timestamps import NS

_RECENT_NS: Final = 7 * NS  # heuristic: writes pause a few seconds before an election
UNKNOWN_WINNER: Final = "there was an election"
"""The detail of an election whose winner no member reports."""


def _find(context: RuleContext) -> Iterator[Finding]:
    elections = find_elections(context.state, context.now_ns - _RECENT_NS)
    predecessors = []
    if elections:
        predecessors = [span for span in context.state.leaderships[-20:] if span.since_ns < elections[-1].since_ns]

    if predecessors:
        old_leader = predecessors[-1].leader
        new_leader = elections[-1].leader
        if old_leader == new_leader:
            detail = f"the cluster re-elected {new_leader}"
        else:
            detail = f"leadership moved from {old_leader} to {new_leader}"

        since_ns = elections[-1].since_ns
        paused_ns = context.outage_since_ns
        # The underlying problem started when writes paused.
        if paused_ns is not None and 0 < since_ns - paused_ns <= _RECENT_NS:
            since_ns = paused_ns
        yield _note(detail, since_ns, elections[-1].since_ns)
    elif context.leadership.leader is None and context.state.outages:
        # Commits in a new term imply an election, even if no member reports the winner.
        outage = context.state.outages[-1]
        is_election = outage.is_leaderless and not outage.is_end_missed
        if is_election and outage.ended_ns is not None and context.now_ns - outage.ended_ns <= _RECENT_NS:
            yield _note(UNKNOWN_WINNER, outage.began_ns.latest, outage.ended_ns)


def _note(detail: str, since_ns: int, until_ns: int) -> Finding:
    return Finding(text=as_sentence(detail), level=Health.HEALTHY, since_ns=since_ns, until_ns=until_ns, detail=detail)


RULE = Rule(
    name="leader_change",
    condition=_find,
    reads="the role, the leader and the term that each member reports",
    scope=Scope.EFFECT,
    rank=99,
    label="New leader",
    active="{detail}",
    resolved="{detail}",
    why="no fault was found to explain the election",
    has_end=False,
    advice=(Step("If the election was unplanned, check the old leader's log before {at}", "for pauses and timeouts."),),
    review=None,
    graphs=("term",),
    repeats_title=True,
)
