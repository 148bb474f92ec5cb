"""Replays a recording: at any time. It has no connection to a cluster."""

import asyncio
import sqlite3
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TypeVar

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.recordings.state_at import (
    EmptyError,
    ReplayPosition,
    ReplayStep,
    can_continue,
    position_at,
    replay_steps,
)
from helios_desktop.core.sources.log_warnings import LogWarning, read_warnings
from helios_desktop.core.system.threads import in_thread

MAX_FOLDED: Final = 500
"""Maximum number of observations to fold per seek. If there are more, the replay jumps to the nearest checkpoint."""
_PER_TURN: Final = 100
"""After so many, the event loop gets a turn: a fold can take half a millisecond."""

T = TypeVar("T")


@dataclass(frozen=True)
class _Move:
    """How to get from the current position to another time.

    Attributes:
        at_ns: The time to show afterwards.
        observations: The steps to fold into the current state.
        position: The position to jump to instead, None for none.
    """

    at_ns: int
    observations: list[ReplayStep]
    position: ReplayPosition | None = None


class Replay:
    """A `ClusterSource` whose time can be set. Create it with `open_replay`, and `close` it.

    All methods must be called on the event loop.

    Args:
        reader: The open recording, which `close` closes.
        config: The recorded cluster.
        position: The projection at `at_ns`.
        at_ns: The time to show first, in epoch nanoseconds like all times here.
        first_ns: The start of the recording.
        last_ns: The end of the recording.
        warnings: The recording's log warnings.

    Attributes:
        first_ns: The earliest time to seek to, in epoch nanoseconds.
        last_ns: The latest time to seek to. If the journal is still being written, `refresh_end` updates both.
        remarks: Sentences for the user about how the recording was made. `Opener` sets them.
        warnings: If the recording was made from logs, their warnings that no incident explains.
    """

    def __init__(
        self,
        reader: JournalReader,
        config: ClusterConfig,
        position: ReplayPosition,
        at_ns: int,
        first_ns: int,
        last_ns: int,
        warnings: list[LogWarning],
    ) -> None:
        self.config = config
        self.first_ns = first_ns
        self.last_ns = last_ns
        self.remarks: tuple[str, ...] = ()
        self.warnings = warnings
        self._reader = reader
        self._position = position
        self._seq = position.seq
        self._at_ns = min(max(at_ns, first_ns), last_ns)
        self._moving = asyncio.Lock()
        self._reading = asyncio.Lock()

    @property
    def state(self) -> ClusterState:
        """Return the state at the current position."""
        return self._position.projection.state

    @property
    def log(self) -> EventLog:
        """Return the events since the last jump. Older ones are in `recording_path`."""
        return self._position.projection.log

    @property
    def series(self) -> SeriesStore:
        """Return the data of the graphs."""
        return self._position.projection.series

    @property
    def recording_path(self) -> Path:
        """The path of the recording or journal that is replayed."""
        return self._reader.path

    @property
    def recording(self) -> RecordingStatus | None:
        """Return None, since a replay is not recorded."""
        return None

    def now_ns(self) -> int:
        """Return the time that is shown, in nanoseconds since the epoch."""
        return self._at_ns

    async def seek(self, at_ns: int) -> None:
        """Go to a time in epoch nanoseconds, clamped to [`first_ns`, `last_ns`]. Raises `sqlite3.Error`."""
        at_ns = min(max(at_ns, self.first_ns), self.last_ns)
        async with self._moving:
            await self._apply(await self._read(lambda: self._plan_move(self._reader.seq_at(at_ns), at_ns)))

    async def seek_event(self, number: int) -> bool:
        """Go to the time of the event with this number in the journal.

        Returns False if the event is not stored. Raises `sqlite3.Error`.
        """
        async with self._moving:
            move = await self._read(lambda: self._plan_move_to_event(number))
            if move is not None:
                await self._apply(move)
            return move is not None

    async def refresh_end(self) -> None:
        """Read `first_ns` and `last_ns` again from a journal that is still being written. Raises `sqlite3.Error`."""
        span_ns = await self._read(self._reader.span_ns)
        if span_ns is not None:
            self.first_ns, self.last_ns = span_ns[0], max(span_ns)

    async def close(self) -> None:
        """Close the file."""
        async with self._moving, self._reading:
            self._reader.close()

    async def _read(self, call: Callable[[], T]) -> T:
        async with self._reading:
            return await in_thread(call)

    # These methods read the file, so they run in a thread

    def _plan_move_to_event(self, number: int) -> _Move | None:
        row = self._reader.rows((number,)).get(number)
        return None if row is None else self._plan_move(row.seq, row.at_ns)

    def _plan_move(self, seq: int, at_ns: int) -> _Move:
        if 0 <= seq - self._seq <= MAX_FOLDED and can_continue(self._reader, self._position, seq, at_ns):
            observations = list(replay_steps(self._reader, self._position.run, self._seq, seq))
            if len(observations) == seq - self._seq:  # otherwise retention has deleted some
                return _Move(at_ns, observations)
        return _Move(at_ns, [], position_at(self._reader, seq))

    # This method changes what is shown, so it runs on the event loop

    async def _apply(self, move: _Move) -> None:
        if move.position is not None:
            self._position, self._seq, self._at_ns = move.position, move.position.seq, move.at_ns
        for count, (seq, observation, stored) in enumerate(move.observations, 1):
            if count % _PER_TURN == 0:
                await asyncio.sleep(0)
            self._seq = seq
            self._at_ns = observation.received_ns
            self._position.projection.apply(observation, stored)
        self._at_ns = move.at_ns


async def open_replay(path: Path, config: ClusterConfig, at_ns: int | None = None) -> Replay:
    """Open a replay, which the caller must close.

    Args:
        path: A recording, or a journal that is still being written.
        config: The cluster to present as `Replay.config`. Nothing connects to it.
        at_ns: The time to show in epoch nanoseconds, clamped to the recording; None for its beginning.

    Raises:
        EmptyError: The file has no observations.
        sqlite3.Error: The file cannot be read. The other errors of `JournalReader` are passed on, too.
    """

    def load() -> tuple[JournalReader, ReplayPosition, int, int, list[LogWarning]]:
        reader = JournalReader(path)
        on_failure.callback(_close_quietly, reader)
        span_ns = _span_of(reader)
        # The first observation may have another number than 1, because retention deletes the oldest ones.
        position = position_at(reader, reader.seq_at(span_ns[0] if at_ns is None else max(span_ns[0], at_ns)))
        return reader, position, span_ns[0], max(span_ns), read_warnings(reader.meta())

    with ExitStack() as on_failure:  # this task can also be cancelled after `load` has succeeded
        reader, position, first_ns, last_ns, warnings = await in_thread(load)
        on_failure.pop_all()
    return Replay(reader, config, position, first_ns if at_ns is None else at_ns, first_ns, last_ns, warnings)


def _close_quietly(reader: JournalReader) -> None:
    with suppress(sqlite3.Error):
        reader.close()


def _span_of(reader: JournalReader) -> tuple[int, int]:
    span_ns = reader.span_ns()
    if span_ns is None:
        raise EmptyError
    return span_ns
