"""Find the parts of a journal that notes protect from retention: each note's surroundings and its incidents."""

import sqlite3
import zlib
from collections.abc import Iterator
from typing import Final, NamedTuple

import msgspec

from helios_desktop.core.journal.events import EVENT_COLUMNS, StoredEvent, incident_event_numbers
from helios_desktop.core.model.compression import decompress
from helios_desktop.core.model.incident import Incident
from helios_protocol.timestamps import NS, EpochNs

NOTE_MARGIN_NS: Final = 60 * NS
"""Time before and after a note or its incident that is also protected."""
_NO_EVENT: Final = -1
_NOTES: Final = "SELECT at_ns, coalesce(until_ns, at_ns), coalesce(event, :none), coalesce(event, :none) FROM note"
_RUN_ENDS: Final = """
WITH bounds AS (SELECT id, lead(first_seq, 1, 9e18) OVER (ORDER BY first_seq) AS end_seq FROM run)
SELECT state, coalesce(
    (SELECT last_ns FROM chunk WHERE first_seq > seq AND first_seq < end_seq ORDER BY first_seq DESC LIMIT 1), at_ns)
FROM checkpoint JOIN bounds ON bounds.id = checkpoint.run
WHERE seq IN (SELECT max(seq) FROM checkpoint GROUP BY run) ORDER BY seq
"""
"""Query for each run's last checkpoint, and the time at which the run's data ends."""

_IncidentKey = tuple[str, EpochNs]


class NotedRange(NamedTuple):
    """A time range and a range of event numbers that must not be deleted. Both are inclusive."""

    since_ns: EpochNs
    until_ns: EpochNs
    first_event: int = _NO_EVENT
    last_event: int = _NO_EVENT

    def is_near(self, since_ns: EpochNs, until_ns: EpochNs) -> bool:
        """Return whether a period comes within `NOTE_MARGIN_NS` of the time range."""
        return self.since_ns - NOTE_MARGIN_NS <= until_ns and since_ns <= self.until_ns + NOTE_MARGIN_NS

    def has_events(self, first: int, end: int) -> bool:
        """Return whether any of the event numbers in [first, end) is protected."""
        return max(first, self.first_event) < min(end, self.last_event + 1)


class _OpenIncident(msgspec.Struct):
    subject: str
    opened_ns: EpochNs


class _State(msgspec.Struct):
    """The part of a checkpoint's state that identifies the open incidents."""

    open_incidents: tuple[_OpenIncident, ...] = ()


def read_noted_ranges(connection: sqlite3.Connection) -> list[NotedRange]:
    """Return the range of each note, and of each incident that was ongoing near a note.

    The ranges are derived anew on each call, so they grow with an open incident and disappear with their note.
    """
    notes = [NotedRange(*row) for row in connection.execute(_NOTES, {"none": _NO_EVENT})]
    if not notes:
        return []

    incidents = _incident_ranges(connection)
    return notes + [span for span in incidents if any(span.is_near(note.since_ns, note.until_ns) for note in notes)]


def _incident_ranges(connection: sqlite3.Connection) -> Iterator[NotedRange]:
    # An unchanged incident has no events, even across launches, so only the states show how long it stayed open.
    open_until_ns = dict(_open_incidents(connection))

    select = f"SELECT {EVENT_COLUMNS} FROM event WHERE id = ?"  # noqa: S608 - trusted SQL
    for numbers in incident_event_numbers(connection):
        event = StoredEvent(*connection.execute(select, (numbers[-1],)).fetchone()).event()
        if event is not None and isinstance(event.body, Incident):
            incident = event.body
            until_ns = max(event.at_ns, open_until_ns.pop(incident.key, 0))
            yield NotedRange(min(incident.earliest_ns, incident.opened_ns), until_ns, numbers[0], numbers[-1])

    # The events of these incidents expired before they had a note.
    for (_subject, opened_ns), until_ns in open_until_ns.items():
        yield NotedRange(opened_ns, until_ns)


def _open_incidents(connection: sqlite3.Connection) -> Iterator[tuple[_IncidentKey, EpochNs]]:
    """Yield the incidents that were open at the end of each run with that run's end time, oldest run first."""
    for stored, end_ns in connection.execute(_RUN_ENDS).fetchall():
        try:
            state = msgspec.json.decode(decompress(stored), type=_State)
        except zlib.error, msgspec.MsgspecError:
            continue  # a launch cannot continue from this state either
        for incident in state.open_incidents:
            yield (incident.subject, incident.opened_ns), end_ns
