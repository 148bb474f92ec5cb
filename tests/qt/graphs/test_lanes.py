"""Tests for painting the leader and fault lanes."""

from typing import get_args

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QImage

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, NoDataSpan, RoleSpan
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.lanes import SegmentKind
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_desktop.core.timeline.fault_bars import fault_bars
from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.graphs.lanes import Lanes, bar_colours, event_at
from helios_desktop.qt.style.theme import DARK, LIGHT, Theme
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.core.timeline.periods import fault
from tests.qt.graphs.pixels import NAMES, SCALE, STYLE, WIDTH, Text, column, filled, marked, painted, row
from tests.qt.style.contrast import contrast
from tests.support.fakes import FakeCluster

pytestmark = pytest.mark.usefixtures("qapp")
GUTTER = 100
MIDDLE = STYLE.dimensions.lane // 2
LEADER_STATE = ClusterState(leaderships=(LeadershipSpan(NAMES[0], 1, 0),))


def paint(state: ClusterState, *rows: Row, node: str = NAMES[0]) -> tuple[QImage, list[Text]]:
    """Paint a node's lane, scaled so that each x coordinate equals the time in seconds."""
    lanes = Lanes()
    scale = TimeScale(GUTTER * NS, WIDTH * NS, WIDTH - GUTTER)
    lanes.update([GraphPeriod(0, 1_200 * NS, state, SeriesStore())], fault_bars(rows), scale)
    lanes.arrange([node])
    return painted(lambda painter: lanes.paint(painter, STYLE, GUTTER))


def test_bar_labels_and_geometry() -> None:
    """Labels are shortened to fit their bars, and even a zero-length fault is visible."""
    stops = (fault("stopped", NAMES[0], *span_s) for span_s in ((300, 400), (470, 490), (520, 520)))

    image, texts = paint(LEADER_STATE, *stops, fault("slow_replication", NAMES[0], 700, None))

    assert [(text.left, text.content) for text in texts] == [
        (0, "a"),
        (104, "★ leader, term 1"),
        (304, "down"),
        (404, "★ leader"),
        (474, "✕"),
        (494, "★"),
        (524, "★ leader, term 1"),
        (704, "★ slow"),
    ]
    assert filled(row(image, MIDDLE), DARK.critical_fill) == [300, 399, 470, 489, 520, 523]
    assert filled(row(image, MIDDLE), DARK.warning_fill) == [700, 999]

    # Labels are centred vertically.
    top, bottom = filled(column(image, 200), DARK.leader_fill)
    assert bottom - top > STYLE.dimensions.axis
    assert {text.middle for text in texts} == {(top + bottom) / 2}


def test_no_leader_bar_without_status() -> None:
    status_gap = Gap("", "topic_off", 800 * NS, topic=Topic.STATUS)

    image, texts = paint(replace(LEADER_STATE, blind_spans=(NoDataSpan(500 * NS, 550 * NS),), off_spans=(status_gap,)))

    assert filled(row(image, MIDDLE), DARK.leader_fill) == [100, 499, 550, 799]
    assert texts[-1].content == "status is turned off"


def test_hatching_runs_from_label_to_end_of_gap() -> None:
    image, texts = paint(ClusterState(off_spans=(Gap("", "topic_off", 200 * NS, 500 * NS, topic=Topic.STATUS),)))

    assert marked(row(image, MIDDLE), gap=8) == pytest.approx([texts[-1].right + 8, 496], abs=5)


def test_tip_describes_topmost_bar() -> None:
    lanes = Lanes()
    stop = fault("stopped", NAMES[0], 300, 400)
    lanes.update([GraphPeriod(0, 900 * NS, LEADER_STATE, SeriesStore())], fault_bars([stop]), SCALE)
    lanes.arrange([NAMES[0]])
    (lane,) = lanes.shown

    parts = (lane.segment_at(x) for x in (299, 300, 399, 400, 950))
    assert [part and part.kind for part in parts] == ["leader", "lost", "lost", "leader", None]


def test_node_is_blank_until_it_has_a_role() -> None:
    unknown = RoleSpan(Role.UNKNOWN, None, 0)
    state = ClusterState(role_spans={"a": (unknown,), "b": (unknown, RoleSpan(Role.FOLLOWER, 1, NS))})

    assert [Lanes().is_blank(node, state) for node in "abc"] == [True, False, True]


def test_long_node_name_fits_in_gutter() -> None:
    _image, (name,) = paint(LEADER_STATE, node="i" * 99)

    assert name.right < GUTTER


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=["dark", "light"])
@pytest.mark.parametrize("kind", get_args(SegmentKind))
def test_bar_label_contrast(theme: Theme, kind: SegmentKind) -> None:
    assert contrast(*bar_colours(theme, kind)) >= 4.5


def test_event_at_prefers_severe_then_earliest(live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node1", "snapshot", {"index": 950, "size_bytes": 1})
    for node in ("node2", "node3"):
        live.frame(node, "error", {"error": f"disk of {node} full"})
    log = live.monitor.log

    event_numbers = [event_at(log, live.now_ns, node) for node in (None, "node1", "node3", "other")]

    assert [number and log[number].node for number in event_numbers] == ["node2", "node1", "node3", None]


def test_event_at_prefers_election(live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node3", "error", {"error": "disk full"})
    for node in ("node2", "node3"):
        live.status(node, leader="node2", term=5)
    log = live.monitor.log

    number = event_at(log, live.now_ns, None)

    assert number is not None
    assert log[number].type == "leader_change"


def test_leader_lane_truncates_long_name() -> None:
    name = "3f2a9c1e-7b4d-4e8a-9c55-0d1f6a2b8e47"
    state = ClusterState(leaderships=(LeadershipSpan(name, 1, 0),))
    lanes = Lanes()
    lanes.update([GraphPeriod(0, 150 * NS, state, SeriesStore())], (), TimeScale(0, 150 * NS, 150))
    lanes.arrange([])
    del lanes.shown[1:]  # `painted` expects a single row of text

    _image, texts = painted(lambda painter: lanes.paint(painter, STYLE, GUTTER))

    label = texts[1].content
    assert label.startswith("★ 3f2a")
    assert label.endswith("8e47")
