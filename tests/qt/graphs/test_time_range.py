"""The time range of the graphs: how it is selected, its extremes, and its axis."""

import time
from collections.abc import Iterator
from unittest import mock

import numpy as np
import pyqtgraph as pg
import pytest
from PySide6.QtCore import QPoint, QSettings, Qt, QTimer
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QLabel
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.projection import blank_projection
from helios_desktop.core.export.graph_table import graph_table
from helios_desktop.core.graphs.graph import GraphRow, VisibleData
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.samples import Samples
from helios_desktop.core.graphs.time_axis import TimeScale, axis_title, time_ticks
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.qt.graphs.actions import GraphActions
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.time_range import LENGTHS_S, RangeDialog, RangeMenu, VisibleRange, range_after_key
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.view_context import ViewContext
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_system.tasks import Tasks
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run
from tests.support.fakes import NS, START_S, FakeCluster, show
from tests.support.qt import user
from tests.support.qt.graphs import NBSP, drag, drawn, graph, place, reading, run, stack
from tests.support.systems import sets_time_zone


def test_range_follows_the_present_until_the_view_is_paused(
    panel: GraphsPanel, view: ViewContext, live: FakeCluster
) -> None:
    run(live, 30)
    show(view, live.monitor)
    first = drawn(panel).visible_ns()
    run(live, 5)
    panel.refresh()
    assert drawn(panel).visible_ns()[1] - first[1] == pytest.approx(5 * NS, abs=NS)
    view.navigator.pause()
    paused = drawn(panel).visible_ns()
    run(live, 5)
    panel.refresh()
    assert drawn(panel).visible_ns() == paused


def test_peak_is_not_shown_beside_a_higher_usual_value(
    panel: GraphsPanel, view: ViewContext, live: FakeCluster
) -> None:
    run(live, 40)
    run(live, 15, p99_ms=3.0)
    show(view, live.monitor)
    graph(panel).update(drawn(panel).data._replace(focus_s=(START_S + 45, START_S + 50)))
    assert reading(panel) == ("3 ms", "no rise")


def test_value_during_a_fault_is_not_called_usual(panel: GraphsPanel, view: ViewContext, live: FakeCluster) -> None:
    run(live, 30)
    show(view, live.monitor)
    fault_s = START_S - 60, START_S + 30
    graph(panel).update(drawn(panel).data._replace(focus_s=fault_s, unusual=[fault_s]))
    assert reading(panel) == ("4 ms", "")


def test_no_lowest_value_is_claimed_for_a_time_without_data(
    panel: GraphsPanel, view: ViewContext, live: FakeCluster
) -> None:
    show(view, live.monitor)
    projection = blank_projection(0)
    for observation in read_run(RECORDINGS / f"single-killed{SUFFIX}").product:
        projection.apply(observation)
    state = projection.state
    commits = GraphRow(next(graph.definition for graph in drawn(panel).graphs if graph.definition.is_low_bad))
    (incident,) = state.open_incidents
    scale = TimeScale(incident.since_ns - 60 * NS, state.now_ns, 500)
    period = GraphPeriod(scale.since_ns, scale.until_ns, state, projection.series)
    focus_s = incident.since_ns / NS, (incident.over_ns or 0) / NS
    commits.update(VisibleData([period], scale, state.now_ns, state, focus_s=focus_s))
    assert commits.reading.value == ""
    assert commits.reading.detail.endswith("s without data")


@pytest.mark.slow
def test_drag_selects_a_time_range_and_double_click_resets_it(
    panel: GraphsPanel, view: ViewContext, live: FakeCluster, qtbot: QtBot
) -> None:
    run(live, 50)
    show(view, live.monitor)
    drag(panel, START_S + 10, START_S + 30)
    assert [at_ns / NS - START_S for at_ns in drawn(panel).visible_ns()] == pytest.approx([10, 30], abs=0.2)
    assert view.is_present
    user.point(panel.labels.tables[0])
    assert reading(panel) == ("4 ms", "usually 4 ms")
    user.double_click(panel, QPoint(500, 80))
    assert panel.range.selected is None


@pytest.mark.slow
def test_wheel_zooms_around_the_pointer(panel: GraphsPanel, view: ViewContext, live: FakeCluster) -> None:
    run(live, 50)
    show(view, live.monitor)
    at = place(panel, START_S + 20)
    length_ns = drawn(panel).visible_ns()[1] - drawn(panel).visible_ns()[0]
    user.turn_wheel(stack(panel).viewport(), 1, at)
    assert drawn(panel).visible_ns()[1] - drawn(panel).visible_ns()[0] == pytest.approx(0.8 * length_ns, rel=0.01)
    assert abs(place(panel, START_S + 20).x() - at.x()) <= 1


