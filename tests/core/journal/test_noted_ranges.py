"""A note keeps its whole incident, and the time that retention deletes after it has its true reason."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.cluster.checkpoint import store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.appender import add_note, remove_note
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.gaps import BETWEEN_RUNS, DELETED, MISSING, RecordingGap
from helios_desktop.core.journal.manifest import read_manifest
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import RetentionLimits, delete_before
from helios_desktop.core.journal.writer import Checkpoint, Writer
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.timeline.timeline import read_timeline
from tests.core.journal.limited import SEGMENT, JournalWithLimits
from tests.core.journal.stream import NS, START_NS, ObservationStream
from tests.support.long_history import record_days

HOUR_NS: Final = 3_600 * NS
DELETE_ALL: Final = RetentionLimits(size_bytes=0)


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[JournalWithLimits]:
    path = tmp_path / "a.journal"
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        yield JournalWithLimits(path, connection, writer, ObservationStream())


def gaps_of(path: Path) -> list[tuple[str, int, int]]:
    """Return each gap's reason, start and end, in seconds since `START_NS`."""
    with JournalReader(path) as reader:
        gaps = read_manifest(reader).gaps
    return [(gap.reason, (gap.since_ns - START_NS) // NS, (gap.until_ns - START_NS) // NS) for gap in gaps]


def record_hourly_runs(journal: JournalWithLimits, count: int) -> None:
    """Record runs of ten seconds that start an hour apart. The last one has no checkpoint, so it is never deleted."""
    for hour in range(1, count):
        journal.write_segments(1)
        journal.restart(START_NS + hour * HOUR_NS)
    journal.writer.write(journal.stream.frames(SEGMENT))


@pytest.mark.slow
@pytest.mark.parametrize(("note_s", "length_s"), [(520, 1_700), (1_080, 1_100)])
async def test_note_keeps_its_incident_until_removed(tmp_path: Path, note_s: int, length_s: int) -> None:
    path = tmp_path / "a.journal"
    end_s = START_NS // NS + length_s
    await record_days(path, end_s, length_s, lambda second: "elections" if 500 < second < 1_100 else "calm")
    await record_days(path, end_s + 9 * 86_400, 5, lambda _second: "calm")
    (before,) = read_incident_rows(path)
    note = new_note("paged", NS, START_NS + note_s * NS)
    add_note(path, note)

    delete_before(path, START_NS + 24 * HOUR_NS)

    assert read_incident_rows(path) == [before]
    with JournalReader(path) as reader:
        first_ns = reader.chunks()[0].first_ns
    assert START_NS + 60 * NS < first_ns < before.incident.since_ns
    assert all(since_s >= 1_099 for _reason, since_s, _until_s in gaps_of(path))

    remove_note(path, note.id)
    delete_before(path, START_NS + 24 * HOUR_NS)

    assert read_incident_rows(path) == []
    assert gaps_of(path) == []


@pytest.mark.parametrize("open_runs", [1, 3])
def test_note_keeps_an_unresolved_incident_while_it_stays_open(journal: JournalWithLimits, open_runs: int) -> None:
    incident = Incident(subject="space", opened_ns=START_NS, faults=(Fault(cause="low_space", since_ns=START_NS),))
    for hour in range(5):
        stream = journal.stream
        state = ClusterState(open_incidents=(incident,) if hour < open_runs else ())
        frames = stream.frames(SEGMENT)
        journal.writer.write([*frames, Checkpoint(stream.now_ns, stream.next_event, 1, store(state), b"")])
        journal.restart(START_NS + (hour + 1) * HOUR_NS)
    journal.note(START_NS)

    journal.retain(DELETE_ALL)

    assert journal.seqs() == list(range(1, open_runs * SEGMENT + 1))


def test_noted_data_does_not_evict_all_other_history(journal: JournalWithLimits) -> None:
    for hour in range(1, 11):
        journal.writer.write([journal.stream.frame(), journal.stream.checkpoint(200_000), journal.stream.frame()])
        journal.writer.write([journal.stream.checkpoint()])
        journal.restart(START_NS + hour * HOUR_NS)
    journal.note(START_NS, START_NS + 5 * HOUR_NS)

    journal.retain(RetentionLimits(size_bytes=1_000_000))

    seqs = journal.seqs()
    assert seqs[:12] == list(range(1, 13))
    assert 13 not in seqs
    assert seqs[-2:] == [19, 20]


def test_deleted_runs_are_not_called_unmonitored(journal: JournalWithLimits) -> None:
    record_hourly_runs(journal, 4)
    journal.writer.write([RecordingGap(START_NS + 3_601 * NS, START_NS + 3_602 * NS, "disk full")])
    journal.note(START_NS)

    journal.retain(DELETE_ALL)

    assert gaps_of(journal.path) == [(DELETED, 10, 7_210), (BETWEEN_RUNS, 7_210, 10_800)]


def test_deletions_merge_when_the_note_between_them_is_removed(journal: JournalWithLimits) -> None:
    record_hourly_runs(journal, 6)
    journal.note(START_NS)
    journal.note(START_NS + 2 * HOUR_NS)
    journal.retain(DELETE_ALL)
    assert [gap for gap in gaps_of(journal.path) if gap[0] == DELETED] == [
        (DELETED, 10, 3_610),
        (DELETED, 7_210, 14_410),
    ]

    remove_note(journal.path, 2)
    journal.retain(DELETE_ALL)

    assert gaps_of(journal.path) == [(DELETED, 10, 14_410), (BETWEEN_RUNS, 14_410, 18_000)]


@pytest.mark.parametrize("is_stored", [True, False], ids=["stored", "deleted by 0.13.0"])
def test_deleted_start_of_a_run_is_one_gap(journal: JournalWithLimits, is_stored: bool) -> None:
    journal.write_segments(1)
    journal.note(START_NS)
    journal.restart(START_NS + HOUR_NS)
    journal.write_segments(2)
    journal.writer.write(journal.stream.frames(SEGMENT))

    journal.retain(DELETE_ALL)
    if not is_stored:
        with closing(sqlite3.connect(journal.path)) as connection, connection:
            connection.execute("DELETE FROM gap")

    assert gaps_of(journal.path) == [(DELETED if is_stored else MISSING, 10, 3_620)]


def test_time_lost_before_quitting_is_not_called_unmonitored(journal: JournalWithLimits) -> None:
    journal.write_segments(1)
    journal.writer.write([RecordingGap(START_NS + 11 * NS, START_NS + 600 * NS, "disk full", 5)])
    journal.restart(START_NS + HOUR_NS)
    journal.write_segments(1)

    assert gaps_of(journal.path) == [("disk full", 11, 600), (BETWEEN_RUNS, 600, 3_600)]


@pytest.mark.slow
async def test_saved_recording_knows_what_was_deleted(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    for hour in range(3):
        await record_days(path, START_NS // NS + hour * 3_600 + 20, 20, lambda _second: "calm")
    add_note(path, new_note("kept", NS, START_NS))
    delete_before(path, START_NS + HOUR_NS + 60 * NS)

    save(path, tmp_path / "a.helios", START_NS)

    assert gaps_of(tmp_path / "a.helios") == [(DELETED, 19, 3_619), (BETWEEN_RUNS, 3_619, 7_200)]
    with JournalReader(tmp_path / "a.helios") as reader:
        reasons = {row.rest for row in read_timeline(reader).periods() if row.type == "no_data"}
    assert reasons == {"Deleted by retention.", "The cluster was not being monitored."}
