"""`helios-desktop export`: export the timeline of a recording or a live cluster to a file."""

import io
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from datetime import tzinfo
from functools import partial
from pathlib import Path
from typing import Any, Final, TextIO

import click
from msgspec.structs import replace

from helios_desktop.cli import options as shared
from helios_desktop.cli import time_options
from helios_desktop.cli.event_format import warn_of_unknown_types
from helios_desktop.cli.exit_codes import CommandError, ExitCode, StopReason
from helios_desktop.cli.file_arguments import prepare_recording, reanalyze_option
from helios_desktop.cli.live_cluster import LiveCluster, open_cluster
from helios_desktop.cli.live_recording import TEMPORARY_FOLDER_HINT, demo_history, record_live
from helios_desktop.cli.output import print_message, run_job, write_all
from helios_desktop.cli.recordings import resolve_range
from helios_desktop.cli.source_options import ResolvedSource, source_argument
from helios_desktop.cli.time_options import WHOLE_RECORDING, TimeRange
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, ExportResult, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.progress import Destination
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.system.atomic_file import ExportError, check_writable
from helios_desktop.core.system.threads import Progress
from helios_desktop.core.text.formatting import log_time_text
from helios_desktop.core.text.sentences import names_text, plural
from helios_desktop.core.timeline.filter_syntax import FilterTextError, parse_filter
from helios_desktop.core.timeline.row import ALL_KINDS, Query, RowKind


@dataclass(frozen=True)
class ExportedPart:
    """The recording and time range that `export` or `report` operates on.

    Attributes:
        is_complete: False if data was lost or recording stopped early.
        code: Exit code to return if the output is written successfully. It is non-zero if, for example, Ctrl-C stopped
            a live recording early.
    """

    path: Path
    bounds: TimeRange
    is_complete: bool = True
    code: ExitCode = ExitCode.SUCCESS


@dataclass(frozen=True)
class ExportOptions:
    """Options for `export` and `report`.

    Attributes:
        for_s: Recording duration for a live cluster.
        types: Event types to include, or None for all.
        zone: Time zone, or None for local time.
        has_periodic: Whether `export` includes periodic messages, such as status updates. Even if False, they are
            included when `types` lists them.
        kinds: Categories of timeline rows to include, such as outages (`--kind`).
        text: A validated timeline filter expression.
        reanalyzes: Whether to regenerate the recording's events with the current rules.
    """

    path: Path
    for_s: float | None = None
    types: frozenset[str] | None = None
    zone: tzinfo | None = None
    bounds: TimeRange = WHOLE_RECORDING
    has_periodic: bool = False
    kinds: frozenset[RowKind] = frozenset()
    text: str = ""
    reanalyzes: bool = False


_MAX_BUFFER_BYTES: Final = 256 * 1024 * 1024
"""Size up to which output for stdout is kept in memory, so that it needs no disk space."""
_PRINT_CHUNK_SIZE: Final = 1_000_000  # characters
_OTHER_COMMANDS: Final = {".html": "report", RECORDING_SUFFIX: "trim"}
"""The commands that write the other formats of the export dialog."""
_FORMAT_NAMES: Final = {file_format.value: file_format for file_format in Format} | {"jsonl": Format.EVENTS}
_SOURCE_HELP: Final = (
    "SOURCE is a recording, or the name or address of a cluster with recorded history. "
    "For --user, TLS and --demo, see `helios-desktop --help`."
)
export_options: Final = shared.combined(
    [
        shared.out("Output file (overwritten), or - for stdout.", allows_dash=True),
        time_options.for_s("Record live for S seconds, or a duration like 30m."),
        time_options.utc("Use UTC instead of local time."),
        shared.types,
        time_options.since_until,
        reanalyze_option,
    ]
)


def _read_kinds(_context: click.Context, _option: click.Parameter, names: tuple[str, ...]) -> frozenset[RowKind]:
    return ALL_KINDS if "all" in names else frozenset(map(RowKind, names))


def _check_filter(_context: click.Context, _option: click.Parameter, text: str) -> str:
    try:
        parse_filter(text)
    except (FilterTextError, PatternError) as error:
        raise click.BadParameter(str(error)) from None
    return text