@pytest.mark.slow
def test_keys_move_zoom_and_reset_the_range(panel: GraphsPanel, view: ViewContext, live: FakeCluster) -> None:
    run(live, 50)
    show(view, live.monitor)
    first = drawn(panel).visible_ns()
    QTest.keyClick(panel, Qt.Key.Key_Left, Qt.KeyboardModifier.ShiftModifier)
    assert drawn(panel).visible_ns()[1] < first[1]
    QTest.keyClick(panel, Qt.Key.Key_Plus)
    assert drawn(panel).visible_ns()[1] - drawn(panel).visible_ns()[0] < first[1] - first[0]
    QTest.keyClick(panel, Qt.Key.Key_0)
    assert panel.range.selected is None


@pytest.mark.slow
def test_range_button_shows_and_changes_the_range(
    panel: GraphsPanel, view: ViewContext, live: FakeCluster, settings: QSettings, qtbot: QtBot
) -> None:
    button = ToolButton(opens=True)
    qtbot.addWidget(button)
    menu = RangeMenu(button, panel.range, lambda: None)
    for changed in (panel.range.length_changed, view.navigator.navigation_changed):
        changed.connect(lambda: menu.show_range(view.times, view.present_ns))
    show(view, live.monitor)
    assert drawn(panel).scale.span_ns == pytest.approx(60 * NS)
    menu.show_range(view.times, view.present_ns)
    assert button.text() == "1\xa0min"
    user.choose_in(menu, "1\xa0h")
    assert button.text() == "1\xa0h"
    assert button.accessibleName() == "Time range: 1\xa0h"
    button.show()
    user.click(button)
    assert [action.text() for action in menu.actions() if action.isChecked()] == ["1\xa0h"]
    user.press(menu, "Esc")
    assert drawn(panel).scale.span_ns == pytest.approx(3_600 * NS)
    assert GraphsPanel(view, settings, Tasks()).range.length_s == 3_600
    live.wait(90)
    panel.range.select(START_S, START_S + 90)
    assert button.text() == "22:13:20 \N{EN DASH} 22:14:50"
    panel.range.select(START_S - 86_400, START_S - 86_310)
    assert button.text() == "13 Nov 22:13:20 \N{EN DASH} 22:14:50"
    panel.range.select(START_S - 86_400, START_S)
    assert button.text() == "13 Nov 22:13 \N{EN DASH} 14 Nov 22:13"


@pytest.mark.slow
def test_range_can_be_typed(panel: GraphsPanel, view: ViewContext, live: FakeCluster, actions: GraphActions) -> None:
    run(live, 50)
    show(view, live.monitor)
    actions.ask_range()
    dialog = drawn(panel).findChild(RangeDialog)
    assert isinstance(dialog, RangeDialog)
    user.fill(dialog.start, "22:13:40")
    for text, problem in ("soon", "soon"), ("22:13:30", "after the start"):
        user.fill(dialog.end, text)
        QTest.keyClick(dialog.end, Qt.Key.Key_Return)
        assert dialog.problem.isVisible()
        assert problem in dialog.problem.text()
    accepted = QSignalSpy(dialog.accepted)
    user.fill(dialog.end, "2023-11-14 22:13:50")
    QTest.keyClick(dialog.end, Qt.Key.Key_Return)
    assert accepted.count() == 1
    assert panel.range.selected == (START_S + 20, START_S + 30)


@pytest.fixture
def berlin() -> Iterator[None]:
    with mock.patch.dict("os.environ", TZ="CET-1CEST,M3.5.0,M10.5.0/3"):
        time.tzset()
        yield
    time.tzset()


@sets_time_zone
@pytest.mark.usefixtures("berlin")
def test_typed_range_before_the_end_of_daylight_saving_time_keeps_its_offset(panel: GraphsPanel) -> None:
    show(panel.view, FakeCluster(start_s=START_S - 29 * 86_400).monitor)
    summer_s = START_S - 30 * 86_400
    shown = (summer_s, summer_s + 60)
    known = (summer_s - 86_400, START_S)
    RangeDialog(panel, panel.range, shown, known, TimeStyle.LOCAL).accept()
    assert panel.range.selected == shown


