"""The labels and lines that mark times: outages, incidents, their steps, and the flags on the time axis."""

from functools import partial

import pytest
from PySide6.QtCore import QRectF

from helios_desktop.core.cluster.history.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.bands import Band
from helios_desktop.core.graphs.periods import IncidentMark, Period
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.incident import Fault, Incident, Outage
from helios_desktop.qt.graphs.marks import incident_markers, paint_numbers
from helios_desktop.qt.graphs.placed_graph import paint_outages, spread
from helios_desktop.qt.graphs.time_flags import time_flags
from helios_desktop.qt.style.theme import DARK
from tests.qt.graphs.sheet import HATCH_PX, SCALE, STYLE, WIDTH, filled, marked, painted, row
from tests.support.fakes import NS, FakeCluster, view_of

pytestmark = pytest.mark.usefixtures("qapp")
AREA = QRectF(0, 24, WIDTH, 30)


def outage(since_s: int, until_s: int) -> Band:
    since_ns, until_ns = since_s * NS, until_s * NS
    return Band(
        since_ns, until_ns, Outage((since_ns, since_ns), until_ns, until_ns, is_leaderless=True), (since_ns, until_ns)
    )


def test_outage_is_red_where_it_is_proved_and_has_its_label_beside_it() -> None:
    bands = [outage(10, 11), outage(500, 560)._replace(proved_ns=(520 * NS, 540 * NS)), outage(900, 920)]
    picture, texts = painted(partial(paint_outages, style=STYLE._replace(bands=bands), scale=SCALE, area=AREA))
    assert filled(row(picture, 30), DARK.no_leader_certain) == [10, 13, 520, 540, 900, 920]
    assert marked(row(picture, 30), HATCH_PX) == pytest.approx([10, 13, 500, 560, 900, 920], abs=HATCH_PX)
    assert [text.words for text in texts] == [band.text for band in bands]
    assert [texts[0].left, texts[1].right, texts[2].right] == pytest.approx([17, 494, 894])
    assert all(AREA.center().y() < text.middle < AREA.bottom() - STYLE.measures.axis / 2 for text in texts)


def test_labels_of_close_outages_cover_neither_each_other_nor_the_edge() -> None:
    for since_s in (*range(40, 400, 5), 960):
        for first_s in (1, 20):
            bands = [outage(10, 10 + first_s), outage(since_s, since_s + 5), outage(980, 990)]
            assert painted(partial(paint_outages, style=STYLE._replace(bands=bands), scale=SCALE, area=AREA))[1]


def test_steps_keep_their_numbers_and_lines_when_they_are_moved_apart() -> None:
    times_ns = [at_s * NS for at_s in (-5, 60, 500, 504, 2_000)]
    picture, (domain, *numbers) = painted(lambda painter: paint_numbers(painter, STYLE, SCALE, AREA, times_ns))
    assert domain.words.endswith("…")
    assert [text.words for text in numbers] == ["2", "3", "4"]
    assert [(text.left + text.right) / 2 for text in numbers] == pytest.approx([60, 493, 511])
    assert all(text.middle < AREA.top() / 2 for text in numbers)
    assert filled(row(picture, 40), DARK.mark) == [60, 61, 500, 501, 504, 505]
    assert spread([10, 50, 50, 99], 10, 0, 100) == [10, 45, 55, 99]
    assert spread([75, 99], 10, 0, 100) == [75, 99]


def test_line_of_an_incident_has_a_colour_only_while_it_lasts() -> None:
    faults = [Fault(cause="slow", since_ns=at_s * NS, until_ns=(at_s + 50) * NS) for at_s in (-9, 100, 480, 700, 1_001)]
    marks = tuple(
        IncidentMark(Incident(subject="a", opened_ns=0, is_closed=True, faults=(fault,)), 0) for fault in faults
    )
    found = incident_markers([Period(0, 2_000 * NS, ClusterState(), SeriesStore(), marks)], SCALE, 500 * NS, DARK)
    assert [(line.at_ns // NS, line.colour) for _mark, line in found] == [
        (100, DARK.mark),
        (480, DARK.warning),
        (700, DARK.mark),
    ]


def test_selected_time_has_its_own_flag_while_it_is_in_view(live: FakeCluster) -> None:
    view, scale = view_of(live), TimeScale(live.now_ns - WIDTH * NS, live.now_ns, WIDTH)
    view.navigator.select_time(scale.at(400))
    now, selected = time_flags(view, scale, AREA, 11, scale.at(400), is_following=True)
    assert (now.text, selected.text, selected.fill) == ("now", "22:03:20", DARK.accent_fill)
    assert [now.place.right(), selected.place.center().x()] == pytest.approx([WIDTH, 400])
    assert AREA.contains(selected.place)
    view.navigator.select_time(scale.since_ns - NS)
    assert not time_flags(view, scale, AREA, 11, None, is_following=False)
    days = scale._replace(since_ns=live.now_ns - 2 * 86_400 * NS)
    assert "14" in time_flags(view, days, AREA, 11, None, is_following=False)[0].text
