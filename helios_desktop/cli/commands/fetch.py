"""`helios-desktop fetch`: download a cluster's history from a recorder, even while the cluster is down."""

import asyncio
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import tzinfo
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TextIO

import click

from helios_desktop.cli import options as shared
from helios_desktop.cli import time_options
from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode
from helios_desktop.cli.live_cluster import exit_code_for
from helios_desktop.cli.output import ProgressLine, print_message, run_job
from helios_desktop.cli.recordings import check_new_file, print_saved
from helios_desktop.cli.signals import caught_signals
from helios_desktop.cli.source_options import ResolvedSource, open_cluster_config, recorder_argument
from helios_desktop.cli.time_options import WHOLE_RECORDING, TimeRange
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.recordings.fetching import download_part, split_hours
from helios_desktop.core.recordings.saving import join_downloads
from helios_desktop.core.recordings.time_parser import Instant
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import GatewaySource
from helios_desktop.core.system.atomic_file import write_error
from helios_desktop.core.text.formatting import log_time_text
from helios_protocol.timestamps import DAY_NS


@dataclass(frozen=True)
class FetchOptions:
    """Options for `fetch`. Times refer to the recorder's timestamps."""

    path: Path
    bounds: TimeRange = WHOLE_RECORDING
    zone: tzinfo | None = None
    overwrites: bool = False


@shared.command("fetch", without=("Demo", "etcd"))
@shared.new_recording
@click.option(
    "--since",
    metavar="T",
    type=time_options.instant,
    help="Start time: a time of day (the most recent 10:30), a timestamp (2024-01-15T10:30:00+01:00), "
    "or an age (6h). Default: one day before the end time.",
)
@click.option(
    "--until",
    metavar="T",
    type=time_options.instant,
    help="End time, like --since (default: now). A time of day means its first occurrence after the start.",
)
@time_options.utc("Interpret times of day as UTC instead of local time.")
@recorder_argument
async def command(
    *,
    source: ResolvedSource,
    path: Path,
    overwrites: bool,
    since: Instant | None,
    until: Instant | None,
    zone: tzinfo | None,
) -> int:
    """Download a cluster's history from a recorder."""
    if source.cluster.is_demo:
        raise click.UsageError("the demo cluster has no history to fetch: specify the address of a recorder.")
    options = FetchOptions(path, TimeRange(since, until), zone, overwrites)
    async with open_cluster_config(source) as config:
        return await fetch(config, options, now_ns=make_clock(), err=sys.stderr)


async def fetch(config: ClusterConfig, options: FetchOptions, *, now_ns: Callable[[], int], err: TextIO) -> int:
    """Download a time range (by default, the last day) to a new recording and return the exit code.

    Nothing is saved if the download is interrupted. Raises `CommandError`.
    """
    path = options.path
    at_ns = now_ns()
    check_new_file(path, overwrites=options.overwrites)
    since_ns, until_ns = find_range(options, at_ns)
    try:
        scratch = TemporaryDirectory(".parts", ".", path.parent, ignore_cleanup_errors=True)
    except OSError as error:
        raise CommandError(ExitCode.FAILURE, str(write_error(path, error))) from None
    with scratch as folder:
        parts = await _fetch_until_signal(config, since_ns, until_ns, Path(folder), path, err)
        manifest = await run_job(partial(join_downloads, parts, path, at_ns), "saving", err=err)
    print_saved(path, manifest, err)
    if manifest.first_ns is not None and manifest.last_ns is not None:
        since, until = (log_time_text(time_ns, options.zone) for time_ns in (manifest.first_ns, manifest.last_ns))
        print_message(err, f"it covers {since} to {until}")
    return ExitCode.SUCCESS


async def _fetch_until_signal(
    config: ClusterConfig, since_ns: int, until_ns: int, folder: Path, path: Path, err: TextIO
) -> list[Path]:
    """Download the time range to `folder` and return the paths of the hourly files.

    `path` is the command's final output file. It is used only in error messages.

    Raises:
        CommandError: The download failed, a signal interrupted it, or nothing was recorded in the range.
    """
    stopped: list[CommandResult] = []
    warnings: set[str] = set()
    line = ProgressLine(err)
    fetching = asyncio.create_task(_fetch_all(config, since_ns, until_ns, folder, line, warnings.add), name="fetch")

    def stop(result: CommandResult) -> None:
        stopped.append(result)
        fetching.cancel()

    try:
        with caught_signals(stop):
            parts = await fetching
    except asyncio.CancelledError:
        if not stopped:
            raise
        raise CommandError(stopped[0].code, "Interrupted; nothing was saved.") from None
    except CallError as error:
        raise _command_error(error.failure) from None
    except RecordingError as error:
        raise CommandError(ExitCode.FAILURE, f"The recorder sent an invalid recording. {error}") from None
    except OSError as error:
        raise CommandError(ExitCode.FAILURE, str(write_error(path, error))) from None
    finally:
        line.clear()
    for warning in sorted(warnings):
        print_message(err, warning)
    if not parts:
        since, until = (log_time_text(time_ns, None) for time_ns in (since_ns, until_ns))
        hint = "Only a recorder (helios-gateway --cluster) records, and only while it is running."
        raise CommandError(ExitCode.FAILURE, f"Nothing was recorded between {since} and {until}. {hint}")
    return parts


def find_range(options: FetchOptions, now_ns: int) -> RangeNs:
    """Convert `--since` and `--until` to timestamps, by default for the last day. Raises `CommandError`."""
    since_ns, until_ns = time_options.resolve_and_report(options.bounds, 0, now_ns, options.zone)
    if until_ns is None:
        until_ns = now_ns
    if since_ns is None:
        since_ns = until_ns - DAY_NS
    return since_ns, until_ns


async def _fetch_all(
    config: ClusterConfig, since_ns: int, until_ns: int, folder: Path, line: ProgressLine, warn: Callable[[str], None]
) -> list[Path]:
    """Download the time range to `folder`, one file per hour, and return the paths.

    Hours with no recorded data are skipped. Raises `CallError`, `RecordingError` or `OSError`.
    """
    source = SOURCES[config.address.source]
    if not isinstance(source, GatewaySource):
        raise CallError(Failure(Cause.NOT_FOUND))
    parts: list[Path] = []
    line.show("helios-desktop: connecting")
    async with source.open_download(config.endpoint(config.address), warn) as download:
        for start_ns, end_ns in split_hours(since_ns, until_ns):
            part = folder / f"{start_ns}{RECORDING_SUFFIX}"
            result = await download_part(download, start_ns, end_ns, part)
            if result.is_partial:
                warn(
                    "The history may be incomplete, because NATS or another recorder did not respond. Try again later."
                )
            if result.has_data:
                parts.append(part)
                line.show(f"helios-desktop: fetched back to {log_time_text(start_ns, None)}")
    return parts


def _command_error(failure: Failure) -> CommandError:
    if failure.cause is Cause.NOT_FOUND:
        summary = "This gateway is not a recorder. Only helios-gateway --cluster keeps a history."
        return CommandError(ExitCode.FAILURE, summary)
    message = failure.message()
    return CommandError(exit_code_for(failure.cause), f"{message.summary} {message.next_step}")
