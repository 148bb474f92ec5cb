"""Password prompts in the window: safe defaults, one at a time, and above other dialogs."""

import asyncio
from collections.abc import Iterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QLineEdit, QWidget

from helios_desktop.core.sources.net.endpoint import Question
from helios_desktop.qt.connect.question_dialog import QuestionDialog, Questions
from helios_desktop.qt.widgets.dialogs import ModalDialog
from tests.support.qt import user
from tests.support.waiting import until

PASSWORD = Question("cp1", "Password for ada:")
OTHER = Question("cp2", "Password for bob:")


class Asking:
    """A window with questions."""

    def __init__(self) -> None:
        self.window = QWidget()
        self.window.show()
        self._questions = Questions(self.window)

    def ask(self, question: Question) -> asyncio.Future[str | None]:
        """Start to ask."""
        return asyncio.ensure_future(self._questions.ask(question))

    def shown(self) -> list[QuestionDialog]:
        """Return the visible questions."""
        return [dialog for dialog in self.window.findChildren(QuestionDialog) if dialog.isVisible()]

    async def dialog(self) -> QuestionDialog:
        """Wait for the only visible question."""
        await until(lambda: bool(self.shown()))
        (dialog,) = self.shown()
        return dialog


@pytest.fixture
def asking(qapp: QApplication) -> Iterator[Asking]:
    made = Asking()
    yield made
    made.window.close()
    made.window.deleteLater()


async def test_a_secret_is_hidden_and_never_empty(asking: Asking) -> None:
    answer = asking.ask(PASSWORD)
    dialog = await asking.dialog()
    assert dialog.secret.echoMode() is QLineEdit.EchoMode.Password
    QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
    assert dialog.isVisible()
    QTest.keyClicks(dialog.focusWidget(), " hunter2")
    QTest.keyClick(dialog.focusWidget(), Qt.Key.Key_Return)
    assert await answer == " hunter2"


async def test_a_withdrawn_question_makes_room_for_the_next(asking: Asking) -> None:
    withdrawn = asking.ask(PASSWORD)
    waiting = asking.ask(OTHER)
    await asking.dialog()
    withdrawn.cancel()
    await asyncio.wait({withdrawn})
    dialog = await asking.dialog()
    assert "cp2" in dialog.origin.text()
    dialog.reject()
    assert await waiting is None


async def test_a_question_is_above_an_open_dialog_and_outlives_it(asking: Asking) -> None:
    below = ModalDialog("Connect", asking.window)
    below.finished.connect(below.deleteLater)
    below.open()
    answer = asking.ask(OTHER)
    dialog = await asking.dialog()
    assert dialog.parentWidget() is below
    below.reject()
    await until(lambda: asking.window.findChildren(ModalDialog) == [dialog])
    assert QApplication.activeModalWidget() is dialog
    dialog.secret.setText("hunter2")
    user.click(dialog.accept_button)
    assert await answer == "hunter2"


async def test_a_closed_window_asks_nothing(asking: Asking) -> None:
    asking.window.close()
    assert await asking.ask(PASSWORD) is None
