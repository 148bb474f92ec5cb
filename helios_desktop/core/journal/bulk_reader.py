"""Reads the events and observations that a filter selects, oldest first, in blocks: for exports and counts.

All calls belong to the reader's thread and raise the same errors.
"""

from array import array
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Final

import numpy as np

from helios_desktop.core.journal.block import BlockEvent, BlockHeader, event_of, evidence_keys, plain_event
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.journal.selection import Selection
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Observation

RecordedMessage = tuple[BlockEvent, Observation]
"""An event that is only a received message, which is not decoded yet."""
BLOCK: Final = 250
"""Maximum number of events that are returned at a time."""


@dataclass(frozen=True)
class RecordingCounts:
    """Number of events by type (or observations by kind), and the time of the first and the last one."""

    by_type: Mapping[str, int]
    first_ns: int | None
    last_ns: int | None

    @property
    def total(self) -> int:
        """Total of all types."""
        return sum(self.by_type.values())


def snapshot(reader: JournalReader) -> AbstractContextManager[object]:
    """Within this context, the reader sees the file as it is now. Meanwhile a journal's log cannot be truncated."""
    return reader.snapshot()


class Passage:
    """The selection of a filter. Raises `PatternError` if its pattern is invalid, or takes too long on a row."""

    def __init__(self, reader: JournalReader, event_filter: EventFilter) -> None:
        self._reader = reader
        self._filter = event_filter
        self._selection = Selection(reader, event_filter)

    def count(self) -> Iterator[RecordingCounts]:
        """Count the events that `events` returns. Only the last value is complete.

        If only type, name and time are filtered, the counts of the blocks answer immediately.
        """
        by_type: Counter[str] = Counter()
        first_ns = last_ns = None
        unread: BlockHeader | None = None
        for block in self._blocks():
            if first_ns is None or self._selection.reads_texts or not self._selection.is_within(block):
                events = self._selection.events(block)
                by_type.update(event.facet.type for event in events)
                if events:
                    first_ns, last_ns, unread = first_ns or events[0].at_ns, events[-1].at_ns, None
                if self._selection.reads_texts:
                    yield RecordingCounts(by_type, first_ns, last_ns)
            else:
                facets = self._selection.facets(block)
                for facet, count in zip(block.facets, block.counts, strict=True):
                    if count and facet in facets:  # the blocks of version 1 list all facets of the file
                        by_type[facet.type] += count
                        unread = block
        if unread is not None:
            last_ns = self._selection.events(unread)[-1].at_ns
        yield RecordingCounts(by_type, first_ns, last_ns)

    def events(self) -> Iterator[list[Event]]:
        """Yield the events. Blocks can be empty. Events in a format of a later version are left out."""
        for block in self.recorded():
            yield [one if isinstance(one, Event) else plain_event(one[1], one[0].facet.node) for one in block]

    def recorded(self) -> Iterator[list[Event | RecordedMessage]]:
        """Yield the events like `events`, but without decoding those that are only a received message."""
        for block in self._blocks():
            events = self._selection.events(block)
            observations, first_seq = self._reader.observations_of_block(block), block.first_seq
            for at in range(0, len(events), BLOCK):
                found = [
                    self._event(one)
                    if one.payload is not None or (observation := observations[one.seq - first_seq]) is None
                    else (one, observation)
                    for one in events[at : at + BLOCK]
                ]
                yield [event for event in found if event is not None]

    def count_observations(self) -> Iterator[RecordingCounts]:
        """Count the observations that `observations` returns, like `count`."""
        by_kind: Counter[str] = Counter()
        first_ns = last_ns = None
        yield RecordingCounts(by_kind, None, None)
        for block in self.observations():
            by_kind.update(observation.kind.value for observation in block)
            if block:
                first_ns, last_ns = first_ns or block[0].received_ns, block[-1].received_ns
            yield RecordingCounts(by_kind, first_ns, last_ns)

    def observations(self) -> Iterator[list[Observation]]:
        """Yield the observations from the selected gateways and time range.

        If the filter has other conditions, yield only those that reported a matching event.
        """
        event_filter = self._filter
        if event_filter != EventFilter(
            observers=event_filter.observers,
            hidden_observers=event_filter.hidden_observers,
            since_ns=event_filter.since_ns,
            until_ns=event_filter.until_ns,
        ):
            yield from self._observations_of_events()
            return
        since_ns, until_ns = (
            event_filter.since_ns or 0,
            LAST if event_filter.until_ns is None else event_filter.until_ns,
        )
        with self._reader.snapshot() as blocks:
            spans = [
                (one.first_seq, one.last_seq) for one in blocks if one.last_ns >= since_ns and one.first_ns < until_ns
            ]
        for first, last in spans:
            found = [
                observation
                for _seq, observation in self._reader.observations(first - 1, last)
                if event_filter.admits_time(observation.received_ns)
                and event_filter.admits_names("", observation.observer)
            ]
            yield from (found[at : at + BLOCK] for at in range(0, len(found), BLOCK))

    def _observations_of_events(self) -> Iterator[list[Observation]]:
        # An event that was completed later comes before others of the same observation, so collect all numbers first.
        numbers = array("q")
        for block in self._blocks():
            numbers.extend(event.seq for event in self._selection.events(block))
            yield []
        wanted = np.unique(np.frombuffer(numbers, dtype=np.int64)).tolist() if numbers else []
        for at in range(0, len(wanted), BLOCK):
            with self._reader.snapshot():
                found = [self._reader.observation(seq) for seq in wanted[at : at + BLOCK]]
            yield [observation for observation in found if observation is not None]

    def _blocks(self) -> Iterator[BlockHeader]:
        """Yield the blocks that can have matching events, within a snapshot."""
        with self._reader.snapshot() as blocks:
            yield from self._selection.blocks(blocks)

    def _event(self, stored: BlockEvent) -> Event | None:
        observation = self._reader.observation_of(stored)
        if observation is None:
            return None
        evidence = [self._reader.find(key, stored.seq) for key in evidence_keys(stored.payload)]
        return event_of(stored, observation, tuple(one for one in evidence if one is not None))
