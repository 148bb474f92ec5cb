"""Copies what SQLite can still read of a damaged journal or recording into a new file.

SQLite finds rows through other pages, so rows below a damaged inner page are missing.
"""

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

from helios_desktop.core.journal.chunk import PUT_CHUNK, ChunkBuilder, line_of, readable_observations
from helios_desktop.core.journal.copying import copy_gaps
from helios_desktop.core.journal.database import (
    GuardedConnection,
    check_cancelled,
    check_types,
    open_damaged,
    open_recording,
)
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.manifest import MANIFEST, Manifest, decode_manifest
from helios_desktop.core.journal.schema import unaltered_tables
from helios_desktop.core.journal.writer import RecordingGap
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.system.files import size_of

DAMAGED: Final = "damaged"
"""The reason of gaps that stand for lost observations. Programs read it, so it never changes."""

_TABLES: Final[dict[str, tuple[str, Any]]] = {
    "run": (
        "id, started_ns, ended_ns, first_seq, first_event, program, fold, clock_change_ns",
        tuple[int, int, int | None, int, int, str, int, int | None],
    ),
    "chunk": ("first_seq, last_seq", tuple[int, int]),
    "gap": ("id, since_ns, until_ns, reason, lost", tuple[int, int, int, str, int]),
    "note": ("id, at_ns, until_ns, event, text, written_ns", tuple[int, int, int | None, int | None, str, int]),
}
"""The tables that are copied, with their columns, the key first, and the types of a row. The rest follows from them."""
_MAX_KEY: Final = 2**63 - 1
_PROBES: Final = 200
"""After this many keys that cannot be read, every other key is tried, then every fourth, and so on."""
_BLOB_STEP: Final = 1_024


def copy_readable(source: Path, target: Path, step: Callable[[float], None]) -> int:
    """Copy all readable rows into a new file, and return how many observations are missing, at least.

    The new file has no events: they must be derived again. `source` is not changed.

    step: called with the part that is done, from 0 to 1; it may raise
    Raises `DamagedError` if no observation can be read, OSError and `sqlite3.Error`.
    """
    with closing(open_damaged(source)) as damaged, closing(open_recording(target)) as copy:
        return _Recovery(damaged, copy, size_of(source), step).run()


