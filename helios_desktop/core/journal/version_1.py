"""Shows the rows of a file of format version 1 as the blocks of the present format.

`reader.py` reads `block` in both cases: for an old file it is a temporary view, which computes a block when it
is read. `Writer.convert` packs the rows of an old journal into real blocks.
"""

import sqlite3
from itertools import pairwise
from typing import Final

ROWS_PER_BLOCK: Final = 1_000
_MAX_BLOCKS_PER_PAGE: Final = 100
"""Only if there are many checkpoints, a page of 4 KiB has more than one block."""
_ENDS: Final = (
    "SELECT seq FROM main.checkpoint UNION SELECT first_seq - 1 FROM main.run "
    "UNION SELECT max(seq) FROM main.observation ORDER BY 1"
)
_SCHEMA: Final = """
DROP VIEW IF EXISTS temp.old_block;
DROP TABLE IF EXISTS temp.part;
DROP TABLE IF EXISTS temp.ranked_facet;
DROP TABLE IF EXISTS temp.all_facets;
CREATE TEMP TABLE part (first_seq INTEGER PRIMARY KEY, last_seq, first_event, end_event);
CREATE TEMP TABLE ranked_facet AS SELECT id, row_number() OVER (ORDER BY id) - 1 AS place FROM main.facet;
CREATE UNIQUE INDEX temp.ranked_facet_id ON ranked_facet (id);
CREATE TEMP TABLE all_facets AS SELECT json_group_array(json_array(type, node, observer, severity, is_derived)) AS text
    FROM (SELECT * FROM main.facet ORDER BY id);
CREATE TEMP VIEW old_block AS SELECT
    first_seq,
    last_seq,
    (SELECT received_ns FROM main.observation WHERE seq = first_seq) AS first_ns,
    (SELECT received_ns FROM main.observation WHERE seq = last_seq) AS last_ns,
    first_event,
    end_event,
    (SELECT text FROM all_facets) AS facets,
    (SELECT json_group_array(count) FROM (
        SELECT sum(count) AS count FROM (
            SELECT place, 0 AS count FROM ranked_facet UNION ALL
            SELECT place, 1 FROM main.event JOIN ranked_facet ON ranked_facet.id = event.facet
            WHERE event.id >= first_event AND event.id < end_event
        ) GROUP BY place ORDER BY place
    )) AS counts,
    (SELECT json_group_array(json_array(minute, count, critical)) FROM (
        SELECT at_ns / 60000000000 AS minute, count(*) AS count, sum(severity >= 3) AS critical
        FROM main.event JOIN main.facet ON facet.id = event.facet
        WHERE event.id >= first_event AND event.id < end_event GROUP BY minute ORDER BY minute
    )) AS minutes,
    1 AS is_packed,
    NULL AS words,
    (SELECT coalesce(group_concat(line, char(10)), '') FROM (
        SELECT json_array(event.id - first_event, at_ns, place, seq - first_seq, summary, json(told)) AS line
        FROM main.event JOIN ranked_facet ON ranked_facet.id = event.facet
        WHERE event.id >= first_event AND event.id < end_event ORDER BY event.id
    )) AS events,
    (SELECT group_concat(line, char(10)) FROM (
        WITH RECURSIVE number (seq) AS (SELECT first_seq UNION ALL SELECT seq + 1 FROM number WHERE seq < last_seq)
        SELECT CASE WHEN received_ns IS NULL THEN 'null'
            ELSE json_array(received_ns, observer.text, epoch, kind, observation.text, source.text, status) END AS line
        FROM number LEFT JOIN main.observation USING (seq)
        LEFT JOIN main.name AS observer ON observer.id = observation.observer
        LEFT JOIN main.name AS source ON source.id = observation.source ORDER BY seq
    )) AS observations
FROM part;
"""
_PRESENT: Final = """
CREATE TEMP VIEW block AS SELECT * FROM old_block;
CREATE TEMP VIEW run AS SELECT *, (
    SELECT text ->> '$.by_ns' FROM main.observation WHERE seq = first_seq AND kind = 4 AND json_valid(text)
) AS clock_change_ns FROM main.run;
"""


def present(connection: sqlite3.Connection) -> None:
    """Let a file of version 1 look like one of the present version, for this connection. Takes some milliseconds."""
    find_blocks(connection)
    connection.executescript(_PRESENT)


def find_blocks(connection: sqlite3.Connection) -> None:
    """Create the temporary view `old_block`, with the blocks into which the rows can be packed."""
    connection.executescript(_SCHEMA)
    ask = connection.execute
    parts: list[tuple[int, int]] = []
    (first,) = ask("SELECT min(seq) FROM main.observation").fetchone()
    ends = [end for (end,) in ask(_ENDS) if end is not None and first is not None and end >= first]
    most = _MAX_BLOCKS_PER_PAGE * ask("PRAGMA page_count").fetchone()[0]
    for before, end in pairwise([-(2**63), *ends]):
        after = before
        while True:
            begin, last = ask(
                "SELECT min(seq), max(seq) FROM (SELECT seq FROM main.observation WHERE seq > ? AND seq <= ? "
                "ORDER BY seq LIMIT 1)",
                (after, end),
            ).fetchone()
            if begin is None:
                break
            if begin <= after or len(parts) > most:
                raise sqlite3.DatabaseError("its rows are out of order")  # reading them would never end
            (last,) = ask(
                "SELECT seq FROM main.observation WHERE seq <= ? ORDER BY seq DESC LIMIT 1",
                (min(end, begin + ROWS_PER_BLOCK - 1),),
            ).fetchone()
            parts.append((begin, last))
            after = last
    first_event, end_event = ask(
        "SELECT (SELECT coalesce(min(id), 0) FROM main.event), (SELECT coalesce(max(id) + 1, 0) FROM main.event)"
    ).fetchone()
    events = [first_event, *(_first_event(connection, begin, first_event, end_event) for begin, _last in parts[1:])]
    for at in range(1, len(events)):
        events[at] = max(events[at], events[at - 1])
    rows = zip(parts, pairwise([*events, end_event]), strict=False)
    connection.executemany("INSERT INTO part VALUES (?, ?, ?, ?)", [(*seqs, *numbers) for seqs, numbers in rows])
    connection.commit()


def _first_event(connection: sqlite3.Connection, seq: int, first: int, end: int) -> int:
    """Return the number of the first event that was reported from `seq` on (binary search), or `end`.

    Event numbers rise with their observations, except for the few events that a later observation completed.
    """
    while first < end:
        middle = (first + end) // 2
        row = connection.execute(
            "SELECT id, seq >= ? FROM main.event WHERE id >= ? ORDER BY id LIMIT 1", (seq, middle)
        ).fetchone()
        if row is None or row[1]:
            end = middle
        else:
            first = row[0] + 1
    return first
