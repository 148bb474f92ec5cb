"""The history bar: its scale, mouse and keyboard input, and its descriptions."""

from collections.abc import AsyncIterator, Callable

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtCore import QPoint, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.cluster.history.roles import LeadershipInterval
from helios_desktop.core.graphs.time_axis import MIN_SPAN_NS, TimeScale
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.overview import EventDensity, Missing, MissingPeriod, RecordingOverview
from helios_desktop.qt.navigator import Navigator
from helios_desktop.qt.playback.history_bar import MAX_GRAPH_RANGES, HistoryBar
from helios_desktop.qt.playback.history_text import describe_time
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.view import ViewContext
from tests.qt.user import turn_wheel
from tests.support.fakes import FakeCluster, show
from tests.support.waiting import until

FIRST = 1_700_000_000 * NS
MINUTE = 60 * NS
LAST = FIRST + 20 * MINUTE
GRAPHS_NS = 10 * NS
instants = st.integers(FIRST, LAST)


@given(st.integers(1, 4_000), instants)
def test_scale_converts_between_pixels_and_times(width: int, at_ns: int) -> None:
    scale = TimeScale(FIRST, LAST, width)
    assert abs(scale.at(scale.x_of(at_ns)) - at_ns) <= 1_000
    assert scale.at(-5) == FIRST
    assert scale.at(width + 5) == LAST


@given(instants, st.lists(st.floats(0.1, 10.0), max_size=12))
def test_zooming_keeps_the_time_in_view_and_never_leaves_the_whole(at_ns: int, factors: list[float]) -> None:
    scale, whole = TimeScale(FIRST, LAST, 1_000), (FIRST, LAST)
    for factor in factors:
        before = scale.x_of(at_ns)
        scale = scale.zoomed(factor, at_ns, whole)
        assert FIRST <= scale.since_ns <= at_ns <= scale.until_ns <= LAST
        assert MIN_SPAN_NS <= scale.span_ns <= LAST - FIRST
        is_inside = scale.since_ns > FIRST and scale.until_ns < LAST
        assert not is_inside or abs(scale.x_of(at_ns) - before) < 2


@given(st.integers(-40, 40))
def test_moving_stops_at_the_ends(minutes: int) -> None:
    scale = TimeScale(FIRST + 5 * MINUTE, FIRST + 9 * MINUTE, 500).moved(minutes * MINUTE, (FIRST, LAST))
    assert scale.span_ns == 4 * MINUTE
    assert scale.since_ns >= FIRST
    assert scale.until_ns <= LAST


@pytest.fixture
async def bar(qapp: QApplication, recorded: FakeCluster) -> AsyncIterator[HistoryBar]:
    """Give the history of a cluster that is being recorded."""
    view = ViewContext(DARK, TimeStyle.UTC)
    made = HistoryBar(view, lambda: (recorded.now_ns - GRAPHS_NS, recorded.now_ns), tuple)
    made.resize(1_280, made.height())
    show(view, recorded.monitor)
    made.refresh()
    await until(lambda: made.overview is not None)
    yield made
    made.close_files()
    made.deleteLater()


@pytest.mark.parametrize(("share", "is_shown"), [(0.45, True), (0.55, False)])
async def test_bar_appears_once_the_recording_is_twice_the_range_of_the_graphs(
    bar: HistoryBar, recorded: FakeCluster, share: float, is_shown: bool
) -> None:
    assert bar.overview is not None
    range_ns = round((recorded.now_ns - bar.overview.first_ns) * share)
    bar._graph_range = lambda: (recorded.now_ns - range_ns, recorded.now_ns)
    bar.refresh()
    assert bar.isVisible() is is_shown


def x_of(bar: HistoryBar, at_ns: int) -> int:
    return 168 + round(bar.scale.x_of(at_ns))


