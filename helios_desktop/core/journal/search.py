"""Searches a journal with an event filter, page by page in either direction, and finds the next or previous event.

All calls belong to the reader's thread and raise the same errors.
"""

import itertools
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final

import numpy as np
import numpy.typing as npt

from helios_desktop.core.journal.block import BlockEvent, severity_of_facet
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.journal.selection import Selection
from helios_desktop.core.model.event_filter import EventFilter

_EVENTS_PER_PAGE: Final = 20_000
"""A page that reads texts ends after so many events, to report its progress: about 50 ms."""
_LEADING: Final = EventFilter(types=frozenset({"leader_change"}))
_BACK_AT_ONCE: Final = 64
"""An observation reports only a few events, so this many rows usually contain one of an earlier observation."""


@dataclass(frozen=True)
class SearchPage:
    """Matching events, oldest first, and which events were searched.

    repeats:   whether an event has the same type, node, gateway and summary as the one before it in the page
    first, end: all events with numbers in [first, end) were searched
    is_last:   there are no more events in the direction of the search
    looked_ns: time of the farthest block that was searched, even if nothing in it matches; None if there was none
    """

    numbers: npt.NDArray[np.int64]
    at_ns: npt.NDArray[np.int64]
    severities: npt.NDArray[np.int8]
    repeats: npt.NDArray[np.bool_]
    first: int
    end: int
    is_last: bool
    looked_ns: int | None = None


class Search:
    """A filter applied to the file as it is when the search is created. Older pages can be read at any later time.

    Raises `PatternError` if the pattern is invalid, and in each call if it takes too long on a row.
    """

    def __init__(self, reader: JournalReader, event_filter: EventFilter) -> None:
        self._reader = reader
        self._selection = Selection(reader, event_filter)
        self._end = reader.end_event()

    def older(self, before: int, limit: int) -> SearchPage:
        """Return the newest matches below `before`, at most `limit`. The page can be empty although there are more."""
        end, found, looked_ns, read = min(before, self._end), list[BlockEvent](), None, 0
        with self._reader.snapshot() as blocks:
            older = blocks[: bisect_left(blocks, end, key=attrgetter("first_event"))]
            for block in self._selection.blocks(reversed(older)):
                read += sum(block.counts)
                found = self._selection.events(block, end=end, limit=limit - len(found), is_newest=True) + found
                looked_ns = block.first_ns
                if len(found) >= limit:
                    return self._page(found, found[0].number, before, looked_ns, is_last=False)
                if read >= _EVENTS_PER_PAGE and self._selection.reads_texts:
                    return self._page(found, block.first_event, before, looked_ns, is_last=False)
            return self._page(found, blocks[0].first_event if blocks else 0, before, looked_ns, is_last=True)

    def newer(self, first: int, limit: int) -> SearchPage:
        """Return the oldest matches from `first` on, at most `limit`. The page can be empty although there are more."""
        found, looked_ns, read = list[BlockEvent](), None, 0
        with self._reader.snapshot() as blocks:
            newer = blocks[bisect_right(blocks, first, key=attrgetter("end_event")) :]
            for block in self._selection.blocks(newer):
                read += sum(block.counts)
                found += self._selection.events(block, first, self._end, limit - len(found))
                looked_ns = block.last_ns
                if len(found) >= limit:
                    return self._page(found, first, found[-1].number + 1, looked_ns, is_last=False)
                if read >= _EVENTS_PER_PAGE and self._selection.reads_texts:
                    return self._page(found, first, block.end_event, looked_ns, is_last=False)
            return self._page(found, first, max(first, self._end), looked_ns, is_last=True)

    def _page(
        self, events: Sequence[BlockEvent], first: int, end: int, looked_ns: int | None, *, is_last: bool
    ) -> SearchPage:
        repeats = [
            before.facet == after.facet and self._reader.summary(before) == self._reader.summary(after)
            for before, after in itertools.pairwise(events)
        ]
        return SearchPage(
            np.array([event.number for event in events], dtype=np.int64),
            np.array([event.at_ns for event in events], dtype=np.int64),
            np.array([severity_of_facet(event.facet) for event in events], dtype=np.int8),
            np.array([False, *repeats] if events else [], dtype=np.bool_),
            first,
            end,
            is_last,
            looked_ns,
        )


def next_of(search: Search, number: int, step: int) -> int | None:
    """Return the next matching event (step 1) or the previous one (step -1), None if there is none."""
    while True:
        page = search.newer(number + 1, 1) if step > 0 else search.older(number, 1)
        if len(page.numbers):
            return int(page.numbers[0 if step > 0 else -1])
        if page.is_last:
            return None
        number = page.end - 1 if step > 0 else page.first


def latest_events(reader: JournalReader, event_filter: EventFilter, limit: int, before: int = LAST) -> list[int]:
    """Return the numbers of the newest matching events below `before`, newest first."""
    search, found, is_last = Search(reader, event_filter), list[int](), False
    while len(found) < limit and not is_last:
        page = search.older(before, limit - len(found))
        found += page.numbers.tolist()[::-1]
        before, is_last = page.first, page.is_last
    return found


def event_after(reader: JournalReader, first: int, event_filter: EventFilter) -> int | None:
    """Return the first matching event from `first` on, None if there is none."""
    return next_of(Search(reader, event_filter), first - 1, 1)


def event_before(reader: JournalReader, end: int, seq: int, event_filter: EventFilter) -> int | None:
    """Return the last matching event below `end` that was reported before observation `seq`, None if there is none."""
    before = end
    while numbers := latest_events(reader, event_filter, _BACK_AT_ONCE, before):
        rows = reader.rows(numbers)
        for number in numbers:
            if number in rows and rows[number].seq < seq:
                return number
        before = numbers[-1]
    return None


def first_led_ns(reader: JournalReader) -> int | None:
    """Return when a leader was first known, None if there never was one."""
    number = event_after(reader, 0, _LEADING)
    row = None if number is None else reader.rows((number,)).get(number)
    return None if row is None else row.at_ns
