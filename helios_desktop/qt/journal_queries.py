"""Run journal queries off the GUI thread."""

import sqlite3
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.errors import FAILURES
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.system.threads import in_thread

RETRY_S: Final = 2.0
"""Delay before another attempt to read a file that could not be read."""


class JournalQueries:
    """Lazily opened `JournalReader` for the journal or recording at `path`.

    The file is reopened if it has been replaced, or if its reader is outdated. Not thread-safe. Call `close` when done.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        self._reader: JournalReader | None = None
        self._inode: tuple[int, int] | None = None
        self._is_closed = False

    def reader(self) -> JournalReader:
        """Return a reader for the file currently at `path`. The caller must not close it.

        Catch `FAILURES` to handle both the errors below and those caused by a damaged journal.

        Raises:
            sqlite3.Error: `close` was called, or SQLite cannot read the file.
            OSError: The file is missing or inaccessible.
        """
        if self._is_closed:  # a late repaint would otherwise reopen the file and leak it
            raise sqlite3.ProgrammingError("the file is closed")
        found = self.path.stat()
        inode = (found.st_dev, found.st_ino)
        if self._reader is None or inode != self._inode or self._reader.is_outdated:
            self._close_reader()
            self._reader = JournalReader(self.path)
            self._inode = inode
        return self._reader

    def close(self) -> None:
        """Close the file and prevent it from being reopened."""
        self._is_closed = True
        self._close_reader()

    def _close_reader(self) -> None:
        reader = self._reader
        self._reader = None
        if reader is not None:
            with suppress(sqlite3.Error):
                reader.close()


async def read_journal[T](path: Path, query: Callable[[JournalReader], T]) -> T | None:
    """Run a query in a thread. Cancelling the calling task interrupts the query.

    Args:
        path: A journal or a recording, which is open only during the query.
        query: A function to call with the file's reader.

    Returns:
        The query result, or None if the file cannot be read. Callers need not report an unreadable file, because the
        timeline panel already does.
    """

    def read() -> T | None:
        with suppress(*FAILURES), JournalReader(path) as reader:
            return query(reader)
        return None

    return await in_thread(read)
