"""Dialog that prompts for a cluster's password."""

import asyncio

from PySide6.QtWidgets import QApplication, QDialog, QLineEdit, QWidget

from helios_desktop.core.sources.net.endpoint import Question
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import MEDIUM, ModalDialog, show_dialog
from helios_desktop.qt.widgets.labels import make_note


class PasswordDialog(ModalDialog):
    """Dialog that prompts for a non-empty password. Read `secret` after it is accepted.

    Args:
        window: The parent widget. If a `ModalDialog` is open, that dialog is used as the parent instead.
        question: The cluster and the prompt.
    """

    def __init__(self, window: QWidget, question: Question) -> None:
        dialog_below = QApplication.activeModalWidget()
        super().__init__("Password needed", dialog_below if isinstance(dialog_below, ModalDialog) else window, MEDIUM)
        if isinstance(dialog_below, ModalDialog):
            dialog_below.finished.connect(self._move_to_window)
        self._window = window

        self.origin = make_note(f"To connect to {question.host}")
        self.text = make_note(question.text.strip(), kind="")
        self.secret = QLineEdit()
        self.cancel = make_button("Cancel", self.reject)
        self.accept_button = make_button("Continue", self.accept)

        self.body.setSpacing(PAD)
        self.body.addWidget(self.origin)
        self.body.addWidget(self.text)
        self._add_secret()

    def _move_to_window(self) -> None:
        """Reparent to the main window to avoid being deleted along with the parent dialog."""
        was_visible = self.isVisible()
        self.setParent(self._window, self.windowFlags())
        if was_visible:
            self.open()

    def _add_secret(self) -> None:
        self.secret.setEchoMode(QLineEdit.EchoMode.Password)
        self.secret.setAccessibleName(self.text.text())
        self.secret.textChanged.connect(lambda text: self.accept_button.setEnabled(bool(text)))
        self.accept_button.setEnabled(False)
        self.body.addWidget(self.secret)
        self.add_buttons(self.cancel, self.accept_button, left=(make_note("The password is not saved.", kind="faint"),))
        self.secret.setFocus()


class PasswordPrompter:
    """Queue that shows password prompts above `window`, one at a time."""

    def __init__(self, window: QWidget) -> None:
        self._window = window
        self._lock = asyncio.Lock()

    async def ask(self, question: Question) -> str | None:
        """Show `question` in a dialog after any earlier questions, and wait for the user without a timeout.

        Returns:
            The typed password, or None if the user cancels or the window is not visible.
        """
        async with self._lock:
            if not self._window.isVisible():
                return None  # the application is about to exit

            dialog = PasswordDialog(self._window, question)
            QApplication.alert(self._window)
            try:
                result = await show_dialog(dialog)
                return dialog.secret.text() if result == QDialog.DialogCode.Accepted else None
            finally:
                dialog.secret.clear()
                dialog.deleteLater()
