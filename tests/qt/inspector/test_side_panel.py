"""The side panel follows the open node, and keeps the width that the user chose."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import FakeHost, show
from tests.support.qt.user import choose_action, click
from tests.support.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
async def window(host: FakeHost, live: FakeCluster, hidden_window: MainWindow) -> MainWindow:
    """Provide a window that shows a live demo."""
    cluster = host.open(live)
    cluster.demo = FakeDemo()
    hidden_window.resize(1280, 800)
    hidden_window.show()
    hidden_window.view.navigator.show(cluster)
    return hidden_window


async def test_node_click_opens_panel_and_close_deselects(window: MainWindow) -> None:
    side = window.panels.side
    card = window.panels.nodes.cards["node2"]
    click(card)
    assert side.is_open("node") is True
    assert side.title.text() == "node2"
    click(side.close_)
    assert side.isHidden() is True
    assert window.view.node is None
    window.view.navigator.open_node("node1")
    window.view.navigator.open_node(None)
    assert side.isHidden()


async def test_enter_opens_the_node_with_the_focus(window: MainWindow) -> None:
    card = window.panels.nodes.cards["node2"]
    window.activateWindow()
    card.setFocus()
    await until(card.hasFocus)
    QTest.keyClick(card, Qt.Key.Key_Return)
    assert window.panels.side.is_open("node")


async def test_next_incident_keeps_focus_for_arrow_keys(window: MainWindow) -> None:
    window.activateWindow()
    choose_action(window.commands["events.next"])
    await until(window.panels.timeline.rows.hasFocus)


async def test_focus_returns_to_the_timeline_when_the_panel_closes(window: MainWindow) -> None:
    side = window.panels.side
    incidents = window.panels.timeline.rows
    window.activateWindow()
    window.view.navigator.open_page("inspector")
    side.close_.setFocus()
    await until(side.close_.hasFocus)
    QTest.keyClick(side.close_, Qt.Key.Key_Escape)
    assert side.isHidden() is True
    assert incidents.hasFocus() is True


async def test_shortcut_toggles_why(window: MainWindow) -> None:
    choose_action(window.commands["verdict.why"])
    assert window.panels.side.title.text() == "Why the cluster is healthy"
    choose_action(window.commands["verdict.why"])
    assert window.panels.side.isHidden()


async def test_why_is_not_offered_while_it_is_open(window: MainWindow, live: FakeCluster) -> None:
    live.now_s += 1
    live.frame("node3", "error", {"error": "Failed to retrieve cluster status", "node_stopped": True})
    live.now_s += 2
    live.tick()
    window.throttle.refresh()
    header = window.panels.header
    side = window.panels.side
    click(header.why)
    assert side.is_open("why") is True
    assert header.why.isHidden() is True
    side.setFocus()
    QTest.keyClick(window.panels.why.text, Qt.Key.Key_Escape)
    assert side.isHidden() is True
    assert header.why.isHidden() is False


async def test_other_faults_open_the_drawer(window: MainWindow) -> None:
    click(window.panels.faults)
    assert window.panels.side.is_open("demo")
    click(window.panels.faults)
    assert window.panels.side.isHidden()
    show(window.view, None)
    assert not window.panels.faults.isVisible()


async def test_escape_closes_the_panel_wherever_the_focus_is(window: MainWindow) -> None:
    window.panels.show_why()
    window.panels.faults.setFocus()
    QTest.keyClick(window.panels.faults, Qt.Key.Key_Escape)
    assert window.panels.side.isHidden()


async def test_one_escape_closes_the_panel_and_ends_a_pause(window: MainWindow) -> None:
    window.view.navigator.pause()
    window.panels.show_why()
    QTest.keyClick(window.panels.why.text, Qt.Key.Key_Escape)
    assert window.panels.side.isHidden() is True
    assert window.view.is_present is True


async def test_panel_takes_the_place_of_the_graphs_in_a_narrow_window(window: MainWindow) -> None:
    panels = window.panels
    window.resize(640, 480)
    for page in ("inspector", "demo"):
        window.view.navigator.open_page(page)
        await until(lambda: panels.side.width() == panels.width())
        assert not panels.timeline.isVisible()
    window.view.navigator.open_page(None)
    assert panels.timeline.isVisible()
    window.view.navigator.open_page("inspector")
    window.resize(1024, 600)
    await until(lambda: panels.side.width() < panels.width() / 2)
    assert panels.timeline.isVisible()


async def test_faults_are_offered_only_for_the_demo(window: MainWindow, host: FakeHost, live: FakeCluster) -> None:
    action = window.commands["panel.demo"]
    assert action.isEnabled()
    show(window.view, live.monitor)
    assert not action.isEnabled()
