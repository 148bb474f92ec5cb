"""Journal integrity checks and corruption helpers."""

import sqlite3
from collections import Counter
from contextlib import closing
from itertools import pairwise
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.chunk import MAX_LINES, ChunkHeader, ChunkLine, decode_counts, decode_lines
from helios_desktop.core.journal.events import periodic_events

PAGE: Final = 4_096
"""The journal's SQLite page size, in bytes."""


def damage_page_of(path: Path, table: str, *, is_root: bool) -> None:
    """Zero a table's root page, or its first child page if `is_root` is false."""
    with closing(sqlite3.connect(path)) as connection:
        (page,) = connection.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", (table,)).fetchone()
    content = bytearray(path.read_bytes())
    if not is_root:
        # Cell offsets follow the 12-byte page header. Each cell starts with a child page number.
        first_cell = (page - 1) * PAGE + int.from_bytes(content[(page - 1) * PAGE + 12 :][:2])
        page = int.from_bytes(content[first_cell : first_cell + 4])
    content[(page - 1) * PAGE : page * PAGE] = bytes(PAGE)
    path.write_bytes(content)


def chunks_of(connection: sqlite3.Connection) -> list[tuple[ChunkHeader, list[ChunkLine]]]:
    """Return the headers and lines of all chunks."""
    rows = connection.execute("SELECT * FROM chunk ORDER BY first_seq").fetchall()
    return [(header := ChunkHeader(*row[:6]), decode_lines(row[-1], header)) for row in rows]


def observation_numbers(connection: sqlite3.Connection) -> list[int]:
    """Return all observation sequence numbers, in order."""
    return [seq for header, _lines in chunks_of(connection) for seq in range(header.first_seq, header.last_seq + 1)]


def event_numbers(connection: sqlite3.Connection) -> list[int]:
    """Return all event IDs in order, from both the `event` table and periodic messages."""
    periodic = [event.id for header, lines in chunks_of(connection) for event in periodic_events(lines, header)]
    return sorted(periodic + [number for (number,) in connection.execute("SELECT id FROM event")])


def check_journal_integrity(connection: sqlite3.Connection) -> None:
    """Check the integrity of the database, the full-text index and the chunk headers."""
    assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    with connection:
        connection.execute("INSERT INTO event_text (event_text, rank) VALUES ('integrity-check', 1)")
    check_headers(connection)


def check_headers(connection: sqlite3.Connection) -> None:
    """Check that chunk headers match their contents, and that no chunk spans a checkpoint or run boundary."""
    chunks = chunks_of(connection)
    headers = [header for header, _lines in chunks]
    all_counts = connection.execute("SELECT periodic FROM chunk ORDER BY first_seq").fetchall()
    for (header, lines), (counts,) in zip(chunks, all_counts, strict=True):
        assert header.first_ns == lines[0].received_ns
        assert header.last_ns == lines[-1].received_ns
        assert len(lines) <= MAX_LINES
        assert Counter((event.observer, event.type) for event in periodic_events(lines, header)) == {
            (observer, name): count
            for observer, by_type in decode_counts(counts).items()
            for name, count in by_type.items()
        }
    for before, after in pairwise(headers):
        assert before.last_seq < after.first_seq
        assert before.end_event <= after.first_event
    assert event_numbers(connection) == [
        number for header in headers for number in range(header.first_event, header.end_event)
    ]
    ends = connection.execute("SELECT seq FROM checkpoint UNION SELECT first_seq - 1 FROM run").fetchall()
    assert not [end for (end,) in ends for header in headers if header.first_seq <= end < header.last_seq]