class _Recovery:
    def __init__(
        self, source: GuardedConnection, target: sqlite3.Connection, size: int, step: Callable[[float], None]
    ) -> None:
        self._source = source
        self._target = target
        self._size = size
        self._step = step
        self._read_size = 0
        self._tables: set[str] = set()
        self._losses: list[RecordingGap] = []
        self._chunk: ChunkBuilder | None = None
        self._count = 0
        self._last_seq: int | None = None
        self._last_ns: int | None = None

    def run(self) -> int:
        tables = self._tables = unaltered_tables(self._source)
        with self._target:
            if "meta" in tables:
                self._copy_meta()
            for table in ("run", "gap", "note"):
                if table in tables:
                    for row, _is_after_damage in self._rows(table):
                        self._insert(table, row)
            self._last_seq, self._last_ns = self._start()
            if "chunk" in tables:
                self._copy_observations()
            self._add_missing_runs()
            return self._write_losses()

    def _rows(self, table: str) -> Iterator[tuple[tuple[Any, ...], bool]]:
        """Yield the readable rows by key, each with whether rows before it could not be read."""
        columns, kind = _TABLES[table]
        key = columns.partition(",")[0]
        # Only the table's own pages are needed, so that a damaged index does no harm.
        select = f"SELECT {columns} FROM {table} NOT INDEXED WHERE {key} >= ? ORDER BY {key}"  # noqa: S608 - ours
        first = 0
        while True:
            try:
                for row in self._source.execute(select, (first,)):
                    self._check(row, first, kind)
                    yield row, False
                    first = row[0] + 1
            except (sqlite3.DatabaseError, DamagedError):
                # Python reads one row ahead, so the next row may still be readable.
                found = self._next_readable(f"{select} LIMIT 1", first, kind)
                if found is None:
                    return
                yield found
                first = found[0][0] + 1
            else:
                return

    def _next_readable(self, select: str, first: int, kind: Any) -> tuple[tuple[Any, ...], bool] | None:
        """Return the next readable row from key `first` on, and whether rows before it could not be read."""
        failures, distance, is_after_damage = 0, 1, False
        while first <= _MAX_KEY:
            try:
                row = self._source.execute(select, (first,)).fetchone()
                if row is not None:
                    self._check(row, first, kind)
            except (sqlite3.DatabaseError, DamagedError):
                check_cancelled()
                failures, is_after_damage = failures + 1, True
                distance = 1 << failures // _PROBES
                first += distance
                if failures % _PROBES == 0:
                    self._report_progress()
                continue
            if distance == 1:
                return None if row is None else (row, is_after_damage)
            # Rows between the last two probes may be readable.
            first, failures, distance = first - distance + 1, 0, 1
        return None

    def _check(self, row: tuple[Any, ...], first: int, kind: Any) -> None:
        """Raise `DamagedError` for a row that this program did not write."""
        check_types(kind, row)
        # The pages of a hostile file can refer to each other, so that it seems to have endless rows.
        if row[0] < first:
            raise DamagedError("its rows are out of order")
        if self._read_size > self._size:
            raise DamagedError("it contains an impossible size")

    def _insert(self, table: str, row: tuple[Any, ...]) -> None:
        places = ", ".join("?" * len(row))
        self._target.execute(f"INSERT OR IGNORE INTO {table} ({_TABLES[table][0]}) VALUES ({places})", row)  # noqa: S608 - ours

    def _copy_meta(self) -> None:
        for order in ("ASC", "DESC"):  # from both ends up to the damage
            with suppress(sqlite3.DatabaseError, DamagedError):
                for row in self._source.execute(f"SELECT key, value FROM meta ORDER BY key {order}"):  # noqa: S608 - ours
                    self._target.execute("INSERT OR IGNORE INTO meta VALUES (?, ?)", check_types(tuple[str, str], row))

    def _copy_observations(self) -> None:
        is_after_damage = False
        for (first_seq, last_seq), is_row_after_damage in self._rows("chunk"):
            is_after_damage |= is_row_after_damage
            seq = first_seq - 1
            for seq, observation in enumerate(readable_observations(self._read_blob(first_seq)), first_seq):
                if observation is not None and (not self._count or seq > (self._last_seq or 0)):
                    self._add(seq, observation, is_after_damage=is_after_damage)
                is_after_damage = observation is None
            is_after_damage |= seq < last_seq
            self._write_chunk()
            self._report_progress()

    def _read_blob(self, first_seq: int) -> bytes:
        """Return the compressed observations of a chunk, up to the first page that cannot be read."""
        parts: list[bytes] = []
        with suppress(sqlite3.Error), self._source.blobopen("chunk", "observations", first_seq, readonly=True) as blob:
            while part := blob.read(_BLOB_STEP):
                parts.append(part)
                self._read_size += len(part)
        return b"".join(parts)

    def _add(self, seq: int, observation: Observation, *, is_after_damage: bool) -> None:
        last_seq, received_ns = self._last_seq, observation.received_ns
        if is_after_damage and last_seq is not None and seq > last_seq + 1:
            since_ns = min(self._last_ns or received_ns, received_ns)
            self._losses.append(RecordingGap(since_ns, received_ns, DAMAGED, seq - last_seq - 1))
        if self._chunk is None or self._chunk.is_full or self._chunk.next_seq != seq:
            self._write_chunk()
            self._chunk = ChunkBuilder(seq, 0)
        self._chunk.add(line_of(observation))
        self._count += 1
        self._last_seq, self._last_ns = seq, received_ns

    def _write_chunk(self) -> None:
        if self._chunk is not None:
            self._target.execute(PUT_CHUNK, self._chunk.row())
            self._chunk = None

    def _start(self) -> tuple[int | None, int | None]:
        """Return the number before the first observation, and when the recording began, if they are known."""
        (first_seq,) = self._target.execute("SELECT min(first_seq) FROM run").fetchone()
        manifest = self._manifest()
        return None if first_seq is None else first_seq - 1, None if manifest is None else manifest.first_ns

    def _manifest(self) -> Manifest | None:
        row = self._target.execute("SELECT value FROM meta WHERE key = ?", (MANIFEST,)).fetchone()
        return None if row is None else decode_manifest(row[0])

    def _report_progress(self) -> None:
        self._step(min(1.0, self._read_size / max(1, self._size)))

    def _add_missing_runs(self) -> None:
        """Make sure that each observation belongs to a run, and that runs are in order."""
        execute = self._target.execute
        runs = execute("SELECT id, first_seq, first_event FROM run ORDER BY id").fetchall()
        for before, after in pairwise(runs):
            if after[1] <= before[1] or after[2] < before[2]:
                execute("DELETE FROM run WHERE id >= ?", (after[0],))
                break
        execute(
            "INSERT INTO run (id, started_ns, first_seq, first_event, program, fold) "
            "SELECT coalesce((SELECT min(id) FROM run), 1) - 1, first_ns, first_seq, "
            "min(first_ns / 1000, coalesce((SELECT min(first_event) FROM run), first_ns)), '', 0 "
            "FROM (SELECT first_seq, first_ns FROM chunk ORDER BY first_seq LIMIT 1) "
            "WHERE first_seq < coalesce((SELECT min(first_seq) FROM run), first_seq + 1)"
        )

    def _write_losses(self) -> int:
        """Add the gaps, and return how many observations are missing in all."""
        count, last_ns, losses = self._count, self._last_ns, self._losses
        if not count or last_ns is None:
            raise DamagedError("no observation can be read")
        manifest = self._manifest()
        # The manifest of a recording has the exact number. Numbers can also be missing between two runs.
        lost = sum(loss.lost for loss in losses) + self._lost_at_end()
        if manifest is not None:
            lost = max(0, manifest.observations - count)
        rest, gaps = lost, list[RecordingGap]()
        for loss in losses:
            share = min(loss.lost, rest)
            rest -= share
            gaps.append(RecordingGap(loss.since_ns, loss.until_ns, DAMAGED, share))
        until_ns = last_ns if manifest is None or manifest.last_ns is None else max(last_ns, manifest.last_ns)
        gaps.append(RecordingGap(last_ns, until_ns, DAMAGED, rest))
        copy_gaps(self._target, [gap for gap in gaps if gap.lost])
        return lost

    def _lost_at_end(self) -> int:
        """Return how many observations are missing after the last one, as far as any table shows."""
        last_seq, lost = self._last_seq or 0, 0
        for table, column in (("chunk", "last_seq"), ("checkpoint", "seq"), ("event", "seq")):
            if table in self._tables:
                with suppress(sqlite3.DatabaseError, DamagedError):
                    row = self._source.execute(f"SELECT {column} FROM {table} ORDER BY rowid DESC LIMIT 1").fetchone()  # noqa: S608 - ours
                    if row is not None:
                        lost = max(lost, check_types(tuple[int], row)[0] - last_seq)
        return lost
