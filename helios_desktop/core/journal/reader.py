"""Reads observations, events, and facts about the file from a journal or a recording.

A reader has its own connection, which one thread can use at a time. Each call sees what was committed when it began,
and never blocks the writer. Calls raise `sqlite3.Error` if the file cannot be read, and `DamagedError` if its contents
are invalid.
"""

from bisect import bisect_left, bisect_right
from collections import OrderedDict, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import lru_cache
from itertools import chain, pairwise
from operator import attrgetter
from pathlib import Path
from typing import Final, Self, TypeVar

import msgspec
import numpy as np
import numpy.typing as npt
from msgspec import Struct

from helios_desktop.core.journal.block import (
    BlockEvent,
    BlockHeader,
    EventFacet,
    ObservationKey,
    decode_events,
    decode_header,
    decode_observation,
    decode_observations,
    event_columns,
    event_of,
    evidence_keys,
    find_events,
    find_observations,
    inflated,
    key_of,
    moved_observation,
    severity_of_facet,
    summary_of,
)
from helios_desktop.core.journal.database import GuardedConnection, check_types, open_to_read
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.notes import COLUMNS, Note
from helios_desktop.core.journal.writer import RecordingGap
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Observation

T = TypeVar("T")
LAST: Final = 2**63 - 1
"""The largest integer in SQLite: no number and no time is greater."""
_CACHED_BLOCKS: Final = 4
# One row as JSON: for each row, a thread would wait for the interpreter lock.
_NUMBERS: Final = (
    "SELECT json_group_array(json_array(first_seq, is_packed)) FROM (SELECT first_seq, is_packed FROM block ORDER BY 1)"
)
_HEADERS: Final = (
    "SELECT json_group_array(json_array(first_seq, last_seq, first_ns, last_ns, first_event, end_event, facets || '', "
    "counts || '', minutes || '')) FROM block WHERE first_seq IN (SELECT value FROM json_each(?))"
)
_HeaderRow = tuple[int, int, int, int, int, int, str, str, str]
_numbers: Final = msgspec.json.Decoder(list[tuple[int, int]]).decode
_headers: Final = msgspec.json.Decoder(list[_HeaderRow]).decode
_packed_header: Final = lru_cache(maxsize=2_000)(decode_header)
"""While a recording is opened, several readers need the same headers."""
_first_seq: Final = attrgetter("first_seq")
_end_event: Final = attrgetter("end_event")


class JournalRow(Struct, frozen=True, gc=False):
    """An event as the timeline lists it.

    seq:         the number of its observation
    has_payload: it was inferred, or cannot be decoded from its frame
    """

    id: int
    at_ns: int
    type: str
    node: str
    observer: str
    severity: Severity
    is_derived: bool
    summary: str
    seq: int
    has_payload: bool = False


@dataclass(frozen=True)
class RunRow:
    """One run of a recorder.

    ended_ns:        None while it is recording, or if the program was killed
    clock_change_ns: by how much the clock was set before it, if it began because of that
    """

    id: int
    started_ns: int
    ended_ns: int | None
    first_seq: int
    first_event: int
    program: str
    fold: int
    clock_change_ns: int | None = None


@dataclass(frozen=True)
class CheckpointRow:
    """The state after observation `seq`, as the monitor encoded it."""

    seq: int
    at_ns: int
    run: int
    next_event: int
    fold: int
    state: bytes
    samples: bytes


@dataclass(frozen=True)
class SampleRow:
    """The samples of one checkpoint. If `is_after_hole`, retention may have deleted the samples before them."""

    samples: bytes
    is_after_hole: bool


@dataclass(frozen=True)
class Extent:
    """How much there is, and its time range. The times are None if there is nothing."""

    observations: int
    events: int
    first_ns: int | None
    last_ns: int | None


