"""Graphs of arrays of samples, which are 5 s apart and start at the epoch."""

from dataclasses import replace

import numpy as np

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.definitions import LATENCIES, GraphDefinition, GraphLine, Quantity
from helios_desktop.core.graphs.graph import GraphRow, VisibleData
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.samples import Array, Samples
from helios_desktop.core.projection.history.series import SeriesKey, Stat
from helios_protocol.timestamps import NS

PERIOD_S = 5


def visible(lines: dict[Stat, Array], first: int = 0, count: int | None = None) -> VisibleData:
    """Return one line per statistic, with `count` samples in view, or all of them."""
    total = len(next(iter(lines.values())))
    times_s = PERIOD_S * np.arange(total, dtype=np.float64)
    series = {SeriesKey("peer", "node1", stat): Samples(times_s, values, np.empty(0)) for stat, values in lines.items()}
    now_ns = (first + (count or total) - 1) * PERIOD_S * NS
    state = ClusterState()
    scale = TimeScale(first * PERIOD_S * NS, now_ns, 700)
    return VisibleData([GraphPeriod(0, now_ns, state, series)], scale, now_ns, state)


def graph_of(data: VisibleData, quantity: Quantity = LATENCIES, *, is_log: bool | None = None) -> GraphRow:
    """Return a graph with a line for each series."""
    definition = GraphDefinition(
        "test", "Test", quantity, lambda keys, _state: [GraphLine(key.stat, key) for key in keys]
    )
    graph = GraphRow(replace(definition, is_log=is_log))
    graph.update(data)
    return graph
