"""`helios-desktop report`: saves an incident report of a recording or a live cluster."""

import sys
from pathlib import Path
from typing import Any, TextIO

from helios_desktop.cli import options as shared
from helios_desktop.cli.commands.export import ExportOptions, export_options, open_source, write_file
from helios_desktop.cli.live_cluster import LiveCluster
from helios_desktop.cli.output import print_message
from helios_desktop.cli.source_options import GivenSource, source_argument
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.export.report import write_report
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.time_arguments import Instant
from helios_desktop.core.system.threads import IsCancelled, Progress


@shared.command("report")
@export_options
@source_argument
async def command(*, source: GivenSource, since: Instant | None, until: Instant | None, **values: Any) -> int:
    """Save an incident report of a recording or a cluster as HTML."""
    source, bounds = source.with_history(TimeRange(since, until), values["for_s"], values["zone"])
    options = ExportOptions(bounds=bounds, **values)
    async with open_source(source, options) as opened:
        return await report(opened, options, err=sys.stderr)


async def report(source: Path | LiveCluster, options: ExportOptions, *, err: TextIO) -> int:
    """Save the incident report of `source`, as `write_file` does. Returns the exit code."""

    def write(
        recording: Path, events: EventFilter, progress: Progress, is_cancelled: IsCancelled, *, is_complete: bool
    ) -> int:
        del is_complete  # the report shows its time range
        write_report(
            options.path,
            recording,
            zone=options.zone,
            progress=progress,
            is_cancelled=is_cancelled,
            since_ns=events.since_ns,
            until_ns=events.until_ns,
            event_filter=EventFilter(types=events.types),
        )
        return 0

    _count, code = await write_file(source, options, write, err)
    print_message(err, f"saved the report to {options.path}")
    return code
