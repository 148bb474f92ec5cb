"""Window-wide accessibility rules: tab order and a table view of the graphs."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QTableView

from helios_desktop.qt.window.layout import tab_stops
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show
from tests.support.waiting import until


async def test_tab_order_is_the_reading_order(live: FakeCluster, hidden_window: MainWindow) -> None:
    window = hidden_window
    window.resize(1280, 800)
    window.show()
    show(window.view, live.monitor)
    window.activateWindow()
    await until(window.isActiveWindow)
    window.grab()  # so that everything has its place
    for _stop in tab_stops(window.parts):  # of several choices, only the current one stays a stop
        QTest.keyClick(QApplication.focusWidget() or window, Qt.Key.Key_Tab)
    stops = tab_stops(window.parts)
    parts = [next(part for part in window.parts if part is stop or part.isAncestorOf(stop)) for stop in stops]
    assert [part for part in window.parts if part in parts] == list(dict.fromkeys(parts))
    assert len(set(parts)) >= 4
    stops[-1].setFocus()
    focus_order = []
    for _stop in stops:
        QTest.keyClick(QApplication.focusWidget() or window, Qt.Key.Key_Tab)
        focus_order.append(QApplication.focusWidget())
    assert focus_order == stops
    stops[0].setFocus()
    QTest.keyClick(stops[0], Qt.Key.Key_Backtab)
    assert QApplication.focusWidget() is stops[-1]


@pytest.mark.slow
async def test_graphs_can_be_read_as_a_table(recorded: FakeCluster, hidden_window: MainWindow) -> None:
    window = hidden_window
    window.resize(1280, 1000)
    window.show()
    show(window.view, recorded.monitor)
    await until(lambda: bool(window.panels.timeline.page.rows))
    await until(lambda: any(table.isVisible() for table in window.panels.charts.labels.tables))
    table = next(table for table in window.findChildren(QTableView) if table.isVisible())
    assert table.accessibleName()
    await until(lambda: table.model().rowCount() > 0)
