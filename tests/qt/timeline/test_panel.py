"""The timeline panel: its three views, following and pausing, filtering, and its messages."""

import json
import random
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path

import pytest
from PySide6.QtCore import QEvent, QPointF, Qt
from PySide6.QtGui import QFocusEvent, QMouseEvent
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
from helios_desktop.qt.timeline import messages
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.view import ViewContext
from tests.qt import user
from tests.qt.recorded import Recorded, Recording
from tests.qt.scene import show, strict_tasks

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
        self.panel = TimelinePanel(self.view, strict_tasks(), lambda: None)
        self.view.source_changed.connect(self.panel.show_source)
        qtbot.addWidget(self.panel)
        self.panel.resize(1_000, 320)
        self.show(source)
        self.panel.header.choose_tab(Tab.ALL)
        self.panel.show()

    def show(self, source: ClusterSource | None) -> None:
        """Show another cluster."""
        show(self.view, source)

    def add(self, events: Iterable[Event]) -> None:
        """Let events arrive, and the next batch be shown."""
        assert self.view.source is not None
        self.view.source.log.extend(events)
        self.panel.hide()
        self.panel.show()
        self.panel.refresh()
        self.panel.grab()

    @property
    def numbers(self) -> list[int | None]:
        """The events in the list, from the top."""
        return [entry.number for entry in self.panel.incidents.entries]


@pytest.fixture
def monitor() -> Monitor:
    return Monitor(CONFIG, now_ns=lambda: START_NS, rng=random.Random(1))


@pytest.fixture
def timeline(qtbot: QtBot, monitor: Monitor) -> Timeline:
    return Timeline(qtbot, monitor)


def test_scrolling_down_holds_the_rows_and_new_events_are_counted(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(100)])
    paused = QSignalSpy(timeline.view.navigator.changed)
    table = timeline.panel.incident_list
    table.verticalScrollBar().setValue(20)
    assert not paused.count()
    before = timeline.numbers
    timeline.add([event(n) for n in range(100, 137)])
    assert timeline.numbers == before
    assert timeline.panel.incidents.rowCount() == 100
    assert table.newer.text() == "+37 new"
    user.click(table.newer)
    assert not timeline.view.is_paused
    assert timeline.panel.incidents.rowCount() == 137
    assert not table.is_scrolled
    timeline.panel.refresh()
    assert table.newer.isHidden()


def test_selecting_a_row_reports_its_event_and_holds_the_rows(timeline: Timeline) -> None:
    timeline.add([event(n) for n in range(5)])
    activated = QSignalSpy(timeline.panel.event_activated)
    table = timeline.panel.incident_list
    place = table.visualRect(timeline.panel.incidents.index(1, 0)).center()
    QTest.mouseClick(table.viewport(), Qt.MouseButton.LeftButton, pos=place)
    assert activated.at(0) == [3]
    timeline.add([event(5)])
    assert (timeline.panel.incidents.rowCount(), timeline.view.is_paused) == (5, False)


