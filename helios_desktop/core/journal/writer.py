"""Writes batches of observations into a journal or a recording, each batch in one transaction.

A batch becomes a small block. Later, when there is time, `Writer.pack` makes large ones of these.
"""

import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final, assert_never

import msgspec

from helios_desktop.core.journal import notes, version_1
from helios_desktop.core.journal.block import (
    BLOCK_COLUMNS,
    MAX_CHARACTERS,
    MAX_ROWS,
    Block,
    BlockEvent,
    BlockRow,
    EventFacet,
    compressed,
    decode_block,
    encode_block,
    payload_of,
)
from helios_desktop.core.journal.notes import PutNote, RemoveNote
from helios_desktop.core.model.event import Event, RecordedObservation
from helios_desktop.core.model.observation import Kind, Observation, clock_change
from helios_desktop.core.model.timestamps import NS

SETTLED_NS: Final = 20 * NS
"""A later observation can complete an event within 15 seconds. Blocks that are older are packed for good."""
MAX_SMALL_BLOCKS: Final = 50
NOT_FETCHED: Final = "not fetched from the gateway yet"
"""The reason of a gap that the recording of a gateway will fill."""
_MAX_FACETS: Final = 20_000
"""A hostile gateway could send a new type with each frame."""
INSERT_BLOCK: Final = f"INSERT INTO main.block ({BLOCK_COLUMNS}) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"  # noqa: S608 - our own names
_SELECT: Final = f"SELECT {BLOCK_COLUMNS} FROM block"  # noqa: S608 - our own names


@dataclass(frozen=True)
class Checkpoint:
    """The folded state after everything that was written before it.

    state, samples: encoded by the monitor
    """

    at_ns: int
    next_event: int
    fold: int
    state: bytes
    samples: bytes


@dataclass(frozen=True)
class RecordingGap:
    """A period of which nothing, or not everything, was recorded. At least `lost` observations are missing."""

    since_ns: int
    until_ns: int
    reason: str
    lost: int

    def covers(self, since_ns: int, until_ns: int) -> bool:
        """Return whether the whole time range is in this gap."""
        return self.since_ns <= since_ns and until_ns <= self.until_ns


@dataclass(frozen=True)
class NewRun:
    """Ends the run and begins another one with the checkpoint that follows.

    ended_ns:         by the old clock, if it was set
    started_ns:       by the new one
    history_since_ns: if a gateway recorded what happened before `started_ns`, the earliest time to fetch from it
    """

    ended_ns: int
    started_ns: int
    first_event: int
    history_since_ns: int | None = None


Item = RecordedObservation | Checkpoint | RecordingGap | PutNote | RemoveNote | NewRun


@dataclass(frozen=True)
class _SmallBlock:
    """A block that is not packed yet. `is_end`: a checkpoint follows, or another run."""

    first_seq: int
    last_seq: int
    last_ns: int
    is_end: bool


