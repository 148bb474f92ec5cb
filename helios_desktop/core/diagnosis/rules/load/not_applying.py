"""Detect a member that has not applied any of its pending committed entries for 5 s."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.diagnosis.health.applying import has_unapplied_writes
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import ON_HOST, Rule, Step, is_participating
from helios_desktop.core.diagnosis.rules.statuses import trailing_run
from helios_desktop.core.model.health import Finding
from helios_desktop.core.text.formatting import count_text
from helios_protocol.timestamps import NS

_STUCK_NS: Final = 9 * NS // 2
"""Time without applying an entry after which a member is considered stuck: 5 s, minus a margin for polling jitter."""


def _find(context: RuleContext) -> Iterator[Finding]:
    applied = context.state.writes.applied
    for node, observer in context.evidence.valid_observers.items():
        report = observer.report
        status = context.evidence.status(node)
        if status is None or not report.statuses:
            continue
        if not all(has_unapplied_writes(context.evidence, recent) for recent in report.statuses[-2:]):
            continue
        stuck = trailing_run(report, lambda status: (status.applied_index, status.unapplied > 0))
        if len(stuck) > 2 and status.after_ns - stuck[0].at_ns >= context.evidence.scale_duration(_STUCK_NS):
            since_ns = stuck[0].after_ns
            if context.writes.is_hung and applied is not None:
                since_ns = min(since_ns, applied.waiting_ns)  # the members report in turn, but all caused the outage
            yield Finding(
                nodes=(node,),
                text=f"{node} has applied none of the committed entries after {status.applied_index}.",
                evidence=report.last_report,
                since_ns=since_ns,
                detail=f"{count_text(status.unapplied)} behind",
                value=status.unapplied,
            )


def _reports_status(context: RuleContext, node: str) -> bool:
    return is_participating(context, node) and context.evidence.status(node) is not None


RULE = Rule(
    name="not_applying",
    condition=_find,
    reads="the commit index and the applied index of each member",
    rank=36,
    label="Not applying",
    active="{nodes} {is} not applying entries",
    resolved="{nodes} {was} not applying entries{duration}",
    why="a member that receives entries without applying them has stale data",
    advice=(
        Step(
            "Read {node}'s log since {at}.",
            "A very expensive request or a compaction can block all later ones.",
            ON_HOST + "{log}",
        ),
        Step("Check the disk that holds its database.", command=ON_HOST + "iostat -x 1 5"),
        Step("Send clients to {peers} in the meantime.", "A member that applies nothing has stale data."),
    ),
    review=(
        Step(
            "Look for an expensive request or a compaction in {node}'s log.",
            "One can block all later ones.",
            ON_HOST + "{log}",
        ),
    ),
    graphs=("lag",),
    can_see=_reports_status,
    disturbs=True,
)
