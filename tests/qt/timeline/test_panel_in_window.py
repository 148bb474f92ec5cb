"""The timeline together with the rest of the window: keys, and the time under the pointer."""

from collections.abc import AsyncIterator

import pytest
from PySide6.QtCore import QPoint, QSettings, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.model.incident import Incident
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt import user
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost, Story, show
from tests.qt.timeline.test_incidents import change, incident

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


@pytest.fixture
async def window(
    qapp: QApplication, host: FakeHost, settings: QSettings, live: Story, until: Until
) -> AsyncIterator[MainWindow]:
    """Give a window that shows a healthy cluster."""
    made = MainWindow(host, qapp, settings, theme=DARK)
    made.resize(1_280, 800)
    made.show()
    show(made.view, live.monitor)
    await until(made.panels.timeline.isVisible)
    yield made
    made.close()
    await made.shut_down()
    made.deleteLater()


async def test_keys_lead_to_incidents_and_to_the_filter(window: MainWindow, live: Story) -> None:
    incident_list = window.panels.timeline.incident_list
    window.panels.timeline.header.choose_tab(Tab.INCIDENTS)
    assert incident_list.accessibleDescription() == "No incidents since 22:13:20."
    first = live.monitor.log.end
    live.monitor.log.extend([incident(10), incident(10, until_s=12), incident(60), incident(60, until_s=61)])
    window.pacer.refresh()
    QTest.keyClick(window, Qt.Key.Key_G, Qt.KeyboardModifier.ControlModifier)
    assert window.panels.selected == first + 2
    QTest.keyClick(window, Qt.Key.Key_G, Qt.KeyboardModifier.ControlModifier | Qt.KeyboardModifier.ShiftModifier)
    assert window.panels.selected == first
    QTest.keyClick(window, Qt.Key.Key_F, Qt.KeyboardModifier.ControlModifier)
    assert window.panels.timeline.header.search.isVisible()


async def test_export_is_found_by_its_name(window: MainWindow, until: Until) -> None:
    QTest.keyClick(window, Qt.Key.Key_K, Qt.KeyboardModifier.ControlModifier)
    QTest.keyClicks(window.command_controller.palette.field, "export")
    QTest.keyClick(window.command_controller.palette.field, Qt.Key.Key_Return)
    await until(lambda: bool(window.findChildren(ExportDialog)))
    window.findChildren(ExportDialog)[0].close()


async def test_time_under_the_pointer_is_marked_in_graphs_and_list(window: MainWindow, live: Story) -> None:
    live.now_s += 60
    live.status("node2", commit=400_000)
    window.pacer.refresh()
    timeline, charts = window.panels.timeline, window.panels.charts
    timeline.header.choose_tab(Tab.ALL)
    rows, newest = timeline.incident_list, timeline.incidents.index(0, 0)
    QApplication.processEvents()  # the rows have their places after the layout
    user.point(rows.viewport(), rows.visualRect(newest).center())
    assert charts.pointed_ns == rows.rows()[0].at_ns
    user.point(charts, QPoint(int(charts.axis_area.right()) - 5, charts.height() // 2))
    painted = [rows._painted(newest.siblingAtRow(row)) for row in range(timeline.incidents.rowCount())]
    assert sum(row is not None and row.is_pointed for row in painted) == 1


async def test_highlight_leaves_a_step_for_the_incident_that_is_opened(window: MainWindow, live: Story) -> None:
    panels, other = window.panels, incident(60, until_s=61)
    model, rows = panels.timeline.incidents, panels.timeline.incident_list
    panels.timeline.header.choose_tab(Tab.INCIDENTS)
    live.monitor.log.extend([change(11, "a"), incident(10, until_s=12), other])
    window.pacer.refresh()
    rows.setCurrentIndex(model.index(0, 0, model.index(1, 0)))
    assert panels.selected is not None
    assert isinstance(other.body, Incident)
    window.view.navigator.open_incident(other.body)
    panels.timeline.show_source(panels.selected)  # as when the replay of the incident has opened
    assert model.incident_at(rows.currentIndex()) == other.body
