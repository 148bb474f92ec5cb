"""Records a live cluster in a file, for `record`, `export` and `report`."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TextIO

from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode
from helios_desktop.cli.live_cluster import LiveCluster, Watch
from helios_desktop.cli.output import ProgressLine, print_message
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.errors import UnsupportedSqliteError
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.journal.schema import is_supported
from helios_desktop.core.journal.writer_thread import OpenResult
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import age_text, amount_text, size_text
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.text_utils import plural
from helios_desktop.core.monitor.journaling import describe_run
from helios_desktop.core.system.files import remove, remove_lock
from helios_system.tasks import Tasks

PROGRESS_INTERVAL_S: Final = 1.0

_NO_LIMITS: Final = RetentionLimits(age_s=float("inf"), size_bytes=2**62, free_bytes=0)
"""Nothing is deleted from a recording that the user has asked for, even if the disk gets full."""


@dataclass(frozen=True)
class RecordingResult:
    """How a recording ended.

    Attributes:
        summary: The summary for the end of the command.
        lost: How many observations could not be saved.
        problem: Why recording stopped before the end; "" if it did not.
        damaged_file: Where the file was moved that was damaged during the recording; None if there was none.
    """

    result: CommandResult
    summary: str
    lost: int
    problem: str
    damaged_file: Path | None = None

    @property
    def is_complete(self) -> bool:
        """Whether everything that was received is in the file."""
        return not self.lost and not self.problem and self.damaged_file is None

    @property
    def missing_data(self) -> str:
        """What is missing in the file, in a sentence or two; "" if it is complete."""
        sentences = []
        if self.lost or self.problem:
            subject = (
                "1 record is missing because it" if self.lost == 1 else f"{self.lost} records are missing because they"
            )
            sentences.append(f"{subject} could not be saved: {self.problem or 'the disk failed for a while'}.")
        if self.damaged_file is not None:
            sentences.append("The file was damaged during the recording; everything before that is missing.")
        return " ".join(sentences)


async def create_recording(path: Path, config: ClusterConfig, now_ns: int, hint: str) -> JournalAppender:
    """Create a recording without retention limits, and return its open appender.

    Raises:
        CommandError: The file cannot be written. The message ends with `hint`.
    """
    appender = JournalAppender(path, describe_run(config, now_ns), limits=lambda: _NO_LIMITS)
    match await appender.open():
        case OpenResult.BUSY:
            raise CommandError(ExitCode.FAILURE, f"{path} is being written by another process. {hint}")
        case OpenResult.FAILED:
            problem = appender.status.problem
            await appender.close()
            remove(path)
            remove_lock(path)
            advice = hint if is_supported() else UnsupportedSqliteError.ADVICE
            raise CommandError(ExitCode.FAILURE, f"Cannot write {path}: {problem}. {advice}")
        case OpenResult.RECORDING:
            return appender


async def record_live(
    cluster: LiveCluster, path: Path, *, for_s: float | None, hint: str, err: TextIO, is_patient: bool = False
) -> RecordingResult:
    """Record in the new file `path` until the time is over, a signal arrives, or the first connection fails.

    Data is on the disk within a quarter of a second. If an outage lasts to the end, the file stays, and the result has
    the error.

    Args:
        cluster: The cluster, from `open_cluster`.
        path: The file to create.
        for_s: How long to record; None for no limit.
        hint: A sentence that says what to do if the file cannot be written.
        err: The stream for progress and messages.
        is_patient: Whether to also wait for an address that has never worked; see `Watch`.

    Raises:
        CommandError: The file cannot be written, or the first connection fails. No new file is left.
    """
    appender = await create_recording(path, cluster.config, cluster.now_ns(), hint)
    monitor = cluster.make_monitor(appender)
    progress = _RecordingProgress(appender, cluster.now_ns, err)
    duration = "until Ctrl-C" if for_s is None else f"for {amount_text(for_s, 's')}, or until Ctrl-C"
    connected = f"connected; recording {duration}"
    watch = Watch(
        monitor, progress.print_message, on_connected=lambda: progress.print_message(connected), is_patient=is_patient
    )

    display = Tasks()  # the recording continues without its progress
    display.start(progress.run(), "progress")
    try:
        result = await watch.run(for_s, progress.count)
    finally:
        await display.close()
        progress.line.clear()
        lost = await monitor.close_recording()
        remove_lock(path)

    if result.error is not None and not watch.has_seen_outage:
        remove(path)
        raise result.error
    status = appender.status
    return RecordingResult(result, watch.counters.summary(), lost, status.problem, status.set_aside)


class _RecordingProgress:
    """Shows the counters once per second on a terminal, and a message when the disk fails or works again."""

    def __init__(self, appender: JournalAppender, now_ns: Callable[[], int], err: TextIO) -> None:
        self.line = ProgressLine(err)
        self._appender = appender
        self._now_ns = now_ns
        self._since_ns = now_ns()
        self._err = err
        self._observations = 0
        self._events = 0
        self._problem = ""

    def count(self, _observation: Observation, events: tuple[Event, ...]) -> None:
        """Count an observation and its events. This is a listener of the monitor."""
        self._observations += 1
        self._events += len(events)

    def print_message(self, message: str) -> None:
        """Write a message on a line of its own."""
        self.line.clear()
        print_message(self._err, message)
        self._err.flush()

    async def run(self) -> None:
        """Update the line until cancelled."""
        while True:
            self._update()
            await asyncio.sleep(PROGRESS_INTERVAL_S)

    def _update(self) -> None:
        status = self._appender.status
        if status.problem != self._problem:
            self._problem = status.problem
            self.print_message(
                f"not recording: {status.problem}; trying again" if status.problem else "recording again"
            )
        parts = [
            age_text(self._now_ns() - self._since_ns),
            plural(self._observations, "record"),
            plural(self._events, "event"),
            size_text(status.size_bytes),
        ]
        self.line.show(f"helios-desktop: recording: {', '.join(parts)}")
