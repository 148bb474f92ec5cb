"""Copies parts of a recording into another file: first finds the slice of each run in a time range, then copies blocks.

A block is copied unread, except where a slice begins or ends within it.
"""

import dataclasses
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from helios_desktop.core.journal.block import (
    BLOCK_COLUMNS,
    BlockHeader,
    compressed,
    decode_block,
    encode_block,
    inflated,
)
from helios_desktop.core.journal.notes import COLUMNS, Note, put
from helios_desktop.core.journal.reader import LAST, CheckpointRow, JournalReader, RunRow
from helios_desktop.core.journal.writer import INSERT_BLOCK, NOT_FETCHED, RecordingGap
from helios_desktop.core.model.observation import Observation


@dataclass(frozen=True)
class Within:
    """The time range [since_ns, until_ns). None means that there is no limit."""

    since_ns: int | None = None
    until_ns: int | None = None

    @property
    def min_ns(self) -> int:
        """The start, or the lowest possible time if there is none."""
        return -(2**63) if self.since_ns is None else self.since_ns

    @property
    def max_ns(self) -> int:
        """The end (exclusive), or the highest possible time if there is none."""
        return LAST if self.until_ns is None else self.until_ns


@dataclass(frozen=True)
class TimeSlice:
    """Observations `first_seq` to `last_seq` of one run, and its events from `first_event` to below `end_event`.

    is_begun: the run has earlier observations, or an earlier checkpoint
    is_ended: the run has no later observations
    """

    path: Path
    run: RunRow
    first_seq: int
    last_seq: int
    first_event: int
    end_event: int
    first_ns: int
    last_ns: int
    is_begun: bool
    is_ended: bool

    @property
    def observations(self) -> int:
        """The maximum number of observations: some numbers can be missing."""
        return self.last_seq - self.first_seq + 1

    @property
    def clock_change_ns(self) -> int | None:
        """By how much the clock was set before it, if its run began because of that."""
        return self.run.clock_change_ns if self.first_seq == self.run.first_seq else None


def stretches(reader: JournalReader, within: Within) -> list[TimeSlice]:
    """Return the slice of each run that was received in the time range, in order. Runs without any are left out."""
    runs = reader.runs()
    ends = [(run, following.first_seq - 1) for run, following in pairwise(runs)]
    if runs:
        ends.append((runs[-1], LAST))
    found = (_run_slice(reader, run, end, within) for run, end in ends)
    return [one for one in found if one is not None]


def _run_slice(reader: JournalReader, run: RunRow, end: int, within: Within) -> TimeSlice | None:
    with reader.snapshot() as all_blocks:
        blocks = [block for block in all_blocks if run.first_seq <= block.first_seq <= end]
        if not blocks:
            return None
        begin, end = blocks[0].first_seq, blocks[-1].last_seq
        first = reader.first_from(begin, end, within.min_ns)
        last = reader.first_from(begin, end, within.max_ns) - 1
        has_state = reader.connection.execute(
            "SELECT 1 FROM checkpoint WHERE run = ? AND seq < ? LIMIT 1", (run.id, first)
        ).fetchone()
        return _time_slice(
            reader,
            TimeSlice(reader.path, run, first, last, 0, 0, 0, 0, first > begin or has_state is not None, last == end),
        )


def _time_slice(reader: JournalReader, wanted: TimeSlice) -> TimeSlice | None:
    """Return a slice without missing observations at its ends, with its times and events. None if it has none."""
    with reader.snapshot() as all_blocks:
        blocks = [one for one in all_blocks if one.last_seq >= wanted.first_seq and one.first_seq <= wanted.last_seq]
        found = [
            (seq, observation.received_ns)
            for block in dict.fromkeys((blocks[0], blocks[-1]) if blocks else ())
            for seq, observation in enumerate(reader.observations_of_block(block), block.first_seq)
            if observation is not None and wanted.first_seq <= seq <= wanted.last_seq
        ]
        if not found:
            return None
        (first, first_ns), (last, last_ns) = found[0], found[-1]
        return dataclasses.replace(
            wanted,
            first_seq=first,
            last_seq=last,
            first_event=_first_event(reader, blocks[0], first),
            end_event=_first_event(reader, blocks[-1], last + 1),
            first_ns=first_ns,
            last_ns=last_ns,
        )