def times_on_axis(panel: GraphsPanel) -> list[str]:
    with mock.patch.object(pg.AxisItem, "drawPicture") as draw:
        stack(panel).grab()
    return [text.replace(NBSP, "").replace("\N{MINUS SIGN}", "-") for *_, text in draw.call_args.args[-1]]


@pytest.mark.slow
@sets_time_zone
@pytest.mark.usefixtures("berlin")
@pytest.mark.parametrize(
    ("times", "span_s", "expected"),
    [
        (TimeStyle.UTC, 2, "22:13:19.500"),
        (TimeStyle.UTC, 500, "22:08 22:10 22:12"),
        (TimeStyle.LOCAL, 86_400, "06:00 12:00 18:00"),
        (TimeStyle.LOCAL, 4 * 86_400, "12 Nov 13 Nov"),
        (TimeStyle.LOCAL, 36 * 3_600, "18:00 14 Nov 06:00"),
        (TimeStyle.RELATIVE, 500, "-4min -2min"),
    ],
)
def test_axis_has_round_times(
    panel: GraphsPanel, live: FakeCluster, times: TimeStyle, span_s: int, expected: str
) -> None:
    panel.view.set_appearance(DARK, times)
    show(panel.view, live.monitor)
    panel.range.select(START_S - span_s, START_S)
    assert expected in " ".join(times_on_axis(panel))


@pytest.mark.slow
@pytest.mark.parametrize("span_s", [60, 300, 600, 3_600])
def test_narrow_axis_has_several_times(panel: GraphsPanel, live: FakeCluster, span_s: int) -> None:
    panel.resize(560, panel.height())
    show(panel.view, live.monitor)
    panel.range.select(START_S - span_s, START_S)
    assert len(times_on_axis(panel)) >= 2


@sets_time_zone
@pytest.mark.usefixtures("berlin")
def test_copied_times_keep_their_offsets_when_summer_time_ends() -> None:
    samples = Samples(np.array([1_698_539_400.0, 1_698_543_000.0]), np.ones(2), np.empty(0))
    assert graph_table({"a": samples}, TimeStyle.LOCAL, "\t").splitlines()[1:] == [
        f"2023-10-29 02:30:00.000+0{hours}:00\t1.0\t2023-10-29 02:30:00.000" for hours in (2, 1)
    ]


