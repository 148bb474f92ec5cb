"""Rule helpers and advice for the Helios Go server, which does not replicate membership changes."""

from typing import Final

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Step, Variant
from helios_desktop.core.model.fault import Clue
from helios_protocol.sorting import sorted_names

_ADVICE: Final = (
    Step("Give all nodes the same peers, also in their configuration.", "Each new leader uses its own member list."),
    Step("Stop a node that the leader does not know.", "It gets no heartbeats, and starts one election after another."),
)
VARIANTS: Final = {
    "local": Variant("on the Go server, a membership change never reaches the other nodes", _ADVICE, _ADVICE)
}


def local_clues(context: RuleContext, cause: str, text: str) -> tuple[Clue, ...]:
    """Return a clue that switches an incident to the explanation and advice for the Helios Go server.

    That server does not replicate membership changes, so they stay local to one node. For servers that do replicate
    them, the tuple is empty and the rule's default text applies.

    Args:
        context: The rule context.
        cause: The name of the rule whose finding gets the clue, such as "flapping".
        text: The message shown as evidence, usually the finding's own text, or "" for none.
    """
    return () if context.evidence.capabilities.spreads_membership else (Clue(kind=f"{cause}:local", text=text),)


def unknown_members(context: RuleContext, node: str) -> list[str]:
    """Return the sorted IDs of the members that are missing from the member list of `node`.

    The list should contain every member that another node lists or that was recently added, unless it has since been
    removed. The result is empty if the server replicates membership changes, or if `node` has no valid member list.
    """
    lists = {
        other: {member.id for member in observer.report.members.value}
        for other, observer in context.evidence.valid_observers.items()
        if observer.report.members is not None
    }
    if context.evidence.capabilities.spreads_membership or node not in lists:
        return []

    last_changes = {change.node: change.kind for change in context.state.changes if change.kind in ("added", "removed")}
    expected_nodes = set(last_changes).union(*lists.values())
    return sorted_names(other for other in expected_nodes - lists[node] if last_changes.get(other) != "removed")
