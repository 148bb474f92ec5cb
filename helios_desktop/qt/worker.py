"""Opens the journal for the window, and runs slow queries in a thread."""

import itertools
import queue
import sqlite3
import threading
from collections.abc import Callable
from contextlib import suppress
from enum import IntEnum
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

from PySide6.QtCore import QObject, Qt, QTimer, Signal

from helios_desktop.core.journal.errors import DamagedError, SchemaError
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import PatternError
from helios_desktop.core.system.threads import giving_way, is_cancelled

T = TypeVar("T")
FAILURES: Final = (sqlite3.Error, OSError, SchemaError, DamagedError)
"""Errors from reading a file."""


class Priority(IntEnum):
    """Priority of a query: the lowest number runs first."""

    ROWS = 0
    COUNTS = 1


class OpenFile:
    """A reader of `path` for one thread. It is opened when needed, and again if the file was replaced."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._reader: JournalReader | None = None
        self._inode: tuple[int, int] | None = None
        self._is_closed = False

    def reader(self) -> JournalReader:
        """Return the reader. Raises one of `FAILURES`."""
        if self._is_closed:  # a list can be painted once more, and the file would stay open
            raise sqlite3.ProgrammingError("the file is closed")
        found = self.path.stat()
        inode = (found.st_dev, found.st_ino)
        if self._reader is None or inode != self._inode:
            self._close_reader()
            self._reader, self._inode = JournalReader(self.path), inode
        return self._reader

    def close(self) -> None:
        """Close the file for good."""
        self._is_closed = True
        self._close_reader()

    def _close_reader(self) -> None:
        reader, self._reader = self._reader, None
        if reader is not None:
            with suppress(sqlite3.Error):
                reader.close()


_Answer = tuple[int, Callable[[Any], None], Any]


class Worker(QObject):
    """Runs queries in a thread, which calls `finish` last. Call it from the window's thread, and `close` it.

    The results of queries from before `forget` are discarded.
    """

    _answered = Signal(object)
    _called = Signal(object)
    _ended = Signal()

    def __init__(self, failed: Callable[[Exception], None], finish: Callable[[], None]) -> None:
        super().__init__()
        self._failed, self._finish = failed, finish
        self._jobs: queue.PriorityQueue[tuple[int, int, int, Any, Any]] = queue.PriorityQueue()
        self._order = itertools.count()
        self._generation = 0
        self._answered.connect(self._answer, Qt.ConnectionType.QueuedConnection)
        self._called.connect(self._call, Qt.ConnectionType.QueuedConnection)
        self._ended.connect(self._release, Qt.ConnectionType.QueuedConnection)
        self._thread = threading.Thread(target=self._work, name="timeline", daemon=True)
        self._thread.start()

    def run(self, priority: Priority, query: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `query` in the thread, then call `then` with the result, or `failed` with the error, on the loop."""
        self._jobs.put((priority, next(self._order), self._generation, query, then))

    def forget(self) -> None:
        """Cancel the running query, and drop all waiting ones."""
        self._generation += 1

    def close(self) -> None:
        """Stop the thread soon. No more results are delivered."""
        _CLOSING.add(self)
        self.forget()
        self._jobs.put((-1, 0, -1, None, None))

    def join(self, timeout_s: float) -> None:
        """Wait for the end of the thread, after `close`."""
        self._thread.join(timeout_s)

    def _is_cancelled(self, generation: int) -> bool:
        return generation != self._generation

    def _answer(self, answer: _Answer) -> None:
        generation, then, value = answer
        if generation == self._generation:
            then(value)

    def _call(self, function: Callable[[], None]) -> None:
        function()

    def _release(self) -> None:
        """Release the object after its thread has ended. This is deferred, because its own slot is running."""
        self._thread.join()
        QTimer.singleShot(0, partial(_CLOSING.discard, self))

    def _work(self) -> None:
        while True:
            _priority, _order, generation, query, then = self._jobs.get()
            if query is None:
                break
            if self._is_cancelled(generation):
                continue
            token = is_cancelled.set(giving_way(partial(self._is_cancelled, generation), self._called.emit))
            try:
                answer = (generation, then, query())
            except (*FAILURES, PatternError) as error:
                answer = (generation, self._failed, error)
            except Exception as error:  # noqa: BLE001 - raised again on the loop, so that the thread continues
                answer = (generation, _raise, error)
            finally:
                is_cancelled.reset(token)
            with suppress(RuntimeError):  # Qt has shut down and deleted this object
                self._answered.emit(answer)
        self._finish()
        with suppress(RuntimeError):
            self._ended.emit()


class JournalWorker(Worker):
    """Runs queries on one file."""

    def __init__(self, path: Path, failed: Callable[[Exception], None]) -> None:
        file = OpenFile(path)
        super().__init__(failed, file.close)
        self.path, self._file = path, file

    def ask(self, priority: Priority, query: Callable[[JournalReader], T], then: Callable[[T], None]) -> None:
        """Like `run`, for a query that is given the reader."""
        self.run(priority, lambda: query(self._file.reader()), then)


def _raise(error: Exception) -> None:
    raise error


_CLOSING: Final[set[Worker]] = set()
"""Closed workers whose threads still run. Qt objects must not be destroyed in another thread."""
