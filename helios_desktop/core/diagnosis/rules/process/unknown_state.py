"""Detect a member that reports a non-Raft state, such as `Shutdown`, and is not following the leader."""

from collections.abc import Iterator

from msgspec.structs import replace

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.lost_members import loss_finding, partitioned_members
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, SILENCE, Rule, Step
from helios_desktop.core.model.health import Finding


def _find(context: RuleContext) -> Iterator[Finding]:
    for member in partitioned_members(context):
        if member.other_role and member.reason is not None:
            yield replace(loss_finding(member, member.reason.text), detail=f"state “{member.other_role}”")


RULE = Rule(
    name="unknown_state",
    condition=_find,
    reads="the state, the term, the leader and the commit index that each member reports",
    rank=29,
    label="Not taking part",
    active="{nodes} take{s} no part ({detail})",
    resolved="{nodes} took no part{duration} ({detail})",
    is_detail_of_one=True,
    why="{who} reported a state that Helios Desktop does not know, and did not follow the leader",
    advice=(Step("Check {node}'s log around {at}.", command=ON_HOST + "{log}"),),
    review=None,
    explains=SILENCE | {"partitioned"},
)
