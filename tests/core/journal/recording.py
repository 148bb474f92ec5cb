"""A test recorder with disk error injection, and helpers for reading its output."""

import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import OpenResult, RunInfo
from helios_desktop.core.model.event import RecordedObservation
from helios_desktop.core.model.observation import Observation
from tests.core.journal.stream import FOLD, START_NS, ObservationStream
from tests.support.waiting import until


class RecordedStream:
    """A recorder and the stream that it records."""

    def __init__(self, appender: JournalAppender, stream: ObservationStream) -> None:
        self.appender = appender
        self.stream = stream

    def record(self, *observations: RecordedObservation) -> None:
        """Record observations as the monitor does."""
        for observation in observations:
            self.appender.record(observation)
            if self.appender.wants_checkpoint:
                self.appender.put_checkpoint(self.stream.checkpoint())

    async def recorded(self) -> None:
        """Wait until everything has been written to disk."""
        await until(lambda: self.appender.status.last_event == self.stream.next_event - 1)

    @property
    def problem(self) -> str:
        """The reason why nothing is recorded."""
        return self.appender.status.problem


@asynccontextmanager
async def recording(
    appender: JournalAppender, *, how: OpenResult = OpenResult.RECORDING
) -> AsyncIterator[RecordedStream]:
    """Open a recording and close it on exit."""
    assert await appender.open() is how
    try:
        yield RecordedStream(appender, ObservationStream(appender.first_event))
    finally:
        await appender.close()


def a_run() -> RunInfo:
    """Return sample run metadata."""
    return RunInfo(START_NS, "test", FOLD, {"cluster": "Test"})


def read(path: Path) -> list[Observation]:
    """Return all observations of a file in order, after checking that none is missing."""
    with JournalReader(path) as reader:
        rows = list(reader.observations())
    assert [seq for seq, _ in rows] == list(range(1, len(rows) + 1))
    return [item for _, item in rows]


class FaultyConnection(sqlite3.Connection):
    """A connection whose write statements raise the error that `fault` returns, if any."""

    fault: Callable[[], Exception | None] = staticmethod(lambda: None)

    def execute(self, sql: str, *values: object) -> sqlite3.Cursor:
        """Execute a statement, or raise the injected error."""
        error = None if sql.startswith(("SELECT", "PRAGMA")) else self.fault()
        if error is not None:
            raise error
        return super().execute(sql, *values)


def faulty(fault: Callable[[], Exception | None]) -> Callable[[Path], sqlite3.Connection]:
    """Return a function for `Recorder(connect=…)`."""

    def connect(path: Path) -> sqlite3.Connection:
        open_journal(path).close()
        connection = sqlite3.connect(
            path, isolation_level="IMMEDIATE", check_same_thread=False, factory=FaultyConnection
        )
        connection.fault = fault
        return connection

    return connect


def sqlite_error(code: int) -> sqlite3.OperationalError:
    """Return an error as Python's sqlite3 raises it."""
    error = sqlite3.OperationalError("as if")
    error.sqlite_errorcode = code
    return error
