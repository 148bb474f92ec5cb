"""Files of earlier format versions can be opened; later and foreign ones are refused unchanged."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.journal import schema
from helios_desktop.core.journal.bulk_reader import Passage
from helios_desktop.core.journal.database import open_journal, open_to_read
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.paths import quarantine
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import NewRun, Writer
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from tests.core.journal.checks import check_whole
from tests.fixtures.journals.make import make

FILES: Final = Path(__file__).parents[2] / "fixtures" / "journals"
PLANTED: Final = (
    "ALTER TABLE note ADD COLUMN author TEXT NOT NULL DEFAULT ''",
    "CREATE TABLE colour (id INTEGER PRIMARY KEY); INSERT INTO colour SELECT id FROM note",
)


@pytest.fixture
def planted(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulate a later program with version 4."""
    monkeypatch.setattr(schema, "MIGRATIONS", PLANTED)
    monkeypatch.setattr(schema.migrate, "__defaults__", (PLANTED,))


def version_of(path: Path) -> int:
    with closing(sqlite3.connect(path)) as connection:
        (version,) = connection.execute("PRAGMA user_version").fetchone()
    return int(version)


@pytest.mark.parametrize("version", range(1, schema.version() + 1))
def test_file_of_each_format_version_can_be_continued(tmp_path: Path, version: int) -> None:
    path = Path(shutil.copy(FILES / f"version_{version}.journal", tmp_path))
    stream = make(tmp_path / "same.journal")
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(stream.now_ns, stream.next_event, "test", 1)
        writer.write(stream.frames(10))
        while writer.has_old_rows:
            writer.convert()
        check_whole(connection)
    with JournalReader(path) as reader:
        assert [one for _, one in reader.observations()] == [one.observation for one in stream.seen]
        assert reader.end_event() == stream.next_event
        assert (len(reader.runs()), len(reader.gaps())) == (3, 1)
    assert version_of(path) == schema.version()


def test_history_of_a_gateway_does_not_replace_rows_of_version_1(tmp_path: Path) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    stream = make(tmp_path / "same.journal")
    before = len(stream.seen)
    with closing(sqlite3.connect(path)) as connection, connection:
        # For a while, the cluster could not be reached.
        rows = [(seq, stream.tick().observation.received_ns) for seq in range(before + 1, before + 2_000)]
        connection.executemany("INSERT INTO observation VALUES (?, ?, 4, 0, 4, '', NULL, 0)", rows)
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(stream.now_ns, stream.next_event, "test", 1)
        first_event = max(stream.next_event, stream.now_ns // 1_000)
        writer.write([NewRun(stream.now_ns, stream.now_ns, first_event, 0), stream.checkpoint()])
        while writer.has_old_rows:
            writer.convert()
    with JournalReader(path) as reader:
        assert [one for _, one in reader.observations()][:before] == [one.observation for one in stream.seen][:before]
        assert len(reader.runs()) == 3


@pytest.mark.usefixtures("planted")
def test_migration_keeps_all_rows(tmp_path: Path) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    with closing(open_journal(path)) as connection:
        assert connection.execute("SELECT author FROM note").fetchall() == [("",)]
        assert connection.execute("SELECT id FROM colour").fetchall() == [(1,)]
        check_whole(connection)
    assert version_of(path) == 4
    open_journal(path).close()
    assert version_of(path) == 4


def test_reader_of_version_1_does_not_affect_those_that_open_the_file_later(tmp_path: Path) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    with JournalReader(path) as old:
        rows = old.rows(range(old.end_event()))
        with closing(open_journal(path)) as connection:
            writer = Writer(connection)
            while writer.has_old_rows and writer.convert():
                pass
            with JournalReader(path) as new:
                assert new.rows(range(new.end_event())) == rows


def test_failed_migration_step_is_rolled_back(tmp_path: Path) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    broken = (PLANTED[0], "CREATE TABLE colour (id INTEGER PRIMARY KEY); INSERT INTO nowhere VALUES (1)")
    with closing(open_journal(path)) as connection:
        with pytest.raises(sqlite3.OperationalError, match="nowhere"):
            schema.migrate(connection, broken)
        assert not connection.in_transaction
        assert connection.execute("SELECT author FROM note").fetchall() == [("",)]
        assert connection.execute("SELECT count(*) FROM sqlite_schema WHERE name = 'colour'").fetchone() == (0,)
    assert version_of(path) == 3


@pytest.mark.parametrize("opening", [open_journal, open_to_read])
def test_file_of_a_later_version_is_refused_unchanged(tmp_path: Path, opening: type) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA user_version = 77")
    before = path.read_bytes()
    with pytest.raises(schema.SchemaError) as caught:
        opening(path)
    assert str(caught.value) == (
        f"a later version of this program wrote it (format 77, this one reads up to {schema.version()})"
    )
    assert path.read_bytes() == before


@pytest.mark.parametrize("opening", [open_journal, open_to_read])
def test_foreign_database_is_refused_unchanged(tmp_path: Path, opening: type) -> None:
    path = tmp_path / "other.db"
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("CREATE TABLE recipe (text)")
    before = path.read_bytes()
    with pytest.raises(schema.SchemaError, match="database of another program"):
        opening(path)
    assert path.read_bytes() == before


@pytest.mark.parametrize("opening", [open_journal, open_to_read])
@pytest.mark.parametrize("content", [b"a text\n", b"x" * 10_000, b"SQLite format 3\x00", b"SQLite format 3\x00" * 999])
def test_file_that_is_not_a_database_is_damaged_and_unchanged(tmp_path: Path, opening: type, content: bytes) -> None:
    path = tmp_path / "any.txt"
    path.write_bytes(content)
    with pytest.raises(DamagedError):
        opening(path)
    assert path.read_bytes() == content


def test_empty_file_becomes_a_journal(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    path.touch()
    with closing(open_journal(path)) as connection:
        assert schema.check(connection) == schema.version()
        assert connection.execute("PRAGMA auto_vacuum").fetchone() == (2,)
    assert path.stat().st_mode & 0o777 == 0o600


def test_partly_created_file_becomes_a_journal(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    with closing(sqlite3.connect(path)) as connection:
        connection.execute("PRAGMA auto_vacuum = INCREMENTAL")
        connection.execute("PRAGMA journal_mode = WAL")
    assert path.stat().st_size
    with closing(open_journal(path)) as connection:
        assert schema.check(connection) == schema.version()
        assert connection.execute("PRAGMA auto_vacuum").fetchone() == (2,)


def test_quarantined_file_replaces_nothing(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    aside = []
    for number in range(5):
        path.write_text(f"file {number}")
        Path(f"{path}-wal").write_text(f"log {number}")
        aside.append(quarantine(path))
        assert not path.exists()
    assert [found.read_text() for found in aside] == [f"file {number}" for number in range(5)]
    assert [Path(f"{found}-wal").read_text() for found in aside] == [f"log {number}" for number in range(5)]


@pytest.mark.parametrize("severity", Severity)
def test_events_of_a_severity_are_counted_in_a_recording_of_version_1(tmp_path: Path, severity: Severity) -> None:
    path = Path(shutil.copy(FILES / "version_1.journal", tmp_path))
    with JournalReader(path) as reader:
        passage = Passage(reader, EventFilter(severities=frozenset({severity})))
        *_, counted = passage.count()
        assert counted.total == sum(map(len, passage.events()))
