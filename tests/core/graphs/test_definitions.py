"""Which graphs there are."""

from typing import get_args

import pytest

from helios_desktop.core.cluster.history.series import Series, SeriesKey, SeriesKind
from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.core.graphs.definitions import measured_graphs, metric_graphs, standard_graphs
from tests.support.fakes import FakeCluster


@pytest.mark.parametrize("kind", sorted(set(get_args(SeriesKind)) - {"rpc", "rpc_range", "peer", "held", "messages"}))
def test_each_kind_of_series_has_a_graph(kind: SeriesKind) -> None:
    live = FakeCluster()
    live.go_live()
    series, book = Series(), live.monitor.series
    key = SeriesKey(kind, next(iter(GRAPHS)) if kind == "measured" else "", "value")
    book.put(key, series)
    graphs = [*standard_graphs(), *measured_graphs(book.keys()), *metric_graphs(book.keys(), live.monitor.state)]
    lines = {line.key for graph in graphs for line in graph.lines(book.keys(), live.monitor.state)}
    assert key in lines


@pytest.mark.parametrize("name", GRAPHS)
def test_graph_of_a_rule_is_offered_only_if_it_has_a_series(name: str) -> None:
    (graph,) = measured_graphs([SeriesKey("measured", name, "value", "10.0.0.1:2379")])
    declared = GRAPHS[name]
    assert (graph.key, graph.quantity.unit, graph.threshold) == (name, declared.unit, declared.threshold)
