"""How the height of the window is shared, and that it comes back where it was."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtWidgets import QAbstractItemView, QApplication

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.qt.graphs.placed_graph import MIN_GRAPH_PX
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.layout import (
    MIN_ROWS,
    fit_graphs,
    graphs_px,
    share_height,
)
from helios_desktop.qt.window.main_window import MainWindow
from helios_gateway.simulation.engine.faults import Stop
from tests.qt.graphs.driver import drawn
from tests.qt.user import choose_action
from tests.support.fakes import FakeCluster, show
from tests.support.waiting import until
from tests.tools.gallery.clusters import GalleryCluster, elected
from tests.tools.gallery.stage import staged
from tests.tools.gallery.states import NINE, STATES, State

pytestmark = pytest.mark.usefixtures("qapp")  # the measures follow the application's font


@given(st.integers(0, 2_000), st.integers(0, 6), st.sampled_from([1_280, 1_920, 2_560]))
def test_every_part_has_its_least_height_or_is_left_out(room: int, graphs: int, width: int) -> None:
    measures = measures_for(width)
    heights = share_height(room, graphs, measures)
    assert 0 <= heights.graphs <= graphs
    if heights.graphs:
        assert heights.graph >= MIN_GRAPH_PX
        assert room - graphs_px(*heights) >= MIN_ROWS * measures.row
    fitted = fit_graphs(room, graphs)
    assert not fitted.graphs or (fitted.graph >= MIN_GRAPH_PX and graphs_px(*fitted) <= room)


@pytest.mark.slow
async def test_layout_comes_to_rest_with_many_nodes_in_a_small_window(qapp: QApplication) -> None:
    async with staged(qapp, STATES["nine"], DARK, (960, 540)) as stage:  # it waits until nothing is painted any more
        assert len(stage.window.panels.nodes.cards) == 9


@pytest.mark.slow
@pytest.mark.parametrize("then", ["", "hold", "replay"])
async def test_seven_nodes_leave_five_rows_and_both_graphs(qapp: QApplication, then: str) -> None:
    async def seven(appender: JournalAppender) -> GalleryCluster:
        cluster = await elected(*NINE[:7], appender=appender)
        await cluster.fault(Stop(cluster.leader))
        await cluster.run(20)
        return cluster

    async with staged(qapp, State("7 nodes", seven, then=then), DARK, (1_280, 800)) as stage:
        panels = stage.window.panels
        rows = await stage.find(QAbstractItemView, panels.timeline)
        assert rows.viewport().height() >= 5 * measures_for(1_280).row
        assert len(panels.charts.graphs) == 2


@pytest.mark.slow
async def test_splitter_can_be_seen(qapp: QApplication) -> None:
    async with staged(qapp, STATES["live"], DARK) as stage:
        handle = stage.window.panels.splitter.handle(1).grab().toImage()
        assert handle.pixelColor(handle.rect().center()) == DARK.hairline


@pytest.mark.slow
async def test_node10_comes_after_node9(qapp: QApplication) -> None:
    names = [f"node{number}" for number in range(8, 13)]
    async with staged(qapp, State("node10", lambda appender: elected(*names, appender=appender)), DARK) as stage:
        panels = stage.window.panels
        cards = sorted(panels.nodes.cards.values(), key=lambda card: (card.y(), card.x()))
        assert [card.card.node for card in cards] == names


async def test_timeline_is_beside_the_graphs_in_a_very_wide_window(
    live: FakeCluster, hidden_window: MainWindow
) -> None:
    window = hidden_window
    show(window.view, live.monitor)
    window.show()
    graphs, splitter = window.panels.charts.parentWidget(), window.panels.timeline.parentWidget()
    timeline = splitter and splitter.parentWidget()
    assert graphs is not None
    assert timeline is not None
    window.resize(2_560, 1_000)
    await until(lambda: timeline.geometry().right() < graphs.x() and timeline.y() == graphs.y())
    window.resize(1_280, 1_000)
    await until(lambda: timeline.y() > graphs.geometry().bottom())


@pytest.mark.parametrize(("height", "counts"), [(800, [0, 3, 0]), (1_080, [3, 0, 3])])
async def test_lane_per_node_follows_the_height_until_the_user_chooses(
    watching: MainWindow, height: int, counts: list[int]
) -> None:
    watching.resize(1_280, height)
    charts, action = watching.panels.charts, watching.commands["graphs.lanes"]
    for count in counts:
        QApplication.sendPostedEvents()
        assert len(drawn(charts).node_lanes) == count
        assert charts.drawn[0].area.top() > (2 + count) * measures_for(1_280).lane
        choose_action(action)
        assert action.isChecked() is (count == 0)
