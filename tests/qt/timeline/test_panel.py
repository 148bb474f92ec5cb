"""The timeline panel: its three views, following and pausing, filtering, and its messages."""

import json
import random
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QPoint, QPointF, Qt
from PySide6.QtGui import QCursor, QFocusEvent, QMouseEvent
from PySide6.QtTest import QSignalSpy, QTest
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.events import plain_event
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.messages import PeerChange
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.style.theme import DARK, LIGHT
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.view import ViewContext
from tests.qt.recorded import Recorded, Recording
from tests.qt.scene import strict_tasks

START_NS = 1_700_000_000_000_000_000
CONFIG = ClusterConfig("Demo", (parse_address("http://127.0.0.1:8080"),), Credentials())


def event(number: int, event_type: str = "peer_change", node: str = "node1") -> Event:
    at_ns = START_NS + number * 1_000_000_000
    observation = Observation(node, 1, at_ns, Kind.FRAME, json.dumps({"type": event_type, "number": number}))
    return Event(event_type, at_ns, "", node, node, PeerChange(f"peer{number}", "added"), observation)


class Timeline:
    """A panel that shows all messages, and the view that it reads."""

    def __init__(self, qtbot: QtBot, source: ClusterSource | None) -> None:
        self.view = ViewContext(DARK, TimeStyle.UTC)
        self.panel = TimelinePanel(self.view, strict_tasks())
        self.panel.live_requested.connect(lambda: self.view.pause(False))
        qtbot.addWidget(self.panel)
        self.panel.resize(1_000, 320)
        self.show(source)
        self.panel.header.choose_tab(Tab.ALL)
        self.panel.show()

    def show(self, source: ClusterSource | None) -> None:
        """Show another cluster."""
        self.view.show(source)
        self.panel.show_source()

    def add(self, events: Iterable[Event]) -> None:
        """Let events arrive, and the next batch be shown."""
        assert self.view.source is not None
        self.view.source.log.extend(events)
        self.panel.hide()
        self.panel.show()

    @property
    def top(self) -> int:
        """The event in the first visible row."""
        return self.panel.model.number_at(self.panel.events.table.top_row)


@pytest.fixture
def monitor() -> Monitor:
    return Monitor(CONFIG, now_ns=lambda: START_NS, rng=random.Random(1))


@pytest.fixture
def timeline(qtbot: QtBot, monitor: Monitor) -> Timeline:
    return Timeline(qtbot, monitor)


def test_list_follows_the_newest_event(timeline: Timeline) -> None:
    table = timeline.panel.events.table
    for first, end in ((0, 100), (100, 150)):
        timeline.add([event(n) for n in range(first, end)])
        assert table.is_at_end
    assert table.newer.isHidden()


def test_scrolling_up_holds_the_rows_and_new_events_are_counted(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(100)])
    paused = QSignalSpy(timeline.view.paused)
    table = timeline.panel.events.table
    table.verticalScrollBar().setValue(20)
    assert not paused.count()
    before = timeline.top
    timeline.add([event(n) for n in range(100, 137)])
    assert timeline.top == before
    assert timeline.panel.model.rowCount() == 100
    assert table.newer.text() == "+37 new"
    table.newer.click()
    assert not timeline.view.is_paused
    assert timeline.panel.model.rowCount() == 137
    assert table.is_at_end
    assert table.newer.isHidden()


def test_list_follows_the_newest_event_in_every_size(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(30)])
    for height in (1_600, 240, 410, 200, 1_600, 333):
        timeline.panel.resize(1_000, height)
        QApplication.processEvents()
        assert (height, timeline.view.is_paused, timeline.panel.events.table.is_at_end) == (height, False, True)


def test_button_for_new_events_does_not_catch_the_second_click_of_a_double_click(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(100)])
    table = timeline.panel.events.table
    at = QPoint(table.viewport().width() // 2, table.viewport().height() - 20)
    QCursor.setPos(table.viewport().mapToGlobal(at))
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=at)
    timeline.add([event(n) for n in range(100, 110)])
    assert table.newer.isVisible()
    assert table.childAt(table.viewport().mapTo(table, at)) is table.viewport()


