"""Tests that the timeline is complete, counts correctly, and is identical in memory and in a journal."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC
from itertools import combinations
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation, tick
from helios_desktop.core.model.outage import Certainty
from helios_desktop.core.timeline.filter_syntax import parse_filter
from helios_desktop.core.timeline.range_summary import summarize_range
from helios_desktop.core.timeline.row import ALL_KINDS, Position, Query, Row, RowKind
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from helios_protocol.timestamps import NS
from tests.core.timeline.periods import outage, period
from tests.core.timeline.streams import STREAMS, message, play_stream
from tests.support.examples import examples
from tests.support.incidents import incident_of
from tests.support.journals import START_NS, events_from, make_live_update
from tests.support.reducer_driver import STOPPED, three_node_driver
from tests.support.reports import real_recording
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.timelines import build_live_timeline, journal_of, rows_of


@contextmanager
def timelines(observations: Sequence[Observation]) -> Iterator[tuple[Timeline, ...]]:
    with TemporaryDirectory() as folder, journal_of(observations, Path(folder, "a.journal")) as reader:
        # A log of five events has lost most of them by the next update.
        yield (
            build_live_timeline(observations),
            read_timeline(reader),
            build_live_timeline(observations, reader, every=17, capacity=5),
        )


def paged(timeline: Timeline, query: Query) -> list[Row]:
    rows = timeline.newest(query, 3)
    while rows and (page := timeline.newest(query, 3, rows[-1].position)):
        rows += page
    return rows[::-1]


@pytest.mark.slow
@examples(25)
@given(STREAMS)
def test_each_message_is_one_row_in_order_and_is_found(stream: list[tuple[str, float]]) -> None:
    observations, markers = play_stream(stream)
    with timelines(observations) as all_three:
        for timeline in all_three:
            sent_events = [event for _row, event in timeline.with_events(Query()) if event and not event.is_derived]
            assert [
                json.loads(event.observation.text)["mark"] for event in sent_events if "mark" in event.observation.text
            ] == markers
            for word in markers:
                matches = timeline.with_events(Query(filter=EventFilter(text=word)))
                assert sum(event is not None and not event.is_derived for _row, event in matches) == 1


@pytest.mark.parametrize(
    ("name", "status"),
    [("Follower", {"state": "Follower", "term": 100}), ("added", {"peers": ["node2", "node3", "node4"]})],
)
def test_push_after_inferred_change_is_searchable(name: str, status: dict[str, Any]) -> None:
    driver = SpecDriver()
    driver.data |= status
    driver.run(5)
    driver.frame(GATEWAY, *message(name, 0), mark="mark0x")
    push = driver.observations[-1]
    with timelines(driver.observations) as (from_memory, from_file, _both):
        for timeline in (from_memory, from_file):
            matches = timeline.with_events(Query(filter=EventFilter(text="mark0x")))
            assert [event.observation for _row, event in matches if event] == [push]


@pytest.mark.slow
@examples(25)
@given(
    STREAMS, st.sampled_from(("", "node1", "became", "took 48003", "was added", "reported fail")), st.integers(0, 40)
)
def test_counts_and_pages_agree_with_the_rows(stream: list[tuple[str, float]], text: str, since_s: int) -> None:
    observations, _markers = play_stream(stream)
    event_filter = EventFilter(text=text, since_ns=observations[0].received_ns + since_s * NS)
    with timelines(observations) as all_three:
        row_lists = [rows_of(timeline, Query(ALL_KINDS, event_filter)) for timeline in all_three]
        for timeline, rows in zip(all_three, row_lists, strict=True):
            assert [row.position for row in rows] == sorted({row.position for row in rows})
            assert paged(timeline, Query(ALL_KINDS, event_filter)) == rows
            assert timeline.counts(event_filter) == Counter(row.kind for row in rows)
            for kind in RowKind:
                assert rows_of(timeline, Query(frozenset({kind}), event_filter)) == [
                    row for row in rows if row.kind is kind
                ]
        from_memory, *others = ([row.key for row in rows if row.event is not None] for rows in row_lists)
        assert others == [from_memory, from_memory]


@pytest.mark.slow
def test_range_query_returns_overlapping_rows(tmp_path: Path) -> None:
    with JournalReader(real_recording(tmp_path, "etcd-next-restarted-too-early")) as reader:
        timeline = read_timeline(reader)
        kinds = ALL_KINDS - {RowKind.PERIODIC}
        every = rows_of(timeline, Query(kinds))
        for since_ns, until_ns in combinations(sorted({row.at_ns for row in every})[::3], 2):
            query = Query(kinds, EventFilter(since_ns=since_ns, until_ns=until_ns))
            rows = [row for row in every if row.overlaps(query.filter)]
            assert rows_of(timeline, query) == paged(timeline, query) == rows
            assert timeline.newest(query, len(every), every[-1].position) == rows[::-1]
            assert timeline.counts(query.filter, kinds) == Counter(row.kind for row in rows)


def test_periodic_messages_are_paged_and_counted_in_any_storage() -> None:
    driver = three_node_driver()
    for _period in range(8):
        driver.wait(2)
        driver.beat(commit=driver.now_ns // NS)
    since_ns = driver.now_ns - 11 * NS
    counts = {
        EventFilter(): 27,
        parse_filter("node:node2"): 9,
        parse_filter("type:latency"): 0,
        EventFilter(since_ns=since_ns, until_ns=since_ns + 8 * NS): 12,
    }

    with timelines(driver.observations) as all_three:
        for timeline in all_three:
            for event_filter, count in counts.items():
                query = Query(frozenset({RowKind.PERIODIC}), event_filter)
                rows = rows_of(timeline, query)
                assert len(rows) == timeline.counts(event_filter)[RowKind.PERIODIC] == count
                assert timeline.newest(query, 99, Position(2 * since_ns, 0, "")) == rows[::-1]
                assert timeline.oldest(query, 99, Position(0, 0, "")) == rows


def timeline_of(*events: Event) -> Timeline:
    timeline = Timeline()
    incidents = (event.body for event in events if isinstance(event.body, Incident))
    state = ClusterState(open_incidents=tuple(incident for incident in incidents if not incident.is_closed))
    timeline.update(replace(make_live_update(events), state=state))
    return timeline


@pytest.mark.parametrize(
    ("names", "rest"),
    [
        ("full slow full", [0]),
        ("snapshot snapshot snapshot", [1, 0]),
        ("snapshot full snapshot snapshot", [2, 0]),
        ("full snapshot full full snapshot", [1]),
        ("snapshot stopped snapshot", [0]),
    ],
)
def test_rest_of_groups_completes_the_newest_row(names: str, rest: list[int]) -> None:
    def sent(place: int, name: str) -> dict[str, object]:
        if name == "snapshot":
            return {"type": name, "data": {"index": 1_000 + place}}
        return {"type": "error", "data": STOPPED if name == "stopped" else {"error": name}}

    events = events_from(*(sent(place, name) for place, name in enumerate(names.split())))
    timeline = timeline_of(*(event for event in events if not event.is_derived))
    query = Query(frozenset({RowKind.ERRORS, RowKind.SNAPSHOTS}))

    rows = timeline.rest_of_groups(query, timeline.newest(query, 1), UTC, is_backwards=True)

    assert [row.event for row in rows] == rest


def test_rest_of_groups_has_the_fault_of_a_stop_report() -> None:
    stop = incident_of("stopped", ["node1"], START_NS - 9 * NS, START_NS + 9 * NS)
    errors = events_from({"type": "error", "data": {"error": "full"}}, {"type": "error", "data": STOPPED})
    timeline = timeline_of(
        Event("incident", stop.since_ns, "", "", "", stop, tick(stop.since_ns)),
        *(event for event in errors if event.type == "error"),
    )
    stopped, full = timeline.newest(Query(frozenset({RowKind.ERRORS})), 2)

    assert [row.fault for row in timeline.rest_of_groups(Query(), [stopped, full], UTC, is_backwards=True)] == [
        stop.main
    ]
    assert timeline.rest_of_groups(Query(), [full], UTC, is_backwards=True) == []


@pytest.mark.parametrize("event", [None, 1])
def test_row_about_two_nodes_is_found_by_either(event: int | None) -> None:
    row = period("outage", 1, 2, nodes=("a", "b"), event=event)
    filters = [parse_filter(f"node:{node}") for node in "abc"]

    assert [row.matches(by_node, TextMatcher(by_node), None) for by_node in filters] == [True, True, False]


def test_selection_with_an_ongoing_row_has_no_end() -> None:
    ended, ongoing = period("ended", 1, 2), period("ongoing", 5, None)

    assert Query().restricted_to([ended]).filter == EventFilter(since_ns=NS, until_ns=2 * NS + 1)
    assert Query().restricted_to([ended, ongoing]).filter == EventFilter(since_ns=NS)


@pytest.mark.parametrize(
    ("until_s", "slow_periods_s", "is_mentioned"),
    [(20, [(1, 2), (12, 15)], True), (20, [(1, 2), (30, 35)], False), (None, [(30, 35)], True)],
)
def test_fault_mentions_only_slow_writes_during_it(
    until_s: int | None, slow_periods_s: list[tuple[int, int]], is_mentioned: bool
) -> None:
    slow_periods = tuple((since_s * NS, end_s * NS) for since_s, end_s in slow_periods_s)
    stop = incident_of("stopped", ["a", "b"], 10 * NS, until_s and until_s * NS, slow_s=5, slow_periods=slow_periods)

    rows = timeline_of(Event("incident", stop.since_ns, "", "", "", stop, tick(stop.since_ns))).incident_rows()

    assert ["slow" in row.rest for row in rows] == [is_mentioned] * 2


@pytest.mark.parametrize(("severity", "kind"), [(Severity.NOTICE, RowKind.OTHER), (Severity.CRITICAL, RowKind.FAULTS)])
def test_only_serious_faults_are_listed_as_faults(severity: Severity, kind: RowKind) -> None:
    slow = incident_of("slow_replication", ["a"], NS, 9 * NS, severity=severity)

    (row,) = timeline_of(Event("incident", NS, "", "", "", slow, tick(NS))).incident_rows()

    assert row.kind is kind


def test_incident_without_an_end_is_not_in_an_earlier_range() -> None:
    stop = incident_of("stopped", ["a"], 10 * NS)
    timeline = timeline_of(Event("incident", stop.since_ns, "", "", "", stop, tick(stop.since_ns)))

    assert summarize_range(timeline, [], (NS, 9 * NS)).incidents == []
    assert [ranked.incident for ranked in summarize_range(timeline, [], (NS, 20 * NS)).incidents] == [stop]


def test_local_outage_says_whose_writes_are_unknown() -> None:
    local = outage(10, 20, certainty=Certainty.LOCAL, observed=("a",)).outage
    cut = incident_of("unreachable", ["b"], 10 * NS, 20 * NS, outages=(local,))

    rows = timeline_of(Event("incident", cut.since_ns, "", "", "", cut, tick(cut.since_ns))).incident_rows()

    (text,) = (row.text for row in rows if row.outage)
    assert text.endswith("Write status unknown on the others (no reports).")


def test_new_leader_in_a_minor_row_is_not_an_election() -> None:
    assert not period("leader_change", 1, 1, RowKind.STEPS, is_new_leader=True).is_election


def test_refresh_does_not_filter_unchanged_rows_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    driver = SpecDriver()
    driver.data |= {"state": "Follower", "leader": "node2", "term": 6}
    driver.run(5)
    overlaps = Mock(return_value=True)
    monkeypatch.setattr(Row, "overlaps", overlaps)
    event_filter = EventFilter(since_ns=0)
    with journal_of(driver.observations, tmp_path / "a.journal") as reader:
        timeline = read_timeline(reader)
        counts = timeline.counts(event_filter)
        overlaps.assert_called()
        overlaps.reset_mock()

        timeline.update()

        assert timeline.counts(event_filter) == counts
        overlaps.assert_not_called()
