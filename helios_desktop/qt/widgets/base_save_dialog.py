"""Base class for dialogs that save a file in the background."""

import re
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import QFileInfo, QStandardPaths, Qt, Signal
from PySide6.QtGui import QCloseEvent
from PySide6.QtWidgets import (
    QFileDialog,
    QFormLayout,
    QLabel,
    QLayout,
    QLineEdit,
    QMessageBox,
    QProgressBar,
    QRadioButton,
    QWidget,
)

from helios_desktop.core.journal.files import CancelledError, RecordingError
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.system.atomic_file import ExportCancelled, ExportError
from helios_desktop.core.system.threads import Progress, run_with_progress
from helios_desktop.core.text.formatting import TimeStyle, moment
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import ModalDialog, add_row
from helios_desktop.qt.widgets.labels import make_note, show_kind
from helios_desktop.qt.widgets.layouts import hbox, vbox
from helios_system.tasks import Tasks

_PROGRESS_STEPS: Final = 1_000
_NOT_IN_NAMES: Final = re.compile(r"[^\w.-]+")

Write = Callable[[Path, Progress], str]
"""Callable that writes a file in a worker thread and returns a confirmation message.

It must report progress and check for cancellation. It raises `CancelledError` or `ExportCancelled` if cancelled. On
failure, it raises `ExportError` or `RecordingError` with a user-facing message.
"""


class BaseSaveDialog(ModalDialog):
    """Dialog that writes a file in the background and shows progress and errors.

    Subclasses populate it with `lay_out`. Show it with `open()`. Closing it cancels the write.

    Args:
        title: The dialog title.
        path: The suggested output path.
        make_writer: Called when saving starts. Returns the function that writes the file with the selected options.
        tasks: Task group for the write.
        parent: The parent widget.

    Attributes:
        path: The file name field.
    """

    written = Signal(str, object)
    """Emitted with the confirmation message and the file's `Path` just before the dialog closes."""

    def __init__(
        self, title: str, path: Path, make_writer: Callable[[], Write], tasks: Tasks, parent: QWidget | None
    ) -> None:
        super().__init__(title, parent)
        self._make_writer = make_writer
        self._tasks = tasks
        self._choices: tuple[QWidget, ...] = ()
        self.is_writing = False
        self._is_cancelled = False
        self._is_abandoned = False
        self.path = QLineEdit(str(path))
        self.progress = QProgressBar()
        self.message = make_note()
        self.save_button = make_button("Save", self.start)
        self.cancel = make_button("Cancel", self.reject)
        self._browse = make_button("Choose…", self.choose_file)

    def reject(self) -> None:
        """Cancel the write if one is in progress. Otherwise, close the dialog."""
        if self.is_writing:
            self._is_cancelled = True
        else:
            super().reject()

    def closeEvent(self, event: QCloseEvent) -> None:
        """Close the dialog, cancelling any write and deferring deletion until the write has stopped.

        The event is never ignored, because that would cancel a desktop session logout.
        """
        if self.is_writing:
            self._is_cancelled = self._is_abandoned = True
            self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose, on=False)
            super().reject()
        super().closeEvent(event)

    def start(self) -> None:
        """Start writing the file named in `path`, asking before overwriting. Requires a running event loop.

        The call is ignored while a file is being written. Without a file name, the dialog shows an error.
        """
        if self.is_writing:
            return
        path = self._typed_path()
        if path is None:
            self._show_message("Enter a file name.", kind="problem")
            self.path.setFocus()
        elif QFileInfo(path).isFile():
            self._ask_to_replace(path)
        else:
            self._begin(path)

    def _ask_to_replace(self, path: Path) -> None:
        question = f"“{path.name}” already exists. Do you want to replace it?"
        box = QMessageBox(QMessageBox.Icon.NoIcon, self.windowTitle(), question, parent=self)
        box.setTextFormat(Qt.TextFormat.PlainText)
        box.addButton("Replace", QMessageBox.ButtonRole.AcceptRole).clicked.connect(lambda: self._begin(path))
        box.setDefaultButton(box.addButton(QMessageBox.StandardButton.Cancel))
        box.finished.connect(box.deleteLater)
        box.open()

    def _begin(self, path: Path) -> None:
        self._is_cancelled = False
        self._set_writing(is_writing=True)
        self._tasks.start(self._write(path, self._make_writer()))

    def lay_out(
        self, form: QFormLayout, *parts: QWidget | QLayout, choices: Iterable[QWidget], left: Iterable[QWidget] = ()
    ) -> None:
        """Build the dialog's layout and connect its signals. Call only once.

        Args:
            form: The options of the subclass. A row for the file name is added.
            *parts: Placed below the form.
            choices: The widgets that are disabled while the file is written.
            left: Additional widgets for the left side of the footer.
        """
        self._choices = (*choices, self.path, self._browse, self.save_button)
        self.path.setAccessibleName("File")
        self.progress.setAccessibleName("Progress")
        self.progress.setRange(0, _PROGRESS_STEPS)
        self.progress.setTextVisible(False)
        self.progress.setVisible(False)
        add_row(form, "File", self.path, hbox(self.path, self._browse, grows=self.path))
        self.body.setSpacing(PAD)
        self.body.addLayout(vbox(form, *parts, self.message, gap=PAD))
        self.add_buttons(self.cancel, self.save_button, left=(*left, self.progress))
        self.path.textChanged.connect(self._path_changed)
        self._path_changed()

    async def _write(self, path: Path, write: Write) -> None:
        message = "No file was written."
        kind = "problem"
        try:
            work = partial(write, path)
            message = await run_with_progress(
                work, progress=self._show_progress, should_stop=lambda: self._is_cancelled
            )
        except (CancelledError, ExportError, RecordingError) as error:
            # Cancelling also interrupts reads from the recording, which may raise any of these errors.
            message, kind = (str(ExportCancelled()), "dim") if self._is_cancelled else (str(error), "problem")
        else:
            kind = "dim"
            self.written.emit(message, path)
            self.accept()
        finally:
            self._set_writing(is_writing=False)
            self._show_message(message, kind=kind)
            if self._is_abandoned:
                self.deleteLater()

    def _show_progress(self, done: float) -> None:
        self.progress.setRange(0, _PROGRESS_STEPS if done else 0)  # indeterminate until the total is known
        self.progress.setValue(round(done * _PROGRESS_STEPS))

    def _set_writing(self, *, is_writing: bool) -> None:
        self.is_writing = is_writing
        for choice in self._choices:
            choice.setEnabled(not is_writing)
        self.progress.setVisible(is_writing)
        self.progress.setValue(0)
        if is_writing:
            self._show_message("")
            self.cancel.setFocus()

    def _show_message(self, message: str, *, kind: str = "dim") -> None:
        self.message.setText(message)
        self.message.setVisible(bool(message))
        show_kind(self.message, kind)
        self.fit()

    def _typed_path(self) -> Path | None:
        text = self.path.text().strip()
        if not text:
            return None
        try:
            return Path(text).expanduser()
        except RuntimeError:
            return Path(text)  # `~user` with an unknown user

    def _path_changed(self) -> None:
        path = self._typed_path()
        # Python's own `is_file` raises if a name is too long, or access to a folder is denied.
        replaces = path is not None and QFileInfo(path).isFile()
        self._show_message("This file already exists." if replaces else "")

    def choose_file(self) -> QFileDialog:
        """Open and return a non-blocking file chooser that fills in the `path` field."""
        dialog = QFileDialog(self, self.windowTitle(), self.path.text())
        dialog.setAcceptMode(QFileDialog.AcceptMode.AcceptSave)
        dialog.setDefaultSuffix(Path(self.path.text()).suffix.removeprefix("."))
        # `start` asks for confirmation before overwriting.
        dialog.setOption(QFileDialog.Option.DontConfirmOverwrite)
        dialog.fileSelected.connect(self.path.setText)
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()
        return dialog


