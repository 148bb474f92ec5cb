"""The timeline in the window: chips, filter, folding, scrolling, and opening rows."""

import json
import time
from collections.abc import Iterable

import pytest
from PySide6.QtCore import QEvent, QPoint, QPointF, Qt, QTimer
from PySide6.QtGui import QFont, QFontMetricsF, QGuiApplication, QMouseEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import CHIP_KINDS, RowKind
from helios_desktop.qt.playback.notes_controller import NoteDialog
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.loader import STEP
from helios_desktop.qt.timeline.row_delegate import fitted
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, FakeCluster, show
from tests.support.qt import user
from tests.support.qt.steps import loaded
from tests.support.recordings import elect, go_on, replay_of_copy, written
from tests.support.waiting import until


class WindowDriver:
    """A window, and what a user does with its timeline."""

    def __init__(self, window: MainWindow, fake: FakeCluster) -> None:
        self.window = window
        self.fake = fake
        self.panel = window.panels.timeline
        self.header, self.rows = self.panel.header, self.panel.rows

    @property
    def texts(self) -> list[str]:
        """The lines, from the top."""
        return [line.heading or line.row.text for line in self.panel.model.lines]

    async def settle(self) -> None:
        """Wait for the rows."""
        await loaded(self.window)

    async def errors(self, texts: Iterable[str], node: str = "node2") -> None:
        """Let a node report errors."""
        for text in texts:
            self.fake.now_s += 0.01
            self.fake.frame(node, "error", {"error": text})
        await self.settle()

    async def chip(self, kind: RowKind) -> None:
        """Click a chip, or choose it in the menu if it is hidden."""
        chips = self.header.chips
        if chips.buttons[kind].isVisible():
            user.click(chips.buttons[kind])
        else:
            user.click(chips.more)
            user.choose(chips.findChildren(QMenu)[-1], chips.buttons[kind].accessibleName())
        await self.settle()

    def click(self, text: str, modifier: Qt.KeyboardModifier = user.NO_MODIFIER) -> None:
        """Click the first line with this text."""
        index = self.panel.model.index(next(place for place, line in enumerate(self.texts) if text in line))
        self.rows.scrollTo(index)
        user.click(self.rows.viewport(), self.rows.visualRect(index).center(), modifier=modifier)


def faults(numbers: Iterable[int]) -> list[str]:
    return [f"fault {number}." for number in numbers]


@pytest.fixture
async def driver(live: FakeCluster, hidden_window: MainWindow) -> WindowDriver:
    """Give a window that shows a healthy cluster, which is not recorded."""
    window = hidden_window
    window.resize(1_280, 800)
    window.show()
    show(window.view, live.monitor)
    await until(window.panels.timeline.isVisible)
    made = WindowDriver(window, live)
    await made.settle()
    return made


@pytest.fixture
async def past(recorded: FakeCluster, driver: WindowDriver) -> WindowDriver:
    """Give the window with a recorded cluster that has lost its leader."""
    driver.fake = recorded
    show(driver.window.view, recorded.monitor)
    await driver.settle()
    return driver


@pytest.mark.slow
async def test_selected_row_stays_in_view_when_the_filter_changes(driver: WindowDriver) -> None:
    await driver.errors(["disk full", *faults(range(30))])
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


async def test_chip_lists_as_many_rows_as_it_counts(past: WindowDriver) -> None:
    await past.errors(["disk full", "disk full", "bad certificate"])
    counts = {}
    for kind in CHIP_KINDS:
        await past.chip(kind)
        chip = past.header.chips.buttons[kind]
        counts[kind] = len(past.panel.page.rows)
        assert chip.text() == f"{kind.capitalize()} {counts[kind]}"
        assert all(row.kind is kind for row in past.panel.page.rows)
        await past.chip(kind)
    assert counts[RowKind.ERRORS] == 3
    assert counts[RowKind.FAULTS] == 1


@pytest.mark.slow
async def test_steps_of_connecting_are_listed_on_request(driver: WindowDriver) -> None:
    assert not [row for row in driver.panel.page.rows if row.type == "connection"]
    user.click(driver.header.chips.more)
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    user.choose(menu, "Minor events")
    await driver.settle()
    assert [row for row in driver.panel.page.rows if row.type == "connection"]
    assert driver.header.chips.buttons[RowKind.STEPS].isVisible()


