"""All three views of the timeline as a tree model, newest first. Below a row are its events, or its repeats."""

import itertools
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from msgspec.structs import replace
from PySide6.QtCore import QAbstractItemModel, QModelIndex, QObject, Qt, Signal
from PySide6.QtGui import QColor

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.incidents.story import incident_story
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.timeline_row import TimelineRow, row_of_event
from helios_desktop.core.model.change_text import ChangeLine, change_line, incident_lines, subject_of
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_budget import KeptEvents
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher
from helios_desktop.core.model.event_types import BEGIN_TYPES, Severity
from helios_desktop.core.model.formatting import row_time_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.event_rows import FAILURES, JournalWorker, OpenFile, Priority
from helios_desktop.qt.timeline.change_search import ChangeSearch
from helios_desktop.qt.timeline.changes import CHANGE_TYPES, ChangeIndex, ChangeKind
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.incidents import (
    ELECTION_TYPES,
    LEAD_NS,
    LISTED,
    MAX_LINES,
    ROUTINE_TYPES,
    ChangeRows,
    Entry,
    JournalHistory,
    entry_duration_text,
    explains_gap,
    gap_entries,
    incident_entries,
    line_count_text,
    outage_lines,
    read_history,
    start_entry,
    subscription_entries,
)
from helios_desktop.qt.timeline.messages import Messages
from helios_desktop.qt.timeline.row_delegate import PaintedRow
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.wording.connection_text import observer_title
from helios_desktop.qt.wording.event_text import lasting_colour

_Key = tuple[str, object]


