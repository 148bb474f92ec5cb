"""Filters changes by their numbers. Each is read and worded once, not again for each letter that is typed."""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from PySide6.QtCore import QDeadlineTimer, QObject, QTimer, Signal

from helios_desktop.core.cluster.history.event_log import EventLog, Facet
from helios_desktop.core.export.timeline_row import row_of_event
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, PatternError, TextMatcher, spaced_tokens

_MAX_CACHED: Final = 50_000
_MAX_RESULTS: Final = 500_000
"""More than a `ChangeIndex` keeps, so that every search ends."""
READ_AT_ONCE: Final = 50
"""The window waits for this many new changes. The others are read in slices, between its events."""
_SLICE_MS: Final = 10


class _Searchable(NamedTuple):
    facet: Facet
    text: str
    tokens: str


class ChangeSearch(QObject):
    """`read` returns the event with a number; None if it was deleted."""

    finished = Signal()
    """`matches` now knows the changes that it had put off."""
    failed = Signal(object)
    """The `PatternError` that ended the search."""

    def __init__(self, read: Callable[[int], Event | None], parent: QObject | None = None) -> None:
        super().__init__(parent)
        self._read = read
        self._filter = EventFilter()
        self._matcher = TextMatcher(self._filter)
        self._titles: Mapping[str, str] = {}
        self._revision = 0
        self._known: dict[int, _Searchable | None] = {}
        self._results: dict[int, bool] = {}
        self._reads_left = 0
        self._put_off: list[int] = []
        self._timer = QTimer(self, singleShot=True, interval=1)
        self._timer.timeout.connect(self._search_slice)

    @property
    def is_searching(self) -> bool:
        """Whether `matches` has put off changes."""
        return bool(self._put_off)

    def clear(self) -> None:
        """Stop, and forget all changes."""
        self._known, self._results, self._put_off = {}, {}, []
        self._timer.stop()

    def prepare(self, chosen: EventFilter, titles: Mapping[str, str], log: EventLog) -> None:
        """Begin a round of `matches`, and forget the texts that have changed. Raises `PatternError`."""
        is_full = len(self._results) > _MAX_RESULTS or (chosen != self._filter and len(self._known) >= _MAX_CACHED)
        if is_full or titles != self._titles:
            self.clear()
        if chosen != self._filter:
            self._matcher, self._results = TextMatcher(chosen), {}
        if log.revision != self._revision:
            for number in self._known.keys() | self._results.keys():
                if (event := log.get(number)) is not None and event.completes is not None:
                    self._known.pop(number, None)
                    self._results.pop(number, None)
        self._filter, self._titles, self._revision = chosen, titles, log.revision
        self._reads_left, self._put_off = READ_AT_ONCE, []
        self._timer.stop()

    def matches(self, number: int) -> bool:
        """Return whether a change matches, whatever its time; False if that is put off. Raises `PatternError`."""
        if number in self._results:
            return self._results[number]
        if number in self._known or self._reads_left > 0:
            return self._search(number)
        if not self._put_off:
            self._timer.start()
        self._put_off.append(number)
        return False

    def _search_slice(self) -> None:
        deadline = QDeadlineTimer(_SLICE_MS)
        try:
            while self._put_off and not deadline.hasExpired():
                self._search(self._put_off.pop())
        except PatternError as error:
            self._put_off = []
            self.failed.emit(error)
        if self._put_off:
            self._timer.start()
        else:
            self.finished.emit()

    def _search(self, number: int) -> bool:
        change = self._known.get(number)
        if number not in self._known:
            change = self._searchable(number)
            self._reads_left -= 1
            if len(self._known) < _MAX_CACHED:
                self._known[number] = change
        self._results[number] = (
            change is not None
            and self._filter.matches_type(change.facet.type)
            and self._filter.matches_names(change.facet.node, change.facet.observer)
            and self._matcher.matches_tokens(change.text, change.tokens)
        )
        return self._results[number]

    def _searchable(self, number: int) -> _Searchable | None:
        event = self._read(number)
        if event is None:
            return None
        text = row_of_event(event, self._titles).searched_text
        return _Searchable(Facet(event.type, event.node, event.observer), text, spaced_tokens(text))
