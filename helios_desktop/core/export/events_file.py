"""Exports events, or the raw observations behind them, to a file in one of several formats.

Events are read and written in small blocks, so memory use does not depend on their number. The file is complete or not
written at all.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, tzinfo
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

import msgspec

from helios_desktop.core.export.csv_columns import BYTE_ORDER_MARK, csv_header, csv_line
from helios_desktop.core.export.event_json import event_record
from helios_desktop.core.export.event_source import EVERYTHING, EventSource, SourceReader
from helios_desktop.core.export.meta import gap_warning, meta_record, read_meta
from helios_desktop.core.export.progress import Job
from helios_desktop.core.export.timeline_row import MARKDOWN_HEADER, TimelineRow, row_of_event
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.search import RecordingCounts
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.model.formatting import moment, plain_numbers
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.timestamps import NS, format_timestamp
from helios_desktop.core.system.atomic_file import (
    AtomicFile,
    ExportCancelled,
    ExportError,
    check_not_source,
    write_error,
)
from helios_desktop.core.system.threads import IsCancelled, Progress

_GO_ESCAPES: Final = {"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"}
_GO_ESCAPED: Final = re.compile("[<>&\u2028\u2029]")
_HEADERS: Final = {"csv": csv_header(), "md": MARKDOWN_HEADER}
_GO_EXPONENT_FROM: Final = 1e21

_encode_sorted: Final = msgspec.json.Encoder(order="sorted").encode


def _parse_go_number(text: str) -> float:
    # Go writes 1.0 as 1, but uses an exponent for very large numbers.
    number = float(text)
    return int(number) if number.is_integer() and abs(number) < _GO_EXPONENT_FROM else number


_decode_as_go: Final[Callable[[str], Any]] = msgspec.json.Decoder(float_hook=_parse_go_number).decode


class Format(StrEnum):
    """The format of an exported file."""

    EVENTS = "events"  # JSON Lines, one event per line
    CSV = "csv"  # for spreadsheets
    MARKDOWN = "md"  # a table for a ticket or a chat
    LOG = "log"  # as the documented Go client logs events
    FRAMES = "frames"  # JSON Lines, one raw observation per line

    @property
    def suffix(self) -> str:
        """The extension of the file name, with its dot."""
        return ".jsonl" if self in (Format.EVENTS, Format.FRAMES) else f".{self.value}"

    @property
    def has_zone(self) -> bool:
        """Whether times can be in any time zone. In the other formats they are in UTC."""
        return self in (Format.CSV, Format.MARKDOWN, Format.LOG)

    @property
    def header(self) -> str:
        """The lines that name the columns; "" if the format is not a table."""
        return _HEADERS.get(self, "")

    @property
    def has_meta_line(self) -> bool:
        """Whether the first line has the metadata, with the gaps. The other formats have no place for it."""
        return self in (Format.EVENTS, Format.FRAMES)

    @property
    def has_events(self) -> bool:
        """Whether the file has events. Otherwise it has observations."""
        return self is not Format.FRAMES


@dataclass(frozen=True)
class ExportRequest:
    """Options of an export.

    event_filter:   selects the events; for `frames` it selects the observations that caused them
    zone:           time zone for CSV, Markdown and log; None for local time
    exported_at_ns: the current time, for the metadata
    is_complete:    False if the export ended before the requested time, or if `rows` are only the newest matches
    rows:           what a timeline shows with that filter, to be written instead of the events
    """

    format: Format
    exported_at_ns: int
    event_filter: EventFilter = EVERYTHING
    zone: tzinfo | None = UTC
    is_complete: bool = True
    rows: Sequence[TimelineRow] | None = None


@dataclass(frozen=True)
class Exported:
    """The result of an export.

    count:   number of events or observations in the file
    warning: sentences about what the file lacks, which the user must be shown; "" if it has no gaps
    """

    count: int
    warning: str


def json_line(value: object) -> str:
    """Return the value as JSON with a newline."""
    return msgspec.json.encode(value).decode() + "\n"


def row_line(row: TimelineRow, file_format: Format, zone: tzinfo | None) -> str:
    """Return one line of the file; "" for the raw message of a row that has none. A `zone` of None is local time."""
    event = row.event
    if file_format.header:
        return csv_line(row, zone) if file_format is Format.CSV else row.as_markdown(zone)
    if file_format is Format.FRAMES:
        return "" if event is None or event.observation.kind is Kind.TICK else frame_line(event.observation)
    if file_format is Format.LOG:
        return log_line(row, zone)
    said = {"type": row.type, "severity": row.severity.name.lower(), "summary": plain_numbers(row.counted_text)}
    at = format_timestamp(row.at_ns)
    bare = {"node": None, "timestamp": at, "received_at": at, "reported_by": "", "data": None, "derived": True}
    return json_line({**(event_record(event) if event else bare), **said, **_time_and_nodes(row)})


def _time_and_nodes(row: TimelineRow) -> dict[str, object]:
    """Return the keys in which a row differs from its event: an incident has its start, but its latest event."""
    keys: dict[str, object] = {"nodes": row.nodes} if len(row.nodes) > 1 else {}
    if row.event is not None and row.at_ns != row.event.at_ns:
        keys["timestamp"] = format_timestamp(row.at_ns)
    return keys


def _line_blocks(reader: SourceReader, request: ExportRequest) -> Iterator[list[str]]:
    """Yield the lines of the file in blocks, which can be empty."""
    file_format, zone = request.format, request.zone
    if request.rows is not None:
        yield [row_line(row, file_format, zone) for row in _written(request.rows, file_format)]
    elif file_format is Format.FRAMES:
        yield from (list(map(frame_line, block)) for block in reader.observations())
    elif file_format.header:
        said: dict[object, str] = {}
        yield from ([row_line(row, file_format, zone) for row in _news(block, said)] for block in reader.events())
    elif file_format is Format.LOG:
        yield from ([log_line(row_of_event(event, {}), zone) for event in block] for block in reader.events())
    else:
        yield from ([json_line(event_record(event)) for event in block] for block in reader.events())


def _written(rows: Sequence[TimelineRow], file_format: Format) -> Sequence[TimelineRow]:
    """Return the rows that get a line. One raw message can be behind several rows, and some rows have none."""
    if file_format.has_events:
        return rows
    return list({line: row for row in rows if (line := row_line(row, file_format, UTC))}.values())


def _news(events: Iterable[Event], said: dict[object, str]) -> Iterator[TimelineRow]:
    """Yield the rows, except changes of an incident that repeat its last sentence, which is kept in `said`."""
    for event in events:
        row = row_of_event(event, {})
        if isinstance(event.body, Incident):
            if event.type == "incident_changed" and said.get(event.body.key) == row.text:
                continue
            said[event.body.key] = row.text
        yield row


def frame_line(observation: Observation) -> str:
    """Return an observation as a JSON line with its original text. `source` and `status` are as in `Observation`."""
    is_rest = observation.kind is Kind.REST
    record = {
        "received_at": format_timestamp(observation.received_ns),
        "reported_by": observation.observer,
        "connection": observation.epoch,
        "kind": observation.kind.value,
        "text": observation.text,
        "source": observation.source if is_rest or observation.kind is Kind.LOG else None,
        "status": observation.status if is_rest else None,
    }
    return json_line(record)


def log_line(row: TimelineRow, zone: tzinfo | None) -> str:
    """Return the line that the documented Go client logs: the time in seconds, and the message with sorted keys.

    `summary` is added, and `node`, because most messages do not name theirs. An event that is not a received message
    has the same format, with `reported_by`, and with `derived` if inferred. `earlier` counts the folded repeats.
    """
    event = row.event
    message = _logged_message(event) if event else {"type": row.type, "severity": row.severity.name.lower()}
    added = {
        "summary": plain_numbers(row.text),
        "node": event and event.node,
        "earlier": row.earlier,
        **_time_and_nodes(row),
    }
    text = _encode_sorted(message | {key: value for key, value in added.items() if value}).decode()
    escaped = _GO_ESCAPED.sub(lambda match: _GO_ESCAPES[match[0]], text)
    return f"{_datetime(row.at_ns, zone):%Y/%m/%d %H:%M:%S} {escaped}\n"


def _logged_message(event: Event) -> dict[str, Any]:
    if event.observation.kind is Kind.FRAME and not event.is_derived:
        try:
            message = _decode_as_go(event.observation.text)
        except DECODE_ERRORS:
            pass
        else:
            if isinstance(message, dict):
                return message
    record = event_record(event)
    return {key: record[key] for key in ("type", "timestamp", "reported_by", "data", "derived") if key in record}


def _datetime(at_ns: int, zone: tzinfo | None) -> datetime:
    return moment(at_ns // NS * NS, zone)


@contextmanager
def _open_source(source: EventSource, event_filter: EventFilter) -> Iterator[SourceReader]:
    """Open a source. All its errors, also later ones, become `ExportError`."""
    try:
        with source.open(event_filter) as reader:
            yield reader
    except (RecordingError, PatternError) as error:
        raise ExportError(str(error)) from None


def first_lines(source: EventSource, request: ExportRequest, limit: int, is_cancelled: IsCancelled) -> list[str]:
    """Return at most `limit` lines of an export, without its header. Raises `ExportError`."""
    found: list[str] = []
    with _open_source(source, request.event_filter) as reader:
        for block in _line_blocks(reader, request):
            found += block
            if is_cancelled():
                raise ExportCancelled
            if len(found) >= limit:
                break
    return found[:limit]


def count_events(source: EventSource, event_filter: EventFilter, progress: Progress, is_cancelled: IsCancelled) -> int:
    """Return how many events an export would have. Raises `ExportError`."""
    with _open_source(source, event_filter) as reader:
        return Job(progress, is_cancelled).last_count(reader.count_events()).total


def write_export(
    path: Path,
    source: EventSource,
    request: ExportRequest,
    *,
    progress: Progress,
    is_cancelled: IsCancelled,
) -> Exported:
    """Write the selected events or observations to `path`. Call it in a thread.

    `progress` is called many times per second with a value from 0 to 1, and so is `is_cancelled`. An existing file is
    replaced, unless it is the source. Raises `ExportError`, or `ExportCancelled`; then nothing was written.
    """
    if source.path is not None:
        check_not_source(path, source.path)
    with _open_source(source, request.event_filter) as reader:
        job = Job(progress, is_cancelled)
        counts = _count(reader, request, job)
        meta = read_meta(reader, exported_at_ns=request.exported_at_ns, is_complete=request.is_complete)
        try:
            with AtomicFile(path) as target:
                if request.format.has_meta_line:
                    record = meta_record(meta, counts, file_format=request.format, has_events=request.format.has_events)
                    target.write(json_line(record))
                written = _write_rows(target, reader, request, counts.total, job)
                target.sync()
                job.update(1.0)
                target.commit()
        except OSError as error:
            raise write_error(path, error) from None
    is_cut = request.rows is not None and not request.is_complete
    limit = "Only the newest matches are included; for the others, export all events." if is_cut else ""
    return Exported(written, f"{limit} {gap_warning(meta, request.zone)}".strip())


def _count(reader: SourceReader, request: ExportRequest, job: Job) -> RecordingCounts:
    has_events = request.format.has_events
    if request.rows is None:
        return job.last_count(reader.count_events() if has_events else reader.count_observations())
    rows = _written(request.rows, request.format)
    names = Counter(row.event.observation.kind.value if row.event and not has_events else row.type for row in rows)
    times_ns = [row.at_ns for row in rows]
    return RecordingCounts(names, min(times_ns, default=None), max(times_ns, default=None))


def _write_rows(target: AtomicFile, reader: SourceReader, request: ExportRequest, total: int, job: Job) -> int:
    target.write((BYTE_ORDER_MARK if request.format is Format.CSV else "") + request.format.header)
    written = 0
    for lines in _line_blocks(reader, request):
        target.write("".join(lines))
        written += len(lines)
        job.update(written / max(1, total))
    return written
