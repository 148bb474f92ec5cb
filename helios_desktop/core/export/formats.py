"""Export formats and their line writers."""

import re
from collections.abc import Callable, Iterable, Iterator
from datetime import tzinfo
from enum import StrEnum
from itertools import chain
from typing import Any, Final, Self

import msgspec

from helios_desktop.core.export.csv_columns import csv_header, csv_line
from helios_desktop.core.export.data_rows import added_leader_changes, data_rows
from helios_desktop.core.export.event_json import json_line, row_record
from helios_desktop.core.export.event_source import SourceReader
from helios_desktop.core.export.markdown import markdown_header, markdown_lines
from helios_desktop.core.export.metadata import ExportMetadata
from helios_desktop.core.export.summary import SIMULATED_NOTICE
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.system.terminal import escaped_controls
from helios_desktop.core.text.formatting import moment, repeated_offset
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.timestamps import NS

Writer = Callable[[SourceReader, tzinfo | None], Iterator[str]]
"""Function that yields an export's lines after the header. A zone of None means local time."""
Header = Callable[[SourceReader, ExportMetadata, tzinfo | None], str]

_GO_ESCAPES: Final = {"<": "\\u003c", ">": "\\u003e", "&": "\\u0026", "\u2028": "\\u2028", "\u2029": "\\u2029"}
_GO_ESCAPED: Final = re.compile("[<>&\u2028\u2029]")
_GO_EXPONENT_FROM: Final = 1e21

_encode_sorted: Final = msgspec.json.Encoder(order="sorted").encode


def _parse_go_number(text: str) -> float:
    # Go writes 1.0 as 1, but uses an exponent for very large numbers.
    number = float(text)
    return int(number) if number.is_integer() and abs(number) < _GO_EXPONENT_FROM else number


_decode_as_go: Final[Callable[[str], Any]] = msgspec.json.Decoder(float_hook=_parse_go_number).decode


def log_line(row: Row, event: Event | None, zone: tzinfo | None) -> str:
    """Format a row as a log line in the style of the Go client in the Helios documentation.

    The line is a whole-second timestamp followed by JSON with sorted keys. The JSON is the received message plus the
    row's `summary`, `node`, `nodes`, `duration` and `end`, where set. If the row has no message, a substitute is built
    from its `type`, `timestamp`, `data`, `reported_by` and `derived` fields.

    Args:
        row: The timeline row.
        event: The row's event, or None if it has none.
        zone: Time zone for the timestamp, or None for local time.
    """
    record = row_record(row, event)
    message = _received_message(event)
    if not message:
        keys = ("type", "timestamp", "reported_by", "data", "derived")
        message = {key: record[key] for key in keys if record.get(key)}
    additions = {key: record[key] for key in ("summary", "node", "nodes", "duration", "end") if record.get(key)}
    text = _GO_ESCAPED.sub(lambda match: _GO_ESCAPES[match[0]], _encode_sorted(message | additions).decode())
    time = f"{moment(row.at_ns // NS * NS, zone):%Y/%m/%d %H:%M:%S}{repeated_offset(row.at_ns, zone)}"
    return f"{time} {escaped_controls(text)}\n"


def _received_message(event: Event | None) -> dict[str, Any] | None:
    if event is None or event.is_derived or event.observation.kind is not Kind.FRAME:
        return None
    try:
        message = _decode_as_go(event.observation.text)
    except DECODE_ERRORS:
        return None
    return message if isinstance(message, dict) else None


def _csv_lines(reader: SourceReader, zone: tzinfo | None) -> Iterator[str]:
    return (csv_line(row, event, zone) for row, event in data_rows(reader))


def _log_lines(reader: SourceReader, zone: tzinfo | None) -> Iterator[str]:
    return (log_line(row, event, zone) for row, event in reader.rows())


def _notice_line(line: Callable[[Row, Event | None, tzinfo | None], str], columns: str = "") -> Header:
    """Return the header function of a format without metadata, which marks simulated data with an extra first row."""

    def header(_reader: SourceReader, meta: ExportMetadata, zone: tzinfo | None) -> str:
        if not meta.summary.is_simulated:
            return columns
        since_ns = meta.summary.span[0]
        row = Row(key="simulated", at_ns=since_ns, kind=RowKind.OTHER, type="simulated", subject=SIMULATED_NOTICE)
        return columns + line(row, None, zone)

    return header


def _json_lines(reader: SourceReader, _zone: tzinfo | None) -> Iterator[str]:
    return (json_line(row_record(row, event)) for row, event in data_rows(reader))


class Format(StrEnum):
    """An export file format. The value is the name used on the command line.

    Attributes:
        label: Display name in the GUI.
        suffix: File extension, including the dot.
        description: Short user-facing description.
        lines: Yields the lines below the header, given an open source and a time zone.
        header: Returns the header ("" for JSON formats), given the source, its metadata and a time zone.
    """

    label: str
    suffix: str
    description: str
    lines: Writer
    header: Header

    def __new__(
        cls,
        name: str,
        label: str,
        suffix: str,
        description: str,
        lines: Writer,
        header: Header = lambda *_inputs: "",
    ) -> Self:
        """Create an enum member from its definition tuple."""
        self = str.__new__(cls, name)
        self._value_ = name
        self.label = label
        self.suffix = suffix
        self.description = description
        self.lines = lines
        self.header = header
        return self

    CSV = "csv", "CSV", ".csv", "a table for spreadsheets", _csv_lines, _notice_line(csv_line, csv_header())
    MARKDOWN = (
        "md",
        "Markdown",
        ".md",
        "a summary and a table, for a ticket",
        markdown_lines,
        markdown_header,
    )
    EVENTS = "events", "JSON Lines", ".jsonl", "one JSON object per row, with all details", _json_lines
    JSON = "json", "JSON", ".json", "an array of rows with all details, for scripts", _json_lines
    LOG = "log", "Log", ".log", "plain lines, as the Go client logs them", _log_lines, _notice_line(log_line)

    @property
    def is_json(self) -> bool:
        """Whether this is a JSON-based format. These always use UTC and start with a metadata object."""
        return self.suffix in (".json", ".jsonl")

    def count_rows(self, reader: SourceReader) -> int:
        """Count the rows that `lines` reads. Markdown groups them, and so has fewer lines."""
        added_rows = added_leader_changes(reader) if self.is_json or self is Format.CSV else ()
        return reader.count(reader.query) + len(added_rows)

    def document(self, header: str, lines: Iterable[str]) -> Iterator[str]:
        """Yield the complete document in chunks, given its header (possibly empty) and lines."""
        parts = filter(None, chain([header], lines))
        if self is not Format.JSON:
            yield from parts
            return
        yield "["
        for number, line in enumerate(parts):
            yield (",\n" if number else "\n") + line.removesuffix("\n")
        yield "\n]\n"
