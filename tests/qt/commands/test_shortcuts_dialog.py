"""The sheet of shortcuts: read, searched, and changed by pressing the new keys."""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QAbstractItemModelTester, QTest
from PySide6.QtWidgets import QApplication, QKeySequenceEdit, QMainWindow
from pytestqt.qtbot import QtBot

from helios_desktop.qt.commands.actions import Action, MenuSection, Shortcuts
from helios_desktop.qt.commands.commands import Commands
from helios_desktop.qt.commands.shortcuts_dialog import ShortcutsDialog
from helios_desktop.qt.style.theme import DARK, LIGHT

CTRL = Qt.KeyboardModifier.ControlModifier
DEMO = Action("one.demo", "Try the &demo", lambda: None, MenuSection.CLUSTERS, "Ctrl+D")
HOLD = Action("one.hold", "&Hold", lambda: None, MenuSection.HOLDING, "Space")
FIND = Action("one.find", "&Find", lambda: None, MenuSection.SEARCH, "Ctrl+F")
BARE = Action("one.bare", "&Report", lambda: None, MenuSection.RECORDINGS)


@pytest.fixture
def sheet(qapp: QApplication, qtbot: QtBot) -> Iterator[ShortcutsDialog]:
    """Give a sheet whose changes hold at once, as the window lets them."""
    window = QMainWindow()
    qtbot.addWidget(window)
    commands = Commands(window, (FIND, DEMO, HOLD, BARE), Shortcuts())
    made = ShortcutsDialog(commands, DARK, window)
    made.changed.connect(commands.set_shortcuts)
    window.show()
    made.show()
    yield made
    made.close()


def rows(sheet: ShortcutsDialog) -> list[str]:
    return [str(sheet.model.index(row, 0).data()) for row in range(sheet.model.rowCount())]


def choose(sheet: ShortcutsDialog, action: Action) -> None:
    row = sheet.model.row_of(action)
    assert row is not None
    sheet.list.setCurrentIndex(sheet.model.index(row, 0))


def press(sheet: ShortcutsDialog, action: Action, key: Qt.Key, modifier: Qt.KeyboardModifier = CTRL) -> None:
    """Change the keys of an action as the user does."""
    choose(sheet, action)
    sheet.change.click()
    (editor,) = sheet.list.findChildren(QKeySequenceEdit)
    QTest.keyClick(editor, key, modifier)
    QApplication.sendPostedEvents(None, 52)  # the field goes by a deferred delete


def test_all_are_listed_by_menu_and_found_by_word_or_key(sheet: ShortcutsDialog) -> None:
    assert rows(sheet) == ["Cluster", "Try the demo", "Report", "View", "Hold", "Go", "Find"]
    QTest.keyClicks(sheet.search, "ctrl+f")
    assert rows(sheet) == ["Go", "Find"]
    sheet.search.setText("hold")
    assert rows(sheet) == ["View", "Hold"]
    sheet.search.setText("xyzzy")
    assert rows(sheet) == []
    assert sheet.said.accessibleName() == "No results."


def test_the_keys_that_are_pressed_hold_from_then_on(sheet: ShortcutsDialog) -> None:
    press(sheet, HOLD, Qt.Key.Key_H)
    assert sheet._commands.shortcuts.keys == {"one.hold": "Ctrl+H"}
    assert sheet.model.keys(4) == "Ctrl+H"
    assert "Space" in sheet.said.accessibleName()
    sheet.reset.click()
    assert sheet._commands.shortcuts == Shortcuts()


@pytest.mark.parametrize("key", [Qt.Key.Key_Return, Qt.Key.Key_Tab])
def test_keys_that_end_the_editing_elsewhere_are_taken_like_any_other(sheet: ShortcutsDialog, key: Qt.Key) -> None:
    press(sheet, HOLD, key)
    QApplication.processEvents()  # a second end of the editing would be a warning of Qt
    assert sheet._commands.shortcuts.keys == {"one.hold": f"Ctrl+{key.name.removeprefix('Key_')}"}


def test_escape_while_keys_are_asked_for_changes_nothing(sheet: ShortcutsDialog) -> None:
    press(sheet, HOLD, Qt.Key.Key_Escape, Qt.KeyboardModifier.NoModifier)
    assert sheet._commands.shortcuts == Shortcuts()
    assert sheet.isVisible()


def test_keys_of_another_are_shown_by_its_name_and_taken_by_choice_only(sheet: ShortcutsDialog) -> None:
    press(sheet, HOLD, Qt.Key.Key_D)
    assert sheet.said.accessibleName() == "Ctrl+D is already used by “Try the demo”."
    assert sheet._commands.shortcuts == Shortcuts()
    sheet.leave.click()
    assert not sheet.take.isVisible()
    assert sheet._commands.shortcuts == Shortcuts()
    press(sheet, HOLD, Qt.Key.Key_D)
    sheet.take.click()
    assert [sheet._commands.keys(action) for action in (HOLD, DEMO)] == ["Ctrl+D", ""]


def test_an_action_can_have_no_keys_and_all_can_be_set_back(sheet: ShortcutsDialog) -> None:
    choose(sheet, DEMO)
    sheet.clear.click()
    press(sheet, BARE, Qt.Key.Key_D)
    assert sheet._commands.shortcuts.keys == {"one.demo": "", "one.bare": "Ctrl+D"}
    sheet.reset_all.click()
    assert sheet._commands.shortcuts == Shortcuts()
    assert not sheet.reset_all.isEnabled()


def test_the_names_of_menus_cannot_be_chosen(sheet: ShortcutsDialog) -> None:
    choose(sheet, DEMO)
    QTest.keyClick(sheet.list, Qt.Key.Key_Down)
    QTest.keyClick(sheet.list, Qt.Key.Key_Down)
    assert sheet.list.currentIndex().data() == "Hold"
    sheet.set_theme(LIGHT)
    assert not sheet.grab().isNull()


def test_its_model_keeps_to_the_rules_of_qt(sheet: ShortcutsDialog) -> None:
    tester = QAbstractItemModelTester(sheet.model, QAbstractItemModelTester.FailureReportingMode.Fatal)
    for query in ("f", "zzz", ""):
        sheet.model.search(query)
    sheet.model.refresh()
    assert tester.model() is sheet.model
