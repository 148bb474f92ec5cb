"""The events of the timeline as a list model. Only those that are visible are read.

It holds some of the events that match the filter, without gaps between them; the feed adds more at either end.
"""

import re
from bisect import bisect_left
from collections.abc import Mapping, Sequence
from operator import attrgetter
from typing import Any, Final

from PySide6.QtCore import QAbstractListModel, QModelIndex, QObject, Qt
from PySide6.QtGui import QColor

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.journal.events import JournalRow
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import TimeStyle, count_text, date_time_text, row_time_text
from helios_desktop.qt.event_rows import BLOCK, EventRowCache
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.timeline.row_delegate import PaintedRow
from helios_desktop.qt.timeline.rows import Numbers, Repeats, Rows
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.wording.event_text import happened_text, origin_text, severity_name

_CONTENT: Final = attrgetter("type", "node", "observer", "summary")
"""Consecutive events are repeats if these fields are equal."""
_BREAK: Final = re.compile(r"[,:;](?= )")


class TimelineModel(QAbstractListModel):
    """Consecutive repeats of an event share one row with a count, until the row is expanded.

    rows:             the events in the list; `cache` reads them
    instant_row:      the last row until the time that a replay shows
    trouble_since_ns: when the oldest incident began that still lasts; older events have no colour
    titles:           names of gateways for the user
    """

    def __init__(self, view: ViewContext, parent: QObject | None = None) -> None:
        super().__init__(parent)
        self._view = view
        self._instant_ns: int | None = None
        self.instant_row: int | None = None
        self._pointed_row: int | None = None
        self.cache = EventRowCache(EventLog(1), None, reads_all=False)
        self.rows = Rows()
        self.trouble_since_ns: int | None = None
        self.titles: Mapping[str, str] = {}

    # For the feed

    def show(self, cache: EventRowCache, numbers: Numbers, repeats: Repeats) -> None:
        """Replace all rows. `cache` reads their events."""
        self.beginResetModel()
        self.cache = cache
        self.rows = Rows().appended(numbers, repeats)
        self._pointed_row = None
        self.endResetModel()
        self._find_instant()

    def append(self, numbers: Numbers, repeats: Repeats) -> None:
        """Add events at the end. Whether the first of them repeats the last row is checked here."""
        if not len(numbers):
            return
        before = len(self.rows)
        if before:
            repeats = repeats.copy()
            repeats[0] = self._is_repeat(int(self.rows.numbers[-1]), int(numbers[0]))
        self._set_rows(self.rows.appended(numbers, repeats), before)
        if before and repeats[0]:
            self._repaint(before - 1, before - 1)

    def prepend(self, numbers: Numbers, repeats: Repeats) -> None:
        """Add events at the beginning."""
        if not len(numbers):
            return
        is_repeat = bool(len(self.rows)) and self._is_repeat(int(numbers[-1]), int(self.rows.numbers[0]))
        before = len(self.rows)
        self._set_rows(self.rows.prepended(numbers, repeats, repeats_last=is_repeat), 0)
        if is_repeat:
            at = len(self.rows) - before
            self._repaint(at, at)

    def drop_before(self, number: int) -> None:
        """Remove events below a number."""
        self._set_rows(self.rows.without_before(number), 0)

    def drop_from(self, number: int) -> None:
        """Remove events from a number on."""
        rows = self.rows.without_from(number)
        self._set_rows(rows, len(rows))

    def repaint(self) -> None:
        """Read and paint the rows again, because an event was completed."""
        self.cache.forget()
        self._repaint(0, len(self.rows) - 1)

    def _set_rows(self, rows: Rows, at: int) -> None:
        """Replace the rows. The difference in their number was added or removed at `at`."""
        added = len(rows) - len(self.rows)
        self._pointed_row = None
        if added > 0:
            self.beginInsertRows(QModelIndex(), at, at + added - 1)
            self.rows = rows
            self.endInsertRows()
        elif added < 0:
            self.beginRemoveRows(QModelIndex(), at, at - added - 1)
            self.rows = rows
            self.endRemoveRows()
        else:
            self.rows = rows
        self._find_instant()

    def _is_repeat(self, before: int, after: int) -> bool:
        first, second = self.cache.row(before, lambda: (before,)), self.cache.row(after, lambda: (after,))
        return first is not None and second is not None and _CONTENT(first) == _CONTENT(second)

    # Rows

    def number_at(self, row: int) -> int:
        """Return the event of a row, the last if there are several. Raises IndexError."""
        return self.rows.number_at(row)

    def row_at(self, row: int) -> JournalRow | None:
        """Return the event of a row without its details; None if there is none, or if it was deleted."""
        if not 0 <= row < len(self.rows):
            return None
        return self.cache.row(self.rows.number_at(row), lambda: self._block_around(row))

    def event_at(self, row: int) -> Event | None:
        """Return the event of a row with all details; None if there is none, or if it was deleted."""
        return self.cache.event(self.rows.number_at(row)) if 0 <= row < len(self.rows) else None

    def row_of(self, number: int) -> int | None:
        """Return the row of an event; None if it is not in the list."""
        return self.rows.row_of(number)

    def count_at(self, row: int) -> int:
        """Return how many events share a row."""
        return len(self.rows.run_at(row))

    def expand(self, row: int) -> None:
        """Show each event of a row in its own row."""
        self._set_rows(self.rows.expanded(row), row)
        self._repaint(row, len(self.rows) - 1)

    def collapse(self, row: int) -> None:
        """Group the repeats around a row again."""
        first = self.rows.first_of_run(row)
        self._set_rows(self.rows.collapsed(row), first)
        self._repaint(first, first)

    def _block_around(self, row: int) -> Sequence[int]:
        begin = row // BLOCK * BLOCK
        return [self.rows.number_at(near) for near in range(begin, min(begin + BLOCK, len(self.rows)))]

    def apply_appearance(self) -> None:
        """Paint in the present theme and time format."""
        self._repaint(0, len(self.rows) - 1)

    def show_time(self, trouble_since_ns: int | None, titles: Mapping[str, str]) -> None:
        """Show what changes without an event: ages, incidents that ended, and names of gateways."""
        has_changed = (trouble_since_ns, titles) != (self.trouble_since_ns, self.titles)
        self.trouble_since_ns, self.titles = trouble_since_ns, titles
        if has_changed or self._view.times is TimeStyle.RELATIVE:
            self._repaint(0, len(self.rows) - 1)

    def line(self, row: int) -> str:
        """Return a row as a line of text, for the clipboard."""
        event = self.row_at(row)
        if event is None:
            return ""
        parts = (
            date_time_text(event.at_ns, self._view.times, digits=9, with_zone=True),
            severity_name(event.severity),
            event.type,
        )
        summary = self._with_count(event.summary, row)
        return "  ".join(part for part in (*parts, event.node, event.observer, summary) if part)

    def set_instant(self, at_ns: int | None) -> None:
        """Mark the last row until this time, which a replay shows; None marks none."""
        self._instant_ns = at_ns
        self._find_instant()

    def _find_instant(self) -> None:
        row = None if self._instant_ns is None else self._last_until(self._instant_ns)
        if row != self.instant_row:
            self.instant_row = row
            self._repaint(0, len(self.rows) - 1)

    def set_pointed(self, row: int | None) -> None:
        """Highlight a row, because the pointer is at its time on a graph; None for none."""
        if row != self._pointed_row:
            self._pointed_row = row
            self._repaint(0, len(self.rows) - 1)

    def _last_until(self, at_ns: int) -> int | None:
        def is_later(row: int) -> bool:
            event = self.row_at(row)
            return event is None or event.at_ns > at_ns

        count = bisect_left(range(len(self.rows)), True, key=is_later)
        return count - 1 if count else None

    # For the view

    def painted(self, index: Index) -> PaintedRow | None:
        """Return what the delegate draws."""
        row = index.row()
        event = self.row_at(row)
        if event is None:
            return None
        theme = self._view.theme
        strong, quiet = sentence_of(event, self.titles)
        strong, quiet = map(self._view.names.shorten, (strong, quiet))
        count = self.count_at(row)
        if count > 1:
            quiet = f"{quiet} ×{count_text(count)}".strip()
        if event.severity is Severity.INFO:
            strong, quiet = "", f"{strong} {quiet}".strip()
        is_current = self.trouble_since_ns is not None and event.at_ns >= self.trouble_since_ns
        symbol, colour = symbol_of(event, theme, is_current=is_current)
        is_faint = self._instant_ns is not None and (self.instant_row is None or row > self.instant_row)
        time = row_time_text(event.at_ns, self._view.now_ns, self._view.times, digits=3)
        # One digit of the second orders events, and leaves room for the date.
        time = time[:-2] if "." in time else time
        return PaintedRow(
            time,
            symbol,
            colour,
            strong,
            quiet,
            is_faint=is_faint,
            is_present=row == self.instant_row,
            is_pointed=row == self._pointed_row,
        )

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self.rows)

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the sentence, and in the tool tip also what the row does not show."""
        event = self.row_at(index.row()) if index.isValid() else None
        if event is None:
            return None
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return " ".join(filter(None, sentence_of(event, self.titles)))
            case Qt.ItemDataRole.AccessibleTextRole:
                text = self._with_count(self.data(index), index.row())
                at = row_time_text(event.at_ns, self._view.now_ns, self._view.times, digits=3)
                return f"{at}, {severity_name(event.severity)}, {event.type}: {text}"
            case Qt.ItemDataRole.ToolTipRole:
                return plain_tip(self._tip(event, index.row()))
            case _:
                return None

    def _with_count(self, text: str, row: int) -> str:
        count = self.count_at(row)
        return text if count == 1 else f"{text} ×{count_text(count)}"

    def _tip(self, event: JournalRow, row: int) -> str:
        source = self.titles.get(event.observer, event.observer)
        lines = [date_time_text(event.at_ns, self._view.times, digits=9, with_zone=True), event.summary]
        lines.append(f"{event.type}, from {source}" if source else event.type)
        count = self.count_at(row)
        if count > 1:
            first = int(self.rows.run_at(row)[0])
            began = self.cache.row(first, lambda: (first,))
            if began is not None:
                since = date_time_text(began.at_ns, self._view.times, digits=9, with_zone=True)
                lines.append(f"{count_text(count)} times since {since}")
        if (whole := self.event_at(row)) is not None and whole.evidence:
            lines += (origin_text(whole, self._view.state.server), happened_text(whole, self._view.times))
        return "\n".join(line for line in lines if line)

    def _repaint(self, first: int, last: int) -> None:
        if 0 <= first <= last < len(self.rows):
            self.dataChanged.emit(self.index(first), self.index(last))


def sentence_of(event: JournalRow, titles: Mapping[str, str]) -> tuple[str, str]:
    """Return what happened and its details: the summary up to its first punctuation mark, and the rest."""
    # What was inferred without a node concerns the cluster, whichever gateway's message showed it.
    source = "" if event.is_derived else titles.get(event.observer, event.observer)
    text, subject = event.summary, event.node or source
    if subject and subject not in text:
        text = f"{subject}: {text}"
    elif not subject:
        text = text[:1].upper() + text[1:]
    found = _BREAK.search(text, len(subject) + 1 if text.startswith(f"{subject}: ") else 0)
    return (text, "") if found is None else (text[: found.end()].rstrip(), text[found.end() :].lstrip())


def symbol_of(event: JournalRow, theme: Theme, *, is_current: bool) -> tuple[str, QColor]:
    """Return the symbol of an event and its colour, which is only a warning colour if the event `is_current`."""
    quiet = theme.text_tertiary
    if event.type == "leader_change":
        return "star", theme.accent if is_current else quiet
    match event.severity:
        case Severity.CRITICAL:
            return "cross", theme.critical if is_current else quiet
        case Severity.WARNING:
            return "warning", theme.warning if is_current else quiet
        case Severity.NOTICE:
            return "dot", theme.text_secondary
        case Severity.INFO:
            return "dot", theme.mark
