"""The latest events in memory: numbered, and with columns that can be filtered fast.

The functions below find the event of an alert, and the events that are related to another one.
"""

import sys
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from enum import IntEnum
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt
from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.event import Event, LeaderChange, LeaderLost, NodeReach, summary
from helios_desktop.core.model.event_budget import MAX_BYTES, KeptEvents
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher, matches_event
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.model.incident import Incident

Int64s = npt.NDArray[np.int64]
Codes = npt.NDArray[np.uint16]

DEFAULT_CAPACITY: Final = 50_000
_MIN_BYTES: Final = 2 * 1024 * 1024
_FACET_BYTES: Final = 200
"""Without its texts. With this size, the facets that fit into their budget have codes below 2**16."""
NOT_KEPT: Final = -1
OTHER_TYPES: Final = "other"
AROUND_NS: Final = 10_000_000_000
"""Related events are at most two status periods apart."""
MAX_RELATED: Final = 8
"""The maximum number of related events that are shown."""
MAX_EXAMINED: Final = 40
"""The maximum number of events that are examined before an event, and after it."""
_MAX_NUMBERS_BACK: Final = 2_000
NOTABLE: Final = EventFilter(severities=frozenset({Severity.NOTICE, Severity.WARNING, Severity.CRITICAL}))
_REACHABILITY_PAIRS: Final = frozenset({("node_unreachable", "node_reachable"), ("status_timeout", "status_resumed")})


class Facet(NamedTuple):
    """The `type`, `node` and `observer` of an `Event`, by which a filter can select without reading the event."""

    type: str
    node: str
    observer: str


