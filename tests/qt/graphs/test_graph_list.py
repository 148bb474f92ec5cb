"""Custom metrics and more graphs: their values, and the click that adds or removes a graph."""

import pytest
import pytest_asyncio
from PySide6.QtCore import QModelIndex, Qt
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QApplication, QMenu
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.observation import Phase
from helios_desktop.qt.graphs.graph_list import GraphList
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.fakes import NS, START_S, FakeCluster, show
from tests.support.qt import user
from tests.support.qt.graphs import drawn, place
from tests.support.qt.steps import arrived
from tests.support.recordings import go_on
from tests.support.waiting import until

NODES = ("node1", "node2", "node3")


def report(fake: FakeCluster, steps: int) -> None:
    """Let a counter grow by 27 per second, and a gauge differ between the nodes."""
    for _step in range(steps):
        fake.now_s += 5
        for number, node in enumerate(NODES):
            fake.status(node)
            requests = {"type": "counter", "value": 27 * round(fake.now_s % 1_000)}
            fake.frame(node, "custom_metrics", {"requests": requests, "sessions": {"type": "gauge", "value": number}})
        fake.tick()


@pytest_asyncio.fixture
async def window(qapp: QApplication, live: FakeCluster, hidden_window: MainWindow) -> MainWindow:
    report(live, 4)
    hidden_window.resize(1_366, 768)
    show(hidden_window.view, live.monitor)
    hidden_window.show()
    qapp.processEvents()
    return hidden_window


def row(window: MainWindow, title: str) -> QModelIndex:
    listed = window.panels.graph_list
    return listed.indexFromItem(listed.findItems(title, Qt.MatchFlag.MatchExactly)[0])


def text(window: MainWindow, title: str) -> str:
    cells = map(row(window, title).siblingAtColumn, range(5))
    texts = (cell.data() or cell.data(Qt.ItemDataRole.AccessibleTextRole) for cell in cells)
    return ", ".join(filter(None, texts)).replace("\xa0", " ")


def click(window: MainWindow, title: str, column: int = 0) -> None:
    listed = window.panels.graph_list
    listed.scrollTo(row(window, title))
    at = listed.visualRect(row(window, title).siblingAtColumn(column)).center()
    QTest.mouseClick(listed.viewport(), Qt.MouseButton.LeftButton, pos=at)
    QApplication.processEvents()


def in_view(window: MainWindow) -> list[str]:
    return [graph.definition.title for graph in window.panels.charts.graphs]


@pytest.mark.slow
async def test_custom_metrics_have_values_and_rates_until_they_are_old(window: MainWindow, live: FakeCluster) -> None:
    assert text(window, "requests") == "requests, 540, +27 /s, add graph"
    assert text(window, "sessions") == "sessions, 2, on node3, add graph"
    go_on(live, 60)
    window.panels.charts.redraw()
    QApplication.sendPostedEvents()
    assert text(window, "requests") == "requests, 540, unchanged 1 min, add graph"
    live.wait(60)
    window.panels.charts.redraw()
    QApplication.sendPostedEvents()
    assert text(window, "requests") == "requests, 540, 2 min old, add graph"


@pytest.mark.slow
async def test_lag_agrees_with_the_nodes_although_calm_graphs_are_drawn_rarely(
    window: MainWindow, live: FakeCluster
) -> None:
    report(live, 70)
    window.throttle.refresh()
    assert window.view.is_stable
    live.now_s += 2
    live.status("node2", commit=104_218)
    window.throttle.refresh()
    assert window.view.state.nodes["node2"].lag == 3
    assert text(window, "Lag").startswith("Lag, 3,")


@pytest.mark.slow
async def test_lag_is_old_without_a_leader(window: MainWindow, live: FakeCluster) -> None:
    live.now_s += 1
    for node in NODES:
        live.status(node, leader="", term=5)
    window.throttle.refresh()
    assert text(window, "Lag").endswith(" old, add graph")


