"""Detect degraded writes: the cluster still applies writes, but some fail or are delayed by at least 0.5 s."""

from collections.abc import Iterator

from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Scope, Step
from helios_desktop.core.model.fault import FAILED_CLUE, Clue
from helios_desktop.core.model.health import Finding, Writes
from helios_desktop.core.text.sentences import members_text
from helios_protocol.sorting import sorted_names


def _find(context: RuleContext) -> Iterator[Finding]:
    if context.writes.writes is Writes.SLOW:
        nodes = tuple(sorted_names(context.writes.troubled))
        text = f"Client writes are waiting or failing on {members_text(nodes)}."
        clues = [Clue(kind="slow_writes", node=nodes[0] if len(nodes) == 1 else "", text=text)]
        per_member = map(context.evidence.measurements, nodes)
        if any(measurements[-1].failed for measurements in per_member if measurements):
            clues.append(Clue(kind=FAILED_CLUE))
        yield Finding(nodes=nodes, text=text, clues=tuple(clues))


RULE = Rule(
    name="slow_writes",
    condition=_find,
    reads="the indices and revisions of the members, and the writes that wait or fail",
    scope=Scope.EFFECT,
    rank=93,
    label="Slow writes",
    active="writes are slow{duration}",
    resolved="writes were slow{duration}",
    why="slow writes make clients wait. No cause was found",
    advice=(
        Step("Check load and disk I/O on {nodes}.", "", ON_HOST + "iostat -x 1"),
        Step("Look for slow requests in the log from {at} on."),
    ),
    review=(Step("Look for slow requests in {node}'s log.", command=ON_HOST + "{log}"),),
    graphs=("commit_rate",),
    is_slowness=True,
    mentions_writes=True,
)
