"""If a file is not a valid recording, the error says which file, what is wrong, and what to do."""

import os
import shutil
import sqlite3
import zlib
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.journal.chunk import MIN_LINE_BYTES
from helios_desktop.core.journal.database import (
    MAX_VALUE_BYTES,
    check_pages,
    create_recording,
    open_journal,
    salvage_meta,
)
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.files import RecordingError, check_recording, new_recording, open_reader, reading
from helios_desktop.core.journal.schema import VERSION
from helios_desktop.core.journal.search import Search
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.system.files import WriterLock
from helios_system.root_safety import is_root
from tests.core.journal.stream import START_NS, ObservationStream
from tests.support.systems import posix_files


def write_run(connection: sqlite3.Connection, frames: int) -> None:
    writer = Writer(connection)
    writer.begin_run(START_NS, 1, "test", 1)
    writer.write(ObservationStream().frames(frames))


def write(path: Path) -> None:
    """Write a recording of a few rows."""
    with closing(create_recording(path)) as connection:
        write_run(connection, 50)


def foreign_text(path: Path) -> None:
    path.write_text("not a database at all, but long enough to be one")


def foreign_database(path: Path) -> None:
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("CREATE TABLE observation (seq INTEGER)")


def later_version(path: Path) -> None:
    write(path)
    with closing(sqlite3.connect(path)) as connection:
        connection.execute(f"PRAGMA user_version = {VERSION + 1}")