@pytest.mark.slow
async def test_click_adds_a_graph_and_removes_it_also_if_there_is_no_room(window: MainWindow) -> None:
    usual = in_view(window)
    for title in ("requests", "sessions", "Lag"):
        click(window, title)
        assert in_view(window)[0] == usual[0]
        assert in_view(window)[-1] == title
        assert text(window, title).endswith("remove graph")
    assert window.panels.timeline.rows.height() >= 3 * 26
    for title in ("Lag", "sessions", "requests"):
        click(window, title)
    assert in_view(window) == usual


@pytest.mark.slow
async def test_metric_that_is_turned_off_leads_to_the_subscriptions(window: MainWindow, live: FakeCluster) -> None:
    live.sent_subscribe("node1", ALL_TOPICS - {Topic.CUSTOM_METRICS})
    window.panels.charts.redraw()
    QApplication.sendPostedEvents()
    assert text(window, "requests") == "requests, Turned off, add graph"
    requested = QSignalSpy(window.view.subscriptions_requested)
    click(window, "requests", column=2)
    assert requested.count() == 1
    assert "requests" not in in_view(window)


@pytest.mark.slow
async def test_list_becomes_a_menu_beside_the_side_panel(window: MainWindow) -> None:
    panels = window.panels
    button = window.panels.timeline.header.more_graphs
    assert panels.graph_list.isVisible() is True
    assert button.isVisible() is False
    window.view.navigator.open_page("inspector")
    assert panels.graph_list.isVisible() is False
    assert button.isVisible() is True
    user.click(button)
    (menu,) = button.findChildren(QMenu)
    user.choose(menu, "sessions\t2")
    assert "sessions" in in_view(window)
    user.click(button)
    checked = [action.text() for action in button.findChildren(QMenu)[-1].actions() if action.isChecked()]
    assert checked == ["sessions\t2"]
    user.press(button.findChildren(QMenu)[-1], "Esc")
    window.view.navigator.open_page(None)
    assert panels.graph_list.isVisible()


@pytest.mark.slow
async def test_added_graph_replaces_none_below_the_title_bar_of_a_small_screen(window: MainWindow) -> None:
    window.resize(1_366, 740)
    QApplication.processEvents()
    usual = in_view(window)
    click(window, "requests")
    assert in_view(window) == [*usual, "requests"]


@pytest.mark.slow
async def test_click_on_a_graph_scrolls_the_timeline_to_its_time(window: MainWindow, live: FakeCluster) -> None:
    timeline = window.panels.timeline
    charts = window.panels.charts
    early_s = live.now_s + 5
    for number in range(30):
        report(live, 1)
        live.frame("node1", "error", {"message": f"failure {'x' * number}"})
    window.throttle.refresh()
    bar = timeline.rows.verticalScrollBar()
    await until(lambda: bar.maximum() > 0)
    user.click(charts, place(charts, early_s))
    await until(lambda: bar.value() > bar.maximum() / 2)
    user.press(charts, "0")
    await until(lambda: bar.value() == 0)


@pytest.mark.slow
async def test_rows_stay_in_order_while_headings_change_at_any_height(window: MainWindow, live: FakeCluster) -> None:
    listed = window.panels.graph_list
    charts = window.panels.charts
    listed.setCurrentIndex(row(window, "sessions"))

    def titles() -> list[str]:
        charts.redraw()
        QApplication.sendPostedEvents()
        return [listed.model().index(at, 0).data() for at in range(listed.topLevelItemCount())]

    before = titles()
    for count in range(2, len(before) + 1):  # the scroll bar comes and goes in the middle of a change
        listed.setFixedHeight(count * listed.sizeHintForRow(0) + 4)
        QApplication.sendPostedEvents()
        listed.scrollToBottom()
        position = listed.verticalScrollBar().value()
        charts.range.select(live.now_s - 20, live.now_s - 2)
        assert titles()[0].startswith("Custom metrics · Values at ")
        assert listed.isFirstColumnSpanned(0, QModelIndex())
        charts.range.follow(60)
        assert titles() == before
        assert listed.currentIndex().data() == "sessions"
        assert listed.verticalScrollBar().value() == position


