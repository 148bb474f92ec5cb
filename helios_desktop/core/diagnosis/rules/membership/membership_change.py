"""Detect members being added or removed."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, groupby
from typing import Final

from helios_desktop.core.cluster.state import MemberChange
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.local_membership import VARIANTS, local_clues
from helios_desktop.core.diagnosis.rules.lost_members import changes, is_unstarted
from helios_desktop.core.diagnosis.rules.rule import Rule, Step, ToolQuery
from helios_desktop.core.model.event import UNMONITORED
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.thresholds import CHANGE_PAUSE_NS, PLANNED_NS
from helios_desktop.core.text.sentences import members_text, names_text
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS

_MAX_PHRASES: Final = 4


def _find(context: RuleContext) -> Iterator[Finding]:
    waiting = [change for change in changes(context, "added", PLANNED_NS) if is_unstarted(context, change.node)]
    recent = [*waiting, *changes(context, "added", CHANGE_PAUSE_NS), *changes(context, "removed", CHANGE_PAUSE_NS)]
    if not recent:
        return

    earlier = context.recent(cause="membership_change")
    since_ns = min(change.at_ns for change in recent) if earlier is None else earlier.since_ns
    by_kind = [changes(context, kind, context.now_ns - since_ns + NS) for kind in ("removed", "added")]
    marks = [_mark(context, change, number) for group in by_kind for number, change in enumerate(group)]
    detail = _changes_text(context, chain(*by_kind), since_ns)

    if waiting:
        text = f"{waiting[0].node} is not participating yet."
        level = Health.DEGRADED
        clue_kind = "membership_change"
        lingers_ns = 0
    else:
        text = "The member list was changed."
        level = Health.HEALTHY
        clue_kind = "membership_change:note"
        lingers_ns = context.now_ns - max(change.at_ns for change in recent)

    clues = [Clue(kind=clue_kind, text=text), *marks]
    clues += local_clues(context, "membership_change", "")
    for node in sorted({change.node for change in recent} & context.evidence.valid_observers.keys()):
        if any(measurement.is_receiving_snapshot for measurement in context.evidence.measurements(node)):
            clue_text = f"{node} is receiving the data as a snapshot."
            report = context.evidence.valid_observers[node].report
            clues.append(Clue(kind="membership_change:snapshot", node=node, text=clue_text, message=report.measured))

    until_ns = None
    if not waiting and all(_is_unmonitored(context, change) for change in recent):
        since_ns = min(change.after_ns for change in recent)
        until_ns = context.state.woke_ns
        detail = _unordered_changes_text(recent)

    yield Finding(
        text=text,
        level=level,
        since_ns=since_ns,
        until_ns=until_ns,
        lingers_ns=lingers_ns,
        detail=detail,
        clues=tuple(clues),
    )


def _is_unmonitored(context: RuleContext, change: MemberChange) -> bool:
    """Return whether a change was found by comparing a member list with one from before a sleep or the launch."""
    return 0 < change.after_ns < context.state.woke_ns <= change.at_ns


def _unordered_changes_text(member_changes: Sequence[MemberChange]) -> str:
    """Describe changes whose order is unknown, such as `n1 was removed and n4 was added`."""
    phrases = []
    for kind in ("removed", "added"):
        if names := sorted_names({change.node for change in member_changes if change.kind == kind}):
            verb = "was" if len(names) == 1 else "were"
            phrases.append(f"{members_text(names)} {verb} {kind}")
    return names_text(phrases)


def _changes_text(context: RuleContext, member_changes: Iterable[MemberChange], since_ns: int) -> str:
    """Describe the most recent changes in chronological order, such as `n1 removed, n4 added as a learner`.

    Args:
        context: The rule context.
        member_changes: The additions and removals, in any order.
        since_ns: The time of the first change. Limits how far back to check whether an added member was a learner.
    """
    phrases = []
    oldest_first = sorted(member_changes, key=lambda change: change.at_ns)
    for kind, group in groupby(oldest_first, lambda change: change.kind):
        names = sorted_names({change.node for change in group})
        phrase = f"{members_text(names)} {kind}"
        if kind == "added" and all(_was_learner(context, node, since_ns) for node in names):
            phrase += " as a learner" if len(names) == 1 else " as learners"
        phrases.append(phrase)

    if len(phrases) > _MAX_PHRASES:
        phrases = ["…", *phrases[1 - _MAX_PHRASES :]]
    return ", ".join(phrases)


def _mark(context: RuleContext, change: MemberChange, number: int) -> Clue:
    """Create the timeline marker for a membership change, such as `n4 was added`.

    A new member's name is only known once it has started. The marker then gets a higher priority, so that it replaces
    the incident's earlier, unnamed marker.

    Args:
        context: The rule context.
        change: The addition or removal.
        number: The change's index among the changes of its kind. Identifies the marker even if the name changes.
    """
    member = context.state.members.get(change.node)
    caveat = f" {UNMONITORED}" if _is_unmonitored(context, change) else ""
    return Clue(
        kind=f"membership_change:{change.kind}:{number}",
        at_ns=change.at_ns,
        mark=f"{change.node} was {change.kind}{caveat}",
        value=float(member is not None and member.is_started),
    )


def _was_learner(context: RuleContext, node: str, since_ns: int) -> bool:
    spans = context.state.role_spans.get(node, ())
    return any(span.role is Role.LEARNER and span.since_ns >= since_ns - CHANGE_PAUSE_NS for span in spans)


RULE = Rule(
    name="membership_change",
    condition=_find,
    reads="the member lists",
    rank=12,
    label="Membership change",
    active="membership is changing ({detail})",
    resolved="membership changed ({detail})",
    why="the cluster agreed on a new member list: {detail}",
    has_end=False,
    advice=(
        Step(
            "Start each new member before the next change.",
            "If it is a voting member, it already counts towards the quorum.",
            ToolQuery.MEMBER_LIST,
        ),
    ),
    variants=VARIANTS,
    review=(Step("Check that the member list is correct.", command=ToolQuery.MEMBER_LIST),),
    is_planned=True,
)
