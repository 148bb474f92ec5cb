"""The dialog *What changed?*: the differences between two points in time, as a list beside the window."""

from enum import IntEnum
from typing import Any, Final

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import QGridLayout, QHeaderView, QPushButton, QWidget

from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.export.changes import (
    ChangeRow,
    change_lines,
    change_rows,
    closing_sentences,
    missing_data_warning,
)
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import Clock, TimeStyle, plain_numbers, zone_of
from helios_desktop.core.recordings.state_at import Comparison
from helios_desktop.qt.style.style_sheet import PAD, SPACE
from helios_desktop.qt.style.theme import LEVEL_GLYPHS, Theme
from helios_desktop.qt.widgets.dialogs import DialogTable, FramedDialog
from helios_desktop.qt.widgets.fields import InstantField
from helios_desktop.qt.widgets.labels import make_label, make_note, plain_tip, show_text
from helios_desktop.qt.widgets.table_model import TableModel
from helios_desktop.qt.wording.event_text import severity_colour, severity_mark, severity_name


class Column(IntEnum):
    """The columns from left to right."""

    MARK = 0
    WHAT = 1
    NODE = 2
    BEFORE = 3
    AFTER = 4
    HOW = 5


class ChangesModel(TableModel[ChangeRow]):
    """The list of changes. `show` keeps the selection and the scroll position if only values changed."""

    def __init__(self, theme: Theme) -> None:
        super().__init__("", "Change", "Node", "Before", "After", "Difference")
        self._theme = theme

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._theme = theme
        self._repaint()

    def show(self, rows: tuple[ChangeRow, ...]) -> None:
        """Show these changes."""
        if rows == self.rows:
            return
        is_same_shape = [(row.what, row.subject) for row in rows] == [(row.what, row.subject) for row in self.rows]
        if is_same_shape:
            self.rows = rows
            self._repaint()
        else:
            self.set_rows(rows)

    def _repaint(self) -> None:
        if self.rows:
            self.dataChanged.emit(self.index(0, 0), self.index(len(self.rows) - 1, len(Column) - 1))

    def cell(self, row: ChangeRow, column: int, role: int) -> Any:
        """Return what a cell shows."""
        severity = row.change.severity
        text = (severity_mark(severity), row.what, row.subject, row.before, row.after, row.how)[column]
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return text
            case Qt.ItemDataRole.ToolTipRole:
                return severity_name(severity) if column == Column.MARK else plain_tip(text)
            case Qt.ItemDataRole.AccessibleTextRole:
                return severity_name(severity) if column == Column.MARK else text
            case Qt.ItemDataRole.ForegroundRole:
                return self._colour(column, severity)
            case _:
                return None

    def _colour(self, column: int, severity: Severity) -> Any:
        theme = self._theme
        if column == Column.MARK:
            return severity_colour(severity, theme)
        return theme.text_secondary if column in (Column.NODE, Column.BEFORE, Column.HOW) else theme.text


_HEIGHT_PX: Final = 600


