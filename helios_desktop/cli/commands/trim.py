"""`helios-desktop trim`: copy a time range from a recording to a new file."""

import sys
from dataclasses import dataclass
from datetime import tzinfo
from pathlib import Path
from typing import Any, TextIO

import click

from helios_desktop.cli import options as shared
from helios_desktop.cli import time_options
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.file_arguments import recording_argument
from helios_desktop.cli.output import run_job
from helios_desktop.cli.recordings import check_new_file, print_saved, resolve_range
from helios_desktop.cli.time_options import WHOLE_RECORDING, TimeRange
from helios_desktop.core.journal.manifest import Manifest
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.time_parser import BeforeEnd
from helios_desktop.core.system.threads import Progress


@dataclass(frozen=True)
class TrimOptions:
    """Options for `trim`. `recording` is the input file and `path` is the output file."""

    recording: Path
    path: Path
    bounds: TimeRange = WHOLE_RECORDING
    zone: tzinfo | None = None
    overwrites: bool = False


@shared.command("trim")
@shared.new_recording
@time_options.since_until
@click.option(
    "--last",
    "last_ns",
    metavar="SPAN",
    type=time_options.span_ns,
    help="Keep only the last SPAN: seconds, or a duration like 30m or 1h30m.",
)
@time_options.utc("Interpret times of day as UTC instead of local time.")
@recording_argument
async def command(*, bounds: TimeRange, last_ns: int | None, **values: Any) -> int:
    """Copy a time range from a recording to a new file."""
    if last_ns is not None:
        if not bounds.is_open:
            raise click.UsageError("use either --last, or --since and --until, not both.")
        bounds = TimeRange(since=BeforeEnd(last_ns))
    if bounds.is_open:
        raise click.UsageError("no time range given: use --last, or --since and --until.")
    options = TrimOptions(bounds=bounds, **values)
    return await trim(options, now_ns=make_clock()(), err=sys.stderr)


async def trim(options: TrimOptions, *, now_ns: int, err: TextIO) -> int:
    """Copy the selected time range to a new recording and return the exit code. Raises `CommandError`."""
    path = options.recording
    check_new_file(options.path, overwrites=options.overwrites)

    def work(progress: Progress) -> Manifest:
        times = resolve_range(path, options.bounds, options.zone)
        return save(path, options.path, now_ns, since_ns=times.since_ns, until_ns=times.until_ns, progress=progress)

    print_saved(options.path, await run_job(work, "writing", err=err), err)
    return ExitCode.SUCCESS
