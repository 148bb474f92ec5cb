"""Reads the incidents of a journal or a recording, without reading all of it."""

from pathlib import Path

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.incident_list import IncidentRow, incident_rows


def read_incident_rows(path: Path, wanted: EventFilter, limit: int, *, is_latest: bool = False) -> list[IncidentRow]:
    """Return the incidents of the first or the latest `limit` events that pass a filter; none after an error."""
    try:
        with JournalReader(path) as reader:
            search = Search(reader, wanted)
            found = search.older(LAST, limit) if is_latest else search.newer(0, limit)
            numbers = found.numbers.tolist()
            events = [event for number in numbers if (event := reader.event(number)) is not None]
            # A run that was killed has no end of its own, but each one has a last observation.
            lasts = [reader.last_chunk("first_seq < ?", run.first_seq) for run in reader.runs()[1:]]
            ends_ns = [chunk.last_ns for chunk in (*lasts, reader.last_chunk()) if chunk is not None]
    except FAILURES:
        return []  # the replay, or the recorder, says why the file cannot be read
    return incident_rows(events, ends_ns)
