"""Tests that every export format contains each timeline row once, oldest first, with its duration."""

import csv
import json
from collections.abc import Sequence
from datetime import UTC
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given

from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.markdown import TABLE_HEAD
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.grouping import group_repeats
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import format_timestamp
from tests.core.timeline.streams import STREAMS, play_stream
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.support.examples import examples
from tests.support.timelines import journal_of, rows_of


def lines_of(recording: Path, file_format: Format, query: Query) -> list[str]:
    """Return the lines of the exported file, without its header."""
    path = recording.with_name("out")
    request = ExportRequest(file_format, 0, query)
    write_export(path, EventSource(recording), request, progress=lambda _done: None)
    return (
        path.read_text("utf-8")
        .rpartition(TABLE_HEAD)[2]
        .splitlines()[file_format is Format.CSV or file_format.is_json :]
    )


def marks_in(lines: Sequence[str], markers: Sequence[str]) -> list[str]:
    return [word for line in lines for word in markers if word in line]


@pytest.mark.slow
@examples(25)
@given(STREAMS)
def test_non_periodic_messages_exported_once_in_order(stream: list[tuple[str, float]]) -> None:
    observations, markers = play_stream(stream)
    with TemporaryDirectory() as folder, journal_of(observations, path := Path(folder, "a.journal")) as reader:
        lines = {file_format: lines_of(path, file_format, Query()) for file_format in Format}
        rows = rows_of(read_timeline(reader))
        sentences = [plain_numbers(row.text) for row in rows if row.type != "leader_change"]
    table = lines.pop(Format.MARKDOWN)  # it has only the sentences, and so no marks
    assert [line.split(" | ")[3].replace("\\", "").replace("`", "") for line in table[::-1]] == [
        plain_numbers(group.row.text) for group in group_repeats(rows, UTC)
    ]
    records = list(csv.reader(lines[Format.CSV]))
    assert [cells[4] for cells in records if cells[3] != "leader_change"] == sentences
    for output in lines.values():
        assert marks_in(output, markers) == markers


@pytest.mark.slow
def test_outage_has_its_duration_and_our_time(tmp_path: Path) -> None:
    query = Query(frozenset({RowKind.OUTAGES}))
    path = tmp_path / "a.journal"
    with journal_of(read_recording(RECORDINGS / "etcd-5.json.xz").observations, path) as reader:
        (outage,) = rows_of(read_timeline(reader), query)
    assert outage.duration
    for file_format in set(Format) - {Format.JSON}:
        (line,) = lines_of(path, file_format, query)
        assert plain_numbers(outage.duration) in line.replace("\\", "")
    record = json.loads(lines_of(path, Format.EVENTS, query)[0])
    assert record["timestamp"] is None
    assert record["received_at"] == format_timestamp(outage.at_ns)
    assert record["duration_s"] == record["data"]["outage_s"][0] > 16
    assert "timestamp" not in lines_of(path, Format.LOG, query)[0]
