"""Relate a graph to its threshold: the lines that the threshold applies to, and the bands of its breaches."""

from collections.abc import Iterable
from operator import attrgetter

from helios_desktop.core.graphs.definitions import GraphDefinition, GraphLine
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.timeline.fault_bars import FaultBar


def is_line_beyond(graph: GraphDefinition, line: GraphLine, value: float) -> bool:
    """Return whether a line's value is beyond the graph's threshold, which applies to only one latency statistic."""
    statistic = graph.latency_choice.rpartition(":")[2]
    if statistic == "avg":
        # If the gateway sends totals, the mean per interval takes the place of the average.
        return not (line.key.is_bound or line.is_total) and graph.is_beyond(value)
    return statistic in ("", line.key.stat) and graph.is_beyond(value)


def bars_on(graph: GraphDefinition, bars: Iterable[FaultBar]) -> list[FaultBar]:
    """Return the bars of the breaches of this graph's threshold."""
    key = graph.threshold_key
    return [bar for bar in bars if bar.row.breach is not None and bar.row.breach.graph == key]


def breached_thresholds(bars: Iterable[FaultBar]) -> dict[str, Threshold]:
    """Return the threshold of each graph's latest breach, by `threshold_key`, for views that have no settings."""
    breaches = filter(None, (bar.row.breach for bar in sorted(bars, key=attrgetter("since_ns"))))
    return {breach.graph: breach.threshold for breach in breaches}
