"""Where exported events come from: a journal or recording, and the events in memory that are not saved there yet.

The window and the command line use the same source for a live cluster, a replay and a file.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, TypeVar

from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.timeline_row import row_of_event
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import BATCH, RecordingCounts, Search
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.cluster_source import ClusterSource

T = TypeVar("T")

EVERYTHING: Final = EventFilter()
"""The filter that selects all events."""


@dataclass(frozen=True)
class EventSource:
    """A file, events in memory, or both.

    path:      the journal or recording; None if all events are in memory
    unsaved:   events in memory, oldest first, None for a dropped one; those that are in the file by now are skipped
    first_unsaved: the number of the first of them; the others follow without a gap
    state:     the current state of a live cluster; None if the file has it
    cluster, addresses: name and gateways of the cluster; empty if the file has them
    dropped:   number of older events that were dropped, if they were only in memory
    """

    path: Path | None
    unsaved: Sequence[Event | None] = field(default=(), repr=False)
    first_unsaved: int = 0
    state: ClusterState | None = field(default=None, repr=False)
    cluster: str = ""
    addresses: tuple[str, ...] = ()
    dropped: int = 0

    @contextmanager
    def open(self, event_filter: EventFilter) -> Iterator["SourceReader"]:
        """Open the source for one thread. What is recorded in the meantime is not read.

        Raises `RecordingError` and `PatternError`.
        """
        with ExitStack() as stack:
            reader, end = None, 0
            if self.path is not None:
                reader = stack.enter_context(opened(self.path))
                stack.enter_context(reader.snapshot())
                end = reader.end_event()
            matcher = TextMatcher(event_filter)
            unsaved = [
                event
                for event in self.unsaved[max(0, end - self.first_unsaved) :]
                if event is not None and _matches(event_filter, matcher, event)
            ]
            yield SourceReader(self, reader, event_filter, unsaved)


class _SentenceSearch:
    """Like `Search`, but finds words as the timeline does: the journal's index lacks the sentences that are shown."""

    def __init__(self, reader: JournalReader, event_filter: EventFilter) -> None:
        self._candidates = Search(reader, replace(event_filter, text="", pattern=""))
        self._matcher = TextMatcher(event_filter)

    def events(self) -> Iterator[list[Event]]:
        for block in self._candidates.events():
            yield [event for event in block if _matches(EVERYTHING, self._matcher, event)]

    def observations(self) -> Iterator[list[Observation]]:
        last: list[Event] = []  # the events of one observation can be in two blocks
        for block in self.events():
            yield _observations_of(last + block)[len(_observations_of(last)) :]
            last = block[-1:] or last

    def count(self) -> Iterator[RecordingCounts]:
        counted = RecordingCounts({}, None, None)
        for block in self.events():
            counted = _add_counts(counted, Counter(event.type for event in block), [event.at_ns for event in block])
            yield counted

    def count_observations(self) -> Iterator[RecordingCounts]:
        counted = RecordingCounts({}, None, None)
        for block in self.observations():
            by_kind = Counter(observation.kind.value for observation in block)
            counted = _add_counts(counted, by_kind, [observation.received_ns for observation in block])
            yield counted


class SourceReader:
    """Counts and reads the selected events of an open source. Its methods raise the errors of `EventSource.open`.

    `reader` is None if the source has no file.
    """

    def __init__(
        self, source: EventSource, reader: JournalReader | None, event_filter: EventFilter, unsaved: Sequence[Event]
    ) -> None:
        self.source = source
        self.reader = reader
        self.event_filter = event_filter
        search = Search if TextMatcher(event_filter).is_empty else _SentenceSearch
        self._file_events = None if reader is None else search(reader, event_filter)
        self._unsaved = unsaved

    def count_events(self) -> Iterator[RecordingCounts]:
        """Yield growing counts per event type. The last one is the total."""
        counted = RecordingCounts({}, None, None)
        if self._file_events is not None:
            for counted in self._file_events.count():
                yield counted
        by_type = Counter(event.type for event in self._unsaved)
        yield _add_counts(counted, by_type, [event.at_ns for event in self._unsaved])

    def events(self) -> Iterator[list[Event]]:
        """Yield the events in blocks, oldest first. A block can be empty."""
        if self._file_events is not None:
            yield from self._file_events.events()
        yield from _blocks(self._unsaved)

    def count_observations(self) -> Iterator[RecordingCounts]:
        """Yield growing counts per kind of observation. The last one is the total."""
        counted = RecordingCounts({}, None, None)
        if self._file_events is not None:
            for counted in self._file_events.count_observations():
                yield counted
        observations = _observations_of(self._unsaved)
        by_kind = Counter(observation.kind.value for observation in observations)
        yield _add_counts(counted, by_kind, [observation.received_ns for observation in observations])

    def observations(self) -> Iterator[list[Observation]]:
        """Yield the observations in blocks, oldest first.

        In memory there are only events, so observations that caused no event are missing from that part.
        """
        if self._file_events is not None:
            yield from self._file_events.observations()
        yield from _blocks(_observations_of(self._unsaved))


def source_of(cluster: ClusterSource) -> EventSource:
    """Return the source for what a window shows: a whole recording, or a live cluster up to now.

    Call it in the event loop's thread.
    """
    config, history, recording, log = cluster.config, cluster.history, cluster.recording, cluster.log
    addresses = tuple(str(address) for address in config.addresses)
    if history is None or (recording is not None and not history.exists()):
        events = [*map(log.get, range(log.first, log.end))]
        return EventSource(None, events, log.first, cluster.state, config.name, addresses, dropped=log.dropped)
    if recording is None:
        # A replay shows the state at another time, so the state at the end is read from the file.
        return EventSource(history, cluster=config.name, addresses=addresses)
    first = max(log.first, recording.last_event + 1)
    return EventSource(history, [*map(log.get, range(first, log.end))], first, cluster.state, config.name, addresses)


def _matches(event_filter: EventFilter, matcher: TextMatcher, event: Event) -> bool:
    return (
        event_filter.matches_type(event.type)
        and event_filter.matches_names(event.node, event.observer)
        and event_filter.matches_time(event.at_ns)
        and (matcher.is_empty or row_of_event(event, {}).matches(EVERYTHING, matcher, event.observation.text))
    )


def _observations_of(events: Sequence[Event]) -> list[Observation]:
    """Return the observation behind each event, without repetitions and ticks."""
    observations: list[Observation] = []
    for event in events:
        if event.observation.kind is not Kind.TICK and (not observations or event.observation != observations[-1]):
            observations.append(event.observation)
    return observations


def _add_counts(in_file: RecordingCounts, unsaved: Counter[str], times_ns: Sequence[int]) -> RecordingCounts:
    return RecordingCounts(
        dict(Counter(in_file.by_type) + unsaved),
        times_ns[0] if in_file.first_ns is None and times_ns else in_file.first_ns,
        times_ns[-1] if times_ns else in_file.last_ns,
    )


def _blocks(items: Sequence[T]) -> Iterator[list[T]]:
    for at in range(0, len(items), BATCH):
        yield list(items[at : at + BATCH])