def _filter_of(part: ExportedPart, options: ExportOptions) -> EventFilter:
    """Build the event filter from the command's options. Raises `CommandError`.

    `--type`, `--since` and `--until` take precedence over the equivalent terms in `--text`.
    """
    times = resolve_range(part.path, part.bounds, options.zone, is_quiet=True)
    with opened(part.path) as reader:
        data_ns = reader.span_ns() or (0, 0)
    try:
        text_filter = parse_filter(options.text, data_ns, options.zone)
    except FilterTextError as error:
        raise CommandError(ExitCode.USAGE, str(error)) from None

    return replace(
        text_filter,
        types=options.types or text_filter.types,
        since_ns=times.since_ns or text_filter.since_ns,
        until_ns=times.until_ns or text_filter.until_ns,
    )


def _choose_format(name: str | None, path: Path) -> Format:
    """Return the named format, or infer it from the file extension. Raises `click.UsageError`."""
    if name is not None:
        return _FORMAT_NAMES[name]
    formats = {file_format.suffix: file_format for file_format in Format}
    suffix = path.suffix.lower() or Format.EVENTS.suffix
    if command := _OTHER_COMMANDS.get(suffix):
        raise click.UsageError(f"export does not write “{path.suffix}” files: use `helios-desktop {command}` instead.")
    if suffix not in formats:
        suffixes = names_text(list(formats), "or")
        raise click.UsageError(f"“{path.suffix}” is not a supported export format: use {suffixes}, or add --format.")
    return formats[suffix]


@shared.command("export", without=("Login", "Demo", "TLS", "etcd"))
@click.option(
    "--format",
    "file_format",
    metavar="FORMAT",
    type=click.Choice(list(_FORMAT_NAMES)),
    help="csv, md, json, jsonl (or events), or log. Default: inferred from the file extension, otherwise jsonl.",
)
@click.option(
    "--kind",
    "kinds",
    multiple=True,
    metavar="KIND",
    type=click.Choice([*(kind.value for kind in RowKind), "all"]),
    callback=_read_kinds,
    help=f"Row kinds (repeatable): {', '.join(RowKind)} or all. Default: all but periodic and steps (minor events).",
)
@click.option("--text", default="", callback=_check_filter, help="Export only rows matching this timeline filter.")
@shared.periodic
@export_options
@partial(source_argument, explanation=_SOURCE_HELP)
async def command(*, source: ResolvedSource, file_format: str | None, bounds: TimeRange, **values: Any) -> int:
    """Export the timeline of a recording or a cluster to a file.

    \b
    Examples:
      helios-desktop export prod --since 12h --out night.csv
      helios-desktop export --demo --out timeline.csv
      helios-desktop export run.helios --kind outages --format md --out -
      helios-desktop export node1:8080 --user admin --for 10m --out live.json
    """  # noqa: D301 - the backspace stops Click from rewrapping the examples
    chosen = _choose_format(file_format, values["path"])
    source, bounds = source.with_history(bounds, values["for_s"], values["zone"], is_quiet=True)
    options = ExportOptions(bounds=bounds, **values)
    async with open_source(source, options) as origin:
        return await export(origin, options, chosen, now_ns=make_clock(), err=sys.stderr)


@asynccontextmanager
async def open_source(source: ResolvedSource, options: ExportOptions) -> AsyncIterator[Path | LiveCluster]:
    """Open the recording or live cluster. Raises `click.UsageError` for options that do not apply to it."""
    source.check_reanalyze(reanalyzes=options.reanalyzes)
    if source.cluster.is_demo and options.for_s is None:
        async with demo_history(source.demo) as path:
            yield path
        return

    source.check_times(options.bounds, options.for_s)
    if source.recording is None:
        if options.for_s is None:
            raise click.UsageError("--for is required with a live cluster that has no history, for example --for 60.")
        async with open_cluster(source) as cluster:
            yield cluster
        return
    if options.reanalyzes and options.path != shared.STANDARD_OUTPUT:
        _check_output(options.path)  # now, because reanalysis can take minutes
    async with prepare_recording(source.recording, reanalyzes=options.reanalyzes) as path:
        yield path


