"""Writing notes while a journal is being recorded."""

import sqlite3
from pathlib import Path

import pytest

from helios_desktop.core.journal.appender import JournalAppender, add_note
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.gaps import RecordingGap
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.journal.writer_thread import OpenResult
from tests.core.journal.recording import a_run, recording
from tests.core.journal.stream import NS, START_NS, ObservationStream
from tests.support.waiting import until


@pytest.mark.slow
async def test_notes_are_saved_and_deleted_while_recording(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    kept_note = new_note("kept", START_NS, START_NS)
    edited_note = new_note("second", START_NS + NS, START_NS + NS)
    deleted_note = new_note("removed", START_NS + 2 * NS, START_NS)
    appender = JournalAppender(path, a_run())
    async with recording(appender) as live:
        live.record(live.stream.frame())
        for note in (kept_note, new_note("first", START_NS + NS, START_NS + NS), deleted_note, edited_note):
            appender.put_note(note)
        appender.remove_note(deleted_note.id)
        await live.recorded()
        with JournalReader(path) as reader:
            await until(lambda: reader.notes() == [kept_note, edited_note])
    with JournalReader(path) as reader:
        assert reader.notes() == [kept_note, edited_note]


@pytest.mark.slow
async def test_another_process_can_add_a_note_while_recording(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    local_note = new_note("ours", START_NS, START_NS)
    external_note = new_note("theirs", START_NS + NS, START_NS + NS)
    appender = JournalAppender(path, a_run())
    async with recording(appender) as live:
        live.record(live.stream.frame())
        await live.recorded()
        add_note(path, external_note)
        appender.put_note(local_note)
        live.record(*live.stream.frames(20))
        await live.recorded()
        assert not live.problem
    with JournalReader(path) as reader:
        assert reader.notes() == [local_note, external_note]
        assert reader.extent().observations == 21


async def test_last_write_uses_the_reserve(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    appender = JournalAppender(path, a_run(), limits=lambda: RetentionLimits(free_bytes=2**60))
    note = new_note("kept", NS, NS)
    assert await appender.open() is OpenResult.RECORDING
    await until(lambda: "GB free" in appender.status.problem)
    appender.record(ObservationStream(appender.first_event).frame())
    appender.put_note(note)
    assert await appender.close() == 0
    with JournalReader(path) as reader:
        assert reader.notes() == [note]
        assert reader.extent().observations == 1
        assert reader.runs()[0].ended_ns is not None


async def test_note_and_gap_are_saved_if_the_last_write_does_not_fit(tmp_path: Path) -> None:
    def connect(path: Path) -> sqlite3.Connection:
        connection = open_journal(path)
        connection.execute("PRAGMA max_page_count = 1")  # SQLite raises this to the current size
        return connection

    path = tmp_path / "some.journal"
    appender = JournalAppender(path, a_run(), connect=connect)
    note = new_note("kept", NS, NS)
    await appender.open()
    stream = ObservationStream(appender.first_event)
    appender.record(*(stream.derived() for _ in range(50)))
    appender.put_note(note)

    assert await appender.close() == 50
    with JournalReader(path) as reader:
        assert reader.notes() == [note]
        assert reader.gaps() == [RecordingGap(stream.seen[0].observation.received_ns, stream.now_ns, "disk full", 50)]
