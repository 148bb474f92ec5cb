"""The *Messages* tab, the link to it, and the header that stays still."""

import pytest
from PySide6.QtCore import QPoint, QRect, Qt
from PySide6.QtTest import QSignalSpy
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.timeline.row import Row
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.steps import wait_for_timeline
from tests.support.waiting import until
from tests.tiers import slow_except


@pytest.fixture
async def window(window: MainWindow, live: FakeCluster) -> MainWindow:
    window.resize(1280, 800)
    live.frame("node2", "pong", {})
    show(window.view, live.monitor)
    await settle(window)
    return window


async def settle(window: MainWindow) -> None:
    await wait_for_timeline(window)
    for _level in range(3):
        QApplication.sendPostedEvents()


async def listed(window: MainWindow, typed: str = "") -> list[Row]:
    search = window.panels.timeline.header.search
    user.fill(search, typed)
    user.press(search, "Return")
    await settle(window)
    return [line.row for line in window.panels.timeline.model.lines]


def click_tab(window: MainWindow, index: int) -> None:
    tabs = window.panels.timeline.header.tabs
    user.click(tabs, tabs.tabRect(index).center())


async def test_messages_are_ungrouped_and_name_their_sender(window: MainWindow, live: FakeCluster) -> None:
    for _repeat in range(2):
        live.frame("node3", "error", {"error": "disk full"})
    live.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node4"})
    click_tab(window, 1)

    rows = await listed(window)

    assert [(*row.nodes, row.type, row.text) for row in rows[:3]] == [
        ("node1", "peer_change", "node4 added"),
        ("node3", "error", "disk full"),
        ("node3", "error", "disk full"),
    ]
    assert {row.type for row in rows[3:]} == {"status"}
    spoken = window.panels.timeline.model.index(0).data(Qt.ItemDataRole.AccessibleTextRole)
    assert spoken.endswith("node1  peer_change  node4 added")

    assert [row.type for row in await listed(window, "node:node1")] == ["peer_change", "status"]
    assert window.panels.timeline.header.message.text() == "2 matches"
    assert not await listed(window, "node:node4")
    assert [row.nodes for row in await listed(window, "pon")] == [("node2",)]


async def test_filtered_export_has_the_listed_messages(window: MainWindow, live: FakeCluster) -> None:
    live.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node4"})
    click_tab(window, 1)
    rows = await listed(window, "node:node1")

    dialog = window.panels.timeline.open_export()
    assert dialog is not None
    await until(dialog.size_note.text)

    assert dialog.size_note.text().startswith(f"{len(rows)} rows")
    assert "node4 was added" in dialog.preview.toPlainText()
    dialog.reject()


async def test_enter_presses_a_corner_button(window: MainWindow) -> None:
    timeline = window.panels.timeline
    requests = QSignalSpy(timeline.new_incident_requested)
    window.panels.show_alert_counts(unseen=3, elsewhere=0)
    timeline.rows.setCurrentIndex(timeline.model.index(0))
    timeline.rows.corner.unseen_button.setFocus()

    user.press(window, "Return")

    assert requests.count() == 1


async def test_consecutive_uptimes_differ(window: MainWindow, live: FakeCluster) -> None:
    for uptime in ("26h0m5s", "26h0m10s"):
        live.now_s += 5
        live.frame("node1", "uptime", {"node_id": "node1", "current_uptime": uptime})
    click_tab(window, 1)

    assert [row.plain_text for row in await listed(window, "type:uptime")] == ["up 1 d 2 h 10 s", "up 1 d 2 h 5 s"]


async def test_link_counts_routine_messages_and_opens_them(window: MainWindow) -> None:
    timeline = window.panels.timeline
    link = timeline.rows.messages
    assert link.text() == "3 routine messages received. Show messages"

    timeline.rows.setFocus()
    user.press(window, "Tab")
    assert link.hasFocus()
    user.press(window, "Return")
    await settle(window)

    assert len(timeline.page.rows) == 3
    assert timeline.header.tabs.shows_messages
    assert not link.isVisible()


async def test_tab_is_remembered_per_cluster(window: MainWindow, live: FakeCluster) -> None:
    tabs = window.panels.timeline.header.tabs
    other = FakeCluster("http://127.0.0.1:9090")
    user.press(window, "Ctrl+Shift+M")

    for cluster, shows_messages in (other, False), (live, True):
        show(window.view, cluster.monitor)
        await settle(window)
        assert tabs.shows_messages is shows_messages


@pytest.mark.parametrize("width", slow_except([800, 1280, 1920], 1280))
async def test_header_stays_still(window: MainWindow, live: FakeCluster, width: int) -> None:
    timeline = window.panels.timeline
    header = timeline.header

    def places() -> dict[QWidget, QRect]:
        parts = (part for part in header.findChildren(QWidget) if part.isVisible())
        return {part: QRect(part.mapTo(header, QPoint()), part.size()) for part in parts}

    live.frame("node1", "error", {"error": "first"})  # a kind's first event can bring its chip out of the menu
    window.resize(width, 800)
    await settle(window)
    before = places()
    assert header.search in before

    window.view.navigator.select_range((live.now_s - 1, live.now_s))
    live.now_s += 2
    for number in range(120):
        live.frame("node1", "error", {"error": f"error {number}"})
    window.panels.show_alert_counts(unseen=3, elsewhere=0)
    await settle(window)
    assert timeline.rows.corner.unseen_button.text() == "3 new"
    assert timeline.rows.corner.newer.isVisible()
    assert places() == before

    window.view.navigator.go_live()
    await settle(window)
    assert timeline.page.rows[0].at_ns == live.now_s * NS
    assert places() == before


async def test_filter_matches_are_highlighted(window: MainWindow, live: FakeCluster) -> None:
    live.frame("node3", "error", {"error": "disk full"})
    viewport = window.panels.timeline.rows.viewport()

    # Both filters list the same row, but only a word is highlighted.
    plain_rows = await listed(window, "type:error")
    plain = viewport.grab(QRect(0, 0, 600, 20)).toImage()
    assert await listed(window, "type:error disk") == plain_rows
    assert viewport.grab(QRect(0, 0, 600, 20)).toImage() != plain