class EventLog:
    """The latest events, numbered `first` to `end` - 1, as far as they fit into the memory budget (`KeptEvents`).

    Add events with `extend`. The time, type, node and observer of an event that did not fit remain available
    through `columns` and `facets`. Numbers are never reused. If the events are recorded, the journal has the same
    numbers.

    Args:
        capacity: The maximum number of events that are kept.
        start: The number of the first event.
    """

    def __init__(self, capacity: int = DEFAULT_CAPACITY, start: int = 0) -> None:
        self.capacity = capacity
        self.start = start
        self.revision = 0
        """Rises with each event that replaced another."""
        self._end = start
        max_bytes = max(_MIN_BYTES, MAX_BYTES * min(capacity, DEFAULT_CAPACITY) // DEFAULT_CAPACITY)
        self._events = KeptEvents(max_bytes)
        self._free_facet_bytes = max_bytes // 8
        self._codes = np.zeros(capacity, dtype=np.uint16)
        self._at_ns = np.zeros(capacity, dtype=np.int64)
        self._facets: list[Facet] = []
        self._code_of: dict[Facet, int] = {}

    @property
    def first(self) -> int:
        """The lowest event number that the log covers. Events below `complete_from` may still have been dropped."""
        return max(self.start, self._end - self.capacity)

    @property
    def complete_from(self) -> int:
        """The event number from which the log has no gaps. Events with lower numbers may have been dropped."""
        return max(self.first, self._events.dropped_until)

    @property
    def dropped(self) -> int:
        """How many events have been dropped."""
        return self._end - self.start - len(self._events)

    @property
    def end(self) -> int:
        """The number that the next event gets."""
        return self._end

    def __getitem__(self, number: int) -> Event:
        """Return the event with this number. Raises IndexError if it was dropped or does not exist yet."""
        if (event := self.get(number)) is None:
            raise IndexError(f"event {number} is not kept")
        return event

    def get(self, number: int) -> Event | None:
        """Return the event with this number; None if it was dropped or does not exist yet."""
        return self._events.get(number)

    def events(self, since: int) -> list[Event]:
        """Return the kept events from number `since` on, oldest first."""
        return [event for event in map(self.get, range(max(since, self.first), self._end)) if event is not None]

    def extend(self, events: Iterable[Event]) -> Sequence[int]:
        """Append events, and drop the oldest ones if necessary. An event that completes an earlier one replaces it.

        Returns:
            The number of each event. An event that completes a dropped event is dropped as well, and gets `NOT_KEPT`.
        """
        return [self._append(event) for event in events]

    def _append(self, event: Event) -> int:
        if event.completes is None:
            number = self._end
            self._end += 1
            self._events.pop(number - self.capacity)
        elif (number := self._number_of(event.completes)) == NOT_KEPT:
            return NOT_KEPT
        self._events.put(number, event)
        slot = (number - self.start) % self.capacity
        self._codes[slot] = self._code(Facet(event.type, event.node, event.observer))
        self._at_ns[slot] = event.at_ns
        return number

    def _number_of(self, event: Event) -> int:
        """Return the number of an event that is about to be replaced; `NOT_KEPT` if it was dropped."""
        for number in range(self._end - 1, self.first - 1, -1):
            if self._events.get(number) is event:
                self.revision += 1
                return number
        return NOT_KEPT

    @property
    def facets(self) -> Sequence[Facet]:
        """The distinct (type, node, observer) combinations of the events. `columns` returns indices into them."""
        return self._facets

    def columns(self, since: int, until: int | None = None) -> tuple[Int64s, Codes]:
        """Return the times and the facets of a range of events, oldest first.

        Args:
            since: The first event number. A number below `first` counts as `first`.
            until: The event number at which to stop, exclusive; None for `end`.

        Returns:
            Two new arrays of equal length: each event's `at_ns`, and its index into `facets`.
        """
        start, stop = max(since, self.first), min(self._end, self._end if until is None else until)
        if start >= stop:
            return np.empty(0, dtype=np.int64), np.empty(0, dtype=np.uint16)
        slots = (np.arange(start, stop) - self.start) % self.capacity
        return self._at_ns[slots], self._codes[slots]

    def select(self, event_filter: EventFilter, since: int, until: int | None = None) -> list[int]:
        """Return the numbers of the kept events that match a filter, oldest first.

        A search for text is slow, so the window calls this with one short range after the other.

        Args:
            event_filter: What the events must match.
            since: The first event number to check.
            until: The event number at which to stop, exclusive; None for `end`.

        Raises:
            PatternError: The filter's pattern is invalid.
        """
        start, stop = max(since, self.first), self._end if until is None else min(self._end, until)
        if start >= stop:
            return []
        admitted = np.array(
            [
                event_filter.matches_type(facet.type) and event_filter.matches_names(facet.node, facet.observer)
                for facet in self._facets
            ],
            dtype=np.bool_,
        )
        at_ns, codes = self.columns(start, stop)
        matches = admitted[codes]
        if event_filter.since_ns is not None:
            matches &= at_ns >= event_filter.since_ns
        if event_filter.until_ns is not None:
            matches &= at_ns < event_filter.until_ns
        numbers: list[int] = (np.flatnonzero(matches) + start).tolist()
        if start < self.complete_from:
            numbers = [number for number in numbers if self._events.get(number) is not None]
        matcher = TextMatcher(event_filter)
        if matcher.is_empty and self._free_facet_bytes > 0:
            return numbers
        candidates = ((number, self[number]) for number in numbers)
        return [
            number
            for number, event in candidates
            if event_filter.matches_names(event.node, event.observer) and matches_event(matcher, event)
        ]

    def _code(self, facet: Facet) -> int:
        # A hostile server could invent a new type or node for each message. From some point on they share codes.
        if facet not in self._code_of and self._free_facet_bytes <= 0:
            facet = Facet(facet.type if facet.type in EVENT_TYPES else OTHER_TYPES, "", "")
        if facet not in self._code_of:
            self._free_facet_bytes -= _FACET_BYTES + sum(map(sys.getsizeof, facet))
            self._code_of[facet] = len(self._facets)
            self._facets.append(facet)
        return self._code_of[facet]


# --- Related events ---------------------------------------------------------------------------------------------------


class Relation(IntEnum):
    """How a nearby event is related to the event being inspected.

    Attributes:
        AROUND: The two events only happened at about the same time.
        BASIS: The inspected event was inferred from the nearby event's observation.
        CONSEQUENCE: The nearby event was inferred from the inspected event's observation.
        TOGETHER: Both events come from the same observation.
        BEGINNING: The nearby event began what the inspected event ended, such as an incident.
        END: The nearby event ended what the inspected event began.
    """

    AROUND = 0
    BASIS = 1
    CONSEQUENCE = 2
    TOGETHER = 3
    BEGINNING = 4
    END = 5


class RelatedEvent(Struct, frozen=True, gc=False):
    """An event that happened near the event being inspected.

    Attributes:
        number: The number of `event` in the `EventLog`.
        event: The nearby event.
        relation: How `event` is related to the inspected event.
    """

    number: int
    event: Event
    relation: Relation


def most_related(event: Event, others: Iterable[tuple[int, Event]]) -> tuple[RelatedEvent, ...]:
    """Select the events that are most relevant to an event: related ones first, then severe ones, then near ones.

    Args:
        event: The event being inspected.
        others: The candidates as (number, event), without `event` itself.

    Returns:
        At most `MAX_RELATED` events, oldest first. Of events that one gateway repeats, only one is returned.
    """
    found = [RelatedEvent(number, other, relation(event, other)) for number, other in others]
    distinct: dict[tuple[str, str, str], RelatedEvent] = {}
    for related_event in sorted(found, key=lambda related_event: _rank(event, related_event)):
        distinct.setdefault(
            (related_event.event.type, related_event.event.observer, summary(related_event.event)), related_event
        )
    selected = list(distinct.values())[:MAX_RELATED]
    return tuple(sorted(selected, key=lambda event: (event.event.at_ns, event.number)))


def related_events(log: EventLog, number: int) -> tuple[RelatedEvent, ...]:
    """Return the `most_related` notable events within `AROUND_NS` of the event with this number, oldest first.

    Raises:
        IndexError: The log does not have the event.
    """
    event = log[number]
    within = replace(NOTABLE, since_ns=event.at_ns - AROUND_NS, until_ns=event.at_ns + AROUND_NS)
    first = max(log.first, number - _MAX_NUMBERS_BACK)
    found = log.select(within, first, first + 2 * _MAX_NUMBERS_BACK)
    position = bisect_left(found, number)
    near = found[max(0, position - MAX_EXAMINED) : position] + found[bisect_right(found, number) :][:MAX_EXAMINED]
    return most_related(event, [(other, log[other]) for other in near])


def relation(event: Event, other: Event) -> Relation:
    """Return how `other` is related to `event`."""
    if other.observation == event.observation:
        return Relation.TOGETHER
    if _is_end(event, other):
        return Relation.END
    if _is_end(other, event):
        return Relation.BEGINNING
    if other.observation in event.evidence:
        return Relation.BASIS
    return Relation.CONSEQUENCE if event.observation in other.evidence else Relation.AROUND


def _rank(event: Event, related_event: RelatedEvent) -> tuple[bool, int, int]:
    return (
        related_event.relation is Relation.AROUND,
        -related_event.event.severity,
        abs(related_event.event.at_ns - event.at_ns),
    )


def _is_end(began: Event, ended: Event) -> bool:
    """Return whether `ended` reports the end of what `began` reports."""
    if ended.at_ns < began.at_ns:
        return False
    match began.body, ended.body:
        case LeaderLost(leader=lost), LeaderChange(old_leader=old):
            return lost == old
        case NodeReach() as lost, NodeReach() as found:
            is_pair = (began.type, ended.type) in _REACHABILITY_PAIRS
            return is_pair and (lost.node_id, lost.since_ns) == (found.node_id, found.since_ns)
        case Incident(until_ns=None) as incident, Incident(until_ns=int()) as end:
            return incident.key == end.key
        case _:
            return False
