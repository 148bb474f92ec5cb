"""Which graphs there are."""

from typing import get_args

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.series import Series, SeriesKey, SeriesKind
from helios_desktop.qt.graphs.definitions import disk_graphs, metric_graphs, standard_graphs
from tests.qt.scene import Story


@pytest.mark.parametrize("kind", sorted(set(get_args(SeriesKind)) - {"rpc", "peer"}))  # these two are latencies
def test_each_kind_of_series_has_a_graph(qapp: QApplication, live: Story, kind: SeriesKind) -> None:
    series, book = Series(), live.monitor.series
    book.put(SeriesKey(kind, "", "value"), series)
    graphs = [*standard_graphs(), *disk_graphs(book.keys()), *metric_graphs(book.keys())]
    lines = {line.key for graph in graphs for line in graph.lines(book.keys(), live.monitor.state)}
    assert SeriesKey(kind, "", "value") in lines
