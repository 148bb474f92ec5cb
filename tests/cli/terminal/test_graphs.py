"""From samples to columns of dots."""

import re

import numpy as np

from helios_desktop.cli.terminal.graphs import TimeAxis, _scale, member_graphs, trace
from helios_desktop.cli.terminal.view_state import ViewReader
from helios_desktop.core.cluster.history.series import Series
from tests.support.guide_messages import GATEWAY, Guide
from tests.support.guide_server import EXAMPLES
from tests.support.terminal import PlayedMonitor, screen

AXIS = TimeAxis(now_s=99, step_s=10, columns=10)


def series_of(samples: dict[int, float], gap_before: int | None = None) -> Series:
    series = Series()
    for time_s, value in samples.items():
        series.append(time_s, value, origin="", is_after_gap=time_s == gap_before)
    return series


def test_short_peak_is_kept() -> None:
    found = trace(series_of({time_s: 770 if time_s == 34 else 10 for time_s in range(100)}), AXIS)
    assert found.values.tolist() == [10, 10, 10, 770, *[10] * 6]
    assert found.now == 10
    assert found.peak == 770


def test_gap_and_the_time_after_the_last_sample_are_empty() -> None:
    found = trace(series_of({5: 1, 19: 2, 31: 3, 55: 4}, gap_before=55), AXIS)
    assert np.nan_to_num(found.values).tolist() == [1, 2, 3, 3, 0, 4, 0, 0, 0, 0]
    assert found.now is None


def test_samples_after_a_pause_are_ignored() -> None:
    found = trace(series_of({95: 1, 100: 50}), AXIS)
    assert found.now == 1
    assert found.peak == 1


def test_good_latency_does_not_fill_its_graph() -> None:
    good = trace(series_of(dict.fromkeys(range(100), 1.0)), AXIS)
    scale, is_log = _scale([good], "ms")
    assert scale(good.values).max() == 0.1
    assert is_log is False


def test_latency_without_percentiles_has_rows_for_average_minimum_and_maximum() -> None:
    guide = Guide()
    guide.frame(GATEWAY, "latency", EXAMPLES["latency"])
    guide.run(60)
    shown = screen(PlayedMonitor(guide.observations))
    assert "Latency of append_entries" in shown
    assert re.findall(r"(avg|min|max) .*?([0-9.]+ ms)", shown) == [("avg", "2.5 ms"), ("min", "1 ms"), ("max", "10 ms")]


def test_latency_keeps_its_past_when_the_gateway_sends_only_the_mix_of_all_rpcs() -> None:
    guide = Guide()
    for kind, p99_ms in ("append_entries", 700), ("aggregated", 4):
        stats = {"count": 9, "avg_value_ms": 2, "min_value_ms": 1, "max_value_ms": 900, "p99_value_ms": p99_ms}
        guide.run(5)
        guide.frame(GATEWAY, "latency", {"aggregated": {}, "peers": {"node2": {"peer_id": "node2", kind: stats}}})
    assert re.search(r"node2 .* 4 ms +700 ms", screen(PlayedMonitor(guide.observations)))


def test_neither_commits_nor_the_term_have_a_graph_of_their_own() -> None:
    guide = Guide()
    guide.frame(GATEWAY, "latency", EXAMPLES["latency"])
    guide.run(60)
    graphs = member_graphs(ViewReader(PlayedMonitor(guide.observations)).take(), 300)
    assert [graph.title for graph in graphs] == ["Latency of append_entries from node1"]
