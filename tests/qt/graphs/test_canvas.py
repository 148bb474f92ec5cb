"""When the graphs are drawn, which of them, and for what time."""

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtTest import QSignalSpy

from helios_desktop.core.graphs.definitions import standard_graphs
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.selection import GraphSelection
from helios_desktop.qt.style.theme import DARK
from tests.qt.graphs.sheet import filled, row
from tests.support.fakes import NS, START_S, FakeCluster, show
from tests.support.qt import user
from tests.support.qt.graphs import NBSP, drawn, fault_row, legend, place, run
from tests.support.recordings import written


def at(second: int) -> int:
    return (START_S + second) * NS


def seconds(panel: GraphsPanel) -> list[int]:
    return [round(at_ns / NS - START_S) for at_ns in drawn(panel).visible_ns()]


def settle(panel: GraphsPanel) -> None:
    """Draw twice, because the first frame can change the width of the gutter."""
    drawn(drawn(panel))


@pytest.mark.slow
@pytest.mark.parametrize(("length_s", "period_s"), [(30, 0.9), (86_400, 4.9)])
def test_longer_range_is_drawn_more_rarely(
    panel: GraphsPanel, live: FakeCluster, length_s: int, period_s: float
) -> None:
    show(panel.view, live.monitor)
    panel.range.follow(length_s)
    settle(panel)
    frames = QSignalSpy(panel.updated)
    heights = QSignalSpy(panel.heights_changed)
    for later_s, count in (period_s - 0.1, 0), (0.2, 1), (0.2, 1):
        live.now_s += later_s
        panel.refresh()
        assert frames.count() == count
        assert heights.count() == 0
    panel.redraw()
    assert panel.is_loading