async def export(
    source: Path | LiveCluster, options: ExportOptions, file_format: Format, *, now_ns: Callable[[], int], err: TextIO
) -> int:
    """Export the timeline of `source` and return the exit code. Raises `CommandError`."""
    types = options.types or parse_filter(options.text).types
    is_default = not options.kinds and types is None
    kinds = options.kinds
    if options.has_periodic and (kinds or is_default):
        kinds = Query(kinds).listed_kinds | {RowKind.PERIODIC}

    def write(part: ExportedPart, target: Destination, progress: Progress) -> ExportResult:
        query = Query(kinds, _filter_of(part, options))
        asked = options.bounds.asked(query.filter)
        request = ExportRequest(file_format, now_ns(), query, options.zone, is_complete=part.is_complete, asked=asked)
        return write_export(target, EventSource(part.path), request, progress=progress)

    with output_file(options.path) as target:
        async with recorded_part(source, options, err) as part:
            exported = await run_job(partial(write, part, target), "writing", err=err)
    if exported.warning:
        print_message(err, exported.warning)
    print_message(err, _result_text(exported, options, lacks_periodic=is_default and not options.has_periodic))
    return part.code


def _result_text(exported: ExportResult, options: ExportOptions, *, lacks_periodic: bool) -> str:
    """Describe an export in one line. Its range shows how the times were read, and where the data ends."""
    text = f"wrote {plural(exported.count, 'row')}"
    if options.path != shared.STANDARD_OUTPUT:
        text += f" to {options.path}"
    if exported.span_ns is not None:
        since, until = (log_time_text(at_ns, options.zone) for at_ns in exported.span_ns)
        text += f", from {since} to {until}"
    return f"{text} (add --periodic for status and latency messages)" if lacks_periodic else text


def _check_output(path: Path) -> None:
    try:
        check_writable(path)
    except ExportError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None


@contextmanager
def output_file(path: Path) -> Iterator[Destination]:
    """Yield the destination that the command should write its output to.

    For `--out -`, yield a buffer and copy its contents to stdout when the block exits.

    Raises:
        CommandError: The file or stdout cannot be written.
    """
    if path != shared.STANDARD_OUTPUT:
        _check_output(path)
        yield path
        return
    with tempfile.SpooledTemporaryFile(_MAX_BUFFER_BYTES, prefix="helios-") as buffer:
        yield buffer
        buffer.seek(0)
        # Strip the BOM, which only spreadsheets need and which confuses other tools.
        with io.TextIOWrapper(buffer, encoding="utf-8-sig") as file:
            while lines := file.readlines(_PRINT_CHUNK_SIZE):
                write_all(sys.stdout, (line.removesuffix("\n") for line in lines))


@asynccontextmanager
async def recorded_part(source: Path | LiveCluster, options: ExportOptions, err: TextIO) -> AsyncIterator[ExportedPart]:
    """Yield the recording and time range to export. Raises `CommandError`.

    A live cluster is first recorded to a temporary file. Ctrl-C stops recording early and exports the data collected
    so far. A second Ctrl-C cancels the command.
    """
    warn_of_unknown_types(options.types, err, is_live=isinstance(source, LiveCluster))
    if isinstance(source, Path):
        yield ExportedPart(source, options.bounds)
        return
    with tempfile.TemporaryDirectory(prefix="helios-") as folder:
        journal = Path(folder) / "recorded.journal"
        recorded = await record_live(
            source,
            journal,
            for_s=options.for_s,
            hint=TEMPORARY_FOLDER_HINT,
            err=err,
            is_brief=True,
        )
        if recorded.result.error is not None:
            raise recorded.result.error
        is_complete = recorded.result.reason is StopReason.FINISHED and recorded.is_complete
        yield ExportedPart(journal, WHOLE_RECORDING, is_complete, recorded.result.code)
        if not recorded.is_complete:
            print_message(err, recorded.missing_data)
