"""Tests for grouping repeated and related timeline rows."""

from datetime import UTC
from itertools import accumulate, pairwise
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.fault_rows import end_label
from helios_desktop.core.timeline.filter_syntax import filter_text, parse_filter
from helios_desktop.core.timeline.grouping import REPEAT_NS, group_repeats, most_important, unbundled, with_election
from helios_desktop.core.timeline.row import Query, Row, RowKind
from helios_protocol.subscription import subscribe_frame
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.core.timeline.periods import outage, period
from tests.support.reducer_driver import STOPPED, THREE, ReducerDriver, three_node_driver
from tests.support.timelines import build_live_timeline, recorded_timeline, rows_of

LANDMARKS = {RowKind.FAULTS, RowKind.OUTAGES, RowKind.ELECTIONS, RowKind.MEMBERSHIP}
KINDS = st.sampled_from(RowKind) | st.sampled_from([RowKind.ERRORS, RowKind.SNAPSHOTS, RowKind.ELECTIONS])


@pytest.mark.slow
@given(st.lists(st.tuples(st.sampled_from([0, 1, 200, 301]), KINDS, st.sampled_from("ab")), max_size=25))
def test_each_row_is_in_one_group_and_only_repeats_share_one(row_specs: list[tuple[int, RowKind, str]]) -> None:
    times_ns = accumulate(pause_s * NS for pause_s, _kind, _text in row_specs)
    rows = [
        Row(key=str(number), at_ns=at_ns, kind=kind, type="", subject=text, event=number, is_new_leader=text == "a")
        for number, (at_ns, (_pause_s, kind, text)) in enumerate(zip(times_ns, row_specs, strict=True))
    ]
    groups = group_repeats(rows[::-1], UTC)
    assert sorted((row for group in groups for row in group.rows), key=lambda row: row.position) == rows
    assert [group.row.event for group in groups[::-1] if group.row.is_election] == [
        row.event for row in rows if row.is_election
    ]
    group_of = {row: number for number, group in enumerate(groups) for row in group.rows}
    for text in "ab":
        for first, second in pairwise(row for row in rows if (row.kind, row.text) == (RowKind.ERRORS, text)):
            assert (group_of[first] == group_of[second]) is (second.at_ns - first.at_ns <= REPEAT_NS)
    for first, second in pairwise(row for row in rows if row.kind is RowKind.SNAPSHOTS):
        assert group_of[first] == group_of[second]
    for group_row, member_rows in groups:
        assert {row.kind for row in member_rows} == {group_row.kind}
        assert len(member_rows) == 1 or group_row.kind not in LANDMARKS - {RowKind.ELECTIONS}
        assert len({row.text for row in member_rows}) == 1 or group_row.kind in {RowKind.SNAPSHOTS, RowKind.ELECTIONS}


def test_changes_of_role_join_their_election_which_counts_once(tmp_path: Path) -> None:
    driver = three_node_driver()
    for change in ("2 Candidate 2", "2 Leader 2", "1 Follower 2", "3 Candidate 3", "3 Leader 3", "1 Candidate 4"):
        node, role, term = change.split()
        driver.wait(1)
        driver.frame(f"node{node}", "state_change", {"old_state": "", "new_state": role, "term": int(term)})
    with recorded_timeline(driver.observations, tmp_path / "a.journal") as stored_timeline:
        for timeline in (stored_timeline, build_live_timeline(driver.observations)):
            groups = group_repeats(rows_of(timeline, Query(frozenset({RowKind.ELECTIONS}))), UTC)
            assert [group.row.text for group in groups] == [
                "node1 became candidate, term 4",
                "node3 became leader, term 3 (+1 role change)",
                "node2 became leader, term 2 (+2 role changes)",
            ]
            assert [timeline.count_elections(parse_filter(text)) for text in ("", "node:node3", "-node2")] == [2, 1, 1]


