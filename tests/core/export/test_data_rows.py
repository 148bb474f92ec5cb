"""Tests for the one `leader_change` that each election has in CSV and JSON."""

import csv
import json
from pathlib import Path

import pytest

from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, count_rows, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import Query, RowKind
from tests.support.reducer_driver import THREE, ReducerDriver
from tests.support.reports import record


def announce(driver: ReducerDriver, node: str, term: int) -> None:
    driver.frame(node, "state_change", {"node_id": node, "old_state": "Candidate", "new_state": "Leader", "term": term})


def lead(driver: ReducerDriver, node: str, term: int) -> None:
    for _status in range(4):
        driver.wait(5)
        driver.beat(node, term)


@pytest.fixture(scope="module")
def source(tmp_path_factory: pytest.TempPathFactory) -> EventSource:
    """Wins that are announced first, never, late and twice, and one that the statuses contradict."""
    driver = ReducerDriver(*THREE)
    driver.wait(20)
    lead(driver, "node1", 1)
    announce(driver, "node2", 2)
    lead(driver, "node2", 2)
    lead(driver, "node3", 3)
    lead(driver, "node1", 4)
    announce(driver, "node1", 4)
    announce(driver, "node2", 5)
    announce(driver, "node2", 5)
    lead(driver, "node2", 5)
    lead(driver, "node1", 7)
    announce(driver, "node3", 6)
    lead(driver, "node1", 7)
    return EventSource(record(tmp_path_factory.mktemp("elections") / "a.helios", driver.observations))


def exported(source: EventSource, folder: Path, file_format: Format, query: Query) -> list[str]:
    request = ExportRequest(file_format, 0, query)
    result = write_export(folder / "out", source, request, progress=lambda _share: None)
    assert result.count == count_rows(source, request)
    return (folder / "out").read_text("utf-8-sig").splitlines()


@pytest.mark.parametrize(
    ("query", "terms"),
    [
        (Query(), [2, 3, 4, 5, 7, 6]),
        (Query(frozenset({RowKind.ELECTIONS})), [2, 3, 4, 5, 7, 6]),
        (Query(filter=EventFilter(nodes=frozenset({"node2"}))), [2, 5]),
        (Query(filter=EventFilter(hidden_types=frozenset({"leader_change"}))), []),
        (Query(frozenset({RowKind.FAULTS})), []),
    ],
)
def test_csv_has_one_leader_change_per_election(
    source: EventSource, tmp_path: Path, query: Query, terms: list[int]
) -> None:
    rows = csv.DictReader(exported(source, tmp_path, Format.CSV, query))

    assert [json.loads(row["data"])["term"] for row in rows if row["type"] == "leader_change"] == terms


def test_json_keeps_the_announcements_and_counts_both(source: EventSource, tmp_path: Path) -> None:
    meta, *records = map(json.loads, exported(source, tmp_path, Format.EVENTS, Query()))

    assert (meta["by_type"]["leader_change"], meta["by_type"]["state_change"]) == (6, 5)
    assert records == sorted(records, key=lambda record: record["received_at"])
