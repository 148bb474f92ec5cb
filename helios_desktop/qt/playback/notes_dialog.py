"""Dialog for browsing, editing and removing notes."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QKeySequence, QShortcut, QStandardItem, QStandardItemModel
from PySide6.QtWidgets import QHeaderView, QWidget

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.text.formatting import TimeStyle, age_text, clock_style, date_time_text, zone_label
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.widgets.buttons import make_button
from helios_desktop.qt.widgets.dialogs import Dialog, DialogTable
from helios_desktop.qt.widgets.labels import make_note, plain_tip, show_text

_HEIGHT_PX: Final = 480


class NotesModel(QStandardItemModel):
    """Table model of notes, ordered by time."""

    def __init__(self) -> None:
        super().__init__()
        self.setHorizontalHeaderLabels(["Time", "Note", "Subject"])
        self.rows: Sequence[Note] = ()
        self._summaries: dict[int, str] = {}
        self._style = TimeStyle.UTC

    def show(self, notes: Sequence[Note], summaries: dict[int, str], style: TimeStyle) -> None:
        """Replace the rows, if anything has changed.

        Args:
            notes: The notes, ordered by time.
            summaries: The summaries of the annotated events, by event number.
            style: The time format. If it is the relative format, clock times are shown instead.
        """
        style = clock_style(style)
        if (list(notes), summaries, style) == (self.rows, self._summaries, self._style):
            return
        self.setRowCount(0)
        self.rows = list(notes)
        self._summaries = summaries
        self._style = style
        self.horizontalHeaderItem(0).setText(f"Time {zone_label(style, notes[0].at_ns)}" if notes else "Time")
        for note in notes:
            texts = note.text.replace("\n", " ⏎ ") or "(no text)", note_subject(note, summaries, style)
            items = [QStandardItem(text) for text in (date_time_text(note.at_ns, style), *texts)]
            for item in items:
                item.setToolTip(plain_tip(item.text()))
                item.setAccessibleDescription(note.text)
            items[0].setToolTip(date_time_text(note.at_ns, style, digits=9, with_zone=True))
            self.appendRow(items)


class NotesDialog(Dialog):
    """Dialog that lists notes and emits signals when the user opens, edits or removes a note."""

    chosen = Signal(object)
    """Emitted with the `Note` to navigate to, on Enter or a double click."""
    edit_requested = Signal(object)
    """Emitted with the `Note` to edit."""
    remove_requested = Signal(object)
    """Emitted with the `Note` to remove."""

    def __init__(self, parent: QWidget | None = None) -> None:
        super().__init__("Notes", parent, height=_HEIGHT_PX)
        self._style = TimeStyle.UTC
        self.summaries: dict[int, str] = {}
        self.model = NotesModel()
        self.table = DialogTable(self.model, "Notes by time")
        self.whole = make_note()
        self.go = make_button("Show on timeline", lambda: self._emit_selected(self.chosen))
        self.edit = make_button("Edit…", lambda: self._emit_selected(self.edit_requested))
        self.remove = make_button("Remove", lambda: self._emit_selected(self.remove_requested))
        self._build()

    def set_time_style(self, style: TimeStyle) -> None:
        """Set the time format and redisplay the notes."""
        self._style = style
        self.show_notes(self.model.rows, self.summaries)

    def show_notes(self, notes: Sequence[Note], summaries: dict[int, str]) -> None:
        """Display `notes`, preserving the selection. `summaries` maps event numbers to one-line summaries."""
        self.summaries = summaries
        before = self._selected()
        self.model.show(notes, summaries, self._style)
        selected_id = None if before is None else before.id
        row = next((at for at, note in enumerate(self.model.rows) if note.id == selected_id), None)
        if row is not None:
            self.table.setCurrentIndex(self.model.index(row, 0))
        self._show_selected()

    def _selected(self) -> Note | None:
        index = self.table.currentIndex()
        return self.model.rows[index.row()] if index.isValid() else None

    def _show_selected(self) -> None:
        note = self._selected()
        for button in (self.go, self.edit, self.remove):
            button.setEnabled(note is not None)
        if note is not None:
            show_text(self.whole, f"{date_time_text(note.at_ns, self._style, with_zone=True)}\n{note.text}".strip())
        elif self.model.rows:
            show_text(self.whole, "Press Enter to show the selected note on the timeline.")
        else:
            show_text(self.whole, "No notes yet. To add one, choose “Add note” in the View menu.")

    def _emit_selected(self, signal: Any) -> None:
        note = self._selected()
        if note is not None:
            signal.emit(note)

    def _build(self) -> None:
        header = self.table.horizontalHeader()
        header.setDefaultAlignment(Qt.AlignmentFlag.AlignLeft | Qt.AlignmentFlag.AlignVCenter)
        header.setSectionResizeMode(QHeaderView.ResizeMode.Stretch)
        header.setSectionResizeMode(0, QHeaderView.ResizeMode.ResizeToContents)
        self.body.setSpacing(PAD)
        self.body.addWidget(self.table, 1)
        self.body.addWidget(self.whole)
        self.add_buttons(make_button("Close", self.reject), self.go, left=(self.edit, self.remove))
        self.table.selectionModel().currentRowChanged.connect(lambda _now, _before: self._show_selected())
        self.table.activated.connect(lambda _index: self._emit_selected(self.chosen))
        delete = QShortcut(QKeySequence(QKeySequence.StandardKey.Delete), self.table)
        delete.setContext(Qt.ShortcutContext.WidgetShortcut)
        delete.activated.connect(lambda: self._emit_selected(self.remove_requested))
        self._show_selected()


def note_subject(note: Note, summaries: Mapping[int, str], style: TimeStyle) -> str:
    """Describe what a note is attached to.

    For an event, return its summary. For a time range, return its length and end time. For a single point in time,
    return the text "this time".

    Args:
        note: The note.
        summaries: Summaries by event number. A missing event is described as deleted.
        style: The time format.
    """
    if note.event is not None:
        return summaries.get(note.event) or "an event deleted by retention"
    if note.until_ns is not None:
        until = date_time_text(note.until_ns, clock_style(style))
        return f"{age_text(note.until_ns - note.at_ns)}, until {until}"
    return "this time"