class IncidentModel(QAbstractItemModel):
    """Rows from memory are there immediately, older ones when the journal was read. `close` it.

    Rows move when the layout changes, so the view keeps its selection and what is expanded.
    """

    failed = Signal(str)
    """A sentence for the user: the pattern is too slow, or the journal cannot be read."""

    def __init__(self, view: ViewContext, parent: QObject | None = None) -> None:
        super().__init__(parent)
        self._view = view
        self._source: ClusterSource | None = None
        self._worker: JournalWorker | None = None
        self._file: OpenFile | None = None
        self._log = EventLog(1)
        self._older = KeptEvents()
        self._past = JournalHistory()
        self._is_waiting = False  # the rows are those of the same journal, until it was read again
        self._seen = (0, -1, 0)  # end and revision of the log, and the second, at the last refresh
        self._seen_spans: object = None
        self._listed: list[tuple[int, Event]] = []
        self._changes = ChangeIndex()
        self._periods: list[Entry] = []  # incidents and gaps
        self._others: list[Entry] = []  # subscriptions and the start
        self._change_rows = ChangeRows(())
        self._serials: dict[_Key, int] = {}  # the index of a line has that of its row as id
        self._next_serial = itertools.count(1)
        self._rows: dict[int, int] = {}  # by serial
        self._filter = EventFilter()
        self._matcher = TextMatcher(self._filter)
        self.change_search = ChangeSearch(self.read, self)
        self.change_search.finished.connect(self._show_entries)
        self.change_search.failed.connect(self._fail)
        self._has_bad_pattern = False
        self._tab = Tab.TIMELINE
        self.messages = Messages(None, self._show_entries, self._fail)
        self.found_inside: list[_Key] = []
        """The rows with lines that match the filter."""
        self.entries: list[Entry] = []
        self.total = 0
        """How many incidents there are, without other rows."""

    def show_source(self, source: ClusterSource | None) -> None:
        """Show the rows of another cluster, or of a replay of the same one."""
        live = self._view.live
        if live is not None and live.recording is not None:
            source = live  # what happens while its past is shown belongs in the list, too
        path = None if source is None else source.history
        self._is_waiting = self._file is not None and self._file.path == path and bool(self.entries)
        self.close()
        self._source, self._past, self._listed, self._changes = source, JournalHistory(), [], ChangeIndex()
        self._log = EventLog(1) if source is None else source.log
        self._seen = (self._log.first, -1, 0)
        if not self._is_waiting:
            self.beginResetModel()
            self.entries, self._periods, self._others, self._serials, self._rows = [], [], [], {}, {}
            self.total = 0
            self.endResetModel()
        self.messages = Messages(path, self._show_entries, self._fail)
        if path is not None:
            self._worker = JournalWorker(path, self._past_failed)
            self._file = OpenFile(path)
            before = 2**63 - 1 if self._reads_all else self._log.first
            self._worker.ask(Priority.ROWS, lambda reader: read_history(reader, before), self._past_loaded)
        self.refresh()

    def show_filter(self, event_filter: EventFilter, tab: Tab) -> None:
        """Show the rows of this view that match. Raises `PatternError` if the pattern is invalid."""
        if (event_filter, tab) != (self._filter, self._tab):
            self._matcher = TextMatcher(event_filter)
            self._has_bad_pattern &= event_filter.pattern == self._filter.pattern
            self._filter, self._tab = event_filter, tab
            self._show_entries()

    def _fail(self, error: Exception) -> None:
        self._has_bad_pattern = isinstance(error, PatternError)
        unreadable = f"Cannot read older events: {error}. Showing only those in memory."
        self.failed.emit(str(error) if self._has_bad_pattern else unreadable)

    def _past_failed(self, error: Exception) -> None:
        self._past_loaded(JournalHistory())
        self._fail(error)

    def known(self) -> list[Incident]:
        """Return the incidents, also those that the filter hides."""
        return [entry.incident for entry in self._periods if entry.incident is not None]

    @property
    def is_searching(self) -> bool:
        """Whether more matches may follow."""
        return (self.messages if self._tab is Tab.ALL else self.change_search).is_searching

    @property
    def is_limited(self) -> bool:
        """Whether older events could match the filter, but are neither listed nor counted."""
        if self._tab is Tab.ALL:
            return self.messages.is_full
        if self._past.may_lack(self._filter):
            return True
        # Routine changes are the most frequent ones, but are never inside an incident.
        hidden = self._filter.hidden_types | (ROUTINE_TYPES if self._tab is Tab.INCIDENTS else frozenset())
        return self._filter != EventFilter() and self._changes.may_lack(replace(self._filter, hidden_types=hidden))

    def count_unseen(self) -> int:
        """Return how many incidents and changes have arrived since the last `refresh`."""
        types = {Tab.TIMELINE: CHANGE_TYPES | BEGIN_TYPES, Tab.INCIDENTS: BEGIN_TYPES}.get(self._tab)
        return len(self._log.select(EventFilter(types=types), max(self._seen[0], self._log.first)))

    def close(self) -> None:
        """Close the journal."""
        for opened in (self._worker, self._file, self.messages):
            if opened is not None:
                opened.close()
        self._worker = self._file = None
        self._older = KeptEvents()
        self.change_search.clear()

    def refresh(self) -> None:
        """Add what happened, and update what lasts."""
        source, log, state = self._source, self._log, self._view.state
        if source is None or self._is_waiting:
            return
        # Beside a past incident, a row that lasts follows the live cluster.
        follows_live = self._view.is_past_incident and any(entry.is_lasting for entry in self._periods)
        now_ns = self._today_ns if follows_live else self._view.now_ns
        (end, revision, second), seen = self._seen, (log.end, log.revision, now_ns // NS)
        is_behind = source.log is not log or (end < log.first and self._worker is not None)
        if (is_behind and not self._reads_all) or (self._file is not None and source.history != self._file.path):
            self.show_source(source)  # the log was replaced, or events were dropped before they were read here
            return
        spans = (state.blind_spans, bool(state.members), log.end > log.start, self._view.is_past_incident)
        is_stale = revision < 0 or spans != self._seen_spans
        has_changes = False
        if not self._reads_all and seen[:2] != (end, revision):
            first = end if seen[1] == revision else log.first
            found = [(number, log[number]) for number in log.select(LISTED, first)]
            self._listed = [*(item for item in self._listed if item[0] < first), *found]
            is_stale = is_stale or bool(found)
            has_changes = self._changes.add_from_log(log, end) or seen[1] != revision or self._tab is Tab.ALL
        self._seen, self._seen_spans = seen, spans
        if seen[2] != second and (self._view.is_replay or any(entry.until_ns is None for entry in self._periods)):
            is_stale = True
        # The oldest row names the first leader, which is reported within some seconds.
        is_starting = any(0 <= self._view.now_ns - entry.since_ns < 2 * LEAD_NS for entry in self._others[-1:])
        if is_stale or (has_changes and is_starting):
            self._find_periods()
        if is_stale or has_changes:
            self._show_entries()

    @property
    def _reads_all(self) -> bool:
        """Whether even the newest events are in the file: in an opened recording."""
        return self._source is not None and self._source.history is not None and self._source.recording is None

    def _past_loaded(self, past: JournalHistory) -> None:
        for kind, added in self._changes.kinds.items():
            past.changes.add(kind, added)
        self._past, self._changes, self._is_waiting = past, past.changes, False
        self._seen = (self._seen[0], -1, 0)
        self.refresh()

    def read(self, number: int) -> Event | None:
        """Return an event from memory or from the journal; None if it was deleted."""
        event = (None if self._reads_all else self._log.get(number)) or self._older.get(number)
        if event is None and self._file is not None:
            with suppress(*FAILURES):
                if (event := self._file.reader().event(number)) is not None:
                    self._older.put(number, event)
        return event

    @property
    def _titles(self) -> dict[str, str]:
        return {name: observer_title(observer) for name, observer in self._view.state.observers.items()}

    # Rows

    def _find_periods(self) -> None:
        listed, view = [*self._past.events, *self._listed], self._view
        state, now_ns = view.state, view.now_ns
        if view.is_past_incident:
            # No time is shown, so only what the live cluster still has is said to last.
            state, now_ns = ClusterState() if view.live is None else view.live.state, self._today_ns
        known = {entry.key: entry for entry in self._periods}
        incidents = list(incident_entries(listed, self._past.final_rows, state, known, now_ns))
        spans = ((span.since_ns, span.until_ns) for span in view.state.blind_spans)
        blind = [span for span in spans if not any(explains_gap(entry, *span) for entry in incidents)]
        self.total = len(incidents)
        self._periods = [*incidents, *gap_entries(listed, self._past, blind)]
        self._others = [*subscription_entries(listed), *self._start()]
        self._change_rows = ChangeRows([*self._periods, *self._others])

    def _start(self) -> list[Entry]:
        source, log = self._source, self._log
        times_ns = [self._past.started_ns, *log.columns(log.start, log.start + 1)[0].tolist()]
        known_ns = [at_ns for at_ns in times_ns if at_ns is not None]
        if source is None or not known_ns:
            return []
        if source.config.environment == "DEMO":
            sentence = "Demo started."
        elif begin := self._view.wording.begin:
            sentence = begin
        elif source.history is not None:
            sentence = "Recording started."
        else:
            sentence = "Connected." if self._view.state.members else "Monitoring started."
        return [start_entry(min(known_ns), sentence, self._changes, self.read)]

    def _find_entries(self) -> list[Entry]:
        """Return the rows of the view that match, newest first. Raises `PatternError`."""
        chosen = self._filter
        self.change_search.prepare(chosen, self._titles, self._log)
        if self._tab is Tab.ALL:
            self.messages.update(None if self._reads_all else self._log, self._seen[0], chosen, self._titles)
            return self.messages.entries
        for entry in self._periods:
            entry.lines = None
        is_search = replace(chosen, since_ns=None, until_ns=None) != EventFilter()
        entries = self._periods + (self._others if self._tab is Tab.TIMELINE else [])
        entries = [entry for entry in entries if entry.overlaps(chosen) and (not is_search or self._search(entry))]
        if self._tab is Tab.TIMELINE:
            is_match = self.change_search.matches if is_search else None
            entries += self._change_rows.entries(self._changes, chosen, self.read, self._titles, is_match)
        return sorted(
            entries, key=lambda entry: (entry.key[0] != "start", entry.since_ns, entry.number or 0), reverse=True
        )

    def _search(self, entry: Entry) -> bool:
        """Return whether a row or one of its events matches. If only events do, the other lines are removed."""
        chosen, matcher = self._filter, self._matcher
        # A row without an event, such as a gap, concerns every node.
        own = chosen if entry.event else replace(chosen, nodes=None, observers=None)
        is_match = entry.as_row(self._until_ns).matches(own, matcher)
        if entry.key[0] == "start" or (is_match and matcher.is_empty):
            return is_match
        lines = [line for line in self._lines(entry) if self._line_row(entry, line).matches(chosen, matcher)]
        if not is_match:
            # Events that add nothing to the others have no line, unless they are searched for.
            numbers = filter(self.change_search.matches, self._changes.within(entry.span_of))
            entry.lines = lines = lines or self._plain_lines(list(itertools.islice(numbers, MAX_LINES)))
        if lines:
            self.found_inside.append(entry.key)
        return is_match or bool(lines)

    def _show_entries(self) -> None:
        if self._is_waiting:
            return
        self.layoutAboutToBeChanged.emit()
        indexes = self.persistentIndexList()
        places = [(self.entry_at(index), self._line_at(index)) for index in indexes]
        self.found_inside = []
        try:
            entries = [] if self._has_bad_pattern else self._find_entries()
        except PatternError as error:
            entries = []
            self._fail(error)
        self.entries = list({entry.key: entry for entry in entries}.values())
        self._serials = {entry.key: self._serials.get(entry.key) or next(self._next_serial) for entry in self.entries}
        self._rows = {serial: row for row, serial in enumerate(self._serials.values())}
        moved = [self.index_of(entry.key if entry else None, line and line.number) for entry, line in places]
        self.changePersistentIndexList(indexes, moved)
        self.layoutChanged.emit()

    def index_of(self, key: _Key | None, number: int | None = None) -> QModelIndex:
        """Return the row with this key, or its line with this event; an invalid index if that is not shown."""
        row = None if key is None else self._rows.get(self._serials.get(key, 0))
        if row is None or number is None:
            return self.index(-1 if row is None else row, 0)
        numbers = [line.number for line in self._lines(self.entries[row])]
        return self.index(numbers.index(number), 0, self.index(row, 0)) if number in numbers else QModelIndex()

    def entry_of(self, number: int) -> Entry | None:
        """Return the row that stands for an event, or to which it belongs."""
        found = next((entry for entry in self.entries if number == entry.number or number in entry.repeats), None)
        event = self.read(number) if found is None else None
        if event is None:
            return found
        if isinstance(event.body, Incident):
            return self.entry_at(self.index_of(("incident", event.body.key)))
        kind = ChangeKind(event.type, event.node)
        spans = ((entry, entry.span_of(kind)) for entry in self.entries if event.type in CHANGE_TYPES)
        return next((entry for entry, span in spans if span and span[0] <= event.at_ns <= span[1]), None)

    # Lines below a row

    def _events(self, numbers: Sequence[int]) -> list[tuple[int, Event]]:
        return [(number, event) for number in numbers[:MAX_LINES] if (event := self.read(number)) is not None]

    def _plain_lines(self, numbers: Sequence[int]) -> list[ChangeLine]:
        titles = self._titles
        return [change_line(number, event, subject_of(event, titles)) for number, event in self._events(numbers)]

    def _lines(self, entry: Entry) -> Sequence[ChangeLine]:
        if entry.lines is None and entry.repeats:
            entry.lines = self._plain_lines(entry.repeats)
        if entry.lines is None:
            numbers = self._changes.within(entry.span_of)
            events = self._events(numbers)
            entry.lines = incident_lines(events, self._titles, entry.incident)
            if entry.incident is not None and all(event.type in ELECTION_TYPES for _number, event in events):
                # Trouble that is measured, such as a slow disk, has no events of its own.
                entry.lines = max(self._mark_lines(entry.incident), entry.lines, key=len)
            if entry.incident is not None:
                entry.lines = sorted([*entry.lines, *outage_lines(entry.incident)], key=lambda line: line.at_ns)
            entry.is_cut = len(numbers) > MAX_LINES
        return entry.lines

    def _mark_lines(self, incident: Incident) -> list[ChangeLine]:
        marks = incident_story(incident, self._view.state, self._view.times).marks
        lines = [ChangeLine(-1 - at, mark.at_ns, f"{mark.what} {mark.more}".strip()) for at, mark in enumerate(marks)]
        return lines if len(lines) > 1 else []  # a single one only repeats the row

    def _line_at(self, index: Index) -> ChangeLine | None:
        entry = self.entry_at(index) if index.internalId() else None
        lines = () if entry is None else self._lines(entry)
        return lines[index.row()] if 0 <= index.row() < len(lines) else None

    def _line_row(self, entry: Entry, line: ChangeLine) -> TimelineRow:
        event = self.read(line.number) if line.number >= 0 else None
        step = TimelineRow(0, entry.severity, tuple(sorted(entry.nodes)), "incident_step", "")
        row = step if event is None else row_of_event(event, {})
        return row._replace(at_ns=line.at_ns, text=line.counted_text, is_inside=True)

    # For the view

    def row_at(self, index: Index) -> TimelineRow | None:
        """Return what a row or a line says; None for an invalid index."""
        entry, line = self.entry_at(index), self._line_at(index)
        if entry is None:
            return None
        return entry.as_row(self._until_ns) if line is None else self._line_row(entry, line)

    @property
    def _until_ns(self) -> int:
        """The time until which a row that lasts is measured."""
        return self._today_ns if self._view.is_past_incident else self._view.now_ns

    def entry_at(self, index: Index) -> Entry | None:
        """Return the row of an index, also for one of its lines."""
        if not index.isValid():
            return None
        place = self._rows.get(index.internalId(), -1) if index.internalId() else index.row()
        return self.entries[place] if 0 <= place < len(self.entries) else None

    def incident_at(self, index: Index) -> Incident | None:
        """Return the incident of a row; None for another row, or for a line."""
        entry = None if index.internalId() else self.entry_at(index)
        return None if entry is None else entry.incident

    def number_at(self, index: Index) -> int | None:
        """Return the number of the event that a row or a line stands for."""
        line, entry = self._line_at(index), self.entry_at(index)
        if line is not None and line.number >= 0:
            return line.number
        return None if entry is None else entry.number

    def painted(self, index: Index) -> PaintedRow | None:
        """Return what the delegate draws, with short names."""
        row = self._row(index)
        shorten = self._view.names.shorten
        return row and row._replace(strong=shorten(row.strong), quiet=shorten(row.quiet))

    def _row(self, index: Index) -> PaintedRow | None:
        view, entry = self._view, self.entry_at(index)
        if entry is None or index.internalId():
            line = self._line_at(index)
            return line and self._painted_line(line)
        is_later = view.has_position and entry.since_ns > view.now_ns
        after = self.entries[index.row() + 1] if index.row() + 1 < len(self.entries) else None
        is_shown = view.incident is not None and entry.key == ("incident", view.incident.key)
        if not entry.earlier:
            self._lines(entry)
        is_routine = self._tab is Tab.ALL and entry.severity is Severity.INFO
        count = line_count_text(entry)
        digits = int(self._tab is Tab.ALL and not (entry.event and entry.event.follows_gap))
        return PaintedRow(
            row_time_text(entry.since_ns, self._today_ns, view.times, digits=digits),
            entry.symbol,
            lasting_colour(entry.symbol, view.theme) if entry.is_lasting or is_shown else view.theme.text_tertiary,
            "" if is_routine else entry.strong,
            f"{entry.strong} {entry.quiet}" if is_routine else entry.quiet,
            entry_duration_text(entry, self._until_ns),
            count,
            is_bold=entry.incident is not None,
            is_faint=is_later,
            is_present=is_later and (after is None or after.since_ns <= view.now_ns),
        )

    @property
    def _today_ns(self) -> int:
        """The time on whose day rows need no date: the present, also while the past of a live cluster is shown."""
        view = self._view
        return view.live.now_ns() if view.is_replay and view.live is not None else view.now_ns

    def _painted_line(self, line: ChangeLine) -> PaintedRow:
        view = self._view
        time = row_time_text(line.at_ns, self._today_ns, view.times, digits=int(line.is_exact))
        is_later = view.has_position and line.at_ns > view.now_ns
        return PaintedRow(time, "", QColor(), "", line.counted_text, is_inside=True, is_faint=is_later)

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return the row as text, with full names."""
        if role not in (Qt.ItemDataRole.DisplayRole, Qt.ItemDataRole.AccessibleTextRole, Qt.ItemDataRole.ToolTipRole):
            return None
        row = self._row(index)
        if row is None:
            return None
        sentence = f"{row.strong} {row.quiet}".strip()
        if role == Qt.ItemDataRole.AccessibleTextRole:
            return ", ".join(part for part in (row.time, sentence, row.duration, row.events) if part)
        return plain_tip(sentence) if role == Qt.ItemDataRole.ToolTipRole else sentence

    def index(self, row: int, column: int, parent: Index = QModelIndex()) -> QModelIndex:  # noqa: B008 - Qt's own signature
        """Return the index of an incident, or of one of its events."""
        if row < 0 or column != 0 or row >= self.rowCount(parent):
            return QModelIndex()
        return self.createIndex(row, column, self._serials[self.entries[parent.row()].key] if parent.isValid() else 0)

    def parent(self, index: Index = QModelIndex()) -> Any:  # noqa: B008 - Qt's own signature
        """Return the incident that an event belongs to."""
        place = self._rows.get(index.internalId()) if index.isValid() and index.internalId() else None
        return QModelIndex() if place is None else self.createIndex(place, 0, 0)

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return how many rows there are below `parent`."""
        if not parent.isValid():
            return len(self.entries)
        entry = None if parent.internalId() else self.entry_at(parent)
        return 0 if entry is None else len(self._lines(entry))

    def columnCount(self, _parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return 1."""
        return 1

    def hasChildren(self, parent: Index = QModelIndex()) -> bool:  # noqa: B008 - Qt's own signature
        """Return whether a row can be opened, also before its events were read."""
        entry = self.entry_at(parent)
        is_row = not parent.internalId()
        return not parent.isValid() or (
            is_row and entry is not None and bool(entry.incident or entry.span_ns or entry.earlier)
        )
