"""Writes events to an Apache Parquet file with typed columns. It needs the optional dependency `parquet`."""

import importlib
from collections.abc import Sequence
from types import TracebackType
from typing import IO, Any, Final, Self

import msgspec

from helios_desktop.core.export.event_json import event_record
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.timestamps import parse_timestamp
from helios_desktop.core.system.atomic_file import ExportError

MAX_GROUP_ROWS: Final = 20_000
MAX_GROUP_BYTES: Final = 16 * 1024 * 1024
"""Text in one row group, which is held in memory until it is written."""
META_KEY: Final = "helios"
"""The key of the export's metadata in the file's schema."""
_MAX_TIMESTAMP_NS: Final = 2**63 - 1
"""The year 2262. The column has no later times, but a gateway may send any."""

_Row = tuple[int | None, str, int, int | None, str, str, str, str, bool, str, str, str | None]

_encode: Final = msgspec.json.Encoder().encode


def check_parquet() -> None:
    """Raise `ExportError` if pyarrow is not installed."""
    _import("pyarrow")


class ParquetFile:
    """Writes rows to an open file. Use it in a `with` statement; its methods raise OSError.

    timestamp:      the gateway's time; null if it sent none, or none that can be parsed
    timestamp_text: the same as the gateway wrote it
    after:          an inferred event happened between this time and `received_at`
    data, extra:    JSON, as in the other formats
    """

    def __init__(self, file: IO[bytes], meta: str) -> None:
        self._arrow = arrow = _import("pyarrow")
        time = arrow.timestamp("ns", tz="UTC")
        category = arrow.dictionary(arrow.int32(), arrow.string())
        self._schema = arrow.schema(
            [
                ("timestamp", time),
                ("timestamp_text", arrow.string()),
                arrow.field("received_at", time, nullable=False),
                ("after", time),
                ("reported_by", category),
                ("node", category),
                ("type", category),
                ("severity", category),
                ("derived", arrow.bool_()),
                ("summary", arrow.string()),
                ("data", arrow.string()),
                ("extra", arrow.string()),
            ],
            metadata={META_KEY: meta},
        )
        self._writer: Any = _import("pyarrow.parquet").ParquetWriter(file, self._schema, compression="zstd")
        self._rows: list[_Row] = []
        self._bytes = 0

    def __enter__(self) -> Self:
        return self

    def write(self, events: Sequence[Event]) -> None:
        """Append the events."""
        for event in events:
            row = _row(event)
            self._rows.append(row)
            self._bytes += len(row[-2]) + len(row[-1] or "") + len(row[-3])
            if len(self._rows) >= MAX_GROUP_ROWS or self._bytes >= MAX_GROUP_BYTES:
                self._write_group()

    def __exit__(
        self, kind: type[BaseException] | None, _error: BaseException | None, _traceback: TracebackType | None
    ) -> None:
        try:
            if kind is None:
                self._write_group()
                self._writer.close()
        finally:
            # Otherwise the writer writes a footer when it is garbage-collected, to a file that is closed by then.
            self._writer.is_open = False

    def _write_group(self) -> None:
        if not self._rows:
            return
        columns = [
            self._arrow.array(values, type=field.type)
            for values, field in zip(zip(*self._rows, strict=True), self._schema, strict=True)
        ]
        self._writer.write_batch(self._arrow.record_batch(columns, schema=self._schema))
        self._rows.clear()
        self._bytes = 0


def _row(event: Event) -> _Row:
    record = event_record(event)
    extra = record.get("extra")
    reported_ns = parse_timestamp(event.timestamp)
    return (
        None if reported_ns is None or abs(reported_ns) > _MAX_TIMESTAMP_NS else reported_ns,
        _valid_text(event.timestamp),
        event.at_ns,
        event.after_ns,
        _valid_text(event.observer),
        _valid_text(event.node),
        _valid_text(event.type),
        event.severity.name.lower(),
        event.is_derived,
        _valid_text(str(record["summary"])),
        _encode(record["data"]).decode(),
        None if extra is None else _encode(extra).decode(),
    )


def _valid_text(text: str) -> str:
    """Escape characters that UTF-8 cannot encode, as the other formats do."""
    return text.encode("utf-8", "backslashreplace").decode()


def _import(name: str) -> Any:
    try:
        return importlib.import_module(name)
    except ImportError:
        sentence = (
            "Parquet files need pyarrow. "
            "Run pip install '.[parquet]' in the project's folder, or choose another format."
        )
        raise ExportError(sentence) from None
