"""One row says what changed during an absence, and the window folds the rows that repeat it."""

from datetime import UTC
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.export.summary import build_summary
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.absence_rows import with_resumptions
from helios_desktop.core.timeline.grouping import group_for_window
from helios_desktop.core.timeline.range_summary import summarize_recording
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import NS
from tests.support.nights import CHANGES, NIGHT_S, Night, evening, eventful_night
from tests.support.reducer_driver import ReducerDriver
from tests.support.timelines import build_live_timeline, recorded_timeline, rows_of


def listed(night: Night) -> list[Row]:
    return rows_of(build_live_timeline(night.observations, every=20))


def folded(rows: list[Row], *, is_filtered: bool = False) -> list[Row]:
    groups = group_for_window(rows, UTC, has_older=False, is_filtered=is_filtered)
    assert sorted(row.key for group in groups for row in group.rows) == sorted(row.key for row in rows)
    return [row for group in groups if group.row.absence for row in group.rows[1:]]


def test_line_replaces_the_plain_row_and_has_the_length_of_the_gap() -> None:
    rows = listed(eventful_night())

    (gap,) = (row for row in rows if row.gap_reason)
    (line,) = (row for row in rows if row.absence)
    assert line.plain_text == CHANGES
    assert line.absence is not None
    assert (gap.at_ns, gap.end_ns, line.at_ns) == (*line.absence.period, gap.end_ns)
    assert gap.duration_ns == NIGHT_S * NS
    assert "Monitoring resumed." not in [row.text for row in rows]


@pytest.mark.parametrize(("silent_s", "length"), [(5, "20 h"), (300, "20 h 5 min")])
def test_late_network_lengthens_the_line_and_the_gap_alike(silent_s: int, length: str) -> None:
    night = evening()
    night.watch(silent_s, is_silent=True)
    night.watch(20)

    rows = listed(night)
    assert [plain_numbers(row.duration) for row in rows if row.gap_reason] == [length]
    assert rows[-1].plain_text.startswith(f"{length} not monitored:")


def test_calm_night_names_what_was_compared() -> None:
    night = evening()
    night.watch(20)

    assert listed(night)[-1].plain_text == "20 h not monitored: same term and members, no restart of node1."


def test_changes_fold_unless_the_list_is_filtered() -> None:
    rows = listed(eventful_night())

    assert {row.type for row in folded(rows)} == {"monitor_suspended", "fault", "leader_change", "peer_change"}
    assert not folded(rows, is_filtered=True)


def test_changes_fold_under_their_own_line_after_a_brief_wake() -> None:
    night = evening()
    night.term = 9
    night.peers = ("node2",)
    night.watch(1)
    night.sleep()
    night.term = 12
    night.peers = ("node2", "node3")
    night.watch(20)

    groups = group_for_window(listed(night), UTC, has_older=False, is_filtered=False)

    assert [{row.plain_text for row in group.rows} for group in groups if group.row.absence] == [
        {
            "20 h not monitored: term 9 → 12, node3 joined.",
            "node1 became leader, term 12 (while not monitored)",
            "node3 was added to the cluster (while not monitored)",
            "No data. Helios Desktop was suspended.",
        },
        {
            "20 h not monitored: term 5 → 9, node3 left.",
            "node1 became leader, term 9 (while not monitored)",
            "node3 was removed from the cluster (while not monitored)",
            "No data. Helios Desktop was suspended.",
        },
    ]


def test_leader_that_the_line_does_not_name_stays() -> None:
    driver = ReducerDriver("node1")
    driver.status("node1", "Candidate", 5, leader=None)
    driver.wait(2)
    driver.now_ns += NIGHT_S * NS
    driver.tick()
    driver.live("node1")
    driver.status("node1", "Leader", 9, leader="node1")
    driver.wait(3)

    rows = rows_of(build_live_timeline(driver.observations, every=20))

    assert [row.plain_text for row in rows if row.absence] == ["20 h not monitored: term 5 → 9."]
    assert [row.is_unmonitored for row in rows if row.is_election] == [True]
    assert [row.subject for row in folded(rows)] == ["No data."]


def test_changes_after_the_return_do_not_fold() -> None:
    night = eventful_night()
    told_rows = folded(listed(night))
    night.term += 1
    night.peers = ("node2", "node3")
    night.watch(10)

    rows = listed(night)
    assert any(row.term == 15 for row in rows)
    assert [row.key for row in folded(rows)] == [row.key for row in told_rows]


