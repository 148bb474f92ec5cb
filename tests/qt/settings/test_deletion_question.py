"""The Settings dialog asks once before a lower limit deletes history."""

import sqlite3
import time
from contextlib import closing
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QMessageBox, QWidget

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.journal.retention import GIB
from helios_desktop.core.monitor.journal_lookup import list_journals
from helios_desktop.core.text.formatting import date_text
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.settings.settings_dialog import SettingsDialog
from helios_protocol.timestamps import NS
from tests.support.long_history import record_days
from tests.support.qt import user

DAYS = "recording", "keep_days"
SIZE = "recording", "largest_gb"
DAY_S = 86_400
pytestmark = pytest.mark.slow


@pytest.fixture
async def live(tmp_path: Path) -> LiveSettings:
    """Settings that keep a year, and a journal with four equal runs, of 30, 20, 10 and 0 days ago."""
    for age_days in (30, 20, 10, 0):
        end_s = int(time.time()) - age_days * DAY_S
        await record_days(tmp_path / "prod.journal", end_s, 3, lambda _second: "calm", "localhost:1")
    live = LiveSettings(SettingsFile(tmp_path), tmp_path)
    live.put(DAYS, 365)
    return live


@pytest.fixture
def dialog(qapp: QApplication, live: LiveSettings) -> SettingsDialog:
    dialog = SettingsDialog(live)
    dialog.show()
    return dialog


def questions(dialog: SettingsDialog) -> list[str]:
    return [box.informativeText() for box in dialog.findChildren(QMessageBox) if box.isVisible()]


def enter(field: QWidget, text: str) -> None:
    field.selectAll()
    QTest.keyClicks(field, f"{text}\r")
    QApplication.processEvents()


def days_ago(days: int) -> str:
    return date_text(time.time_ns() - days * DAY_S * NS, None)


def test_lower_retention_is_saved_only_if_confirmed(dialog: SettingsDialog, live: LiveSettings) -> None:
    field = dialog.rows[DAYS].control.widget
    enter(field, "15")
    field.editingFinished.emit()  # the question takes the focus

    (question,) = questions(dialog)
    assert f"The oldest day that remains is {days_ago(15)}." in question
    user.answer(dialog, "Cancel")
    assert (field.text(), live.file.read()[0].recording.keep_days) == ("365", 365)

    enter(field, "15")
    user.answer(dialog, "Delete history")
    assert (field.text(), live.file.read()[0].recording.keep_days) == ("15", 15)
    assert not questions(dialog)


@pytest.mark.parametrize(("path", "value"), [(DAYS, 31), (DAYS, 400), (SIZE, 1)])
def test_limit_that_deletes_nothing_is_saved_at_once(
    dialog: SettingsDialog, live: LiveSettings, path: tuple[str, str], value: int
) -> None:
    enter(dialog.rows[path].control.widget, str(value))

    assert not questions(dialog)
    assert getattr(live.current.recording, path[1]) == value


def test_remembered_limit_is_shown_and_can_be_reset(qapp: QApplication, live: LiveSettings) -> None:
    live.file.path.unlink()
    relaunched = LiveSettings(SettingsFile(live.file.path.parent), live.journals)
    dialog = SettingsDialog(relaunched)
    dialog.show()
    assert dialog.rows[DAYS].control.widget.text() == "365"

    user.scroll_and_click(dialog.rows[DAYS].back)
    QApplication.processEvents()
    user.answer(dialog, "Delete history")

    assert relaunched.current.recording.keep_days == 9
    assert relaunched.file.read_values()[0] == {DAYS: 9}


def test_recorders_journal_counts_too(dialog: SettingsDialog, live: LiveSettings) -> None:
    with closing(sqlite3.connect(live.journals / "prod.journal")) as connection, connection:
        connection.execute("INSERT OR REPLACE INTO meta VALUES ('places', '')")
    assert [history.key.places for history in list_journals(live.journals)] == [frozenset()]

    enter(dialog.rows[DAYS].control.widget, "15")

    assert questions(dialog)


def test_reset_replaces_the_question_about_the_typed_number(dialog: SettingsDialog, live: LiveSettings) -> None:
    enter(dialog.rows[DAYS].control.widget, "3")
    dialog.rows[DAYS].back.click()
    QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
    QApplication.processEvents()

    assert [box.text() for box in dialog.findChildren(QMessageBox)] == ["Delete history beyond 9 days?"]
    user.answer(dialog, "Delete history")
    assert live.current.recording.keep_days == 9


def test_lower_size_names_the_oldest_day(dialog: SettingsDialog, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.monitor.journal_lookup.size_of", lambda _path: 2 * GIB)

    enter(dialog.rows[SIZE].control.widget, "1")

    (question,) = questions(dialog)
    assert f"the oldest day that remains is about {days_ago(10)}." in question