def without_its_end(path: Path) -> None:
    write(path)
    os.truncate(path, path.stat().st_size // 2)


def without_tables(path: Path) -> None:
    with closing(create_recording(path)) as connection:
        connection.execute("DROP TABLE meta")


def with_broken_tables(path: Path) -> None:
    write(path)
    content = bytearray(path.read_bytes())
    content[100:4096] = os.urandom(3996)
    path.write_bytes(content)


def with_a_broken_statement(path: Path) -> None:
    """Corrupt a schema statement with invalid UTF-8, which SQLite quotes in its error message."""
    write(path)
    path.write_bytes(path.read_bytes().replace(b"CREATE TABLE note", b"CREATE TABL\xe4 note"))


def with_a_broken_name(path: Path) -> None:
    write(path)
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("INSERT INTO meta VALUES ('cluster', CAST(x'ff41' AS TEXT))")


def nothing(path: Path) -> None:
    """Create no file."""


@pytest.mark.parametrize(
    ("make", "sentence"),
    [
        (nothing, "{path} not found. Check whether it was moved or renamed."),
        (Path.mkdir, "{path} is a folder. Choose a recording, a file named *.helios."),
        (Path.touch, "{path} is empty. Choose a recording, a file named *.helios."),
        (foreign_text, "{path} is not a Helios Desktop recording. Choose a recording"),
        (foreign_database, "Cannot open {path}: it is another program's database. Open it"),
        (later_version, "Cannot open {path}: a later version of this program wrote it (format"),
        (
            without_its_end,
            "{path} is damaged (its end is missing). To save what can still be read: sqlite3 {path} .recover",
        ),
        (
            without_tables,
            "{path} is damaged (a table is missing). To save what can still be read: sqlite3 {path} .recover",
        ),
        (with_broken_tables, "{path} is damaged ("),
        (with_a_broken_statement, "{path} is damaged (it has invalid text)"),
        (with_a_broken_name, "{path} is damaged (it has invalid text). To save what"),
    ],
    ids=lambda case: getattr(case, "__name__", ""),
)
def test_error_explains_why_a_file_cannot_be_opened(
    tmp_path: Path, make: Callable[[Path], None], sentence: str
) -> None:
    path = tmp_path / "some.helios"
    make(path)
    with pytest.raises(RecordingError) as raised:
        check_recording(path)
    assert str(raised.value).startswith(sentence.format(path=path))


def test_journal_with_an_invalid_schema_is_damaged(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    with_a_broken_statement(path)
    with pytest.raises(DamagedError):
        open_journal(path)


@pytest.mark.parametrize(
    "line",
    [b'[1,"a",1,0,"\xff"]', b'[1,"a",1,99]', b'[1,"a",1,-1]', b"[1"],
    ids=["no UTF-8", "kind", "negative", "cut"],
)
def test_invalid_row_is_reported_as_damage_without_its_sql(tmp_path: Path, line: bytes) -> None:
    path = tmp_path / "some.helios"
    write(path)
    with closing(sqlite3.connect(path)) as connection, connection:
        (count,) = connection.execute("SELECT last_seq - first_seq + 1 FROM chunk").fetchone()
        blob = zlib.compress(b"\n".join([line] * count)).ljust(MIN_LINE_BYTES * count, b"\0")
        connection.execute("UPDATE chunk SET observations = ?", (blob,))
    with open_reader(path) as reader, pytest.raises(RecordingError) as raised, reading(path):
        list(reader.observations())
    assert str(raised.value).startswith(f"{path} is damaged (it has invalid text). To save what can still be read")
    with open_reader(path) as reader, pytest.raises(RecordingError, match="is damaged"), reading(path):
        list(Search(reader, EventFilter()).events())


@pytest.mark.skipif(is_root(), reason="root may read everything")
@posix_files
def test_missing_read_permission_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "some.helios"
    write(path)
    path.chmod(0)
    with pytest.raises(RecordingError, match="permission denied"):
        check_recording(path)


def test_recording_and_active_journal_can_be_opened(tmp_path: Path) -> None:
    write(tmp_path / "some.helios")
    check_recording(tmp_path / "some.helios")
    with closing(open_journal(tmp_path / "some.journal")) as connection:
        write_run(connection, 3)
        with open_reader(tmp_path / "some.journal") as reader:
            assert reader.extent().observations == 3


def test_new_recording_gets_its_name_when_it_is_complete(tmp_path: Path) -> None:
    target = tmp_path / "new.helios"
    target.write_text("what was there")
    with new_recording(target) as new:
        assert new.path.parent == tmp_path
        assert target.read_text("utf-8") == "what was there"
        Writer(new.connection).update_metadata({"cluster": "Test"})
    check_recording(target)
    assert [path.name for path in tmp_path.iterdir()] == ["new.helios"]


def test_long_unicode_file_name_works(tmp_path: Path) -> None:
    target = tmp_path / f"{'é' * 118}.helios"
    with new_recording(target) as new:
        Writer(new.connection).update_metadata({"cluster": "Test"})
    check_recording(target)


def test_failed_recording_leaves_no_file(tmp_path: Path) -> None:
    def fail() -> None:
        with new_recording(tmp_path / "new.helios") as new:
            Writer(new.connection).update_metadata({"cluster": "Test"})
            raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        fail()
    assert list(tmp_path.iterdir()) == []


def kill_while_writing(path: Path) -> None:
    """Create the files that a killed recorder leaves behind, with nearly all data still in the WAL."""
    living = path.with_name("living.journal")
    with closing(open_journal(living)) as connection:
        write_run(connection, 3)
        for ending in ("", "-wal"):
            shutil.copy(f"{living}{ending}", f"{path}{ending}")
    living.unlink()


@pytest.mark.parametrize("has_file", [True, False])
def test_new_recording_ignores_stale_wal(tmp_path: Path, *, has_file: bool) -> None:
    target = tmp_path / "new.helios"
    kill_while_writing(target)
    if not has_file:
        target.unlink()
    with new_recording(target) as new:
        Writer(new.connection).update_metadata({"cluster": "Test"})
    with open_reader(target) as reader:
        assert reader.meta()["cluster"] == "Test"
        assert reader.extent().observations == 0
    assert [path.name for path in tmp_path.iterdir()] == ["new.helios"]


def test_existing_file_is_restored_if_it_cannot_be_replaced(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    target = tmp_path / "new.helios"
    kill_while_writing(target)

    def fail(path: Path, _target: Path) -> None:
        raise PermissionError(1, "Operation not permitted", str(path))

    monkeypatch.setattr(Path, "replace", fail)
    with pytest.raises(RecordingError, match="Cannot write"), new_recording(target):
        pass
    assert sorted(path.name for path in tmp_path.iterdir()) == ["new.helios", "new.helios-wal"]
    with open_reader(target) as reader:
        assert reader.extent().observations == 3


def test_active_journal_is_not_replaced(tmp_path: Path) -> None:
    target = tmp_path / "new.helios"
    target.write_text("what is recorded")
    lock = WriterLock(target)
    assert lock.acquire()
    with pytest.raises(RecordingError, match="is being written by another process"), new_recording(target):
        pass
    assert target.read_text("utf-8") == "what is recorded"
    lock.release()
    with new_recording(target) as new:
        Writer(new.connection).update_metadata({"cluster": "Test"})
    check_recording(target)


@posix_files
def test_file_with_an_unreadable_log_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "some.helios"
    kill_while_writing(path)
    Path(f"{path}-shm").symlink_to("nowhere")  # SQLite cannot create it, as in a read-only folder
    with pytest.raises(RecordingError, match=r"a separate log file.* Copy it together with some\.helios-wal"):
        check_recording(path)
    Path(f"{path}-shm").unlink()
    with open_reader(path) as reader:
        assert reader.extent().observations == 3


@posix_files
def test_error_names_the_missing_log_of_a_killed_recorder(tmp_path: Path) -> None:
    path = tmp_path / "some.helios"
    kill_while_writing(path)
    (tmp_path / "link.helios").symlink_to(path)
    check_recording(tmp_path / "link.helios")
    Path(f"{path}-wal").unlink()
    with pytest.raises(RecordingError, match=r"is empty without some\.helios-wal"):
        check_recording(path)


@posix_files
def test_journal_without_wal_in_read_only_folder(tmp_path: Path) -> None:
    path = tmp_path / "some.journal"
    with closing(open_journal(path)) as connection:
        write_run(connection, 3)
    Path(f"{path}-shm").symlink_to("nowhere")
    with open_reader(path) as reader:
        assert reader.extent().observations == 3


def test_close_interrupts_integrity_check_not_writes() -> None:
    fill = "WITH RECURSIVE n (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM n LIMIT 50000) INSERT INTO t SELECT x FROM n"
    with closing(sqlite3.connect(":memory:", isolation_level=None)) as connection:
        connection.execute("CREATE TABLE t (x CHECK (x > 0))")
        connection.execute(fill)
        connection.executescript(
            "PRAGMA ignore_check_constraints = ON; INSERT INTO t VALUES (0); PRAGMA ignore_check_constraints = OFF"
        )
        with pytest.raises(DamagedError):
            check_pages(connection, is_ending=lambda: False)
        check_pages(connection, is_ending=lambda: True)  # ends before the last row
        connection.execute(fill)
        assert connection.execute("SELECT count(*) FROM t").fetchone() == (100_001,)


def test_huge_value_of_a_refused_file_is_not_salvaged(tmp_path: Path) -> None:
    with closing(sqlite3.connect(path := tmp_path / "a.journal")) as connection:
        connection.execute(f"CREATE VIEW meta (key, value) AS SELECT 'cluster', zeroblob({MAX_VALUE_BYTES + 1})")
    assert list(salvage_meta(path)) == []


def test_empty_journal_is_refused_and_keeps_its_write_ahead_log(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    path.touch()
    log = tmp_path / "a.journal-wal"
    log.write_bytes(b"recorded data")

    with pytest.raises(RecordingError, match="is empty"):
        open_reader(path)

    assert log.read_bytes() == b"recorded data"
