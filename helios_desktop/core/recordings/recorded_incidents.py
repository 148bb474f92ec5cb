"""Reads the incidents of a journal or a recording, without reading all of it."""

from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from tempfile import TemporaryDirectory

from helios_desktop.core.cluster.incidents.grouping import open_incident_events
from helios_desktop.core.journal.copying import Within
from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.journal.search import Search
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import PERIODIC_TYPES
from helios_desktop.core.model.incident_list import INCIDENT_TYPES, IncidentRow, incident_rows
from helios_desktop.core.recordings.saving import Creator, needs_rebuild, rebuild
from helios_desktop.core.recordings.state_at import state_before
from helios_desktop.core.system.threads import IsCancelled, Progress
from helios_desktop.core.system.version import program_version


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


def all_incident_rows(path: Path, within: Within) -> list[IncidentRow]:
    """Return the incidents that overlap the time range, oldest first. Raises `RecordingError`."""
    with opened(path) as reader, reader.snapshot():
        last_ns = reader.extent().last_ns or 0
        ends_ns = [run.ended_ns for run in reader.runs() if run.ended_ns is not None]
        # These began before the recording: it was trimmed, or retention has deleted their events.
        begun = list(open_incident_events(state_before(reader)))
        blocks = Search(reader, EventFilter(types=INCIDENT_TYPES)).events()
        events = chain(begun, (event for block in blocks for event in block))
        rows = incident_rows(events, [*ends_ns, last_ns])
    since_ns, until_ns = within.since_ns, within.until_ns
    return [
        row
        for row in sorted(rows, key=lambda row: row.incident.since_ns)
        if (until_ns is None or row.incident.since_ns < until_ns)
        and (since_ns is None or row.incident.since_ns + row.duration_ns >= since_ns)
    ]


def last_changes(path: Path, limit: int) -> list[Event]:
    """Return the last events without periodic messages, oldest first. Raises `RecordingError`."""
    with opened(path) as reader:
        numbers = Search(reader, EventFilter(hidden_types=PERIODIC_TYPES)).older(LAST, limit).numbers.tolist()
        return [event for number in sorted(numbers) if (event := reader.event(number)) is not None]


@contextmanager
def current_recording(path: Path, now_ns: int, progress: Progress, is_cancelled: IsCancelled) -> Iterator[Path]:
    """Yield the recording, or a temporary copy with new events if another version made it. Raises as `rebuild` does."""
    with opened(path) as reader:
        is_old = needs_rebuild(reader)
    if not is_old:
        yield path
        return
    with TemporaryDirectory(prefix="helios-") as folder:
        copy = Path(folder) / path.name
        rebuild(path, copy, Creator(program_version(), now_ns), progress=progress, is_cancelled=is_cancelled)
        yield copy
