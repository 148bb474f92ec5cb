"""Detect a confirmed write outage in a cluster that has, or very recently had, a leader."""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Scope, Step, ToolQuery
from helios_desktop.core.model.health import Finding, Health, Writes
from helios_desktop.core.text.sentences import members_text
from helios_protocol.sorting import sorted_names


def _find(context: RuleContext) -> Iterator[Finding]:
    verdict = context.writes
    if verdict.writes is not Writes.STOPPED or context.leadership.exists is False:
        return

    leader = context.leadership.leader or ""
    blocked = verdict.blocked
    node = leader if leader in blocked else min(blocked, default="")
    text = f"{node} {blocked[node]}." if node else "The cluster is not applying any writes."
    others = sorted_names(other for other, why in blocked.items() if other != node and why == blocked[node])
    if others:
        text += f" The same goes for {members_text(others)}."
    yield Finding(text=text, level=Health.CRITICAL, since_ns=context.outage_since_ns)


RULE = Rule(
    name="writes_stopped",
    condition=_find,
    reads="the indices and revisions of the members, and the writes that wait or fail",
    scope=Scope.EFFECT,
    rank=91,
    label="Blocked",
    active="writes are stopped",
    resolved="the leader committed nothing",
    why="writes stop if a cluster applies no entries, even with a leader. No cause was found",
    has_end=False,
    advice=(
        Step(
            "Check the disks of all members.",
            "An entry is not committed until a majority has written it.",
            ON_HOST + "iostat -x 1",
        ),
        Step("Check the network between the members,", "also with large packets."),
        Step("Compare the status of all members.", "", ToolQuery.STATUS),
    ),
    review=(
        Step(
            "Look for a slow disk and for lost connections in each member's log.",
            command=ON_HOST + "{log}",
        ),
    ),
    graphs=("commit_rate", "lag"),
    mentions_writes=True,
)
