"""The rows of *All messages*: the newest matches in a time range, from one query."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing
from itertools import chain
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.export.timeline_row import event_words
from helios_desktop.core.journal.reader import LAST
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_budget import MAX_BYTES, event_bytes
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher
from helios_desktop.qt.event_rows import JournalWorker, Priority
from helios_desktop.qt.timeline.incidents import Entry, event_entry

MAX_MESSAGES: Final = 500
_MAX_SEARCHED_AT_ONCE: Final = 3_000
"""The window waits while memory is searched, so older events are left to the journal's thread."""


class Messages:
    """`entries` are newest first. `loaded` or `failed` is called when the journal at `path` answers. `close` it."""

    def __init__(self, path: Path | None, loaded: Callable[[], None], failed: Callable[[Exception], None]) -> None:
        self._worker = None if path is None else JournalWorker(path, self._fail)
        self._loaded, self._failed = loaded, failed
        self._query: object = None
        self._since_ns = self._end = 0
        self.entries: list[Entry] = []
        self.is_searching = False

    @property
    def is_full(self) -> bool:
        """Whether there is no room for older matches."""
        return len(self.entries) >= MAX_MESSAGES or sum(map(_size, self.entries)) >= MAX_BYTES

    def update(self, log: EventLog | None, end: int, chosen: EventFilter, titles: Mapping[str, str]) -> None:
        """List the matches below the number `end`; without a `log`, those of the file. Raises `PatternError`."""
        query, since_ns = (replace(chosen, since_ns=None), log and log.revision), chosen.since_ns or 0
        has_missed = log is not None and self._end < max(log.complete_from, end - _MAX_SEARCHED_AT_ONCE)
        # A range that follows the present only needs what has arrived.
        is_new = query != self._query or since_ns < self._since_ns or has_missed
        # The journal's index has the words of summaries, not those of the sentences that are shown.
        wordless, before = replace(chosen, text="", pattern=""), LAST
        if log is not None:
            numbers, before = log.select(wordless, 0 if is_new else self._end, end), min(log.complete_from, end)
            if self._worker is not None and len(numbers) > _MAX_SEARCHED_AT_ONCE:
                numbers = numbers[-_MAX_SEARCHED_AT_ONCE:]
                before = max(before, numbers[0])
            found = _matches(((number, log[number]) for number in reversed(numbers)), chosen, titles)
            kept = [] if is_new else self.entries
            self.entries = _newest(chain(found, kept))
        elif is_new:  # rows that still match stay until the answer, so that a replay does not flicker
            matcher = TextMatcher(chosen)
            self.entries = [entry for entry in self.entries if entry.as_row(0).matches(chosen, matcher)]
        self.entries = [entry for entry in self.entries if chosen.matches_time(entry.since_ns)]
        self._query, self._since_ns, self._end = query, since_ns, end
        if is_new and self._worker is not None:
            self._worker.forget()
            self.is_searching = log is None or not self.is_full or (self.entries[-1].number or 0) < before
            if self.is_searching:
                self._worker.ask(
                    Priority.ROWS,
                    lambda reader: _read(Search(reader, wordless), before, chosen, titles),
                    lambda older: self._show(older if log is None else older + self.entries),
                )

    def close(self) -> None:
        """Close the journal."""
        if self._worker is not None:
            self._worker.close()
        self._worker = None

    def _show(self, entries: list[Entry]) -> None:
        # Memory and journal overlap, because rare events stay in memory longer than the others.
        by_number = {entry.number or 0: entry for entry in entries}
        self.entries = _newest(by_number[number] for number in sorted(by_number, reverse=True))
        self.is_searching = False
        self._loaded()

    def _fail(self, error: Exception) -> None:
        self.is_searching = False
        self._failed(error)


def _read(search: Search, before: int, chosen: EventFilter, titles: Mapping[str, str]) -> list[Entry]:
    with closing(search.newest(before)) as events:
        return _newest(_matches(events, chosen, titles))


def _matches(events: Iterable[tuple[int, Event]], chosen: EventFilter, titles: Mapping[str, str]) -> Iterator[Entry]:
    matcher = TextMatcher(chosen)
    entries = (
        (event_entry(("message", number), number, event, event_words(event, titles)), event) for number, event in events
    )
    return (
        entry
        for entry, event in entries
        if matcher.is_empty or entry.as_row(0).matches(chosen, matcher, event.observation.text)
    )


def _newest(entries: Iterable[Entry]) -> list[Entry]:
    """Return the first entries, until the list is full."""
    found, size = list[Entry](), 0
    for entry in entries:
        found.append(entry)
        size += _size(entry)
        if len(found) >= MAX_MESSAGES or size >= MAX_BYTES:
            break
    return found


def _size(entry: Entry) -> int:
    return 0 if entry.event is None else event_bytes(entry.event)
