"""Jumps to events that may be far from the rows in the list."""

from collections.abc import Callable

from msgspec.structs import replace

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search, SearchPage, next_of
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.qt.event_rows import Priority
from helios_desktop.qt.timeline.event_feed import FIRST_PAGE_ROWS, EventFeed

Found = Callable[[int], None]


class Jumps:
    """Reads the rows around an event, and then calls `found` with its number. If there is none, nothing is called."""

    def __init__(self, feed: EventFeed) -> None:
        self._feed = feed

    def to_event(self, number: int, found: Found) -> None:
        """Jump to an event, or to its position if it does not match the filter."""
        feed, event_filter = self._feed, self._feed.event_filter
        if feed.worker is None or feed.covers(number):
            found(number)
            return

        def around(reader: JournalReader) -> tuple[SearchPage, SearchPage]:
            search = Search(reader, event_filter)
            return search.older(number + 1, FIRST_PAGE_ROWS), search.newer(number + 1, FIRST_PAGE_ROWS)

        def show(pages: tuple[SearchPage, SearchPage]) -> None:
            feed.show_around(*pages)
            found(number)

        feed.worker.ask(Priority.ROWS, around, show)

    def to_time(self, at_ns: int, found: Found) -> None:
        """Jump to the first event from this time on, or to the last event of all."""
        event_filter = self._feed.event_filter
        since_ns = at_ns if event_filter.since_ns is None else max(at_ns, event_filter.since_ns)
        self._to_first(replace(event_filter, since_ns=since_ns), found, or_last=True)

    def to_first(self, found: Found) -> None:
        """Jump to the oldest event."""
        self._to_first(self._feed.event_filter, found, or_last=False)

    def _to_first(self, event_filter: EventFilter, found: Found, *, or_last: bool) -> None:
        def jump(in_file: int | None) -> None:
            if numbers := self._in_memory(event_filter) if in_file is None else [in_file]:
                self.to_event(numbers[0], found)
            elif or_last:
                self._to_last(found)

        if self._feed.worker is None:
            jump(None)
        else:
            self._feed.worker.ask(Priority.ROWS, lambda reader: next_of(Search(reader, event_filter), -1, 1), jump)

    def _to_last(self, found: Found) -> None:
        def jump(number: int | None) -> None:
            if number is not None:
                self.to_event(number, found)

        event_filter, floor = self._feed.event_filter, self._feed.floor
        if numbers := self._in_memory(event_filter):
            jump(numbers[-1])
        elif self._feed.worker is not None:
            self._feed.worker.ask(Priority.ROWS, lambda reader: next_of(Search(reader, event_filter), floor, -1), jump)

    def _in_memory(self, event_filter: EventFilter) -> list[int]:
        feed = self._feed
        end = feed.log.end if feed.paused_end is None else feed.paused_end
        try:
            return feed.log.select(event_filter, feed.floor, end)
        except PatternError:
            return []  # the feed reports it
