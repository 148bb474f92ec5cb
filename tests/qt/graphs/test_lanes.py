"""The lanes are bars with their words inside."""

from typing import get_args

import pytest
from msgspec.structs import replace
from PySide6.QtGui import QImage

from helios_desktop.core.cluster.history.series_store import SeriesStore
from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, NoDataSpan
from helios_desktop.core.graphs.lanes import PartKind
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.event import Gap
from helios_desktop.core.timeline.fault_bars import fault_bars
from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.graphs.lanes import Lanes, bar_colours, event_at
from helios_desktop.qt.style.theme import DARK, LIGHT, Theme
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.core.timeline.periods import fault
from tests.qt.graphs.sheet import NAMES, STYLE, WIDTH, Text, column, filled, painted, row
from tests.qt.style.contrast import contrast
from tests.support.fakes import FakeCluster

pytestmark = pytest.mark.usefixtures("qapp")
GUTTER = 100
MIDDLE = STYLE.dimensions.lane // 2
LEADING = ClusterState(leaderships=(LeadershipSpan(NAMES[0], 1, 0),))


def paint(state: ClusterState, *rows: Row, node: str = NAMES[0]) -> tuple[QImage, list[Text]]:
    """Draw the lane of a node, so that the x of a pixel is its second."""
    lanes = Lanes()
    scale = TimeScale(GUTTER * NS, WIDTH * NS, WIDTH - GUTTER)
    lanes.update([GraphPeriod(0, 1_200 * NS, state, SeriesStore())], fault_bars(rows), scale)
    lanes.arrange([node])
    return painted(lambda painter: lanes.paint(painter, STYLE, GUTTER))


def test_bars_have_the_words_that_fit_inside_and_the_shortest_fault_is_seen() -> None:
    stops = (fault("stopped", NAMES[0], *span_s) for span_s in ((300, 400), (470, 490), (520, 520)))
    picture, texts = paint(LEADING, *stops, fault("slow_replication", NAMES[0], 700, None))
    assert [(text.left, text.words) for text in texts] == [
        (0, "a"),
        (104, "★ leader, term 1"),
        (304, "down"),
        (404, "★ leader"),
        (474, "✕"),
        (494, "★"),
        (524, "★ leader, term 1"),
        (704, "★ slow"),
    ]
    assert filled(row(picture, MIDDLE), DARK.critical_fill) == [300, 399, 470, 489, 520, 523]
    assert filled(row(picture, MIDDLE), DARK.warning_fill) == [700, 999]
    top, bottom = filled(column(picture, 200), DARK.accent_fill)
    assert bottom - top > STYLE.dimensions.axis
    assert {text.middle for text in texts} == {(top + bottom) / 2}


def test_nobody_leads_without_a_status() -> None:
    off = Gap("", "topic_off", 800 * NS, topic=Topic.STATUS)
    picture, texts = paint(replace(LEADING, blind_spans=(NoDataSpan(500 * NS, 550 * NS),), off_spans=(off,)))
    assert filled(row(picture, MIDDLE), DARK.accent_fill) == [100, 499, 550, 799]
    assert texts[-1].words == "status is turned off"


def test_long_name_ends_before_its_lane() -> None:
    _picture, (name,) = paint(LEADING, node="i" * 99)
    assert name.right < GUTTER


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=["dark", "light"])
@pytest.mark.parametrize("kind", get_args(PartKind))
def test_words_contrast_with_their_bar(theme: Theme, kind: PartKind) -> None:
    assert contrast(*bar_colours(theme, kind)) >= 4.5


def test_event_behind_a_lane_is_the_first_of_the_most_severe_of_its_node(live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node1", "snapshot", {"index": 950, "size_bytes": 1})
    for node in ("node2", "node3"):
        live.frame(node, "error", {"error": f"disk of {node} full"})
    log = live.monitor.log
    found = [event_at(log, live.now_ns, node) for node in (None, "node1", "node3", "other")]
    assert [number and log[number].node for number in found] == ["node2", "node1", "node3", None]