class JournalReader:
    """Reads one file. Raises the same errors as `open_to_read`."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._connection = open_to_read(path)
        self._data_version: int | None = None
        self._blocks: Sequence[BlockHeader] = ()
        self._packed: dict[tuple[int, int], BlockHeader] = {}
        """By `first_seq` and `is_packed`."""
        self._observations: OrderedDict[tuple[int, int], list[Observation | None]] = OrderedDict()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def close(self) -> None:
        """Close the file. No other thread may be reading: Python's sqlite3 would crash."""
        self._connection.close()

    @property
    def connection(self) -> GuardedConnection:
        """The read-only connection, for other modules of this package."""
        return self._connection

    # Blocks

    @contextmanager
    def snapshot(self) -> Iterator[Sequence[BlockHeader]]:
        """Return the headers of all blocks, oldest first. Within this context, the file stays as it is now.

        Meanwhile a journal's log cannot be truncated.
        """
        is_outermost = not self._connection.in_transaction
        if is_outermost:
            self._connection.execute("BEGIN")
        try:
            yield self._read_headers()
        finally:
            if is_outermost:
                self._connection.rollback()

    def _read_headers(self) -> Sequence[BlockHeader]:
        ask = self._connection.execute
        if self._data_version == ask("PRAGMA data_version").fetchone()[0]:
            return self._blocks
        found = _decode(_numbers, ask(_NUMBERS).fetchone()[0])
        (version,) = ask("PRAGMA data_version").fetchone()
        packed = self._packed
        missing = [block[0] for block in found if block not in packed]
        (text,) = ask(_HEADERS, (msgspec.json.encode(missing).decode(),)).fetchone()
        rows = {row[0]: row for row in _decode(_headers, text)}
        blocks = [
            packed.get(block) or (_packed_header if block[1] else decode_header)(rows[block[0]]) for block in found
        ]
        for before, after in pairwise(blocks):
            if after.first_seq <= before.last_seq or after.first_event < before.end_event:
                raise DamagedError("its rows are out of order")  # reading them would never end
        self._packed = {block: header for block, header in zip(found, blocks, strict=True) if block[1]}
        self._blocks, self._data_version = blocks, version
        return blocks

    def events_of_block(self, block: BlockHeader, facets: Container[EventFacet] | None = None) -> list[BlockEvent]:
        """Return the events of a block, or only those with these facets. Call it within `snapshot`."""
        return decode_events(self._packed_events(block), block, facets)

    def columns_of_block(self, block: BlockHeader) -> npt.NDArray[np.int64]:
        """Return the numbers, times and severities of the events of a block. Call it within `snapshot`."""
        return event_columns(self._packed_events(block), block)

    def _packed_events(self, block: BlockHeader) -> bytes:
        select = "SELECT events FROM block WHERE first_seq = ?"
        packed: bytes = self._connection.execute(select, (block.first_seq,)).fetchone()[0]
        return packed

    def observations_of_block(self, block: BlockHeader) -> list[Observation | None]:
        """Return the observations of a block, None for one that is missing. Call it within `snapshot`."""
        key = block.first_seq, block.last_seq
        found = self._observations.get(key)
        if found is None:
            count = block.last_seq - block.first_seq + 1
            found = self._observations[key] = decode_observations(self._packed_observations(block), count)
            if len(self._observations) > _CACHED_BLOCKS:
                self._observations.popitem(last=False)
        else:
            self._observations.move_to_end(key)
        return found

    def _packed_observations(self, block: BlockHeader) -> bytes:
        select = "SELECT observations FROM block WHERE first_seq = ?"
        packed: bytes = self._connection.execute(select, (block.first_seq,)).fetchone()[0]
        return packed

    # Events

    def first_event(self) -> int:
        """Return the number of the first event, 0 if there is none."""
        with self.snapshot() as blocks:
            return next((block.first_event for block in blocks if block.counts), 0)

    def end_event(self) -> int:
        """Return the number of the last event plus one, 0 if there is none."""
        with self.snapshot() as blocks:
            return next((block.end_event for block in reversed(blocks) if block.counts), 0)

    def rows(self, numbers: Iterable[int]) -> dict[int, JournalRow]:
        """Return the rows of these events by number. Deleted ones are missing."""
        with self.snapshot():
            return {
                number: journal_row(event, self.summary(event)) for number, event in self._find_events(numbers).items()
            }

    def event(self, number: int) -> Event | None:
        """Return a whole event with the observations it was inferred from, None if it was deleted."""
        with self.snapshot():
            stored = self._find_events((number,)).get(number)
            if stored is None:
                return None
            observation = self._single_observation(stored.seq) or moved_observation(stored)
            if observation is None:
                return None
            evidence = [self.find(key, stored.seq) for key in evidence_keys(stored.payload)]
            return event_of(stored, observation, tuple(one for one in evidence if one is not None))

    def event_of(self, row: JournalRow) -> Event | None:
        """Return the whole event of a row, None if it was deleted, or is in a format of a later version."""
        return self.event(row.id)

    def summary(self, event: BlockEvent) -> str:
        """Return the summary of an event. Call it within `snapshot`."""
        if event.summary is not None:
            return event.summary
        observation = self.observation_of(event) if event.payload is None else None
        return summary_of(event, "" if observation is None else observation.text)

    def observation_of(self, event: BlockEvent) -> Observation | None:
        """Return the observation that reported an event, or completed it. None if it was deleted."""
        return self.observation(event.seq) or moved_observation(event)

    def _find_events(self, numbers: Iterable[int]) -> dict[int, BlockEvent]:
        wanted: defaultdict[int, set[int]] = defaultdict(set)
        with self.snapshot() as blocks:
            for number in numbers:
                at = bisect_right(blocks, number, key=_end_event)
                if at < len(blocks) and blocks[at].first_event <= number:
                    wanted[at].add(number)
            return {
                event.number: event
                for at, of_block in wanted.items()
                for event in find_events(self._packed_events(blocks[at]), blocks[at], of_block)
            }

    # Observations

    def observation(self, seq: int) -> Observation | None:
        """Return the observation with this number."""
        with self.snapshot() as blocks:
            at = bisect_right(blocks, seq, key=_first_seq) - 1
            if at < 0 or blocks[at].last_seq < seq:
                return None
            return self.observations_of_block(blocks[at])[seq - blocks[at].first_seq]

    def _single_observation(self, seq: int) -> Observation | None:
        """Like `observation`, for those whose neighbours are not needed."""
        with self.snapshot() as blocks:
            at = bisect_right(blocks, seq, key=_first_seq) - 1
            if at < 0 or blocks[at].last_seq < seq:
                return None
            return decode_observation(self._packed_observations(blocks[at]), seq - blocks[at].first_seq)

    def observations(self, after: int = 0, until: int | None = None) -> Iterator[tuple[int, Observation]]:
        """Yield the observations with numbers in (after, until], in order, with their numbers."""
        end = LAST if until is None else until
        while after < end:
            with self.snapshot() as blocks:
                # Blocks are packed while a journal is written, so search again each time.
                at = bisect_right(blocks, after + 1, key=_first_seq) - 1
                if at < 0 or blocks[at].last_seq <= after:
                    at += 1
                if at >= len(blocks) or blocks[at].first_seq > end:
                    return
                block = blocks[at]
                found = self.observations_of_block(block)
            first, last = max(after + 1, block.first_seq), min(end, block.last_seq)
            for seq in range(first, last + 1):
                observation = found[seq - block.first_seq]
                if observation is not None:
                    yield seq, observation
            after = last

    def find(self, key: ObservationKey, near: int) -> Observation | None:
        """Return the observation with this key, None if it is not stored. It is at `near`, or mostly just before."""
        at_ns = key[2]
        with self.snapshot() as blocks:
            end = bisect_right(blocks, near, key=_first_seq)
            for block in chain(reversed(blocks[:end]), reversed(blocks[end:])):
                if block.first_ns <= at_ns <= block.last_ns:
                    known: Sequence[Observation | None] | None
                    known = self._observations.get((block.first_seq, block.last_seq))
                    if known is None:
                        known = find_observations(self._packed_observations(block), at_ns)
                    for observation in reversed(known):
                        if observation is not None and observation.received_ns == at_ns and key_of(observation) == key:
                            return observation
        return None

    def seq_at(self, at_ns: int) -> int:
        """Return the number of the last observation until that time, 0 if there is none."""
        with self.snapshot() as blocks:
            run = self._number("SELECT coalesce(max(first_seq), 0) FROM run WHERE started_ns <= ?", at_ns)
            for block in reversed(blocks):
                if block.first_ns <= at_ns:
                    return self.first_from(max(block.first_seq, run), block.last_seq, at_ns + 1) - 1
                if block.first_seq <= run:
                    break
            at = bisect_left(blocks, run, key=_first_seq)
            return blocks[at - 1].last_seq if at else 0

    def first_from(self, first: int, last: int, at_ns: int) -> int:
        """Return the number of the first observation in [first, last] of one run from a time on, or `last` + 1."""
        with self.snapshot() as blocks:
            # Within a run, the time of observations never decreases.
            for block in blocks[max(0, bisect_right(blocks, first, key=_first_seq) - 1) :]:
                if block.first_seq > last:
                    break
                if block.last_seq < first or block.last_ns < at_ns:
                    continue
                for seq, observation in enumerate(self.observations_of_block(block), block.first_seq):
                    if first <= seq <= last and observation is not None and observation.received_ns >= at_ns:
                        return seq
        return last + 1

    # Facts about the file

    def meta(self) -> dict[str, str]:
        """Return the facts about the cluster and the file."""
        return dict(self._connection.execute("SELECT key, value FROM meta").fetchall())

    def runs(self) -> list[RunRow]:
        """Return the runs, oldest first."""
        columns = "id, started_ns, ended_ns, first_seq, first_event, program, fold, clock_change_ns"
        rows = self._connection.execute(f"SELECT {columns} FROM run ORDER BY first_seq").fetchall()  # noqa: S608 - our own names
        return [
            RunRow(*row) for row in check_types(list[tuple[int, int, int | None, int, int, str, int, int | None]], rows)
        ]

    def gaps(self) -> list[RecordingGap]:
        """Return the periods that could not be recorded, oldest first."""
        columns = "since_ns, until_ns, reason, lost"
        return [RecordingGap(*row) for row in self._connection.execute(f"SELECT {columns} FROM gap ORDER BY id")]  # noqa: S608 - our own names

    def notes(self) -> list[Note]:
        """Return bookmarks and notes in order of their time."""
        return [Note(*row) for row in self._connection.execute(f"SELECT {COLUMNS} FROM note ORDER BY at_ns, id")]  # noqa: S608 - our own names

    def checkpoint(self, seq: int, fold: int) -> CheckpointRow | None:
        """Return the last checkpoint of this fold version at `seq` or before."""
        row = self._connection.execute(
            "SELECT seq, at_ns, run, next_event, fold, state, samples FROM checkpoint "
            "WHERE seq <= ? AND fold = ? ORDER BY seq DESC LIMIT 1",
            (seq, fold),
        ).fetchone()
        if row is None:
            return None
        found = CheckpointRow(*check_types(tuple[int, int, int, int, int, bytes, bytes], row))
        return replace(found, samples=inflated(found.samples))

    def samples(self, run: int, until_seq: int, limit: int) -> list[SampleRow]:
        """Return the samples of the last checkpoints of a run until `until_seq`, at most `limit`, oldest first."""
        rows = self._connection.execute(
            "SELECT samples, seq > coalesce("
            "(SELECT last_seq FROM block WHERE first_seq <= seq ORDER BY first_seq DESC LIMIT 1), 0) FROM checkpoint "
            "WHERE run = ? AND seq <= ? ORDER BY seq DESC LIMIT ?",
            (run, until_seq, limit),
        ).fetchall()
        check_types(list[tuple[bytes, int]], rows)
        return [SampleRow(inflated(samples), bool(is_after_hole)) for samples, is_after_hole in reversed(rows)]

    def span_ns(self) -> tuple[int, int] | None:
        """Return when the oldest and the last observation were received, None if there are none.

        The oldest one is the first of some run, not always of the first run: the clock may have been set back.
        """
        with self.snapshot() as blocks:
            if not blocks:
                return None
            firsts = [bisect_left(blocks, run.first_seq, key=_first_seq) for run in self.runs()]
            return min([blocks[at].first_ns for at in firsts if at < len(blocks)], default=blocks[0].first_ns), (
                blocks[-1].last_ns
            )

    def extent(self) -> Extent:
        """Return how much there is."""
        with self.snapshot() as blocks:
            observations = sum(block.last_seq - block.first_seq + 1 for block in blocks)
            return Extent(observations, sum(sum(block.counts) for block in blocks), *(self.span_ns() or (None, None)))

    def _number(self, select: str, *values: object) -> int:
        return check_types(tuple[int], self._connection.execute(select, values).fetchone())[0]


def journal_row(event: BlockEvent, summary: str) -> JournalRow:
    """Return an event as the timeline lists it."""
    facet = event.facet
    return JournalRow(
        event.number,
        event.at_ns,
        facet.type,
        facet.node,
        facet.observer,
        severity_of_facet(facet),
        bool(facet.is_derived),
        summary,
        event.seq,
        has_payload=event.payload is not None,
    )


def _decode(decode: Callable[[str], T], text: str) -> T:
    """Decode the JSON that a statement returned. Raises `DamagedError` if it is invalid."""
    try:
        return decode(text)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise DamagedError("it has invalid text") from error
