"""Describes a recording: tool tips, texts for screen readers, and a table of leaders and gaps."""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final, NamedTuple

import numpy as np
from PySide6.QtCore import QAbstractTableModel, QModelIndex, Qt, Signal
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
from helios_desktop.qt.widgets.dialogs import DialogTable, FramedDialog, Index
from helios_desktop.qt.widgets.labels import make_label, plain_tip
from helios_desktop.qt.wording.leaders import leadership_text

_REACH_PX: Final = 4


class HistoryRow(NamedTuple):
    """A period with one leader, or without data. `problems`: number of critical events, None if it is unknown."""

    since_ns: int
    until_ns: int
    what: str
    problems: int | None


def history_rows(survey: RecordingOverview) -> list[HistoryRow]:
    """Return who was leader when, and what is missing, oldest first."""
    rows = [
        HistoryRow(
            lead.since_ns, lead.until_ns, leadership_text(lead), _problems_within(survey, lead.since_ns, lead.until_ns)
        )
        for lead in survey.leads
    ]
    rows += [HistoryRow(blind.since_ns, blind.until_ns, blind_words(blind), None) for blind in survey.missing_periods]
    return sorted(rows)


def time_words(
    at_ns: int, survey: RecordingOverview | None, notes: Sequence[Note], scale: TimeScale, style: TimeStyle
) -> str:
    """Return what happened then: the time, the leader, what is missing, and critical events and notes nearby."""
    lines = [date_time_text(at_ns, style, with_zone=True)]
    if survey is None:
        return lines[0]
    blind = next((one for one in survey.missing_periods if one.since_ns <= at_ns < one.until_ns), None)
    # The last one may lead until now.
    lead = next((one for one in reversed(survey.leads) if one.since_ns <= at_ns <= one.until_ns), None)
    if blind is not None:
        lines.append(blind_words(blind))
    elif lead is not None:
        lines.append(leadership_text(lead))
    reach_ns = round(scale.span_ns / scale.width_px * _REACH_PX)
    near = TimeScale(at_ns - reach_ns, at_ns + reach_ns, 1)
    problems = len(critical_in_view(survey, near))
    if problems:
        lines.append(
            f"{count_text(problems)} critical event here"
            if problems == 1
            else f"{count_text(problems)} critical events here"
        )
    lines += [note_words(note) for note in notes if _touches(note, near)]
    return "\n".join(lines)


def note_words(note: Note) -> str:
    """A note in one line."""
    first, _newline, _rest = note.text.partition("\n")
    return f"Note: {first}" if first else "Bookmark"


def blind_words(blind: MissingPeriod) -> str:
    """Return why there is no data for a period."""
    match blind.why:
        case Missing.NOT_RECORDED:
            reason = blind.reason
            return f"Not recorded: {reason}" if reason else "Not recorded"
        case Missing.NOT_RUNNING:
            return "Not recorded: Helios Desktop was not running"
        case Missing.NO_DATA:
            return "No data: not connected"


def _problems_within(survey: RecordingOverview, since_ns: int, until_ns: int) -> int:
    known, density = survey.problems, survey.density
    begin, end = np.searchsorted(known, (since_ns, until_ns))
    starts = density.since_ns + np.arange(len(density.problems)) * density.width_ns
    is_older = (starts >= since_ns) & (starts < until_ns)
    if len(known):
        is_older &= starts + density.width_ns <= known[0]
    return int(end - begin) + int(density.problems[is_older].sum())


def _touches(note: Note, near: TimeScale) -> bool:
    until_ns = note.at_ns if note.until_ns is None else note.until_ns
    return note.at_ns <= near.until_ns and until_ns >= near.since_ns


def critical_in_view(survey: RecordingOverview, scale: TimeScale) -> list[int]:
    """Return the times of critical events. Older ones are only known per period; for them, return its start."""
    density, known = survey.density, survey.problems
    begin, end = np.searchsorted(known, (scale.since_ns, scale.until_ns + 1))
    stretches = np.flatnonzero(density.problems) * density.width_ns + density.since_ns
    if len(known):
        stretches = stretches[stretches + density.width_ns <= known[0]]
    found = stretches[(stretches >= scale.since_ns) & (stretches <= scale.until_ns)]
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