def _first_event(reader: JournalReader, block: BlockHeader, seq: int) -> int:
    """Return the number of the first event in a block that was reported from `seq` on, or of the next one after it."""
    if seq <= block.first_seq:
        return block.first_event
    if seq > block.last_seq:
        return block.end_event
    # Event numbers rise with their observations, except for those that a later observation completed.
    events = reader.events_of_block(block)
    return next((event.number for event in events if event.seq >= seq), block.end_event)


def unbroken(reader: JournalReader, time_slice: TimeSlice) -> list[TimeSlice]:
    """Split a slice at the holes that retention left. Each part except the first begins at a checkpoint."""
    with reader.snapshot() as blocks:
        checkpoints = reader.connection.execute(
            "SELECT seq FROM checkpoint WHERE run = ? AND seq >= ? AND seq < ?",
            (time_slice.run.id, time_slice.first_seq, time_slice.last_seq),
        )
        states = {seq for (seq,) in checkpoints.fetchall()}
        begins = [
            after.first_seq
            for before, after in pairwise(blocks)
            if after.first_seq - 1 in states and before.last_seq < after.first_seq - 1
        ]
        parts = []
        for begin, end in pairwise([time_slice.first_seq, *begins, time_slice.last_seq + 1]):
            part = _time_slice(reader, dataclasses.replace(time_slice, first_seq=begin, last_seq=end - 1))
            if part is not None:
                is_first, is_last = begin == time_slice.first_seq, end > time_slice.last_seq
                parts.append(
                    dataclasses.replace(
                        part,
                        is_begun=time_slice.is_begun or not is_first,
                        is_ended=time_slice.is_ended and is_last,
                    )
                )
        return parts


def slice_before(reader: JournalReader, time_slice: TimeSlice, seq: int) -> TimeSlice | None:
    """Return the part of a slice before an observation, None if there is nothing before it."""
    return _time_slice(reader, dataclasses.replace(time_slice, last_seq=seq - 1, is_ended=False))


def slice_from(reader: JournalReader, time_slice: TimeSlice, at_ns: int) -> TimeSlice | None:
    """Return the part of a slice from a time on, None if there is nothing after it."""
    first = reader.first_from(time_slice.first_seq, time_slice.last_seq, at_ns)
    return _time_slice(reader, dataclasses.replace(time_slice, first_seq=first, is_begun=True))


def find_observation(reader: JournalReader, time_slice: TimeSlice, observation: Observation) -> int | None:
    """Return the number of the first equal observation in a slice, None if there is none."""
    at_ns = observation.received_ns
    if not time_slice.first_ns <= at_ns <= time_slice.last_ns:
        return None
    first = reader.first_from(time_slice.first_seq, time_slice.last_seq, at_ns)
    for seq, other in reader.observations(first - 1, time_slice.last_seq):
        if other == observation:
            return seq
        if other.received_ns > at_ns:
            break
    return None


@dataclass(frozen=True)
class CopyPart:
    """A slice, and how it changes in the new file.

    seq_shift, event_shift: added to its numbers
    is_continued:  it continues the run of the part before it
    first_event:   the number, in the source, of the first event after its start
    states:        checkpoints that replace those of the same number in the source
    """

    time_slice: TimeSlice
    first_event: int
    seq_shift: int = 0
    event_shift: int = 0
    is_continued: bool = False
    states: Sequence[CheckpointRow] = field(default=())


def copy_part(
    reader: JournalReader, connection: sqlite3.Connection, part: CopyPart, step: Callable[[int], None]
) -> None:
    """Copy one part of a file into another one, in a transaction.

    step: called with the number of observations that were copied; it may raise to cancel
    """
    with reader.snapshot() as blocks, connection:
        _copy_rows(reader, connection, part, blocks, _begin_run(connection, part), step)


