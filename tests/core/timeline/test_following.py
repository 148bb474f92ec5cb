"""Tests for timeline updates on filter changes, file growth and event eviction."""

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from itertools import product
from pathlib import Path

import msgspec
import pytest

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.retention import delete_before
from helios_desktop.core.model.event import Event, MonitorSuspended
from helios_desktop.core.model.event_cache import MAX_BYTES
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import tick
from helios_desktop.core.timeline.filter_syntax import parse_filter
from helios_desktop.core.timeline.row import ALL_KINDS, Position, Query, Row, RowKind
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from tests.support.incidents import incident_of
from tests.support.journals import START_NS, events_from, frame, make_live_update, scenario, write_journal
from tests.support.reducer_driver import NS, START_S, STOPPED, three_node_driver
from tests.support.timelines import build_live_timeline, journal_of, rows_of

EVERYTHING = Query(ALL_KINDS)
FILTERS: dict[str, Callable[[Row], bool]] = {
    "": lambda _row: True,
    "node:node2": lambda row: row.nodes == ("node2",) or row.type == "start",
    "type:status": lambda row: row.type == "status",
    "needle": lambda row: row.type in {"error", "uptime"},
}


def errors(*texts: str) -> list[Event]:
    return events_from(*({"type": "error", "data": {"error": text}} for text in texts))


@pytest.mark.slow
def test_pages_and_counts_match_filter_in_any_storage(tmp_path: Path) -> None:
    driver = three_node_driver()
    for node in ("node1", "node2") * 3:
        driver.wait(4)
        driver.beat(commit=driver.now_ns // NS)
        driver.frame(node, "error", {"error": "full"}, mark="needle")
        driver.frame(node, "uptime", {"current_uptime": "1h"}, mark="needle")
    from_memory = build_live_timeline(driver.observations, every=9)
    every = rows_of(from_memory, EVERYTHING)
    with journal_of(driver.observations, tmp_path / "a") as reader:
        timelines = (
            from_memory,
            read_timeline(reader),
            build_live_timeline(driver.observations, reader, every=17, capacity=5),
        )
        for timeline, text, range_s in product(timelines, FILTERS, ((0, 99), (8, 20))):
            since_ns, until_ns = ((START_S + at_s) * NS for at_s in range_s)
            query = Query(ALL_KINDS, msgspec.structs.replace(parse_filter(text), since_ns=since_ns, until_ns=until_ns))
            rows = [row for row in every if FILTERS[text](row) and since_ns <= row.at_ns < until_ns]
            assert timeline.counts(query.filter) == Counter(row.kind for row in rows)
            for page, expected in (
                (timeline.oldest(query, 99, Position(0, 0, "")), rows),
                (timeline.newest(query, 99, Position(2 * until_ns, 0, "")), rows[::-1]),
                (timeline.oldest(query, 2, rows[1].position), rows[2:4]),
                (timeline.newest(query, 2, rows[2].position), rows[1::-1]),
            ):
                assert [row.key for row in page] == [row.key for row in expected]


def test_file_that_grows_is_followed(tmp_path: Path) -> None:
    write_journal(tmp_path / "a", scenario(3))
    with JournalReader(tmp_path / "a") as reader:
        timeline = read_timeline(reader)
        assert timeline.counts(EventFilter())[RowKind.PERIODIC] == 3
        write_journal(
            tmp_path / "a",
            [
                msgspec.structs.replace(observation, received_ns=observation.received_ns + 60 * NS)
                for observation in scenario(4)
            ],
        )
        timeline.update()
        assert timeline.counts(EventFilter())[RowKind.PERIODIC] == 7
        assert rows_of(timeline, EVERYTHING) == rows_of(read_timeline(reader), EVERYTHING)


def test_updates_replace_events_and_a_new_log_replaces_all() -> None:
    timeline = Timeline()
    query = Query(filter=EventFilter(text="disk"))
    for update, expected in (
        (make_live_update([]), []),
        (make_live_update(errors("disk a", "disk b", "disk c")), ["disk a", "disk b", "disk c"]),
        (replace(make_live_update(errors("disk d", "queue")), is_new_log=False), ["disk d", "disk c"]),
        (make_live_update(errors("disk e")), ["disk e"]),
    ):
        timeline.update(update)
        assert [row.rest for row in rows_of(timeline, query)] == expected


def test_events_that_do_not_fit_in_memory_are_not_counted() -> None:
    small, large = errors("small", "large")
    huge = frame(1, "x" * (MAX_BYTES // 2))
    sleep = Event("monitor_suspended", huge.received_ns, "", "", "", MonitorSuspended(START_NS, huge.received_ns), huge)
    timeline = Timeline()
    timeline.update(make_live_update([small, msgspec.structs.replace(large, observation=huge), sleep]))
    assert timeline.counts(EventFilter()) == {RowKind.ERRORS: 1, RowKind.OTHER: 1}
    assert [row.type for row in rows_of(timeline)] == ["start", "error"]


def test_faults_filtered_by_node_severity_and_overlap() -> None:
    stop = incident_of("stopped", ["a", "b"], 60 * NS, 180 * NS)
    timeline = Timeline()
    timeline.update(make_live_update([Event("incident", 180 * NS, "", "", "a", stop, tick(180 * NS))]))
    for text, expected in {
        "node:a": "a",
        "-node:a": "b",
        "severity:warning type:fault stopped": "ab",
        "severity:critical": "",
        "": "ab",
        "-type:fault": "",
        "since:1970-01-01T00:02": "ab",
        "since:1970-01-01T00:04": "",
        "until:1970-01-01T00:01": "",
    }.items():
        rows = rows_of(timeline, Query(frozenset({RowKind.FAULTS}), parse_filter(text)))
        assert "".join(row.nodes[0] for row in rows) == expected, text


def test_replaced_event_gets_a_new_row() -> None:
    timeline = Timeline()
    for text in ("old", "new"):
        timeline.update(replace(make_live_update(errors(text)), is_new_log=False))
        assert [row.rest for row in timeline.oldest(Query(frozenset({RowKind.ERRORS})), 9)] == [text]


def test_retention_removes_only_the_deleted_rows(tmp_path: Path) -> None:
    driver = three_node_driver()
    for term in (2, 3):
        driver.frame("node1", "error", {"error": f"before term {term}"})
        for _second in range(10):
            driver.wait(1)
            driver.beat(f"node{term}", term, driver.now_ns // NS)

    def texts(timeline: Timeline) -> list[str]:
        return [row.text for row in rows_of(timeline, Query(frozenset({RowKind.ERRORS, RowKind.ELECTIONS})))]

    with journal_of(driver.observations, tmp_path / "a") as reader:
        timeline = read_timeline(reader)
        before = texts(timeline)
        delete_before(reader.path, (START_S + 8) * NS)
        timeline.update()

        assert len(before) == 4
        assert texts(timeline) == before[2:]


def test_incident_outlives_the_deletion_of_its_events(tmp_path: Path) -> None:
    driver = three_node_driver()
    driver.frame("node3", "error", STOPPED)
    for _second in range(20):
        driver.wait(1)
        driver.beat(but=("node3",))

    with journal_of(driver.observations, tmp_path / "a") as reader:
        delete_before(reader.path, (START_S + 18) * NS)

        assert [incident.nodes for incident in read_timeline(reader).incidents()] == [("node3",)]
