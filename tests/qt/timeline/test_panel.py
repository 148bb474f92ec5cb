"""Tests for the timeline in the main window: chips, filtering, grouping, scrolling and opening rows."""

import json
import time
from collections.abc import Iterable

import pytest
from PySide6.QtCore import QEvent, QPoint, QPointF, Qt, QTimer
from PySide6.QtGui import QFont, QFontMetricsF, QGuiApplication, QMouseEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.playback.notes_controller import NoteDialog
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.loader import STEP
from helios_desktop.qt.timeline.row_delegate import elide_message
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.steps import wait_for_timeline
from tests.support.recordings import advance_cluster, elect, replay_of_copy, wait_until_written
from tests.support.waiting import until


class WindowDriver:
    """Driver that simulates user actions on the main window's timeline."""

    def __init__(self, window: MainWindow, fake: FakeCluster) -> None:
        self.window = window
        self.fake = fake
        self.panel = window.panels.timeline
        self.header, self.rows = self.panel.header, self.panel.rows

    @property
    def texts(self) -> list[str]:
        """The text of each line, from top to bottom."""
        return [line.heading or line.row.text for line in self.panel.model.lines]

    async def settle(self) -> None:
        """Wait for the rows to load."""
        await wait_for_timeline(self.window)

    async def report_errors(self, texts: Iterable[str], node: str = "node2") -> None:
        """Report one error per text from `node`, and wait for the rows to load."""
        for text in texts:
            self.fake.now_s += 0.01
            self.fake.frame(node, "error", {"error": text})
        await self.settle()

    async def toggle_chip(self, kind: RowKind) -> None:
        """Click a chip, or choose it in the menu if it is hidden."""
        chips = self.header.chips
        if chips.buttons[kind].isVisible():
            user.click(chips.buttons[kind])
        else:
            user.click(chips.more)
            user.choose(chips.findChildren(QMenu)[-1], chips.buttons[kind].text())
        await self.settle()

    def click(self, text: str, modifier: Qt.KeyboardModifier = user.NO_MODIFIER) -> None:
        """Click the first line with this text."""
        index = self.panel.model.index(next(number for number, line in enumerate(self.texts) if text in line))
        self.rows.scrollTo(index)
        user.click(self.rows.viewport(), self.rows.visualRect(index).center(), modifier=modifier)


def faults(numbers: Iterable[int]) -> list[str]:
    return [f"fault {number}." for number in numbers]


@pytest.fixture
async def driver(live: FakeCluster, hidden_window: MainWindow) -> WindowDriver:
    """Return a driver whose window shows a healthy, unrecorded cluster."""
    window = hidden_window
    window.resize(1_280, 800)
    window.show()
    show(window.view, live.monitor)
    await until(window.panels.timeline.isVisible)
    driver = WindowDriver(window, live)
    await driver.settle()
    return driver


@pytest.fixture
async def recorded_driver(recorded: FakeCluster, driver: WindowDriver) -> WindowDriver:
    """Return a driver whose window shows a recorded cluster after a leader failover."""
    driver.fake = recorded
    show(driver.window.view, recorded.monitor)
    await driver.settle()
    return driver


