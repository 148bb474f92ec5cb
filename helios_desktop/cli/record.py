"""`helios-desktop record`: records a live cluster in a file. `export` and `report` use it to record a cluster first."""

import asyncio
import sys
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TextIO

from helios_desktop.cli import options as shared
from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode
from helios_desktop.cli.output import ProgressLine, print_message
from helios_desktop.cli.recordings import check_new_recording, print_saved
from helios_desktop.cli.source import GivenSource, cluster_argument
from helios_desktop.cli.watch import EventCounters, LiveCluster, Watch, open_cluster
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.errors import FAILURES, reason_of
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.journal.recording import (
    BETWEEN_RUNS,
    DELETED,
    MANIFEST,
    Manifest,
    MissingSpan,
    encoded,
    find_manifest,
    unreadable,
)
from helios_desktop.core.journal.retention import RetentionLimits
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.journal.writer_thread import Opening
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import age_text, amount_text, size_text
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.monitor.recorded import run_of
from helios_desktop.core.system.files import move_existing, remove, remove_lock, restore_moved
from helios_desktop.core.system.tasks import Tasks

PROGRESS_INTERVAL_S: Final = 1.0
_NO_LIMITS: Final = RetentionLimits(age_s=float("inf"), size_bytes=2**62, free_bytes=0)
"""Nothing is deleted from a recording that the user has asked for, even if the disk gets full."""