def test_rows_in_view_stay_when_older_events_are_dropped(qtbot: QtBot) -> None:
    log = EventLog(100)
    log.extend(event(n) for n in range(100))
    timeline = Timeline(qtbot, Recorded(CONFIG, None, log))
    timeline.panel.events.table.put_on_top(50)
    before = timeline.top
    timeline.add([event(n) for n in range(100, 130)])
    assert timeline.top == before


def test_selecting_a_row_reports_its_event_and_holds_the_rows(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(5)])
    activated = QSignalSpy(timeline.panel.event_activated)
    table = timeline.panel.events.table
    place = table.visualRect(timeline.panel.model.index(3)).center()
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert activated.at(0) == [3]
    timeline.add([event(5)])
    assert (timeline.panel.model.rowCount(), timeline.view.is_paused) == (5, False)


@pytest.mark.parametrize("newer", [0, 1, 30])
def test_mouse_press_selects_the_row_under_the_pointer_while_rows_arrive(timeline: Timeline, newer: int) -> None:
    panel, table = timeline.panel, timeline.panel.events.table
    viewport, log = table.viewport(), panel.events.feed.log
    timeline.add([event(number) for number in range(100)])
    viewport.grab()
    first, second = (QPoint(200, viewport.height() // 2 + below) for below in (-table.rowHeight(0), 0))
    seen = [panel.model.number_at(table.rowAt(at.y())) for at in (first, second)]
    # These are in the model, but not on the screen yet, when the button is pressed.
    log.extend([event(number) for number in range(100, 100 + newer)])
    panel.events.pause(False)
    QTest.mousePress(viewport, Qt.MouseButton.LeftButton, pos=first)

    def selected() -> list[int]:
        return [panel.model.number_at(index.row()) for index in table.selectionModel().selectedRows()]

    assert selected() == seen[:1]
    log.extend([event(number) for number in range(200, 230)])
    QTest.mouseMove(viewport, second)
    QTest.mouseRelease(viewport, Qt.MouseButton.LeftButton, pos=second)
    assert selected() == list(range(seen[0], seen[1] + 1))


def test_mouse_press_selects_what_was_on_screen_although_rows_were_painted_while_it_waited(
    timeline: Timeline, qtbot: QtBot
) -> None:
    panel, viewport = timeline.panel, timeline.panel.events.table.viewport()
    timeline.add([event(number) for number in range(100)])
    viewport.grab()
    at = QPointF(200, viewport.height() // 2)
    seen = panel.model.number_at(panel.events.table.rowAt(int(at.y())))
    pressed_ms = time.monotonic_ns() // 1_000_000
    qtbot.waitUntil(lambda: time.monotonic_ns() // 1_000_000 > pressed_ms)
    panel.events.feed.log.extend([event(number) for number in range(100, 130)])
    panel.events.pause(False)
    viewport.grab()
    left, none = Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier
    press = QMouseEvent(QEvent.Type.MouseButtonPress, at, viewport.mapToGlobal(at), left, left, none)
    press.setTimestamp(pressed_ms)
    QApplication.sendEvent(viewport, press)
    assert panel.events.selected == seen


def test_selected_event_stays_selected_while_the_filter_changes(timeline: Timeline) -> None:
    timeline.add([event(0), event(1, "pong"), event(2), event(3, "pong"), event(4)])
    panel, table = timeline.panel, timeline.panel.events.table
    panel.header.choose(EventFilter(hidden_types=frozenset({"pong"})))
    panel.select(2)
    activated = QSignalSpy(panel.event_activated)
    assert table.currentIndex().row() == 1
    panel.header.choose(EventFilter())
    assert table.currentIndex().row() == 2
    panel.header.choose(EventFilter(types=frozenset({"pong"})))
    assert not table.currentIndex().isValid()
    assert "hidden by the filter" in table.notice.text()
    panel.header.choose(EventFilter())
    assert table.currentIndex().row() == 2
    assert activated.count() == 0  # the user did none of this in the list


def test_selected_event_that_was_dropped_is_reported(qtbot: QtBot) -> None:
    log = EventLog(10)
    log.extend(event(n) for n in range(10))
    timeline = Timeline(qtbot, Recorded(CONFIG, None, log))
    timeline.panel.resize(1_000, 140)
    timeline.panel.select(2)
    timeline.add([event(n) for n in range(10, 15)])
    assert not timeline.panel.events.table.currentIndex().isValid()
    assert "The selected event was dropped" in timeline.panel.events.table.notice.text()


def test_home_end_and_enter(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(100)])
    panel, table = timeline.panel, timeline.panel.events.table
    activated, inspected = QSignalSpy(panel.event_activated), QSignalSpy(panel.inspect_requested)
    QTest.keyClick(table, Qt.Key.Key_Home)
    assert activated.at(0) == [0]
    assert timeline.top == 0
    QTest.keyClick(table, Qt.Key.Key_Return)
    assert inspected.at(0) == [0]
    QTest.keyClick(table, Qt.Key.Key_End)
    assert table.is_at_end


def test_focus_selects_nothing_and_the_first_arrow_starts_in_view(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(100)])
    activated = QSignalSpy(timeline.panel.event_activated)
    timeline.panel.events.table.setFocus()
    QTest.keyClick(timeline.panel.events.table, Qt.Key.Key_Space)  # belongs to the window
    assert activated.count() == 0
    QTest.keyClick(timeline.panel.events.table, Qt.Key.Key_Up)
    assert activated.at(0)[0] >= 98


def test_typed_filter_applies_after_a_pause_and_escape_clears_it(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(20)])
    header = timeline.panel.header
    assert header.search.isHidden()
    header.focus_search()
    QTest.keyClicks(header.search, "type:peer_change PEER17")
    qtbot.waitUntil(lambda: timeline.panel.model.rowCount() == 1)
    assert header.message.text() == "1 match"
    QTest.keyClick(header.search, Qt.Key.Key_Escape)
    qtbot.waitUntil(lambda: timeline.panel.model.rowCount() == 20)


def test_keys_and_values_of_the_filter_are_completed(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(0), event(1, "leader_lost")])
    header = timeline.panel.header
    header.focus_search()
    # Without a window manager, nothing gives the window the focus.
    QApplication.sendEvent(header.search, QFocusEvent(QEvent.Type.FocusIn))
    popup = header.search.completer().popup()
    assert popup is not None
    for typed, text in (("ty", "type:"), ("leader_lo", "type:leader_lost")):
        QTest.keyClicks(header.search, typed)
        assert popup.isVisible()
        for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
            QTest.keyClick(popup, key)
        assert header.search.text() == text
    qtbot.waitUntil(lambda: tuple(timeline.panel.model.rows.numbers) == (1,))