@pytest.mark.slow
async def test_filter_change_keeps_selection_visible(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full", *faults(range(30))])
    driver.header.focus_search()
    user.fill(driver.header.search, "disk")
    user.press(driver.window, "Return")
    await driver.settle()
    driver.click("disk full")

    user.fill(driver.header.search, "errors")
    user.press(driver.window, "Return")
    await until(lambda: len(driver.texts) > 30)

    index = driver.rows.currentIndex()
    assert "disk full" in index.data()
    assert driver.rows.viewport().rect().contains(driver.rows.visualRect(index).center())


async def test_chip_count_matches_rows(recorded_driver: WindowDriver) -> None:
    await recorded_driver.report_errors(["disk full", "disk full", "bad certificate"])

    counts = {}
    for kind in (RowKind.FAULTS, RowKind.ELECTIONS, RowKind.ERRORS):
        await recorded_driver.toggle_chip(kind)
        chip = recorded_driver.header.chips.buttons[kind]
        counts[kind] = len(recorded_driver.panel.page.rows)
        assert chip.text() == f"{kind.capitalize()} {counts[kind]}"
        assert all(row.kind in recorded_driver.header.chips.kinds for row in recorded_driver.panel.page.rows)
        await recorded_driver.toggle_chip(kind)

    assert counts[RowKind.ERRORS] == 3
    assert counts[RowKind.FAULTS] == 1


@pytest.mark.slow
async def test_minor_events_include_connection_steps(driver: WindowDriver) -> None:
    assert not [row for row in driver.panel.page.rows if row.type == "connection"]

    user.fill(driver.header.search, "mi")
    assert driver.header.search.completer().currentCompletion() == "minor events"
    user.fill(driver.header.search, "minor events")
    user.press(driver.header.search, "Return")
    await driver.settle()

    assert [row for row in driver.panel.page.rows if row.type == "connection"]


async def test_kinds_without_a_chip_are_filter_words(recorded_driver: WindowDriver) -> None:
    driver = recorded_driver
    driver.fake.monitor.put_note(new_note("Deployed", driver.fake.now_ns, driver.fake.now_ns))

    for kind in (RowKind.NOTES, RowKind.OTHER, RowKind.STEPS):
        user.press(driver.window, "Ctrl+F")
        user.fill(driver.header.search, kind.label)
        user.press(driver.window, "Return")
        await driver.settle()
        assert {row.kind for row in driver.panel.page.rows} == {kind}


@pytest.mark.slow
async def test_repeats_are_grouped_and_expandable(driver: WindowDriver) -> None:
    """Repeats are grouped at the position of their newest occurrence."""
    await driver.report_errors(["again", "disk full", "again", "again"])
    await driver.toggle_chip(RowKind.ERRORS)
    assert [("3 times" in text, "disk full" in text) for text in driver.texts] == [(1, 0), (0, 1)]

    driver.click("3 times")
    assert len(driver.texts) == 5

    # The group stays expanded as it grows.
    await driver.report_errors(["again"])
    assert len(driver.texts) == 6


@pytest.mark.slow
async def test_large_group_does_not_hide_older_rows(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full", *["again"] * 3 * STEP])
    await driver.report_errors(["again"])

    assert f"{3 * STEP + 1} times" in driver.texts[0]
    assert "disk full" in driver.texts[1]


@pytest.mark.slow
async def test_mixed_flood_has_exact_counts(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full", *faults(range(25)) * 20])

    assert ["error 20 times" in text for text in driver.texts[:25]] == [True] * 25
    assert "disk full" in driver.texts[25]


@pytest.mark.slow
async def test_arrow_keys_skip_day_headings(driver: WindowDriver) -> None:
    await driver.report_errors(["yesterday"])
    driver.fake.now_s += 2 * 3_600
    await driver.report_errors(["today"])
    await driver.toggle_chip(RowKind.ERRORS)
    assert driver.texts[::2] == ["Today", "14 Nov"]

    driver.click("today")
    user.press(driver.rows, "Down")
    assert "Yesterday" in driver.window.panels.inspector.text.plain_text


@pytest.mark.slow
async def test_multi_day_recording_has_day_heading(recorded_driver: WindowDriver) -> None:
    monitor = recorded_driver.fake.monitor
    recorded_driver.fake.now_s += 2 * 3_600
    await recorded_driver.report_errors(["the next day"])
    await wait_until_written(recorded_driver.fake)

    recorded_driver.window.view.navigator.open_file(await replay_of_copy(monitor))
    await recorded_driver.settle()
    await recorded_driver.toggle_chip(RowKind.ELECTIONS)

    assert recorded_driver.texts[0] == "14 Nov"


@pytest.mark.slow
async def test_click_opens_inspector(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full"])

    driver.click("disk full")
    assert driver.window.panels.side.is_open("inspector")
    text = driver.window.panels.inspector.text.plain_text
    assert text.index('"error": "disk full"') < text.index("What it means")

    # The chips still fit beside the inspector.
    QApplication.sendPostedEvents()
    assert driver.header.chips.buttons[RowKind.ERRORS].isVisible()

    # Clicking the same row reopens the inspector.
    user.click(driver.window.panels.side.close_)
    driver.click("disk full")
    assert driver.window.panels.side.is_open("inspector")


@pytest.mark.slow
async def test_arrow_keys_open_events_and_incidents(recorded_driver: WindowDriver) -> None:
    elect(recorded_driver.fake)
    advance_cluster(recorded_driver.fake, 3, leader="node2", term=5, nodes=("node2", "node3"))
    await recorded_driver.report_errors(["disk full"])
    recorded_driver.click("disk full")
    side = recorded_driver.window.panels.side
    rows = [line.row for line in recorded_driver.panel.model.lines]
    assert "During" in recorded_driver.window.panels.inspector.text.plain_text

    for row in rows[1:]:
        user.press(recorded_driver.rows, "Down")
        await recorded_driver.settle()
        assert recorded_driver.rows.current is not None
        assert recorded_driver.rows.current.key == row.key
        await until(lambda row=row: side.is_open("why" if row.incident else "inspector"))
    assert any(row.incident for row in rows)


@pytest.mark.slow
async def test_briefly_opened_incident_sets_no_range(recorded_driver: WindowDriver) -> None:
    """Stepping quickly past an incident does not limit the rows to its time range."""
    charts = recorded_driver.window.panels.charts
    navigator = recorded_driver.window.view.navigator
    navigator.open_incident(recorded_driver.panel.incidents()[0], recorded_driver.fake.now_ns - 1)
    assert charts.range.selected is not None

    recorded_driver.window.view.navigator.open_page(None)
    await until(lambda: not any(timer.isSingleShot() and timer.isActive() for timer in charts.findChildren(QTimer)))

    assert recorded_driver.panel.query.filter.until_ns is None


@pytest.mark.slow
async def test_previous_incident_shortcut(recorded_driver: WindowDriver) -> None:
    user.press(recorded_driver.window, "Ctrl+Shift+G")

    await until(lambda: recorded_driver.rows.current is not None and recorded_driver.rows.current.incident is not None)
    assert recorded_driver.window.panels.side.is_open("why")


@pytest.mark.slow
async def test_note_is_added_at_selected_time(recorded_driver: WindowDriver) -> None:
    recorded_driver.click("Recording started")
    selected_row = recorded_driver.rows.current
    assert selected_row is not None

    user.press(recorded_driver.window, "Ctrl+B")
    await until(lambda: bool(recorded_driver.window.findChildren(NoteDialog)))
    dialog = recorded_driver.window.findChildren(NoteDialog)[0]
    QTest.keyClicks(dialog.edit, "switch replaced")
    user.click(dialog.save)

    await until(lambda: "switch replaced" in recorded_driver.texts)
    assert [row.at_ns for row in recorded_driver.panel.page.rows if row.note] == [selected_row.at_ns]


@pytest.mark.slow
async def test_scrolling_holds_back_new_rows(driver: WindowDriver) -> None:
    await driver.report_errors(faults(range(50)))
    driver.rows.verticalScrollBar().setValue(20)
    original_texts = driver.texts

    await driver.report_errors(faults(range(50, 87)))
    assert driver.texts == original_texts
    assert driver.rows.corner.newer.text() == "37 newer"
    assert driver.window.view.is_present

    user.click(driver.rows.corner.newer)
    await driver.settle()
    assert "fault 86." in driver.rows.indexAt(QPoint()).data()
    assert driver.rows.corner.newer.isHidden()


@pytest.mark.slow
async def test_scrolling_loads_older_matches(driver: WindowDriver) -> None:
    await driver.report_errors(faults(range(3 * STEP)))

    # All matches are counted, although only one page is loaded.
    driver.header.focus_search()
    user.fill(driver.header.search, "type:error fault")
    await until(lambda: driver.header.message.accessibleName() == f"{3 * STEP} matches")
    assert len(driver.texts) == STEP

    bar = driver.rows.verticalScrollBar()
    bar.setValue(bar.maximum())
    top = driver.rows.indexAt(QPoint()).data()
    await driver.settle()

    assert len(driver.texts) == 2 * STEP
    assert driver.rows.indexAt(QPoint()).data() == top


@pytest.mark.slow
async def test_only_explicit_range_limits_rows(driver: WindowDriver) -> None:
    await driver.report_errors(["old"])
    old_s = driver.fake.now_s
    chip = driver.header.chips.buttons[RowKind.ERRORS]
    driver.fake.now_s += 1_000
    driver.fake.wait(12)  # otherwise the next error would count as queued during a sleep
    await driver.report_errors(["new"])
    await driver.toggle_chip(RowKind.ERRORS)
    assert len(driver.texts) == 2
    assert chip.text() == "Errors 2"

    driver.window.panels.charts.range.follow(300)
    await driver.settle()
    assert [text.split()[-1] for text in driver.texts] == ["new", "old"]
    assert chip.text() == "Errors 2"

    driver.window.panels.charts.range.select(old_s - 5, old_s + 5)
    await until(lambda: [text.split()[-1] for text in driver.texts] == ["old"])
    assert driver.panel.query.filter.until_ns == pytest.approx((old_s + 5) * NS, abs=NS)


@pytest.mark.slow
async def test_selected_node_filters_rows(driver: WindowDriver) -> None:
    await driver.report_errors(["one"], "node1")
    await driver.report_errors(["two"], "node2")
    await driver.toggle_chip(RowKind.ERRORS)

    user.click(driver.window.panels.nodes.cards["node1"])
    await driver.settle()
    assert driver.texts == ["node1 reported an error: one"]

    user.click(driver.header.nodes)
    await driver.settle()
    assert len(driver.texts) == 2
    assert driver.window.view.node is None


@pytest.mark.slow
async def test_delayed_click_selects_row_user_saw(driver: WindowDriver) -> None:
    """Rows that arrive while a mouse press is queued do not change its target."""
    await driver.report_errors(faults(range(10)))
    viewport = driver.rows.viewport()
    position = QPointF(200, 40)
    viewport.grab()
    visible_text = driver.rows.indexAt(position.toPoint()).data()
    pressed_ms = time.monotonic_ns() // 1_000_000
    await until(lambda: time.monotonic_ns() // 1_000_000 > pressed_ms)

    await driver.report_errors(faults(range(10, 13)))
    viewport.grab()
    press = QMouseEvent(
        QEvent.Type.MouseButtonPress, position, viewport.mapToGlobal(position), user.LEFT, user.LEFT, user.NO_MODIFIER
    )
    press.setTimestamp(pressed_ms % 2**32)
    QApplication.sendEvent(viewport, press)

    assert driver.rows.currentIndex().data() == visible_text


@pytest.mark.slow
async def test_copy_and_filter_selected_rows(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full", "again", "again"])
    driver.click("disk full")
    driver.click("2 times", Qt.KeyboardModifier.ShiftModifier)
    assert driver.rows.corner.selection.text().startswith("3 rows over ")

    # Groups are copied as individual rows.
    user.press(driver.rows, "Ctrl+C")
    lines = QGuiApplication.clipboard().text().splitlines()
    assert len(lines) == 3
    assert lines[0][:19] == "2023-11-14 22:13:20"
    assert lines[0].endswith("UTC+00:00  node2 reported an error: disk full")

    user.search(driver.window, "Copy rows as JSON")
    user.click(driver.rows.viewport(), QPoint(100, 5), user.RIGHT)
    user.choose(driver.panel.findChildren(QMenu)[-1], "Show only node2")

    records = [json.loads(line) for line in QGuiApplication.clipboard().text().splitlines()]
    assert [record["data"]["error"] for record in records] == ["disk full", "again", "again"]
    assert driver.header.search.text() == "node:node2"


@pytest.mark.slow
async def test_filter_error_messages(driver: WindowDriver) -> None:
    await driver.report_errors(["a" * 60 + "!"])
    user.press(driver.window, "Ctrl+F")

    for text, reason in (("/x(/", "not a valid"), ("severity:loud", "Unknown severity"), ("/(a|aa)+$/", "too long")):
        user.fill(driver.header.search, text)
        await until(lambda reason=reason: reason in driver.header.message.accessibleName())
    assert driver.texts == []
    assert driver.panel.page.rows == ()
    assert not driver.panel.is_loading

    driver.header.choose(EventFilter(text="absent"))
    await driver.settle()
    assert driver.rows.accessibleDescription() == "No rows match."


async def test_empty_search_at_a_recorder_says_how_far_back_it_looked(driver, monkeypatch):
    monkeypatch.setattr(type(driver.fake.monitor), "is_relayed", True)

    driver.header.choose(EventFilter(text="absent"))
    await driver.settle()

    assert driver.rows.accessibleDescription() == "No rows match. Only the recorder's last 24\xa0h were loaded."


@pytest.mark.slow
async def test_filter_key_and_value_completion(driver: WindowDriver) -> None:
    user.press(driver.window, "Ctrl+F")
    popup = driver.header.search.completer().popup()
    assert popup is not None

    for prefix, text in (("ty", "type:"), ("leader_lo", "type:leader_lost")):
        QTest.keyClicks(driver.header.search, prefix)
        for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
            QTest.keyClick(popup, key)
        assert driver.header.search.text() == text


@pytest.mark.slow
async def test_export_shortcut_in_search_field(driver: WindowDriver) -> None:
    user.press(driver.window, "Ctrl+F")

    user.press(driver.window, "Ctrl+E")

    await until(lambda: bool(driver.window.findChildren(ExportDialog)))
    driver.window.findChildren(ExportDialog)[0].close()


@pytest.mark.slow
async def test_hover_marks_time_in_graphs(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full"])

    user.point(driver.rows.viewport(), QPoint(100, 5))

    assert driver.window.panels.charts.pointed_ns == driver.fake.now_ns


@pytest.mark.usefixtures("qapp")
@pytest.mark.parametrize("points", [10, 16])
def test_detail_is_elided_before_subject(points: int) -> None:
    font = QFont()
    subject = "node3 was partitioned."
    rest = "Writes continued, but any failure would have stopped them."
    font.setPointSize(points)
    subject_px = QFontMetricsF(font).horizontalAdvance(subject)

    assert elide_message(subject, rest, font, font, subject_px + 1) == (subject, "")
    assert elide_message(subject, rest, font, font, subject_px * 2)[0] == subject


async def test_export_offers_selected_rows(driver: WindowDriver) -> None:
    await driver.report_errors(["disk full", "timeout", "bad checksum"])
    driver.click("disk full")
    driver.click("bad checksum", Qt.KeyboardModifier.ControlModifier)

    dialog = driver.panel.open_export()
    assert dialog is not None
    assert dialog.range.selection is None

    user.click(dialog.ranges.buttons()[-1])
    assert dialog.range.label == "Selected rows"
    await until(lambda: dialog.size_note.text().startswith("2 rows"))
    _header, first, second = dialog.preview.toPlainText().splitlines()
    assert first.endswith("disk full")
    assert second.endswith("bad checksum")
    dialog.close()