class ChangesDialog(FramedDialog):
    """The list of changes, beside the window. After `compare_requested`, call `show_comparison`."""

    compare_requested = Signal()
    """Other times were selected, or they must be compared again."""
    evidence_requested = Signal(object)
    """A row was opened with Enter or a double click; carries its `Change`."""

    def __init__(self, theme: Theme, parent: QWidget | None = None) -> None:
        super().__init__("What changed?", parent, height=_HEIGHT_PX)
        self._style = TimeStyle.UTC
        self._shown: Comparison | None = None
        self.first = InstantField("Earlier time")
        self.last = InstantField("Later time")
        self.model = ChangesModel(theme)
        self.table = DialogTable(self.model, "Changes, most severe first")
        self.said = make_note()
        self.copy = QPushButton("Copy as text")
        self.go = QPushButton("Show on timeline")
        self.sides = make_note(kind=""), make_note(kind="")
        self._build()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self.model.set_theme(theme)

    def set_time_style(self, style: TimeStyle) -> None:
        """Use this format for times."""
        self._style = style
        if self._shown is not None:
            self.show_comparison(self._shown)

    def show_comparison(self, found: Comparison) -> None:
        """Show this comparison, without flicker if it is the same."""
        self._shown = found
        clock = self._clock(found)
        for side, state, requested_ns in zip(
            self.sides, (found.before, found.after), (found.first_ns, found.last_ns), strict=True
        ):
            show_text(side, _side_text(state, requested_ns, clock))
        chosen = self.table.currentIndex()
        self.model.show(change_rows(found.difference))
        if chosen.isValid() and not self.table.currentIndex().isValid():
            self.table.setCurrentIndex(self.model.index(min(chosen.row(), self.model.rowCount() - 1), 0))
        show_text(self.said, "\n".join(closing_sentences(found.difference)))
        self._enable_buttons()

    def show_problem(self, sentence: str) -> None:
        """Show why the times cannot be compared. An outdated list is removed."""
        self._shown = None
        for side in self.sides:
            show_text(side, "")
        self.model.show(())
        show_text(self.said, sentence)
        self._enable_buttons()

    def _clock(self, found: Comparison) -> Clock:
        return Clock(zone_of(self._style), found.before.now_ns, found.after.now_ns)

    def _enable_buttons(self) -> None:
        self.copy.setEnabled(self._shown is not None)
        self.go.setEnabled(self.table.currentIndex().isValid())

    def _copy(self) -> None:
        found = self._shown
        if found is not None:
            lines = change_lines(found.difference, found.before, found.after, self._clock(found), severity_mark)
            QGuiApplication.clipboard().setText(plain_numbers("\n".join(lines)))

    def _request_evidence(self) -> None:
        if (row := self.model.row_at(self.table.currentIndex())) is not None:
            self.evidence_requested.emit(row.change)

    def _build(self) -> None:
        choice = QGridLayout()
        choice.setHorizontalSpacing(PAD)
        choice.setVerticalSpacing(SPACE)
        for column, (title, field, side) in enumerate(
            (("Before", self.first, self.sides[0]), ("After", self.last, self.sides[1]))
        ):
            label = make_label(title, kind="dim")
            label.setBuddy(field)
            choice.addWidget(label, 0, column)
            choice.addWidget(field, 1, column)
            choice.addWidget(side, 2, column, Qt.AlignmentFlag.AlignTop)
            choice.setColumnStretch(column, 1)
            field.chosen.connect(self.compare_requested)
        header = self.table.horizontalHeader()
        header.setSectionResizeMode(QHeaderView.ResizeMode.ResizeToContents)
        header.setSectionResizeMode(Column.HOW, QHeaderView.ResizeMode.Stretch)
        close = QPushButton("Close")
        again = QPushButton("Compare again")
        self.body.setSpacing(PAD)
        self.body.addLayout(choice)
        self.body.addWidget(self.table, 1)
        self.body.addWidget(self.said)
        # Enter finishes a typed time, and not the dialog.
        self.add_buttons(close, self.go, left=(self.copy, again), takes_enter=False)
        self.table.activated.connect(lambda _index: self._request_evidence())
        self.table.selectionModel().currentRowChanged.connect(lambda _now, _before: self._enable_buttons())
        self.go.clicked.connect(self._request_evidence)
        self.copy.clicked.connect(self._copy)
        again.clicked.connect(self.compare_requested)
        close.clicked.connect(self.reject)
        self._enable_buttons()


def _side_text(state: ClusterState, requested_ns: int, clock: Clock) -> str:
    """Return the time of a state, the cluster's health, and a warning if data is missing."""
    health = assess(state)
    missing = missing_data_warning(state, requested_ns, clock)
    lines = (clock.full(state.now_ns), f"{LEVEL_GLYPHS[health.level]} {health.text}", missing)
    return "\n".join(line for line in lines if line)
