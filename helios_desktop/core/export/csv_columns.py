"""The columns of the CSV export, and rows (RFC 4180) that a spreadsheet shows unchanged."""

import csv
import io
import re
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, tzinfo
from typing import Any, Final, NamedTuple

import msgspec

from helios_desktop.core.export.event_json import event_data
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.timestamps import NS

BYTE_ORDER_MARK: Final = "\ufeff"
"""The start of a CSV file. Without it, Excel does not read UTF-8."""
_FORMULA_STARTS: Final = frozenset("=+-@\t\r\n\uff1d\uff0b\uff0d\uff20")
"""The last four are the full-width forms of the first four, which Excel also accepts (OWASP)."""
_CONVERTED: Final = re.compile(
    r"(?!(?:0|[1-9]\d{0,10})\Z)\d+(?:[.,:/-]\d+){0,2}(?:e[+-]?\d+)?", re.IGNORECASE | re.ASCII
)
"""Names that a spreadsheet would change into a date or another number, such as 1-2, 0012, 12e3 or 16 digits."""
_MAX_CELL_LENGTH: Final = 32_767
"""Excel splits a row that has a longer cell."""


class _Row(NamedTuple):
    """An event, its time of receipt as RFC 3339 in the zone of the export, and its `event_data`."""

    event: Event
    received_at: str
    data: Any
    extra: dict[str, Any]


CSV_COLUMNS: Final[dict[str, Callable[[_Row], str]]] = {
    "time": lambda row: row.received_at[:19].replace("T", " "),  # in a format that every spreadsheet recognises
    "timestamp": lambda row: row.event.timestamp or row.received_at,
    "received_at": lambda row: row.received_at,
    "reported_by": lambda row: _as_text(row.event.observer),
    "node": lambda row: _as_text(row.event.node),
    "type": lambda row: _as_text(row.event.type),
    "severity": lambda row: row.event.severity.name.lower(),
    "derived": lambda row: _as_json(row.event.is_derived),
    "summary": lambda row: _as_text(plain_numbers(summary(row.event))),
    "data": lambda row: _as_json(row.data),
    "extra": lambda row: _as_json(row.extra) if row.extra else "",
}
"""The name of each column, and the function that returns its cell."""


def csv_header() -> str:
    """Return the header line of a CSV file."""
    return table_line(CSV_COLUMNS)


def csv_line(event: Event, zone: tzinfo | None) -> str:
    """Return the event as a row. A `zone` of None is local time."""
    seconds, fraction = divmod(event.at_ns, NS)
    time = datetime.fromtimestamp(seconds, UTC).astimezone(zone).isoformat()
    row = _Row(event, f"{time[:19]}.{fraction:09d}{'Z' if zone is UTC else time[19:]}", *event_data(event))
    return table_line(column(row) for column in CSV_COLUMNS.values())


def table_line(cells: Iterable[str], delimiter: str = ",") -> str:
    """Return the cells as a line for spreadsheets. An apostrophe keeps a cell from being executed as a formula."""
    line = io.StringIO(newline="")
    csv.writer(line, delimiter=delimiter).writerow(map(_safe_cell, cells))
    return line.getvalue()


def _safe_cell(text: str) -> str:
    """Return a text that Excel neither cuts into two rows nor executes as a formula."""
    if len(text) > _MAX_CELL_LENGTH:
        text = text[: _MAX_CELL_LENGTH - 2] + "…"
    return f"'{text}" if text[:1] in _FORMULA_STARTS else text


def _as_text(name: str) -> str:
    return f"'{name}" if _CONVERTED.fullmatch(name) else name


def _as_json(value: object) -> str:
    return msgspec.json.encode(value).decode()
