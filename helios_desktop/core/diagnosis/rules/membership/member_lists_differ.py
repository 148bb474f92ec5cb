"""Detect member lists that disagree for 6 s, which is longer than a change takes to propagate (Raft paper §6).

This is a notice. On the Go server, which does not replicate membership, it degrades health after a minute.
"""

from collections.abc import Iterator
from itertools import combinations
from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.local_membership import VARIANTS, local_clues
from helios_desktop.core.diagnosis.rules.rule import Rule, Scope, Step, ToolQuery
from helios_desktop.core.model.health import Finding, Health
from helios_desktop.core.model.member_report import ListedMember
from helios_desktop.core.model.thresholds import PLANNED_NS
from helios_desktop.core.text.sentences import members_text
from helios_protocol.timestamps import NS, EpochNs

_GRACE_NS: Final = 6 * NS
"""Time for which member lists may differ before the rule fires.

The list may be polled less often than the status, so a change is not seen on all members at once.
"""


def _find(context: RuleContext) -> Iterator[Finding]:
    if context.recent(cause="split_brain") is not None:
        return  # already covered by the split brain finding
    observers = context.evidence.valid_observers
    reports = {node: observer.report for node, observer in observers.items() if not context.evidence.is_joining(node)}
    lists = [
        (node, report.members)
        for node, report in reports.items()
        if report.members is not None and not report.is_locked_out
    ]
    earlier = context.recent(cause="member_lists_differ")
    # A reconnect renews a list's time, which must not interrupt the finding.
    grace_ns = context.evidence.scale_duration(_GRACE_NS) if earlier is None else 0
    for (node, first), (other, second) in combinations(lists, 2):
        disputed = set(map(_identity, first.value)) ^ set(map(_identity, second.value))
        since_ns = max(first.at_ns, second.at_ns)
        if disputed and min(reports[node].reported_ns, reports[other].reported_ns) >= since_ns + grace_ns:
            names = sorted({member.id for member in (*first.value, *second.value) if _identity(member) in disputed})
            text = f"{node} and {other} disagree on {members_text(names)}, and so on the quorum."
            clues = local_clues(context, "member_lists_differ", text)
            level = _level(context, since_ns if earlier is None else earlier.since_ns)
            yield Finding(text=text, level=level, evidence=second.observation, since_ns=since_ns, clues=clues)
            return


def _level(context: RuleContext, since_ns: EpochNs) -> Health:
    if context.evidence.capabilities.spreads_membership or context.now_ns - since_ns < PLANNED_NS:
        return Health.HEALTHY
    return Health.DEGRADED


def _identity(member: ListedMember) -> str:
    return member.member_id or member.id


RULE = Rule(
    name="member_lists_differ",
    condition=_find,
    reads="the member list of each member",
    scope=Scope.CONDITION,
    rank=66,
    label="Member lists differ",
    active="the member lists differ",
    resolved="the member lists differed{duration}",
    why="member lists differ until a membership change has reached all members",
    advice=(
        Step("Compare the member lists.", command=ToolQuery.MEMBER_LIST),
        Step("Check the differing member's lag,", "and whether it was removed without being stopped."),
    ),
    variants=VARIANTS,
    review=(Step("Check that the member list is correct.", command=ToolQuery.MEMBER_LIST),),
)
