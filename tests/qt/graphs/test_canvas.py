"""When the graphs are drawn, which of them, and for what time."""

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtTest import QSignalSpy

from helios_desktop.core.graphs.definitions import standard_graphs
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.selection import GraphSelection
from tests.qt import user
from tests.qt.graphs.driver import NBSP, drawn, legend, run
from tests.support.fakes import NS, START_S, FakeCluster, show
from tests.support.recordings import written


def at(second: int) -> int:
    return (START_S + second) * NS


def seconds(panel: GraphsPanel) -> list[int]:
    return [round(at_ns / NS - START_S) for at_ns in drawn(panel).visible_ns()]


def settle(panel: GraphsPanel) -> None:
    """Draw twice, because the first frame can change the width of the gutter."""
    drawn(drawn(panel))


@pytest.mark.parametrize(("length_s", "period_s"), [(30, 0.9), (86_400, 4.9)])
def test_longer_range_is_drawn_more_rarely(
    panel: GraphsPanel, live: FakeCluster, length_s: int, period_s: float
) -> None:
    show(panel.view, live.monitor)
    panel.range.follow(length_s)
    settle(panel)
    frames, heights = QSignalSpy(panel.updated), QSignalSpy(panel.heights_changed)
    for later_s, count in (period_s - 0.1, 0), (0.2, 1), (0.2, 1):
        live.now_s += later_s
        panel.refresh()
        assert (frames.count(), heights.count()) == (count, 0)
    panel.redraw()
    assert panel.is_loading


def test_hidden_graphs_forget_the_pointer_and_catch_up_when_shown(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    settle(panel)
    panel.point(at(-5))
    panel.hide()
    run(live, 10)
    panel.refresh()
    assert (seconds(panel), panel.pointed_ns) == ([-60, 0], None)
    panel.show()
    assert seconds(panel) == [-50, 10]
    panel.point(at(-5))
    show(panel.view, FakeCluster().monitor)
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


def test_legend_names_the_time_of_its_values(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 5)
    show(panel.view, live.monitor)
    assert legend(panel)[0][1] == "now"
    panel.view.navigator.pause()
    assert legend(panel)[0][1] == "at 22:13:25"
    for second, title in (2, "at 22:13:22"), (2 - 86_400, "13 Nov at 22:13:22"):
        panel.point(at(second))
        assert legend(panel)[0][1].split() == title.split()


async def test_range_of_a_file_follows_the_selected_time(panel: GraphsPanel, recorded: FakeCluster) -> None:
    navigator = panel.view.navigator
    show(panel.view, await open_replay(await written(recorded), recorded.monitor.config))
    navigator.select_time(at(-5))
    assert (seconds(panel)[0], panel.range.is_whole) == (0, True)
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
