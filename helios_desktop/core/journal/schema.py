"""The tables of journals and recordings, and how files of older versions are updated.

`docs/recording-format.md` describes them for others. To add a column or change a table, append to `MIGRATIONS`, add a
file of the previous version to the test fixtures, and update that document. Never change an existing statement: files
are compared with what these statements create.
"""

import sqlite3
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import cache
from typing import Final

from helios_desktop.core.journal.errors import AlteredSchemaError, SchemaError

APPLICATION_ID: Final = 0x48_45_4C_49
"""“HELI”, the `application_id` in the header of the file. `file` and this program recognise it."""

_COMMON: Final = """
-- One session of a recorder, with its own fold. `ended_ns` is null while it runs, and if the process was killed.
CREATE TABLE run (
    id INTEGER PRIMARY KEY,
    started_ns INTEGER NOT NULL,
    ended_ns INTEGER,
    first_seq INTEGER NOT NULL,
    first_event INTEGER NOT NULL,
    program TEXT NOT NULL,
    fold INTEGER NOT NULL
);
-- The folded state after `seq`. `samples` are the values of the graphs since the previous checkpoint.
CREATE TABLE checkpoint (
    seq INTEGER PRIMARY KEY,
    at_ns INTEGER NOT NULL,
    run INTEGER NOT NULL,
    next_event INTEGER NOT NULL,
    fold INTEGER NOT NULL,
    state BLOB NOT NULL,
    samples BLOB NOT NULL
);
-- Periods in which observations could not be recorded.
CREATE TABLE gap (
    id INTEGER PRIMARY KEY,
    since_ns INTEGER NOT NULL,
    until_ns INTEGER NOT NULL,
    reason TEXT NOT NULL,
    lost INTEGER NOT NULL
);
-- Bookmarks and notes: for an event, a time, or a range if `until_ns` is not null.
CREATE TABLE note (
    id INTEGER PRIMARY KEY,
    at_ns INTEGER NOT NULL,
    until_ns INTEGER,
    event INTEGER,
    text TEXT NOT NULL,
    written_ns INTEGER NOT NULL
);
CREATE TABLE meta (
    key TEXT PRIMARY KEY,
    value TEXT NOT NULL
) WITHOUT ROWID;
"""
"""The tables that are the same in all versions."""

ROWS: Final = """
-- Gateways, and the sources of REST responses.
CREATE TABLE name (
    id INTEGER PRIMARY KEY,
    text TEXT NOT NULL UNIQUE
);
-- Raw messages in the order of receipt. `kind`: 0 frame, 1 sent, 2 REST, 3 connection, 4 tick.
CREATE TABLE observation (
    seq INTEGER PRIMARY KEY,
    received_ns INTEGER NOT NULL,
    observer INTEGER NOT NULL,
    epoch INTEGER NOT NULL,
    kind INTEGER NOT NULL,
    text TEXT NOT NULL,
    source INTEGER,
    status INTEGER
);
-- There is one tick per second, which is enough to find a time, and cheaper than an index of all frames.
CREATE INDEX observation_tick ON observation (received_ns) WHERE kind = 4;
-- The properties by which events are filtered. There are few combinations, so filters select rows of this table.
CREATE TABLE facet (
    id INTEGER PRIMARY KEY,
    type TEXT NOT NULL,
    node TEXT NOT NULL,
    observer TEXT NOT NULL,
    severity INTEGER NOT NULL,
    is_derived INTEGER NOT NULL,
    UNIQUE (type, node, observer, is_derived)
);
-- Events. `told` is null if the event can be decoded from the frame of `seq`; `summary` is null until it is indexed.
CREATE TABLE event (
    id INTEGER PRIMARY KEY,
    at_ns INTEGER NOT NULL,
    facet INTEGER NOT NULL,
    seq INTEGER NOT NULL,
    summary TEXT,
    told TEXT
);
-- Only for indexed events, because writing has priority during a flood.
CREATE INDEX event_facet ON event (facet, id) WHERE summary IS NOT NULL;
-- The few events that a later observation completed need the text of that observation.
CREATE INDEX event_told ON event (seq) WHERE told IS NOT NULL;
-- Number of events per minute and facet, for counts and histograms.
CREATE TABLE tally (
    minute INTEGER NOT NULL,
    facet INTEGER NOT NULL,
    count INTEGER NOT NULL,
    PRIMARY KEY (minute, facet)
) WITHOUT ROWID;
"""
SEARCH: Final = """
-- Full text. `facet` is a word like f12, which makes the search for a common word in a rare facet fast.
CREATE VIEW searchable AS
    SELECT event.id AS id, 'f' || facet.id AS facet,
        event.summary || ' ' || facet.type || ' ' || facet.node || ' ' || facet.observer AS words,
        observation.text AS raw
    FROM event JOIN facet ON facet.id = event.facet LEFT JOIN observation ON observation.seq = event.seq;
CREATE VIRTUAL TABLE search USING fts5 (
    facet, words, raw, content = 'searchable', content_rowid = 'id', tokenize = "unicode61 remove_diacritics 0"
);
"""
"""In version 1, each observation and each event was a row. `version_1.py` reads them, and packs them into blocks."""

