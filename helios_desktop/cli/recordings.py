"""The commands that read recordings: `info`, `tail`, `changes`, `trim` and `merge`."""

import shlex
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from functools import partial
from pathlib import Path
from typing import Final, TextIO, TypeVar

from msgspec.structs import replace

from helios_desktop.cli.options import ALL_EVENTS, ChangesOptions, CopyOptions, InfoOptions, TailOptions, TimeRange
from helios_desktop.cli.output import (
    CommandError,
    CommandResult,
    ExitCode,
    Output,
    StopReason,
    caught_signals,
    is_utf_8,
    print_message,
    run_job,
    write_all,
)
from helios_desktop.cli.record import SAVE_ERRORS, check_new_recording, print_saved
from helios_desktop.cli.tail import SEVERITY_SIGNS, line_formatter, line_stream, raw_line, unknown_types_warning
from helios_desktop.cli.watch import is_message
from helios_desktop.core.cluster.diff import difference
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.changes import change_lines, change_record, missing_data_warning
from helios_desktop.core.export.events_file import json_line
from helios_desktop.core.export.formatting import Clock
from helios_desktop.core.export.meta import notes_record, span_record, states_of
from helios_desktop.core.export.source import EVERYTHING, EventSource, SourceReader
from helios_desktop.core.journal.bulk_reader import Passage, snapshot
from helios_desktop.core.journal.copying import Within
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import LAST, Extent, JournalReader, RunRow
from helios_desktop.core.journal.recording import (
    Manifest,
    MissingSpan,
    RecordingError,
    find_manifest,
    opened,
    read_manifest,
    unreadable,
)
from helios_desktop.core.model.event import Gap, timestamp_or_none
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.saving import Maker, Rebuilt, merge, rebuild, save
from helios_desktop.core.recordings.state_at import EmptyError, known_ns, state_then
from helios_desktop.core.recordings.time_arguments import BeforeEnd, InstantError, resolve
from helios_desktop.core.system.atomic_file import IsCancelled, Progress, in_background
from helios_desktop.core.system.files import size_of
from helios_desktop.core.system.terminal import printable
from helios_desktop.core.system.version import program_version

T = TypeVar("T")


def extent_of(path: Path) -> Extent:
    """Return the time range and the size of a recording. Raises `CommandError` if it cannot be read."""
    try:
        with opened(path) as reader:
            return reader.extent()
    except RecordingError as error:
        raise CommandError(ExitCode.FAILURE, str(error)) from None


def resolve_range(path: Path, bounds: TimeRange, zone: tzinfo | None) -> Within:
    """Return the times of `bounds` in this recording. Raises `CommandError`, also if there is no data in between."""
    extent = extent_of(path)
    if bounds.is_open:
        return Within()
    first_ns, last_ns = extent.first_ns, extent.last_ns
    if first_ns is None or last_ns is None:
        raise CommandError(ExitCode.FAILURE, f"{path} is empty.")
    try:
        since_ns, until_ns = (
            None if time is None else resolve(time, first_ns, last_ns, zone) for time in (bounds.since, bounds.until)
        )
    except InstantError as error:
        raise CommandError(ExitCode.USAGE, str(error)) from None
    if until_ns is None and isinstance(bounds.since, BeforeEnd):
        until_ns = last_ns + 1  # if the clock was set back, earlier events can have later times
    if since_ns is not None and until_ns is not None and since_ns >= until_ns:
        raise CommandError(ExitCode.USAGE, "--until must be later than --since.")
    begin_ns = first_ns if since_ns is None else since_ns
    end_ns = last_ns + 1 if until_ns is None else until_ns
    if begin_ns >= end_ns or begin_ns > last_ns or end_ns <= first_ns:
        sentence = "{path} has no data in this time range. “{command}” shows what it contains."
        command = f"helios-desktop info {shlex.quote(str(path))}"
        raise CommandError(ExitCode.FAILURE, sentence.format(path=path, command=command))
    return Within(since_ns, until_ns)


# `tail`


