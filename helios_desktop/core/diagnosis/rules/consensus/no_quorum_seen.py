"""Detect that the responding members cannot write while the state of the others is unknown.

The others may be down, or may still be working on the far side of a partition. The monitor cannot tell which, so the
finding is critical but does not claim that writes have stopped.
"""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import unchanged_index_clues
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Scope, Step
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.text.sentences import members_text
from helios_protocol.sorting import sorted_names


def _find(context: RuleContext) -> Iterator[Finding]:
    if context.writes.is_blocked_here:
        yield Finding(
            nodes=tuple(sorted_names(context.writes.blocked)),
            text=_writes_text(context),
            level=Health.CRITICAL,
            since_ns=context.outage_since_ns,
            detail=_detail(context),
            clues=unchanged_index_clues(context, "no_quorum_seen"),
        )


def _writes_text(context: RuleContext) -> str:
    others = sorted_names(context.evidence.voters - context.writes.blocked.keys() - context.writes.down)
    if context.writes.is_quorum_down or len(others) < 2 or context.evidence.valid_observers.keys() & others:
        return context.writes.text
    caveat = f"unless {members_text(others)} still have a quorum"
    return f"Writes are stopped, {caveat}."


def _detail(context: RuleContext) -> str:
    """Describe why the responding members cannot write, as a phrase that completes “node1 has …”.

    If any member claims leadership, the phrase is “no contact with a quorum” or “stopped committing”. Otherwise, it is
    “no leader” or “no working leader”.
    """
    evidence = context.evidence
    claimants = [node for node, observer in evidence.valid_observers.items() if observer.report.has_role(Role.LEADER)]
    if any(evidence.can_commit(node) is False for node in claimants):
        return "no contact with a quorum"
    if claimants:
        return "stopped committing"
    if not context.leadership.exists and any(map(evidence.has_no_leader, context.writes.blocked)):
        return "no leader"
    return "no working leader"


RULE = Rule(
    name="no_quorum_seen",
    condition=_find,
    reads="the indices and revisions of the members, and the writes that wait or fail",
    scope=Scope.EFFECT,
    rank=92,
    label="No leader",
    active="{watched} {watched_have} {detail}",
    resolved="{watched} had {detail}",
    why="the reports do not show why: a failover, a partition and a lost quorum can look the same",
    has_end=False,
    advice=(
        Step("Check from another machine whether the other members are running.", "They may still have a leader."),
        Step("If they are down, bring them back.", "Electing a leader requires a quorum."),
        Step("Do not force a new cluster while the others may be running.", "That would cause a split brain."),
    ),
    review=(
        Step(
            "Check the other members' logs to see whether they were running,",
            "and whether they had a leader.",
            ON_HOST + "{log}",
        ),
    ),
    graphs=("term",),
    is_about_network=True,
    shows_outage=True,
)
