"""The lanes show each role at its time, and never two leaders at once, or one during an outage."""

from collections.abc import Sequence

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QImage
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.state import BlindSpan, ClusterState, LeadershipSpan, RoleSpan, assess
from helios_desktop.core.graphs.bands import Band
from helios_desktop.core.graphs.lanes import Part
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.health import MemberHealth, Reachability
from helios_desktop.core.model.incident import Fault, Incident, Outage
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.timeline.fault_bars import FaultBar
from helios_desktop.qt.graphs.lanes import BELOW_LINE_PX, Lane, Lanes, blind_since_ns, boxes, event_at
from helios_desktop.qt.style.theme import DARK
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.qt.graphs.sheet import HATCH_PX, NAMES, SCALE, STYLE, WIDTH, Text, column, filled, marked, painted, row
from tests.support.fakes import FakeCluster

LINE_Y = STYLE.measures.lane - BELOW_LINE_PX


def lanes_of(turns: Sequence[tuple[int, int]], end_s: int, outages: tuple[Outage, ...] = ()) -> Lanes:
    """Return the lanes of members that take turns: from which second on, and which of `NAMES` leads."""
    ends_s = [*(since_s for since_s, _who in turns[1:]), end_s]
    led = tuple(
        LeadershipSpan(NAMES[who], term, since_s * NS, until_s * NS)
        for term, ((since_s, who), until_s) in enumerate(zip(turns, ends_s, strict=True), 1)
    )
    roles = {
        name: tuple(
            RoleSpan(
                Role.LEADER if item.leader == name else Role.FOLLOWER, item.term, item.since_ns, Reachability.REACHABLE
            )
            for item in led
        )
        for name in NAMES
    }
    state = ClusterState(leaderships=led, role_spans=roles, outages=outages, now_ns=end_s * NS)
    lanes = Lanes()
    lanes.update([GraphPeriod(0, end_s * NS, state, SeriesStore(), ())], assess(state), TimeScale(0, end_s * NS, WIDTH))
    return lanes


def paint(lanes: Lanes, lane: Lane | None, *bands: Band) -> tuple[QImage, list[Text]]:
    return painted(lambda painter: lanes.paint(painter, STYLE._replace(bands=bands), lane, is_past=False), LINE_Y)


def leading(lanes: Lanes, lane: Lane | None) -> set[int]:
    """Draw a lane, and return the pixels in which it shows a leader."""
    return {x for x, colour in enumerate(row(paint(lanes, lane)[0], LINE_Y)) if colour == DARK.accent}


def test_leaders_that_change_within_a_pixel_do_not_lead_at_once(qapp: QApplication) -> None:
    lanes = lanes_of([(7 * turn, turn % 2) for turn in range(400)], 21_600)
    first, second = (leading(lanes, lane) for lane in lanes.lanes)
    assert not first & second
    assert len(first | second) == WIDTH


def test_old_leader_does_not_lead_during_the_outage_or_after_it(qapp: QApplication) -> None:
    outage = Outage(TimeBounds(39 * NS, 40 * NS), 45 * NS, 50 * NS, is_leaderless=True)
    lanes = lanes_of([(0, 0), (50, 1)], 100, (outage,))
    assert [leading(lanes, lane) for lane in lanes.lanes] == [set(range(400)), set(range(500, WIDTH))]


def words(lanes: Lanes, lane: Lane | None) -> list[str]:
    return [text.words for text in paint(lanes, lane)[1]]


def spans(*roles: tuple[float, Role | None]) -> tuple[RoleSpan, ...]:
    """Return from which second on a member had which role. With None, it was unreachable."""
    return tuple(
        RoleSpan(
            role or Role.UNKNOWN, 2, round(since_s * NS), Reachability.REACHABLE if role else Reachability.UNREACHABLE
        )
        for since_s, role in roles
    )


def lanes_in(state: ClusterState, *incidents: Incident) -> Lanes:
    """Return the lanes for the first 1 000 of 1 200 seconds."""
    lanes = Lanes()
    lanes.update([GraphPeriod(0, 1_200 * NS, state, SeriesStore(), incidents)], state.health, SCALE)
    return lanes


def test_each_leader_that_has_room_is_named_and_crowded_elections_are_counted(qapp: QApplication) -> None:
    assert words(lanes_of([(0, 0), (500, 1), (502, 0), (534, 1)], 1_000), None) == ["a, term 1", "a", "b, term 4"]
    lanes = lanes_of([(0, 0), (500, 1), (502, 0), (530, 1)], 1_000)
    assert [words(lanes, lane) for lane in (None, *lanes.lanes)] == [
        ["a, term 1", "3 elections", "b, term 4"],
        ["leader, term 1"],
        ["leader, term 4"],
    ]
    assert filled(row(paint(lanes, None)[0], LINE_Y), DARK.warning) == [500, 530]