@dataclass(frozen=True)
class RecordingResult:
    """How a recording ended.

    summary:      the summary for the end of the command
    lost:         how many observations could not be saved
    problem:      why recording stopped before the end; "" if it did not
    damaged_file: where the file was moved that was damaged during the recording; None if there was none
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
            sentence = (
                ("{n} record is missing because it could not be saved: {reason}.")
                if self.lost == 1
                else ("{n} records are missing because they could not be saved: {reason}.")
            )
            reason = self.problem or "the disk failed for a while"
            sentences.append(sentence.format(n=self.lost, reason=reason))
        if self.damaged_file is not None:
            sentences.append("The file was damaged during the recording; everything before that is missing.")
        return " ".join(sentences)


@dataclass(frozen=True)
class RecordOptions:
    """Options of `record`. If `for_s` is None, it records until it is stopped."""

    path: Path
    for_s: float | None = None
    overwrites: bool = False


@shared.command("record")
@shared.new_recording
@shared.for_s("Stop after S seconds, or a time like 30m or 1h30m.")
@shared.notify
@cluster_argument
async def command(*, source: GivenSource, path: Path, overwrites: bool, for_s: float | None, notifies: bool) -> int:
    """Record a cluster in a file, until Ctrl-C or SIGTERM."""
    async with open_cluster(source, notifies=notifies) as cluster:
        return await record(cluster, RecordOptions(path, for_s, overwrites), sys.stderr)


async def record(cluster: LiveCluster, options: RecordOptions, err: TextIO) -> int:
    """Record `cluster` in a file until the time is over, Ctrl-C or SIGTERM. All messages go to `err`.

    If this process is killed, the file can be read as it is. If no connection can be made, no file is created, and an
    existing one stays. Returns the exit code. Raises `CommandError`.
    """
    path, for_s = options.path, options.for_s
    check_new_recording(path, overwrites=options.overwrites)
    connected = (
        "connected; recording until Ctrl-C"
        if for_s is None
        else f"connected; recording for {amount_text(for_s, 's')}, or until Ctrl-C"
    )
    old = move_existing(path)
    try:
        recorded = await record_live(
            cluster,
            path,
            for_s=for_s,
            activity="recording",
            connected=connected,
            hint="Choose another file name or folder.",
            err=err,
        )
        err.write(f"{recorded.summary}\n")
        manifest = _finish_file(path, recorded, err)
    except CommandError as error:
        if old is None or restore_moved(old, path):
            raise
        backup = f"The previous file is now {old}."
        raise CommandError(error.code, f"{error} {backup}") from None
    if old is not None:
        remove(old)
    print_saved(path, manifest, err)
    problems = _missing_data(path, recorded, manifest.gaps)
    if problems:
        raise CommandError(ExitCode.FAILURE, " ".join(problems))
    return recorded.result.code


async def record_live(
    cluster: LiveCluster,
    path: Path,
    *,
    for_s: float | None,
    activity: str,
    connected: str,
    hint: str,
    err: TextIO,
) -> RecordingResult:
    """Record in the new file `path` until the time is over, a signal arrives, or the first connection fails.

    activity:  what a terminal shows before the counters, like "recording"
    connected: the message after the first status
    hint:      what to do if the file cannot be written

    Data is on the disk within a quarter of a second. Raises `CommandError` and leaves no file if it cannot be written,
    or if the first connection fails.
    """
    recorder = Recorder(path, run_of(cluster.target, cluster.now_ns()), limits=lambda: _NO_LIMITS)
    match await recorder.open():
        case Opening.BUSY:
            raise CommandError(ExitCode.FAILURE, f"{path} is being written by another process. {hint}")
        case Opening.FAILED:
            problem = recorder.status.problem
            await recorder.close()
            remove(path)
            remove_lock(path)
            raise CommandError(ExitCode.FAILURE, f"Cannot write {path}: {problem}. {hint}")
        case Opening.RECORDING:
            pass
    monitor = cluster.make_monitor(recorder)
    progress = _RecordingProgress(recorder, activity, cluster.now_ns, err)
    watch = Watch(monitor, progress.print_message, on_connected=lambda: progress.print_message(connected))
    counters = EventCounters(monitor)
    remove_listeners = [monitor.listen(progress.count), monitor.listen(counters.count)]
    showing = Tasks()  # the recording continues without its progress
    showing.start(progress.run(), "progress")
    try:
        result = await watch.run(for_s)
    finally:
        await showing.close()
        progress.line.clear()
        for remove_listener in remove_listeners:
            remove_listener()
        lost = await monitor.close_recording()
        remove_lock(path)
    if result.error is not None:
        remove(path)
        raise result.error
    status = recorder.status
    return RecordingResult(result, counters.summary(), lost, status.problem, status.set_aside)


class _RecordingProgress:
    """Shows the counters once per second on a terminal, and a message when the disk fails or works again."""

    def __init__(self, recorder: Recorder, activity: str, now_ns: Callable[[], int], err: TextIO) -> None:
        self.line = ProgressLine(err)
        self._recorder = recorder
        self._activity = activity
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

    def print_message(self, sentence: str) -> None:
        """Write a message on a line of its own."""
        self.line.clear()
        print_message(self._err, sentence)
        self._err.flush()

    async def run(self) -> None:
        """Update the line until cancelled."""
        while True:
            self._update()
            await asyncio.sleep(PROGRESS_INTERVAL_S)

    def _update(self) -> None:
        status = self._recorder.status
        if status.problem != self._problem:
            self._problem = status.problem
            if status.problem:
                self.print_message(f"not recording: {status.problem}; trying again")
            else:
                self.print_message("recording again")
        observations, events = self._observations, self._events
        parts = [
            age_text(self._now_ns() - self._since_ns),
            plural(observations, "record"),
            plural(events, "event"),
            size_text(status.size_bytes),
        ]
        self.line.show(f"helios-desktop: {self._activity}: {', '.join(parts)}")


def _finish_file(path: Path, recorded: RecordingResult, err: TextIO) -> Manifest:
    """Add the manifest, and merge SQLite's extra files into the recording. Both are optional for reading it.

    Raises `CommandError` if the recording cannot be read.
    """
    try:
        with JournalReader(path) as reader:
            manifest = find_manifest(reader)
    except FAILURES as error:
        sentences = (str(unreadable(path, error)), *_missing_data(path, recorded, ()))
        raise CommandError(ExitCode.FAILURE, " ".join(sentences)) from None
    try:
        with closing(open_journal(path)) as connection:
            Writer(connection).describe({MANIFEST: encoded(manifest)})
            connection.execute("PRAGMA journal_mode = DELETE")
    except FAILURES as error:
        sentence = f"{path} still needs the files next to it ({reason_of(error)}): keep them, and open it again later."
        print_message(err, sentence)
    return manifest


def _missing_data(path: Path, recorded: RecordingResult, gaps: Sequence[MissingSpan]) -> list[str]:
    """Return sentences about what is missing in the recording, and how to find it; none if it is complete."""
    sentences = [] if recorded.is_complete else [recorded.missing_data]
    if recorded.damaged_file is not None:
        sentence = (
            f"The damaged file is now {recorded.damaged_file}; "
            "“helios-desktop trim --recover” saves what can be read of it."
        )
        sentences.append(sentence)
    missing = sum(gap.reason not in (BETWEEN_RUNS, DELETED) for gap in gaps)
    if missing and not sentences:
        sentence = (
            f"{path} has a gap: “helios-desktop info” shows when and why."
            if missing == 1
            else f"{path} has {missing} gaps: “helios-desktop info” shows when and why."
        )
        sentences.append(sentence)
    return sentences
