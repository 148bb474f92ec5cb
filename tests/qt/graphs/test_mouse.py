"""What the mouse does in the gutter, on the plots and on the time axis, and the room that they have."""

import pyqtgraph as pg
import pytest
from PySide6.QtCore import QEvent, QPoint, QPointF, Qt
from PySide6.QtGui import QColor, QMouseEvent, QWheelEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.journal.notes import Note
from helios_desktop.qt.graphs.graph_layout import NAME_GAP_PX
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.widgets.painting import measure_text
from tests.support.fakes import NS, START_S, FakeCluster, show
from tests.support.qt import user
from tests.support.qt.graphs import drag, drawn, fault_row, graph, legend, place, run, stack, tip


@pytest.fixture(autouse=True)
def _shown(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 40)
    show(panel.view, live.monitor)
    drawn(panel)


@pytest.mark.slow
def test_tool_tip_is_about_the_graph_or_lane_at_the_pointer(panel: GraphsPanel) -> None:
    panel.toggle_node_lanes()
    panel.set_heights(2, 100)
    first, second = (item.area.center().toPoint() for item in drawn(panel).drawn)
    assert tip(panel, place(panel, START_S + 20, first.y())).startswith("node2: 4")
    assert tip(panel, QPoint(20, second.y())).startswith("Commits")
    assert panel.pointed_ns is None
    assert [tip(panel, QPoint(20, y)) for y in (2, 24, 46)] == ["node1", "node2", "node3"]
    user.point(panel, QPoint(panel.width() - 5, second.y() + 30))
    assert not panel.toolTip()


def test_click_takes_the_focus_and_pins_although_the_mouse_slips(panel: GraphsPanel) -> None:
    panel.labels.rpc_menu.setFocus()
    at = place(panel, START_S + 20)
    window = panel.windowHandle()
    QTest.mousePress(window, user.LEFT, pos=at)
    user.point(panel, at + QPoint(2, 9))
    QTest.mouseRelease(window, user.LEFT, pos=at + QPoint(2, 9))
    assert panel.range.selected is None
    assert (panel.pinned_ns or 0) / NS - START_S == pytest.approx(20, abs=0.2)
    assert panel.focusWidget() is panel


def test_axis_and_gutter_pin_nothing_and_a_double_click_on_the_axis_resets(panel: GraphsPanel) -> None:
    panel.range.select(START_S, START_S + 30)
    on_axis = drawn(panel).axis_area.center().toPoint()
    for at in (on_axis, QPoint(panel.gutter - 20, 80)):
        user.click(panel, at)
    assert panel.pinned_ns is None
    user.double_click(panel, on_axis)
    assert panel.range.selected is None


def test_drag_begins_at_its_own_press_after_a_menu_took_the_release(panel: GraphsPanel) -> None:
    at = QPointF(place(panel, START_S + 35))
    press = QMouseEvent(QEvent.Type.MouseButtonPress, at, at, user.RIGHT, user.RIGHT, user.NO_MODIFIER)
    QApplication.sendEvent(stack(panel).viewport(), press)
    drag(panel, START_S + 10, START_S + 20)
    assert [at_s - START_S for at_s in panel.range.selected or ()] == pytest.approx([10, 20], abs=0.2)


def test_wheel_steps_between_two_frames_add_up(panel: GraphsPanel) -> None:
    at = QPointF(place(panel, START_S + 20))
    before = panel.scale
    nothing = Qt.MouseButton.NoButton, user.NO_MODIFIER, Qt.ScrollPhase.NoScrollPhase
    viewport = stack(panel).viewport()
    for _step in range(2):
        wheel = QWheelEvent(at, panel.mapToGlobal(at), QPoint(), QPoint(120, 0), *nothing, False)
        QApplication.sendEvent(viewport, wheel)
    assert (before.since_ns - drawn(panel).scale.since_ns) / before.span_ns == pytest.approx(0.2, abs=0.001)


def test_time_at_the_pointer_replaces_the_pinned_time_that_it_would_cut(panel: GraphsPanel) -> None:
    panel.view.navigator.select_time((START_S + 20) * NS)
    drawn(panel).point((START_S + 22) * NS)
    assert [text for _place, text, *_ in panel.flags] == ["22:13:42"]


@pytest.mark.slow
def test_long_labels_of_the_axis_have_room(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 2, p99_ms=2_000)
    panel.redraw()
    assert graph(panel).axis.is_log
    shown = drawn(panel).drawn[0]
    widest = max(measure_text(text, shown.style.dimensions.axis) for _share, text in shown.ticks())
    assert shown.area.left() - NAME_GAP_PX - widest >= 0


