"""`helios-desktop changes`: what changed in a cluster between two points in time of a recording."""

import sys
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import tzinfo
from pathlib import Path
from typing import TextIO

import click

from helios_desktop.cli import options as shared
from helios_desktop.cli import time_options
from helios_desktop.cli.event_lines import SEVERITY_SIGNS
from helios_desktop.cli.exit_codes import ExitCode
from helios_desktop.cli.file_arguments import recording_argument
from helios_desktop.cli.output import json_text, run_job, write_all
from helios_desktop.cli.recordings import resolve_range
from helios_desktop.cli.time_options import WHOLE_RECORDING, TimeRange
from helios_desktop.core.cluster.diff import difference
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.changes import change_lines, change_record, missing_data_warning
from helios_desktop.core.journal.copying import Within
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.reader import LAST
from helios_desktop.core.model.formatting import Clock
from helios_desktop.core.recordings.state_at import EmptyError, known_ns, state_then
from helios_desktop.core.recordings.time_arguments import Instant
from helios_desktop.core.system.terminal import printable
from helios_desktop.core.system.threads import IsCancelled, Progress


@dataclass(frozen=True)
class ChangesOptions:
    """Options of `changes`: compare the beginning and the end of `bounds`."""

    as_json: bool = False
    zone: tzinfo | None = None
    bounds: TimeRange = WHOLE_RECORDING


@shared.command("changes")
@time_options.since_until
@time_options.utc("Times in UTC instead of local time.")
@shared.json_object
@recording_argument
async def command(
    *, recording: Path, since: Instant | None, until: Instant | None, zone: tzinfo | None, as_json: bool
) -> int:
    """Show what changed in a cluster between two points in time of a recording."""
    if since is None:
        raise click.UsageError("--since is required, for example --since -10m for the last ten minutes.")
    options = ChangesOptions(as_json, zone, TimeRange(since, until))
    return await changes(recording, options, out=sys.stdout, err=sys.stderr)


async def changes(path: Path, options: ChangesOptions, *, out: TextIO, err: TextIO) -> int:
    """Write what changed between two points in time. Returns the exit code. Raises `CommandError`."""

    def read(_progress: Progress, _is_cancelled: IsCancelled) -> tuple[Within, ClusterState, ClusterState]:
        times = resolve_range(path, options.bounds, options.zone)
        return times, *_states_at(path, times)

    times, before, after = await run_job(read, "reading", failures=(RecordingError,), err=err)
    if options.as_json:
        record = change_record(difference(before, after), before, after)
        write_all(out, [json_text(record, out)])
    else:
        write_all(out, [printable(line) for line in _change_lines(before, after, times, options.zone)])
    return ExitCode.SUCCESS


def _states_at(path: Path, times: Within) -> tuple[ClusterState, ClusterState]:
    """Return the cluster's state at both times. Raises `RecordingError`."""
    with opened(path) as reader:
        try:
            first_ns, _last_ns = reader.span_ns() or (0, 0)
            before = state_then(reader, known_ns(reader, times.since_ns or 0, first_ns))
            return before, state_then(reader, LAST if times.until_ns is None else times.until_ns)
        except EmptyError:
            raise RecordingError(f"{path} is empty.") from None


def _change_lines(before: ClusterState, after: ClusterState, times: Within, zone: tzinfo | None) -> Iterator[str]:
    clock = Clock(zone, before.now_ns, after.now_ns)
    yield from change_lines(
        difference(before, after), before, after, clock, lambda severity: SEVERITY_SIGNS[severity].strip() or "·"
    )
    for state, requested_ns in ((before, times.since_ns), (after, times.until_ns)):
        if requested_ns is not None and (warning := missing_data_warning(state, requested_ns, clock)):
            yield warning