def radio_rows(choices: Iterable[tuple[QRadioButton, QLabel]]) -> QLayout:
    """Return a vertical layout with one row per (radio button, label) pair."""
    return vbox(*(hbox(*choice, None, gap=10) for choice in choices))


def default_folder(last_folder: str) -> Path:
    """Return `last_folder` if it exists, otherwise the user's documents folder or home."""
    documents = QStandardPaths.writableLocation(QStandardPaths.StandardLocation.DocumentsLocation)
    return next((Path(known) for known in (last_folder, documents) if QFileInfo(known).isDir()), Path.home())


def default_path(source: ClusterSource, suffix: str, last_folder: str = "") -> Path:
    """Return an unused path to suggest for a new file, such as `prod-2025-12-29-0310.csv`.

    Args:
        source: Supplies the cluster name and the timestamp for the file name. The timestamp is in local time.
        suffix: The file extension, with its dot.
        last_folder: The preferred folder. If it is "" or does not exist, the documents or home folder is used.
    """
    folder = default_folder(last_folder)
    name = _NOT_IN_NAMES.sub("-", source.config.name).strip("-.") or "helios"
    at = moment(source.now_ns(), TimeStyle.LOCAL)
    stem = first = f"{name}-{at:%Y-%m-%d-%H%M}"
    number = 1
    while any(folder.glob(f"{stem}.*")):  # any suffix, because it changes with the format
        number += 1
        stem = f"{first}-{number}"
    return folder / f"{stem}{suffix}"
