"""Tests that the timeline is complete, counts correctly, and is identical in memory and in a journal."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import combinations
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.timeline.row import ALL_KINDS, Query, Row, RowKind
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from helios_protocol.timestamps import NS
from tests.core.timeline.streams import STREAMS, message, play_stream
from tests.support.examples import examples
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
