"""Golden file tests for exports and the report. After an intended change, copy the new file and review the diff."""

import json
import os
import re
import shutil
from datetime import timedelta, timezone
from pathlib import Path

import pytest

from helios_desktop.core.diagnosis.rules.catalog import rules_for
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.journal.appender import add_note
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import HELIOS_SOURCE, Cause, Phase
from helios_desktop.core.system.version import program_version
from helios_desktop.core.timeline.filter_syntax import parse_filter
from helios_desktop.core.timeline.row import ALL_KINDS, Query, RowKind
from helios_protocol.timestamps import NS
from tests.support.files import FIXTURES
from tests.support.reducer_driver import THREE, ReducerDriver, three_node_driver
from tests.support.reports import real_recording, record, report

EXPECTED = FIXTURES / "exports"
ZONE = timezone(timedelta(hours=1))
START_NS = ReducerDriver().now_ns
RANGE = EventFilter(since_ns=START_NS + 8 * NS, until_ns=START_NS + 118 * NS)
BLOCKS = {"h1", "h2", "h3", "p", "li", "tr", "dt", "dd"}
CHART_PARTS = {"name", "lane", "graph", "ticks"}
WORDS_OF_ETCD = re.compile(r"etcd|\bWAL\b|fsync|backend|defrag|quota|kube|revision", re.IGNORECASE)


def run(driver: ReducerDriver, seconds: int, leader: str = "node1", term: int = 1, but: tuple[str, ...] = ()) -> None:
    for _period in range(seconds // 5):
        driver.beat(leader, term, 1_000 + (driver.now_ns - START_NS) // NS, but=but)
        driver.wait(5)


@pytest.fixture(scope="module")
def night(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A recording with repeats, a lost connection to two nodes, an election, a note, and rows outside `RANGE`."""
    driver = three_node_driver()
    driver.frame("node1", "error", {"error": "before the range"})
    run(driver, 10)
    for number, node in enumerate(THREE):
        driver.frame("node1", "error", {"error": "disk | full"})
        driver.frame(node, "snapshot", {"index": 1_000 + number})
        run(driver, 5)
    for node in THREE[1:]:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED, 1)
    driver.wait(2)
    driver.live(*THREE[1:])
    run(driver, 20)
    driver.phase("node1", Phase.BACKOFF, Cause.REFUSED, 1)
    driver.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    driver.wait(1)
    driver.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    run(driver, 20, "node2", 2, but=("node1",))
    driver.live("node1")
    run(driver, 55, "node2", 2)
    driver.frame("node1", "error", {"error": "after the range"})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tests.support.reports.CHECKPOINT_EVERY", 20)  # shortens the replay of each export
        path = record(tmp_path_factory.mktemp("night") / "night.helios", driver.observations)
    add_note(path, new_note("Switch replaced", START_NS + 200 * NS, START_NS + 80 * NS))
    return path


def assert_is_expected(path: Path) -> None:
    text = path.read_bytes().decode().replace(program_version(), "VERSION")
    path.write_bytes(re.sub(r"(?s)(?<=<style>).*?(?=</style>)|(?<=VERSION on )[^<\n]*", "…", text).encode())
    if os.environ.get("HELIOS_NEW_SCENES"):
        shutil.copy(path, EXPECTED)
    assert path.read_text("utf-8") == (EXPECTED / path.name).read_text("utf-8"), f"the new file is {path}"


@pytest.mark.parametrize("file_format", Format)
def test_export(night: Path, file_format: Format) -> None:
    path = night.with_name(f"{file_format.name.lower()}{file_format.suffix}")
    request = ExportRequest(file_format, START_NS + 300 * NS, Query(filter=RANGE), ZONE)
    write_export(path, EventSource(night), request, progress=lambda _done: None)
    assert_is_expected(path)


def test_report(night: Path) -> None:
    report(night, zone=ZONE, since_ns=RANGE.since_ns, until_ns=RANGE.until_ns)
    assert_is_expected(night.with_suffix(".html"))


def test_filtered_export_says_what_it_has(night: Path) -> None:
    path = night.with_name("filtered.md")
    query = Query(frozenset({RowKind.ERRORS, RowKind.ELECTIONS}), parse_filter("node:node1,node2 -before"))
    request = ExportRequest(Format.MARKDOWN, START_NS + 300 * NS, query, ZONE)
    write_export(path, EventSource(night), request, progress=lambda _done: None)
    assert_is_expected(path)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "seconds"),
    [
        ("go-leader-and-two-of-five-killed", None),
        ("go-delay-follower", None),
        ("etcd-next-restarted-too-early", None),
        ("etcd-third-restart", 14),
    ],
)
def test_real_cluster_report_wording(tmp_path: Path, name: str, seconds: int | None) -> None:
    recording = real_recording(tmp_path, name)
    with JournalReader(recording) as reader:
        until_ns = seconds and reader.runs()[0].started_ns + seconds * NS
    page = report(recording, until_ns=until_ns)
    blocks = (part.text for part in page.one("body").all() if part.tag in BLOCKS or part.classes() & CHART_PARTS)
    path = recording.with_suffix(".txt")
    path.write_text("".join(f"{text[:400].strip()}\n" for text in blocks if text), "utf-8")
    assert_is_expected(path)


def test_helios_output_has_no_etcd_terms(tmp_path: Path) -> None:
    driver = three_node_driver()
    run(driver, 15)
    assert WORDS_OF_ETCD.findall(report(record(tmp_path / "calm.helios", driver.observations)).one("body").text) == []
    steps = (step for rule in rules_for(HELIOS_SOURCE) for step in (*rule.advice, *(rule.review or ())))
    assert [step for step in steps if WORDS_OF_ETCD.search(step.what + step.why)] == []


@pytest.mark.slow
def test_selection_of_any_row_type(night: Path) -> None:
    query = Query(ALL_KINDS)
    with EventSource(night).open(query) as reader:
        rows_by_type = {row.type: row for row, _event in reader.rows()}
        assert rows_by_type.keys() >= {"start", "status", "fault", "pause", "note", "error"}

        for row in rows_by_type.values():
            selection = query.restricted_to([row])
            assert [selected_row for selected_row, _event in reader.timeline.with_events(selection)] == [row]
            assert reader.count(selection) == 1


@pytest.mark.slow
def test_metadata_describes_selection(night: Path) -> None:
    source = EventSource(night)
    with source.open(Query()) as reader:
        first, _second, third = (row for row, _event in reader.rows() if row.type == "snapshot")
    query = Query().restricted_to([first, third])

    def export(file_format: Format) -> str:
        path = night.with_name("selection")
        write_export(path, source, ExportRequest(file_format, START_NS, query), progress=lambda _done: None)
        return path.read_text("utf-8")

    meta, *rows = json.loads(export(Format.JSON))
    assert meta["filter"]["selected_rows"] == len(rows) == 2

    markdown = export(Format.MARKDOWN)
    assert "- Filter: selected rows\n" in markdown
    assert "Excluded by the filter: errors (3) and snapshots (1)." in markdown
