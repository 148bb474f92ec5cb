"""Records a monitor into a journal, and adds notes to files that this process does not record.

The event loop calls `JournalAppender`, which never waits for the disk: a separate thread writes (`writer_thread.py`).
"""

import asyncio
import logging
import sqlite3
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from contextvars import Context
from pathlib import Path
from typing import Final

from helios_desktop.core.journal import notes
from helios_desktop.core.journal.database import BUSY_S, open_journal
from helios_desktop.core.journal.errors import FAILURES, is_damage, reason_of
from helios_desktop.core.journal.files import RecordingError, check_recording, unreadable
from helios_desktop.core.journal.notes import Note, PutNote, RemoveNote
from helios_desktop.core.journal.retention import Retention, RetentionLimits
from helios_desktop.core.journal.writer import Checkpoint, NewRun, UpdateMetadata
from helios_desktop.core.journal.writer_thread import (
    BATCH_INTERVAL_S,
    MAX_BYTES,
    OpenResult,
    RecordingStatus,
    RunInfo,
    WriteQueue,
    WriterThread,
)
from helios_desktop.core.model.event import RecordedObservation
from helios_system.compat import sqlite_uri
from helios_system.root_safety import check_opened, resolve_output

_log = logging.getLogger(__name__)

CHECKPOINT_EVERY: Final = 500
"""A checkpoint follows this many observations, so no more must be folded to reach any point in time."""
CHECKPOINT_BYTES: Final = 16 * 1024 * 1024
"""Large observations get a checkpoint sooner, because nothing after the last one can be deleted to free space."""
_OVERLOADED_INTERVAL_S: Final = 1.0
CLOSING_S: Final = 10.0