def test_mouse_press_selects_what_was_on_screen_although_rows_were_painted_while_it_waited(
    timeline: Timeline, qtbot: QtBot
) -> None:
    panel, viewport = timeline.panel, timeline.panel.incident_list.viewport()
    timeline.add([event(number) for number in range(100)])
    viewport.grab()
    at = QPointF(200, viewport.height() // 2)
    seen = panel.incidents.number_at(panel.incident_list.indexAt(at.toPoint()))
    pressed_ms = time.monotonic_ns() // 1_000_000
    qtbot.waitUntil(lambda: time.monotonic_ns() // 1_000_000 > pressed_ms)
    timeline.add([event(number) for number in range(100, 130)])
    viewport.grab()
    left, none = Qt.MouseButton.LeftButton, Qt.KeyboardModifier.NoModifier
    press = QMouseEvent(QEvent.Type.MouseButtonPress, at, viewport.mapToGlobal(at), left, left, none)
    press.setTimestamp(pressed_ms)
    QApplication.sendEvent(viewport, press)
    assert panel.incidents.number_at(panel.incident_list.currentIndex()) == seen


def test_selected_event_stays_selected_while_the_filter_changes(timeline: Timeline) -> None:
    timeline.add([event(0), event(1, "pong"), event(2), event(3, "pong"), event(4)])
    panel, table = timeline.panel, timeline.panel.incident_list
    panel.header.choose(EventFilter(hidden_types=frozenset({"pong"})))
    panel.select(2)
    activated = QSignalSpy(panel.event_activated)
    assert table.currentIndex().row() == 1
    panel.header.choose(EventFilter())
    assert table.currentIndex().row() == 2
    panel.header.choose(EventFilter(types=frozenset({"pong"})))
    assert not table.currentIndex().isValid()
    assert activated.count() == 0  # the user did none of this in the list


def test_typed_filter_applies_after_a_pause_and_escape_clears_it(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(20)])
    header = timeline.panel.header
    assert header.search.isHidden()
    header.focus_search()
    QTest.keyClicks(header.search, "type:peer_change PEER17")
    qtbot.waitUntil(lambda: timeline.panel.incidents.rowCount() == 1)
    assert header.message.text() == "1 match"
    QTest.keyClick(header.search, Qt.Key.Key_Escape)
    qtbot.waitUntil(lambda: timeline.panel.incidents.rowCount() == 20)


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
    qtbot.waitUntil(lambda: tuple(timeline.numbers) == (1,))


def test_mistake_in_the_filter_is_explained_and_the_last_filter_stays(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(20)])
    header = timeline.panel.header
    header.choose(EventFilter(pattern="peer1$"))
    assert timeline.panel.incidents.rowCount() == 0  # the summary ends with "added"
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
    first, second = (panel.event_menu(panel.incidents.index(1, 0)) for _ in range(2))
    user.choose_in(first, "Not node1")
    assert panel.header.search.text() == "-node:node1"
    assert tuple(timeline.numbers) == (1,)
    user.choose_in(second, "Only node1")
    assert panel.header.search.text() == "node:node1"
    assert panel.header.nodes.text() == "node1"
    user.click(panel.header.nodes)
    assert panel.header.search.text() == ""
    assert panel.incidents.rowCount() == 2


def test_opening_a_node_shows_what_concerns_it(timeline: Timeline) -> None:
    timeline.add([event(0, node="node1"), event(1, node="node2")])
    timeline.view.open_node("node2")
    assert tuple(timeline.numbers) == (1,)
    user.click(timeline.panel.header.nodes)
    assert timeline.view.node is None
    assert timeline.panel.incidents.rowCount() == 2


def test_empty_timeline_says_why(timeline: Timeline) -> None:
    notice = timeline.panel.incident_list.accessibleDescription
    assert "No events in" in notice()
    timeline.add([event(0, "pong")])
    timeline.panel.header.choose(EventFilter(text="absent"))
    assert "No events match the filter" in notice()
    timeline.show(None)
    assert "Not connected" in notice()


def test_theme_and_time_format_can_change_at_any_time(timeline: Timeline) -> None:
    timeline.add([event(0), event(1, "gap"), event(2, "leader_lost")])
    dark = timeline.panel.grab().toImage()
    timeline.view.set_appearance(LIGHT, TimeStyle.LOCAL)
    assert timeline.panel.grab().toImage() != dark


def test_only_whole_rows_are_shown(timeline: Timeline, qtbot: QtBot) -> None:
    timeline.add([event(n) for n in range(100)])
    table = timeline.panel.incident_list
    for height in (200, 211, 333):
        timeline.panel.resize(1_000, height)
        qtbot.waitUntil(lambda: table.viewport().height() % table.sizeHintForRow(0) == 0)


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
        self._qtbot.waitUntil(
            lambda: not (self.panel.incidents.messages.is_searching or self.panel.incidents._is_waiting)
        )


