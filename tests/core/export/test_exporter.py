"""Tests for export file contents and atomic writes."""

import csv
import errno
import json
import os
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, tzinfo
from pathlib import Path
from typing import Any

import pytest

from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.markdown import markdown_line
from helios_desktop.core.journal.search import BATCH
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.system.atomic_file import ExportCancelled, ExportError, check_writable
from helios_desktop.core.system.files import DATABASE_SUFFIXES, LOCK_SUFFIX, WriterLock
from helios_desktop.core.timeline.row import Query, Row, RowKind
from tests.support.cancelling import cancelled_if
from tests.support.files import names_in
from tests.support.journals import NS, START_NS, events_from, frame, make_live_update, write_journal
from tests.support.systems import posix_files
from tests.tiers import slow_except

NO_START = EventFilter(hidden_types=frozenset({"start"}))
EXPORTED_NS = 1_705_314_700_000_000_000


def write(
    path: Path,
    events: list[Event] | EventSource,
    file_format: Format,
    *,
    progress: Callable[[float], None] = lambda _done: None,
    zone: tzinfo | None = UTC,
    event_filter: EventFilter = NO_START,
) -> int:
    source = (
        events if isinstance(events, EventSource) else EventSource(None, make_live_update(events), "Demo", dropped=3)
    )
    request = ExportRequest(file_format, EXPORTED_NS, Query(filter=event_filter), zone)
    return write_export(path, source, request, progress=progress).count


@pytest.fixture
def many_events() -> list[Event]:
    return events_from(*({"type": "error", "data": {"error": f"number {number}"}} for number in range(3 * BATCH)))


def test_json_lines_begin_with_the_metadata(tmp_path: Path, many_events: list[Event]) -> None:
    path = tmp_path / "events.jsonl"
    source = EventSource(
        None, make_live_update(many_events[:250]), "Demo", addresses=("http://a:8080", "http://b:8081"), dropped=3
    )
    event_filter = EventFilter(
        text="number", severities=frozenset({Severity.WARNING}), hidden_nodes=frozenset({"node2", "node1"})
    )
    assert write(path, source, Format.EVENTS, event_filter=event_filter) == 250
    head, *records = [json.loads(line) for line in path.read_text("utf-8").splitlines()]
    assert head.pop("version")
    assert head.pop("range_summary")["incidents"] == []
    assert head == {
        "type": "meta",
        "format": "events",
        "program": "helios-desktop",
        "exported_at": "2024-01-15T10:31:40.000000000Z",
        "time_zone": "UTC",
        "cluster": "Demo",
        "source": "http://a:8080",
        "sources": ["http://a:8080", "http://b:8081"],
        "range": {"from": "2024-01-15T10:30:00.123456789Z", "to": "2024-01-15T10:34:09.123456789Z"},
        "filter": {
            "kinds": [
                "elections",
                "errors",
                "faults",
                "membership",
                "notes",
                "other",
                "outages",
                "snapshots",
                "thresholds",
            ],
            "types": None,
            "hidden_types": [],
            "text": "number",
            "hidden_text": "",
            "pattern": "",
            "severities": ["warning"],
            "nodes": None,
            "hidden_nodes": ["node1", "node2"],
            "gateways": None,
            "hidden_gateways": [],
            "since": None,
            "until": None,
        },
        "events": 250,
        "by_type": {"error": 250},
        "older_events_dropped": 3,
        "complete": True,
        "simulated": False,
        "gaps": [],
        "not_recorded": [],
        "notes": [],
        "quality": {"malformed": 0, "lost": 0, "lost_estimated": 0, "gateways": {}},
    }
    assert [record["data"]["error"] for record in records] == [f"number {number}" for number in range(250)]
    assert names_in(tmp_path) == ["events.jsonl"]


@pytest.mark.parametrize("file_format", [Format.CSV, Format.LOG])
def test_csv_and_log_have_only_the_events(tmp_path: Path, many_events: list[Event], file_format: Format) -> None:
    path = tmp_path / f"out{file_format.suffix}"
    write(path, many_events, file_format)
    assert names_in(tmp_path) == [path.name]
    with path.open(newline="") as file:
        rows = list(csv.reader(file)) if file_format is Format.CSV else [[line] for line in file]
    assert len(rows) == len(many_events) + (file_format is Format.CSV)


@pytest.mark.parametrize("file_format", Format)
def test_export_without_events_is_a_valid_file(tmp_path: Path, file_format: Format) -> None:
    assert write(tmp_path / "out", [], file_format) == 0
    line_counts = {Format.LOG: 0, Format.MARKDOWN: 15, Format.JSON: 3}
    assert (tmp_path / "out").read_text("utf-8").count("\n") == line_counts.get(file_format, 1)


