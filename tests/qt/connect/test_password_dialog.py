"""Tests for password prompts: masking, queueing, and stacking above other dialogs."""

import asyncio
from collections.abc import Iterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QLineEdit, QWidget

from helios_desktop.core.sources.net.endpoint import Question
from helios_desktop.qt.connect.password_dialog import PasswordDialog, PasswordPrompter
from helios_desktop.qt.widgets.dialogs import ModalDialog
from tests.support.qt import user
from tests.support.waiting import until

ADA_PROMPT = Question("cp1", "Password for ada:")
BOB_PROMPT = Question("cp2", "Password for bob:")


class PromptDriver:
    """A window that can show password prompts."""

    def __init__(self) -> None:
        self.window = QWidget()
        self.window.show()
        self._questions = PasswordPrompter(self.window)

    def ask(self, question: Question) -> asyncio.Future[str | None]:
        """Queue a prompt and return a future for its answer."""
        return asyncio.ensure_future(self._questions.ask(question))

    def visible_dialogs(self) -> list[PasswordDialog]:
        """Return the visible prompts."""
        return [dialog for dialog in self.window.findChildren(PasswordDialog) if dialog.isVisible()]

    async def dialog(self) -> PasswordDialog:
        """Wait for a prompt and return it. Fail if more than one is visible."""
        await until(lambda: bool(self.visible_dialogs()))
        (dialog,) = self.visible_dialogs()
        return dialog


@pytest.fixture
def driver(qapp: QApplication) -> Iterator[PromptDriver]:
    # A prompt opens above the active modal dialog, and an earlier test's may still await deletion.
    while (leftover := qapp.activeModalWidget()) is not None:
        leftover.hide()
    driver = PromptDriver()
    yield driver
    driver.window.close()
    driver.window.deleteLater()


async def test_password_is_masked_and_required(driver: PromptDriver) -> None:
    answer = driver.ask(ADA_PROMPT)
    dialog = await driver.dialog()
    assert dialog.secret.echoMode() is QLineEdit.EchoMode.Password

    # An empty password is not accepted.
    QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
    assert dialog.isVisible()

    QTest.keyClicks(dialog.focusWidget(), " hunter2")
    QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
    assert await answer == " hunter2"


async def test_cancelled_prompt_shows_next(driver: PromptDriver) -> None:
    first_answer = driver.ask(ADA_PROMPT)
    second_answer = driver.ask(BOB_PROMPT)
    await driver.dialog()

    first_answer.cancel()
    await asyncio.wait({first_answer})

    dialog = await driver.dialog()
    assert "cp2" in dialog.origin.text()

    dialog.reject()
    assert await second_answer is None


async def test_prompt_outlives_parent_dialog(driver: PromptDriver) -> None:
    parent_dialog = ModalDialog("Connect", driver.window)
    parent_dialog.finished.connect(parent_dialog.deleteLater)
    parent_dialog.open()

    answer = driver.ask(BOB_PROMPT)
    dialog = await driver.dialog()
    assert dialog.parentWidget() is parent_dialog

    parent_dialog.reject()
    await until(lambda: driver.window.findChildren(ModalDialog) == [dialog])
    assert QApplication.activeModalWidget() is dialog

    dialog.secret.setText("hunter2")
    user.click(dialog.accept_button)
    assert await answer == "hunter2"


async def test_closed_window_does_not_prompt(driver: PromptDriver) -> None:
    driver.window.close()

    assert await driver.ask(ADA_PROMPT) is None
