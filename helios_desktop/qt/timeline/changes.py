"""Where the changes of a cluster are, by type and node. Only those that the timeline shows are ever read."""

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from helios_desktop.core.cluster.history.event_log import EventLog, Int64s
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import latest_of_type
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import EVENT_TYPES, INCIDENT_TYPES, PERIODIC_TYPES

_NO_CHANGES: Final = frozenset({"connection", "term_change", "monitor_suspended", "subscription"})
"""Steps of a connection are routine, a change of role names its term, and the other two have rows of their own."""
CHANGE_TYPES: Final = frozenset(EVENT_TYPES) - PERIODIC_TYPES - INCIDENT_TYPES - _NO_CHANGES
MAX_KEPT: Final = 2_000
"""Per type and node, this many changes can be listed. Earlier ones are only counted."""
_MAX_READ: Final = 200_000
"""Per type: more than the snapshots of nine nodes in a week, at one per 30 s."""
_MAX_KINDS: Final = 200
"""A server can invent a new peer with each message."""
_NONE: Final[Int64s] = np.empty(0, dtype=np.int64)


class ChangeKind(NamedTuple):
    """Changes of the same kind are repeats."""

    type: str
    node: str


class Occurrences(NamedTuple):
    """The numbers and times of the latest changes of one kind, oldest first, and how many came before them."""

    numbers: Int64s = _NONE
    at_ns: Int64s = _NONE
    earlier: int = 0


class ChangeIndex:
    """The changes by kind, the kind that occurred last at the end."""

    def __init__(self) -> None:
        self.kinds: dict[ChangeKind, Occurrences] = {}
        self._forgotten_ns = -1  # the latest change of the kinds that were dropped

    def add(self, kind: ChangeKind, added: Occurrences) -> None:
        """Add changes that are later than the known ones of their kind."""
        known = self.kinds.pop(kind, Occurrences())
        numbers, at_ns = np.concatenate((known.numbers, added.numbers)), np.concatenate((known.at_ns, added.at_ns))
        earlier = known.earlier + added.earlier + max(0, len(numbers) - MAX_KEPT)
        self.kinds[kind] = Occurrences(numbers[-MAX_KEPT:].copy(), at_ns[-MAX_KEPT:].copy(), earlier)
        if len(self.kinds) > _MAX_KINDS:
            forgotten = self.kinds.pop(next(iter(self.kinds)))
            self._forgotten_ns = int(forgotten.at_ns.max(initial=self._forgotten_ns))

    def may_lack(self, chosen: EventFilter) -> bool:
        """Return whether changes that are no longer kept could match the types, nodes and times of a filter."""
        since_ns = chosen.since_ns or 0
        return self._forgotten_ns >= since_ns or any(
            kept.earlier and kept.at_ns[0] >= since_ns
            for kind, kept in self.kinds.items()
            if chosen.matches_type(kind.type) and (chosen.nodes is None or kind.node in chosen.nodes)
        )

    def add_from_log(self, log: EventLog, first: int) -> bool:
        """Add the changes from this number on. Return whether there were any."""
        at_ns, codes = log.columns(first)
        facets, found = log.facets, dict[ChangeKind, list[int]]()
        for code in np.flatnonzero(np.bincount(codes)).tolist():  # `np.unique` would import `numpy.ma` at the start
            if facets[code].type in CHANGE_TYPES:
                found.setdefault(ChangeKind(facets[code].type, facets[code].node), []).append(code)
        for kind, own in list(found.items())[-_MAX_KINDS - 1 :]:  # one too many, so that `add` notes the loss
            places = np.flatnonzero(np.isin(codes, own))
            self.add(kind, Occurrences(places + max(first, log.first), at_ns[places]))
        return bool(found)

    def within(self, span_of: Callable[[ChangeKind], tuple[int, int] | None]) -> list[int]:
        """Return the numbers of the changes in the period for their kind, which includes its end, oldest first."""
        found: list[int] = []
        for kind, (numbers, at_ns, _earlier) in self.kinds.items():
            if (span := span_of(kind)) is not None:
                found += numbers[(at_ns >= span[0]) & (at_ns <= span[1])].tolist()
        return sorted(found)


def read_changes(reader: JournalReader, before: int) -> ChangeIndex:
    """Return the changes below a number. Runs in the worker's thread."""
    found: dict[ChangeKind, list[tuple[int, int]]] = {}
    for event_type in CHANGE_TYPES:
        for number, at_ns, node in reversed(latest_of_type(reader, event_type, before, _MAX_READ)):
            found.setdefault(ChangeKind(event_type, node), []).append((number, at_ns))
    index = ChangeIndex()
    for kind, rows in sorted(found.items(), key=lambda item: item[1][-1]):
        numbers, times_ns = np.array(rows[-MAX_KEPT:], dtype=np.int64).T
        index.add(kind, Occurrences(numbers, times_ns, len(rows) - len(numbers)))
    return index


class Periods:
    """Periods that may overlap, each with its end."""

    def __init__(self, spans_ns: Sequence[tuple[int, int]]) -> None:
        self._since_ns, until_ns = np.array(sorted([(-1, -1), *spans_ns]), dtype=np.int64).T
        self._until_ns = np.maximum.accumulate(until_ns)

    def contain(self, at_ns: Int64s) -> npt.NDArray[np.bool_]:
        """Return for each time whether it is in one of the periods."""
        return at_ns <= self._until_ns[np.searchsorted(self._since_ns, at_ns, side="right") - 1]
