"""Copying selected rows as text and as JSON."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QToolTip
from pytestqt.qtbot import QtBot

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.events import plain_event
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.view import ViewContext
from tests.qt import user
from tests.qt.recorded import START_NS, Recorded, Recording
from tests.qt.scene import show, strict_tasks

SHIFT, CTRL = Qt.KeyboardModifier.ShiftModifier, Qt.KeyboardModifier.ControlModifier
STEP_NS = 1_000_000_007


def error(number: int, text: str = "") -> Event:
    """Return events of node0, node1 and node2 in turn."""
    raw = json.dumps({"type": "error", "data": {"error": text or f"fault {number}"}})
    node = f"node{number % 3}"
    return plain_event(Observation(node, 1, START_NS + number * STEP_NS, Kind.FRAME, raw), node)


@pytest.fixture
def panel(qtbot: QtBot, tmp_path: Path) -> Iterator[TimelinePanel]:
    """Give a replay of twelve errors, of which the last four are the same."""
    recording = Recording(tmp_path / "it's mine.journal")
    recording.add([error(number) for number in range(8)])
    same = error(8, "again")
    recording.add([same] * 4)
    view = ViewContext(DARK, TimeStyle.UTC)
    made = TimelinePanel(view, strict_tasks(), lambda: None)
    view.source_changed.connect(made.show_source)
    qtbot.addWidget(made)
    made.resize(900, 600)
    made.show()
    show(view, Recorded(ClusterConfig("Demo", (parse_address("gw:80"),), Credentials()), recording.path))
    made.header.choose_tab(Tab.ALL)
    qtbot.waitUntil(lambda: made.incidents.rowCount() == 12)
    yield made
    made.close_files()
    recording.close()


def click(panel: TimelinePanel, row: int, modifier: Qt.KeyboardModifier = Qt.KeyboardModifier.NoModifier) -> None:
    place = panel.incident_list.visualRect(panel.incidents.index(11 - row, 0)).center()
    QTest.mouseClick(panel.incident_list.viewport(), Qt.MouseButton.LeftButton, modifier, place)


def copied(panel: TimelinePanel, title: str) -> list[str]:
    """What the menu puts on the clipboard, line by line."""
    menu = panel.event_menu(panel.incidents.index(1, 0))
    user.choose_in(menu, title)
    return QGuiApplication.clipboard().text().splitlines()


def test_inspector_shows_the_last_clicked_of_several_selected_rows(panel: TimelinePanel) -> None:
    activated = QSignalSpy(panel.event_activated)
    click(panel, 1)
    click(panel, 3, SHIFT)
    click(panel, 6, CTRL)
    assert [activated.at(place)[0] for place in range(activated.count())] == [2, 4, 7]
    QTest.keyClick(panel.incident_list, Qt.Key.Key_C, CTRL)
    lines = QGuiApplication.clipboard().text().splitlines()
    assert [line.rpartition("fault ")[2] for line in lines] == ["6", "3", "2", "1"]
    assert lines[-1] == "2023-11-14 22:13:21.000+00:00  node1  node1 reported an error: fault 1"


def test_selection_stays_while_other_rows_are_added_and_removed(panel: TimelinePanel) -> None:
    click(panel, 1)
    click(panel, 3, SHIFT)
    panel.show_range((START_NS, START_NS + 5 * STEP_NS))
    panel.refresh()
    assert len(copied(panel, "Copy as text")) == 3


def test_json_has_all_details_of_each_event_including_repeats(panel: TimelinePanel) -> None:
    click(panel, 7)
    click(panel, 11, SHIFT)
    records = [json.loads(line) for line in copied(panel, "Copy as JSON")]
    assert [record["data"]["error"] for record in records] == [*["again"] * 4, "fault 7"]
    assert [json.loads(line)["type"] for line in copied(panel, "Copy raw message")] == ["error"] * 5


def test_copy_without_a_selection_shows_a_message(panel: TimelinePanel) -> None:
    actions = [action for action in panel.create_actions() if "Copy" in action.title]
    assert actions
    for action in actions:
        panel.header.show_message("")
        action.run()
        assert QToolTip.text() == "Nothing to copy: select a row first."


# The crosshair


def test_row_under_the_pointer_reports_its_time(panel: TimelinePanel) -> None:
    activated = QSignalSpy(panel.pointed)
    row = panel.incident_list.visualRect(panel.incidents.index(9, 0)).center()
    QTest.mouseMove(panel.incident_list.viewport(), row)
    assert activated.at(0) == [START_NS + 2 * STEP_NS]
