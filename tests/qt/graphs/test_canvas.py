"""Tests for the graph canvas: redraw scheduling, the visible time range and layout."""

import asyncio
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtTest import QSignalSpy
from PySide6.QtWidgets import QLabel

from helios_desktop.core.graphs.definitions import standard_graphs
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.selection import GraphSelection
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.widgets.painting import measure_text
from helios_system.compat import IS_WINDOWS
from tests.qt.graphs.pixels import filled, row
from tests.qt.rings import Ring
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import NBSP, ensure_drawn, fault_row, legend, pixel_at_time, run
from tests.support.recordings import wait_until_written


def at(second: int) -> int:
    return (START_S + second) * NS


def visible_seconds(panel: GraphsPanel) -> list[int]:
    return [round(at_ns / NS - START_S) for at_ns in ensure_drawn(panel).visible_ns()]


def settle(panel: GraphsPanel) -> None:
    """Draw twice, because the first frame can change the width of the gutter."""
    ensure_drawn(ensure_drawn(panel))


@pytest.mark.slow
@pytest.mark.parametrize(("length_s", "period_s"), [(30, 0.9), (86_400, 4.9)])
def test_redraw_interval_grows_with_range(
    panel: GraphsPanel, live: FakeCluster, length_s: int, period_s: float
) -> None:
    show(panel.view, live.monitor)
    panel.range.follow(length_s)
    settle(panel)
    frames = QSignalSpy(panel.updated)
    height_changes = QSignalSpy(panel.heights_changed)

    for elapsed_s, frame_count in (period_s - 0.1, 0), (0.2, 1), (0.2, 1):
        live.now_s += elapsed_s
        panel.refresh()
        assert frames.count() == frame_count
        assert height_changes.count() == 0

    panel.redraw()
    assert panel.is_loading


