"""The wall display covers the window, and restores it afterwards."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.wall import axis_ticks
from tests.qt.window.test_all_clusters import window as window  # noqa: PLC0414 - a fixture


async def test_wall_display_covers_the_window_until_escape(window: MainWindow) -> None:
    window.commands["wall.show"].trigger()
    assert window.wall.isVisible()
    assert window.isFullScreen()
    window.pacer.refresh()
    assert window.wall.accessibleName().startswith("Healthy")
    assert window.wall.geometry() == window.rect()
    QTest.keyClick(window.wall, Qt.Key.Key_Escape)
    assert not window.wall.isVisible()
    assert not window.isFullScreen()


async def test_wall_display_shows_the_present_although_the_view_was_paused(window: MainWindow) -> None:
    window.pause()
    window.commands["wall.show"].trigger()
    assert not window.view.is_paused


async def test_window_is_maximized_again_after_the_wall_display(window: MainWindow) -> None:
    window.showMaximized()
    window.commands["wall.show"].trigger()
    assert window.isFullScreen()
    QTest.keyClick(window.wall, Qt.Key.Key_Escape)
    assert (window.isMaximized(), window.isFullScreen()) == (True, False)
    window.commands["window.full"].trigger()
    window.commands["window.full"].trigger()
    assert (window.isMaximized(), window.isFullScreen()) == (True, False)


@pytest.mark.parametrize("span_s", [60, 90, 200, 900])
def test_times_on_the_wall_display_differ(span_s: int) -> None:
    texts = [text for _at_s, text in axis_ticks(1_700_000_000, 1_700_000_000 + span_s, TimeStyle.UTC)]
    assert 0 < len(texts) == len(set(texts))


async def test_wall_display_ends_with_its_cluster(window: MainWindow) -> None:
    window.wall.toggle()
    window.show_monitor(None)
    assert not window.wall.isVisible()
