"""In the table of a dialog, Enter only activates the row."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QSignalSpy, QTest
from pytestqt.qtbot import QtBot

from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.qt.history.history_table import HistoryRow, HistoryTable
from helios_desktop.qt.history.notes_dialog import NotesDialog
from tests.qt.scene import NS, START_S

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


def test_enter_goes_to_the_row_and_does_not_close_the_dialog(qtbot: QtBot) -> None:
    dialog = HistoryTable()
    qtbot.addWidget(dialog)
    dialog.show()
    dialog.model.show([HistoryRow(START_S * NS, (START_S + 1) * NS, "Leader node1 · term 4", 0)], TimeStyle.UTC)
    seek_requested = QSignalSpy(dialog.seek_requested)
    dialog.table.selectRow(0)
    QTest.keyClick(dialog.table, Qt.Key.Key_Return)
    assert (seek_requested.count(), dialog.isVisible()) == (1, True)


def test_enter_activates_the_row_once_despite_the_default_button(qtbot: QtBot) -> None:
    dialog = NotesDialog()
    qtbot.addWidget(dialog)
    dialog.show()
    dialog.show_notes([new_note("here", 1, START_S * NS)], {})
    chosen = QSignalSpy(dialog.chosen)
    dialog.table.selectRow(0)
    QTest.keyClick(dialog.table, Qt.Key.Key_Return)
    assert chosen.count() == 1