@pytest.fixture
def past(qtbot: QtBot, tmp_path: Path) -> Iterator[Past]:
    made = Past(qtbot, tmp_path)
    yield made
    made.panel.close_files()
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
    past.panel.incident_list.setCurrentIndex(past.panel.incidents.index(0, 0))
    assert activated.at(0) == [first + 2]
    past.panel.close_files()
    past.recording.close()


def test_events_in_memory_stay_when_recording_ends(past: Past) -> None:
    source = past.watch([frame(n) for n in range(200)])
    source.history, source.recording = None, None
    past.panel.refresh()
    past.wait()
    assert tuple(past.timeline.numbers[::-1]) == tuple(range(161, 201))


@pytest.mark.parametrize("is_paused", [False, True])
def test_events_that_arrive_while_hidden_are_complete(past: Past, is_paused: bool) -> None:
    source = past.watch([frame(n) for n in range(100)])
    if is_paused:
        past.timeline.view.navigator.pause()
    past.panel.hide()
    night = [frame(n) for n in range(100, 500)]
    source.log.extend(night)
    past.recording.add(night)
    past.panel.show()
    if is_paused:
        assert past.timeline.numbers[0] == 100
        past.timeline.view.navigator.go_live()
    past.panel.refresh()
    past.wait()
    assert tuple(past.timeline.numbers[::-1]) == tuple(range(1, 501))


def test_unreadable_journal_is_reported(past: Past, tmp_path: Path, qtbot: QtBot) -> None:
    log = EventLog(50, start=1)
    log.extend([frame(n) for n in range(5)])
    past.timeline.show(Recorded(CONFIG, tmp_path / "absent.journal", log))
    message = past.panel.header.message
    qtbot.waitUntil(lambda: message.accessibleName().startswith("Cannot read older events: "))
    assert past.panel.incidents.rowCount() == 5


@pytest.mark.parametrize("capacity", [None, 20])
def test_all_messages_are_the_newest_matches_in_the_range(
    past: Past, monkeypatch: pytest.MonkeyPatch, capacity: int | None
) -> None:
    monkeypatch.setattr(messages, "MAX_MESSAGES", 30)
    monkeypatch.setattr(messages, "_MAX_SEARCHED_AT_ONCE", 10)
    past.watch([frame(n) for n in range(100)], capacity)
    assert past.timeline.numbers == list(range(100, 70, -1))
    past.panel.show_range((frame(5).at_ns, frame(8).at_ns))
    past.wait()
    assert (past.timeline.numbers, past.panel.header.search.text()) == ([8, 7, 6], "")
    past.panel.header.choose(EventFilter(text="reported 6"))  # only the sentence has the first word
    past.wait()
    assert past.timeline.numbers == [7]


def test_all_messages_include_those_that_did_not_fit_into_memory(past: Past) -> None:
    source = past.watch([frame(n, text="x" * 300_000 if n % 2 else "") for n in range(20)])
    assert source.log.dropped
    assert past.timeline.numbers == list(range(20, 0, -1))


def test_all_messages_are_limited_in_bytes(past: Past, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(messages, "MAX_BYTES", 3_000_000)
    past.watch([frame(n, text="x" * 300_000) for n in range(20)])
    assert past.timeline.numbers == list(range(20, 15, -1))
    assert past.panel.incidents.is_limited


@pytest.mark.parametrize("capacity", [None, 20])
def test_slow_pattern_is_reported(past: Past, qtbot: QtBot, capacity: int | None) -> None:
    past.watch([frame(1, text="a" * 60 + "!")], capacity)
    past.panel.header.choose(EventFilter(pattern="(a|aa)+$"))
    qtbot.waitUntil(lambda: "takes too long" in past.panel.header.message.accessibleName())