@pytest.mark.slow
async def test_repeats_join_their_first_row_and_a_click_lists_them(driver: WindowDriver) -> None:
    await driver.errors(["again", "disk full", "again", "again"])
    await driver.chip(RowKind.ERRORS)
    assert [("3 times" in text, "disk full" in text) for text in driver.texts] == [(0, 1), (1, 0)]
    driver.click("3 times")
    assert len(driver.texts) == 5
    await driver.errors(["again"])
    assert len(driver.texts) == 6


@pytest.mark.slow
async def test_long_routine_is_one_row_and_hides_nothing_older(driver: WindowDriver) -> None:
    await driver.errors(["disk full", *["again"] * 3 * STEP])
    await driver.errors(["again"])
    assert f"{3 * STEP + 1} times" in driver.texts[0]
    assert "disk full" in driver.texts[1]


@pytest.mark.slow
async def test_mixed_flood_has_its_true_counts_and_hides_nothing_older(driver: WindowDriver) -> None:
    await driver.errors(["disk full", *faults(range(25)) * 20])
    assert ["error 20 times" in text for text in driver.texts[:25]] == [True] * 25
    assert "disk full" in driver.texts[25]


@pytest.mark.slow
async def test_days_have_headings_that_the_arrows_skip(driver: WindowDriver) -> None:
    await driver.errors(["yesterday"])
    driver.fake.now_s += 2 * 3_600
    await driver.errors(["today"])
    await driver.chip(RowKind.ERRORS)
    assert driver.texts[::2] == ["15 Nov", "14 Nov"]
    driver.click("today")
    user.press(driver.rows, "Down")
    assert "Yesterday" in driver.window.panels.inspector.text.plain_text


@pytest.mark.slow
async def test_rows_of_a_recording_of_two_days_have_a_heading(past: WindowDriver) -> None:
    monitor = past.fake.monitor
    past.fake.now_s += 2 * 3_600
    await past.errors(["the next day"])
    await written(past.fake)
    past.window.view.navigator.open_file(await replay_of_copy(monitor))
    await past.settle()
    await past.chip(RowKind.ELECTIONS)
    assert past.texts[0] == "14 Nov"


@pytest.mark.slow
async def test_click_opens_the_message_and_all_chips_fit_beside_it(driver: WindowDriver) -> None:
    await driver.errors(["disk full"])
    driver.click("disk full")
    assert driver.window.panels.side.is_open("inspector")
    text = driver.window.panels.inspector.text.plain_text
    assert text.index('"error": "disk full"') < text.index("What it means")
    QApplication.sendPostedEvents()
    assert [driver.header.chips.buttons[kind].isVisible() for kind in (RowKind.ERRORS, RowKind.FAULTS)] == [True, False]
    user.click(driver.window.panels.side.close_)
    driver.click("disk full")
    assert driver.window.panels.side.is_open("inspector")


@pytest.mark.slow
async def test_arrows_step_through_all_rows_also_those_of_incidents(past: WindowDriver) -> None:
    elect(past.fake)
    go_on(past.fake, 3, leader="node2", term=5, nodes=("node2", "node3"))
    await past.errors(["disk full"])
    past.click("disk full")
    side = past.window.panels.side
    rows = [line.row for line in past.panel.model.lines]
    assert "During" in past.window.panels.inspector.text.plain_text
    for row in rows[1:]:
        user.press(past.rows, "Down")
        await past.settle()
        assert past.rows.current is not None
        assert past.rows.current.key == row.key
        # mypy cannot infer the type of a lambda with a default.
        await until(lambda row=row: side.is_open("why" if row.incident else "inspector"))  # type: ignore[misc]
    assert any(row.incident for row in rows)


@pytest.mark.slow
async def test_quick_step_over_an_incident_does_not_limit_the_rows_to_its_range(past: WindowDriver) -> None:
    charts = past.window.panels.charts
    navigator = past.window.view.navigator
    navigator.open_incident(past.panel.incidents()[0], past.fake.now_ns - 1)
    assert charts.range.selected is not None
    past.window.view.navigator.open_page(None)
    await until(lambda: not any(timer.isSingleShot() and timer.isActive() for timer in charts.findChildren(QTimer)))
    assert past.panel.query.filter.until_ns is None


