"""Asks what SSH needs to know: whether to trust a new host key, or a passphrase or password."""

import asyncio
from functools import partial

from PySide6.QtWidgets import QApplication, QDialog, QLineEdit, QWidget

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.style.theme import theme_of
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import MEDIUM, ModalDialog, show_dialog
from helios_desktop.qt.widgets.labels import make_note


class QuestionDialog(ModalDialog):
    """Asks for a password or a confirmation that SSH needs. If the dialog is accepted, read `answer`.

    Enter alone never answers: it cancels a confirmation, and an empty secret cannot be sent.

    Args:
        window: The parent, unless a `ModalDialog` is open. The question then appears above that dialog.
        cluster: The name of the cluster, which is shown unless it equals the host.
        question: The host, the text, and whether the answer is a secret.
    """

    def __init__(self, window: QWidget, cluster: str, question: Question) -> None:
        dialog_below = QApplication.activeModalWidget()
        title = "Password needed" if question.is_secret else "SSH needs a confirmation"
        super().__init__(title, dialog_below if isinstance(dialog_below, ModalDialog) else window, MEDIUM)
        if isinstance(dialog_below, ModalDialog):
            dialog_below.finished.connect(self._move_to_window)
        self._window = window
        self._is_secret = question.is_secret

        of_cluster = "" if cluster == question.host else f" of the cluster {cluster}"
        self.origin = make_note(f"To connect to {question.host}{of_cluster}")
        self.text = make_note(question.text.strip(), kind="")
        self.secret = QLineEdit()
        self.cancel = make_button("Cancel", self.reject)
        self.accept_button = make_button("Continue" if question.is_secret else "Yes, connect", self.accept)

        self.body.setSpacing(PAD)
        self.body.addWidget(self.origin)
        self.body.addWidget(self.text)
        if question.is_secret:
            self._add_secret()
        else:
            self.text.setFont(theme_of(window).mono)  # a fingerprint has both l and I
            self.add_buttons(self.accept_button, self.cancel)
            self.cancel.setFocus()

    @property
    def answer(self) -> str:
        """The typed secret, or "yes" for a confirmation. Valid only after the dialog was accepted."""
        return self.secret.text() if self._is_secret else "yes"

    def _move_to_window(self) -> None:
        """Stay open, although the dialog below this one is about to be deleted with its children."""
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
        self.add_buttons(self.cancel, self.accept_button, left=(make_note("It is not saved.", kind="faint"),))
        self.secret.setFocus()


class Questions:
    """Shows the prompts of connections, such as for an SSH password, as dialogs above `window`, one at a time.

    Use the result of `ask_for` as a cluster's `ClusterConfig.ask`.
    """

    def __init__(self, window: QWidget) -> None:
        self._window = window
        self._turn = asyncio.Lock()
        self._asks: dict[tuple[Address, ...], Ask] = {}
        self._names: dict[tuple[Address, ...], str] = {}

    def ask_for(self, config: ClusterConfig) -> Ask:
        """Return the callback with which a cluster's connections ask the user, for example for an SSH password.

        The same addresses and jump hosts always get the same callback, even if the cluster is renamed, because only
        connections with the same callback share their logins and answers.
        """
        addresses = (*config.jump_hosts, *config.addresses)
        self._names[addresses] = config.name
        return self._asks.setdefault(addresses, partial(self._ask, addresses))

    async def ask(self, question: Question) -> str | None:
        """Show `question` in a dialog after any earlier questions, and wait for the user without a timeout.

        Use it for a cluster that has no configuration yet; otherwise use `ask_for`.

        Returns:
            The typed secret, or "yes" for a confirmation. None if the user cancels, or if the window is not visible.
        """
        return await self._ask((), question)

    async def _ask(self, addresses: tuple[Address, ...], question: Question) -> str | None:
        async with self._turn:
            if not self._window.isVisible():
                return None  # the program is about to exit

            dialog = QuestionDialog(self._window, self._names.get(addresses, question.host), question)
            QApplication.alert(self._window)
            try:
                result = await show_dialog(dialog)
                return dialog.answer if result == QDialog.DialogCode.Accepted else None
            finally:
                dialog.secret.clear()
                dialog.deleteLater()
