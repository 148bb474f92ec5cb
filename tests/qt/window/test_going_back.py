"""Esc closes any view that the user has opened, and paint errors do not crash the app."""

from unittest import mock

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.timeline.incident_description import worst_time_ns
from helios_desktop.core.timeline.row import Query
from helios_desktop.qt.navigation.navigator import SelectedTime
from helios_desktop.qt.navigation.state import MIN_RANGE_S, NavigationState, clamp_range
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.incidents import incident_of
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, pixel_at_time
from tests.support.qt.steps import click_time, wait_for_selection, wait_for_timeline
from tests.support.waiting import until


@pytest.fixture
async def window(window: MainWindow, recorded: FakeCluster) -> MainWindow:
    """Show a cluster that lost its leader twenty seconds ago."""
    window.resize(1280, 800)
    recorded.frame("node2", "snapshot", {"index": 2_000})
    recorded.wait(2)
    show(window.view, recorded.monitor)
    await wait_for_timeline(window)
    ensure_drawn(window.panels.charts)
    return window


def click_row(window: MainWindow, text: str) -> None:
    timeline = window.panels.timeline
    number = next(number for number, line in enumerate(timeline.model.lines) if text in line.row.text)
    user.click_row(timeline.rows, timeline.model.index(number))


@pytest.mark.slow
async def test_one_escape_resets_all_but_the_typed_filter(window: MainWindow, recorded: FakeCluster) -> None:
    panels = window.panels
    header = window.panels.timeline.header
    user.press(window, "Ctrl+F")
    user.fill(header.search, "-type:error\r")
    panels.charts.range.select(START_S, recorded.now_s)
    panels.charts.enlarge("latency")
    user.click(panels.nodes.cards["node2"])
    await wait_for_timeline(window)
    assert panels.timeline.query.filter.nodes == frozenset({"node2"})
    assert header.nodes.text() == "node2"
    click_row(window, "snapshot")
    user.press(window, "Esc")
    assert window.view.nav_state == NavigationState(window.view.navigator.shown)
    assert header.search.text() == "-type:error"
    assert panels.timeline.query == Query(filter=header.filter)
    assert len(ensure_drawn(panels.charts).drawn) == 2
    assert panels.side.isVisible() is False
    assert panels.timeline.rows.current is None


@pytest.mark.slow
async def test_double_click_clears_range_with_incident_open(window: MainWindow, recorded: FakeCluster) -> None:
    charts = window.panels.charts
    (incident,) = recorded.monitor.state.open_incidents
    charts.range.select(START_S, recorded.now_s)
    before = window.panels.timeline.query
    window.view.navigator.open_incident(incident, worst_time_ns(incident))
    assert window.panels.timeline.query == before != Query()
    user.double_click(charts, pixel_at_time(charts, worst_time_ns(incident) / NS, 120))
    assert window.panels.timeline.query == Query()
    assert window.view.is_present is True


@pytest.mark.slow
async def test_click_in_fault_selects_its_row(window: MainWindow, recorded: FakeCluster) -> None:
    rows = window.panels.timeline.rows
    click_time(window, recorded.now_s - 3)
    await until(lambda: rows.current)
    assert [(row.type, row.nodes) for row in rows.selected_rows()] == [("fault", ("node1",))]
    rows.point(recorded.now_ns - 3 * NS)
    assert rows.delegate.pointed == rows.selected_rows()[0].key
    click_time(window, START_S + 5)
    await wait_for_selection(window)
    assert rows.current is None


@pytest.mark.slow
async def test_going_live_cancels_loading_incident(window: MainWindow) -> None:
    window.view.navigator.open_incident(incident_of(cause="stopped", nodes=("node1",), since_ns=1))
    user.press(window, "Ctrl+L")
    await window.view.navigator._tasks.wait()
    assert window.view.nav_state == NavigationState(window.view.navigator.shown)


@pytest.mark.slow
async def test_cards_stay_at_the_start_of_the_recording(window: MainWindow) -> None:
    window.view.navigator.selected = SelectedTime(START_S * NS, ClusterState())
    window.panels.nodes.refresh()
    assert list(window.panels.nodes.cards) == ["node1", "node2", "node3"]


@pytest.mark.slow
async def test_opening_row_keeps_timeline_range(window: MainWindow, recorded: FakeCluster) -> None:
    row = next(row for row in window.panels.timeline.page.rows if row.fault)
    assert row.incident is not None
    window.panels.charts.range.select(recorded.now_s - 3, recorded.now_s)
    window.view.navigator.open_incident(row.incident, row.at_ns, row)
    assert window.view.nav_state.range_s == (recorded.now_s - 3, recorded.now_s)


@pytest.mark.slow
@pytest.mark.parametrize(
    "function",
    [
        "graphs.lanes.Lanes.paint_faults",
        "graphs.time_labels.TimeLabel.paint",
        "graphs.date_axis.time_ticks",
        "timeline.row_delegate.RowDelegate._draw",
    ],
)
async def test_window_survives_an_error_while_painting(window: MainWindow, qtbot: QtBot, function: str) -> None:
    with qtbot.captureExceptions() as errors, mock.patch(f"helios_desktop.qt.{function}", side_effect=KeyError):
        window.panels.charts.redraw()
        window.update()
        await until(lambda: errors)
    assert not any(widget.paintingActive() for widget in QApplication.allWidgets())
    assert not window.grab().isNull()


@given(st.floats(-1e12, 1e12), st.floats(0, 1e12), st.integers(1, 10**7))
def test_range_is_clamped(start_s: float, length_s: float, room_s: int) -> None:
    first_s, last_s = clamp_range((start_s, start_s + length_s), (START_S, START_S + room_s))
    assert START_S <= first_s < last_s <= START_S + room_s + 0.001
    assert last_s - first_s == pytest.approx(max(MIN_RANGE_S, min(length_s, room_s)), abs=0.01)
