"""The timeline can expand over the graphs, and regains its rows when a notice closes."""

import re
from pathlib import Path

import pytest
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.steps import wait_for_timeline
from tests.support.waiting import until
from tests.tools.gallery.painted import listening

pytestmark = pytest.mark.slow


@pytest.fixture
async def window(window: MainWindow, recorded: FakeCluster) -> MainWindow:
    """Show a cluster that lost its leader. The newest row is a snapshot."""
    window.resize(1366, 700)
    recorded.frame("node2", "snapshot", {"index": 2_000})
    recorded.wait(2)
    show(window.view, recorded.monitor)
    await settle(window)
    return window


async def settle(window: MainWindow) -> None:
    await wait_for_timeline(window)
    for _level in range(3):
        QApplication.sendPostedEvents()


def painted_rows(window: MainWindow) -> str:
    rows = window.panels.timeline.rows
    with listening(window) as texts:
        rows.grab()
    return "|".join(painted_text.text for painted_text in texts)


@pytest.mark.parametrize("size", [(1366, 700), (2560, 1440)])
async def test_key_enlarges_and_escape_restores(window: MainWindow, size: tuple[int, int]) -> None:
    panels = window.panels
    window.resize(*size)
    await settle(window)
    before = panels.timeline.size(), panels.charts.size(), painted_rows(window)

    user.press(window, "Ctrl+T")
    await settle(window)
    assert panels.timeline.size() == panels.splitter.size()
    assert panels.timeline.rows.hasFocus()

    user.press(window, "Esc")
    await settle(window)
    assert (panels.timeline.size(), panels.charts.size(), painted_rows(window)) == before


@pytest.mark.parametrize("is_messages", [False, True])
@pytest.mark.parametrize("width", [640, 800, 1280])
async def test_enlarging_never_shows_less_text(window: MainWindow, width: int, is_messages: bool) -> None:
    window.resize(width, 800)
    if is_messages:
        user.press(window, "Ctrl+Shift+M")
    await settle(window)
    texts = [text for text in painted_rows(window).split("|") if not re.fullmatch(r"[\d:.]+", text)]

    user.press(window, "Ctrl+T")
    await settle(window)

    assert set(texts) <= set(painted_rows(window).split("|"))
    assert re.search(r":\d\d\.\d{3}\|node2", painted_rows(window))
    assert ("|node2|snapshot|" in painted_rows(window)) is is_messages


async def test_enlarging_keeps_the_selection_and_the_side_panel(window: MainWindow) -> None:
    panels = window.panels
    timeline = panels.timeline
    user.click_row(timeline.rows, timeline.model.index(0))
    await settle(window)
    row = timeline.rows.current
    assert row is not None

    for name, shows_graphs in (("Restore the timeline", False), ("Enlarge the timeline", True)):
        user.click(timeline.header.enlarge)
        await settle(window)
        assert timeline.header.enlarge.accessibleName() == name
        assert panels.charts.isVisible() is shows_graphs
        assert timeline.rows.current == row
        assert panels.side.isVisible()


async def test_save_range_follows_live_without_graphs(window: MainWindow, recorded: FakeCluster) -> None:
    user.press(window, "Ctrl+T")
    await settle(window)
    recorded.wait(30)
    window.throttle.refresh()
    assert window.panels.charts.visible_ns()[1] >= window.view.end_ns


async def test_saved_notice_expires_unless_hovered(window: MainWindow) -> None:
    banner = window.panels.banner
    rows = window.panels.timeline.rows
    height = rows.height()
    window.view.file_written.emit("Saved.", Path("rows.csv"))
    await until(lambda: rows.height() < height)

    user.point(banner.open_file)
    (timer,) = banner.findChildren(QTimer)
    timeouts = []
    timer.timeout.connect(lambda: timeouts.append(banner.text))
    timer.setInterval(1)
    await until(lambda: timeouts)
    assert banner.text == "Saved."

    user.point(rows)
    await until(lambda: rows.height() == height)
    assert banner.text == ""
