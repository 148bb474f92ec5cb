"""Tests that each election has one row, even if its winner is unknown."""

from collections.abc import Iterable
from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.core.timeline.grouping import group_repeats
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.core.timeline.timeline import Timeline
from tests.support.reducer_driver import ReducerDriver
from tests.support.timelines import build_live_timeline, recorded_timeline, rows_of


def report(driver: ReducerDriver, role: str, terms: Iterable[int]) -> None:
    for term in terms:
        driver.real_status("node2", role, term)
        driver.wait(5)


def follower(*terms: int) -> ReducerDriver:
    driver = ReducerDriver("node2")
    report(driver, "Follower", terms)
    return driver


def lines(timeline: Timeline) -> list[str]:
    groups = group_repeats(rows_of(timeline, Query(frozenset({RowKind.ELECTIONS}))), UTC)
    return [group.row.text.replace("\xa0", " ") for group in reversed(groups)]


def test_follower_that_names_no_leader_has_a_row_per_election(tmp_path: Path) -> None:
    driver = follower(1, 4, 9, *[17] * 8, 18)
    expected = [
        "The term rose from 1 to 17 over 10 s. No leader is known for term 17.",
        "The term rose from 17 to 18. No leader is known for term 18.",
    ]
    assert lines(build_live_timeline(driver.observations)) == expected
    with recorded_timeline(driver.observations, tmp_path / "a") as timeline:
        assert lines(timeline) == expected


@pytest.mark.slow
def test_candidate_that_keeps_raising_its_term_has_one_row() -> None:
    driver = follower(1)
    report(driver, "Candidate", range(2, 13))
    assert lines(build_live_timeline(driver.observations)) == [
        "The term rose from 1 to 12 over 50 s. No leader is known for term 12."
    ]


def test_winner_replaces_the_row_of_its_own_election_only() -> None:
    driver = follower(1, 2)
    report(driver, "Leader", [3])
    report(driver, "Follower", [4])
    rows = rows_of(build_live_timeline(driver.observations), Query(frozenset({RowKind.ELECTIONS})))
    assert [row.text for row in rows] == [
        "node2 became leader, term 3",
        "The term rose from 3 to 4. No leader is known for term 4.",
    ]


def test_reported_candidacy_stays_the_line_of_its_election() -> None:
    driver = follower(1)
    driver.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    report(driver, "Candidate", [2, 3])
    assert lines(build_live_timeline(driver.observations)) == ["node2 became candidate, term 2"]