@pytest.mark.slow
async def test_previous_incident_is_opened_and_its_row_selected(past: WindowDriver) -> None:
    user.press(past.window, "Ctrl+Shift+G")
    await until(lambda: past.rows.current is not None and past.rows.current.incident is not None)
    assert past.window.panels.side.is_open("why")


@pytest.mark.slow
async def test_note_is_a_row_at_the_selected_time(past: WindowDriver) -> None:
    past.click("Recording started")
    selected = past.rows.current
    assert selected is not None
    user.press(past.window, "Ctrl+B")
    await until(lambda: bool(past.window.findChildren(NoteDialog)))
    dialog = past.window.findChildren(NoteDialog)[0]
    QTest.keyClicks(dialog.edit, "switch replaced")
    user.click(dialog.save)
    await until(lambda: "switch replaced" in past.texts)
    assert [row.at_ns for row in past.panel.page.rows if row.note] == [selected.at_ns]


@pytest.mark.slow
async def test_scrolling_holds_the_rows_and_counts_new_ones(driver: WindowDriver) -> None:
    await driver.errors(faults(range(50)))
    driver.rows.verticalScrollBar().setValue(20)
    before = driver.texts
    await driver.errors(faults(range(50, 87)))
    assert driver.texts == before
    assert driver.header.newer.text() == "37 newer"
    assert driver.window.view.is_present is True
    user.click(driver.header.newer)
    await driver.settle()
    assert "fault 86." in driver.rows.indexAt(QPoint()).data()
    assert driver.header.newer.isHidden()


@pytest.mark.slow
async def test_older_rows_load_on_scrolling_and_the_filter_counts_them_all(driver: WindowDriver) -> None:
    await driver.errors(faults(range(3 * STEP)))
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
async def test_only_a_range_that_the_user_chose_limits_the_rows(driver: WindowDriver) -> None:
    await driver.errors(["old"])
    old_s = driver.fake.now_s
    chip = driver.header.chips.buttons[RowKind.ERRORS]
    driver.fake.now_s += 1_000
    await driver.errors(["new"])
    await driver.chip(RowKind.ERRORS)
    assert len(driver.texts) == 2
    assert chip.text() == "Errors 2"
    driver.window.panels.charts.range.follow(300)
    await driver.settle()
    assert [text.split()[-1] for text in driver.texts] == ["new"]
    assert chip.text() == "Errors 1"
    driver.window.panels.charts.range.select(old_s - 5, old_s + 5)
    await until(lambda: [text.split()[-1] for text in driver.texts] == ["old"])
    assert driver.panel.query.filter.until_ns == pytest.approx((old_s + 5) * NS, abs=NS)


@pytest.mark.slow
async def test_selected_node_filters_the_rows(driver: WindowDriver) -> None:
    await driver.errors(["one"], "node1")
    await driver.errors(["two"], "node2")
    await driver.chip(RowKind.ERRORS)
    user.click(driver.window.panels.nodes.cards["node1"])
    await driver.settle()
    assert driver.texts == ["node1 reported an error: one"]
    user.click(driver.header.nodes)
    await driver.settle()
    assert len(driver.texts) == 2
    assert driver.window.view.node is None