async def tail_recording(path: Path, options: TailOptions, *, out: TextIO, err: TextIO, colour: bool) -> int:
    """Write the events of a recording to `out`, as `tail` does for a live cluster.

    Returns the exit code. Raises `CommandError`.
    """
    warning = unknown_types_warning(options.events.types, is_live=False)
    if warning:
        err.write(warning + "\n")
    stopped: list[CommandResult] = []
    output = Output(line_stream(out, options, colour=colour), stopped.append)
    blocks = _line_blocks(path, options, out, colour=colour)
    with caught_signals(stopped.append), closing(blocks):
        try:
            # Each block is read in a thread, so that a signal or a closed pipe stops the command at any time.
            while not stopped and (block := await _next_block(blocks, lambda: bool(stopped))) is not None:
                for line in block:
                    output.write(line)
                output.flush()
        except (RecordingError, CommandError) as error:
            output.flush()
            if not stopped:  # otherwise the error is only that reading was interrupted
                raise error if isinstance(error, CommandError) else CommandError(ExitCode.FAILURE, str(error)) from None
    result = stopped[0] if stopped else CommandResult(StopReason.FINISHED)
    if result.error is not None:
        raise result.error
    if result.reason is StopReason.INTERRUPTED and err.isatty():
        err.write("\n")  # after the ^C that the terminal shows
    return result.code


async def _next_block(blocks: Iterator[list[str]], is_cancelled: IsCancelled) -> list[str] | None:
    return await in_background(
        lambda _progress, _is_cancelled: next(blocks, None), progress=lambda _done: None, is_cancelled=is_cancelled
    )


def _line_blocks(path: Path, options: TailOptions, out: TextIO, *, colour: bool) -> Generator[list[str]]:
    """Yield the lines in blocks. Raises `RecordingError` and `CommandError`."""
    times = resolve_range(path, options.bounds, None)
    with EventSource(path).open(replace(options.events, since_ns=times.since_ns, until_ns=times.until_ns)) as reader:
        if options.is_raw:
            # Without a filter, messages without any event are written as well.
            blocks = reader.observations() if options.events == ALL_EVENTS else _observations_of_events(reader)
            for observations in blocks:
                yield [raw_line(each, is_terminal=out.isatty()) for each in observations if is_message(each)]
        else:
            format_line = line_formatter(out, as_json=options.as_json, colour=colour)
            for events in reader.events():
                yield [format_line(event) for event in events]


def _observations_of_events(reader: SourceReader) -> Iterator[list[Observation]]:
    for events in reader.events():
        yield [event.observation for event in events if not event.is_derived]


# `changes`


async def changes(path: Path, options: ChangesOptions, *, out: TextIO, err: TextIO) -> int:
    """Write what changed between two points in time. Returns the exit code. Raises `CommandError`."""

    def read() -> tuple[Within, ClusterState, ClusterState]:
        times = resolve_range(path, options.bounds, options.zone)
        return times, *_states_at(path, times)

    times, before, after = await run_job(
        lambda _progress, _is_cancelled: read(), "reading", failures=(RecordingError,), err=err
    )
    if options.as_json:
        record = change_record(difference(before, after), before, after)
        write_all(out, [json_line(record, is_ascii=not is_utf_8(out)).rstrip("\n")])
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
        sentence = "" if requested_ns is None else missing_data_warning(state, requested_ns, clock)
        if sentence:
            yield sentence


# `trim` and `merge`


async def trim(options: CopyOptions, *, now_ns: int, err: TextIO) -> int:
    """Save a part of a recording as a new one. Returns the exit code. Raises `CommandError`."""
    (path,) = options.sources

    def work(maker: Maker, progress: Progress, is_cancelled: IsCancelled) -> Manifest:
        times = resolve_range(path, options.bounds, options.zone)
        return save(
            path,
            options.path,
            maker,
            since_ns=times.since_ns,
            until_ns=times.until_ns,
            is_anonymised=options.is_anonymised,
            progress=progress,
            is_cancelled=is_cancelled,
        )

    print_saved(options.path, await _create(options, work, "writing", now_ns, err), err)
    return ExitCode.SUCCESS


async def recover(options: CopyOptions, *, now_ns: int, err: TextIO) -> int:
    """Save what can still be read of a damaged recording as a new one, with gaps for the rest.

    Returns the exit code. Raises `CommandError`.
    """
    (path,) = options.sources

    def work(maker: Maker, progress: Progress, is_cancelled: IsCancelled) -> Rebuilt:
        return rebuild(path, options.path, maker, progress=progress, is_cancelled=is_cancelled)

    rebuilt = await _create(options, work, "reading", now_ns, err)
    if rebuilt.lost:
        sentence = (
            f"At least {rebuilt.lost} record could not be read; the new recording has a gap there."
            if rebuilt.lost == 1
            else f"At least {rebuilt.lost} records could not be read; the new recording has gaps there."
        )
        print_message(err, sentence)
    print_saved(options.path, rebuilt.manifest, err)
    return ExitCode.SUCCESS


