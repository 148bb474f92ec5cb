"""`helios-desktop report`: generate an HTML incident report from a recording or a live cluster."""

import sys
from functools import partial
from pathlib import Path
from typing import Any, TextIO

from helios_desktop.cli import options as shared
from helios_desktop.cli.commands.export import (
    ExportedPart,
    ExportOptions,
    export_options,
    open_source,
    output_file,
    recorded_part,
)
from helios_desktop.cli.live_cluster import LiveCluster
from helios_desktop.cli.output import print_message, run_job
from helios_desktop.cli.recordings import resolve_range
from helios_desktop.cli.source_options import ResolvedSource, source_argument
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.export.progress import Destination
from helios_desktop.core.export.report import write_report
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.system.threads import Progress


@shared.command("report")
@export_options
@source_argument
async def command(*, source: ResolvedSource, bounds: TimeRange, **values: Any) -> int:
    """Generate an HTML incident report from a recording or a cluster."""
    source, bounds = source.with_history(bounds, values["for_s"], values["zone"])
    options = ExportOptions(bounds=bounds, **values)
    async with open_source(source, options) as opened:
        return await report(opened, options, err=sys.stderr)


async def report(source: Path | LiveCluster, options: ExportOptions, *, err: TextIO) -> int:
    """Write an incident report for `source` and return the exit code. Raises `CommandError`."""

    def write(part: ExportedPart, target: Destination, progress: Progress) -> str:
        times = resolve_range(part.path, part.bounds, options.zone)
        chosen = EventFilter(types=options.types, since_ns=times.since_ns, until_ns=times.until_ns)
        asked = options.bounds.asked(times)
        return write_report(target, part.path, chosen, zone=options.zone, progress=progress, asked=asked)

    with output_file(options.path) as target:
        async with recorded_part(source, options, err) as part:
            warning = await run_job(partial(write, part, target), "writing", err=err)
    if warning:
        print_message(err, warning)
    if target == options.path:
        print_message(err, f"saved the report to {options.path}")
    return part.code
