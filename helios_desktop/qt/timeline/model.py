"""The lines of the timeline as a list model: rows, grouped rows and the headings of days."""

from collections.abc import Container, Iterator, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from PySide6.QtCore import QAbstractListModel, QModelIndex, Qt, Signal

from helios_desktop.core.model.formatting import clock_style, date_text, date_time_text
from helios_desktop.core.timeline.grouping import RowGroup, day_heading, unbundled
from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip


class Line(NamedTuple):
    """One line of the timeline: a row, a group of rows, or the heading of a day.

    Attributes:
        row: The row, the summary of the group, or the row below the heading.
        heading: The day if the line is a heading; otherwise "".
        grouped: The rows of a group; empty for any other line.
        is_open: The group is expanded, so its rows follow as lines of their own.
        is_inside: The line is a row of an expanded group.
    """

    row: Row
    heading: str = ""
    grouped: Sequence[Row] = ()
    is_open: bool = False
    is_inside: bool = False

    @property
    def key(self) -> str:
        """The identity of the line, which stays the same while other lines are added and removed."""
        return f"day {self.heading}" if self.heading else self.row.key


class TimelineModel(QAbstractListModel):
    """The list model of the timeline. Lines are inserted, moved and removed in place, so Qt keeps the selection.

    Attributes:
        lines: The lines, newest first.
    """

    about_to_change = Signal()
    changed = Signal()
    """`show` has finished inserting and removing lines. `about_to_change` is emitted before it begins."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._groups: Sequence[RowGroup] = ()
        self._opened: set[str] = set()  # keys of the rows inside, because a grouped row can grow at both ends
        self.lines: list[Line] = []
        self.places: dict[str, int] = {}
        """The numbers of the lines by their keys."""

    def show(self, groups: Sequence[RowGroup]) -> None:
        """Replace all lines with `groups`, newest first, as from `group_repeats`. Expanded groups stay expanded."""
        self._groups = groups
        lines = list({line.key: line for line in self._lines()}.values())  # a clock that was set back repeats a day
        places = {line.key: place for place, line in enumerate(lines)}
        if places != self.places:
            self.about_to_change.emit()
            self._remove_all_but(places)
            self._arrange(lines)
            self.places = places
            self.changed.emit()
        if lines != self.lines:
            self.lines = lines
            self.dataChanged.emit(self.index(0), self.index(len(lines) - 1))

    def _remove_all_but(self, keys: Container[str]) -> None:
        place = 0
        for is_kept, run in groupby(self.lines[:], lambda line: line.key in keys):
            end = place + len(list(run))
            if is_kept:
                place = end
            else:
                self.beginRemoveRows(QModelIndex(), place, end - 1)
                del self.lines[place:end]
                self.endRemoveRows()

    def _arrange(self, lines: Sequence[Line]) -> None:
        """Insert the new lines, and move those whose time has changed."""
        root = QModelIndex()
        for is_known, numbered in groupby(enumerate(lines), lambda pair: pair[1].key in self.places):
            run = dict(numbered)
            if not is_known:
                self.beginInsertRows(root, min(run), max(run))
                self.lines[min(run) : min(run)] = run.values()
                self.endInsertRows()
            for place, line in run.items():
                old = next(old for old in range(place, len(self.lines)) if self.lines[old].key == line.key)
                if old != place:
                    self.beginMoveRows(root, old, old, root, place)
                    self.lines.insert(place, self.lines.pop(old))
                    self.endMoveRows()

    def toggle(self, line: Line) -> None:
        """Expand or collapse the group of repeated rows that `line`, an element of `lines`, stands for."""
        keys = {row.key for row in line.grouped}
        self._opened = self._opened - keys if line.is_open else self._opened | keys
        self.show(self._groups)

    def collapse(self) -> None:
        """Collapse all groups."""
        self._opened = set()
        self.show(self._groups)

    def _lines(self) -> Iterator[Line]:
        zone = clock_style(self._view.times)
        above = None
        ends_ns = (self._view.end_ns, *(ends.row.at_ns for ends in (*self._groups[:1], *self._groups[-1:])))
        has_days = len({date_text(at_ns, zone) for at_ns in ends_ns}) > 1
        for row, rows in self._groups:
            if has_days and (heading := day_heading(row, above, zone)):
                yield Line(row, heading)
            above = row
            is_open = len(rows) > 1 and bool(self._opened) and any(inner.key in self._opened for inner in rows)
            grouped = unbundled(rows) if is_open else rows
            yield Line(row, grouped=grouped if len(rows) > 1 else (), is_open=is_open)
            if is_open:
                yield from (Line(inner, is_inside=True) for inner in grouped)

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of lines."""
        return 0 if parent.isValid() else len(self.lines)

    def flags(self, index: Index) -> Qt.ItemFlag:
        """Let the arrow keys skip headings."""
        is_row = index.isValid() and not self.lines[index.row()].heading
        return Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable if is_row else Qt.ItemFlag.NoItemFlags

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return a line's text for Qt's display, accessibility or tool tip role; None for other roles."""
        line = self.lines[index.row()]
        if role == Qt.ItemDataRole.DisplayRole:
            return line.heading or line.row.text
        if role == Qt.ItemDataRole.AccessibleTextRole:
            return line.heading or self.text_of(line.row)
        return plain_tip(self.text_of(line.row)) if role == Qt.ItemDataRole.ToolTipRole and not line.heading else None

    def text_of(self, row: Row) -> str:
        """Return a row as one line of plain text: date and time, sentence, and duration if any."""
        at = date_time_text(row.at_ns, clock_style(self._view.times), digits=3, with_zone=True)
        return "  ".join(filter(None, (at, row.text, row.duration)))
