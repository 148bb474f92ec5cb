"""Describes a recording: tool tips, texts for screen readers, and a table of leaders and gaps."""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

import numpy as np
from PySide6.QtCore import QModelIndex, Qt, Signal
from PySide6.QtWidgets import QHeaderView, QPushButton, QWidget

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import (
    UNKNOWN,
    TimeStyle,
    clock_style,
    count_text,
    date_time_text,
    duration_text,
    zone_label,
)
from helios_desktop.core.recordings.overview import Missing, MissingPeriod, RecordingOverview
from helios_desktop.qt.graphs.time_axis import TimeScale
from helios_desktop.qt.widgets.dialogs import DialogTable, FramedDialog
from helios_desktop.qt.widgets.labels import make_label, plain_tip
from helios_desktop.qt.widgets.table_model import TableModel
from helios_desktop.qt.wording.leaders import leadership_text

_REACH_PX: Final = 4


class HistoryRow(NamedTuple):
    """A period with one leader, or without data. `problems`: number of critical events, None if it is unknown."""

    since_ns: int
    until_ns: int
    what: str
    problems: int | None


def history_rows(overview: RecordingOverview) -> list[HistoryRow]:
    """Return who was leader when, and what is missing, oldest first."""
    rows = [
        HistoryRow(
            lead.since_ns,
            lead.until_ns,
            leadership_text(lead),
            _problems_within(overview, lead.since_ns, lead.until_ns),
        )
        for lead in overview.leads
    ]
    rows += [
        HistoryRow(period.since_ns, period.until_ns, _missing_text(period), None) for period in overview.missing_periods
    ]
    return sorted(rows)


def describe_time(
    at_ns: int, overview: RecordingOverview | None, notes: Sequence[Note], scale: TimeScale, style: TimeStyle
) -> str:
    """Return what happened then: the time, the leader, what is missing, and critical events and notes nearby."""
    lines = [date_time_text(at_ns, style, with_zone=True)]
    if overview is None:
        return lines[0]
    period = next((one for one in overview.missing_periods if one.since_ns <= at_ns < one.until_ns), None)
    # The last one may lead until now.
    lead = next((one for one in reversed(overview.leads) if one.since_ns <= at_ns <= one.until_ns), None)
    if period is not None:
        lines.append(_missing_text(period))
    elif lead is not None:
        lines.append(leadership_text(lead))
    reach_ns = round(scale.span_ns / scale.width_px * _REACH_PX)
    near = TimeScale(at_ns - reach_ns, at_ns + reach_ns, 1)
    problems = len(critical_in_view(overview, near))
    if problems:
        lines.append(f"{count_text(problems, 'critical event')} here")
    lines += [_note_text(note) for note in notes if _touches(note, near)]
    return "\n".join(lines)


def _note_text(note: Note) -> str:
    """Return the first line of a note."""
    first, _newline, _rest = note.text.partition("\n")
    return f"Note: {first}" if first else "Bookmark"


def _missing_text(period: MissingPeriod) -> str:
    """Return why there is no data for a period."""
    match period.why:
        case Missing.NOT_RECORDED:
            return f"Not recorded: {period.reason}" if period.reason else "Not recorded"
        case Missing.NOT_RUNNING:
            return "Not recorded: Helios Desktop was not running"
        case Missing.NO_DATA:
            return "No data: not connected"


def _problems_within(overview: RecordingOverview, since_ns: int, until_ns: int) -> int:
    known, density = overview.problems, overview.density
    begin, end = np.searchsorted(known, (since_ns, until_ns))
    starts = density.since_ns + np.arange(len(density.problems)) * density.width_ns
    is_older = (starts >= since_ns) & (starts < until_ns)
    if len(known):
        is_older &= starts + density.width_ns <= known[0]
    return int(end - begin) + int(density.problems[is_older].sum())


def _touches(note: Note, near: TimeScale) -> bool:
    until_ns = note.at_ns if note.until_ns is None else note.until_ns
    return note.at_ns <= near.until_ns and until_ns >= near.since_ns


def critical_in_view(overview: RecordingOverview, scale: TimeScale) -> list[int]:
    """Return the times of critical events. Older ones are only known per period; for them, return its start."""
    density, known = overview.density, overview.problems
    begin, end = np.searchsorted(known, (scale.since_ns, scale.until_ns + 1))
    slices = np.flatnonzero(density.problems) * density.width_ns + density.since_ns
    if len(known):
        slices = slices[slices + density.width_ns <= known[0]]
    found = slices[(slices >= scale.since_ns) & (slices <= scale.until_ns)]
    return [*found.tolist(), *known[begin:end].tolist()]


