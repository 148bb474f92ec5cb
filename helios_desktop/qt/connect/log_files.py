"""The page *Log files* of the Connect dialog: the list of files at the left, and how to get them at the right."""

from collections.abc import Iterable
from pathlib import Path
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtGui import QDragEnterEvent, QDropEvent, QFont
from PySide6.QtWidgets import QFileDialog, QListWidget, QPushButton, QWidget

from helios_desktop.core.sources.registry import file_source
from helios_desktop.qt.connect.fields import FIELD_PX, LABEL_PX
from helios_desktop.qt.style.style_sheet import GAP, PAD, SMALL, SPACE
from helios_desktop.qt.style.theme import theme_of, ui_font
from helios_desktop.qt.widgets.boxes import hbox, vbox
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import PADDING, FilesDialog, dropped_files
from helios_desktop.qt.widgets.labels import make_label, make_note, show_kind, show_text

_HINT: Final = "Add the logs of all members, or drop them here. They can be rotated, compressed or in an archive."


class LogFiles(QWidget):
    """The *Log files* page of the Connect dialog, on which the user lists files and folders. `paths` is the result."""

    def __init__(self) -> None:
        super().__init__()
        self.list = QListWidget()
        self.add_files = QPushButton("Add files…")
        self.add_folder = QPushButton("Add folder…")
        self.remove = make_button("Remove", self._remove_selected)
        self.note = make_note(kind="faint")
        self._build()
        self._show_change()

    @property
    def paths(self) -> tuple[Path, ...]:
        """The listed log files and folders, from top to bottom."""
        return tuple(Path(self.list.item(row).text()) for row in range(self.list.count()))

    def add(self, paths: Iterable[Path]) -> None:
        """Add the paths that are not in the list yet."""
        old_paths = set(self.paths)
        self.list.addItems([str(path) for path in dict.fromkeys(paths) if path not in old_paths])
        self._show_change()

    def show_error(self, message: str) -> None:
        """Show a mistake below the list until the next change."""
        show_text(self.note, message)
        show_kind(self.note, "problem")

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        """Accept files and folders."""
        if dropped_files(event.mimeData()):
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        """Add the dropped files."""
        event.acceptProposedAction()
        self.add(dropped_files(event.mimeData()))

    def _choose(self, title: str, mode: QFileDialog.FileMode) -> None:
        dialog = FilesDialog(self.window(), title, mode=mode)
        if paths := self.paths:
            dialog.setDirectory(str(paths[-1].parent))
        dialog.accepted.connect(lambda: self.add(map(Path, dialog.selectedFiles())))
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()

    def _remove_selected(self) -> None:
        for item in self.list.selectedItems():
            self.list.takeItem(self.list.row(item))
        self._show_change()

    def _show_change(self) -> None:
        show_text(self.note, _HINT)
        show_kind(self.note, "faint")
        self.remove.setEnabled(bool(self.list.selectedItems()))

    def _build(self) -> None:
        self.setAcceptDrops(True)
        self.list.setAccessibleName("Log files")
        self.list.setProperty("kind", "field")
        self.list.setSelectionMode(QListWidget.SelectionMode.ExtendedSelection)
        self.list.setTextElideMode(Qt.TextElideMode.ElideLeft)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.setFixedWidth(LABEL_PX + FIELD_PX)

        self.note.setFont(ui_font(SMALL))
        self.note.setFixedWidth(LABEL_PX + FIELD_PX)
        files = vbox(self.list, self.note, hbox(self.add_files, self.add_folder, None, self.remove), gap=GAP)

        emphasis = ui_font(weight=QFont.Weight.DemiBold)
        source = file_source()
        purpose = "" if source is None else source.purpose
        commands = () if source is None else source.commands
        about = vbox(make_label("What logs show", font=emphasis), make_note(purpose), gap=SPACE)
        about.addSpacing(PAD)
        about.addWidget(make_label("Save the log on each member", font=emphasis))
        for name, command in commands:
            text = make_label(command, font=theme_of(self).mono)
            text.setTextInteractionFlags(Qt.TextInteractionFlag.TextSelectableByMouse)
            about.addSpacing(SPACE)
            about.addLayout(vbox(make_label(name, kind="dim"), text, gap=2))
        about.addStretch(1)
        self.setLayout(hbox(files, about, gap=PADDING, margins=(0, 0, 0, PADDING), grows=about))

        self.add_files.clicked.connect(lambda: self._choose("Add log files", QFileDialog.FileMode.ExistingFiles))
        self.add_folder.clicked.connect(lambda: self._choose("Add a folder", QFileDialog.FileMode.Directory))
        self.list.itemSelectionChanged.connect(self._show_change)
