"""Time range resolution and output file checks for commands that read or write recordings."""

from datetime import tzinfo
from pathlib import Path
from typing import TextIO

from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.cli.output import print_message
from helios_desktop.cli.time_options import TimeRange, resolve_and_report
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.manifest import Manifest
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.recordings.time_parser import BeforeEnd
from helios_desktop.core.system.atomic_file import ExportError, check_writable
from helios_desktop.core.text.formatting import log_time_text
from helios_desktop.core.text.sentences import plural


def resolve_range(path: Path, bounds: TimeRange, zone: tzinfo | None, *, is_quiet: bool = False) -> TimeWindow:
    """Resolve `bounds` to absolute timestamps within the recording.

    Raises:
        CommandError: The range is invalid or contains no data.
        RecordingError: The file cannot be read.
    """
    with opened(path) as reader:
        extent = reader.extent()
    if bounds.is_open:
        return TimeWindow()

    first_ns = extent.first_ns
    last_ns = extent.last_ns
    if first_ns is None or last_ns is None:
        raise CommandError(ExitCode.FAILURE, f"{path} is empty.")
    since_ns, until_ns = resolve_and_report(bounds, first_ns, last_ns, zone, is_quiet=is_quiet)
    if until_ns is None and isinstance(bounds.since, BeforeEnd):
        until_ns = last_ns + 1  # if the clock was set back, earlier events can have later times

    begin_ns = first_ns if since_ns is None else since_ns
    end_ns = last_ns + 1 if until_ns is None else until_ns
    if begin_ns >= end_ns or begin_ns > last_ns or end_ns <= first_ns:
        extent_text = f"{log_time_text(first_ns, zone)} to {log_time_text(last_ns, zone)}"
        raise CommandError(ExitCode.FAILURE, f"{path} has no data in this time range. It covers {extent_text}.")
    return TimeWindow(since_ns, until_ns)


def check_new_file(path: Path, *, overwrites: bool) -> None:
    """Raise `CommandError` if no recording can be saved to `path`, or if it exists and must not be replaced."""
    try:
        check_writable(path, replaces_database=True)
    except ExportError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None
    if path.is_file() and not overwrites:
        raise CommandError(ExitCode.FAILURE, f"{path} already exists. Choose another name, or add --force.")


def print_saved(path: Path, manifest: Manifest, err: TextIO) -> None:
    """Print the event count and path of a saved recording."""
    print_message(err, f"saved {plural(manifest.events, 'event')} to {path}")