async def merge_recordings(options: CopyOptions, *, now_ns: int, err: TextIO) -> int:
    """Merge several recordings of one cluster into a new one. Returns the exit code. Raises `CommandError`."""

    def work(maker: Maker, progress: Progress, is_cancelled: IsCancelled) -> Manifest:
        return merge(
            options.sources,
            options.path,
            maker,
            is_one_cluster=options.is_one_cluster,
            progress=progress,
            is_cancelled=is_cancelled,
        )

    merged = await _create(options, work, "merging", now_ns, err)
    left_out = sum(_event_count(source) for source in options.sources) - merged.events
    if left_out > 0:
        sentence = (
            f"{left_out} event was left out, because another recording has the same time."
            if left_out == 1
            else f"{left_out} events were left out, because another recording has the same time."
        )
        print_message(err, sentence)
    print_saved(options.path, merged, err)
    return ExitCode.SUCCESS


def _event_count(recording: Path) -> int:
    with opened(recording) as reader:
        return reader.extent().events


async def _create(
    options: CopyOptions, work: Callable[[Maker, Progress, IsCancelled], T], activity: str, now_ns: int, err: TextIO
) -> T:
    check_new_recording(options.path, overwrites=options.overwrites)
    maker = Maker(program_version(), now_ns)
    return await run_job(partial(work, maker), activity, failures=SAVE_ERRORS, err=err)


_MAX_LINES: Final = 20
"""How many sessions, gaps and notes are listed; `--json` has all."""
_MAX_INTEGRITY_ERRORS: Final = 10
_MB: Final = 1_000_000


@dataclass(frozen=True)
class RecordingInfo:
    """What `info` shows.

    is_finished:      the last session was closed
    integrity_errors: what SQLite found in the whole file; None if it was not checked
    """

    path: Path
    size_bytes: int
    manifest: Manifest
    by_type: dict[str, int]
    sessions: Sequence[RunRow]
    gaps: Sequence[Gap]
    notes: Sequence[Note]
    is_finished: bool
    integrity_errors: Sequence[str] | None


async def info(path: Path, options: InfoOptions, *, out: TextIO, err: TextIO) -> int:
    """Write what the recording contains to `out`. Raises `CommandError`, also if it is damaged."""
    found = await run_job(
        lambda progress, _is_cancelled: _read(path, progress, checks_integrity=options.checks_integrity),
        "checking" if options.checks_integrity else "reading",
        failures=(RecordingError,),
        err=err,
    )
    if options.as_json:
        write_all(out, [json_line(_info_record(found), is_ascii=not is_utf_8(out)).rstrip("\n")])
    else:
        write_all(out, _info_lines(found, None))
    if found.integrity_errors:
        raise CommandError(ExitCode.FAILURE, str(unreadable(path, DamagedError(found.integrity_errors[0]))))
    return ExitCode.SUCCESS


def _read(path: Path, progress: Progress, *, checks_integrity: bool) -> RecordingInfo:
    """Read the recording. Call it in a thread: it takes a while if the file is large. Raises `RecordingError`."""
    with opened(path) as reader:
        integrity_errors = _check_integrity(reader) if checks_integrity else None
        progress(0.5)
        with snapshot(reader):
            sessions = reader.runs()
            is_open = bool(sessions) and sessions[-1].ended_ns is None
            (counted,) = Passage(reader, EVERYTHING).count()
            return RecordingInfo(
                path,
                size_of(path),
                find_manifest(reader) if is_open else read_manifest(reader),
                dict(sorted(counted.by_type.items())),
                sessions,
                [gap for state in states_of(reader, EVERYTHING) for gap in state.gaps],
                reader.notes(),
                not is_open,
                integrity_errors,
            )


def _check_integrity(reader: JournalReader) -> list[str]:
    rows = reader.connection.execute(f"PRAGMA integrity_check({_MAX_INTEGRITY_ERRORS})").fetchall()
    return [str(row[0]) for row in rows if row[0] != "ok"]


def _info_record(found: RecordingInfo) -> dict[str, object]:
    """Return the JSON object. Scripts depend on its keys. Times are RFC 3339 in UTC."""
    manifest, errors = found.manifest, found.integrity_errors
    return {
        "type": "info",
        "path": str(found.path),
        "size_bytes": found.size_bytes,
        "format": manifest.format,
        "program": manifest.program,
        "created_at": timestamp_or_none(manifest.created_ns),
        "cluster": manifest.cluster,
        "environment": manifest.environment,
        "sources": list(manifest.sources),
        "anonymised": manifest.is_anonymised,
        "observers": list(manifest.observers),
        "range": {"from": timestamp_or_none(manifest.first_ns), "to": timestamp_or_none(manifest.last_ns)},
        "observations": manifest.observations,
        "events": manifest.events,
        "by_type": found.by_type,
        "runs": [
            {
                "started_at": timestamp_or_none(session.started_ns),
                "ended_at": timestamp_or_none(session.ended_ns),
                "program": session.program,
            }
            for session in found.sessions
        ],
        "ended_well": found.is_finished,
        "not_recorded": [span_record(span) for span in manifest.gaps],
        "gaps": [gap.record() for gap in found.gaps],
        "notes": notes_record(found.notes),
        "integrity": None if errors is None else {"ok": not errors, "faults": list(errors)},
    }


