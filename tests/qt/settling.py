"""Wait until the window has finished loading and painting."""

from PySide6.QtCore import Qt, QTimer
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt.graphs import ensure_drawn
from tests.support.qt.steps import is_loaded
from tests.support.waiting import until


async def settle(window: MainWindow) -> None:
    charts = window.panels.charts
    direct_children = Qt.FindChildOption.FindDirectChildrenOnly
    delays = [
        timer
        for part in (charts, window.panels.timeline.header)
        for timer in part.findChildren(QTimer, options=direct_children)
    ]
    for _turn in range(2):
        await until(lambda: not any(timer.isSingleShot() and timer.isActive() for timer in delays))
        await window.view.navigator._tasks.wait()
        window.throttle.refresh()
        await charts.tasks.wait()
        await until(lambda: not ensure_drawn(charts).is_loading and is_loaded(window.panels.timeline))
        QApplication.sendPostedEvents()