def insert_part(
    reader: JournalReader,
    connection: sqlite3.Connection,
    part: CopyPart,
    gap_since_ns: int,
    join: Callable[[bytes], tuple[Sequence[CheckpointRow], bytes]] | None,
) -> bool:
    """Insert one part at the end of a gap that a `NewRun` has left, and shorten the gap, in one transaction.

    Return False if there is no room for it: retention has deleted the gap, or the clock was far ahead once, so that no
    numbers are left.

    join: if the run after the gap can be the same one, takes its first samples. Returns the first checkpoints of the
        part with those that belong there, and the others
    """
    time_slice = part.time_slice
    start_ns = time_slice.first_ns if time_slice.is_begun else time_slice.run.started_ns
    with reader.snapshot() as blocks, connection:
        ask = connection.execute
        gap = gap_since_ns, NOT_FETCHED
        found = ask("SELECT until_ns FROM gap WHERE since_ns = ? AND reason = ?", gap).fetchone()
        if found is None:
            return False
        (until_ns,) = found
        ask("UPDATE gap SET until_ns = ? WHERE since_ns = ? AND reason = ?", (start_ns, *gap))
        run, next_seq, next_event = ask(
            "SELECT id, first_seq, first_event FROM run WHERE started_ns >= ? ORDER BY started_ns, first_seq LIMIT 1",
            (until_ns - 1,),
        ).fetchone()
        state = ask("SELECT samples FROM checkpoint WHERE seq = ?", (next_seq - 1,)).fetchone()
        if state is None:
            join = None  # the run after the gap begins there
        # The checkpoint of another run has a number of its own.
        last_seq = next_seq - (1 if join else 2)
        part = dataclasses.replace(
            part,
            time_slice=dataclasses.replace(time_slice, run=dataclasses.replace(time_slice.run, started_ns=start_ns)),
            seq_shift=last_seq - time_slice.last_seq,
            event_shift=next_event - time_slice.end_event,
        )
        first_seq, first_event = time_slice.first_seq + part.seq_shift, part.first_event + part.event_shift
        used_seq, used_event = ask(
            "SELECT last_seq, end_event FROM block WHERE first_seq < ? ORDER BY first_seq DESC LIMIT 1", (next_seq,)
        ).fetchone() or (0, 0)
        if first_seq - 1 <= used_seq or first_event < used_event:
            connection.rollback()
            return False
        if join is None:
            run = _begin_run(connection, part)
        else:
            states, samples = join(inflated(state[0]))
            part = dataclasses.replace(part, states=states)
            ask("UPDATE checkpoint SET samples = ? WHERE seq = ?", (compressed(samples), next_seq - 1))
            ask(
                "UPDATE run SET started_ns = ?, first_seq = ?, first_event = ?, clock_change_ns = ? WHERE id = ?",
                (start_ns, first_seq, first_event, time_slice.clock_change_ns, run),
            )
        _copy_rows(reader, connection, part, blocks, run, lambda _count: None)
        # A gateway behind another one can have gaps that it will still fill.
        gaps = gaps_within(reader, Within(start_ns, until_ns))
        copy_gaps(connection, [one for one in gaps if one.reason != NOT_FETCHED])
    return True


def _copy_rows(
    reader: JournalReader,
    connection: sqlite3.Connection,
    part: CopyPart,
    blocks: Sequence[BlockHeader],
    run: int,
    step: Callable[[int], None],
) -> None:
    time_slice = part.time_slice
    for block in blocks:
        if block.last_seq >= time_slice.first_seq and block.first_seq <= time_slice.last_seq:
            _copy_block(reader, connection, part, block)
            step(block.last_seq - block.first_seq + 1)
    _copy_checkpoints(reader, connection, part, run)


def _copy_block(reader: JournalReader, connection: sqlite3.Connection, part: CopyPart, block: BlockHeader) -> None:
    time_slice = part.time_slice
    first_seq, first_event = max(block.first_seq, time_slice.first_seq), max(block.first_event, time_slice.first_event)
    end_event = min(block.end_event, time_slice.end_event)
    row: Sequence[Any] = reader.connection.execute(
        f"SELECT {BLOCK_COLUMNS} FROM block WHERE first_seq = ?",  # noqa: S608 - our own names
        (block.first_seq,),
    ).fetchone()
    is_whole = (
        first_seq == block.first_seq
        and block.last_seq <= time_slice.last_seq
        and (first_event, end_event) == (block.first_event, block.end_event)
    )
    if not is_whole or row[10] is None:
        found = decode_block(row)
        events = [event for event in found.events if first_event <= event.number < end_event]
        observations = found.observations[first_seq - block.first_seq : time_slice.last_seq - block.first_seq + 1]
        row = encode_block(first_seq, first_event, observations, events, is_packed=bool(row[9]))
    shifts = (part.seq_shift, part.seq_shift, 0, 0, part.event_shift, part.event_shift)
    numbers = [number + shift for number, shift in zip(row, shifts, strict=False)]
    connection.execute(INSERT_BLOCK, (*numbers, *row[6:]))


