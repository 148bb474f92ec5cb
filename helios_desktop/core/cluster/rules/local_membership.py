"""Rule helpers and advice for the Helios Go server, which does not replicate membership changes."""

from typing import Final

from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.cluster.rules.rule import Step, Variant
from helios_desktop.core.model.incident import Clue
from helios_protocol.sorting import sorted_names

_ADVICE: Final = (
    Step("Give all nodes the same peers, also in their configuration.", "Each new leader goes by its own list."),
    Step("Stop a node that the leader does not know.", "It gets no heartbeats, and starts one election after another."),
)
VARIANTS: Final = {
    "local": Variant("on the Go server, a change of membership never reaches the other nodes", _ADVICE, _ADVICE)
}


def local_clues(context: RuleContext, cause: str, text: str) -> tuple[Clue, ...]:
    """Return evidence to attach to a finding, noting that membership changes are not replicated.

    An incident with this evidence shows text specific to the Go server instead of the rule's default text. The result
    is empty if the server does replicate membership changes.

    Args:
        context: The rule context.
        cause: The name of the rule, such as "flapping".
        text: The message shown as evidence, usually the finding's own text. May be empty.
    """
    return () if context.evidence.capabilities.spreads_membership else (Clue(kind=f"{cause}:local", text=text),)


def unknown_members(context: RuleContext, node: str) -> list[str]:
    """Return the sorted IDs of the members that are missing from the member list of `node`.

    A member is expected if another node lists it or it was recently added. Members that have since been removed are not
    expected. The result is empty if the server replicates membership changes, or if `node` has no valid member list.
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