@pytest.mark.parametrize(
    ("text", "left"),
    [
        ("-errors", []),
        ("-disk", ["full queue"]),
        ("disk -FULL", ["disk slow"]),
        ('-"disk full"', ["disk slow", "full queue"]),
    ],
)
def test_minus_excludes_a_word(tmp_path: Path, text: str, left: list[str]) -> None:
    driver = three_node_driver()
    event_filter = parse_filter(text)
    for error in ("disk full", "disk slow", "full queue"):
        driver.frame("node1", "error", {"error": error})
    assert parse_filter(filter_text(event_filter)) == event_filter
    with recorded_timeline(driver.observations, tmp_path / "a.journal") as stored_timeline:
        for timeline in (stored_timeline, build_live_timeline(driver.observations)):
            assert timeline.counts(event_filter)[RowKind.ERRORS] == len(left)
            assert [row.rest for row in rows_of(timeline, Query(frozenset({RowKind.ERRORS}), event_filter))] == left


def test_neighbours_grouped_except_periods_and_elections() -> None:
    def texts(kind: RowKind, duration_ns: int | None = None, *, has_older: bool = False) -> list[str]:
        rows = (
            Row(key=str(at_s), at_ns=at_s * NS, kind=kind, type="", subject="a", event=at_s, duration_ns=duration_ns)
            for at_s in (100, 110, 150)
        )
        return [group.row.text for group in group_repeats(rows, UTC, has_older=has_older)]

    assert texts(RowKind.OTHER) == ["a (3 times until 00:02:30)"]
    assert texts(RowKind.OTHER, has_older=True) == ["a (at least 3 times until 00:02:30)"]
    assert texts(RowKind.ERRORS, has_older=True) == ["a (3 times since 00:01:40)"]
    assert texts(RowKind.OTHER, NS) == ["a", "a", "a"]
    assert texts(RowKind.ELECTIONS) == ["a", "a (+1 role change)"]
    assert group_repeats([], UTC, has_older=True) == []


def test_unrecognized_messages_grouped_by_node_and_type(tmp_path: Path) -> None:
    driver = three_node_driver()
    for number in range(3):
        driver.now_ns += 2 * REPEAT_NS
        for node, message_type in (("node1", "keepalive"), ("node2", "keepalive"), ("node1", "snapshot")):
            driver.frame(node, message_type, {"number": number})
        driver.text("node1", "{" * (number + 1))
    with recorded_timeline(driver.observations, tmp_path / "a.journal") as stored_timeline:
        for timeline in (stored_timeline, build_live_timeline(driver.observations)):
            groups = group_repeats([row for row in rows_of(timeline) if row.is_unread], UTC, has_older=True)
            assert sorted(group.row.subject for group in groups) == [
                "node1 sent an unreadable message 3 times:",
                "node1 sent an unreadable snapshot 3 times:",
                "node1 sent the unknown type “keepalive” 3 times:",
                "node2 sent the unknown type “keepalive” 3 times:",
            ]


@pytest.mark.parametrize(("won_s", "is_joined"), [(97, False), (98, True), (107, True), (108, False)])
def test_possible_pause_of_writes_joins_its_election(won_s: int, is_joined: bool) -> None:
    won = period("won", won_s, won_s, RowKind.ELECTIONS, is_new_leader=True, rest="in term 2")

    def texts(pause: Row) -> set[str]:
        rows = sorted([won, with_election(pause, [won])], key=lambda row: row.position, reverse=True)
        groups = group_repeats(rows, UTC)
        assert [row for group in groups for row in group.rows] == rows
        return {plain_numbers(group.row.text) for group in groups}

    apart = {"won in term 2", "pause"}
    joined_texts = {"won in term 2. Writes may have paused for up to 4.0 s."}
    assert texts(outage(100, 100)) == (joined_texts if is_joined else apart)
    assert texts(period("pause", 100, 101, outage=outage(100, 101).outage, severity=Severity.WARNING)) == apart


def test_pause_names_the_election_that_ended_it_even_if_that_is_not_listed() -> None:
    first = period("a won", 98, 98, RowKind.ELECTIONS, is_new_leader=True)
    second = period("b won", 102, 102, RowKind.ELECTIONS, is_new_leader=True)

    pause = with_election(outage(100, 100), [first, second])

    assert {group.row.text for group in group_repeats([first, pause], UTC)} == {"a won", "pause b won."}


