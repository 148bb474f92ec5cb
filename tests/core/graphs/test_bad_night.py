"""Tests that long series of elections stay cheap to store and visible in graphs."""

from pathlib import Path

import pytest

from helios_desktop.core.graphs.lanes import election_bursts, leader_lane
from helios_desktop.core.graphs.query import read_periods
from helios_desktop.core.graphs.samples import merged_spans
from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import NS
from tests.support.long_history import record_days


@pytest.mark.slow
async def test_repeats_are_counted_with_few_incident_versions(tmp_path: Path) -> None:
    await record_days(tmp_path / "night", 1_800_000_000, 1_010, lambda _second: "elections")
    with JournalReader(tmp_path / "night") as reader:
        assert len(reader.select("SELECT id FROM event WHERE type LIKE 'incident%'")) < 20
        (incident,) = read_timeline(reader).incidents()
        leads = leader_lane(read_periods(reader, 0, LAST), 0)
    assert incident.faults[0].detail == "50 elections"
    assert len(incident.outages) == 50
    assert [group.wins.total() for group in election_bursts(leads, 21 * NS)] == [50]
    assert election_bursts(leads, 19 * NS) == []


def test_spans_that_would_be_drawn_over_each_other_are_merged() -> None:
    assert merged_spans([(20, 30), (0, 1), (2, 2), (21, 22), (9, 8)], 3) == [(0, 5), (20, 30)]
