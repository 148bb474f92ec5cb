"""Reading a journal on a full disk or in a read-only folder."""

import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.errors import OutdatedReaderError, reason_of
from helios_desktop.core.journal.files import RecordingError, open_reader, opened
from helios_desktop.core.journal.writer import Writer
from tests.core.journal.stream import START_NS, ObservationStream
from tests.support.full_disk import full_disk
from tests.support.systems import posix_files

pytestmark = posix_files


@contextmanager
def writing(path: Path) -> Iterator[None]:
    """Write three observations, which stay in the write-ahead log until the block ends."""
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(START_NS, 1, "test", 1)
        writer.write(ObservationStream().frames(3))
        yield


@pytest.fixture(params=["closed", "crashed"])
def journal(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    path = tmp_path / "a.journal"
    if request.param == "closed":
        with writing(path):
            return path

    with writing(original := tmp_path / "original"):
        for ending in ("", "-wal"):
            shutil.copy(f"{original}{ending}", f"{path}{ending}")
    return path


def test_full_disk_hides_nothing(journal: Path) -> None:
    with full_disk():
        with closing(sqlite3.connect(f"file:{journal}?mode=ro", uri=True)) as plain, pytest.raises(sqlite3.Error):
            plain.execute("SELECT * FROM run")

        with open_reader(journal) as first, open_reader(journal) as second:
            assert len(list(first.observations())) == 3
            assert len(list(second.observations())) == 3


def test_writer_reports_full_disk_and_spares_readers(journal: Path) -> None:
    with full_disk(), open_reader(journal) as reader:
        with pytest.raises(OSError, match="No space") as caught:
            open_journal(journal)

        assert reason_of(caught.value) == "disk full"
        assert reader.extent().observations == 3


def test_open_reader_does_not_keep_recording_from_resuming(journal: Path) -> None:
    with full_disk():
        reader = open_reader(journal)
        unfinished_rows = reader.connection.execute("SELECT * FROM sqlite_schema")
        unfinished_rows.fetchone()

    with reader, reader.snapshot(), closing(open_journal(journal)) as connection:
        Writer(connection).update_metadata({"cluster": "resumed"})

        assert reader.is_outdated
        with pytest.raises(OutdatedReaderError):
            unfinished_rows.fetchmany(2)
        with open_reader(journal) as new_reader:
            assert new_reader.meta()["cluster"] == "resumed"


def test_reader_sees_what_another_process_writes_later(journal: Path) -> None:
    script = """import sqlite3, sys
with sqlite3.connect(sys.argv[1]) as file:
    file.execute("INSERT INTO meta VALUES ('cluster', 'resumed')")
file.close()"""
    with full_disk():
        reader = open_reader(journal)

    with reader:
        subprocess.run([sys.executable, "-c", script, journal], check=True)

        assert reader.meta()["cluster"] == "resumed"
        assert reader.extent().observations == 3


@pytest.mark.parametrize("is_checkpointed", [False, True])
def test_immutable_file_is_not_read_once_it_is_written(tmp_path: Path, is_checkpointed: bool) -> None:
    path = tmp_path / "a.journal"
    with writing(path):
        pass
    blocker = Path(f"{path}-shm")
    blocker.symlink_to("nowhere")  # SQLite cannot create it, as in a read-only folder

    def read_during_write() -> None:
        with opened(path) as reader:
            rows = reader.connection.execute("SELECT * FROM sqlite_schema")
            assert next(rows)
            blocker.unlink()
            with closing(open_journal(path)) as connection:
                Writer(connection).update_metadata({"cluster": "x" * 10_000})
                if is_checkpointed:
                    connection.close()
                next(rows)

    with pytest.raises(RecordingError, match=r"recording resumed while it was being read\. Try again"):
        read_during_write()
