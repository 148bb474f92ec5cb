"""Detect two processes that claim the same member ID.

This is reported as a single configuration error rather than a stream of role changes.
"""

from collections import Counter
from collections.abc import Iterator

from helios_desktop.core.cluster.observer_state import NOT_CONNECTED
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Rule, Scope, Step, ToolQuery
from helios_desktop.core.model.health import Finding


def _find(context: RuleContext) -> Iterator[Finding]:
    nodes = set(context.evidence.duplicates)
    # Keep an earlier finding alive while both processes are connected. They may both be followers for a while, and then
    # look like one member with two addresses.
    observers = context.state.observers.values()
    claims = Counter(observer.node for observer in observers if observer.connection.phase not in NOT_CONNECTED)
    nodes.update(node for node, count in claims.items() if node and count > 1 and context.recent(node, "duplicate_id"))
    if nodes:
        text = "This is a configuration error. Until it is fixed, the health of the cluster is uncertain."
        yield Finding(nodes=tuple(sorted(nodes)), text=text)


RULE = Rule(
    name="duplicate_id",
    condition=_find,
    reads="the id, the role and the member list that each address reports",
    scope=Scope.CONDITION,
    rank=4,
    label="Duplicate id",
    active="two processes claim the id {nodes}",
    resolved="two processes claimed the id {nodes}{duration}",
    why="if two processes are configured with one id, reports about that member are uncertain",
    advice=(
        Step("Find out which processes use {node}'s id.", command=ToolQuery.MEMBER_LIST),
        Step("Give one of them a different id.", "Until then, reports about {node} are uncertain."),
    ),
    review=(Step("Check that each member has a unique id.", command=ToolQuery.MEMBER_LIST),),
)