@pytest.mark.parametrize(("lasted_s", "expected"), [(3, ["candidate"]), (0.01, [])])
def test_short_time_without_a_leader_is_named_unless_it_is_only_the_vote(
    qapp: QApplication, lasted_s: float, expected: list[str]
) -> None:
    roles = spans((0, Role.FOLLOWER), (990, Role.CANDIDATE), (990 + lasted_s, Role.FOLLOWER))
    lanes = lanes_in(ClusterState(role_spans={NAMES[0]: roles}))
    assert words(lanes, lanes.lanes[0]) == expected


def test_each_part_of_a_failover_is_drawn_at_its_time(qapp: QApplication) -> None:
    state = ClusterState(
        leaderships=(
            LeadershipSpan(NAMES[0], 1, 0, 200 * NS),
            LeadershipSpan(NAMES[1], 2, 300 * NS, 900 * NS),
            LeadershipSpan(NAMES[1], 3, 900 * NS, None),
        ),
        outages=(Outage(TimeBounds(200 * NS, 200 * NS), 300 * NS, 300 * NS, is_leaderless=True),),
        blind_spans=(BlindSpan(500 * NS, 550 * NS),),
        off_spans=(Gap("", "topic_off", 800 * NS, topic=Topic.STATUS),),
        role_spans={
            NAMES[0]: spans(
                (0, Role.LEADER),
                (200, None),
                (350, Role.FOLLOWER),
                (400, Role.UNKNOWN),
                (450, Role.FOLLOWER),
                (1_100, None),
            ),
            NAMES[1]: spans((0, Role.FOLLOWER), (200, Role.CANDIDATE), (300, Role.LEADER)),
        },
    )
    lanes = lanes_in(state)
    off = (806, "Status is turned off")
    drawn = [paint(lanes, lane, Band(700 * NS, 750 * NS)) for lane in (None, *lanes.lanes)]
    assert [[(round(text.left), text.words) for text in texts] for _picture, texts in drawn] == [
        [(0, "a, term 1"), (206, "no leader"), (306, "b, term 2"), (556, "b, term 2"), off],
        [(0, "leader, term 1"), (206, "unreachable"), off],
        [(206, "candidate"), (306, "leader, term 2"), (556, "leader, term 2"), off],
    ]
    cluster, old, new = (row(picture, LINE_Y) for picture, _texts in drawn)
    assert filled(cluster, DARK.accent) == [0, 200, 300, 500, 550, 700, 750, 800]
    assert [filled(line, DARK.critical) for line in (cluster, old, new)] == [[200, 300], [200, 350], []]
    assert filled(old, DARK.mark) == [350, 400, 450, 700, 750, 800]
    assert filled(new, DARK.warning)[:4] == [200, 206, 212, 218]
    assert filled(row(drawn[2][0], LINE_Y - 1), DARK.warning, HATCH_PX) == [200, 300]
    assert filled(column(drawn[0][0], 210), DARK.critical) == [LINE_Y - 2, LINE_Y + 1]
    for (picture, _texts), unknown in zip(drawn, ([], [400, 450], [500, 550]), strict=True):
        assert marked(row(picture, LINE_Y + 2), HATCH_PX) == pytest.approx(
            [*unknown, 700, 750, 800, WIDTH], abs=HATCH_PX
        )
        assert marked(row(picture, LINE_Y + 3)) == [800, WIDTH]
        assert filled(column(picture, 990), DARK.surface) == [0, STYLE.measures.lane]
    assert [lanes.start_ns(node, 360 * NS) for node in (None, NAMES[0], "other")] == [300 * NS, 350 * NS, None]
    assert blind_since_ns(state) is None
    lanes = lanes_in(replace(state, off_spans=(Gap("", "topic_off", 20 * NS, 190 * NS, Topic.STATUS),)))
    assert filled(row(paint(lanes, None)[0], LINE_Y), DARK.surface) == [20, 190]
    assert words(lanes, lanes.lanes[0]) == ["leader, term 1", "Status is turned off", "unreachable"]


