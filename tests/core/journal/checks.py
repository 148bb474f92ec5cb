"""Checks that every journal must pass, and damage that every program must survive."""

import sqlite3
from collections import Counter
from contextlib import closing
from itertools import pairwise
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.block import (
    BLOCK_COLUMNS,
    MAX_ROWS,
    MINUTE_NS,
    Block,
    decode_block,
    decode_header,
    may_have,
    phrase_keys,
)
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.event_filter import may_begin, seen_text, tokens
from helios_desktop.core.model.event_types import Severity

PAGE: Final = 4_096
"""The size of a page of a journal, in bytes."""


def damage_page_of(path: Path, table: str, *, is_root: bool) -> None:
    """Overwrite the root page of a table, or one of the pages with its rows."""
    with closing(sqlite3.connect(path)) as connection:
        (page,) = connection.execute("SELECT rootpage FROM sqlite_schema WHERE name = ?", (table,)).fetchone()
    content = bytearray(path.read_bytes())
    if not is_root:
        # The places of its cells follow the 12 bytes of its header. Each cell begins with the number of a page.
        first_cell = (page - 1) * PAGE + int.from_bytes(content[(page - 1) * PAGE + 12 :][:2])
        page = int.from_bytes(content[first_cell : first_cell + 4])
    content[(page - 1) * PAGE : page * PAGE] = bytes(PAGE)
    path.write_bytes(content)


def blocks_of(connection: sqlite3.Connection) -> list[Block]:
    """Return the contents of all blocks."""
    rows = connection.execute(f"SELECT {BLOCK_COLUMNS} FROM block ORDER BY first_seq").fetchall()  # noqa: S608 - ours
    return [decode_block(row) for row in rows]


def observation_numbers(connection: sqlite3.Connection) -> list[int]:
    """Return the numbers of all observations, in order."""
    return [
        seq
        for block in blocks_of(connection)
        for seq, observation in enumerate(block.observations, block.first_seq)
        if observation is not None
    ]


def event_numbers(connection: sqlite3.Connection) -> list[int]:
    """Return the numbers of all events, in order."""
    return [event.number for block in blocks_of(connection) for event in block.events]


def pack_all(connection: sqlite3.Connection) -> None:
    """Pack all blocks, also the latest ones."""
    writer = Writer(connection)
    while writer.pack(is_ending=True):
        pass


def check_whole(connection: sqlite3.Connection) -> None:
    """Pack the file, and check it: with SQLite, and the headers and word filters of its blocks with their contents."""
    assert connection.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    check_headers(connection)
    pack_all(connection)
    check_headers(connection)
    check_words(connection)


def check_headers(connection: sqlite3.Connection) -> None:
    """Check that the headers say what is in the blocks, and that blocks end at checkpoints and runs."""
    rows = connection.execute(f"SELECT {BLOCK_COLUMNS} FROM block ORDER BY first_seq").fetchall()  # noqa: S608 - ours
    headers = [decode_header(row) for row in rows]
    for header, block in zip(headers, blocks_of(connection), strict=True):
        times = [one.received_ns for one in block.observations if one is not None]
        assert (header.first_ns, header.last_ns) == (times[0], times[-1])
        assert len(block.observations) <= MAX_ROWS
        counted = Counter(event.facet for event in block.events)
        assert dict(zip(header.facets, header.counts, strict=True)) == counted
        minutes = Counter(event.at_ns // MINUTE_NS for event in block.events)
        critical = Counter(e.at_ns // MINUTE_NS for e in block.events if e.facet.severity >= Severity.CRITICAL)
        assert header.minutes == tuple((minute, minutes[minute], critical[minute]) for minute in sorted(minutes))
    for before, after in pairwise(headers):
        assert before.last_seq < after.first_seq
        assert before.end_event <= after.first_event
    ends = connection.execute("SELECT seq FROM checkpoint UNION SELECT first_seq - 1 FROM run").fetchall()
    assert not [end for (end,) in ends for header in headers if header.first_seq <= end < header.last_seq]


def check_words(connection: sqlite3.Connection) -> None:
    """Check that the word filters have each word of each event."""
    found = connection.execute("SELECT first_seq, words FROM block")
    filters = {first_seq: words for first_seq, words in found.fetchall() if words is not None}
    rows = connection.execute(f"SELECT {BLOCK_COLUMNS} FROM block ORDER BY first_seq").fetchall()  # noqa: S608 - ours
    texts = {
        seq: one.text
        for block in blocks_of(connection)
        for seq, one in enumerate(block.observations, block.first_seq)
        if one is not None
    }
    for row in rows:
        header, block = decode_header(row), decode_block(row)
        words: set[tuple[int, str]] = set()
        for event in block.events:
            facet = event.facet
            assert event.summary is not None
            row_text = seen_text(event.summary, facet.type, facet.node, facet.observer)
            place = header.facets.index(facet)
            words.update((place, word) for word in tokens(f"{row_text} {texts.get(event.seq, '')}"))
        for place, word in words:
            assert may_have(filters[block.first_seq], place, phrase_keys((word,)))
            if may_begin(word[:4]):
                assert may_have(filters[block.first_seq], place, phrase_keys((word[:4],)))