def test_hidden_graphs_forget_the_pointer_and_catch_up_when_shown(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    settle(panel)
    panel.point(at(-5))
    panel.hide()
    run(live, 10)
    panel.refresh()
    assert seconds(panel) == [-60, 0]
    assert panel.pointed_ns is None
    panel.show()
    assert seconds(panel) == [-50, 10]
    panel.point(at(-5))
    show(panel.view, FakeCluster(name="Other").monitor)
    assert panel.pointed_ns is None
    panel.range.select(START_S - 9, START_S)
    show(panel.view, live.monitor)
    assert seconds(panel) == [-50, 10], "another cluster begins at its present"


def test_screen_reader_is_not_interrupted_by_new_values(panel: GraphsPanel, live: FakeCluster) -> None:
    panel.setFocus()
    user.press(panel, "0")
    show(panel.view, live.monitor)
    for p99_ms in (4, 8):
        run(live, 10, p99_ms)
        panel.redraw()
        assert f"p99 4{NBSP}ms" in drawn(panel).accessibleDescription()
    panel.view.navigator.select_time(at(18))
    assert f"p99 8{NBSP}ms" in drawn(panel).accessibleDescription()
    panel.view.navigator.select_time(at(8))
    assert f"p99 4{NBSP}ms" in drawn(panel).accessibleDescription()


def test_legend_names_the_time_of_its_values(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 5)
    show(panel.view, live.monitor)
    assert legend(panel)[0][1] == "now"
    panel.view.navigator.pause()
    assert legend(panel)[0][1] == "at 22:13:25"
    for second, title in (2, "at 22:13:22"), (2 - 86_400, "13 Nov at 22:13:22"):
        panel.point(at(second))
        assert legend(panel)[0][1].split() == title.split()
    panel.view.navigator.go_back()
    panel.range.select(START_S, START_S + 3)
    assert legend(panel)[0][1] == "at 22:13:23"


@pytest.mark.slow
async def test_range_of_a_file_follows_the_selected_time(panel: GraphsPanel, recorded: FakeCluster) -> None:
    navigator = panel.view.navigator
    show(panel.view, await open_replay(await written(recorded), recorded.monitor.config))
    navigator.select_time(at(-5))
    assert seconds(panel)[0] == 0
    assert panel.range.is_whole is True
    panel.range.select(START_S, START_S + 20)
    for second, expected in (15, [0, 20]), (100, [90, 110]), (20, [10, 30]):
        navigator.select_time(at(second))
        assert seconds(panel) == expected
    navigator.select_time(None)
    assert seconds(panel) == [10, 30]
    navigator.select_time(at(8))
    panel.zoom_to(at(-30), at(25))
    assert seconds(panel) == [0, 25], "nothing was recorded earlier"
    panel.close_files()
    await navigator.shut_down()
    await panel.tasks.wait()


def test_choice_of_graphs_is_adapted_to_what_the_source_has(settings: QSettings) -> None:
    settings.setValue("graphs", '{"shown": ["lag", "rpc::p90", "metric:gauge:elsewhere"]}')
    selection = GraphSelection(standard_graphs(), settings)
    selection.show(["term"])
    assert settings.value("graphs") == '{"shown":["term","metric:gauge:elsewhere"]}'
    assert selection.available(["unknown", "round_trip", "lag"]) == ["lag"]


@pytest.mark.parametrize(
    ("wanted", "expected"), [((-30, -10), [-30, -10]), ((-10, 20), [-29, 1])], ids=["past", "beyond the present"]
)
def test_zoom_keeps_its_length_and_ends_a_second_after_the_data_at_the_latest(
    panel: GraphsPanel, live: FakeCluster, wanted: tuple[int, int], expected: list[int]
) -> None:
    show(panel.view, live.monitor)
    panel.zoom_to(*map(at, wanted))
    assert seconds(panel) == expected


def test_axis_stands_still_while_times_are_selected_and_moves_only_to_show_one(
    panel: GraphsPanel, live: FakeCluster
) -> None:
    show(panel.view, live.monitor)
    panel.range.follow(60)
    settle(panel)
    for second, expected in (-20, [-60, 0]), (-50, [-60, 0]), (-200, [-230, -170]), (5, [-55, 5]):
        live.now_s += 10
        panel.view.navigator.select_time(at(second))
        assert seconds(panel) == expected
        panel.redraw()
        assert seconds(panel) == expected
    panel.view.navigator.select_time(None)
    assert seconds(panel) == [-20, 40]


def test_axis_says_now_only_while_it_follows_the_present(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    assert [flag.text for flag in drawn(panel).flags] == ["now"]
    panel.range.select(START_S - 30, START_S - 10)
    assert not drawn(panel).flags
    panel.view.navigator.select_range(None)
    panel.view.navigator.select_time(at(-20))
    assert [flag.text for flag in drawn(panel).flags] == ["22:13:00"]


def test_faults_have_a_bar_and_those_that_lose_no_member_tint_the_plots(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 40)
    show(panel.view, live.monitor)
    panel.range.select(START_S + 5, START_S + 41)
    settle(panel)
    past = [fault_row("stopped", since_s, since_s + 2) for since_s in (0, 10)]
    panel.show_rows((), [*past, fault_row("slow_disk", 20, 25), fault_row("slow_disk", 30, None)])
    picture = drawn(panel).grab().toImage()
    plot = panel.drawn[0]

    def near(*times_s: int) -> object:
        return pytest.approx([place(panel, START_S + at_s).x() for at_s in times_s], abs=4)  # round corners

    leader, faults = (row(picture, number * plot.style.dimensions.lane) for number in (0, 1))
    assert filled(leader, DARK.accent_fill) == near(5, 40)
    assert [filled(faults, DARK.critical_fill), filled(faults, DARK.warning_fill)] == [
        near(10, 12),
        near(20, 25, 30, 40),
    ]
    pixels = row(picture, round(plot.area.bottom()) - 9)
    tint = pixels[place(panel, START_S + 22).x()]
    assert filled(pixels, tint) == near(20, 25, 30, 40)
    assert DARK.background.red() < tint.red() < DARK.warning.red() / 3, "amber lines must stand out from it"


@pytest.mark.slow
@pytest.mark.parametrize(("height", "nodes", "lanes"), [(47, 3, 0), (48, 3, 3), (120, 7, 7), (120, 9, 0)])
def test_nodes_have_lanes_if_there_is_room_or_on_request_in_any_time_range(
    panel: GraphsPanel, live: FakeCluster, height: int, nodes: int, lanes: int
) -> None:
    names = [f"node{number}" for number in range(1, nodes + 1)]
    live.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 4, "peers": names[1:]})
    panel.lanes_room_px = height
    show(panel.view, live.monitor)
    assert panel.node_lanes == names[:lanes], "already before the first frame"
    panel.range.select(START_S - 900, START_S - 800)
    panel.toggle_node_lanes()
    assert drawn(panel).node_lanes == names[lanes:]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("average_px", "expected"),
    [(84, [180, 36, 36]), (92, [180, 48, 48]), (110, [210, 60, 60]), (200, [400, 100, 100])],
)
def test_latency_is_the_largest_graph_and_the_others_shrink_first(
    panel: GraphsPanel, live: FakeCluster, average_px: int, expected: list[int]
) -> None:
    show(panel.view, live.monitor)
    panel.shown.toggle("lag")
    panel.set_heights(3, average_px)
    assert [plot.area.height() for plot in drawn(panel).drawn] == expected


def test_node_that_joins_later_does_not_shorten_the_lanes(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 20)
    peers = ["node2", "node3", "node4"]
    live.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 4, "peers": peers})
    live.wait(1)
    show(panel.view, live.monitor)
    assert [(lead.leader, lead.since_ns) for lead in drawn(panel).lanes.leads] == [("node1", at(0))]


def test_node_has_one_colour_whichever_former_nodes_are_shown(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    present = drawn(panel).drawn[0].style.colours
    with_one = panel.view.colours_with(["former2"])
    with_both = panel.view.colours_with(["former1", "former2"])
    assert present.items() < with_one.items() < with_both.items()
    assert len({colour.dark for colour in with_both.values()}) == 5
