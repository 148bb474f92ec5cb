"""The incidents of a cluster as a tree model, newest first: below each one are its events in order of time."""

from collections.abc import Sequence
from functools import partial
from typing import Any

from msgspec.structs import replace
from PySide6.QtCore import QAbstractItemModel, QModelIndex, QObject, Qt
from PySide6.QtGui import QColor

from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.journal.events import JournalRow
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher
from helios_desktop.core.model.formatting import count_text, duration_text, row_time_text, signed_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.event_rows import JournalWorker, Priority, row_of
from helios_desktop.qt.timeline.event_model import sentence_of
from helios_desktop.qt.timeline.incidents import (
    INCIDENT_EVENTS,
    LEAD_NS,
    LISTED,
    MAX_EVENTS,
    Entry,
    JournalHistory,
    entry_duration_text,
    event_count_text,
    has_row,
    incident_entries,
    matches_filter,
    other_entries,
    read_events,
    read_history,
)
from helios_desktop.qt.timeline.row_delegate import PaintedRow
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.wording.event_text import lasting_colour


class IncidentModel(QAbstractItemModel):
    """Rows from memory are there immediately, older ones when the journal was read. `close` it."""

    def __init__(self, view: ViewContext, parent: QObject | None = None) -> None:
        super().__init__(parent)
        self._view = view
        self._source: ClusterSource | None = None
        self._worker: JournalWorker | None = None
        self._log = EventLog(1)
        self._past = JournalHistory()
        self._seen = (0, -1, 0)  # end and revision of the log, and the second, at the last refresh
        self._serials: dict[tuple[str, int], int] = {}  # by key; the index of an event has that of its incident as id
        self._rows: dict[int, int] = {}  # by serial
        self._listed: list[tuple[int, Event]] = []
        self.entries: list[Entry] = []
        self._filter = EventFilter()
        self.total = 0
        """How many incidents there are, without other rows."""

    def show_source(self, source: ClusterSource | None) -> None:
        """Show the incidents of another cluster."""
        self.close()
        self.beginResetModel()
        self._source, self._past, self.entries, self._listed = source, JournalHistory(), [], []
        self._log = EventLog(1) if source is None else source.log
        self._seen = (0, -1, 0)
        self.total = 0
        self.endResetModel()
        if source is not None and source.history is not None:
            self._worker = JournalWorker(source.history, lambda _error: None)  # the list of events reports it
            before = 2**63 - 1 if self._reads_all else self._log.first
            self._worker.ask(Priority.ROWS, lambda reader: read_history(reader, before), self._past_loaded)
        self.refresh()

    def show_filter(self, event_filter: EventFilter) -> None:
        """Show only incidents that match. Raises `PatternError`."""
        TextMatcher(event_filter)
        self._filter = event_filter
        self._show_entries()

    def close(self) -> None:
        """Close the journal."""
        worker, self._worker = self._worker, None
        if worker is not None:
            worker.close()

    def refresh(self) -> None:
        """Add incidents that began, and update those that last."""
        source = self._source
        if source is None:
            return
        if source.log is not self._log and not self._reads_all:
            self.show_source(source)
            return
        seen = (self._log.end, self._log.revision, self._view.now_ns // NS)
        if seen == self._seen:
            return
        found: list[tuple[int, Event]] = []
        if not self._reads_all:
            log, (end, revision, _second) = self._log, self._seen
            if 0 < end < log.first and self._worker is not None:
                self.show_source(source)  # some events were dropped before they were read here
                return
            is_same = seen[1] == revision
            first = end if is_same else log.first
            found = [(number, log[number]) for number in log.select(LISTED, first) if has_row(log[number])]
            self._listed = [*(one for one in self._listed if one[0] < first), *found]
        is_new_second = seen[2] != self._seen[2]
        self._seen = seen
        lasts = bool(self._view.state.open_incidents) or any(entry.until_ns is None for entry in self.entries)
        if found or (is_new_second and (lasts or self._view.is_replay)):
            self._show_entries()

    @property
    def _reads_all(self) -> bool:
        """Whether even the newest events are in the file: in a replay."""
        return self._source is not None and self._source.history is not None and self._source.recording is None

    def _past_loaded(self, past: JournalHistory) -> None:
        self._past = past
        self._show_entries()

    def _show_entries(self) -> None:
        listed = [*self._past.events, *self._listed]
        state, now_ns = self._view.state, self._view.now_ns
        lasting = {incident.key: incident for incident in state.open_incidents}
        writes = self._view.health.writes_text
        entries = [
            *incident_entries(
                listed, self._past.ends_ns, lasting, now_ns, is_replay=self._reads_all, writes_text=writes
            ),
            *other_entries(listed, self._past, [(span.since_ns, span.until_ns) for span in state.blind_spans]),
        ]
        self.total = sum(entry.event is not None for entry in entries if entry.has_events)
        entries = [entry for entry in entries if matches_filter(self._filter, entry)]
        entries.sort(key=lambda entry: (entry.since_ns, entry.number or 0), reverse=True)
        known = {entry.key: entry for entry in self.entries}
        for entry in entries:
            entry.serial = self._serials.setdefault(entry.key, len(self._serials) + 1)
            before = known.get(entry.key)
            if before is not None:
                entry.events, entry.count, entry.is_open = before.events, before.count, before.is_open
                entry.is_requested = before.is_requested and entry.until_ns == before.until_ns and not entry.is_lasting
        self._replace(entries)
        for entry in entries:
            if entry.has_events and not entry.is_requested:
                self._read_events(entry)

    def _replace(self, entries: list[Entry]) -> None:
        before = self.entries
        new = len(entries) - len(before)
        if new >= 0 and [entry.key for entry in entries[new:]] == [entry.key for entry in before]:
            if new:
                self.beginInsertRows(QModelIndex(), 0, new - 1)
            self._set_entries(entries)
            if new:
                self.endInsertRows()
            is_changed = entries[new:] != before or any(entry.is_lasting for entry in entries)
            if entries and (is_changed or self._view.is_replay):
                self.dataChanged.emit(self.index(0, 0), self.index(len(entries) - 1, 0))
        else:
            self.beginResetModel()
            self._set_entries(entries)
            self.endResetModel()

    def _set_entries(self, entries: list[Entry]) -> None:
        self.entries = entries
        self._rows = {entry.serial: place for place, entry in enumerate(entries)}

    # Events of an incident

    def events_filter(self, entry: Entry) -> EventFilter:
        """Return the filter for the events of an incident."""
        until_ns = self._view.now_ns if entry.until_ns is None else entry.until_ns
        if entry.event is not None:
            until_ns = max(until_ns, entry.event.at_ns)
        return replace(INCIDENT_EVENTS, since_ns=entry.since_ns - LEAD_NS, until_ns=until_ns + 1)

    def open(self, index: Index, *, is_open: bool) -> None:
        """Remember whether a row is expanded, and read its events if it is."""
        entry = self.entry_at(index)
        if entry is not None and entry.is_open != is_open:
            entry.is_open = is_open
            if is_open:
                self._read_events(entry)

    def _read_events(self, entry: Entry) -> None:
        """Count the events of an incident, and read them if it is open: from memory, otherwise from the journal."""
        entry.is_requested = True
        event_filter = self.events_filter(entry)
        log, is_open, loaded = self._log, entry.is_open, partial(self._events_loaded, entry.serial)
        at_ns, _codes = log.columns(log.first, log.first + 1)
        is_in_memory = len(at_ns) > 0 and entry.since_ns - LEAD_NS >= at_ns[0] and not self._reads_all
        if is_in_memory or self._worker is None:
            numbers = log.select(event_filter, log.first)[:MAX_EVENTS]
            loaded((len(numbers), [row_of(number, log[number]) for number in numbers] if is_open else []))
        else:
            self._worker.ask(
                Priority.COUNTS, lambda reader: read_events(reader, event_filter, has_rows=is_open), loaded
            )

    def _events_loaded(self, serial: int, found: tuple[int, Sequence[JournalRow]]) -> None:
        place = self._rows.get(serial)
        if place is None:
            return
        entry, parent = self.entries[place], self.index(place, 0)
        has_changed, entry.count = entry.count != found[0], found[0]
        counts: dict[tuple[str, str], tuple[JournalRow, int]] = {}
        for row in found[1]:
            sentence = sentence_of(row, {})
            first, count = counts.get(sentence, (row, 0))
            counts[sentence] = first, count + 1
        events, before = list(counts.values()), len(entry.events)
        if len(events) > before:
            self.beginInsertRows(parent, before, len(events) - 1)
            entry.events = events
            self.endInsertRows()
        elif events:
            entry.events = events
        if has_changed:
            self.dataChanged.emit(parent, parent)

    # For the view

    def entry_at(self, index: Index) -> Entry | None:
        """Return the incident of a row, also for one of its events."""
        if not index.isValid():
            return None
        place = self._rows.get(index.internalId(), -1) if index.internalId() else index.row()
        return self.entries[place] if 0 <= place < len(self.entries) else None

    def number_at(self, index: Index) -> int | None:
        """Return the number of the event that a row stands for."""
        entry = self.entry_at(index)
        if entry is None or not index.internalId():
            return None if entry is None else entry.number
        return entry.events[index.row()][0].id if index.row() < len(entry.events) else None

    def painted(self, index: Index) -> PaintedRow | None:
        """Return what the delegate draws."""
        entry = self.entry_at(index)
        if entry is None:
            return None
        return self._painted_event(entry, index.row()) if index.internalId() else self._painted_entry(entry, index)

    def _painted_entry(self, entry: Entry, index: Index) -> PaintedRow:
        view, theme = self._view, self._view.theme
        is_later = view.is_replay and entry.since_ns > view.now_ns
        after = self.entries[index.row() + 1] if index.row() + 1 < len(self.entries) else None
        colour = lasting_colour(entry.symbol, theme) if entry.is_lasting else theme.text_tertiary
        return PaintedRow(
            row_time_text(entry.since_ns, view.now_ns, view.times),
            entry.symbol,
            colour,
            entry.strong,
            entry.quiet,
            entry_duration_text(entry, view.now_ns),
            event_count_text(entry),
            "" if not entry.count else "chevron_down" if entry.is_open else "chevron_right",
            is_faint=is_later,
            is_present=is_later and (after is None or after.since_ns <= view.now_ns),
        )

    def _painted_event(self, entry: Entry, row: int) -> PaintedRow | None:
        if row >= len(entry.events):
            return None
        event, count = entry.events[row]
        text = " ".join(filter(None, sentence_of(event, {}))) + (f" ×{count_text(count)}" if count > 1 else "")
        time = row_time_text(event.at_ns, self._view.now_ns, self._view.times, digits=1)
        after_ns = max(0, event.at_ns - entry.events[0][0].at_ns)
        is_later = self._view.is_replay and event.at_ns > self._view.now_ns
        return PaintedRow(
            time, "", QColor(), "", text, signed_text(duration_text, after_ns), is_inside=True, is_faint=is_later
        )

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the row as text."""
        if role not in (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.AccessibleTextRole, Qt.ItemDataRole.ToolTipRole):
            return None
        row = self.painted(index)
        if row is None:
            return None
        sentence = f"{row.strong} {row.quiet}".strip()
        if role == Qt.ItemDataRole.AccessibleTextRole:
            return ", ".join(part for part in (row.time, sentence, row.duration, row.events) if part)
        return sentence

    def index(self, row: int, column: int, parent: Index = QModelIndex()) -> QModelIndex:  # noqa: B008 - Qt's own signature
        """Return the index of an incident, or of one of its events."""
        if row < 0 or column != 0 or row >= self.rowCount(parent):
            return QModelIndex()
        return self.createIndex(row, column, self.entries[parent.row()].serial if parent.isValid() else 0)

    def parent(self, index: Index = QModelIndex()) -> Any:  # noqa: B008 - Qt's own signature
        """Return the incident that an event belongs to."""
        place = self._rows.get(index.internalId()) if index.isValid() and index.internalId() else None
        return QModelIndex() if place is None else self.createIndex(place, 0, 0)

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return how many rows there are below one."""
        if not parent.isValid():
            return len(self.entries)
        entry = None if parent.internalId() else self.entry_at(parent)
        return 0 if entry is None else len(entry.events)

    def columnCount(self, _parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return 1."""
        return 1

    def hasChildren(self, parent: Index = QModelIndex()) -> bool:  # noqa: B008 - Qt's own signature
        """Return whether a row can be opened, also before its events were read."""
        entry = self.entry_at(parent)
        return not parent.isValid() or (not parent.internalId() and entry is not None and entry.has_events)