def test_mistake_in_the_filter_is_explained_and_the_last_filter_stays(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(20)])
    header = timeline.panel.header
    header.choose(EventFilter(pattern="peer1$"))
    assert timeline.panel.model.rowCount() == 0  # the summary ends with "added"
    header.choose(EventFilter(pattern="peer1 "))

    def is_written(reason: str) -> bool:
        return reason in header.message.accessibleName()

    for text, reason in (("/peer(/", "not a valid regular expression"), ("severity:loud", "Unknown severity")):
        header.search.clear()
        QTest.keyClicks(header.search, text)
        qtbot.waitUntil(partial(is_written, reason))
    assert header.message.property("kind") == "problem"


def test_menus_write_the_text_of_the_filter(timeline: Timeline) -> None:
    timeline.add([event(0, node="node1"), event(1, node="node2")])
    panel = timeline.panel
    actions = {action.text(): action for action in panel.event_menu(0).actions() if action.text()}
    actions["Not node1"].trigger()
    assert panel.header.search.text() == "-node:node1"
    assert tuple(panel.model.rows.numbers) == (1,)
    actions["Only node1"].trigger()
    assert panel.header.search.text() == "node:node1"
    assert panel.header.nodes.text() == "node1"
    panel.header.nodes.click()
    assert panel.header.search.text() == ""
    assert panel.model.rowCount() == 2


