"""Tests for the latency graph and its RPC and statistic menus."""

from dataclasses import replace

import pytest
from PySide6.QtCore import QSettings, Qt
from PySide6.QtWidgets import QComboBox
from pytestqt.qtbot import QtBot

from helios_desktop.core.graphs.polyline import parts_by_sender
from helios_desktop.core.projection.history.series import ALL_RPCS
from helios_desktop.qt.graphs.graph_list import listed_graphs, toggle_in_view
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style import dimensions
from helios_protocol.topics import ALL_TOPICS, Topic
from helios_system.tasks import Tasks
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, graph, latency_report, legend, run, samples
from tests.support.recordings import advance_cluster


def entries(menu: QComboBox) -> list[str]:
    assert menu.isVisible()
    return [menu.itemText(index) for index in range(menu.count())]


@pytest.mark.slow
def test_menu_entries_and_keyboard_selection(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    assert ensure_drawn(panel).labels.rpc_menu.isHidden()

    run(live, 5)
    panel.redraw()
    assert entries(ensure_drawn(panel).labels.rpc_menu) == ["append_entries"]
    assert entries(panel.labels.statistic_menu)[:4] == ["p99", "p50 and p99", "p90", "p50"]

    panel.setFocus()
    user.press(panel, "Tab, Tab, Down")
    assert graph(panel).current == {"node2 p50": 1, "node2 p99": 4, "node3 p50": 0.5, "node3 p99": 2}

    # An RPC is offered once the server has reported it.
    for p99_ms in (30.0, 40.0, 40.0):
        live.now_s += 1
        latency_report(live, p99_ms, "request_vote")
    panel.redraw()
    assert entries(ensure_drawn(panel).labels.rpc_menu) == ["append_entries", "request_vote"]

    user.press(panel, "Up, Shift+Tab, Down")
    assert graph(panel).definition.title == "request_vote p99"
    assert max(value for _at_s, _name, value in samples(panel)) == 40


@pytest.mark.slow
@pytest.mark.parametrize("scale", [1.0, 1.6, 2.0])
def test_menus_fit_above_plot_with_large_font(
    panel: GraphsPanel, live: FakeCluster, monkeypatch: pytest.MonkeyPatch, scale: float
) -> None:
    monkeypatch.setattr(dimensions, "text_scale", lambda: scale)
    run(live, 5)
    show(panel.view, live.monitor)
    panel.set_heights(1, 90)

    rpc_rect = ensure_drawn(panel).labels.rpc_menu.geometry()
    statistic_rect = panel.labels.statistic_menu.geometry()
    assert rpc_rect.right() < statistic_rect.left()
    assert panel.labels.title_of(graph(panel)).geometry().bottom() < panel.drawn[0].area.top()
    assert statistic_rect.height() >= panel.labels.statistic_menu.fontMetrics().height()

    user.click(panel.labels.statistic_menu)
    choices = panel.labels.statistic_menu.view()
    assert choices.minimumWidth() > choices.sizeHintForColumn(0)

    user.press(choices, "Down, Return")
    assert ensure_drawn(panel).selection.statistic == "p50 and p99"


def test_unreported_percentiles_are_not_offered(panel: GraphsPanel, live: FakeCluster) -> None:
    panel.choose_latency("install_snapshot", "p99")  # as if chosen for another cluster
    stats = {"count": 9, "avg_value_ms": 2.5, "min_value_ms": 1, "max_value_ms": 10}
    for _second in range(3):
        advance_cluster(live, 1)
        live.frame("node1", "latency", {"aggregated": {"append_entries": stats, "request_vote": stats}})

    show(panel.view, live.monitor)
    assert entries(ensure_drawn(panel).labels.rpc_menu) == ["append_entries", "request_vote"]
    assert entries(panel.labels.statistic_menu) == ["avg, min, max", "avg", "min", "max"]

    panel.labels.statistic_menu.setFocus()
    user.press(panel, "End")
    assert graph(panel).current == {"max": 10}


@pytest.mark.slow
def test_aggregate_is_separate_from_append_entries(panel: GraphsPanel, live: FakeCluster) -> None:
    stats = {"count": 9, "avg_value_ms": 2.5, "min_value_ms": 1, "max_value_ms": 10}
    peers = {"node2": {"peer_id": "node2", "aggregated": stats | {"p99_value_ms": 7}}}
    advance_cluster(live, 1)
    live.frame("node1", "latency", {"aggregated": {"": stats, "append_entries": stats}, "peers": peers})

    show(panel.view, live.monitor)

    assert entries(ensure_drawn(panel).labels.rpc_menu) == ["all RPCs", "append_entries", ""]

    for rpc, current in ("all RPCs", {"node2": 7}), ("append_entries", {"avg": 2.5, "min": 1, "max": 10}):
        panel.choose_latency(rpc, "p99")
        assert graph(panel).current == current
        assert panel.labels.rpc_menu.currentText() == rpc


@pytest.mark.slow
def test_default_rpc_has_most_visible_samples(panel: GraphsPanel, live: FakeCluster) -> None:
    """The default follows the visible range until the user chooses an RPC."""
    stats = {"count": 9, "avg_value_ms": 2.5, "min_value_ms": 1, "max_value_ms": 10, "p99_value_ms": 7}
    run(live, 30)
    for _second in range(3):
        advance_cluster(live, 5)
        live.frame("node1", "latency", {"aggregated": {}, "peers": {"node2": {"aggregated": stats}}})
    show(panel.view, live.monitor)
    assert ensure_drawn(panel).labels.rpc_menu.currentText() == "append_entries"

    panel.zoom_to(live.now_ns - 12 * NS, live.now_ns)
    assert ensure_drawn(panel).labels.rpc_menu.currentText() == "all RPCs"

    panel.choose_latency("append_entries", "p99")
    assert ensure_drawn(panel).labels.rpc_menu.currentText() == "append_entries"


def test_past_aggregate_keeps_its_name(panel: GraphsPanel, live: FakeCluster) -> None:
    stats = {"count": 9, "avg_value_ms": 2.5, "min_value_ms": 1, "max_value_ms": 10, "p99_value_ms": 700}
    live.frame("node1", "latency", {"aggregated": {}, "peers": {"node2": {"peer_id": "node2", "aggregated": stats}}})
    run(live, 5)

    show(panel.view, live.monitor)

    assert entries(ensure_drawn(panel).labels.rpc_menu) == ["append_entries", "all RPCs"]

    for rpc, peak in ("append_entries", 4), ("all RPCs", 700):
        panel.choose_latency(rpc, "p99")
        assert max(value for _at_s, _name, value in samples(panel)) == peak


@pytest.mark.slow
def test_cumulative_statistics_are_labelled(panel: GraphsPanel, live: FakeCluster) -> None:
    for count in range(1, 9):
        advance_cluster(live, 1)
        stats = {"count": 100 * count, "avg_value_ms": 2.5001, "min_value_ms": 1, "max_value_ms": 10}
        live.frame("node1", "latency", {"aggregated": {"append_entries": stats}})
    show(panel.view, live.monitor)

    panel.choose_latency("append_entries", "mean")
    assert graph(panel).current["mean"] == pytest.approx(2.5001)
    assert "mean per interval" in graph(panel).definition.caption

    panel.choose_latency("append_entries", "max")
    assert "mean per interval" not in graph(panel).definition.caption
    assert {sample[1:] for sample in samples(panel)} == {("max since start", 10)}


def test_legacy_latency_keys_are_migrated(view: ViewContext, settings: QSettings, qtbot: QtBot) -> None:
    settings.setValue("graphs", '{"shown": ["lag", "rpc::p90", "median_latency"]}')

    new_panel = GraphsPanel(view, settings, Tasks())
    qtbot.addWidget(new_panel)

    assert new_panel.shown.keys == ["lag", "latency"]


def test_totals_have_a_short_legend_after_a_failover(panel: GraphsPanel, live: FakeCluster) -> None:
    for leader, term in (("node1", 4), ("node2", 5)):
        for count in range(1, 9):
            advance_cluster(live, 1, leader=leader, term=term)
            stats = {"count": 100 * count, "avg_value_ms": 2.5001, "min_value_ms": 1, "max_value_ms": 900}
            live.frame(leader, "latency", {"aggregated": {"append_entries": stats}})
    show(panel.view, live.monitor)

    strokes = {trace.line.name: panel.drawn[0].pen_of(trace.line)[1] for trace in graph(panel).all_lines}
    assert strokes == {"mean": Qt.PenStyle.SolidLine, "avg since start": Qt.PenStyle.DashLine}
    assert graph(panel).axis.top < 10
    assert entries(panel.labels.statistic_menu) == ["mean", "avg", "min", "max"]


def send_two_rpc_types(cluster: FakeCluster) -> None:
    for _message in range(3):
        advance_cluster(cluster, 1)
        stats = {"count": 9, "min_value_ms": 1, "max_value_ms": 90}
        by_rpc = {"append_entries": stats | {"avg_value_ms": 2}, "request_vote": stats | {"avg_value_ms": 40}}
        cluster.frame("node1", "latency", {"aggregated": by_rpc})


def test_second_rpc_type_can_be_added_below(panel: GraphsPanel, live: FakeCluster) -> None:
    send_two_rpc_types(live)
    show(panel.view, live.monitor)

    (key,) = (row.key for row in listed_graphs(ensure_drawn(panel)) if row.title == "request_vote latency")
    toggle_in_view(panel, key)

    top, *_others, bottom = ensure_drawn(panel).graphs
    assert (top.current["avg"], bottom.current["avg"]) == (2, 40)
    assert top.data.scale == bottom.data.scale


def test_choices_belong_to_their_cluster(panel: GraphsPanel, live: FakeCluster) -> None:
    def choices() -> tuple[str, str, list[str]]:
        ensure_drawn(panel)
        return panel.selection.rpc, panel.selection.statistic, panel.shown.keys

    other = FakeCluster()
    other.monitor.config = replace(other.monitor.config, saved_id="other")
    other.go_live()
    for cluster in (other, live):
        send_two_rpc_types(cluster)
        show(panel.view, cluster.monitor)
    defaults = choices()

    panel.choose_latency("request_vote", "avg")
    panel.shown.choose(["latency", "term"])
    show(panel.view, other.monitor)
    assert choices() == defaults

    show(panel.view, live.monitor)
    assert choices() == ("request_vote", "avg", ["latency", "term"])


@pytest.mark.slow
def test_legend_has_one_entry_per_statistic_in_the_colour_of_its_sender(panel: GraphsPanel, live: FakeCluster) -> None:
    for leader, term, avg_ms in [("node1", 4, 40)] * 4 + [("node2", 5, 2)] * 3 + [("node1", 6, 7)]:
        advance_cluster(live, 5, leader=leader, term=term)
        stats = {"count": 9, "avg_value_ms": avg_ms, "min_value_ms": 1, "max_value_ms": 2 * avg_ms}
        live.frame(leader, "latency", {"aggregated": {"append_entries": stats}})
    show(panel.view, live.monitor)

    rows = {name: values for name, *values in legend(panel)}
    assert rows.keys() == {"avg", "min", "max"}
    assert (rows["avg"][0], rows["avg"][2]) == ("7 ms", "40 ms (avg)")
    layout = panel.drawn[0]
    (average,) = graph(panel).curves
    assert layout.pen_of(average.line) == (layout.style.colour_of("node1"), Qt.PenStyle.SolidLine)

    panel.view.navigator.select_time((START_S + 32) * NS)
    assert graph(panel).current == {"avg": 2, "min": 1, "max": 4}
    assert panel.drawn[0].pen_of(average.line)[0] == layout.style.colour_of("node2")


def test_isolated_statistic_survives_leader_change(panel: GraphsPanel, live: FakeCluster) -> None:
    def lead(leader: str, term: int) -> None:
        stats = {"count": 9, "avg_value_ms": term, "min_value_ms": 1, "max_value_ms": 20}
        for _message in range(3):
            advance_cluster(live, 3, leader=leader, term=term)
            live.frame(leader, "latency", {"aggregated": {"append_entries": stats}})

    lead("node1", 4)
    show(panel.view, live.monitor)
    panel.view.navigator.isolate(graph(panel).definition.key, "avg")

    lead("node2", 5)
    panel.redraw()

    (average,) = graph(panel).lines
    assert [row[0] for row in legend(panel)] == ["avg", "min", "max"]
    assert [node for node, _part in parts_by_sender(average.points, graph(panel).senders)] == ["node1", "node2"]
    assert panel.drawn[0].pen_of(average.line)[0] == panel.graph_style.colour_of("node2")
    columns = graph(panel).columns()
    assert {name: set(part.values) for name, part in columns.items()} == {"node2 avg": {5}, "node1 avg": {4}}

    (commits,) = graph(panel, "commit_rate").lines
    assert panel.drawn[1].pen_of(commits.line)[0] == panel.view.theme.text_secondary, "commits belong to no node"


def test_legend_stays_after_unsubscribing(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 5)
    live.sent_subscribe("node1", ALL_TOPICS - {Topic.LATENCY})
    advance_cluster(live, 5)
    show(panel.view, live.monitor)

    assert graph(panel).is_off
    assert panel.labels.tables[0].isVisible()
    assert ["node2", "\N{EN DASH}", "4 ms", "4 ms"] in legend(panel)


@pytest.mark.parametrize(("p99_ms", "is_plotted"), [(5, False), (90, True)])
def test_long_range_keeps_values_current(panel: GraphsPanel, live: FakeCluster, p99_ms: int, is_plotted: bool) -> None:
    """Until the plot moves by a pixel, only a new peak causes a redraw."""
    run(live, 35, p99_ms=8)
    run(live, 35, p99_ms=4)
    show(panel.view, live.monitor)
    panel.range.follow(24 * 3_600)
    sample_count = len(samples(ensure_drawn(panel)))

    run(live, 5, p99_ms=p99_ms)
    panel.refresh()

    assert ["node2", f"{p99_ms} ms"] in [row[:2] for row in legend(panel)]
    assert (len(samples(panel)) > sample_count) is is_plotted


@pytest.mark.slow
def test_long_range_plots_spike_between_refreshes(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 70, p99_ms=4)
    show(panel.view, live.monitor)
    panel.range.follow(24 * 3_600)
    ensure_drawn(panel)

    run(live, 5, p99_ms=90)
    run(live, 5, p99_ms=4)
    panel.refresh()

    assert ["node2", "4 ms", "4 ms", "90 ms"] in legend(panel)


def test_mix_of_rpc_types_gets_no_second_graph(panel: GraphsPanel, live: FakeCluster) -> None:
    stats = {"count": 9, "avg_value_ms": 2.0, "min_value_ms": 1.0, "max_value_ms": 3.0, "p99_value_ms": 3.0}
    live.frame("node1", "latency", {"peers": {"node2": {"aggregated": stats}}})
    run(live, 10)
    show(panel.view, live.monitor)

    selection = ensure_drawn(panel).selection
    assert list(selection.latencies) == ["append_entries", ALL_RPCS]
    assert not any(ALL_RPCS in key for key in selection.graphs)
