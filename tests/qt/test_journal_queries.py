"""GUI queries tolerate a missing or closed journal."""

import sqlite3
from pathlib import Path

import pytest

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.qt.journal_queries import JournalQueries, read_journal
from tests.support.journals import scenario, write_journal


async def test_query_of_a_missing_file_has_no_result(tmp_path: Path) -> None:
    assert await read_journal(tmp_path / "a.journal", JournalReader.span_ns) is None
    write_journal(tmp_path / "a.journal", scenario(1))
    assert await read_journal(tmp_path / "a.journal", JournalReader.span_ns) is not None


def test_closed_file_is_not_opened_again(tmp_path: Path) -> None:
    write_journal(tmp_path / "a.journal", scenario(1))
    file = JournalQueries(tmp_path / "a.journal")
    file.reader()
    file.close()
    with pytest.raises(sqlite3.ProgrammingError):
        file.reader()