@pytest.mark.parametrize("file_format", slow_except(Format, Format.LOG))
def test_progress_rises_to_one(tmp_path: Path, many_events: list[Event], file_format: Format) -> None:
    progress_values: list[float] = []
    write(tmp_path / "out", many_events, file_format, progress=progress_values.append)
    assert progress_values == sorted(progress_values)
    assert len(progress_values) >= len(many_events) // BATCH
    assert progress_values[-1] == 1.0
    assert any(0 < value < 1 for value in progress_values)


@pytest.mark.slow
@pytest.mark.parametrize("file_format", Format)
def test_cancelled_export_leaves_the_old_file(tmp_path: Path, many_events: list[Event], file_format: Format) -> None:
    path = tmp_path / "out"
    path.write_text("old")
    progress_values: list[float] = []
    with cancelled_if(lambda: bool(progress_values) and progress_values[-1] > 0.5), pytest.raises(ExportCancelled):
        write(path, many_events, file_format, progress=progress_values.append)
    assert 0.5 < progress_values[-1] < 1
    assert names_in(tmp_path) == ["out"]
    assert path.read_text("utf-8") == "old"


def test_source_that_is_not_a_recording_is_an_error(tmp_path: Path) -> None:
    (tmp_path / "photo.helios").write_bytes(b"\x89PNG" * 100)
    with pytest.raises(ExportError, match="not a Helios Desktop recording"):
        write(tmp_path / "out", EventSource(tmp_path / "photo.helios"), Format.EVENTS)
    assert names_in(tmp_path) == ["photo.helios"]


def test_invalid_pattern_is_an_error(tmp_path: Path, many_events: list[Event]) -> None:
    with pytest.raises(ExportError, match="not a valid regular expression"):
        write(tmp_path / "out", many_events, Format.EVENTS, event_filter=EventFilter(pattern="("))


def test_time_range_is_applied_and_in_the_metadata(tmp_path: Path, many_events: list[Event]) -> None:
    event_filter = EventFilter(since_ns=START_NS + 10 * NS, until_ns=START_NS + 12 * NS)
    assert write(tmp_path / "out", many_events, Format.EVENTS, event_filter=event_filter) == 2
    head = json.loads((tmp_path / "out").read_text("utf-8").splitlines()[0])
    assert head["filter"]["since"] == "2024-01-15T10:30:10.123456789Z"
    assert head["range"]["to"] == "2024-01-15T10:30:11.123456789Z"


@pytest.fixture
def small_disk() -> Iterator[None]:
    """Set the process's file size limit to 4 KiB."""
    resource = pytest.importorskip("resource", reason="Windows has no such limit")
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (4096, before[1]))
    yield
    resource.setrlimit(resource.RLIMIT_FSIZE, before)


@pytest.mark.slow
@pytest.mark.parametrize("file_format", Format)
def test_full_disk_is_an_error_and_leaves_the_old_file(
    tmp_path: Path, many_events: list[Event], file_format: Format, small_disk: None
) -> None:
    path = tmp_path / "out"
    path.write_text("old")
    with pytest.raises(ExportError, match="disk is full") as caught:
        write(path, many_events, file_format)
    assert str(path) in str(caught.value)
    assert names_in(tmp_path) == ["out"]
    assert path.read_text("utf-8") == "old"


def test_disk_that_is_full_only_when_flushing_is_an_error(
    tmp_path: Path, many_events: list[Event], monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(_descriptor: int) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    monkeypatch.setattr(os, "fsync", fail)
    with pytest.raises(ExportError, match="disk is full"):
        write(tmp_path / "out", many_events, Format.LOG)
    assert names_in(tmp_path) == []


BAD_PATHS: list[tuple[Callable[[Path], Path], str]] = [
    (lambda folder: folder / "absent" / "out", "folder does not exist"),
    (lambda folder: folder, "it is a folder"),
    (lambda _folder: Path(os.devnull), "device"),
]


@pytest.mark.parametrize(("make_path", "message"), BAD_PATHS, ids=["no folder", "a folder", "a device"])
def test_unwritable_path_is_an_error(
    tmp_path: Path, many_events: list[Event], make_path: Callable[[Path], Path], message: str
) -> None:
    path = make_path(tmp_path)
    with pytest.raises(ExportError, match=message):
        check_writable(path)
    with pytest.raises(ExportError, match=message):
        write(path, many_events, Format.EVENTS)


@posix_files
def test_anonymous_pipe_is_an_error() -> None:
    reading, writing = os.pipe()
    try:
        with pytest.raises(ExportError, match="a device or a pipe"):
            check_writable(Path(f"/dev/fd/{writing}"))
    finally:
        os.close(reading)
        os.close(writing)


def test_missing_permission_is_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_arguments: Any, **_named: Any) -> None:
        raise PermissionError(errno.EACCES, os.strerror(errno.EACCES))

    # Real permissions do not work if the tests run as root.
    monkeypatch.setattr(os, "open", refuse)
    with pytest.raises(ExportError, match="Choose another folder") as caught:
        check_writable(tmp_path / "out")
    assert str(tmp_path / "out") in str(caught.value)


