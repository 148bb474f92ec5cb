"""Fills the list of events: the newest from memory, older ones page by page from the journal.

The list is never complete if there are very many events. It grows at the end that the user scrolls to.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Final

import numpy as np
from PySide6.QtCore import QObject, QTimer, Signal

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search, SearchPage
from helios_desktop.core.model.event import summary
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher, phrases
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.event_rows import EventRowCache, JournalWorker, OpenFile, Priority, at_once
from helios_desktop.qt.timeline.event_model import TimelineModel

FIRST_PAGE_ROWS: Final = 200
"""Rows of the first page: a few screens."""
PAGE_ROWS: Final = 2_000
READ_AHEAD_ROWS: Final = 20_000
"""Rows that are read before the user scrolls to them."""
MAX_ROWS: Final = 200_000
"""Maximum number of rows. Beyond it, rows at the other end are removed, and read again when needed."""
_STEP_ROWS: Final = 2_000
"""Events in memory that one step searches by type, node, gateway and time."""
_TEXT_STEP_ROWS: Final = 400
"""Events in memory that one step searches by text, which takes some microseconds each."""

_FIRST_PAGE_TIMEOUT_S: Final = 0.014
"""Time limit for reading the first rows in the thread of the window: less than a frame."""
NEWEST: Final = 2**63 - 1

_Query = Callable[[JournalReader], SearchPage]


class EventFeed(QObject):
    """Fills `model` in the window's thread. Rows only change within the context `moving`. Call `close` at the end.

    log:        the events in memory
    worker:     reads the file in another thread; None if there is no file
    reads_all:  even the newest events are read from the file, as in a replay
    paused_end: while paused, the number of the first event that is not shown; `catch_up` applies a change
    high:       the search covers the events up to this number (exclusive)
    """

    changed = Signal()
    """Rows were added or removed, or a search made progress."""
    failed = Signal(str)
    """A sentence for the user: the pattern is invalid or too slow, or the journal cannot be read."""

    def __init__(
        self,
        model: TimelineModel,
        moving: Callable[[], AbstractContextManager[None]],
        parent: QObject,
    ) -> None:
        super().__init__(parent)
        self._model = model
        self._moving = moving
        self._source: ClusterSource | None = None
        self._file: OpenFile | None = None
        self._boundary = 0  # events below it are searched in the file, although they may be in memory
        self.log = EventLog(1)
        self.worker: JournalWorker | None = None
        self.event_filter = EventFilter()
        self.reads_all = False
        self.paused_end: int | None = None
        self._low = self.high = 0
        self._has_older = self._has_newer = False
        self._is_loading_older = self._is_loading_newer = False
        self._is_stopped = False
        self._has_bad_pattern = False  # the pattern is invalid or too slow, which is reported once
        self._revision = 0
        self._generation = 0  # results of requests from an earlier generation are ignored
        self._wanted_rows = READ_AHEAD_ROWS
        self.searched_ns: int | None = None
        """How far back the file was searched; None if not at all."""
        self._step_timer = QTimer(self, singleShot=True)
        self._step_timer.timeout.connect(self._continue_search)

    # State

    @property
    def floor(self) -> int:
        """Events from this number on are read from memory, older ones from the file."""
        return NEWEST if self.reads_all else max(self._boundary, self.log.first)

    @property
    def is_searching(self) -> bool:
        """Whether wanted rows were not searched yet."""
        return not self._is_stopped and ((self._has_older and self._wants_rows) or self._is_loading_older)

    @property
    def can_stop(self) -> bool:
        """Whether a search is running that can take long."""
        return self.is_searching and self._is_slow

    @property
    def is_at_oldest(self) -> bool:
        """Whether the first row is the oldest event of all."""
        return not self._has_older

    @property
    def is_at_newest(self) -> bool:
        """Whether the last row is the newest event."""
        return not self._has_newer

    @property
    def unseen(self) -> int:
        """The number of events that arrived and are not in the list yet."""
        can_add = not (self.reads_all or self._has_newer or self._has_bad_pattern)
        return max(0, self.log.end - self.high) if can_add else 0

    def covers(self, number: int) -> bool:
        """Return whether this event was searched, so that it is in the list if it matches."""
        return self._low <= number < self.high

    @property
    def _is_slow(self) -> bool:
        # The types of events are indexed, but each text must be read.
        return bool(phrases(self.event_filter.text)) or bool(self.event_filter.pattern)

    @property
    def _wants_rows(self) -> bool:
        return len(self._model.rows.numbers) < self._wanted_rows

    # For the list

    def show(self, source: ClusterSource | None, event_filter: EventFilter, ahead: int = READ_AHEAD_ROWS) -> None:
        """Show the newest matching events, from memory immediately. Older ones follow until there are `ahead` rows."""
        self._cancel_requests()
        if self.worker is not None:
            self.worker.forget()
        self._open(source, event_filter)
        self._revision = self.log.revision
        self._has_newer = self._is_stopped = self._has_bad_pattern = False
        self._has_older = source is not None
        self.searched_ns = None
        self._wanted_rows = ahead if self.worker is not None else MAX_ROWS
        end = NEWEST if self.reads_all else self.log.end if self.paused_end is None else self.paused_end
        self._low = self.high = end
        cache = EventRowCache(self.log, self._file, reads_all=self.reads_all)
        with self._moving():
            self._model.show(cache, np.empty(0, dtype=np.int64), np.empty(0, dtype=np.bool_))
            try:
                TextMatcher(event_filter)
                if self.floor < end:
                    self._search_memory()
            except PatternError as error:
                self._fail(error)
                return
            if self._low <= self.floor and self._file is not None and not event_filter.pattern:
                page = at_once(self._file, self._older_query(FIRST_PAGE_ROWS), _FIRST_PAGE_TIMEOUT_S)
                if page is not None:
                    self._prepend(page)
        self._continue_search()
        self.changed.emit()

    def catch_up(self) -> None:
        """Add new events, and remove those that were dropped."""
        if self._source is None or self.reads_all:
            return
        model, log = self._model, self.log
        with self._moving():
            if self.worker is None:
                model.drop_before(log.first)
                self._low = max(self._low, log.first)
            if self._revision != log.revision:
                # A later message completed an event.
                self._revision = log.revision
                model.repaint()
            end = log.end if self.paused_end is None else self.paused_end
            if self._has_newer or end <= self.high:
                return
            if self._has_bad_pattern:
                self.high = end
                return
            if self.worker is not None and self.high < log.first:
                # Since then, more events arrived than memory keeps. Those between are in the file.
                self._has_newer = True
                return
            try:
                # Without a file, some may have been dropped already.
                page = page_of_memory(self.log, self.event_filter, self.high, end)
            except PatternError as error:
                self.high = end
                self._fail(error)
                return
            self.high = end
            model.append(page.numbers, page.repeats)
            self._trim_oldest()

    def load_older(self) -> None:
        """Read older events, because the user scrolls to the top."""
        if self._has_older and not self._is_stopped:
            self._wanted_rows = max(self._wanted_rows, len(self._model.rows.numbers) + PAGE_ROWS)
            self._continue_search()

    def load_newer(self) -> None:
        """Read newer events, because the user scrolls to the end of the list."""
        is_wanted = self._has_newer and not self._is_loading_newer and not self._has_bad_pattern
        if is_wanted and self.worker is not None:
            self._is_loading_newer = True
            event_filter, first = self.event_filter, self.high
            self._request(
                self.worker, lambda reader: Search(reader, event_filter).newer(first, PAGE_ROWS), self._newer_loaded
            )

    def show_around(self, older: SearchPage, newer: SearchPage) -> None:
        """Replace the list with two adjacent pages of the file."""
        self._low, self.high = older.first, newer.end
        self._has_older, self._has_newer = not older.is_last, self.reads_all or not newer.is_last
        self._wanted_rows = 0
        with self._moving():
            self._model.show(self._model.cache, older.numbers, older.repeats)
            self._model.append(newer.numbers, newer.repeats)
        self.catch_up()
        self.changed.emit()

    def stop(self) -> None:
        """Cancel a search that takes long, and keep its results."""
        self._cancel_requests()
        self._is_stopped = True
        self.changed.emit()

    def close(self) -> None:
        """Close the file."""
        self._cancel_requests()
        if self.worker is not None:
            self.worker.close()
        if self._file is not None:
            self._file.close()
        self.worker = self._file = None

    def _open(self, source: ClusterSource | None, event_filter: EventFilter) -> None:
        path = None if source is None else source.history
        if source is not self._source or path != (None if self.worker is None else self.worker.path):
            self.close()
            if path is not None:
                self.worker, self._file = JournalWorker(path, self._fail), OpenFile(path)
        self._source, self.event_filter = source, event_filter
        self.log = EventLog(1) if source is None else source.log
        recording = None if source is None or path is None else source.recording
        self.reads_all = path is not None and recording is None
        # Searching for text takes long, and the file can be searched in another thread.
        self._boundary = min(recording.last_event + 1, self.log.end) if recording and phrases(event_filter.text) else 0

    # Searching

    def _continue_search(self) -> None:
        """Search the next part if more rows are wanted: a step in memory, or a page of the file."""
        if self._source is None or self._is_stopped or self._is_loading_older:
            return
        try:
            if self._has_older and self._wants_rows:
                self._search_older()
        except PatternError as error:
            self._fail(error)

    def _search_older(self) -> None:
        if self._low > self.floor:
            self._step_timer.start()
            with self._moving():
                self._search_memory()
        elif self.worker is None:
            self._has_older = False
            self.changed.emit()
        else:
            limit = FIRST_PAGE_ROWS if len(self._model.rows.numbers) < FIRST_PAGE_ROWS else PAGE_ROWS
            self._is_loading_older = True
            self._request(self.worker, self._older_query(limit), self._older_loaded)

    def _older_query(self, limit: int) -> _Query:
        event_filter, before = self.event_filter, self._low
        return lambda reader: Search(reader, event_filter).older(before, limit)

    def _request(self, worker: JournalWorker, query: _Query, add: Callable[[SearchPage], None]) -> None:
        generation = self._generation
        worker.ask(Priority.ROWS, query, lambda page: add(page) if generation == self._generation else None)

    def _search_memory(self) -> None:
        since = max(self.floor, self._low - (_TEXT_STEP_ROWS if self._is_slow else _STEP_ROWS))
        self._prepend(page_of_memory(self.log, self.event_filter, since, self._low))

    # Results

    def _older_loaded(self, page: SearchPage) -> None:
        self._is_loading_older = False
        if page.end == self._low:
            with self._moving():
                self._prepend(page)
        self._continue_search()

    def _prepend(self, page: SearchPage) -> None:
        self._low, self.searched_ns = page.first, page.searched_ns
        if page.is_last:
            self._has_older = False
        model = self._model
        model.prepend(page.numbers, page.repeats)
        if len(model.rows.numbers) > MAX_ROWS:
            self.high = int(model.rows.numbers[MAX_ROWS])
            self._has_newer = True
            model.drop_from(self.high)
        self.changed.emit()

    def _newer_loaded(self, page: SearchPage) -> None:
        self._is_loading_newer = False
        if page.first != self.high:
            return  # the list was replaced in the meantime
        with self._moving():
            self._model.append(page.numbers, page.repeats)
            self.high = max(self.high, page.end)
            if page.is_last:
                # Newer events are in memory.
                self._has_newer = False
            self._trim_oldest()
        self.catch_up()
        self.changed.emit()

    def _trim_oldest(self) -> None:
        numbers = self._model.rows.numbers
        if len(numbers) > MAX_ROWS:
            self._low = int(numbers[-MAX_ROWS])
            self._has_older = True
            self._model.drop_before(self._low)

    # Errors

    def _fail(self, error: Exception) -> None:
        self._cancel_requests()
        self._has_older = False
        if isinstance(error, PatternError):
            self._has_bad_pattern = True
            self.failed.emit(str(error))
        else:
            self.failed.emit(f"Cannot read older events: {error}. Showing only those in memory.")
        self.changed.emit()

    def _cancel_requests(self) -> None:
        """Ignore the page that is being read. Other queries of the worker continue."""
        self._step_timer.stop()
        self._generation += 1
        self._is_loading_older = self._is_loading_newer = False


def page_of_memory(log: EventLog, event_filter: EventFilter, since: int, until: int) -> SearchPage:
    """Return the matching events in memory with numbers in [since, until). Raises `PatternError`."""
    since = max(since, log.first)
    found = log.select(event_filter, since, until)
    numbers = np.array(found, dtype=np.int64)
    _at_ns, codes = log.columns(since, until)
    codes = codes[numbers - since]
    repeats = np.zeros(len(numbers), dtype=np.bool_)
    # Summaries are only compared if everything else is the same.
    for at in (np.flatnonzero(codes[1:] == codes[:-1]) + 1).tolist():
        repeats[at] = summary(log[found[at]]) == summary(log[found[at - 1]])
    return SearchPage(numbers, repeats, since, max(since, until), is_last=False)
