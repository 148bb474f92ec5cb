"""Checkpoints after a crash and during a long incident."""

import sqlite3
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest

from helios_desktop.core.journal.appender import CHECKPOINT_EVERY
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.recordings.recovery import checkpoint_crashed_run
from helios_desktop.core.recordings.seek import position_at
from helios_desktop.core.system.files import WriterLock, is_locked
from tests.core.journal.life import without_pending
from tests.support.fakes import START_S
from tests.support.long_history import record_days


def execute(path: Path, statement: str) -> list[int]:
    with closing(sqlite3.connect(path)) as connection, connection:
        return [value for (value,) in connection.execute(statement)]


def checkpoints(path: Path) -> list[int]:
    return execute(path, "SELECT seq FROM checkpoint ORDER BY seq")


def final_contents(path: Path) -> tuple[object, ...]:
    with JournalReader(path) as reader:
        projection = position_at(reader, reader.seq_at(LAST)).projection
    samples = {key: (series.values.tolist(), series.breaks_s.tolist()) for key, series in projection.series.items()}
    return without_pending(projection.state), projection.log.end, samples


@pytest.fixture
async def crashed_journal(tmp_path: Path) -> Path:
    """A journal whose run has neither an end nor a final checkpoint."""
    path = tmp_path / "a.journal"
    await record_days(path, START_S, 400, lambda _second: "calm")
    execute(path, "DELETE FROM checkpoint WHERE seq = (SELECT max(seq) FROM checkpoint)")
    execute(path, "UPDATE run SET ended_ns = NULL")
    return path


@pytest.mark.slow
def test_recovery_stores_replayed_state(crashed_journal: Path) -> None:
    replayed_contents = final_contents(crashed_journal)

    checkpoint_crashed_run(crashed_journal)

    assert checkpoints(crashed_journal)[-1:] == execute(crashed_journal, "SELECT max(last_seq) FROM chunk")
    assert final_contents(crashed_journal) == replayed_contents
    assert execute(crashed_journal, "SELECT count(ended_ns) FROM run") == [0]
    assert not is_locked(crashed_journal)


@pytest.mark.slow
def test_journal_in_use_is_unchanged(crashed_journal: Path) -> None:
    before = checkpoints(crashed_journal)
    lock = WriterLock(crashed_journal)
    assert lock.acquire()

    checkpoint_crashed_run(crashed_journal)
    lock.release()

    assert checkpoints(crashed_journal) == before


@pytest.mark.slow
def test_older_run_is_unchanged(crashed_journal: Path) -> None:
    execute(crashed_journal, "UPDATE run SET fold = fold - 1")
    before = checkpoints(crashed_journal)

    checkpoint_crashed_run(crashed_journal)

    assert checkpoints(crashed_journal) == before


def test_damaged_journal_is_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    path.write_bytes(b"not a database")

    checkpoint_crashed_run(path)

    assert path.read_bytes() == b"not a database"


@pytest.mark.slow
async def test_elections_get_more_checkpoints(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    end_s = START_S // 3_600 * 3_600 - 1  # a new hour would add a checkpoint

    await record_days(path, end_s, 900, lambda second: "calm" if second < 300 else "elections")

    intervals = [later - earlier for earlier, later in pairwise([0, *checkpoints(path)])]
    assert intervals[0] >= CHECKPOINT_EVERY
    assert intervals[-2] < CHECKPOINT_EVERY / 3
