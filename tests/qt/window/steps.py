"""What a user does in the main window with several clicks."""

from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.recordings import Until
from tests.qt.user import choose, click, click_row


async def click_event(window: MainWindow, number: int, until: Until) -> None:
    """Click the row of an event in *All messages*."""
    timeline = window.panels.timeline
    model = timeline.incidents
    click(timeline.header.tabs[Tab.ALL])

    def rows() -> list[int]:
        return [row for row in range(model.rowCount()) if model.number_at(model.index(row, 0)) == number]

    await until(lambda: bool(rows()))
    click_row(timeline.incident_list, model.index(rows()[0], 0))


def manage(window: MainWindow, row: int, title: str) -> None:
    """Choose an entry in the menu of a saved cluster."""
    click(window.start_page.saved_clusters[row].manage)
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    choose(menu, title)
