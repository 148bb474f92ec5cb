"""Detect a member that has not applied any of its pending committed entries for 5 s."""

import dataclasses
from collections.abc import Iterator

from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.cluster.rules.load import not_applying
from helios_desktop.core.cluster.rules.statuses import unchanged
from helios_desktop.core.model.health import Finding
from helios_desktop.etcd.rules.metrics import covers, standstill


def _find(facts: RuleContext) -> Iterator[Finding]:
    return (found for found in not_applying.RULE.condition(facts) if not _has_other_cause(facts, found.nodes[0]))


def _has_other_cause(facts: RuleContext, node: str) -> bool:
    report = facts.evidence.valid_observers[node].report
    latest = facts.evidence.measurements(node)[-2:]
    if covers(facts, standstill(facts, report)):
        return True
    if any(measurement.is_defragmenting or measurement.is_receiving_snapshot for measurement in latest):
        return True
    # An overloaded member still makes progress, with long pauses in between.
    behind = unchanged(report, lambda status: status.unapplied > 0)
    is_overloaded = facts.recent(node, "overload", facts.now_ns - behind[0].at_ns) is not None
    return is_overloaded and behind[0].applied_index != behind[-1].applied_index


RULE = dataclasses.replace(not_applying.RULE, condition=_find, graphs=("pending", "lag"))