class JournalAppender:
    """Records into one file, from `open` to `close`. All calls belong to the event loop.

    Args:
        path: The journal, which is created if necessary.
        run: What the journal stores about this run.
        limits: Returns the retention limits. The writer's thread calls it each time, so that changed settings apply
            immediately.
        connect: Opens the file for writing.
        max_waiting_bytes: The memory limit for observations that wait to be written. Further observations are dropped,
            and become a gap.
    """

    def __init__(
        self,
        path: Path,
        run: RunInfo,
        *,
        limits: Callable[[], RetentionLimits] = RetentionLimits,
        connect: Callable[[Path], sqlite3.Connection] = open_journal,
        max_waiting_bytes: int = MAX_BYTES,
    ) -> None:
        self.path = path
        self.started_ns = run.started_ns
        self._queue = WriteQueue(max_waiting_bytes)
        self._writer_thread = WriterThread(path, run, self._queue, Retention(path, limits), connect)
        self._thread: threading.Thread | None = None
        self._since_checkpoint = 0
        self._bytes_since_checkpoint = 0

    async def open(self) -> OpenResult:
        """Start the writer's thread, and open or create the file. Call it once, before reading `first_event`.

        Returns:
            `RECORDING` on success. `BUSY` if another process records into this file; make no more calls then. `FAILED`
            if the disk cannot be used now; observations are then queued, and written as soon as possible.
        """
        loop = asyncio.get_running_loop()
        opened: asyncio.Future[OpenResult] = loop.create_future()

        def set_result(how: OpenResult) -> None:
            if not opened.done():
                opened.set_result(how)

        def report(how: OpenResult) -> None:
            with suppress(RuntimeError):  # the event loop was closed
                loop.call_soon_threadsafe(set_result, how)

        self._thread = threading.Thread(target=self._writer_thread.run, args=(report,), name="journal", daemon=True)
        self._thread.start()
        return await opened

    @property
    def first_event(self) -> int:
        """The number for the first event of the monitor: larger than any in the journal."""
        return self._writer_thread.first_event

    @property
    def status(self) -> RecordingStatus:
        """How far the journal is written, and any problem with writing. Each change creates a new object."""
        return self._writer_thread.status

    @property
    def lost(self) -> int:
        """How many observations were not recorded, because the queue dropped them or writing failed unexpectedly."""
        return self._queue.lost + self._writer_thread.lost

    @property
    def wants_checkpoint(self) -> bool:
        """Whether to call `put_checkpoint` now, after the last observation that was recorded."""
        is_due = self._since_checkpoint >= CHECKPOINT_EVERY or self._bytes_since_checkpoint >= CHECKPOINT_BYTES
        return (is_due or self._writer_thread.needs_checkpoint) and not self._queue.is_dropping

    def record(self, *recorded: RecordedObservation, replay_cost: int = 1) -> None:
        """Queue observations with their numbered events for writing, oldest first. This call does not block.

        Observations beyond `max_waiting_bytes` are dropped, and counted in `lost`. Check `wants_checkpoint` afterwards.

        Args:
            *recorded: The observations.
            replay_cost: How many times each observation counts towards `CHECKPOINT_EVERY`.
        """
        lost = self._queue.lost
        put_bytes = self._queue.put_bytes
        self._queue.put(recorded)
        self._bytes_since_checkpoint += self._queue.put_bytes - put_bytes
        self._since_checkpoint += replay_cost * len(recorded)
        if self._queue.lost != lost:
            if not self._writer_thread.needs_checkpoint:
                _log.error("observations cannot be recorded: %s", self._queue.reason)
            self._writer_thread.needs_checkpoint = True

    def put_checkpoint(self, checkpoint: Checkpoint) -> None:
        """Store the state after everything recorded so far. Does nothing while observations are being dropped."""
        if self._queue.is_dropping:
            return
        self._since_checkpoint = 0
        self._bytes_since_checkpoint = 0
        self._writer_thread.needs_checkpoint = False
        self._queue.put_checkpoint(checkpoint)

    def begin_run(self, run: NewRun, checkpoint: Checkpoint) -> None:
        """Queue the end of the current run, and the start of a run whose first state is `checkpoint`.

        Call it when the clock was set or the state was replaced, because times within a run never decrease.
        """
        self._since_checkpoint = 0
        self._bytes_since_checkpoint = 0
        self._queue.put_run(run, checkpoint)

    def describe(self, about: Mapping[str, str]) -> None:
        """Queue entries for the table `meta`, such as `{"cluster": "prod"}`. They replace those with the same keys."""
        self._queue.put_edit(UpdateMetadata(about))

    def put_note(self, note: Note) -> None:
        """Queue a note for saving, without waiting for the disk. It replaces the note with the same id."""
        self._queue.put_edit(PutNote(note))

    def remove_note(self, note_id: int) -> None:
        """Queue the deletion of the note with this `Note.id`, without waiting for the disk."""
        self._queue.put_edit(RemoveNote(note_id))

    def set_overloaded(self, *, is_overloaded: bool) -> None:
        """Commit only once per second while the process is overloaded. A kill can then lose that second."""
        self._writer_thread.interval_s = _OVERLOADED_INTERVAL_S if is_overloaded else BATCH_INTERVAL_S

    async def flush(self) -> None:
        """Wait, without a timeout, until all observations queued so far are on the disk.

        If the journal cannot be written, this returns early and raises nothing. Check `status.is_recording`.
        """
        end = self._queue.written + self._queue.waiting
        self._queue.wake()
        while self._queue.written < end and self.status.is_recording:  # noqa: ASYNC110 - another thread writes
            await asyncio.sleep(BATCH_INTERVAL_S)

    async def close(self) -> int:
        """Write everything that waits, and return how many observations were lost in all. Takes at most `CLOSING_S`."""
        self._queue.close_gap()
        if self._thread is not None:
            self._writer_thread.stop()
            await asyncio.to_thread(self._thread.join, CLOSING_S)
        return self.lost + self._queue.waiting


def add_note(path: Path, note: Note) -> None:
    """Save a note in the journal or recording at `path`, replacing any note with the same id.

    This blocks for up to `BUSY_S` while another connection writes.

    Raises:
        RecordingError: The file cannot be opened or written.
    """
    with _writing(path) as connection:
        notes.put(connection, note)


def remove_note(path: Path, note_id: int) -> None:
    """Delete the note with this `Note.id` from the journal or recording at `path`.

    This blocks for up to `BUSY_S` while another connection writes.

    Raises:
        RecordingError: The file cannot be opened or written.
    """
    with _writing(path) as connection:
        notes.remove(connection, note_id)


@contextmanager
def _writing(path: Path) -> Iterator[sqlite3.Connection]:
    # In a context of its own, so that a note is saved even if its job is cancelled.
    Context().run(check_recording, path)
    try:
        resolved = resolve_output(path)
        connection = sqlite3.connect(f"{sqlite_uri(resolved)}?mode=rw", uri=True, timeout=BUSY_S)
        check_opened(connection, resolved)
        with closing(connection), connection:
            yield connection
    except FAILURES as error:
        if is_damage(error):
            raise unreadable(path, error) from error
        message = f"Note not saved in {path}: {reason_of(error)}. Save a copy of the recording in a writable folder."
        raise RecordingError(message) from error
