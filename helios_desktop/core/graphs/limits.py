"""Relate a graph to its threshold: the lines that the threshold applies to, and the bands of its breaches."""

from collections.abc import Iterable, Iterator, Sequence
from operator import attrgetter

from helios_desktop.core.graphs.definitions import GraphDefinition, GraphLine
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.model.times import RangeNs, without
from helios_desktop.core.timeline.fault_bars import FaultBar
from helios_protocol.timestamps import EpochNs


def is_line_beyond(graph: GraphDefinition, line: GraphLine, value: float) -> bool:
    """Return whether a line's value is beyond the graph's threshold, which applies to only one latency statistic."""
    statistic = graph.latency.variant if graph.latency else ""
    if statistic == "avg":
        # If the gateway sends totals, the mean per interval takes the place of the average.
        return not (line.key.is_bound or line.is_total) and graph.is_beyond(value)
    return statistic in ("", line.key.stat) and graph.is_beyond(value)


def bars_on(graph: GraphDefinition, bars: Iterable[FaultBar]) -> list[FaultBar]:
    """Return the bars of the breaches of this graph's threshold."""
    key = graph.threshold_key
    return [bar for bar in bars if bar.row.breach is not None and bar.row.breach.graph == key]


def observed_parts(bars: Iterable[FaultBar], no_data: Sequence[RangeNs], end_ns: EpochNs) -> Iterator[FaultBar]:
    """Yield the parts of the bars outside `no_data`, which is sorted. An ongoing bar lasts until `end_ns`."""
    for bar in bars:
        period = bar.since_ns, bar.until_ns or end_ns
        for since_ns, until_ns in without(period, no_data):
            if since_ns < until_ns or (since_ns, until_ns) == period:
                yield bar._replace(since_ns=since_ns, until_ns=until_ns)


def breached_thresholds(bars: Iterable[FaultBar]) -> dict[str, Threshold]:
    """Return the threshold of each graph's latest breach, by `threshold_key`, for views that have no settings."""
    breaches = filter(None, (bar.row.breach for bar in sorted(bars, key=attrgetter("since_ns"))))
    return {breach.graph: breach.threshold for breach in breaches}
