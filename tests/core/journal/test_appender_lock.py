"""Only one recorder can write a journal."""

import asyncio
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.files import check_recording
from helios_desktop.core.journal.writer_thread import OpenResult
from helios_desktop.core.system.files import WriterLock
from tests.core.journal.recording import a_run, read, recording
from tests.core.journal.victim_processes import victims
from tests.support.systems import posix_processes, removes_open_file
from tests.support.waiting import until


async def test_journal_is_locked_until_its_recorder_is_closed(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    async with recording(JournalAppender(path, a_run())) as live:
        live.record(*live.stream.frames(5))
        second = JournalAppender(path, a_run())
        assert await second.open() is OpenResult.BUSY
        assert await second.close() == 0
        live.record(*live.stream.frames(5))
    async with recording(JournalAppender(path, a_run())) as later:
        later.record(*later.stream.frames(5))
    assert len(read(path)) == 15


@pytest.mark.slow
@posix_processes
async def test_lock_is_released_when_its_process_is_killed(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    with victims() as launcher:
        process = launcher.process
        assert process.stdin is not None
        assert process.stdout is not None
        process.stdin.write(f"{path}\n")
        process.stdin.flush()
        pid = 0
        for line in process.stdout:
            if line.startswith("pid"):
                pid = int(line.split()[1])
            if pid and line.startswith("put"):
                break
        assert await JournalAppender(path, a_run()).open() is OpenResult.BUSY
        os.kill(pid, signal.SIGKILL)
        assert any(line == "ended\n" for line in process.stdout)
        async with recording(JournalAppender(path, a_run())) as live:
            live.record(*live.stream.frames(5))
            await until(lambda: live.appender.status.last_event == live.stream.next_event - 1)


def query_in_another_program(path: Path) -> None:
    """Like the `sqlite3` shell, this deletes the write-ahead log afterwards, unless somebody has the file locked."""
    script = "import sqlite3, sys; file = sqlite3.connect(sys.argv[1]); file.execute('SELECT 1 FROM run'); file.close()"
    subprocess.run([sys.executable, "-c", script, path], check=True)


async def test_recording_continues_after_we_and_another_program_read_the_journal(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    async with recording(JournalAppender(path, a_run())) as live:
        live.record(*live.stream.frames(5))
        await live.recorded()
        check_recording(path)
        query_in_another_program(path)

        live.record(*live.stream.frames(5))
        await live.recorded()
        assert len(read(path)) == 10


async def test_recorder_can_be_closed_after_open_was_cancelled(tmp_path: Path) -> None:
    appender = JournalAppender(tmp_path / "a.journal", a_run())
    opening = asyncio.create_task(appender.open())
    await asyncio.sleep(0)
    opening.cancel()
    await asyncio.wait({opening})
    assert await appender.close() == 0
    assert WriterLock(appender.path).acquire()


@removes_open_file
def test_lock_is_acquired_again_if_its_file_was_deleted(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    first = WriterLock(path)
    second = WriterLock(path)
    assert first.acquire()
    assert first.acquire()
    assert not second.acquire()
    Path(f"{path}.lock").unlink()
    assert second.acquire()
    assert not first.acquire()  # another lock has a new file of that name
    second.release()
    assert first.acquire()
    first.release()


def test_lock_in_an_impossible_folder_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "folder").write_text("a file in its place")
    with pytest.raises(OSError, match="folder"):
        WriterLock(tmp_path / "folder" / "a.journal").acquire()
