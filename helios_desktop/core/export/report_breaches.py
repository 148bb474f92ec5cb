"""Add the graphs whose thresholds were breached to a report's charts."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import islice
from typing import Final

from msgspec import structs

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import GraphDefinition, GraphLine, threshold_graph
from helios_desktop.core.graphs.periods import SeriesSource
from helios_desktop.core.graphs.rates import counter_rates
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.projection.history.series import Series, SeriesKey, SeriesLike

MAX_BREACHED_GRAPHS: Final = 10


def with_breached_graphs(
    graphs: Sequence[GraphDefinition], thresholds: Mapping[str, Threshold], series: Collection[SeriesKey]
) -> list[GraphDefinition]:
    """Return `graphs` with their thresholds, followed by the other graphs that have one.

    Args:
        graphs: The graphs that the chart shows anyway.
        thresholds: The breached thresholds, by `GraphDefinition.threshold_key`.
        series: The keys of all known series.
    """
    all_graphs = list(graphs)
    shown_lines = [graph.main_lines(series, ClusterState()) for graph in graphs]
    for key, threshold in islice(thresholds.items(), MAX_BREACHED_GRAPHS):
        if (graph := threshold_graph(key, series)) is None:
            continue
        lines = graph.main_lines(series, ClusterState())
        if lines not in shown_lines:
            all_graphs.append(graph)
            shown_lines.append(lines)

        place = shown_lines.index(lines)
        all_graphs[place] = replace(
            all_graphs[place],
            threshold=threshold.limit,
            custom_threshold=threshold,
            latency=graph.latency,
        )
    return all_graphs


def plotted_series(store: SeriesSource, key: SeriesKey) -> SeriesLike | None:
    """Return the values that a graph shows for a series, or None if there are none. A counter is shown as its rate."""
    series = store.get(key)
    if series is None or key.kind != "counter":
        return series
    delays = store.get(key.delays) or Series()
    rates = counter_rates(series, delays).shown
    return rates if len(rates.times_s) else None


def as_plotted(line: GraphLine) -> GraphLine:
    """Return the line for a `plotted_series`, whose rates must not be taken for a counter's totals."""
    return line._replace(key=structs.replace(line.key, kind="gauge")) if line.key.kind == "counter" else line
