"""Fills the list of events: the newest from memory, older ones page by page from the journal.

The list is never complete if there are very many events. It grows at the end that the user scrolls to.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Final

import numpy as np
from PySide6.QtCore import QObject, QTimer, Signal

from helios_desktop.core.cluster.event_log import EventLog
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search, SearchPage
from helios_desktop.core.model.event import summary
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher, phrases
from helios_desktop.core.model.event_types import severity_of
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.event_rows import EventRowCache, JournalWorker, OpenFile, Priority, at_once
from helios_desktop.qt.timeline.event_model import TimelineModel

FIRST: Final = 200
"""Rows of the first page: a few screens."""
PAGE: Final = 2_000
AHEAD: Final = 20_000
"""Rows that are read before the user scrolls to them."""
HELD: Final = 200_000
"""Maximum number of rows. Beyond it, rows at the other end are removed, and read again when needed."""
TYPED_ROWS: Final = 2_000
"""Events in memory that one step searches by type, node, gateway and time."""
TEXT_ROWS: Final = 400
"""Events in memory that one step searches by text, which takes some microseconds each."""

AT_ONCE_S: Final = 0.014
"""Time limit for reading the first rows in the thread of the window: less than a frame."""
NEWEST: Final = 2**63 - 1


class Feed(QObject):
    """Fills `model`, for the thread of the window. Rows only change within `moving`. `close` it."""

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
        self._source = TimelineSource(self._fail)
        self._held_end: int | None = None
        self._low = self._high = 0  # all numbers between them were searched
        self._has_older = self._has_newer = False
        self._is_asking = self._is_asking_newer = False
        self._is_stopped = False
        self._is_given_up = False  # the pattern is invalid or too slow, which is reported once
        self._revision = 0
        self._turn = 0  # responses to earlier ones are ignored
        self._goal = AHEAD
        self.searched_ns: int | None = None
        """How far back the file was searched; None if not at all."""
        self._step = QTimer(self)
        self._step.setSingleShot(True)
        self._step.timeout.connect(self._go_on)

    # State

    @property
    def log(self) -> EventLog:
        """The events in memory."""
        return self._source.log

    @property
    def chosen(self) -> EventFilter:
        """The current filter."""
        return self._source.chosen

    @property
    def reads_all(self) -> bool:
        """Whether even the newest events are read from the file: in a replay."""
        return self._source.reads_all

    @property
    def searcher(self) -> JournalWorker | None:
        """Reads the file in another thread; None if there is no file."""
        return self._source.searcher

    @property
    def floor(self) -> int:
        """Events from this number on are read from memory."""
        return self._source.floor

    @property
    def held_end(self) -> int | None:
        """While paused, the number of the first event that is not shown."""
        return self._held_end

    @property
    def high(self) -> int:
        """All events below this number were searched."""
        return self._high

    @property
    def is_searching(self) -> bool:
        """Whether wanted rows were not searched yet."""
        return not self._is_stopped and ((self._has_older and self._wants_rows) or self._is_asking)

    @property
    def can_stop(self) -> bool:
        """Whether a search is running that can take long."""
        return self.is_searching and self._is_slow

    @property
    def is_stopped(self) -> bool:
        """Whether the user cancelled the search."""
        return self._is_stopped

    @property
    def has_no_older(self) -> bool:
        """Whether the first row is the oldest event of all."""
        return not self._has_older

    @property
    def is_at_newest(self) -> bool:
        """Whether the last row is the newest event."""
        return not self._has_newer

    @property
    def unseen(self) -> int:
        """The number of events that arrived and are not in the list yet."""
        waits = not (self.reads_all or self._has_newer or self._is_given_up)
        return max(0, self.log.end - self._high) if waits else 0

    def holds(self, number: int) -> bool:
        """Return whether this event was searched, so that it is in the list if it matches."""
        return self._low <= number < self._high

    @property
    def _is_slow(self) -> bool:
        # The types of events are indexed, but each text must be read.
        return bool(phrases(self.chosen.text)) or bool(self.chosen.pattern)

    @property
    def _wants_rows(self) -> bool:
        return len(self._model.rows.numbers) < self._goal

    # For the list

    def show(self, watched: ClusterSource | None, chosen: EventFilter, ahead: int = AHEAD) -> None:
        """Show the newest matching events, from memory immediately. Older ones follow until there are `ahead` rows."""
        self._ignore_answers()
        if self.searcher is not None:
            self.searcher.forget()
        source = self._source
        source.open(watched, chosen)
        self._revision = self.log.revision
        self._has_newer = self._is_stopped = self._is_given_up = False
        self._has_older = not source.is_empty
        self.searched_ns = None
        self._goal = ahead if self.searcher is not None else HELD
        end = NEWEST if self.reads_all else self.log.end if self._held_end is None else self._held_end
        self._low = self._high = end
        cache = EventRowCache(self.log, source.file, reads_all=self.reads_all)
        with self._moving():
            self._model.show(cache, np.empty(0, dtype=np.int64), np.empty(0, dtype=np.bool_))
            try:
                TextMatcher(chosen)
                if self.floor < end:
                    self._look_in_memory()
            except PatternError as error:
                self._fail(error)
                return
            if self._low <= self.floor and (page := source.first_page(self._low, FIRST)) is not None:
                self._take_older(page)
        self._go_on()
        self.changed.emit()

    def hold(self, end: int | None) -> None:
        """Show no events from number `end` on; None shows them with the next `catch_up`."""
        self._held_end = end

    def catch_up(self) -> None:
        """Add new events, and remove those that were dropped."""
        if self._source.is_empty or self.reads_all:
            return
        model, log = self._model, self.log
        with self._moving():
            if self.searcher is None:
                model.drop_before(log.first)
                self._low = max(self._low, log.first)
            if self._revision != log.revision:
                # A later message completed an event.
                self._revision = log.revision
                model.repaint()
            end = log.end if self._held_end is None else self._held_end
            if self._has_newer or end <= self._high:
                return
            if self._is_given_up:
                self._high = end
                return
            if self.searcher is not None and self._high < log.first:
                # Since then, more events arrived than memory keeps. Those between are in the file.
                self._has_newer = True
                return
            try:
                # Without a file, some may have been dropped already.
                page = self._source.in_memory(self._high, end)
            except PatternError as error:
                self._high = end
                self._fail(error)
                return
            self._high = end
            model.append(page.numbers, page.repeats)
            self._bound_oldest()

    def want_older(self) -> None:
        """Read older events, because the user scrolls to the top."""
        if self._has_older and not self._is_stopped:
            self._goal = max(self._goal, len(self._model.rows.numbers) + PAGE)
            self._go_on()

    def want_newer(self) -> None:
        """Read newer events, because the user scrolls to the end of the list."""
        is_wanted = self._has_newer and not self._is_asking_newer and not self._is_given_up
        if is_wanted and self.searcher is not None:
            self._is_asking_newer = True
            turn = self._turn
            self.searcher.ask(
                Priority.ROWS,
                self._source.newer(self._high, PAGE),
                lambda page: self._take_newer(page) if turn == self._turn else None,
            )

    def show_around(self, older: SearchPage, newer: SearchPage) -> None:
        """Replace the list with two adjacent pages of the file."""
        self._low, self._high = older.first, newer.end
        self._has_older, self._has_newer = not older.is_last, self.reads_all or not newer.is_last
        self._goal = 0
        with self._moving():
            self._model.show(self._model.cache, older.numbers, older.repeats)
            self._model.append(newer.numbers, newer.repeats)
        self.catch_up()
        self.changed.emit()

    def stop(self) -> None:
        """Cancel a search that takes long, and keep its results."""
        self._ignore_answers()
        self._is_stopped = True
        self.changed.emit()

    def close(self) -> None:
        """Close the file."""
        self._ignore_answers()
        self._source.close()

    # Searching

    def _go_on(self) -> None:
        """Search the next part if more rows are wanted: a step in memory, or a page of the file."""
        if self._source.is_empty or self._is_stopped or self._is_asking:
            return
        try:
            if self._has_older and self._wants_rows:
                self._look_further()
        except PatternError as error:
            self._fail(error)

    def _look_further(self) -> None:
        if self._low > self.floor:
            self._step.start()
            with self._moving():
                self._look_in_memory()
        elif self.searcher is None:
            self._has_older = False
            self.changed.emit()
        else:
            most = FIRST if len(self._model.rows.numbers) < FIRST else PAGE
            self._is_asking = True
            turn = self._turn
            question = self._source.older(self._low, most)
            self.searcher.ask(
                Priority.ROWS, question, lambda page: self._take_asked(page) if turn == self._turn else None
            )

    def _look_in_memory(self) -> None:
        since = max(self.floor, self._low - (TEXT_ROWS if self._is_slow else TYPED_ROWS))
        self._take_older(self._source.in_memory(since, self._low))

    # Results

    def _take_asked(self, page: SearchPage) -> None:
        self._is_asking = False
        if page.end == self._low:
            with self._moving():
                self._take_older(page)
        self._go_on()

    def _take_older(self, page: SearchPage) -> None:
        self._low, self.searched_ns = page.first, page.searched_ns
        if page.is_last:
            self._has_older = False
        model = self._model
        model.prepend(page.numbers, page.repeats)
        if len(model.rows.numbers) > HELD:
            self._high = int(model.rows.numbers[HELD])
            self._has_newer = True
            model.drop_from(self._high)
        self.changed.emit()

    def _take_newer(self, page: SearchPage) -> None:
        self._is_asking_newer = False
        if page.first != self._high:
            return  # the list was replaced in the meantime
        with self._moving():
            self._model.append(page.numbers, page.repeats)
            self._high = max(self._high, page.end)
            if page.is_last:
                # Newer events are in memory.
                self._has_newer = False
            self._bound_oldest()
        self.catch_up()
        self.changed.emit()

    def _bound_oldest(self) -> None:
        numbers = self._model.rows.numbers
        if len(numbers) > HELD:
            self._low = int(numbers[-HELD])
            self._has_older = True
            self._model.drop_before(self._low)

    # Errors

    def _fail(self, error: Exception) -> None:
        if isinstance(error, PatternError):
            self._is_given_up = True
            self._give_up(str(error))
        else:
            self._give_up(f"Cannot read older events: {error}. Showing only those in memory.")

    def _give_up(self, sentence: str) -> None:
        self._ignore_answers()
        self._has_older = False
        self.failed.emit(sentence)
        self.changed.emit()

    def _ignore_answers(self) -> None:
        """Ignore the page that is being read. Questions of others are still answered."""
        self._step.stop()
        self._turn += 1
        self._is_asking = self._is_asking_newer = False


class TimelineSource:
    """Finds the events of a cluster in memory and in its file. Call `open` first and `close` at the end.

    file:      for what can be read immediately; None if nothing is recorded
    searcher:  for what takes longer; None if nothing is recorded
    reads_all: even the newest events are read from the file, as in a replay
    """

    def __init__(self, failed: Callable[[Exception], None]) -> None:
        self.log = EventLog(1)
        self.file: OpenFile | None = None
        self.searcher: JournalWorker | None = None
        self.reads_all = False
        self.chosen = EventFilter()
        self._failed = failed
        self._watched: ClusterSource | None = None
        self._boundary = 0
        self._older = _OlderPages(self.chosen)

    @property
    def is_empty(self) -> bool:
        """Whether there is no cluster."""
        return self._watched is None

    @property
    def floor(self) -> int:
        """Events from this number on are read from memory, older ones from the file."""
        return NEWEST if self.reads_all else max(self._boundary, self.log.first)

    def open(self, watched: ClusterSource | None, chosen: EventFilter) -> None:
        """Search for other events, or in another cluster."""
        path = None if watched is None else watched.history
        if watched is not self._watched or path != (None if self.searcher is None else self.searcher.path):
            self.close()
            self._watched = watched
            if path is not None:
                self.searcher, self.file = JournalWorker(path, self._failed), OpenFile(path)
        self.chosen = chosen
        self.log = EventLog(1) if watched is None else watched.log
        self.reads_all = watched is not None and path is not None and watched.recording is None
        self._boundary = self._boundary_of(watched)
        self._older = _OlderPages(chosen)

    def close(self) -> None:
        """Close the file."""
        searcher, self.searcher = self.searcher, None
        if searcher is not None:
            searcher.close()
        file, self.file = self.file, None
        if file is not None:
            file.close()

    def in_memory(self, since: int, until: int) -> SearchPage:
        """Return the matching events in memory in this range of numbers. Raises `PatternError`."""
        return page_of_memory(self.log, self.chosen, since, until)

    def first_page(self, before: int, most: int) -> SearchPage | None:
        """Return the newest events of the file below a number, or None if that would take longer than a frame."""
        chosen = self.chosen
        if self.file is None or chosen.pattern:
            return None

        def first(reader: JournalReader) -> SearchPage | None:
            search = Search(reader, chosen)
            return search.older(before, most)

        return at_once(self.file, first, AT_ONCE_S)

    def older(self, before: int, most: int) -> Callable[[JournalReader], SearchPage]:
        """Return a function that reads the newest events below a number, for the searcher."""
        older = self._older
        return lambda reader: older.page(reader, before, most)

    def newer(self, first: int, most: int) -> Callable[[JournalReader], SearchPage]:
        """Return a function that reads the oldest events from a number on, for the searcher."""
        chosen = self.chosen
        return lambda reader: Search(reader, chosen).newer(first, most)

    def _boundary_of(self, watched: ClusterSource | None) -> int:
        if watched is None or watched.history is None or watched.recording is None or not phrases(self.chosen.text):
            return 0
        # Searching texts takes long, and the file can be searched in another thread.
        return min(watched.recording.last_event + 1, watched.log.end)


class _OlderPages:
    """Reads one page after the other with the same filter, in the thread of the searcher."""

    def __init__(self, chosen: EventFilter) -> None:
        self._chosen = chosen
        self._reader: JournalReader | None = None
        self._search: Search | None = None

    def page(self, reader: JournalReader, before: int, most: int) -> SearchPage:
        """Return the next page."""
        if self._search is None or reader is not self._reader:
            self._reader, self._search = reader, Search(reader, self._chosen)
        return self._search.older(before, most)


def page_of_memory(log: EventLog, chosen: EventFilter, since: int, until: int) -> SearchPage:
    """Return the matching events in memory with numbers in [since, until). Raises `PatternError`."""
    since = max(since, log.first)
    found = log.select(chosen, since, until)
    numbers = np.array(found, dtype=np.int64)
    at_ns, codes = log.columns(since, until)
    chosen_at, chosen_codes = at_ns[numbers - since], codes[numbers - since]
    severities = np.array([severity_of(facet.type) for facet in log.facets], dtype=np.int8)
    repeats = np.zeros(len(numbers), dtype=np.bool_)
    # Summaries are only compared if everything else is the same.
    for at in (np.flatnonzero(chosen_codes[1:] == chosen_codes[:-1]) + 1).tolist():
        repeats[at] = summary(log[found[at]]) == summary(log[found[at - 1]])
    return SearchPage(numbers, chosen_at, severities[chosen_codes], repeats, since, max(since, until), is_last=False)
