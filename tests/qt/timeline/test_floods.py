"""Tests for paging through event floods.

A row group must report its exact count and start time even if only part of it is on the page.
"""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC
from pathlib import Path
from unittest.mock import patch

import pytest

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline import index
from helios_desktop.core.timeline.grouping import group_repeats, unbundled
from helios_desktop.core.timeline.row import Query, RowKind, event_row
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from helios_desktop.qt.timeline import loader
from helios_desktop.qt.timeline.loader import Page, Pager
from helios_protocol.timestamps import NS
from tests.support.long_history import record_days

pytestmark = pytest.mark.slow

MIDNIGHT_S = 20_000 * 86_400


@pytest.fixture(scope="module")
def journal(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a journal with errors from 23:50 to 00:20, except between 00:09 and 00:15."""
    path = tmp_path_factory.mktemp("flood") / "journal"
    with ThreadPoolExecutor() as pool:  # the main thread may already have the Qt event loop
        recording = record_days(
            path, MIDNIGHT_S + 1_200, 1_800, lambda s: "calm" if s < 10 or 1_140 < s < 1_500 else "errors"
        )
        pool.submit(asyncio.run, recording).result()
    return path


@pytest.fixture
def timeline(journal: Path) -> Iterator[Timeline]:
    with JournalReader(journal) as reader:
        yield read_timeline(reader)


@pytest.mark.parametrize("step", [1, 2, 5, 100])
@pytest.mark.parametrize(
    "event_filter", [EventFilter(), EventFilter(text="failed"), EventFilter(since_ns=(MIDNIGHT_S + 100) * NS)]
)
def test_pages_contain_complete_groups(
    timeline: Timeline, step: int, event_filter: EventFilter, monkeypatch: pytest.MonkeyPatch
) -> None:
    query = Query(filter=event_filter)
    expected = [(row, list(rows)) for row, rows in group_repeats(timeline.newest(query, 10_000), UTC)]
    monkeypatch.setattr(loader, "STEP", step)
    monkeypatch.setattr(loader, "_MAX_ROWS", step)
    pager = Pager(timeline, query, UTC, Page())

    pages = [*(pager.around((MIDNIGHT_S + second) * NS) for second in (-400, 0, 310, 700)), pager.newest()]
    while pages[-1].has_older:
        pages.append(Pager(timeline, query, UTC, pages[-1]).older())

    assert all((row, unbundled(rows)) in expected for page in pages for row, rows in page.groups)
    assert all(set(page.rows) <= {row for group in page.groups for row in group.rows} for page in pages)
    assert not pages[-1].has_newer
    assert [group.row for group in pages[-1].groups] == [row for row, _rows in expected]


def test_flood_is_counted_without_full_read(timeline: Timeline) -> None:
    with patch.object(index, "event_row", wraps=event_row) as event_row_spy:
        page = Pager(timeline, Query(frozenset({RowKind.ERRORS})), UTC, Page()).newest()

    assert [(row.at_ns // NS - MIDNIGHT_S, row.subject) for row, _rows in page.groups] == [
        (1_199, "node1 reported an error 300 times:"),
        (540, "node1 reported an error 541 times:"),
        (-1, "node1 reported an error 590 times:"),
    ]
    assert event_row_spy.call_count == 10


@pytest.mark.parametrize("step", [4, 100])
def test_growing_flood(timeline: Timeline, step: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """A held page counts the new rows, and a following page includes them."""
    monkeypatch.setattr(loader, "STEP", step)
    query = Query(frozenset({RowKind.ERRORS}))
    earlier_query = Query(query.kinds, EventFilter(until_ns=timeline.newest(query, 3)[-1].at_ns))
    page = Pager(timeline, earlier_query, UTC, Page()).newest()

    pager = Pager(timeline, query, UTC, page)

    assert pager.frozen().rows == page.rows
    assert pager.frozen().unseen == 3
    assert "297 times" in page.groups[0].row.subject
    assert [group.row for group in pager.with_new_rows().groups] == [group.row for group in pager.newest().groups]


def test_periodic_burst_leaves_no_gap(timeline: Timeline) -> None:
    """The page stays contiguous if the time range advances during a burst."""
    kinds = frozenset({RowKind.PERIODIC})
    step = loader.STEP
    rows = timeline.newest(Query(kinds), 4 * step)
    later_query = Query(kinds, EventFilter(since_ns=rows[3 * step - 1].at_ns))

    page = Pager(timeline, later_query, UTC, Page(rows[2 * step :])).with_new_rows()

    assert len(page.rows) >= step
    assert page.rows == rows[: len(page.rows)]
