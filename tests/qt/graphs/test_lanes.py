"""The lanes never show two leaders at once, or one during an outage."""

from collections.abc import Sequence

import pytest
from PySide6.QtGui import QImage, QPainter
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, RoleSpan, assess
from helios_desktop.core.graphs.periods import Period
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.short_names import short_names
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.graphs.lanes import Lane, Lanes
from helios_desktop.qt.graphs.placed_graph import GraphStyle
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.theme import DARK

NAMES = ("a.example.org", "b.example.org")
WIDTH = 1_000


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
    lanes.update([Period(0, end_s * NS, state, SeriesStore(), ())], assess(state), TimeScale(0, end_s * NS, WIDTH))
    return lanes


def leading(lanes: Lanes, lane: Lane | None) -> set[int]:
    """Draw a lane, and return the pixels in which it shows a leader."""
    picture = QImage(WIDTH, 24, QImage.Format.Format_RGB32)
    picture.fill(DARK.background)
    painter = QPainter(picture)
    painter.translate(0, 18)
    style = GraphStyle(DARK, measures_for(WIDTH), TimeStyle.UTC, short_names(NAMES), {}, (), ())
    lanes.paint(painter, style, lane, is_past=False)
    painter.end()
    return {x for x in range(WIDTH) if picture.pixelColor(x, 18) == DARK.accent}


def test_leaders_that_change_within_a_pixel_do_not_lead_at_once(qapp: QApplication) -> None:
    lanes = lanes_of([(7 * turn, turn % 2) for turn in range(400)], 21_600)
    first, second = (leading(lanes, lane) for lane in lanes.lanes)
    assert not first & second
    assert len(first | second) == WIDTH


def test_old_leader_does_not_lead_during_the_outage_or_after_it(qapp: QApplication) -> None:
    outage = Outage((39 * NS, 40 * NS), 45 * NS, 50 * NS, is_leaderless=True)
    lanes = lanes_of([(0, 0), (50, 1)], 100, (outage,))
    assert [leading(lanes, lane) for lane in lanes.lanes] == [set(range(400)), set(range(500, WIDTH))]


def test_each_leader_that_has_room_is_named_by_its_short_name(
    qapp: QApplication, monkeypatch: pytest.MonkeyPatch
) -> None:
    written: list[str] = []
    monkeypatch.setattr("helios_desktop.qt.graphs.lanes.draw_text", lambda *arguments: written.append(arguments[3]))
    leading(lanes_of([(0, 0), (500, 1), (502, 0), (534, 1)], 1_000), None)
    assert written == ["a, term 1", "a", "b, term 4"]
    written.clear()
    leading(lanes_of([(0, 0), (500, 1), (502, 0), (530, 1)], 1_000), None)
    assert written == ["3 elections", "a, term 1", "b, term 4"]


@pytest.mark.parametrize(("lasted_ns", "expected"), [(3 * NS, ["candidate"]), (NS // 100, [])])
def test_short_time_without_a_leader_is_named_unless_it_is_only_the_vote(
    qapp: QApplication, monkeypatch: pytest.MonkeyPatch, lasted_ns: int, expected: list[str]
) -> None:
    written: list[str] = []
    monkeypatch.setattr("helios_desktop.qt.graphs.lanes.draw_text", lambda *arguments: written.append(arguments[3]))
    roles = ((Role.FOLLOWER, 0), (Role.CANDIDATE, 500 * NS), (Role.FOLLOWER, 500 * NS + lasted_ns))
    spans = tuple(RoleSpan(role, 2, since_ns, Reachability.REACHABLE) for role, since_ns in roles)
    state, lanes = ClusterState(role_spans={NAMES[0]: spans}, now_ns=1_000 * NS), Lanes()
    lanes.update([Period(0, state.now_ns, state, SeriesStore(), ())], assess(state), TimeScale(0, state.now_ns, WIDTH))
    leading(lanes, lanes.lanes[0])
    assert written == expected
