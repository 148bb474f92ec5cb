"""The thresholds of the graphs are checked for every cluster."""

from typing import get_args

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.series import Series, SeriesKey, SeriesKind
from helios_desktop.qt.graphs.definitions import crossed, disk_graphs, metric_graphs, standard_graphs
from tests.qt.scene import NS, START_S, Story


def report(story: Story, *, lag: int = 0, p99: float = 1.0, depth: float = 0.0) -> None:
    """Five seconds later: statuses of a leader and a follower that is so far behind, latencies, and a metric."""
    story.now_s += 5
    story.tick()
    story.status("node1", commit=10_000 + lag)
    story.status("node2", commit=10_000)
    calls = {
        "count": 9,
        "avg_value_ms": 0.6,
        "min_value_ms": 0.1,
        "p50_value_ms": 0.5,
        "p90_value_ms": 0.8,
        "p99_value_ms": p99,
        "max_value_ms": 900.0,
    }
    story.frame("node1", "latency", {"aggregated": {"append_entries": calls}, "peers": {}})
    story.frame("node1", "custom_metrics", {"metrics": {"queue": {"type": "gauge", "value": depth}}})


def texts(story: Story, **thresholds: float) -> list[str]:
    return [one.text for one in crossed(story.monitor, {key.replace("__", ":"): at for key, at in thresholds.items()})]


def test_lag_above_threshold_names_follower_and_start(qapp: QApplication, live: Story) -> None:
    report(live)
    assert texts(live, lag=1000) == []
    report(live, lag=2000)
    report(live, lag=950)  # not yet back: a tenth below it would be
    (condition,) = crossed(live.monitor, {"lag": 1000})
    assert condition.text == "Entries behind, node2: above 1\N{NO-BREAK SPACE}000."
    assert (condition.subject, condition.since_ns) == ("lag/node2", (START_S + 10) * NS)
    report(live, lag=800)
    assert texts(live, lag=1000) == []


def test_latency_threshold_applies_to_p99(qapp: QApplication, live: Story) -> None:
    report(live)
    assert texts(live, latency=20) == []
    report(live, p99=25)
    assert texts(live, latency=20) == ["p99 latency, append_entries: above 20\N{NO-BREAK SPACE}ms."]


def test_metric_threshold_ignores_old_values(qapp: QApplication, live: Story) -> None:
    report(live, depth=50)
    live.now_s += 5
    live.tick()
    assert texts(live, metric__gauge__queue=10, metric__gauge__other=1) == ["queue, node1: above 10."]
    live.now_s += 21
    assert texts(live, metric__gauge__queue=10) == []


@pytest.mark.parametrize("kind", sorted(set(get_args(SeriesKind)) - {"rpc", "peer"}))  # these two are latencies
def test_each_kind_of_series_has_a_graph(qapp: QApplication, live: Story, kind: SeriesKind) -> None:
    series, book = Series(), live.monitor.series
    book.put(SeriesKey(kind, "", "value"), series)
    graphs = [*standard_graphs(), *disk_graphs(book.keys()), *metric_graphs(book.keys())]
    lines = {line.key for graph in graphs for line in graph.lines(book.keys(), live.monitor.state)}
    assert SeriesKey(kind, "", "value") in lines