@pytest.mark.parametrize(
    ("row_type", "fields"),
    [
        ("fault", {"is_lasting": True}),
        ("leader_change", {"term": 15}),
        ("leader_change", {"term": 2}),
        ("leader_change", {"nodes": ("node2",)}),
        ("leader_change", {"is_unmonitored": False}),
        ("peer_change", {"nodes": ("node2",)}),
        ("peer_change", {"at_ns": 2_000_000_000 * NS}),
    ],
)
def test_row_that_the_line_does_not_tell_stays(row_type: str, fields: dict[str, object]) -> None:
    rows = listed(eventful_night())
    (line,) = (row for row in rows if row.absence)
    (row,) = (row for row in folded(rows) if row.type == row_type)

    assert not folded([line, replace(row, **fields)])


@pytest.mark.parametrize("fields", [{"cause": "data_lost"}, {"is_unmonitored": False}, {"node": "node2"}])
def test_only_the_restart_among_faults_folds(fields: dict[str, object]) -> None:
    rows = listed(eventful_night())
    (line,) = (row for row in rows if row.absence)
    (row,) = (row for row in folded(rows) if row.fault)
    assert row.fault is not None

    assert not folded([line, replace(row, fault=replace(row.fault, **fields))])


@pytest.mark.parametrize(("node", "is_folded"), [("node1", True), ("node2", False)])
def test_restart_without_a_fault_folds_if_the_line_names_it(node: str, is_folded: bool) -> None:
    (line,) = (row for row in listed(eventful_night()) if row.absence)
    restart = Row(
        key="restart",
        at_ns=line.at_ns,
        kind=RowKind.FAULTS,
        subject="restarted",
        type="node_restarted",
        nodes=(node,),
        is_unmonitored=True,
    )

    assert (restart in folded([line, restart])) is is_folded


def test_gap_takes_the_period_of_its_line() -> None:
    rows = listed(eventful_night())
    (gap,) = (row for row in rows if row.gap_reason)
    (line,) = (row for row in rows if row.absence)

    aligned, _line = with_resumptions([replace(gap, at_ns=gap.at_ns - 4 * NS)], [line])

    assert aligned == gap


def test_summary_of_a_recording_has_the_line(tmp_path: Path) -> None:
    with recorded_timeline(eventful_night().observations, tmp_path / "night.helios") as timeline:
        summary = summarize_recording(timeline)

    assert summary is not None
    (item,) = build_summary(summary, [], UTC).lists["Meanwhile"]
    assert plain_numbers(item).endswith(CHANGES)


@pytest.mark.parametrize(("length_s", "is_compared", "lines"), [(60, True, 1), (900, True, 2), (60, False, 2)])
def test_short_absences_without_a_change_share_a_line(length_s: int, is_compared: bool, lines: int) -> None:
    night = evening()
    night.watch(20)
    row = listed(night)[-1]
    since_ns = row.absence.until_ns - length_s * NS
    absence = replace(row.absence, since_ns=since_ns, sleep_ns=(since_ns, row.absence.until_ns))
    if not is_compared:
        absence = replace(absence, before=replace(absence.before, term=None))
    rows = [
        replace(row, key=str(number), event=number, at_ns=row.at_ns + number * NS, absence=absence, rest=str(number))
        for number in (1, 2)
    ]

    groups = group_for_window(rows, UTC, has_older=False, is_filtered=False)

    assert len(groups) == lines
    assert groups[0].row.at_ns == rows[1].at_ns
    assert [row for group in groups for row in group.rows] == rows[::-1]


@pytest.mark.parametrize(
    ("nights", "listed_count", "rest"),
    [
        ("CU", 2, []),
        ("UUU", 0, ["No change was found after 3 breaks in monitoring."]),
        ("UCUCU", 2, ["No change was found after 3 other breaks in monitoring."]),
        ("UUCCCCCCC", 5, ["and 2 more", "No change was found after 2 other breaks in monitoring."]),
    ],
)
def test_summary_counts_the_nights_without_a_change(nights, listed_count, rest, tmp_path):
    night = Night()
    night.connect()
    night.watch(30)
    for kind in nights:
        night.sleep()
        if kind == "C":  # a change
            night.term += 1
        night.watch(20)
    with recorded_timeline(night.observations, tmp_path / "week.helios") as timeline:
        summary = summarize_recording(timeline)

    items = list(map(plain_numbers, build_summary(summary, [], UTC).lists["Meanwhile"]))

    assert sum("20 h not monitored" in item for item in items) == listed_count
    assert items[listed_count:] == rest