def test_election_names_the_longest_of_its_possible_pauses() -> None:
    won = period("won", 100, 100, RowKind.ELECTIONS, is_new_leader=True)
    short = period("pause", 101, 101, outage=Outage(TimeBounds(100 * NS, 101 * NS), 101 * NS, 101 * NS))
    (group,) = group_repeats([won, with_election(outage(100, 100), [won]), with_election(short, [won])], UTC)
    assert plain_numbers(group.row.rest) == "Writes may have paused for up to 4.0 s."


@pytest.mark.slow
@pytest.mark.parametrize(("text", "count"), [("", 50), ("heads", 25)])
def test_mixed_flood_is_bundled_per_server_type_and_error(text: str, count: int) -> None:
    driver = ReducerDriver()
    query = Query(filter=parse_filter(text), is_bundled=True)
    driver.live("a", "b")  # neither has named its node yet
    for number in range(50):
        side = "tails" if number % 2 else "heads"
        for server, message_type in (("a", "keepalive"), ("b", "keepalive"), ("a", "snapshot"), ("a", "peer_change")):
            driver.frame(server, message_type, {"number": number}, side=side)
        for error in ("disk full", "disk slow"):
            driver.frame("a", "error", {"error": error}, side=side)
    timeline = build_live_timeline(driver.observations, every=1_000)
    groups = [group for group in group_repeats(timeline.newest(query, 20), UTC) if group.row.type != "start"]
    assert [len(unbundled(group.rows)) for group in groups] == [count] * 6
    assert all(f" {count} times" in plain_numbers(group.row.text) for group in groups)


def test_outages_and_new_leaders_are_the_last_rows_to_be_dropped() -> None:
    lesser = [period(f"fault {second}", second, second + 1, RowKind.FAULTS) for second in range(0, 600, 100)]
    won = Row(key="won", at_ns=800 * NS, kind=RowKind.ELECTIONS, type="leader_change", subject="a", is_new_leader=True)
    kept_rows = most_important(group_repeats([*lesser, won, outage(900, 950)], UTC), 2)
    assert [group.row.type for group in kept_rows] == ["leader_change", "outage"]


def test_topic_turned_off_and_on_is_one_group_of_two_rows(tmp_path: Path) -> None:
    driver = three_node_driver()
    for off_topics in ({Topic.LATENCY, Topic.UPTIME}, {Topic.UPTIME}, set(), {Topic.SNAPSHOT}):
        for node in driver.state.observers:
            driver.text(node, subscribe_frame(ALL_TOPICS - off_topics), Kind.SENT)
        for _period in range(2):
            driver.wait(5)
            driver.beat()

    def switches(rows: list[Row]) -> list[tuple[str, str, list[str]]]:
        groups = group_repeats([row for row in rows if row.type == "subscription"], UTC, is_expandable=True)
        return [
            (row.subject, plain_numbers(row.duration), [inner.subject for inner in own[:-1]]) for row, own in groups
        ]

    rows = rows_of(build_live_timeline(driver.observations))
    ongoing, *ended = switches(rows)
    assert ongoing == ("Subscription turned off: Snapshots.", "10 s", [])
    assert sorted(ended) == [
        ("Subscription turned off: Latency.", "10 s", ["Subscription turned on: Latency."]),
        ("Subscription turned off: Uptime.", "20 s", ["Subscription turned on: Uptime."]),
    ]
    assert len(group_repeats(rows, UTC)) == len(rows), "Markdown and reports list both events"
    with recorded_timeline(driver.observations, tmp_path / "journal") as timeline:
        assert switches(rows_of(timeline))[1:] == ended


def test_topic_that_is_off_does_not_explain_a_silence() -> None:
    driver = three_node_driver()
    for node in driver.state.observers:
        driver.text(node, subscribe_frame(ALL_TOPICS - {Topic.LATENCY}), Kind.SENT)
    driver.wait(90)
    driver.beat()

    assert [row.type for row in build_live_timeline(driver.observations).periods() if not row.incident] == ["no_data"]


@pytest.mark.slow
def test_resubscribe_does_not_duplicate_election_row() -> None:
    driver = three_node_driver()

    def subscribe(topics: frozenset[Topic]) -> None:
        for node in driver.state.observers:
            driver.text(node, subscribe_frame(topics), Kind.SENT)

    subscribe(ALL_TOPICS - {Topic.STATUS})
    driver.wait(30)
    driver.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    driver.wait(60)
    subscribe(ALL_TOPICS)
    for _period in range(3):
        driver.beat("node2", 2)
        driver.wait(5)
    assert driver.state.health.leader == "node2"
    assert [row.nodes for row in rows_of(build_live_timeline(driver.observations)) if row.is_election] == [("node2",)]