class HistoryModel(QAbstractTableModel):
    """The rows of `history_rows`, the newest first."""

    def __init__(self) -> None:
        super().__init__()
        self.rows: list[HistoryRow] = []
        self._style = TimeStyle.UTC

    def show(self, rows: list[HistoryRow], style: TimeStyle) -> None:
        """Show these, given oldest first."""
        style = clock_style(style)
        newest_first = rows[::-1]
        if newest_first == self.rows and style is self._style:
            return
        self.beginResetModel()
        self.rows, self._style = newest_first, style
        self.endResetModel()

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self.rows)

    def columnCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of columns."""
        return 0 if parent.isValid() else len(HistoryColumn)

    def headerData(self, section: int, orientation: Qt.Orientation, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the title of a column."""
        if role == Qt.ItemDataRole.TextAlignmentRole:
            return _alignment(HistoryColumn(section)) if orientation is Qt.Orientation.Horizontal else None
        if orientation is not Qt.Orientation.Horizontal or role != Qt.ItemDataRole.DisplayRole:
            return None
        return self._title(HistoryColumn(section))

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return what a cell shows."""
        if not index.isValid() or index.row() >= len(self.rows):
            return None
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return self._text(self.rows[index.row()], HistoryColumn(index.column()))
            case Qt.ItemDataRole.TextAlignmentRole:
                return _alignment(HistoryColumn(index.column()))
            case Qt.ItemDataRole.ToolTipRole if index.column() in {HistoryColumn.SINCE, HistoryColumn.UNTIL}:
                row = self.rows[index.row()]
                at_ns = row.since_ns if index.column() == HistoryColumn.SINCE else row.until_ns
                return date_time_text(at_ns, self._style, digits=9, with_zone=True)
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip(self._text(self.rows[index.row()], HistoryColumn(index.column())))
            case _:
                return None

    def _title(self, column: HistoryColumn) -> str:
        match column:
            case HistoryColumn.SINCE:
                zone = zone_label(self._style, self.rows[0].since_ns) if self.rows else ""
                return f"{'From'} {zone}".rstrip()
            case HistoryColumn.UNTIL:
                return "To"
            case HistoryColumn.LENGTH:
                return "Duration"
            case HistoryColumn.WHAT:
                return "Description"
            case HistoryColumn.PROBLEMS:
                return "Critical"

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

    sought = Signal(object)
    """A row was opened with Enter or a double click; carries its start (ns)."""

    def __init__(self, parent: QWidget | None = None) -> None:
        super().__init__("Recorded history", parent, height=_HEIGHT_PX)
        self._survey: RecordingOverview | None = None
        self._style = TimeStyle.UTC
        self.model = HistoryModel()
        self.table = DialogTable(self.model, "Leaders and gaps, newest first")
        self._build()

    def set_time_style(self, style: TimeStyle) -> None:
        """Use this format for times."""
        self._style = style
        self._show()

    def show_survey(self, survey: RecordingOverview | None) -> None:
        """Show this source."""
        self._survey = survey
        if self.isVisible() or survey is None:
            self._show()

    def setVisible(self, visible: bool) -> None:
        """What came while it was hidden is shown now."""
        if visible:
            self._show()
        super().setVisible(visible)

    def _show(self) -> None:
        chosen = self.table.currentIndex().row()
        since_ns = self.model.rows[chosen].since_ns if 0 <= chosen < len(self.model.rows) else None
        self.model.show([] if self._survey is None else history_rows(self._survey), self._style)
        row = next((at for at, one in enumerate(self.model.rows) if one.since_ns == since_ns), None)
        if row is not None:
            self.table.setCurrentIndex(self.model.index(row, 0))

    def _seek(self, index: QModelIndex) -> None:
        if index.isValid():
            self.sought.emit(self.model.rows[index.row()].since_ns)

    def _build(self) -> None:
        header = self.table.horizontalHeader()
        header.setSectionResizeMode(QHeaderView.ResizeMode.ResizeToContents)
        header.setSectionResizeMode(HistoryColumn.WHAT, QHeaderView.ResizeMode.Stretch)
        self.table.activated.connect(self._seek)
        close = QPushButton("Close")
        close.clicked.connect(self.reject)
        self.body.addWidget(self.table, 1)
        said = make_label("Press Enter to replay from the start of the selected row.", kind="dim")
        self.add_buttons(close, left=(said,))


def _alignment(column: HistoryColumn) -> Qt.AlignmentFlag:
    side = (
        Qt.AlignmentFlag.AlignRight
        if column in {HistoryColumn.LENGTH, HistoryColumn.PROBLEMS}
        else Qt.AlignmentFlag.AlignLeft
    )
    return side | Qt.AlignmentFlag.AlignVCenter
