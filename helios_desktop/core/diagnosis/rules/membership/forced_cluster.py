"""Detect members being dropped without the agreement of a quorum, as happens with `--force-new-cluster`."""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import Procedure, Rule, Step
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Clue
from helios_desktop.core.model.health import Finding


def _find(context: RuleContext) -> Iterator[Finding]:
    text = f"No quorum agreed to the new list. Writes that only the dropped {context.state.noun}s had are lost."
    for change in context.state.changes:
        if change.kind == "dropped" and change.node in context.members:
            # Timestamp the clue explicitly: the incident usually started much earlier, when the members were lost.
            clues = (Clue(kind="forced_cluster", at_ns=change.at_ns, text=text),)
            yield Finding(
                nodes=(change.node,), text=text, since_ns=change.at_ns, severity=Severity.CRITICAL, clues=clues
            )


RULE = Rule(
    name="forced_cluster",
    condition=_find,
    reads="the member lists",
    rank=6,
    label="Dropped",
    active="a new cluster was forced, without {nodes}",
    resolved="a new cluster was forced, without {nodes}",
    why="a member was started with the option that forces a new cluster",
    has_end=False,
    advice=(
        Step("Do not start the dropped members with their old data.", "They could form a second cluster."),
        Step("Back up each member into a new file, including the dropped ones.", link=Procedure.BACK_UP),
        Step("Remove the option that forced the cluster,", "or the next restart drops all members again."),
        Step("Then add the other members again, one at a time.", link=Procedure.CHANGE_MEMBERS),
    ),
    review=None,
)