@pytest.mark.parametrize("last_change", ["node1 Follower Candidate 3", "node3 Candidate Leader 3"])
def test_step_down_leaves_own_election(last_change: str) -> None:
    driver = three_node_driver()
    for change in ("node2 Candidate Leader 2", "node2 Leader Follower 2", last_change):
        node, old_state, new_state, term = change.split()
        driver.wait(1)
        driver.frame(node, "state_change", {"old_state": old_state, "new_state": new_state, "term": int(term)})

    rows = rows_of(build_live_timeline(driver.observations), Query(filter=parse_filter("type:state_change elections")))
    assert [len(group.rows) for group in group_repeats(rows, UTC)] == [2, 1]


def test_topics_that_are_toggled_together_share_a_row() -> None:
    driver = three_node_driver()
    for off_topics in ({Topic.LATENCY, Topic.UPTIME}, set()):
        for node in driver.state.observers:
            driver.text(node, subscribe_frame(ALL_TOPICS - off_topics), Kind.SENT)
        driver.wait(5)
        driver.beat()

    off_row, on_row = (row for row in rows_of(build_live_timeline(driver.observations)) if row.type == "subscription")

    assert off_row.subject == "Subscriptions turned off: Latency and Uptime."
    assert end_label(off_row) == "Back on at"
    assert on_row.subject == "Subscriptions turned on: Latency and Uptime."


def test_stop_reports_are_folded_into_the_downtime_of_their_node() -> None:
    def downtime(node: str, since_s: int) -> Row:
        return period(f"down {since_s}", since_s, since_s + 20, RowKind.FAULTS, nodes=(node,), is_loss=True)

    driver = three_node_driver()
    start_s = driver.now_ns // NS
    for at_s in (5, 12, 20, *range(50, 70), 105, 110):
        driver.now_ns = (start_s + at_s) * NS
        driver.frame("node1", "error", STOPPED)
    timeline = build_live_timeline(driver.observations, every=100)
    reports = timeline.newest(Query(frozenset({RowKind.ERRORS}), is_bundled=True), 9)
    downtimes = [downtime("node1", start_s + 10), downtime("node2", start_s + 40), downtime("node1", start_s + 100)]

    groups = group_repeats([*reports, *downtimes], UTC, is_expandable=True)

    times_s = [[row.at_ns // NS - start_s for row in group.rows] for group in groups]
    assert times_s == [[110, 105, 100], [*range(69, 49, -1), 5], [40], [20, 12, 10]]


def test_topic_turned_off_again_at_once_is_not_folded() -> None:
    ended = period("subscription", 10, 20, end_ns=20 * NS)
    ongoing = replace(period("subscription", 20, None), key="again", duration_ns=None)

    assert len(group_repeats([ended, ongoing], UTC, is_expandable=True)) == 2


def test_topic_stays_off_until_its_run_ends(tmp_path: Path) -> None:
    driver = three_node_driver()
    for node in THREE:
        driver.text(node, subscribe_frame(ALL_TOPICS - {Topic.UPTIME}), Kind.SENT)
    driver.wait(3)

    with recorded_timeline(driver.observations, tmp_path / "journal") as timeline:
        (row,) = (row for row in rows_of(timeline) if row.type == "subscription")

    assert (row.subject, row.duration_ns) == ("Subscription turned off: Uptime.", 3 * NS)


@pytest.mark.parametrize("mark", ["", "(first seen)", "(while not monitored)"])
def test_snapshot_group_keeps_the_mark_of_its_first_row(mark: str) -> None:
    rows = [
        Row(
            key=node,
            at_ns=at_s * NS,
            kind=RowKind.SNAPSHOTS,
            type="",
            nodes=(node,),
            subject="snapshot",
            time_caveat=caveat,
        )
        for at_s, node, caveat in [(1, "a", mark), (2, "b", "")]
    ]

    (group,) = group_repeats(rows, UTC)

    assert group.row.text == f"2 snapshots on a and b since 00:00:01 {mark}".rstrip()