@pytest.fixture
def listed(panel: GraphsPanel, live: FakeCluster, qtbot: QtBot) -> GraphList:
    """Return a list in a window of its own, which is not shown yet."""
    show(panel.view, live.monitor)
    made = GraphList(panel)
    made.setParent(None)
    qtbot.addWidget(made)
    made.resize(500, 300)
    return made


@pytest.mark.slow
def test_list_is_used_by_keyboard_and_dims_old_values(listed: GraphList, panel: GraphsPanel, live: FakeCluster) -> None:
    report(live, 3)
    drawn(panel)
    listed.show()
    items = {key.title: item for key, item in listed.rows.items()}
    theme = panel.view.theme
    for title, item in items.items():
        assert item.isDisabled() == item.font(0).bold() == (title in ("Custom metrics", "More graphs"))
    listed.setCurrentIndex(QModelIndex())
    QTest.keyClick(listed, Qt.Key.Key_Return)
    listed.setCurrentItem(items["requests"])
    QTest.keyClick(listed, Qt.Key.Key_Down)
    item = items["sessions"]
    assert not item.icon(4).isNull()
    assert (
        item.data(2, Qt.ItemDataRole.TextAlignmentRole) == Qt.AlignmentFlag.AlignRight | Qt.AlignmentFlag.AlignVCenter
    )
    assert [item.foreground(at).color() for at in (0, 2, 3)] == [theme.text, theme.text, theme.text_tertiary]
    for key, action in (Qt.Key.Key_Return, "remove"), (Qt.Key.Key_Space, "add"):
        QTest.keyClick(listed, key)
        assert drawn(panel).shown.has("metric:gauge:sessions") == (action == "remove")
        assert f"Click to {action} its graph." in listed.currentIndex().data(Qt.ItemDataRole.ToolTipRole)
    listed.hide()
    live.wait(60)
    panel.refresh()
    listed.show()
    assert listed.currentIndex().siblingAtColumn(2).data(Qt.ItemDataRole.ForegroundRole).color() == theme.text_tertiary
    listed.resize(500, 2 * listed.sizeHintForRow(0))
    QApplication.processEvents()
    assert listed.viewport().rect().contains(listed.visualRect(listed.currentIndex()).center())


@pytest.mark.slow
def test_sparkline_rises_within_its_cell(listed: GraphList, panel: GraphsPanel, live: FakeCluster) -> None:
    for value in [-10] * 8 + [10] * 4:
        live.frame("node1", "custom_metrics", {"balance": {"type": "gauge", "value": value}})
        go_on(live, 5)
    panel.range.follow(60)
    drawn(panel)
    listed.setStyleSheet("QTreeView::item { height: 40px }")
    listed.show()
    cell = listed.viewport().grab(listed.visualRect(listed.model().index(1, 1))).toImage()
    for share, height in (0.2, cell.height() - 7), (0.3, cell.height() - 7), (0.85, 6):
        x = round(share * cell.width())
        inked = [y for y in range(3, cell.height() - 3) if cell.pixel(x, y) != cell.pixel(x, 3)]
        assert min(inked) == pytest.approx(height, abs=1)


@pytest.mark.slow
def test_listed_values_follow_the_selected_time(listed: GraphList, panel: GraphsPanel, live: FakeCluster) -> None:
    report(live, 3)
    panel.range.select(START_S, START_S + 20)
    drawn(panel)
    listed.show()
    model = listed.model()
    assert model.index(0, 0).data() == "Custom metrics"
    assert model.index(1, 2).data() == "405"
    for second, time in (5, "22:13:25"), (10, "22:13:30"):
        panel.pin_at((START_S + second) * NS)
        drawn(panel)
        assert model.index(0, 0).data() == f"Custom metrics · Values at {time}"
        assert model.index(1, 2).data() == str(27 * second)