def test_hiding_or_switching_cluster_resets_cursor(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    settle(panel)

    # A hidden panel stops updating, and catches up when it is shown again.
    panel.point(at(-5))
    panel.hide()
    run(live, 10)
    panel.refresh()
    assert visible_seconds(panel) == [-30, 0]
    assert panel.pointed_ns is None

    panel.show()
    assert visible_seconds(panel) == [-20, 10]

    # Switching clusters clears the cursor and the selected range.
    panel.point(at(-5))
    show(panel.view, FakeCluster(name="Other").monitor)
    assert panel.pointed_ns is None

    panel.range.select(START_S - 9, START_S)
    show(panel.view, live.monitor)
    assert visible_seconds(panel) == [-20, 10], "a newly shown cluster starts at the current time"


def test_accessible_text_ignores_live_updates(panel: GraphsPanel, live: FakeCluster) -> None:
    """New samples must not interrupt a screen reader, but selecting a time updates the description."""
    panel.setFocus()
    user.press(panel, "0")
    show(panel.view, live.monitor)

    for p99_ms in (4, 8):
        run(live, 10, p99_ms)
        panel.redraw()
        assert f"p99 4{NBSP}ms" in ensure_drawn(panel).accessibleDescription()

    panel.view.navigator.select_time(at(18))
    assert f"p99 8{NBSP}ms" in ensure_drawn(panel).accessibleDescription()

    panel.view.navigator.select_time(at(8))
    assert f"p99 4{NBSP}ms" in ensure_drawn(panel).accessibleDescription()


@pytest.mark.slow
async def test_replay_range_follows_selected_time(panel: GraphsPanel, recorded: FakeCluster) -> None:
    navigator = panel.view.navigator
    show(panel.view, await open_replay(await wait_until_written(recorded), recorded.monitor.config))

    navigator.select_time(at(-5))
    assert visible_seconds(panel)[0] == 0
    assert panel.range.is_whole is True

    # The range is recentred only if the selected time is outside it.
    panel.range.select(START_S, START_S + 20)
    for second, expected in (15, [0, 20]), (100, [90, 110]), (20, [10, 30]):
        navigator.select_time(at(second))
        assert visible_seconds(panel) == expected

    navigator.select_time(None)
    assert visible_seconds(panel) == [10, 30]

    navigator.select_time(at(8))
    panel.zoom_to(at(-30), at(25))
    assert visible_seconds(panel) == [0, 25], "nothing was recorded earlier"

    panel.close_files()
    await navigator.shut_down()
    await panel.tasks.wait()


def test_selection_handles_unavailable_graphs(settings: QSettings) -> None:
    """Graphs that the source lacks stay in the settings but are not offered."""
    settings.setValue("graphs", '{"shown": ["lag", "rpc::p90", "metric:gauge:elsewhere"]}')
    selection = GraphSelection(standard_graphs(), settings, lambda: "prod")

    selection.show(["term"])

    assert '"prod":{"shown":["term","metric:gauge:elsewhere"]}' in str(settings.value("graphs"))
    assert selection.available(["unknown", "round_trip", "lag"]) == ["lag"]


@pytest.mark.parametrize(
    ("range_s", "expected"), [((-30, -10), [-30, -10]), ((-10, 20), [-29, 1])], ids=["past", "beyond the present"]
)
def test_zoom_is_clamped_to_end_of_data(
    panel: GraphsPanel, live: FakeCluster, range_s: tuple[int, int], expected: list[int]
) -> None:
    """The range keeps its length and ends at most one second after the data."""
    show(panel.view, live.monitor)

    panel.zoom_to(*map(at, range_s))

    assert visible_seconds(panel) == expected


def test_axis_moves_only_to_reveal_selected_time(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    panel.range.follow(60)
    settle(panel)

    for second, expected in (-20, [-60, 0]), (-50, [-60, 0]), (-200, [-230, -170]), (5, [-55, 5]):
        live.now_s += 10
        panel.view.navigator.select_time(at(second))
        assert visible_seconds(panel) == expected
        panel.redraw()
        assert visible_seconds(panel) == expected

    panel.view.navigator.select_time(None)
    assert visible_seconds(panel) == [-20, 40]


def test_now_label_only_while_following(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    assert [flag.text for flag in ensure_drawn(panel).flags] == ["now"]

    panel.range.select(START_S - 30, START_S - 10)
    assert not ensure_drawn(panel).flags

    panel.view.navigator.select_range(None)
    panel.view.navigator.select_time(at(-20))
    assert [flag.text for flag in ensure_drawn(panel).flags] == ["22:13:00"]


def test_faults_draw_bars_and_tint_plots(panel: GraphsPanel, live: FakeCluster) -> None:
    """Every fault has a bar, but only faults that do not take a node down tint the plots."""
    run(live, 40)
    show(panel.view, live.monitor)
    panel.range.select(START_S + 5, START_S + 41)
    settle(panel)

    stops = [fault_row("stopped", since_s, since_s + 2) for since_s in (0, 10)]
    panel.show_rows((), [*stops, fault_row("slow_disk", 20, 25), fault_row("slow_disk", 30, None)])
    image = ensure_drawn(panel).grab().toImage()
    plot = panel.drawn[0]

    def near(*times_s: int) -> object:
        return pytest.approx([pixel_at_time(panel, START_S + at_s).x() for at_s in times_s], abs=4)  # rounded corners

    leader_lane, fault_lane = (row(image, number * plot.style.dimensions.lane) for number in (0, 1))
    assert filled(leader_lane, DARK.leader_fill) == near(5, 40)
    assert filled(fault_lane, DARK.critical_fill) == near(10, 12)
    assert filled(fault_lane, DARK.warning_fill) == near(20, 25, 30, 40)

    pixels = row(image, round(plot.area.bottom()) - 9)
    tint = pixels[pixel_at_time(panel, START_S + 22).x()]
    assert filled(pixels, tint) == near(20, 25, 30, 40)
    assert DARK.background.red() < tint.red() < DARK.warning.red() / 3, "amber lines must stand out from the tint"


@pytest.mark.parametrize(
    ("height", "nodes", "lanes"),
    [
        (0, 3, 3),
        (63, 4, 0),
        (64, 4, 4),
        pytest.param(120, 7, 7, marks=pytest.mark.slow),
        pytest.param(120, 9, 0, marks=pytest.mark.slow),
    ],
)
def test_node_lanes_default_and_toggle(panel: GraphsPanel, height: int, nodes: int, lanes: int) -> None:
    """Node lanes are shown by default if they fit, and can be toggled in any time range."""
    names = [f"node{number}" for number in range(1, nodes + 1)]
    panel.max_lanes_px = height

    show(panel.view, Ring(names=tuple(names)).fake.monitor)
    assert panel.node_lanes == names[:lanes], "lanes are set before the first frame"

    panel.range.select(START_S - 900, START_S - 800)
    settle(panel)
    panel.toggle_node_lanes()
    assert ensure_drawn(panel).node_lanes == names[lanes:]
    assert [lane.name for lane in panel.lanes.shown] == (names[lanes:] or ["Leader", "Faults"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("average_px", "expected"),
    [(91, [180, 37, 37]), (99, [180, 49, 49]), (110, [191, 60, 60]), (200, [381, 100, 100])],
)
def test_latency_graph_is_tallest_and_shrinks_last(
    panel: GraphsPanel, live: FakeCluster, average_px: int, expected: list[int]
) -> None:
    show(panel.view, live.monitor)
    panel.shown.toggle("lag")

    panel.set_heights(3, average_px)

    assert [plot.area.height() for plot in ensure_drawn(panel).drawn] == expected


def test_joining_node_does_not_shorten_lanes(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 20)
    peers = ["node2", "node3", "node4"]
    live.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 4, "peers": peers})
    live.wait(1)

    show(panel.view, live.monitor)

    assert [(lead.leader, lead.since_ns) for lead in ensure_drawn(panel).lanes.leads] == [("node1", at(0))]


def test_former_nodes_do_not_change_node_colours(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    current_colours = ensure_drawn(panel).drawn[0].style.colours
    colours_with_one = panel.view.colours_with(["former2"])
    colours_with_both = panel.view.colours_with(["former1", "former2"])

    assert current_colours.items() < colours_with_one.items() < colours_with_both.items()
    assert len({colour.dark for colour in colours_with_both.values()}) == 5


def test_layout_follows_width_and_enlarged_graph(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 11)
    show(panel.view, live.monitor)
    settle(panel)
    panel.shown.choose(["latency", "lag"])
    settle(panel)
    second_legend = panel.labels.tables[1]
    title = panel.labels.title_of(panel.graphs[1])
    assert second_legend.isVisible()
    assert title.geometry().contains(second_legend.geometry().center())
    assert panel.childAt(second_legend.geometry().center()) is second_legend.viewport()
    lag = panel.graphs[1].definition
    assert f"{lag.explanation} {lag.note_explanation}" in [label.toolTip() for label in title.findChildren(QLabel)]

    assert title.free_area.left() >= title.width() // 3

    panel.resize(800, panel.height())
    assert ensure_drawn(panel).drawn[0].area.right() == pytest.approx(800, abs=1)

    panel.labels.rpc_menu.setFocus()
    panel.enlarge("latency")
    assert len(ensure_drawn(panel).drawn) == 1
    assert not second_legend.isVisible()
    assert panel.focusWidget() is panel


def test_gutter_fits_node_names(panel: GraphsPanel) -> None:
    show(panel.view, Ring(names=("amsterdam-west", "b", "c")).fake.monitor)

    assert ensure_drawn(panel).gutter > measure_text("amsterdam-west", panel.graph_style.dimensions.body)


def test_values_advance_between_plots(panel: GraphsPanel, live: FakeCluster) -> None:
    """A day's range takes over a minute to move by a pixel."""
    show(panel.view, live.monitor)
    panel.range.follow(86_400)
    settle(panel)
    next_pixel_ns = panel.scale.until_ns + panel.scale.span_ns // panel.scale.width_px
    live.now_s = next_pixel_ns // NS - 17  # so that the last five seconds pass the end of the axis
    run(live, 10, p99_ms=8)
    run(live, 5, p99_ms=4)
    panel.redraw()
    settle(panel)
    panel.clearFocus()
    updates = QSignalSpy(panel.updated)

    run(live, 5, p99_ms=5)
    panel.refresh()

    assert updates.count() == 1
    assert panel.scale.until_ns == live.now_ns
    assert legend(panel)[1][:2] == ["node2", "5 ms"]
    assert f"p99 5{NBSP}ms" in panel.accessibleDescription()


@pytest.mark.skipif(IS_WINDOWS, reason="an open file cannot be moved")
async def test_reload_finds_start_of_journal(panel: GraphsPanel, recorded: FakeCluster, tmp_path: Path) -> None:
    """Only the second run, which starts at second 90, is in memory."""
    path = await wait_until_written(recorded)
    moved_path = tmp_path / "moved"
    show(panel.view, recorded.monitor)
    await panel.tasks.wait()
    assert panel.data_range_s[0] == START_S

    for old_path, new_path, first_s in (path, moved_path, 90), (moved_path, path, 0):
        await asyncio.to_thread(old_path.rename, new_path)
        panel.reload()
        await panel.tasks.wait()
        assert panel.data_range_s[0] == pytest.approx(START_S + first_s, abs=1)

    panel.close_files()
    await panel.tasks.wait()
