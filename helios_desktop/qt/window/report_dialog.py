"""Shows a bug report, file by file, before it is written."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtWidgets import (
    QCheckBox,
    QFileDialog,
    QHBoxLayout,
    QListWidget,
    QPlainTextEdit,
    QPushButton,
    QWidget,
)

from helios_desktop.cli.bundle import FAULTS, BundleFile, entries, write_bundle
from helios_desktop.cli.diagnostics import DiagnosticResult, Machine
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.widgets.dialogs import FramedDialog
from helios_desktop.qt.widgets.labels import make_note, show_text

FILE: Final = "helios-report.zip"
_HEIGHT_PX: Final = 560
_LIST_PX: Final = 160


class ReportDialog(FramedDialog):
    """A bug report, which is only written to a file if the user confirms it. Nothing is sent.

    Open it with `show`, and pass the diagnostics to `take`. It is deleted when it is closed.
    """

    def __init__(self, machine: Machine, parent: QWidget) -> None:
        super().__init__("Bug report", parent, height=_HEIGHT_PX)
        self._machine = machine
        self._results: Sequence[DiagnosticResult] = ()
        self._entries: tuple[BundleFile, ...] = ()
        self.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        self.list = QListWidget()
        self.list.setAccessibleName("Contents of the report")
        self.list.setProperty("kind", "bare")
        self.list.setFixedWidth(_LIST_PX)
        self.view = QPlainTextEdit(readOnly=True, tabChangesFocus=True)
        self.view.setProperty("kind", "preview")
        self.view.document().setDocumentMargin(12)
        self.view.setAccessibleName("Selected file of the report")
        self.hosts = QCheckBox("Include the addresses of the saved clusters")
        self.said = make_note(kind="")
        self.save_as = QPushButton("Save as…")
        self._build()
        self._fill()

    def take(self, results: Sequence[DiagnosticResult]) -> None:
        """This is what was found on this machine: now the report is whole."""
        self._results = results
        self._fill()
        self.save_as.setEnabled(True)

    def choose_fault(self) -> None:
        """Show the newest fault of the program."""
        faults = [row for row, entry in enumerate(self._entries) if entry.name.startswith(FAULTS)]
        if faults:
            self.list.setCurrentRow(faults[-1])

    def save(self, path: Path) -> None:
        """Write it there."""
        try:
            write_bundle(path, self._entries)
        except ExportError as error:
            show_text(self.said, str(error))
        else:
            show_text(self.said, f"Saved to {path}. Attach this file to your report.")
        self.said.show()

    def _fill(self) -> None:
        self._entries = entries(self._machine, self._results, has_hosts=self.hosts.isChecked())
        chosen = max(self.list.currentRow(), 0)
        self.list.clear()
        self.list.addItems([entry.name for entry in self._entries])
        self.list.setCurrentRow(chosen)

    def _show(self, row: int) -> None:
        if row >= 0:
            self.view.setPlainText(self._entries[row].text)

    def _ask(self) -> None:
        dialog = QFileDialog(self, "Save the bug report", FILE)
        dialog.setAcceptMode(QFileDialog.AcceptMode.AcceptSave)
        dialog.setDefaultSuffix("zip")
        dialog.fileSelected.connect(lambda path: self.save(Path(path)))
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()

    def _build(self) -> None:
        self.list.currentRowChanged.connect(self._show)
        self.hosts.toggled.connect(self._fill)
        self.save_as.clicked.connect(self._ask)
        self.save_as.setEnabled(False)
        close = QPushButton("Close")
        close.clicked.connect(self.close)
        self.said.hide()
        head = "It contains no passwords, tokens, names or cluster data, and it is not sent anywhere."
        files = QHBoxLayout()
        files.addWidget(self.list)
        files.addWidget(self.view, 1)
        self.body.setSpacing(PAD)
        self.body.addWidget(make_note(head))
        self.body.addLayout(files, 1)
        self.body.addWidget(self.hosts)
        self.body.addWidget(self.said)
        self.add_buttons(close, self.save_as)