@pytest.mark.slow
def test_sparklines_give_way_before_the_longest_name_is_cut(
    listed: GraphList, panel: GraphsPanel, live: FakeCluster
) -> None:
    name = "requests_waiting_in_the_queue"
    live.frame("node1", "custom_metrics", {name: {"type": "gauge", "value": 5}})
    listed.show()
    hidden: list[bool] = []
    for width in range(550, 200, -25):
        listed.resize(width, 300)
        panel.redraw()
        QApplication.processEvents()
        hidden.append(listed.isColumnHidden(1))
        assert hidden[-1] or listed.columnWidth(0) > listed.fontMetrics().horizontalAdvance(name)
    assert hidden[0] is False
    assert hidden[-1] is True


def test_only_graphs_with_data_are_offered(listed: GraphList, panel: GraphsPanel, live: FakeCluster) -> None:
    alone = FakeCluster()
    alone.phase("node1", Phase.LIVE)
    alone.status("node1")
    listed.show()
    for cluster, titles in (alone, ["Term"]), (live, ["Lag", "Term"]):
        show(panel.view, cluster.monitor)
        drawn(panel)
        assert [graph.title for graph in listed.rows] == ["More graphs", *titles]


@pytest.mark.slow
async def test_filter_finds_a_metric_without_a_history_and_a_click_draws_it(
    window: MainWindow, recorded: FakeCluster
) -> None:
    for backlog in (7, 900):
        table = {f"gauge_{number}": {"type": "gauge", "value": 1} for number in range(199)}
        recorded.frame("node3", "custom_metrics", table | {"backlog": {"type": "gauge", "value": backlog}})
        go_on(recorded, 10, leader="node2", term=5, nodes=("node2", "node3"))
    window.resize(1440, 900)
    show(window.view, recorded.monitor)
    charts = drawn(window.panels.charts)
    listed = window.panels.graph_list

    def texts() -> list[tuple[str, str]]:
        drawn(charts)
        return [(row.title, item.text(2)) for row, item in listed.rows.items()]

    user.fill(listed.filter, "BACK")
    assert texts() == [("Custom metrics  ·  History for 64 of 200", ""), ("backlog", "900")]
    window.view.navigator.select_time(recorded.now_ns - 15 * NS)
    await arrived(window)
    assert texts()[1] == ("backlog", "7")
    window.view.navigator.go_live()
    user.click_row(listed, listed.model().index(1, 0))
    assert drawn(charts).graphs[-1].current == {"node3": 900}


@pytest.mark.slow
@pytest.mark.parametrize("size", [(1_366, 700), (1_280, 800), (1_440, 900), (1_920, 1_080)])
async def test_adding_graphs_moves_no_row(window: MainWindow, size: tuple[int, int]) -> None:
    graph_list = window.panels.graph_list

    def tops() -> list[int]:
        corners = (graph_list.visualRect(row(window, title)).topLeft() for title in ("requests", "Lag"))
        return [graph_list.mapTo(window, corner).y() for corner in corners]

    window.resize(*size)
    QApplication.processEvents()
    before = tops()
    for title in ("requests", "sessions"):
        click(window, title)
        assert title in in_view(window)
        assert tops() == before


@pytest.mark.slow
async def test_old_rate_shows_its_age(window: MainWindow, live: FakeCluster) -> None:
    for total, quiet_s in (2, 40), (62, 25):
        live.frame("node1", "custom_metrics", {"errors": {"type": "counter", "value": total}})
        go_on(live, quiet_s)
    window.panels.charts.redraw()
    QApplication.sendPostedEvents()
    assert text(window, "errors") == "errors, 62, +1.5 /s, 25 s ago, add graph"