def test_time_at_the_pointer_replaces_the_label_below_it(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    panel.range.select(START_S - 500, START_S)
    before = set(times_on_axis(panel))
    panel.point((START_S - 200) * NS)
    assert before - set(times_on_axis(panel)) == {"22:10"}


def test_pointer_and_axis_name_the_day_unless_it_is_today(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    for back_s, flag, title in ((0, "22:10:00", "UTC"), (86_400, "13 Nov 22:10:00", "13 Nov, UTC")):
        panel.range.select(START_S - back_s - 500, START_S - back_s)
        drawn(panel).point((START_S - back_s - 200) * NS)
        assert [text for _place, text, *_ in panel.flags] == [flag]
        assert axis_title(panel.scale, TimeStyle.UTC, panel.view.present_ns) == title


CLOCKS_BACK_S = 1_698_541_200.0  # 29 October 2023, when 03:00 became 02:00


@sets_time_zone
@pytest.mark.usefixtures("berlin")
@pytest.mark.parametrize(
    ("step_h", "expected"),
    [
        (1, "01:00|02:00+02:00|02:00+01:00|03:00|04:00"),
        (6, "18:00|29 Oct|06:00|12:00"),
        (24, "28 Oct|29 Oct|30 Oct|31 Oct"),
    ],
)
def test_ticks_are_round_and_distinct_when_the_clocks_go_back(step_h: int, expected: str) -> None:
    step_s = step_h * 3_600
    ticks = time_ticks(CLOCKS_BACK_S - 2 * step_s, CLOCKS_BACK_S + 2 * step_s, step_s, TimeStyle.LOCAL)
    assert "|".join(ticks.values()) == expected


@sets_time_zone
@pytest.mark.usefixtures("berlin")
def test_range_in_the_repeated_hour_has_its_offset_and_needs_it(panel: GraphsPanel) -> None:
    show(panel.view, FakeCluster(start_s=CLOCKS_BACK_S + 3_600).monitor)
    shown = CLOCKS_BACK_S + 900, CLOCKS_BACK_S + 1_800
    RangeDialog(panel, panel.range, shown, shown, TimeStyle.LOCAL).accept()
    assert panel.range.selected == shown
    assert panel.range.text(TimeStyle.LOCAL, int(shown[1]) * NS) == "02:15:00+01:00 \N{EN DASH} 02:30:00+01:00"
    dialog = RangeDialog(panel, panel.range, shown, shown, TimeStyle.LOCAL)
    dialog.start.setText("2023-10-29 02:15")
    dialog.accept()
    assert "occurs twice" in dialog.problem.text()


@sets_time_zone
@pytest.mark.usefixtures("berlin")
def test_axis_follows_a_change_of_the_machines_zone(panel: GraphsPanel, live: FakeCluster, qtbot: QtBot) -> None:
    panel.view.set_appearance(DARK, TimeStyle.LOCAL)
    show(panel.view, live.monitor)
    panel.range.select(START_S - 500, START_S)
    assert "23:10" in times_on_axis(panel)
    with mock.patch.dict("os.environ", TZ="EST5"):
        with qtbot.waitSignal(panel.view.appearance_changed):
            for timer in panel.view.findChildren(QTimer, options=Qt.FindChildOption.FindDirectChildrenOnly):
                timer.start(0)
        assert "17:10" in times_on_axis(panel)


@pytest.mark.slow
@pytest.mark.parametrize("length_s", LENGTHS_S)
@pytest.mark.parametrize("history_s", [0, 30, 170, 3_300])
def test_axis_changes_its_scale_at_most_twice_in_ten_minutes(
    view: ViewContext, settings: QSettings, length_s: int, history_s: int
) -> None:
    settings.setValue("range", length_s)
    shown = VisibleRange(view, settings, lambda: START_S - history_s)
    lengths_s = set()
    for now_s in range(START_S, START_S + 590):
        shown.fit_to_data(now_s * NS)
        start_s, end_s = shown.visible(now_s * NS, 900)
        lengths_s.add(round(end_s - start_s))
        assert round(end_s - start_s) >= min(now_s - START_S + history_s, length_s or now_s)
    assert len(lengths_s) <= 3


def test_axis_keeps_its_scale_while_the_pointer_is_over_the_graphs(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 50)
    show(panel.view, live.monitor)
    user.point(panel, place(panel, START_S + 20))
    before = drawn(panel).drawn[0].area
    run(live, 20, p99_ms=900)
    panel.refresh()
    assert round(drawn(panel).scale.span_ns / NS) == 60
    assert panel.drawn[0].area == before
    user.leave(panel)
    run(live, 5)
    panel.refresh()
    assert round(drawn(panel).scale.span_ns / NS) == 300


@pytest.mark.parametrize("notches", [-10_000_000, 10_000_000])
def test_wheel_zooms_no_further_than_a_week_or_a_second(panel: GraphsPanel, live: FakeCluster, notches: int) -> None:
    show(panel.view, live.monitor)
    for _turn in range(3):
        user.turn_wheel(stack(panel).viewport(), notches)
    assert round(drawn(panel).scale.span_ns / NS) == (1 if notches > 0 else 604_800)
    assert panel.scale.until_ns <= live.now_ns + NS


def test_dialog_cuts_no_label_in_a_zone_with_a_long_name(panel: GraphsPanel) -> None:
    shown = START_S, START_S + 60
    with mock.patch("helios_desktop.qt.graphs.time_range.zone_label", return_value="local, UTC+05:45"):
        dialog = RangeDialog(panel, panel.range, shown, shown, TimeStyle.LOCAL)
    dialog.show()
    labels = [label for label in dialog.findChildren(QLabel) if label.isVisible()]
    assert [label.width() >= label.sizeHint().width() for label in labels] == [True, True]
    dialog.reject()


def test_typed_range_ends_at_the_present_and_needs_data(panel: GraphsPanel, live: FakeCluster) -> None:
    show(panel.view, live.monitor)
    dialog = RangeDialog(panel, panel.range, (START_S + 60, START_S + 9_000), panel.known_s, TimeStyle.UTC)
    dialog.accept()
    assert "no data in this range" in dialog.problem.text()
    dialog.start.setText("2023-11-14 22:13:00")
    dialog.accept()
    assert panel.range.selected == (START_S - 20, START_S + 1)


def test_keys_move_by_a_tenth_and_zoom_around_the_middle() -> None:
    keys = Qt.Key.Key_Left, Qt.Key.Key_Right, Qt.Key.Key_Plus, Qt.Key.Key_Minus, Qt.Key.Key_A
    assert [range_after_key(key, (100, 220)) for key in keys] == [(88, 208), (112, 232), (115, 205), (80, 240), None]