def test_plot_has_room_beside_the_side_panel(panel: GraphsPanel) -> None:
    panel.resize(792, panel.height())  # in a window of 1 280 pixels
    assert drawn(panel).drawn[0].area.width() >= 360
    assert [row[0] for row in legend(panel)[1:]] == ["node1", "node2", "node3"]


@pytest.mark.slow
def test_drag_is_shaded_while_it_lasts_and_ends_at_the_edge(panel: GraphsPanel) -> None:
    (shade,) = (item for item in stack(panel).box.allChildren() if isinstance(item, pg.LinearRegionItem))
    window = panel.windowHandle()
    outside = QPoint(5, 80)
    QTest.mousePress(window, user.LEFT, pos=place(panel, START_S + 20))
    user.point(panel, outside)
    assert shade.isVisible() is True
    assert (shade.brush.color(), panel.range.selected) == (panel.view.theme.accent, None)
    QTest.mouseRelease(window, user.LEFT, pos=outside)
    assert [at_s - START_S for at_s in panel.range.selected or ()] == pytest.approx([-20, 20], abs=0.3)
    assert shade.isVisible() is False
    assert panel.pointed_ns is None


@pytest.mark.slow
def test_lines_mark_the_samples_at_the_pointer_and_at_the_click(panel: GraphsPanel) -> None:
    def lines() -> dict[float, QColor]:
        items = (item for item in stack(panel).box.allChildren() if item.isVisible())
        return {item.x() - START_S: item.pen.color() for item in items if isinstance(item, pg.InfiniteLine)}

    pointed: list[int | None] = []
    panel.pointed.connect(pointed.append)
    theme = panel.view.theme
    user.click(panel, place(panel, START_S + 10.1))
    user.point(panel, place(panel, START_S + 20.1))
    assert lines() == {10: theme.accent, 20: theme.text_tertiary}
    assert pointed.pop() == (START_S + 20) * NS
    QTest.keyClick(panel, Qt.Key.Key_Right)
    assert list(lines().values()) == [theme.accent]
    assert pointed[-1] is None
    QTest.keyClick(panel, Qt.Key.Key_Home)
    assert lines() == {}


def test_arrows_step_from_sample_to_sample_within_the_range(panel: GraphsPanel) -> None:
    panel.range.select(START_S - 80, START_S + 30)  # a step is 1.1 s
    for key, second in (Qt.Key.Key_Left, 29), (Qt.Key.Key_Left, 28), *((Qt.Key.Key_Right, at) for at in (29, 30, 30)):
        QTest.keyClick(panel, key)
        assert (panel.pinned_ns or 0) / NS - START_S == pytest.approx(second, abs=0.001)


@pytest.mark.slow
def test_tool_tip_names_a_note_or_a_gap_only_near_it(panel: GraphsPanel, live: FakeCluster) -> None:
    live.wait(40)
    run(live, 20)
    panel.refresh()
    drawn(panel).show_rows([Note(1, (START_S + 20) * NS, None, None, "", 0)], ())
    assert any(marker.is_note for marker in drawn(panel).drawn[0].style.markers)
    values = "node2: 4 ms node3: 2 ms"
    for second, text in (20, f"Note {values}"), (25, values), (70, "No data"), (95, values):
        assert tip(panel, place(panel, START_S + second)) == text
    assert tip(panel, QPoint(20, 5)) == ""


@pytest.mark.slow
def test_tool_tip_names_a_fault_for_as_long_as_it_lasts(panel: GraphsPanel) -> None:
    panel.show_rows((), [fault_row("stopped", 10, 15), fault_row("frozen", 30, None)])
    on_lane = [tip(panel, place(panel, START_S + second, y=30)) for second in (8, 12, 17, 39)]
    assert on_lane == ["", "node2 stopped", "", "node2 frozen"]
    assert tip(panel, place(panel, START_S - 15)) == "No data"


@pytest.mark.slow
@pytest.mark.parametrize(("clicked_s", "selected_s"), [(19.045, 19), (20.3, 20.3)])
def test_click_snaps_to_a_sample_only_within_a_few_pixels(
    panel: GraphsPanel, clicked_s: float, selected_s: float
) -> None:
    panel.range.select(START_S + 15, START_S + 25)
    user.click(panel, place(drawn(panel), START_S + clicked_s))
    assert (panel.pinned_ns or 0) / NS - START_S == pytest.approx(selected_s, abs=0.03)


def test_pointer_in_the_gutter_does_not_snap_to_the_first_sample(panel: GraphsPanel) -> None:
    panel.range.select(START_S + 9.99, START_S + 20)
    assert tip(panel, QPoint(drawn(panel).gutter - 2, 80)).startswith("Latency")
    assert panel.pointed_ns is None
