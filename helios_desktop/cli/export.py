"""`helios-desktop export` and `report`: save the events of a recording or a live cluster, or an incident report."""

import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final, Protocol, TextIO

from helios_desktop.cli.options import ExportOptions
from helios_desktop.cli.output import CommandError, ExitCode, StopReason, print_message, run_job
from helios_desktop.cli.record import RecordedCluster, record_live
from helios_desktop.cli.recordings import resolve_range
from helios_desktop.cli.tail import unknown_types_warning
from helios_desktop.core.export.events_file import Format, Wanted, write_export
from helios_desktop.core.export.source import EventSource
from helios_desktop.core.journal.recording import RecordingError
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.system.atomic_file import ExportError, IsCancelled, Progress, check_writable

_WRITE_ERRORS: Final = (ExportError, RecordingError, PatternError)


class WriteFile(Protocol):
    """Writes the matching events of a recording, and returns their number.

    is_complete: False if recording was stopped before the requested time was over
    """

    def __call__(  # noqa: D102 - see above
        self, recording: Path, events: EventFilter, progress: Progress, is_cancelled: IsCancelled, *, is_complete: bool
    ) -> int: ...


async def export(
    source: Path | RecordedCluster, options: ExportOptions, *, now_ns: Callable[[], int], err: TextIO
) -> int:
    """Save the events of `source` in a file, or an incident report. A live cluster is recorded first.

    While it records, Ctrl-C stops that early, and what was recorded is saved; a second Ctrl-C cancels the command.
    Returns the exit code. Raises `CommandError`, before anything is recorded if the file cannot be written.
    """
    path, file_format = options.path, options.format
    warning = unknown_types_warning(options.types, is_live=isinstance(source, RecordedCluster))
    if warning:
        err.write(warning + "\n")
    try:
        check_writable(path)
    except ExportError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    write = _report_writer(options) if file_format is None else _events_writer(options, file_format, now_ns)
    if isinstance(source, Path):
        count, code = await _export_recording(source, options, write, err), ExitCode.SUCCESS
    else:
        count, code = await _export_live(source, options, write, err)
    if file_format is None:
        sentence = "saved the report in {path}"
    elif file_format.is_of_events:
        sentence = ("{n} event in {path}") if count == 1 else ("{n} events in {path}")
    else:
        sentence = ("{n} record in {path}") if count == 1 else ("{n} records in {path}")
    print_message(err, sentence.format(n=count, path=path))
    return code


def _events_writer(options: ExportOptions, file_format: Format, now_ns: Callable[[], int]) -> WriteFile:
    def write(
        recording: Path, events: EventFilter, progress: Progress, is_cancelled: IsCancelled, *, is_complete: bool
    ) -> int:
        return write_export(
            options.path,
            EventSource(recording),
            Wanted(file_format, now_ns(), events, options.zone, is_complete=is_complete),
            progress=progress,
            is_cancelled=is_cancelled,
        )

    return write


def _report_writer(options: ExportOptions) -> WriteFile:
    def write(
        recording: Path, events: EventFilter, progress: Progress, is_cancelled: IsCancelled, *, is_complete: bool
    ) -> int:
        # It loads Jinja, which all other commands can do without.
        from helios_desktop.core.export.report import write_report  # noqa: PLC0415 - see above

        del is_complete  # the report shows its time range
        write_report(
            options.path,
            recording,
            zone=options.zone,
            progress=progress,
            is_cancelled=is_cancelled,
            since_ns=events.since_ns,
            until_ns=events.until_ns,
            chosen=EventFilter(types=events.types),
        )
        return 0

    return write


async def _export_recording(source: Path, options: ExportOptions, write: WriteFile, err: TextIO) -> int:
    def work(progress: Progress, is_cancelled: IsCancelled) -> int:
        times = resolve_range(source, options.bounds, options.zone)
        events = EventFilter(types=options.types, since_ns=times.since_ns, until_ns=times.until_ns)
        return write(source, events, progress, is_cancelled, is_complete=True)

    return await run_job(work, "writing", failures=_WRITE_ERRORS, err=err)


async def _export_live(
    source: RecordedCluster, options: ExportOptions, write: WriteFile, err: TextIO
) -> tuple[int, ExitCode]:
    with tempfile.TemporaryDirectory(prefix="helios-") as folder:
        journal = Path(folder) / "recorded.journal"
        recorded = await record_live(
            source,
            journal,
            for_s=options.for_s,
            activity="recording",
            connected=f"connected; recording for {options.for_s or 0.0:g} s, or until Ctrl-C",
            hint="Free some space there, or choose another folder with TMPDIR.",
            err=err,
        )
        is_complete = recorded.result.reason is StopReason.FINISHED and recorded.is_complete
        work = partial(write, journal, EventFilter(types=options.types), is_complete=is_complete)
        count = await run_job(work, "writing", failures=_WRITE_ERRORS, err=err)
        err.write(recorded.summary + "\n")
        if not recorded.is_complete:
            print_message(err, recorded.missing_data)
    return count, recorded.result.code
