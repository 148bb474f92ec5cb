"""The list of shortcuts, and its search."""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QAbstractItemModelTester, QTest
from PySide6.QtWidgets import QApplication, QMainWindow
from pytestqt.qtbot import QtBot

from helios_desktop.qt.commands.actions import Action, MenuSection
from helios_desktop.qt.commands.commands import Commands
from helios_desktop.qt.commands.shortcuts_dialog import ShortcutsDialog
from helios_desktop.qt.style.theme import DARK, LIGHT

DEMO = Action("one.demo", "Try the &demo", lambda: None, MenuSection.CLUSTERS, "Ctrl+D")
HOLD = Action("one.hold", "&Hold", lambda: None, MenuSection.PAUSE, "Space")
FIND = Action("one.find", "&Find", lambda: None, MenuSection.SEARCH, "Ctrl+F")
BARE = Action("one.bare", "&Report", lambda: None, MenuSection.RECORDINGS)


@pytest.fixture
def sheet(qapp: QApplication, qtbot: QtBot) -> Iterator[ShortcutsDialog]:
    """Return the list, open."""
    window = QMainWindow()
    qtbot.addWidget(window)
    commands = Commands(window, (FIND, DEMO, HOLD, BARE))
    made = ShortcutsDialog(commands, DARK, window)
    window.show()
    made.show()
    yield made
    made.close()


def rows(sheet: ShortcutsDialog) -> list[str]:
    return [str(sheet.model.index(row, 0).data()) for row in range(sheet.model.rowCount())]


def test_all_are_listed_by_menu_and_found_by_word_or_key(sheet: ShortcutsDialog) -> None:
    assert rows(sheet) == ["Cluster", "Try the demo", "View", "Hold", "Go", "Find"]
    QTest.keyClicks(sheet.search, "ctrl+f")
    assert rows(sheet) == ["Go", "Find"]
    sheet.search.setText("hold")
    assert rows(sheet) == ["View", "Hold"]
    assert sheet.model.index(1).data(Qt.ItemDataRole.AccessibleTextRole) == "Hold: Space"
    sheet.search.setText("xyzzy")
    assert rows(sheet) == []
    assert sheet.nothing.isVisible()


def test_the_names_of_menus_cannot_be_chosen(sheet: ShortcutsDialog) -> None:
    sheet.list.setCurrentIndex(sheet.model.index(1))
    QTest.keyClick(sheet.list, Qt.Key.Key_Down)
    assert sheet.list.currentIndex().data() == "Hold"
    sheet.set_theme(LIGHT)
    assert not sheet.grab().isNull()


def test_model_passes_the_qt_model_tester(sheet: ShortcutsDialog) -> None:
    tester = QAbstractItemModelTester(sheet.model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    for query in ("f", "zzz", ""):
        sheet.model.search(query)
    sheet.model.refresh()
    assert tester.model() is sheet.model