def test_lane_of_a_lost_node_names_the_cause(qapp: QApplication) -> None:
    first, other, last = (
        Fault(cause=cause, node=NAMES[0], since_ns=since_s * NS, until_ns=until_ns)
        for cause, since_s, until_ns in (("first", 100, 300 * NS), ("other", 500, 501 * NS), ("last", 900, None))
    )
    roles = spans((0, Role.FOLLOWER), (200, None), (300, Role.FOLLOWER), (500, None), (501, Role.FOLLOWER))
    lanes = lanes_in(
        ClusterState(role_spans=dict.fromkeys(NAMES, roles)),
        Incident(subject="a", opened_ns=1, faults=(first, last)),
        Incident(subject="a", opened_ns=2, faults=(other,)),
    )
    assert [words(lanes, lane) for lane in lanes.lanes] == [["first", "other"], ["unreachable"] * 2]
    picture, _texts = paint(lanes, lanes.lanes[0])
    assert filled(row(picture, LINE_Y), DARK.critical) == [200, 300, 500, 503]


def test_long_name_ends_before_its_lane(qapp: QApplication) -> None:
    lane = Lane("i" * 99, MemberHealth("", Role.LEADER), ())
    picture, (name,) = painted(
        lambda painter: Lanes().paint_name(painter, STYLE, lane, 9, has_role=True, is_past=False)
    )
    assert filled(row(picture, 9), DARK.accent)[-1] < name.left < name.right < STYLE.measures.gutter


def test_most_important_part_gets_a_shared_pixel() -> None:
    parts = [Part(kind, at, at + 1, "") for at, kind in enumerate("213")]
    assert boxes(parts, SCALE, lambda part: (int(part.kind),)) == [(0, 1, parts[1])]


def test_event_behind_a_lane_is_the_first_of_the_most_severe_of_its_node(live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node1", "snapshot", {"index": 950, "size_bytes": 1})
    for node in ("node2", "node3"):
        live.frame(node, "error", {"error": f"disk of {node} full"})
    log = live.monitor.log
    found = [event_at(log, live.now_ns, node) for node in (None, "node1", "node3", "other")]
    assert [number and log[number].node for number in found] == ["node2", "node1", "node3", None]


def test_each_fault_has_a_named_bar_from_its_beginning_to_its_end(qapp: QApplication) -> None:
    bars = [FaultBar(100 * NS, 101 * NS, f"{NAMES[0]} down", True, ()), FaultBar(700 * NS, None, "slow", False, ())]
    lanes = lanes_in(ClusterState())
    picture, texts = painted(lambda painter: lanes.paint_faults(painter, STYLE._replace(faults=bars)), LINE_Y)
    assert [(round(text.left), text.words) for text in texts] == [(106, "a down"), (706, "slow")]
    assert all(text.middle + STYLE.measures.axis / 2 < -1 for text in texts), "the words are above the bar"
    assert [filled(row(picture, LINE_Y), fill) for fill in (DARK.critical, DARK.warning)] == [[100, 103], [700, WIDTH]]


def test_long_fault_keeps_its_name_right_after_a_short_one(qapp: QApplication) -> None:
    bars = [FaultBar(100 * NS, 101 * NS, "no writes", True, ()), FaultBar(110 * NS, None, "a slow disk", False, ())]
    lanes = lanes_in(ClusterState())
    _picture, texts = painted(lambda painter: lanes.paint_faults(painter, STYLE._replace(faults=bars)), LINE_Y)
    assert [text.words for text in texts] == ["no writes", "a slow disk"]


def test_time_with_an_unknown_leader_says_so_if_it_has_room(qapp: QApplication) -> None:
    blind = BlindSpan(200 * NS, 400 * NS), BlindSpan(990 * NS, 995 * NS)
    lanes = lanes_in(ClusterState(leaderships=(LeadershipSpan(NAMES[0], 1, 0),), blind_spans=blind))
    assert words(lanes, None) == ["a, term 1", "unknown", "a, term 1"]


def test_parts_are_cut_to_the_visible_range() -> None:
    parts = [Part("", since, since + 35, "") for since in range(50, 250, 40)]
    found = boxes(parts, TimeScale(100, 200, WIDTH), lambda _part: (0,))
    assert found == [(0, 250, parts[1]), (300, 650, parts[2]), (700, WIDTH, parts[3])]


def test_present_fault_has_a_label_even_if_an_earlier_one_must_go(qapp: QApplication) -> None:
    lanes = lanes_in(ClusterState())
    end_ns = lanes._scale.until_ns
    bars = [
        FaultBar(end_ns - 9 * NS, end_ns - 8 * NS, "a down", True, ()),
        FaultBar(end_ns - NS, None, "b down", True, ()),
    ]
    _picture, texts = painted(lambda painter: lanes.paint_faults(painter, STYLE._replace(faults=bars)), LINE_Y)
    assert [text.words for text in texts] == ["b down"]