def _info_lines(found: RecordingInfo, zone: tzinfo | None) -> Iterator[str]:
    """Yield the lines for a terminal, with times in `zone`, or in local time if it is None."""
    manifest = found.manifest
    rows = [
        ("file", f"{found.path}, {found.size_bytes / _MB:.1f} MB"),
        ("cluster", " ".join(part for part in (manifest.cluster, manifest.environment) if part) or "—"),
        ("gateways", ", ".join(manifest.sources) or "—"),
        ("sources", ", ".join(manifest.observers) or "—"),
        ("range", _range_text(manifest, zone)),
        ("records", str(manifest.observations)),
        ("events", str(manifest.events)),
        ("program", "{program}, format {format}".format(program=manifest.program or "—", format=manifest.format)),
    ]
    if manifest.is_anonymised:
        rows.append(("names", "host names and addresses are invented"))
    if not found.is_finished:
        rows.append(("end", "incomplete: trimmed, still recording, or the recorder was killed"))
    if found.integrity_errors is not None:
        rows.append(("integrity", "; ".join(found.integrity_errors) or "OK"))
    width = max(len(name) for name, _text in rows)
    for name, text in rows:
        yield f"{name.ljust(width)}  {printable(text)}"
    by_count = sorted(found.by_type.items(), key=lambda counted: (-counted[1], counted[0]))
    types = [f"  {count:>9}  {printable(name)}" for name, count in by_count]
    yield from _section("event types", types, max_lines=len(types))
    yield from _section("sessions", [_session_text(session, zone) for session in found.sessions])
    yield from _section("not recorded", [_span_text(span, zone) for span in manifest.gaps])
    yield from _section("gaps", [_gap_text(gap, zone) for gap in found.gaps])
    yield from _section("notes", [_note_text(note, zone) for note in found.notes])


def _section(title: str, lines: Sequence[str], max_lines: int = _MAX_LINES) -> Iterator[str]:
    if not lines:
        return
    yield title
    yield from lines[:max_lines]
    rest = len(lines) - max_lines
    if rest > 0:
        yield (f"  and {rest} more: --json has all")


def _range_text(manifest: Manifest, zone: tzinfo | None) -> str:
    if manifest.first_ns is None or manifest.last_ns is None:
        return "no data"
    return (
        f"{_time_text(manifest.first_ns, zone)} to {_time_text(manifest.last_ns, zone)}, "
        f"{(manifest.last_ns - manifest.first_ns) / NS:.0f} s"
    )


def _session_text(session: RunRow, zone: tzinfo | None) -> str:
    until = "still open" if session.ended_ns is None else _time_text(session.ended_ns, zone)
    return f"  {_time_text(session.started_ns, zone)} to {until}, {printable(session.program)}"


def _span_text(span: MissingSpan, zone: tzinfo | None) -> str:
    text = printable(span.reason)
    if span.lost:  # zero means that the number is unknown
        text = f"{text}, at least {span.lost} lost"
    return f"  {_time_text(span.since_ns, zone)} to {_time_text(span.until_ns, zone)}, {text}"


def _gap_text(gap: Gap, zone: tzinfo | None) -> str:
    until = "now" if gap.until_ns is None else _time_text(gap.until_ns, zone)
    text = gap.cause if gap.topic is None else f"{gap.cause} ({gap.topic.value})"
    if gap.lost is not None:
        text = f"{text}, {gap.lost} lost"
    return f"  {_time_text(gap.since_ns, zone)} to {until}, {printable(gap.observer)}, {text}"


def _note_text(note: Note, zone: tzinfo | None) -> str:
    until = "" if note.until_ns is None else f" to {_time_text(note.until_ns, zone)}"
    return f"  {_time_text(note.at_ns, zone)}{until}  {printable(note.text) or 'bookmark'}"


def _time_text(at_ns: int, zone: tzinfo | None) -> str:
    return f"{datetime.fromtimestamp(at_ns // NS, UTC).astimezone(zone):%Y-%m-%d %H:%M:%S%z}"
