"""The live view keeps following the present, or says that it does not."""

from collections.abc import Callable

import pytest
import pytest_asyncio
from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QTest
from pytestqt.qtbot import QtBot

from helios_desktop.qt.commands.palette import Palette
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.settling import settle
from tests.support.fakes import NS, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, legend, pixel_at_time, run, stack
from tests.support.recordings import advance_cluster
from tests.support.waiting import until


@pytest_asyncio.fixture
async def window(hidden_window: MainWindow, live: FakeCluster) -> MainWindow:
    advance_cluster(live, 50)
    run(live, 10)
    hidden_window.panels.charts.gesture.setInterval(0)
    hidden_window.resize(1_280, 800)
    hidden_window.show()
    hidden_window.activateWindow()
    show(hidden_window.view, live.monitor)
    hidden_window.panels.charts.range.follow(60)
    await settle(hidden_window)
    return hidden_window


def spot(window: MainWindow, share: float) -> QPoint:
    area = ensure_drawn(window.panels.charts).drawn[0].area
    return QPoint(round(area.left() + share * area.width()), round(area.center().y()))


def wheel(notches: int, share: float = 0.5) -> Callable[[MainWindow], None]:
    return lambda window: user.turn_wheel(stack(window.panels.charts).viewport(), notches, spot(window, share))


def keys(sequence: str) -> Callable[[MainWindow], None]:
    def press(window: MainWindow) -> None:
        window.panels.charts.setFocus()
        user.press(window, sequence)

    return press


def button(window: MainWindow, send: Callable[..., None], at: QPoint) -> None:
    send(window.windowHandle(), Qt.MouseButton.LeftButton, pos=window.panels.charts.mapTo(window, at))


def lists(window: MainWindow, text: str) -> bool:
    return any(text in line.row.text for line in window.panels.timeline.model.lines)


@pytest.mark.parametrize(
    ("gestures", "length_s"),
    [
        ([wheel(-1), keys("+"), keys("Shift+Left, Shift+Right, Shift+Right")], 56.25),
        pytest.param([wheel(-1)], 75, marks=pytest.mark.slow),
        pytest.param([wheel(-1, share=0.999)], 75, marks=pytest.mark.slow),
        pytest.param([wheel(1, share=0.99)], 48, marks=pytest.mark.slow),
        pytest.param([wheel(1), wheel(-2)], 75, marks=pytest.mark.slow),
        pytest.param([keys("-")], 80, marks=pytest.mark.slow),
        pytest.param([keys("+")], 45, marks=pytest.mark.slow),
        pytest.param([keys("Shift+Left"), keys("Shift+Right"), keys("Shift+Right")], 60, marks=pytest.mark.slow),
    ],
)
async def test_range_that_reaches_the_present_follows_it(
    window: MainWindow, live: FakeCluster, gestures: list[Callable[[MainWindow], None]], length_s: int
) -> None:
    charts = window.panels.charts
    for gesture in gestures:
        gesture(window)
        await settle(window)

    run(live, 10)
    live.frame("node1", "error", {"error": "disk full"})
    await settle(window)

    assert charts.scale.span_ns / NS == pytest.approx(length_s, abs=0.1)
    assert charts.scale.until_ns >= live.now_ns
    assert window.panels.header.live.text() == "Live"
    assert lists(window, "disk full")

    user.press(window, "Esc")
    assert ensure_drawn(charts).scale.span_ns / NS == pytest.approx(60)


@pytest.mark.parametrize("gesture", [wheel(1), pytest.param(keys("Shift+Left"), marks=pytest.mark.slow)])
async def test_range_in_the_past_is_not_called_live(
    window: MainWindow, live: FakeCluster, gesture: Callable[[MainWindow], None]
) -> None:
    header = window.panels.header
    newer = window.panels.timeline.rows.corner.newer

    for way_back, errors in (header.pause, ("disk full", "no memory")), (newer, ("bad sector", "no route")):
        gesture(window)
        run(live, 5)
        for text in errors:
            live.frame("node1", "error", {"error": text})
        await settle(window)

        assert newer.text() == "2 newer"
        assert "Live" not in header.live.text()
        assert header.pause.text() == "Go live"
        assert not lists(window, errors[0])

        user.click(way_back)
        await settle(window)
        assert header.live.text() == "Live"
        assert lists(window, errors[0])
        assert newer.isHidden()
        run(live, 10)  # the next range ends after these errors
        await settle(window)


async def test_resting_pointer_shows_what_is_under_it_now(window: MainWindow, live: FakeCluster) -> None:
    charts = window.panels.charts
    at = spot(window, 0.9)
    user.point(charts, at)
    assert legend(charts)[1][:2] == ["node2", "4 ms"]

    run(live, 10, p99_ms=30)
    await settle(window)

    assert legend(charts)[1][:2] == ["node2", "30 ms"]
    assert pixel_at_time(charts, (charts.pointed_ns or 0) / NS).x() == pytest.approx(at.x(), abs=5)


@pytest.mark.parametrize("was_paused", [False, pytest.param(True, marks=pytest.mark.slow)])
async def test_pointer_on_a_row_releases_the_legend(qtbot: QtBot, window: MainWindow, was_paused: bool) -> None:
    rows = window.panels.timeline.rows
    charts = window.panels.charts
    user.point(window.panels.header)  # Qt drops a move to where an earlier test left the pointer
    user.point(rows.viewport(), rows.visualRect(rows.model().index(0, 0)).center())
    assert charts.pointed_ns is not None

    assert rows.pointer_rest.isActive()
    if was_paused:
        user.press(window, "Ctrl+P")
        with qtbot.waitSignal(rows.pointer_rest.timeout):
            rows.pointer_rest.start(0)
        user.press(window, "Ctrl+P")
    else:
        rows.pointer_rest.start(0)

    await until(lambda: charts.pointed_ns is None)


async def test_drag_starts_at_the_pressed_time(window: MainWindow, live: FakeCluster) -> None:
    charts = window.panels.charts
    window.panels.show_why()

    for is_cancelled in (True, False):
        pressed_s = live.now_s - 40
        button(window, QTest.mousePress, pixel_at_time(charts, pressed_s))
        run(live, 6)
        await settle(window)

        user.point(charts, spot(window, 0.5))
        user.point(charts, spot(window, 0.6))
        if is_cancelled:
            user.press(window, "Esc")
        user.point(charts, spot(window, 0.7))
        button(window, QTest.mouseRelease, spot(window, 0.7))

        assert window.panels.side.is_open("why")
        assert window.view.is_following is is_cancelled

    assert charts.range.selected is not None
    assert charts.range.selected[0] == pytest.approx(pressed_s, abs=0.2)


async def test_go_to_time_takes_a_duration_and_explains_other_text(window: MainWindow, live: FakeCluster) -> None:
    user.choose_action(window.commands["time.go"])
    (palette,) = window.findChildren(Palette)

    user.fill(palette.field, "yesterday")
    assert "10:30" in palette.field.accessibleDescription()

    user.fill(palette.field, "1 min ago")
    user.press(palette.field, "Return")
    assert window.view.navigator.selected_ns == live.now_ns - 60 * NS


@pytest.mark.slow
async def test_search_lists_a_range_before_a_time_ago(window: MainWindow) -> None:
    (palette,) = window.findChildren(Palette)
    palette.open()

    user.fill(palette.field, "1 min")

    entries = list(filter(None, map(palette.model.entry, range(palette.model.rowCount()))))
    assert len(entries) > 1
    assert entries[-1].title == "Go to 1 min"
