"""Reads a journal for the window."""

import sqlite3
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.system.threads import in_thread

T = TypeVar("T")


class JournalQueries:
    """Holds a `JournalReader` of the journal or recording at `path`, for one thread. Call `close` at the end.

    The file is opened by the first call of `reader`, and again if it was replaced.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._reader: JournalReader | None = None
        self._inode: tuple[int, int] | None = None
        self._is_closed = False

    def reader(self) -> JournalReader:
        """Return the reader of the file that is at `path` now. The caller must not close the reader.

        Raises:
            sqlite3.Error: `close` was called, or SQLite cannot read the file.
            OSError: The file is missing or inaccessible. Catch `FAILURES`, which also covers a damaged journal.
        """
        if self._is_closed:  # a list can be painted once more, and the file would stay open
            raise sqlite3.ProgrammingError("the file is closed")
        found = self.path.stat()
        inode = (found.st_dev, found.st_ino)
        if self._reader is None or inode != self._inode:
            self._close_reader()
            self._reader = JournalReader(self.path)
            self._inode = inode
        return self._reader

    def close(self) -> None:
        """Close the file for good."""
        self._is_closed = True
        self._close_reader()

    def _close_reader(self) -> None:
        reader = self._reader
        self._reader = None
        if reader is not None:
            with suppress(sqlite3.Error):
                reader.close()


async def read_journal(path: Path, query: Callable[[JournalReader], T]) -> T | None:
    """Run a query in a thread. Cancelling the task interrupts it.

    Args:
        path: A journal or a recording, which is open only during the query.
        query: Is given a reader of that file.

    Returns:
        The result of the query; None if the file cannot be read. The timeline tells the user why.
    """

    def read() -> T | None:
        with suppress(*FAILURES), JournalReader(path) as reader:
            return query(reader)
        return None

    return await in_thread(read)