class Writer:
    """Appends to an open file. All calls belong to one thread. Each is a transaction and may raise `sqlite3.Error`.

    After an error, the writer can still be used: nothing of the failed call was written.
    """

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._run = 0
        self._run_first_seq = 0
        self._facets: dict[tuple[str, str, str, bool], EventFacet] = {}
        self._last_seq = 0
        self._last_event = 0
        self._last_ns = 0
        self._small_blocks: list[_SmallBlock] = []
        tables = connection.execute("SELECT count(*) FROM main.sqlite_schema WHERE name = 'observation'")
        self.has_old_rows = bool(tables.fetchone()[0])
        """Whether the file has rows of version 1, for `convert`."""
        if self.has_old_rows:
            version_1.find_blocks(connection)
            if not connection.execute("SELECT EXISTS (SELECT 1 FROM block)").fetchone()[0]:
                self.convert()  # new rows follow the last ones
        self._load()

    @property
    def last_seq(self) -> int:
        """The number of the last observation."""
        return self._last_seq

    @property
    def last_event(self) -> int:
        """The number of the last event. The next one must be greater."""
        return self._last_event

    def begin_run(
        self,
        started_ns: int,
        first_event: int,
        program: str,
        fold: int,
        first_seq: int | None = None,
        *,
        unended: str = "",
    ) -> None:
        """Begin a run with a new fold. Its first event will have the number `first_event`, above `last_event`.

        first_seq: the number of its first observation, above `last_seq`; None for the next one
        unended:   if the previous run was killed, the reason of the gap after its last observation; "" for no gap
        """
        first_seq = self._last_seq + 1 if first_seq is None else first_seq
        with self._connection:
            if unended:
                self._write_gap_after_unended(started_ns, unended)
            cursor = self._connection.execute(
                "INSERT INTO run (started_ns, first_seq, first_event, program, fold) VALUES (?, ?, ?, ?, ?)",
                (started_ns, first_seq, first_event, program, fold),
            )
        self._run = cursor.lastrowid or 0
        self._load()

    def resume_run(self, started_ns: int, last_seq: int) -> bool:
        """Continue the last run of the file. Return False if that is a different run, or has other observations."""
        row = self._connection.execute("SELECT id, started_ns FROM run ORDER BY first_seq DESC LIMIT 1").fetchone()
        if row is None or row[1] > started_ns or self._last_seq != last_seq:
            return False
        self._run = row[0]
        return True

    def describe(self, about: Mapping[str, str]) -> None:
        """Save facts about the cluster. They replace those with the same keys."""
        with self._connection:
            self._connection.executemany("INSERT OR REPLACE INTO meta VALUES (?, ?)", list(about.items()))

    def end_run(self, ended_ns: int) -> None:
        """Mark the run as finished."""
        with self._connection:
            self._connection.execute("UPDATE run SET ended_ns = ? WHERE id = ?", (ended_ns, self._run))

    def write(self, items: Sequence[Item]) -> None:
        """Append all items in this order."""
        recorded: list[RecordedObservation] = []
        run = self._run
        try:
            with self._connection:
                for item in items:
                    if isinstance(item, RecordedObservation):
                        recorded.append(item)
                        continue
                    self._write_observations(recorded)
                    recorded = []
                    match item:
                        case Checkpoint():
                            self._write_checkpoint(item)
                        case RecordingGap():
                            self._write_gap(item)
                        case NewRun():
                            self._write_new_run(item)
                        case PutNote(note):
                            notes.put(self._connection, note)
                        case RemoveNote(note_id):
                            notes.remove(self._connection, note_id)
                        case _:
                            assert_never(item)
                self._write_observations(recorded)
        except BaseException:
            # The rows were rolled back, so read the numbers again.
            self._run = run
            self._load()
            raise

    def _load(self) -> None:
        ask = self._connection.execute
        last_seq, self._last_ns, end_event = ask(
            "SELECT last_seq, last_ns, end_event FROM block ORDER BY first_seq DESC LIMIT 1"
        ).fetchone() or (0, 0, 1)
        # Rows may have been deleted, but numbers are never used twice.
        seq, next_event = ask("SELECT seq, next_event FROM checkpoint ORDER BY seq DESC LIMIT 1").fetchone() or (0, 1)
        self._run_first_seq, first_event = ask(
            "SELECT coalesce(max(first_seq), 1), coalesce(max(first_event), 1) FROM run"
        ).fetchone()
        self._last_seq = max(last_seq, seq, self._run_first_seq - 1)
        self._last_event = max(end_event, next_event, first_event) - 1
        self._small_blocks = [
            _SmallBlock(first, last, last_ns, bool(is_end))
            for first, last, last_ns, is_end in ask(
                "SELECT first_seq, last_seq, last_ns, EXISTS (SELECT 1 FROM checkpoint WHERE seq = last_seq) "
                "OR EXISTS (SELECT 1 FROM run WHERE run.first_seq = last_seq + 1) "
                "FROM block WHERE NOT is_packed ORDER BY first_seq"
            )
        ]

    # Observations and their events

    def _write_observations(self, recorded: Sequence[RecordedObservation]) -> None:
        replaced: list[tuple[int, int | None, Event]] = []
        for part in _parts(recorded):
            first_seq = seq = self._last_seq + 1
            last_event = self._last_event
            events: list[BlockEvent] = []
            for one in part:
                observation = one.observation
                for number, event in zip(one.numbers, one.events, strict=True):
                    if number <= last_event:
                        replaced.append((number, seq if event.observation is observation else None, event))
                    else:
                        last_event = number
                        events.append(BlockEvent(number, event.at_ns, self._facet(event), seq, None, payload_of(event)))
                seq += 1
            observations = [one.observation for one in part]
            self._insert(encode_block(first_seq, self._last_event + 1, observations, events))
            self._last_seq, self._last_event, self._last_ns = seq - 1, last_event, observations[-1].received_ns
            if first_seq == self._run_first_seq:
                self._write_clock_change(observations[0])
        if replaced:
            self._replace(replaced)

    def _insert(self, row: BlockRow) -> None:
        self._connection.execute(INSERT_BLOCK, row)
        if not row[9]:
            self._small_blocks.append(_SmallBlock(row[0], row[1], row[3], is_end=False))

    def _facet(self, event: Event) -> EventFacet:
        key = (event.type, event.node, event.observer, event.is_derived)
        known = self._facets.get(key)
        if known is None:
            if len(self._facets) >= _MAX_FACETS:
                self._facets.clear()
            known = self._facets[key] = EventFacet(*key[:3], int(event.severity), int(key[3]))
        return known

    def _write_clock_change(self, first: Observation) -> None:
        if first.kind is Kind.TICK:
            with suppress(msgspec.MsgspecError):
                change = clock_change(first)
                if change is not None:
                    self._connection.execute(
                        "UPDATE run SET clock_change_ns = ? WHERE id = ?", (change.by_ns, self._run)
                    )

    def _replace(self, replaced: Iterable[tuple[int, int | None, Event]]) -> None:
        """Replace events with their completed versions. The number of the observation is None if it is the same."""
        by_number = {number: (seq, event) for number, seq, event in replaced}
        while by_number:
            row = self._connection.execute(
                f"{_SELECT} WHERE first_event <= ? ORDER BY first_seq DESC LIMIT 1", (max(by_number),)
            ).fetchone()
            if row is None:
                return  # they were deleted, or never recorded
            block = decode_block(row)
            events = list(block.events)
            for place, stored in enumerate(events):
                found = by_number.pop(stored.number, None)
                if found is not None:
                    seq, event = found[0] or stored.seq, found[1]
                    payload = payload_of(event, has_observation=seq > block.last_seq)
                    events[place] = BlockEvent(stored.number, event.at_ns, self._facet(event), seq, None, payload)
            # Readers know a packed block by this number, and read it again only if it changes.
            self._store(replace(block, events=events), row[9] + 1 if row[9] else 0)
            by_number = {number: found for number, found in by_number.items() if number < block.first_event}

    def _store(self, block: Block, is_packed: int) -> None:
        """Write a block in place of those with the same observations."""
        row = encode_block(block.first_seq, block.first_event, block.observations, block.events, is_packed=is_packed)
        self._connection.execute(
            "DELETE FROM main.block WHERE first_seq BETWEEN ? AND ?", (block.first_seq, block.last_seq)
        )
        self._connection.execute(INSERT_BLOCK, row)

    # Packing

    def can_pack(self, *, is_ending: bool = False) -> bool:
        """Return whether `pack` has something to do."""
        return self._next_blocks(is_ending=is_ending) is not None

    def pack(self, *, is_ending: bool = False) -> bool:
        """Replace some small blocks with a larger one. Return whether there was something to do.

        is_ending: also pack the latest blocks
        """
        found = self._next_blocks(is_ending=is_ending)
        if found is None:
            return False
        small_blocks, is_packed = found
        blocks, length = list[Block](), 0
        for small in small_blocks:
            row = self._connection.execute(f"{_SELECT} WHERE first_seq = ?", (small.first_seq,)).fetchone()
            if row is not None:  # retention may have deleted it
                block = decode_block(row)
                length += sum(len(one.text) for one in block.observations if one is not None)
                if blocks and length > MAX_CHARACTERS:
                    small_blocks, is_packed = small_blocks[: len(blocks)], True
                    break
                blocks.append(block)
        rest = self._small_blocks[len(small_blocks) :]
        if blocks:
            whole = replace(
                blocks[0],
                observations=[observation for block in blocks for observation in block.observations],
                events=[event for block in blocks for event in block.events],
            )
            with self._connection:
                self._store(whole, is_packed)
            if not is_packed:
                last = small_blocks[-1]
                rest.insert(0, replace(last, first_seq=whole.first_seq))
        self._small_blocks = rest
        return True

    def _next_blocks(self, *, is_ending: bool) -> tuple[list[_SmallBlock], bool] | None:
        """Return the oldest small blocks that make a larger one, and whether that is complete."""
        found, rows, is_complete = list[_SmallBlock](), 0, False
        for block in self._small_blocks:
            rows += block.last_seq - block.first_seq + 1
            if found and (rows > MAX_ROWS or block.first_seq != found[-1].last_seq + 1):
                is_complete = True
                break
            found.append(block)
            if block.is_end:
                is_complete = True
                break
        if not found:
            return None
        if is_ending or (is_complete and found[-1].last_ns <= self._last_ns - SETTLED_NS):
            return found, True
        return (found, False) if len(found) > MAX_SMALL_BLOCKS else None

    def convert(self) -> bool:
        """Pack the newest rows that are left of version 1. Return whether there are more."""
        ask = self._connection.execute
        with self._connection:
            row = ask("SELECT * FROM old_block ORDER BY first_seq DESC LIMIT 1").fetchone()
            if row is not None:
                block = decode_block(row)
                self._store(block, is_packed=True)
                ask("DELETE FROM observation WHERE seq BETWEEN ? AND ?", (block.first_seq, block.last_seq))
                ask("DELETE FROM event WHERE id >= ? AND id < ?", (row[4], row[5]))
                ask("DELETE FROM part WHERE first_seq = ?", (block.first_seq,))
                return True
            for view in ("old_block", "part", "ranked_facet", "all_facets"):
                ask(f"DROP {'VIEW' if view == 'old_block' else 'TABLE'} temp.{view}")
            for table in ("observation", "event", "tally", "facet", "name"):
                ask(f"DROP TABLE main.{table}")
        self.has_old_rows = False
        return False

    # Everything else

    def _write_checkpoint(self, checkpoint: Checkpoint) -> None:
        # If nothing was recorded since the last checkpoint, keep that one with its samples.
        self._connection.execute(
            "INSERT OR IGNORE INTO checkpoint (seq, at_ns, run, next_event, fold, state, samples) "
            "VALUES (?, ?, ?, ?, ?, ?, ?)",
            (
                self._last_seq,
                checkpoint.at_ns,
                self._run,
                checkpoint.next_event,
                checkpoint.fold,
                checkpoint.state,
                compressed(checkpoint.samples),
            ),
        )
        self._end_block()

    def _write_new_run(self, new: NewRun) -> None:
        ask = self._connection.execute
        program, fold = ask("SELECT program, fold FROM run WHERE id = ?", (self._run,)).fetchone()
        ask("UPDATE run SET ended_ns = ? WHERE id = ?", (new.ended_ns, self._run))
        self._end_block()
        # Leave out one number, for the checkpoint at which the run begins.
        self._last_seq += 1
        if new.history_since_ns is not None:
            self._leave_gap(new.history_since_ns, new.started_ns)
            self._last_seq = max(self._last_seq, new.started_ns // 1_000)  # leaves room for what is fetched later
        self._run_first_seq = self._last_seq + 1
        self._last_event = new.first_event - 1
        cursor = ask(
            "INSERT INTO run (started_ns, first_seq, first_event, program, fold) VALUES (?, ?, ?, ?, ?)",
            (new.started_ns, self._run_first_seq, new.first_event, program, fold),
        )
        self._run = cursor.lastrowid or 0

    def _leave_gap(self, since_ns: int, until_ns: int) -> None:
        """Leave a gap after the last data from the cluster. It will be filled."""
        ask = self._connection.execute
        while (run := ask("SELECT id, first_seq FROM run ORDER BY first_seq DESC LIMIT 1").fetchone()) is not None:
            if self._has_answers(run[1]):
                break
            # This program only tried to connect.
            ask("DELETE FROM block WHERE first_seq >= ?", run[1:])
            ask("DELETE FROM checkpoint WHERE run = ?", run[:1])
            ask("DELETE FROM run WHERE id = ?", run[:1])
            self._small_blocks = [one for one in self._small_blocks if one.first_seq < run[1]]
        last = ask("SELECT last_ns FROM block ORDER BY first_seq DESC LIMIT 1").fetchone() or (0,)
        ask("DELETE FROM gap WHERE since_ns >= ?", last)
        ask("UPDATE run SET ended_ns = min(ended_ns, ?) WHERE first_seq = (SELECT max(first_seq) FROM run)", last)
        since_ns = max(since_ns, last[0] + 1)
        # What the gateway received at `until_ns` is part of its checkpoint.
        self._write_gap(RecordingGap(since_ns, until_ns + 1, NOT_FETCHED, 0))

    def _has_answers(self, first_seq: int) -> bool:
        """Return whether any member of the cluster answered from this observation on. Rows of version 1 may say so."""
        if self.has_old_rows:
            old = self._connection.execute(
                "SELECT EXISTS (SELECT 1 FROM main.observation WHERE seq >= ?)", (first_seq,)
            )
            if old.fetchone()[0]:
                return True
        rows = self._connection.execute(f"{_SELECT} WHERE first_seq >= ? ORDER BY first_seq", (first_seq,))
        return any(
            observation is not None and observation.kind in {Kind.FRAME, Kind.REST}
            for row in rows
            for observation in decode_block(row).observations
        )

    def _end_block(self) -> None:
        if self._small_blocks:
            self._small_blocks[-1] = replace(self._small_blocks[-1], is_end=True)

    def _write_gap(self, gap: RecordingGap) -> None:
        self._connection.execute(
            "INSERT INTO gap (since_ns, until_ns, reason, lost) VALUES (?, ?, ?, ?)",
            (gap.since_ns, gap.until_ns, gap.reason, gap.lost),
        )

    def _write_gap_after_unended(self, until_ns: int, reason: str) -> None:
        row = self._connection.execute(
            "SELECT coalesce((SELECT last_ns FROM block WHERE block.first_seq >= run.first_seq "
            "ORDER BY block.first_seq DESC LIMIT 1), run.started_ns), run.ended_ns "
            "FROM run ORDER BY first_seq DESC LIMIT 1"
        ).fetchone()
        if row is not None and row[1] is None and row[0] < until_ns:
            self._write_gap(RecordingGap(row[0], until_ns, reason, 0))


def _parts(recorded: Sequence[RecordedObservation]) -> Iterator[Sequence[RecordedObservation]]:
    """Split observations into those of one block each."""
    begin = length = 0
    for at, one in enumerate(recorded):
        length += len(one.observation.text)
        if at > begin and (length > MAX_CHARACTERS or at - begin >= MAX_ROWS):
            yield recorded[begin:at]
            begin, length = at, len(one.observation.text)
    if begin < len(recorded):
        yield recorded[begin:]
