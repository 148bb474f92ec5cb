"""Crashes are shown once, at the next start; a bug report can be read before it is saved."""

import asyncio
import zipfile
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication, QPushButton

from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.report_dialog import ReportDialog
from tests.qt.recordings import Until
from tests.qt.scene import FakeHost

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


@pytest.fixture
async def window(qapp: QApplication, host: FakeHost, settings: QSettings) -> AsyncIterator[MainWindow]:
    """Give a window whose program had a fault before."""
    host.faults.save(KeyError("hunter2"))
    window = MainWindow(host, qapp, settings, DARK)
    window.show()
    yield window
    window.close()
    await window.shut_down()


def button(window: MainWindow, word: str) -> QPushButton:
    return next(one for one in window.reporting.notice.buttons if word in one.text())


def whole(dialog: ReportDialog | None) -> bool:
    return dialog is not None and dialog.save_as.isEnabled()


async def test_a_fault_is_shown_once_and_forgotten_where_asked(
    window: MainWindow, host: FakeHost, qapp: QApplication, settings: QSettings
) -> None:
    assert window.reporting.notice.isVisible()
    assert "an error in its last session" in window.reporting.notice.text.text()
    assert not window.reporting.notice.isWindow()
    further = MainWindow(host, qapp, settings, DARK)
    further.show()
    assert not further.reporting.notice.isVisible()
    further.close()
    await further.shut_down()
    button(window, "Delete").click()
    assert not window.reporting.notice.isVisible()
    assert host.faults.reports() == ()


async def test_where_it_was_is_shown_and_a_report_has_what_was_shown(
    window: MainWindow, until: Until, tmp_path: Path
) -> None:
    button(window, "Show").click()
    await until(lambda: whole(window.reporting.dialog))
    dialog = window.reporting.dialog
    assert dialog is not None
    assert "KeyError" in dialog.view.toPlainText()
    dialog.save(tmp_path / "report.zip")
    with zipfile.ZipFile(tmp_path / "report.zip") as packed:
        assert packed.namelist() == [dialog.list.item(row).text() for row in range(dialog.list.count())]
        dialog.list.setCurrentRow(1)
        assert packed.read("doctor.jsonl").decode() == dialog.view.toPlainText() != ""
    assert "report.zip. Attach" in dialog.said.text()
    dialog.save(tmp_path / "nowhere" / "report.zip")
    assert "folder does not exist" in dialog.said.text()


async def test_a_report_that_is_closed_early_is_gone(window: MainWindow, until: Until) -> None:
    failures: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, about: failures.append(about["exception"]))
    button(window, "report").click()
    await until(lambda: bool(window.findChildren(ReportDialog)))
    window.findChildren(ReportDialog)[0].close()
    await until(lambda: not window.findChildren(ReportDialog) and len(asyncio.all_tasks()) == 1)
    assert failures == []


async def test_a_task_that_fails_reaches_the_programs_handler(window: MainWindow, until: Until) -> None:
    errors: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, about: errors.append(about["exception"]))

    async def fail() -> None:
        raise LookupError

    window._tasks.start(fail())
    await until(lambda: bool(errors))
    assert isinstance(errors[0], LookupError)
