"""Report each graph once: what changed, and on which nodes."""

import math
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from helios_desktop.core.comparison.lines import Mask, SampledGraphs
from helios_desktop.core.comparison.rule import Outcome, Scale, Verdict
from helios_desktop.core.diagnosis.health.replication import IN_FLIGHT_LAG
from helios_desktop.core.graphs.definitions import LAG, GraphDefinition
from helios_desktop.core.graphs.samples import Array
from helios_desktop.core.journal.database import check_cancelled

Rule = Callable[[Array, Array, Scale], Verdict]
_NEGLIGIBLE_SHARE: Final = 0.05
"""Share of a graph's built-in threshold below which a difference does not matter."""
_CLOCK_OR_TOTAL: Final = re.compile(r"uptime|timestamp|_(total|index|time_seconds)($|\{)", re.IGNORECASE)


class GraphChange(NamedTuple):
    """The result for one graph. `lines` names those that changed alike, and `remark` what `verdict` would hide."""

    graph: GraphDefinition
    verdict: Verdict
    lines: Sequence[str] = ()
    remark: str = ""


def rank(verdict: Verdict) -> tuple[int, float]:
    """Sort key, most important first: by the kind of change, then by its factor."""
    outcome, before, after, _onset = verdict
    size = abs(math.log(after / before)) if before and after and 0 < after / before < math.inf else math.inf
    return list(Outcome).index(outcome), -size if outcome.is_change else 0


def graph_changes(sampled: SampledGraphs, rule: Rule, is_judged: Mask) -> Iterator[GraphChange]:
    """Yield one result per graph. `is_judged` marks the steps of each range that `rule` needs."""
    metrics = [sampled.lines[key] for key, graph in sampled.graphs.items() if graph.metric]
    nodes = {node for lines in metrics for node in lines}
    heard = {node: sampled.has_value(lines[node] for lines in metrics if node in lines) for node in nodes}
    for key, graph in sampled.graphs.items():
        check_cancelled()
        if not (lines := sampled.lines[key]):
            yield GraphChange(graph, Verdict(Outcome.TOO_LITTLE))
        elif not _only_grows(graph, lines):
            with np.errstate(all="ignore"):  # a server's values can overflow a sum
                change = _new_or_gone(sampled, graph, rule, heard) or _change(sampled, graph, rule, is_judged)
            if len(nodes) == 1 and graph.metric and change.verdict.outcome.is_change:
                change = change._replace(remark=_new_role(sampled, min(nodes), change.verdict))
            yield change


def _only_grows(graph: GraphDefinition, lines: Mapping[str, Array]) -> bool:
    """Return whether a gauge is named like a clock or a total, and behaves like one."""
    if graph.metric is None or graph.metric.kind != "gauge" or not _CLOCK_OR_TOTAL.search(graph.metric.name):
        return False
    moves = np.diff(list(lines.values()))
    return bool(np.count_nonzero(moves > 0) > 10 * (len(lines) + np.count_nonzero(moves < 0)))


def _new_or_gone(
    sampled: SampledGraphs, graph: GraphDefinition, rule: Rule, heard: Mapping[str, Mask]
) -> GraphChange | None:
    """A metric is absent only while its senders' other metrics arrive, and if none was left out for lack of room."""
    if graph.metric is None or graph.metric.kind == "mean" or not sampled.has_all_metrics:
        return None
    lines = sampled.lines[graph.key]
    presence = np.where(np.any([heard[node] for node in lines], axis=0), sampled.has_value(lines.values()), np.nan)
    verdict = rule(presence[0], presence[1], Scale(sampled.step_s)) if (presence == 0).any() else Verdict(Outcome.SAME)
    if abs(verdict.direction) < 2 or {verdict.before, verdict.after} != {0, 1}:
        return None
    value = float(np.nanmedian(list(lines.values())))
    found = Verdict(Outcome.NEW, None, value) if verdict.after else Verdict(Outcome.GONE, value)
    return GraphChange(graph, found._replace(onset=verdict.onset))


def _change(sampled: SampledGraphs, graph: GraphDefinition, rule: Rule, is_judged: Mask) -> GraphChange:
    lines, period_s = sampled.lines[graph.threshold_key], sampled.periods_s[graph.threshold_key]
    repeats = max(1, min(round(period_s / sampled.step_s), sampled.count // 8))
    negligible = _NEGLIGIBLE_SHARE * graph.threshold if math.isfinite(graph.threshold) else 0
    is_counter = graph.metric is not None and graph.metric.kind == "counter"
    scale = Scale(sampled.step_s, IN_FLIGHT_LAG if graph.key == LAG else negligible, repeats, is_counter)

    def verdict_of(rows: Array) -> Verdict:
        lacking = np.count_nonzero((np.isnan(rows) & is_judged).any(axis=0))
        return rule(rows[0], rows[1], scale) if 2 * lacking <= is_judged[1].sum() else Verdict(Outcome.TOO_LITTLE)

    # An election moves the leader's work to another node. Ranks hide that, but misname a change on one node.
    results = [(name, verdict_of(rows)) for name, rows in lines.items()]
    if len(lines) > 1 and any(_complexity(results)):
        ranked = [(name, verdict_of(rows)) for name, rows in _by_rank(lines)]
        results = min(results, ranked or results, key=_complexity)

    results.sort(key=lambda result: (rank(result[1]), -(result[1].after or 0)))
    alike = [result for result in results if result[1].direction == results[0][1].direction != 0] or results[:1]
    name, verdict = alike[(len(alike) - 1) // 2]
    names = list(dict.fromkeys([name, *(other for other, _verdict in alike)]))
    if len(lines) == 1 or verdict.outcome is Outcome.TOO_LITTLE:
        names = []
    elif len(alike) >= max(2, len(results), sampled.node_count - graph.is_followers_only):
        names = ["all followers" if graph.is_followers_only else "all nodes"]
    top_name, top = alike[0]
    remark = f"{top_name} reached {graph.value_text(top.after or 0)}" if rank(verdict)[1] - rank(top)[1] > 1 else ""
    return GraphChange(graph, verdict, names, remark)


def _by_rank(lines: Mapping[str, Array]) -> Iterator[tuple[str, Array]]:
    """Yield the highest value at each step, the second highest, and so on, each with its usual node of late."""
    values = np.array(list(lines.values()))
    for holders in np.argsort(-values, axis=0):  # NaN comes last
        rows = np.take_along_axis(values, holders[None], axis=0)[0]
        if len(late := holders[~np.isnan(rows)]) > rows.shape[1] // 50:
            yield list(lines)[np.bincount(late[-len(late) // 4 :]).argmax()], rows


def _complexity(results: Sequence[tuple[str, Verdict]]) -> tuple[int, int, int]:
    """Order two accounts of the same graph: fewer unknown lines, fewer kinds of change, fewer changed lines."""
    directions = [verdict.direction for _name, verdict in results if verdict.direction]
    unknown = sum(verdict.outcome is Outcome.TOO_LITTLE for _name, verdict in results)
    return unknown, len(set(directions)), len(directions)


def _new_role(sampled: SampledGraphs, node: str, verdict: Verdict) -> str:
    old, new = sampled.leads[node]
    if onset := verdict.onset:
        near = sampled.count // 12
        old, new = new[max(0, onset.last - near) : onset.last + 1], new[onset.first : onset.first + near]
    led, leads = (np.count_nonzero(side == 1) > np.count_nonzero(side == 0) for side in (old, new))
    if led == leads or np.isnan(old).all() or np.isnan(new).all():
        return ""
    return f"{node}'s role changed: it {'became' if leads else 'stopped being'} the leader"