def test_check_writable_changes_nothing(tmp_path: Path) -> None:
    (tmp_path / "out").write_text("old")
    check_writable(tmp_path / "out")
    assert (tmp_path / "out").read_text("utf-8") == "old"
    assert names_in(tmp_path) == ["out"]


@posix_files
def test_links_and_permissions_are_kept(tmp_path: Path, many_events: list[Event]) -> None:
    real = tmp_path / "real"
    link = tmp_path / "link"
    real.write_text("old")
    real.chmod(0o640)
    link.symlink_to(real)
    write(link, many_events, Format.EVENTS)
    assert link.is_symlink()
    assert real.read_text("utf-8").startswith('{"type":"meta"')
    assert real.stat().st_mode & 0o777 == 0o640


def contents_of(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.fixture
def recording(tmp_path: Path) -> Path:
    path = tmp_path / "a.helios"
    write_journal(path, [frame(0, "{broken")])
    return path


@pytest.mark.parametrize("ending", [*DATABASE_SUFFIXES, LOCK_SUFFIX])
def test_export_does_not_overwrite_a_recording(recording: Path, tmp_path: Path, ending: str) -> None:
    other = tmp_path / "other.csv"
    other.write_bytes(recording.read_bytes())
    before = contents_of(tmp_path)

    for target in (recording, other):
        with pytest.raises(ExportError, match=f"belongs to {target.name}" if ending else "it is a recording"):
            write(Path(f"{target}{ending}"), EventSource(recording), Format.EVENTS)

    assert contents_of(tmp_path) == before


@pytest.mark.parametrize("size", [50, 5000])
def test_export_does_not_overwrite_a_truncated_recording(recording: Path, tmp_path: Path, size: int) -> None:
    damaged = tmp_path / "damaged"
    damaged.write_bytes(recording.read_bytes()[:size])

    with pytest.raises(ExportError, match="it is a recording"):
        write(damaged, EventSource(recording), Format.CSV)


@pytest.mark.parametrize("name", ["a.csv", "my-journal", "b.helios", "x" * 250])
@pytest.mark.parametrize("content", ["", "x", "time,type\n", "time,type\n" * 1000], ids=len)
@posix_files
def test_export_replaces_other_files(recording: Path, tmp_path: Path, name: str, content: str) -> None:
    (tmp_path / name).write_text(content, "utf-8")

    write(tmp_path / name, EventSource(recording), Format.EVENTS)

    assert (tmp_path / name).read_text("utf-8").startswith("{")


def test_export_does_not_overwrite_an_open_recording(recording: Path, tmp_path: Path) -> None:
    live = tmp_path / "live.helios"
    lock = WriterLock(tmp_path / "live.helios")
    live.write_text("recorded by another")
    assert lock.acquire()
    with pytest.raises(ExportError, match="is being written by another process"):
        write(live, EventSource(recording), Format.EVENTS)
    assert live.read_text("utf-8") == "recorded by another"
    lock.release()
    write(live, EventSource(recording), Format.EVENTS)


@pytest.mark.parametrize("make_link", [Path.symlink_to, Path.hardlink_to])
@posix_files
def test_export_does_not_overwrite_its_source_through_a_link(
    recording: Path, tmp_path: Path, make_link: Callable[[Path, Path], None]
) -> None:
    make_link(tmp_path / "link", recording)
    before = contents_of(tmp_path)
    with pytest.raises(ExportError, match="it is a recording"):
        write(tmp_path / "link", EventSource(recording), Format.LOG)
    assert contents_of(tmp_path) == before


def test_damage_during_export_names_the_recording(recording: Path, tmp_path: Path) -> None:
    with closing(sqlite3.connect(recording)) as connection, connection:
        connection.execute("UPDATE event SET at_ns = 'text'")

    with pytest.raises(ExportError, match=r"a\.helios is damaged"):
        write(tmp_path / "events.jsonl", EventSource(recording), Format.EVENTS)
    assert not (tmp_path / "events.jsonl").exists()


@pytest.mark.parametrize("reference", ["#12", "GH-7", "gh-7", "etcd-io/etcd#12"])
def test_issue_references_are_not_linked(reference: str) -> None:
    row = Row(key="", at_ns=0, kind=RowKind.ERRORS, type="error", subject=f"see {reference} (high-7)")

    assert f"| see `{reference}` (high-7) |" in markdown_line(row, None)