BLOCKS: Final = """
-- By how much the clock was set just before this run, if it began because of that.
ALTER TABLE run ADD COLUMN clock_change_ns INTEGER;
-- Observations in the order of receipt, with the events that they reported (`block.py`). A block ends at each
-- checkpoint. Recent blocks are small; later, several are packed into one.
CREATE TABLE block (
    first_seq INTEGER PRIMARY KEY,
    last_seq INTEGER NOT NULL,
    first_ns INTEGER NOT NULL,
    last_ns INTEGER NOT NULL,
    first_event INTEGER NOT NULL,
    end_event INTEGER NOT NULL,
    facets TEXT NOT NULL,
    counts TEXT NOT NULL,
    minutes TEXT NOT NULL,
    is_packed INTEGER NOT NULL,
    words BLOB,
    events BLOB NOT NULL,
    observations BLOB NOT NULL
);
CREATE INDEX block_packed ON block (is_packed, first_seq);
"""
"""What version 2 adds."""

_TO_VERSION_2: Final = (
    BLOCKS  # noqa: S608 - ours
    + """
UPDATE run SET clock_change_ns = (
    SELECT text ->> '$.by_ns' FROM observation WHERE seq = first_seq AND kind = 4 AND json_valid(text)
);
DROP VIEW IF EXISTS searchable;
DROP TABLE IF EXISTS search;
"""
)
"""The rows of a journal stay, and are packed into blocks while it is recorded (`Writer.convert`)."""

MIGRATIONS: Final[Sequence[str]] = ()
"""The statements that update a file from version n + 2 to n + 3."""

_STATISTICS: Final = frozenset(
    ("table", name, name, f"CREATE TABLE {name}({columns})")
    for name, columns in (("sqlite_stat1", "tbl,idx,stat"), ("sqlite_stat4", "tbl,idx,neq,nlt,ndlt,sample"))
)
"""Tables that SQLite adds to a file if someone runs ANALYZE."""

_SCHEMA: Final = "SELECT type, name, tbl_name, sql FROM sqlite_schema"
_Entry = tuple[str, str, str, str | None]
"""Type, name, table and SQL of a row of `sqlite_schema`."""


def version() -> int:
    """Return the current version: that of the tables above with all migrations."""
    return len(MIGRATIONS) + 2


def create(connection: sqlite3.Connection) -> None:
    """Create the tables in an empty file."""
    tables = "; ".join((_COMMON, BLOCKS, *MIGRATIONS))
    connection.executescript(
        f"BEGIN; {tables}; PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {version()}; COMMIT"
    )


def check(connection: sqlite3.Connection) -> int:
    """Return the version of a recording or journal, without reading any row of its tables.

    The schema must be exactly what this version creates: a view, a generated column or a trigger could run endlessly.
    Missing tables are allowed. Raises `SchemaError`; `sqlite3.DatabaseError` if it is not an SQLite file.
    """
    connection.execute("BEGIN")  # one snapshot, in case another process migrates the file
    try:
        (application,) = connection.execute("PRAGMA application_id").fetchone()
        (found,) = connection.execute("PRAGMA user_version").fetchone()
        if application != APPLICATION_ID:
            raise SchemaError("it is a database of another program")
        if found > version():
            later = f"a later version of this program wrote it (format {found}, this one reads up to {version()})"
            raise SchemaError(later)
        if found < 1 or not all(entry in _known_entries(found) for entry in connection.execute(_SCHEMA)):
            raise AlteredSchemaError
        return int(found)
    finally:
        connection.rollback()


def unaltered_tables(connection: sqlite3.Connection) -> set[str]:
    """Return the names of the tables that are exactly as this program creates them.

    Reading any other can take endlessly: a view can have the name of a table.
    """
    ours = _known_entries(1) | _known_entries(version())
    found: set[str] = set()
    altered: set[str] = set()
    with suppress(sqlite3.DatabaseError):  # the rest of the schema is damaged
        for entry in connection.execute(_SCHEMA):
            (found if entry in ours else altered).add(entry[1])
    return found - altered


def _known_entries(found: int) -> frozenset[_Entry]:
    """Return the rows of `sqlite_schema` that a file of this version can have.

    A journal that was updated from version 1 keeps the old tables until all their rows are in blocks.
    """
    return _entries("; ".join((_COMMON, ROWS, *((SEARCH,) if found == 1 else (BLOCKS, *MIGRATIONS[: found - 2])))))


@cache
def _entries(tables: str) -> frozenset[_Entry]:
    """Return the rows of `sqlite_schema` that these statements create."""
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(tables)
        return _STATISTICS | frozenset(connection.execute(_SCHEMA))


def migrate(connection: sqlite3.Connection, migrations: Sequence[str] = MIGRATIONS) -> None:
    """Update an older file to this version. Each step is a transaction."""
    (found,) = connection.execute("PRAGMA user_version").fetchone()
    all_migrations = (_TO_VERSION_2, *migrations)
    for number in range(found, len(all_migrations) + 1):
        try:
            connection.executescript(f"BEGIN; {all_migrations[number - 1]}; PRAGMA user_version = {number + 1}; COMMIT")
        except sqlite3.Error:
            connection.rollback()
            raise