def copy_gaps(connection: sqlite3.Connection, gaps: Sequence[RecordingGap]) -> None:
    """Add gaps that are not there yet, in order of time."""
    columns = "since_ns, until_ns, reason, lost"
    rows = connection.execute(f"SELECT {columns} FROM gap").fetchall()  # noqa: S608 - our own names
    known = [RecordingGap(*row) for row in rows]
    all_gaps = sorted(dict.fromkeys([*known, *gaps]), key=lambda gap: (gap.since_ns, gap.until_ns))
    connection.execute("DELETE FROM gap")
    for gap in all_gaps:
        connection.execute(
            f"INSERT INTO gap ({columns}) VALUES (?, ?, ?, ?)",  # noqa: S608 - our own names
            (gap.since_ns, gap.until_ns, gap.reason, gap.lost),
        )


def copy_notes(connection: sqlite3.Connection, notes: Sequence[Note], parts: Sequence[CopyPart]) -> None:
    """Add notes that are not there yet. `parts` are all parts that were copied from the file of the notes."""
    known = {Note(*row) for row in connection.execute(f"SELECT {COLUMNS} FROM note")}  # noqa: S608 - our own names
    items = {note.id for note in known}
    for note in notes:
        moved = replace(note, event=_new_event_number(note.event, parts))
        if moved in known:
            continue
        if moved.id in items:
            moved = replace(moved, id=max(items) + 1)
        put(connection, moved)
        items.add(moved.id)


def gaps_within(reader: JournalReader, within: Within) -> list[RecordingGap]:
    """Return the gaps that overlap a time range, oldest first."""
    return [gap for gap in reader.gaps() if gap.until_ns >= within.min_ns and gap.since_ns < within.max_ns]


def notes_within(reader: JournalReader, within: Within) -> list[Note]:
    """Return the notes that overlap a time range, oldest first."""
    return [
        note
        for note in reader.notes()
        if max(note.until_ns or note.at_ns, note.at_ns) >= within.min_ns and note.at_ns < within.max_ns
    ]


def _new_event_number(event: int | None, parts: Sequence[CopyPart]) -> int | None:
    if event is None:
        return None
    for part in parts:
        if part.time_slice.first_event <= event < part.time_slice.end_event:
            return event + part.event_shift
    return event


def _begin_run(connection: sqlite3.Connection, part: CopyPart) -> int:
    time_slice = part.time_slice
    ended_ns = time_slice.run.ended_ns if time_slice.is_ended else time_slice.last_ns
    if part.is_continued:
        (run,) = connection.execute("SELECT id FROM run ORDER BY first_seq DESC LIMIT 1").fetchone()
        connection.execute("UPDATE run SET ended_ns = ? WHERE id = ?", (ended_ns, run))
        return int(run)
    cursor = connection.execute(
        "INSERT INTO run (started_ns, ended_ns, first_seq, first_event, program, fold, clock_change_ns) "
        "VALUES (?, ?, ?, ?, ?, ?, ?)",
        (
            time_slice.run.started_ns,
            ended_ns,
            time_slice.first_seq + part.seq_shift,
            part.first_event + part.event_shift,
            time_slice.run.program,
            time_slice.run.fold,
            time_slice.clock_change_ns,
        ),
    )
    return cursor.lastrowid or 0


def _copy_checkpoints(reader: JournalReader, connection: sqlite3.Connection, part: CopyPart, run: int) -> None:
    time_slice = part.time_slice
    numbers = reader.connection.execute(
        "SELECT seq FROM checkpoint WHERE seq BETWEEN ? AND ? AND run = ? ORDER BY seq",
        (time_slice.first_seq, time_slice.last_seq, time_slice.run.id),
    )
    columns = "seq, at_ns, run, next_event, fold, state, samples"
    for state in part.states:
        row = (state.seq, state.at_ns, run, state.next_event, state.fold, state.state, compressed(state.samples))
        _insert_checkpoint(connection, part, row)
    for (seq,) in numbers.fetchall():
        row = reader.connection.execute(f"SELECT {columns} FROM checkpoint WHERE seq = ?", (seq,)).fetchone()  # noqa: S608 - ours
        _insert_checkpoint(connection, part, (*row[:2], run, *row[3:]))


def _insert_checkpoint(connection: sqlite3.Connection, part: CopyPart, row: tuple[Any, ...]) -> None:
    seq, at_ns, run, next_event, *rest = row
    connection.execute(
        "INSERT OR IGNORE INTO checkpoint (seq, at_ns, run, next_event, fold, state, samples) "
        "VALUES (?, ?, ?, ?, ?, ?, ?)",
        (seq + part.seq_shift, at_ns, run, next_event + part.event_shift, *rest),
    )