def test_opening_a_node_shows_what_concerns_it(timeline: Timeline) -> None:
    timeline.add([event(0, node="node1"), event(1, node="node2")])
    timeline.view.open_node("node2")
    assert tuple(timeline.panel.model.rows.numbers) == (1,)
    timeline.panel.header.nodes.click()
    assert timeline.view.node is None
    assert timeline.panel.model.rowCount() == 2


def test_empty_timeline_says_why(timeline: Timeline) -> None:
    notice = timeline.panel.events.table.notice
    assert "No events yet" in notice.text()
    timeline.add([event(0, "pong")])
    timeline.panel.header.choose(EventFilter(text="absent"))
    assert "No events match the filter" in notice.text()
    timeline.show(None)
    assert "not connected" in notice.text()


def test_batches_are_shown_ten_times_a_second_and_none_is_forgotten(
    timeline: Timeline, monitor: Monitor, qtbot: QtBot
) -> None:
    for number in range(2):
        monitor.log.extend([event(number)])
        timeline.panel.refresh()
        assert timeline.panel.model.rowCount() == 1
    qtbot.waitUntil(lambda: timeline.panel.model.rowCount() == 2)


def test_long_search_continues_by_itself_and_says_so(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(9_000)])
    header = timeline.panel.header
    header.choose(EventFilter(text="peer"))
    assert "searching" in header.message.text()
    assert not header.stop.isHidden()
    qtbot.waitUntil(lambda: timeline.panel.model.rowCount() == 9_000)
    qtbot.waitUntil(lambda: "searching" not in header.message.text())
    assert header.stop.isHidden()


def test_theme_and_time_format_can_change_at_any_time(timeline: Timeline) -> None:
    timeline.add([event(0), event(1, "gap"), event(2, "leader_lost")])
    dark = timeline.panel.grab().toImage()
    timeline.view.set_appearance(LIGHT, TimeStyle.LOCAL)
    assert timeline.panel.grab().toImage() != dark


def test_only_whole_rows_are_shown(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(100)])
    table = timeline.panel.events.table
    for height in (200, 211, 333):
        timeline.panel.resize(1_000, height)
        qtbot.waitUntil(lambda: table.viewport().height() % table.rowHeight(0) == 0)


# With a journal


class Past:
    """A timeline over a journal, and how to wait for it."""

    def __init__(self, qtbot: QtBot, folder: Path) -> None:
        self._qtbot = qtbot
        self.recording = Recording(folder / "test.journal")
        self.timeline = Timeline(qtbot, None)
        self.panel = self.timeline.panel

    def watch(self, events: Sequence[Event], capacity: int | None = 40) -> Recorded:
        """Record these, and show them: live with the last of them in memory, or for None as a replay."""
        self.recording.add(events)
        log = None
        if capacity is not None:
            log = EventLog(capacity, start=1)
            log.extend(events)
        source = Recorded(CONFIG, self.recording.path, log)
        if log is not None:
            source.recording = self.recording.status
        self.timeline.show(source)
        self.wait()
        return source

    def wait(self) -> None:
        """Wait until all rows are loaded."""
        self._qtbot.waitUntil(lambda: not self.panel.events.feed.is_searching)


@pytest.fixture
def past(qtbot: QtBot, tmp_path: Path) -> Iterator[Past]:
    made = Past(qtbot, tmp_path)
    yield made
    worker = made.panel.events.feed.worker
    made.panel.close_files()
    if worker is not None:
        worker.join(10)
    made.recording.close()


