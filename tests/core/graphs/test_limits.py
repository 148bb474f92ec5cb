"""Tests for the lines that a threshold applies to."""

from dataclasses import replace

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import latency_graph
from helios_desktop.core.graphs.limits import is_line_beyond
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.projection.history.series import RANGE_STATS, SeriesKey

RANGES = [SeriesKey("rpc_range", "append_entries", stat) for stat in RANGE_STATS]
TOTALS = [*RANGES, SeriesKey("rpc_range", "append_entries", "interval mean")]
PERCENTILES = [SeriesKey("peer", "node2", "p50"), SeriesKey("peer", "node2", "p99")]


@pytest.mark.parametrize(
    ("keys", "statistic", "name"),
    [(RANGES, "avg, min, max", "avg"), (TOTALS, "mean", "mean"), (PERCENTILES, "p50 and p99", "node2 p99")],
)
def test_only_main_statistic_is_beyond(keys: list[SeriesKey], statistic: str, name: str) -> None:
    graph = replace(latency_graph(keys, "append_entries", statistic), custom_threshold=Threshold(above=20))

    lines = graph.lines(keys, ClusterState())

    assert len(lines) > 1
    assert [line.name for line in lines if is_line_beyond(graph, line, 21)] == [name]
    assert not any(is_line_beyond(graph, line, 20) for line in lines)
