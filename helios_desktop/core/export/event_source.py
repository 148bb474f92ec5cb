"""Where exported rows come from: a journal or recording, and the events in memory that are not saved there yet.

The window and the command line use the same source for a live cluster, a replay and a file.
"""

import threading
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.files import open_reader, reading
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.timeline.row import ALL_KINDS, Query, Row, RowKind
from helios_desktop.core.timeline.timeline import LiveFeed, LiveUpdate, Timeline

EVERYTHING: Final = EventFilter()
"""This filter selects all events."""


class TimelineCache:
    """Lets the count, the preview and the file of one export share a timeline, one thread at a time."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._opened: tuple[JournalReader | None, Timeline] | None = None
        self._is_closed = self._is_fed = False

    @contextmanager
    def use(self, source: "EventSource") -> Iterator[tuple[JournalReader | None, Timeline]]:
        """Yield the reader and the timeline of `source`. Between two uses, no transaction holds up the journal."""
        try:
            with self._lock, ExitStack() as stack:
                if self._opened is None:
                    reader = None if source.path is None else open_reader(source.path)
                    self._opened = (reader, Timeline(reader))
                    self._is_fed = False
                reader, timeline = self._opened
                if reader is not None:
                    stack.enter_context(reading(reader.path))
                    stack.enter_context(reader.snapshot())
                live = None if self._is_fed else source.live
                self._is_fed = True
                timeline.update(live)
                yield reader, timeline
        finally:
            if self._is_closed:
                self.close()

    def close(self) -> None:
        """Close the file, as soon as no thread uses it."""
        self._is_closed = True
        if self._lock.acquire(blocking=False):
            if self._opened is not None and self._opened[0] is not None:
                self._opened[0].close()
            self._opened = None
            self._lock.release()


@dataclass(frozen=True)
class EventSource:
    """The input of an export: a file, events in memory, or both.

    Attributes:
        path: The journal or recording; None if all events are in memory.
        live: The events in memory, and the current state; None if the file has everything.
        cluster: The name of the cluster; "" to use the name in the file.
        addresses: The addresses of the gateways; empty to use those in the file.
        dropped: The number of older events that were dropped, if they were only in memory.
        kept: Keeps the timeline from one `open` to the next; None to build it each time.
    """

    path: Path | None
    live: LiveUpdate | None = field(default=None, repr=False)
    cluster: str = ""
    addresses: tuple[str, ...] = ()
    dropped: int = 0
    kept: TimelineCache | None = None

    @contextmanager
    def open(self, query: Query) -> Iterator["SourceReader"]:
        """Open the source for one thread. What is recorded in the meantime is not read.

        Yields:
            A reader of the rows that `query` selects. Its methods raise the same errors.

        Raises:
            RecordingError: The file cannot be read.
            PatternError: The regular expression of the query is invalid or too slow.
        """
        with closing(TimelineCache()) as once, (self.kept or once).use(self) as (reader, timeline):
            yield SourceReader(self, reader, timeline, query)


@dataclass(frozen=True)
class SourceReader:
    """Reads what a query selects from an open source. `EventSource.open` creates it.

    Attributes:
        source: The source that was opened.
        reader: The open file; None if the source has no file.
        timeline: All rows of the source.
        query: Selects what `rows` and `observations` yield.
    """

    source: EventSource
    reader: JournalReader | None
    timeline: Timeline
    query: Query

    def count(self, query: Query) -> int:
        """Return how many rows a query selects."""
        return self.count_by_kind(query).total()

    def count_by_kind(self, query: Query) -> Counter[RowKind]:
        """Return how many rows of each kind a query selects."""
        if query.keys is None:
            return self.timeline.counts(query.filter, query.listed_kinds)
        return Counter(row.kind for row in self.timeline.oldest(query, len(query.keys)))

    def rows(self) -> Iterator[tuple[Row, Event | None]]:
        """Yield the rows, oldest first, each with its event if it has one."""
        return self.timeline.with_events(self.query)

    def observations(self) -> Iterator[Observation]:
        """Yield the raw input behind the selected timeline rows: what the servers sent, and changes of connections.

        Each observation comes once, and clock ticks are left out. If the query is only a time range and there is a
        recording, all observations in that range are yielded, including those that led to no row.
        """
        event_filter = self.query.filter
        live = self.source.live
        whole_range = Query(ALL_KINDS, EventFilter(since_ns=event_filter.since_ns, until_ns=event_filter.until_ns))
        if self.reader is None or self.query != whole_range:
            yield from _observations_of(event for _row, event in self.rows() if event is not None)
            return

        for block in Search(self.reader, event_filter).observations():
            yield from block
        if live is not None:
            end = self.reader.end_event()
            unwritten_events = (event for number, event in live.events if number >= end)
            yield from _observations_of(event for event in unwritten_events if event_filter.matches_time(event.at_ns))


def source_of(cluster: ClusterSource) -> EventSource:
    """Return the source for what a window shows: a whole recording, or a live cluster up to now.

    Call it in the event loop's thread.
    """
    config = cluster.config
    recording_path = cluster.recording_path
    log = cluster.log
    addresses = tuple(str(address) for address in config.addresses)
    if recording_path is not None and cluster.recording is None:
        return EventSource(recording_path, None, config.name, addresses)
    live = LiveFeed().take(log, cluster.state, cluster.now_ns())
    if recording_path is None or not recording_path.exists():
        return EventSource(None, live, config.name, addresses, log.dropped)
    return EventSource(recording_path, live, config.name, addresses)


def _observations_of(events: Iterable[Event]) -> Iterator[Observation]:
    seen: set[int] = set()  # hashes, because the messages may not fit into memory
    for event in events:
        if event.observation.kind is not Kind.TICK and (key := hash(event.observation)) not in seen:
            seen.add(key)
            yield event.observation