@pytest.mark.slow
async def test_press_opens_what_was_on_screen_although_rows_arrived_while_it_waited(driver: WindowDriver) -> None:
    await driver.errors(faults(range(10)))
    viewport = driver.rows.viewport()
    at = QPointF(200, 40)
    viewport.grab()
    seen = driver.rows.indexAt(at.toPoint()).data()
    pressed_ms = time.monotonic_ns() // 1_000_000
    await until(lambda: time.monotonic_ns() // 1_000_000 > pressed_ms)
    await driver.errors(faults(range(10, 13)))
    viewport.grab()
    press = QMouseEvent(
        QEvent.Type.MouseButtonPress, at, viewport.mapToGlobal(at), user.LEFT, user.LEFT, user.NO_MODIFIER
    )
    press.setTimestamp(pressed_ms % 2**32)
    QApplication.sendEvent(viewport, press)
    assert driver.rows.currentIndex().data() == seen


@pytest.mark.slow
async def test_selected_rows_are_copied_unfolded_and_the_menu_filters(driver: WindowDriver) -> None:
    await driver.errors(["disk full", "again", "again"])
    driver.click("disk full")
    driver.click("2 times", Qt.KeyboardModifier.ShiftModifier)
    assert driver.header.selection.text().startswith("3 rows over ")
    user.press(driver.rows, "Ctrl+C")
    lines = QGuiApplication.clipboard().text().splitlines()
    assert len(lines) == 3
    assert lines[0][:19] == "2023-11-14 22:13:20"
    assert lines[0].endswith("UTC+00:00  node2 reported an error: disk full")
    for title in ("Copy as JSON", "Not node2"):
        user.click(driver.rows.viewport(), QPoint(100, 5), user.RIGHT)
        user.choose(driver.panel.findChildren(QMenu)[-1], title)
    records = [json.loads(line) for line in QGuiApplication.clipboard().text().splitlines()]
    assert [record["data"]["error"] for record in records] == ["disk full", "again", "again"]
    assert driver.header.search.text() == "-node:node2"


@pytest.mark.slow
async def test_mistakes_in_the_filter_are_explained(driver: WindowDriver) -> None:
    await driver.errors(["a" * 60 + "!"])
    user.press(driver.window, "Ctrl+F")
    for text, reason in (("/x(/", "not a valid"), ("severity:loud", "Unknown severity"), ("/(a|aa)+$/", "too long")):
        user.fill(driver.header.search, text)
        # mypy cannot infer the type of a lambda with a default.
        await until(lambda reason=reason: reason in driver.header.message.accessibleName())  # type: ignore[misc]
    assert driver.texts == []
    assert driver.panel.page.rows == ()
    assert driver.panel.is_loading is False
    driver.header.choose(EventFilter(text="absent"))
    await driver.settle()
    assert driver.rows.accessibleDescription() == "No rows match."


@pytest.mark.slow
async def test_keys_and_values_of_the_filter_are_completed(driver: WindowDriver) -> None:
    user.press(driver.window, "Ctrl+F")
    popup = driver.header.search.completer().popup()
    assert popup is not None
    for typed, text in (("ty", "type:"), ("leader_lo", "type:leader_lost")):
        QTest.keyClicks(driver.header.search, typed)
        for key in (Qt.Key.Key_Down, Qt.Key.Key_Return):
            QTest.keyClick(popup, key)
        assert driver.header.search.text() == text


@pytest.mark.slow
async def test_export_key_works_in_the_filter(driver: WindowDriver) -> None:
    user.press(driver.window, "Ctrl+F")
    user.press(driver.window, "Ctrl+E")
    await until(lambda: bool(driver.window.findChildren(ExportDialog)))
    driver.window.findChildren(ExportDialog)[0].close()


@pytest.mark.slow
async def test_time_under_the_pointer_is_marked_in_the_graphs(driver: WindowDriver) -> None:
    await driver.errors(["disk full"])
    user.point(driver.rows.viewport(), QPoint(100, 5))
    assert driver.window.panels.charts.pointed_ns == driver.fake.now_ns


@pytest.mark.usefixtures("qapp")
@pytest.mark.parametrize("points", [10, 16])
def test_row_loses_its_grey_end_before_its_subject(points: int) -> None:
    font = QFont()
    subject = "node3 was partitioned."
    rest = "Writes continued, but any failure would have stopped them."
    font.setPointSize(points)
    needed = QFontMetricsF(font).horizontalAdvance(subject)
    assert fitted(subject, rest, font, font, needed + 1) == (subject, "")
    assert fitted(subject, rest, font, font, needed * 2)[0] == subject


@pytest.mark.slow
async def test_export_offers_selected_rows(driver: WindowDriver) -> None:
    await driver.errors(["disk full", "timeout", "bad checksum"])
    driver.click("disk full")
    driver.click("bad checksum", Qt.KeyboardModifier.ControlModifier)

    dialog = driver.panel.open_export()
    assert dialog is not None
    assert dialog.scopes[0].isChecked()
    assert dialog.scopes[1].text() == "Selected rows"

    user.click(dialog.scopes[1])
    await until(lambda: dialog.size_note.text().startswith("2 rows"))
    _header, first, second = dialog.preview.toPlainText().splitlines()
    assert first.endswith("disk full")
    assert second.endswith("bad checksum")
    dialog.close()
