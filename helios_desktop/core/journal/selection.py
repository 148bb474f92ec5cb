"""Finds the events that a filter selects, block by block.

The header of a block has the facets of its events, and its word filter says whether a search can match. So few blocks
are read that have none of the events. All calls belong to the reader's thread and raise the same errors.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

import msgspec

from helios_desktop.core.journal.block import MINUTE_NS, BlockEvent, BlockHeader, EventFacet, may_have, phrase_keys
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.model.event_filter import EventFilter, Finder, phrases, seen_text, with_synonyms

_WORDS: Final = (
    "SELECT json_group_array(json_array(first_seq, hex(words))) FROM block "
    "WHERE first_seq IN (SELECT value FROM json_each(?)) AND words IS NOT NULL"
)
_FILTERS_AT_ONCE: Final = (8, 64, 512)
"""How many word filters are read first, and later."""
_words: Final = msgspec.json.Decoder(list[tuple[int, str]]).decode


class Selection:
    """The events that match all conditions of a filter. Raises `PatternError` if its pattern is invalid."""

    def __init__(self, reader: JournalReader, event_filter: EventFilter) -> None:
        self._reader = reader
        self._filter = event_filter
        self._finder = Finder(event_filter)
        self._keys = [[phrase_keys(one) for one in with_synonyms(phrase)] for phrase in phrases(event_filter.text)]
        self._admitted: dict[int, tuple[tuple[EventFacet, ...], frozenset[EventFacet], Sequence[int]]] = {}

    @property
    def reads_texts(self) -> bool:
        """Whether events are searched for a text or a pattern, which takes longer."""
        return not self._finder.is_idle

    def facets(self, block: BlockHeader) -> frozenset[EventFacet]:
        """Return the facets of a block that match. The time range does not matter."""
        return self._admitted_facets(block)[1]

    def _admitted_facets(
        self, block: BlockHeader
    ) -> tuple[tuple[EventFacet, ...], frozenset[EventFacet], Sequence[int]]:
        """Return the facets of a block, those that match, and their indexes."""
        known = self._admitted.get(id(block.facets))  # blocks of a calm cluster share these
        if known is None or known[0] is not block.facets:
            chosen = self._filter
            places = [
                place
                for place, facet in enumerate(block.facets)
                if chosen.admits_type(facet.type) and chosen.admits_names(facet.node, facet.observer)
            ]
            found = frozenset([block.facets[place] for place in places])
            known = self._admitted[id(block.facets)] = block.facets, found, places
        return known

    def is_within(self, block: BlockHeader) -> bool:
        """Return whether all events of a block are in the time range."""
        since_ns, until_ns = self._filter.since_ns, self._filter.until_ns
        minutes = block.minutes
        return not minutes or (
            (since_ns is None or minutes[0][0] * MINUTE_NS >= since_ns)
            and (until_ns is None or (minutes[-1][0] + 1) * MINUTE_NS <= until_ns)
        )

    def _may_match(self, block: BlockHeader) -> bool:
        since_ns, until_ns = self._filter.since_ns, self._filter.until_ns
        minutes = block.minutes
        return (
            bool(minutes)
            and (since_ns is None or (minutes[-1][0] + 1) * MINUTE_NS > since_ns)
            and (until_ns is None or minutes[0][0] * MINUTE_NS < until_ns)
            and bool(self.facets(block))
        )

    def blocks(self, blocks: Iterable[BlockHeader]) -> Iterator[BlockHeader]:
        """Yield those of these blocks that can have matching events. Call it within the reader's snapshot."""
        found = filter(self._may_match, blocks)
        if not self._keys:
            yield from found
            return
        waiting: list[BlockHeader] = []
        sizes = iter(_FILTERS_AT_ONCE)
        size = next(sizes)
        for block in found:
            waiting.append(block)
            if len(waiting) >= size:
                yield from self._with_words(waiting)
                waiting, size = [], next(sizes, size)
        yield from self._with_words(waiting)

    def _with_words(self, blocks: Sequence[BlockHeader]) -> Iterator[BlockHeader]:
        numbers = msgspec.json.encode([block.first_seq for block in blocks]).decode()
        (text,) = self._reader.connection.execute(_WORDS, (numbers,)).fetchone()
        filters = {first_seq: bytes.fromhex(words) for first_seq, words in _words(text)}
        for block in blocks:
            words = filters.get(block.first_seq)  # a block of the last seconds has none yet
            places = self._admitted_facets(block)[2]
            if words is None or any(
                all(any(may_have(words, place, keys) for keys in phrase) for phrase in self._keys) for place in places
            ):
                yield block

    def events(
        self, block: BlockHeader, first: int = 0, end: int = LAST, limit: int = LAST, *, is_newest: bool = False
    ) -> list[BlockEvent]:
        """Return the matching events of a block with numbers in [first, end). Call it within the reader's snapshot.

        limit: return only so many, the newest ones if `is_newest`
        Raises `PatternError` if the pattern takes too long on an event.
        """
        events = self._reader.events_of_block(block, self.facets(block))
        if first > block.first_event or end < block.end_event or not self.is_within(block):
            admits_time = self._filter.admits_time
            events = [event for event in events if first <= event.number < end and admits_time(event.at_ns)]
        if self.reads_texts:
            matching = filter(self._finder_of(block), reversed(events) if is_newest else events)
            events = list(islice(matching, limit))
            return events[::-1] if is_newest else events
        return events[-limit:] if is_newest else events[:limit]

    def _finder_of(self, block: BlockHeader) -> Callable[[BlockEvent], bool]:
        """Return a function that says whether an event of the block has the text and the pattern."""
        reader, finder = self._reader, self._finder
        observations = reader.observations_of_block(block) if finder.has_words else []

        def finds(event: BlockEvent) -> bool:
            facet, place = event.facet, event.seq - block.first_seq
            observation = observations[place] if 0 <= place < len(observations) else None
            if observation is None and finder.has_words:
                observation = reader.observation_of(event)  # a later one completed the event
            row = seen_text(event.summary or reader.summary(event), facet.type, facet.node, facet.observer)
            return finder.finds(row, "" if observation is None else observation.text)

        return finds
