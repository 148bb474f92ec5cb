"""Detect a leader that commits writes without a responding majority, which violates Raft (Raft paper §5.3).

The Helios Go server does this when exactly half of the members, including the leader, are available.
"""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Rule, Scope, Step, Variant
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding, Health


def _find(context: RuleContext) -> Iterator[Finding]:
    evidence = context.evidence
    for leader in filter(evidence.commits_without_majority, evidence.valid_observers):
        lost = sum(
            bool(contact.is_lost) for peer, contact in evidence.contacts(leader).items() if peer in evidence.voters
        )
        detail = f"{len(evidence.voters) - lost} of {len(evidence.voters)} {context.state.noun}s"
        text = f"{leader} is still committing writes. They will be lost if the others elect a leader of their own."
        kind = "minority_commits:half" if evidence.capabilities.commits_with_half else "minority_commits"
        report = evidence.valid_observers[leader].report.last_report
        clue = Clue(kind=kind, text=f"{leader}'s commit index rose with only {detail}.", message=report)
        yield Finding(text=text, level=Health.CRITICAL, evidence=report, detail=detail, clues=(clue,))


RULE = Rule(
    name="minority_commits",
    condition=_find,
    reads="the commit index of the leader, and its contact with each member",
    scope=Scope.CONDITION,
    rank=8,
    label="No majority",
    active="the leader commits without a majority ({detail})",
    resolved="the leader committed without a majority{duration} ({detail})",
    why="a write that no majority has stored can be lost in the next election",
    advice=(
        Step("Bring back the lost members one at a time.", "Together, they could elect a leader without these writes."),
        Step("If they are running, keep clients away from them."),
    ),
    review=(Step("Check that the writes from {at} on are still there."), Step("Run an odd number of members.")),
    variants={
        "half": Variant("the Go server takes half of an even number of members for a majority, so both halves can lead")
    },
    graphs=("commit_rate",),
    disturbs=True,
)