_HEIGHT_PX: Final = 471
"""The table ends with a whole row."""


class HistoryColumn(IntEnum):
    """The columns from left to right."""

    SINCE = 0
    UNTIL = 1
    LENGTH = 2
    WHAT = 3
    PROBLEMS = 4


class HistoryModel(TableModel[HistoryRow]):
    """The rows of `history_rows`, newest first."""

    def __init__(self) -> None:
        super().__init__("From", "To", "Duration", "Description", "Critical")
        self._style = TimeStyle.UTC

    def show(self, rows: list[HistoryRow], style: TimeStyle) -> None:
        """Show these rows, which are given oldest first."""
        rows, style = rows[::-1], clock_style(style)
        if (rows, style) != (self.rows, self._style):
            self._style = style
            self.titles[HistoryColumn.SINCE] = f"From {zone_label(style, rows[0].since_ns) if rows else ''}".rstrip()
            self.set_rows(rows)

    def alignment(self, column: int) -> Qt.AlignmentFlag:
        """Align numbers to the right."""
        is_number = column in {HistoryColumn.LENGTH, HistoryColumn.PROBLEMS}
        return Qt.AlignmentFlag.AlignRight if is_number else Qt.AlignmentFlag.AlignLeft

    def cell(self, row: HistoryRow, column: int, role: int) -> Any:
        """Return what a cell shows."""
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return self._text(row, HistoryColumn(column))
            case Qt.ItemDataRole.ToolTipRole if column in {HistoryColumn.SINCE, HistoryColumn.UNTIL}:
                at_ns = row.since_ns if column == HistoryColumn.SINCE else row.until_ns
                return date_time_text(at_ns, self._style, digits=9, with_zone=True)
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip(self._text(row, HistoryColumn(column)))
            case _:
                return None

    def _text(self, row: HistoryRow, column: HistoryColumn) -> str:
        match column:
            case HistoryColumn.SINCE:
                return date_time_text(row.since_ns, self._style)
            case HistoryColumn.UNTIL:
                return date_time_text(row.until_ns, self._style)
            case HistoryColumn.LENGTH:
                return duration_text(max(0, row.until_ns - row.since_ns))
            case HistoryColumn.WHAT:
                return row.what
            case HistoryColumn.PROBLEMS:
                return UNKNOWN if row.problems is None else count_text(row.problems)


class HistoryTable(FramedDialog):
    """The history as a table, beside the window. It follows the recording, and keeps the selected row."""

    seek_requested = Signal(object)
    """A row was opened with Enter or a double click; carries its start (ns)."""

    def __init__(self, parent: QWidget | None = None) -> None:
        super().__init__("Recorded history", parent, height=_HEIGHT_PX)
        self._overview: RecordingOverview | None = None
        self._style = TimeStyle.UTC
        self.model = HistoryModel()
        self.table = DialogTable(self.model, "Leaders and gaps, newest first")
        self._build()

    def set_time_style(self, style: TimeStyle) -> None:
        """Use this format for times."""
        self._style = style
        self._show()

    def show_overview(self, overview: RecordingOverview | None) -> None:
        """Show this overview; None clears the table."""
        self._overview = overview
        if self.isVisible() or overview is None:
            self._show()

    def setVisible(self, visible: bool) -> None:
        """Update the rows before the dialog appears."""
        if visible:
            self._show()
        super().setVisible(visible)

    def _show(self) -> None:
        selected = self.model.row_at(self.table.currentIndex())
        since_ns = None if selected is None else selected.since_ns
        self.model.show([] if self._overview is None else history_rows(self._overview), self._style)
        row = next((at for at, one in enumerate(self.model.rows) if one.since_ns == since_ns), None)
        if row is not None:
            self.table.setCurrentIndex(self.model.index(row, 0))

    def _seek(self, index: QModelIndex) -> None:
        if index.isValid():
            self.seek_requested.emit(self.model.rows[index.row()].since_ns)

    def _build(self) -> None:
        header = self.table.horizontalHeader()
        header.setSectionResizeMode(QHeaderView.ResizeMode.ResizeToContents)
        header.setSectionResizeMode(HistoryColumn.WHAT, QHeaderView.ResizeMode.Stretch)
        self.table.activated.connect(self._seek)
        close = QPushButton("Close")
        close.clicked.connect(self.reject)
        self.body.addWidget(self.table, 1)
        hint = make_label("Press Enter to replay from the start of the selected row.", kind="dim")
        self.add_buttons(close, left=(hint,))
