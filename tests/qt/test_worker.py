"""The journal worker and the open file end cleanly, also if somebody still asks for rows."""

import sqlite3
import threading
from pathlib import Path

import pytest
from pytestqt.qtbot import QtBot

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.qt.worker import JournalWorker, OpenFile, Priority
from tests.support.journals import scenario, write_journal


def test_worker_closed_during_a_query_is_destroyed_in_the_main_thread(qtbot: QtBot, tmp_path: Path) -> None:
    write_journal(tmp_path / "a.journal", scenario(1))
    is_asked, may_answer = threading.Event(), threading.Event()
    died_in: list[threading.Thread] = []

    class Mortal(JournalWorker):
        def __del__(self) -> None:
            died_in.append(threading.current_thread())

    def wait(_reader: JournalReader) -> bool:
        is_asked.set()
        return may_answer.wait(10)

    answers: list[object] = []
    searcher = Mortal(tmp_path / "a.journal", answers.append)
    searcher.ask(Priority.ROWS, wait, answers.append)
    assert is_asked.wait(10)
    searcher.close()
    del searcher
    may_answer.set()
    qtbot.waitUntil(lambda: bool(died_in))
    assert (died_in, answers) == ([threading.main_thread()], [])


def test_closed_file_is_not_opened_again(tmp_path: Path) -> None:
    write_journal(tmp_path / "a.journal", scenario(1))
    file = OpenFile(tmp_path / "a.journal")
    file.reader()
    file.close()
    with pytest.raises(sqlite3.ProgrammingError):
        file.reader()