def frame(number: int, event_type: str = "error", text: str = "", node: str = "node1") -> Event:
    raw = json.dumps({"type": event_type, "data": {"error": text or f"fault {number}"}})
    return plain_event(Observation(node, 1, START_NS + number * 1_000_000_000, Kind.FRAME, raw), node)


def test_numbers_of_64_bits_are_carried_whole(qtbot: QtBot, tmp_path: Path) -> None:
    first = 1_790_000_000_000_000
    past = Past(qtbot, tmp_path)
    past.recording.close()
    past.recording = Recording(tmp_path / "late.journal", first)
    past.watch([frame(n) for n in range(3)], capacity=None)
    activated = QSignalSpy(past.panel.event_activated)
    past.panel.events.table.setFocus()
    QTest.keyClick(past.panel.events.table, Qt.Key.Key_Up)
    assert activated.at(0) == [first + 2]
    past.panel.close_files()
    past.recording.close()


def test_repeats_share_a_row_that_can_be_expanded(past: Past) -> None:
    past.watch([frame(1), *(frame(n, text="again") for n in range(2, 9)), frame(9)])
    panel = past.panel
    assert panel.model.rowCount() == 3
    panel.select(4)
    panel.events.table.doubleClicked.emit(panel.model.index(1))
    assert panel.model.rowCount() == 9
    assert panel.events.table.currentIndex().row() == 3
    QTest.keyClick(panel.events.table, Qt.Key.Key_Left)
    assert panel.model.rowCount() == 3
    actions = {action.text(): action for action in panel.event_menu(1).actions()}
    actions["Expand 7"].trigger()
    assert panel.model.rowCount() == 9


def test_replay_is_followed_until_the_user_scrolls_away(past: Past) -> None:
    panel, table = past.panel, past.panel.events.table
    past.watch([frame(n) for n in range(1_000)], capacity=None)
    for at_s in (10, 500, 11):
        panel.set_instant(START_NS + at_s * 1_000_000_000)
        row = panel.model.instant_row
        assert row is not None
        assert panel.model.number_at(row) == at_s + 1
        assert table.rows_in_view[0] <= row <= table.rows_in_view[1]
    table.put_on_top(400)
    panel.set_instant(START_NS + 12_000_000_000)
    assert past.timeline.top == 401
    table.newer.click()
    assert table.top_row <= 12


def test_events_in_memory_stay_when_recording_ends(past: Past) -> None:
    source = past.watch([frame(n) for n in range(200)])
    source.history, source.recording = None, None
    past.panel.refresh()
    past.wait()
    assert tuple(past.panel.model.rows.numbers) == tuple(range(161, 201))


@pytest.mark.parametrize("is_paused", [False, True])
def test_events_that_arrive_while_hidden_are_complete(past: Past, is_paused: bool) -> None:
    source = past.watch([frame(n) for n in range(100)])
    past.timeline.view.pause(is_paused)
    past.panel.hide()
    night = [frame(n) for n in range(100, 500)]
    source.log.extend(night)
    past.recording.add(night)
    past.panel.show()
    if is_paused:
        assert past.panel.model.rows.numbers.tolist()[-1] == 100
        past.timeline.view.pause(False)
    past.wait()
    assert tuple(past.panel.model.rows.numbers) == tuple(range(1, 501))
    assert past.panel.events.table.is_at_end


def test_unreadable_journal_is_reported(past: Past, tmp_path: Path, qtbot: QtBot) -> None:
    log = EventLog(50, start=1)
    log.extend([frame(n) for n in range(5)])
    past.timeline.show(Recorded(CONFIG, tmp_path / "absent.journal", log))
    message = past.panel.header.message
    qtbot.waitUntil(lambda: message.accessibleName().startswith("Cannot read older events: "))
    assert past.panel.model.rowCount() == 5