@pytest.fixture
def sought(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """Give the times that the navigator is asked for."""
    found: list[int] = []
    monkeypatch.setattr(Navigator, "seek", lambda _navigator, at_ns: found.append(at_ns))
    return found


async def test_short_recording_is_shown_completely(bar: HistoryBar) -> None:
    first_ns, last_ns = bar.whole
    assert bar.shown_range[1] == last_ns
    assert last_ns - first_ns <= bar.scale.span_ns < last_ns - first_ns + GRAPHS_NS


async def test_visible_range_is_a_multiple_of_the_range_of_the_graphs(bar: HistoryBar, recorded: FakeCluster) -> None:
    recorded.now_s += 2 * MAX_GRAPH_RANGES * GRAPHS_NS // NS
    since_ns, until_ns = bar.shown_range
    assert until_ns - since_ns == MAX_GRAPH_RANGES * GRAPHS_NS


async def test_visible_range_includes_a_short_selection_long_ago(bar: HistoryBar, recorded: FakeCluster) -> None:
    selected = recorded.now_ns - 12 * NS, recorded.now_ns
    recorded.now_s += 7 * 60
    bar._graph_range = lambda: selected
    assert bar.shown_range[0] < selected[0] < bar.shown_range[1] == recorded.now_ns


async def test_bar_moves_only_after_a_reload(bar: HistoryBar, recorded: FakeCluster) -> None:
    before = bar.scale
    recorded.now_s += 1
    bar.refresh()
    assert bar.scale == before
    bar.reload()
    await until(lambda: bar.scale.until_ns == recorded.now_ns)


async def test_overview_is_reloaded_when_the_visible_range_grows(
    bar: HistoryBar, recorded: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bar, "_graph_range", lambda: (recorded.now_ns - MINUTE, recorded.now_ns))
    bar.refresh()
    await until(lambda: bar.overview is not None and bar.overview.density.since_ns <= bar.shown_range[0])


async def test_click_and_each_step_of_a_drag_seek(bar: HistoryBar, sought: list[int]) -> None:
    first_ns = bar.whole[0]
    QTest.mousePress(bar, Qt.MouseButton.LeftButton, pos=QPoint(x_of(bar, first_ns + 2 * NS), 20))
    for second in (3, 4):
        QTest.mouseMove(bar, QPoint(x_of(bar, first_ns + second * NS), 20))
    QTest.mouseMove(bar, QPoint(5_000, 20))
    QTest.mouseRelease(bar, Qt.MouseButton.LeftButton)
    pixel_ns = bar.scale.span_ns / bar.scale.width_px
    expected = [first_ns + 2 * NS, first_ns + 3 * NS, first_ns + 4 * NS, bar.whole[1]]
    assert all(abs(at_ns - wanted) <= pixel_ns for at_ns, wanted in zip(sought, expected, strict=True))


KEYS: list[tuple[Qt.Key, Callable[[HistoryBar, int], int]]] = [
    (Qt.Key.Key_Left, lambda bar, at: at - bar.scale.span_ns // 100),
    (Qt.Key.Key_PageUp, lambda bar, at: at - bar.scale.span_ns // 10),
    (Qt.Key.Key_Home, lambda bar, at: bar.whole[0]),
    (Qt.Key.Key_End, lambda bar, at: bar.whole[1]),
]


@pytest.mark.parametrize(("key", "expected"), KEYS, ids=lambda value: str(getattr(value, "name", "")))
async def test_keys_seek(
    bar: HistoryBar, sought: list[int], recorded: FakeCluster, key: Qt.Key, expected: Callable[..., int]
) -> None:
    QTest.keyClick(bar, key)
    assert sought == [max(bar.whole[0], expected(bar, recorded.now_ns))]


async def test_wheel_zooms_around_the_pointer_and_0_shows_the_usual_range(bar: HistoryBar) -> None:
    before = bar.scale.span_ns
    x = x_of(bar, bar.whole[1] - NS)
    turn_wheel(bar, 1, QPoint(x, 20))
    assert bar.scale.span_ns < before
    QTest.keyClick(bar, Qt.Key.Key_0)
    assert bar.scale.span_ns == before


async def test_shift_selects_a_range_and_escape_clears_it(bar: HistoryBar, sought: list[int]) -> None:
    shift, first_ns = Qt.KeyboardModifier.ShiftModifier, bar.whole[0]
    QTest.mousePress(bar, Qt.MouseButton.LeftButton, shift, QPoint(x_of(bar, first_ns + 12 * NS), 20))
    QTest.mouseMove(bar, QPoint(x_of(bar, first_ns + 4 * NS), 20))
    QTest.mouseRelease(bar, Qt.MouseButton.LeftButton, shift)
    chosen = bar.selected_range
    assert chosen is not None
    assert [round((at_ns - first_ns) / NS) for at_ns in chosen] == [4, 12]
    QTest.keyClick(bar, Qt.Key.Key_Escape)
    assert (bar.selected_range, sought) == (None, [])


async def test_accessible_description_has_the_shown_time(bar: HistoryBar) -> None:
    bar.refresh()
    assert bar.accessibleName() == "History"
    assert "Leader node2" in bar.accessibleDescription()


# The same in words


def overview() -> RecordingOverview:
    """Twenty minutes: node1 leads for ten, no node for a second, node2 for five, then two are missing, then node1."""
    lost = FIRST + 10 * MINUTE
    counts, problems = np.full(20, 60, dtype=np.int64), np.zeros(20, dtype=np.int64)
    counts[15:17] = 0
    problems[10] = 2
    return RecordingOverview(
        FIRST,
        LAST,
        (
            LeadershipInterval("node1", 4, FIRST, lost),
            LeadershipInterval(None, 5, lost, lost + NS, outage=Outage((lost - NS, lost), lost + NS, lost + NS)),
            LeadershipInterval("node2", 5, lost + NS, FIRST + 15 * MINUTE),
            LeadershipInterval("node1", 6, FIRST + 17 * MINUTE, LAST),
        ),
        (MissingPeriod(FIRST + 15 * MINUTE, FIRST + 17 * MINUTE, Missing.NOT_RUNNING),),
        EventDensity(FIRST, MINUTE, counts, problems),
        np.array([lost, lost + NS], dtype=np.int64),
        is_whole=True,
    )


def test_description_of_a_time_has_leader_gaps_and_notes() -> None:
    scale, note = TimeScale(FIRST, LAST, 1_000), Note(1, FIRST + 10 * MINUTE, None, None, "It began here\nand so on", 1)
    words = describe_time(FIRST + 10 * MINUTE, overview(), (note,), scale, TimeStyle.UTC)
    assert words.splitlines()[1:] == [
        "No leader for 1.0 to 2.0\N{NO-BREAK SPACE}s",
        "2 critical events here",
        "Note: It began here",
    ]
    words = describe_time(FIRST + 16 * MINUTE, overview(), (note,), scale, TimeStyle.UTC)
    assert words.splitlines()[1:] == ["Not recorded: the cluster was not being monitored"]
