"""Tests for the standalone timeline panel: paging, following live events and scrolling."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from pathlib import Path

import pytest
from PySide6.QtCore import QPoint
from PySide6.QtGui import QGuiApplication
from PySide6.QtTest import QSignalSpy
from PySide6.QtWidgets import QApplication, QMenu, QToolTip

from helios_desktop.core.model.event import UNMONITORED
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.qt.navigation.navigator import UNREADABLE
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline.loader import STEP
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_system.compat import IS_WINDOWS
from tests.support.fakes import NS, START_S, FakeCluster, strict_tasks
from tests.support.message_history import numbers_of, write_statuses
from tests.support.qt import user
from tests.support.qt.fakes import select_event, show, view_of
from tests.support.qt.user import click
from tests.support.recordings import NODES, advance_cluster, wait_until_written
from tests.support.waiting import until


def time_of(number: int) -> int:
    return (START_S + 1 + number) * NS


def descending(newest: int, oldest: int) -> list[int]:
    return list(range(newest, oldest - 1, -1))


class PanelDriver:
    """Driver for a timeline panel that the test refreshes, and a cluster that reports numbered errors."""

    def __init__(self, fake: FakeCluster) -> None:
        self.fake = fake
        self.view = view_of(fake)
        self.tasks = strict_tasks()
        self.length_s = 0
        self.events: dict[int, int] = {}
        self.panel = TimelinePanel(self.view, self.tasks, lambda: self.length_s, lambda: (0, 0))
        self.header, self.rows = self.panel.header, self.panel.rows
        self.view.source_changed.connect(self.panel.show_source)
        self.panel.resize(700, 250)
        self.panel.show()
        self.panel.show_source()

    async def refresh(self) -> None:
        """Refresh the panel and wait for new rows to load."""
        self.panel.refresh()
        await self.tasks.wait()

    async def report_errors(self, numbers: Iterable[int]) -> None:
        """Report one error per number at `time_of(number)`, then refresh."""
        for number in numbers:
            self.fake.now_s, self.events[number] = time_of(number) // NS, self.fake.monitor.log.end
            self.fake.frame("node2", "error", {"error": f"fault {number}"})
        await self.refresh()

    async def listed_errors(self) -> list[int]:
        """Wait for the rows, and return the numbers of the errors among them."""
        await self.tasks.wait()
        texts = (line.row.text for line in self.panel.model.lines if line.row.type == "error")
        return [int(text.removesuffix(UNMONITORED).split()[-1]) for text in texts]  # a jump of the clock is a sleep

    async def is_centred(self, number: int) -> bool:
        """Wait for the rows, and return whether this error is within a line of the middle."""
        await self.tasks.wait()
        return abs(int(self.rows.indexAt(self.rows.viewport().rect().center()).data().split()[-1]) - number) <= 1

    @property
    def selected_events(self) -> list[int | None]:
        """The event numbers of the selected rows."""
        return [row.event for row in self.rows.selected_rows()]

    def click_top(self) -> None:
        """Click the first line in view."""
        self.rows.viewport().grab()
        user.click(self.rows.viewport(), QPoint(20, 5))


@pytest.fixture
async def driver(qapp: QApplication, live: FakeCluster) -> AsyncIterator[PanelDriver]:
    driver = PanelDriver(live)
    await driver.tasks.wait()
    yield driver
    driver.panel.close()
    driver.panel.close_files()
    await driver.tasks.wait()
    await driver.view.navigator.shut_down()
    driver.panel.deleteLater()


async def test_scrolling_pages_in_both_directions(driver: PanelDriver) -> None:
    """Scrolling away from a given time loads every row exactly once."""
    rows = driver.rows
    last = 3 * STEP + 50
    await driver.report_errors(range(last + 1))

    # Jump within the loaded page.
    driver.panel.scroll_to(time_of(last - 20))
    assert await driver.is_centred(last - 20)
    assert await driver.listed_errors() == descending(last, last - STEP + 1)

    # Jump outside the loaded page.
    driver.panel.scroll_to(time_of(STEP + 20))
    assert await driver.is_centred(STEP + 20)
    await driver.refresh()
    assert await driver.listed_errors() == descending(2 * STEP + 20, 21)

    # Scroll down to the oldest row.
    bar = rows.verticalScrollBar()
    bar.setValue(bar.maximum() - 1)
    assert await driver.listed_errors() == descending(2 * STEP + 20, 0)
    rows.scrollToBottom()
    assert not driver.panel.is_loading

    # Scroll up to the newest row, one page at a time.
    for top, newest in ((2 * STEP + 20, 3 * STEP + 20), (3 * STEP + 20, last)):
        assert driver.rows.corner.newer.text() == "Newest"
        rows.scrollToTop()
        assert await driver.listed_errors() == descending(newest, 0)
        assert await driver.is_centred(top)
    assert driver.rows.corner.newer.isHidden()

    # New rows are only counted until the list is scrolled to the top.
    await driver.report_errors([last + 1])
    assert await driver.listed_errors() == descending(last, 0)
    assert driver.rows.corner.newer.text() == "1 newer"

    rows.scrollToTop()
    await until(driver.rows.corner.newer.isHidden)
    previous_errors = await driver.listed_errors()
    await driver.report_errors([last + 2])
    assert await driver.listed_errors() == descending(last + 2, previous_errors[-1])


async def test_older_button_loads_rows(driver: PanelDriver) -> None:
    """The button replaces scrolling if the list is too short to scroll."""
    driver.panel.resize(300, (STEP + 5) * driver.rows.sizeHintForRow(0))
    await driver.report_errors(range(STEP + 10))

    user.click(driver.rows.older)

    assert await driver.listed_errors() == descending(STEP + 9, 0)
    assert not driver.rows.older.isVisible()
    assert not driver.rows.corner.newer.isVisible()


async def test_short_list_keeps_older_page(driver: PanelDriver) -> None:
    """A list that is too short to scroll does not jump to the newest rows on refresh."""
    driver.panel.resize(300, (STEP + 20) * driver.rows.sizeHintForRow(0))
    await driver.report_errors(range(2 * STEP + 10))

    driver.panel.scroll_to(time_of(0))
    await driver.tasks.wait()
    await driver.refresh()

    assert await driver.listed_errors() == descending(STEP, 0)


async def test_graph_length_limits_only_its_export_scope(driver: PanelDriver) -> None:
    driver.length_s = 2
    await driver.report_errors(range(6))
    assert await driver.listed_errors() == descending(5, 0)

    dialog = driver.panel.open_export()
    assert dialog is not None
    assert dialog.query == driver.panel.query
    click(next(button for button in dialog.ranges.buttons() if button.text() == "Visible range"))
    assert dialog.query.filter.since_ns == driver.view.end_ns - 2 * NS
    dialog.reject()


async def test_export_of_a_paused_view_ends_at_the_pause(driver: PanelDriver) -> None:
    await driver.report_errors(range(2))
    driver.view.navigator.select_time(driver.view.end_ns)
    await driver.report_errors(range(2, 6))

    dialog = driver.panel.open_export()
    assert dialog is not None
    await until(dialog.size_note.text)
    assert dialog.size_note.text().startswith(f"{len(driver.panel.page.rows)} row")
    paused_size = dialog.size_note.text()

    click(dialog.ranges.button(0))
    await until(dialog.size_note.text)
    assert dialog.size_note.text() != paused_size
    dialog.reject()


async def test_selected_range_can_be_cleared(driver: PanelDriver) -> None:
    await driver.report_errors(range(6))
    driver.view.navigator.select_range((time_of(1) / NS, time_of(3) / NS))
    await until(lambda: len(driver.panel.page.rows) == 2)

    driver.view.navigator.go_back()

    assert await driver.listed_errors() == descending(5, 0)


async def test_hidden_panel_provides_past_headline(driver: PanelDriver) -> None:
    driver.panel.hide()
    advance_cluster(driver.fake, 5, term=4)
    driver.fake.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
    advance_cluster(driver.fake, 15, leader="node2", term=5, nodes=NODES[1:])

    driver.view.navigator.pause()
    await driver.tasks.wait()

    assert driver.view.past is not None
    assert driver.view.past.health.headline.startswith("node1 ")


@pytest.mark.slow
@pytest.mark.skipif(IS_WINDOWS, reason="an open file cannot be moved")
async def test_unreadable_history_is_not_healthy(recorded: FakeCluster, driver: PanelDriver, tmp_path: Path) -> None:
    advance_cluster(recorded, 5)
    path = await wait_until_written(recorded)
    show(driver.view, await open_replay(path, recorded.monitor.config))
    driver.view.navigator.select_time(driver.view.end_ns - NS)
    await until(lambda: driver.view.past and not driver.view.missing)

    await asyncio.to_thread(path.rename, tmp_path / "moved")
    driver.panel.reload()
    await driver.tasks.wait()

    assert driver.view.missing == UNREADABLE


async def test_pause_holds_rows_until_newer_clicked(driver: PanelDriver) -> None:
    await driver.report_errors(range(STEP))
    driver.view.navigator.pause()

    for numbers, text in (([STEP], "1 newer"), (range(STEP + 1, 2 * STEP + 1), f"{STEP}+ newer")):
        await driver.report_errors(numbers)
        assert await driver.listed_errors() == descending(STEP - 1, 0)
        assert driver.rows.corner.newer.text() == text

    user.click(driver.rows.corner.newer)
    assert await driver.listed_errors() == descending(2 * STEP, STEP + 1)
    assert driver.rows.hasFocus()


async def test_selection_holds_only_periodic_list(driver: PanelDriver) -> None:
    """A selection holds back new rows only while periodic messages are listed."""
    await driver.report_errors([0])
    select_event(driver.view, driver.events[0])
    await driver.tasks.wait()

    await driver.report_errors([1])
    assert await driver.listed_errors() == [1, 0]
    assert driver.selected_events == [driver.events[0]]

    driver.header.choose(EventFilter(types=frozenset({"error", "status"})))
    await driver.report_errors([2])
    assert await driver.listed_errors() == [1, 0]
    assert driver.selected_events == [driver.events[0]]

    user.click(driver.rows.corner.newer)
    await driver.report_errors([3])
    assert await driver.listed_errors() == [3, 2, 1, 0]
    assert driver.selected_events == []


async def test_scroll_position_after_query_change(driver: PanelDriver) -> None:
    await driver.report_errors(range(60))
    for number in (20, 40):
        select_event(driver.view, driver.events[number])
        assert driver.selected_events == []
        assert await driver.is_centred(number)

    # The selected row stays centred.
    driver.header.choose(EventFilter(text="fault"))
    assert await driver.is_centred(40)
    assert driver.selected_events == [driver.events[40]]

    # Without a selection, the list scrolls to the top.
    driver.view.navigator.open_page(None)
    driver.view.set_appearance(DARK, TimeStyle.RELATIVE)
    await driver.tasks.wait()
    assert driver.rows.verticalScrollBar().value() == 0

    # A selected time is centred.
    driver.view.navigator.select_time(time_of(30))
    driver.header.clear()
    assert await driver.is_centred(30)


@pytest.mark.slow
async def test_time_range_precedence(driver: PanelDriver) -> None:
    await driver.report_errors(range(6))

    driver.view.navigator.select_range((time_of(1) / NS, time_of(3) / NS))
    await until(lambda: len(driver.panel.page.rows) == 2)
    assert await driver.listed_errors() == [2, 1]

    # A range in the filter overrides the selected range.
    for event_filter, numbers in (
        (EventFilter(since_ns=time_of(4)), [5, 4]),
        (EventFilter(until_ns=time_of(2)), [1, 0]),
        (EventFilter(text="fault", since_ns=time_of(9)), []),
        (EventFilter(text="fault", until_ns=time_of(0)), []),
    ):
        driver.header.choose(event_filter)
        assert await driver.listed_errors() == numbers
        assert driver.rows.accessibleDescription() == ("" if numbers else "No rows match in this time range.")


async def test_filter_affects_chips_but_not_totals(driver: PanelDriver) -> None:
    chip = driver.header.chips.buttons[RowKind.ERRORS]

    await driver.report_errors(range(3))
    assert chip.text() == "Errors 3"

    driver.header.choose(EventFilter(text="absent"))
    assert chip.text() == "Errors …"
    assert driver.header.message.text() == "Searching…"

    await driver.tasks.wait()
    assert chip.text() == "Errors 0"
    assert driver.header.message.text() == "0 matches"
    assert driver.panel.totals is not None
    assert driver.panel.totals[RowKind.ERRORS] == 3

    driver.header.clear()
    assert chip.text() == "Errors …"


async def test_switching_cluster_clears_list(driver: PanelDriver) -> None:
    panel = driver.panel
    notice = driver.rows.accessibleDescription
    changes = QSignalSpy(driver.panel.page_changed)
    await driver.report_errors([0])

    show(driver.view, FakeCluster(name="Other").monitor)
    assert panel.model.lines == []
    assert panel.totals is None
    assert notice() == "Searching…"
    assert changes.count() == 2

    await driver.tasks.wait()
    assert notice() == "Waiting for the first message."

    show(driver.view, driver.fake.monitor)
    show(driver.view, None)
    assert await driver.listed_errors() == []
    assert notice() == "Not connected."
    assert not panel.is_loading
    assert panel.open_export() is None


@pytest.mark.slow
async def test_replay_ignores_range_length(recorded: FakeCluster, driver: PanelDriver) -> None:
    driver.fake = recorded
    await driver.report_errors(range(200, 205))
    show(driver.view, await open_replay(await wait_until_written(recorded), recorded.monitor.config))
    assert await driver.listed_errors() == descending(204, 200)

    driver.panel.refresh()
    assert not driver.panel.is_loading

    driver.length_s = 3
    driver.panel.show_query()
    select_event(driver.view, driver.events[201])
    assert await driver.listed_errors() == descending(204, 200)
    assert driver.selected_events == [driver.events[201]]


@pytest.mark.slow
@pytest.mark.skipif(IS_WINDOWS, reason="an open file cannot be moved")
async def test_unreadable_journal_falls_back_to_memory(
    recorded: FakeCluster, driver: PanelDriver, tmp_path: Path
) -> None:
    await asyncio.to_thread((await wait_until_written(recorded)).rename, tmp_path / "moved")
    other_cluster = driver.fake
    driver.fake = recorded
    message = driver.header.message

    show(driver.view, recorded.monitor)
    await driver.tasks.wait()
    await driver.report_errors([200])

    assert await driver.listed_errors() == [200]
    assert message.text().startswith("Cannot read older events: ")
    assert message.text().endswith(". Showing only those in memory.")

    # Switching to another cluster clears the error.
    driver.header.clear()
    show(driver.view, other_cluster.monitor)
    await driver.tasks.wait()
    assert not message.isVisible()


async def test_step_through_incidents(driver: PanelDriver) -> None:
    fake = driver.fake
    panel = driver.panel
    navigator = driver.view.navigator
    for term, stable_s in ((4, 5), (6, 80), (8, 80)):
        fake.phase("node1", Phase.LIVE)
        advance_cluster(fake, stable_s, term=term)
        fake.phase("node1", Phase.BACKOFF, Cause.REFUSED, attempt=1)
        advance_cluster(fake, 15, leader="node2", term=term + 1, nodes=NODES[1:])
    driver.header.chips.choose(RowKind.FAULTS)
    await driver.refresh()
    keys = [incident.key for incident in panel.incidents()]
    assert len(keys) == 3

    # Stepping starts at the latest incident and stops at the oldest.
    for step, index in ((1, 2), (-1, 1), (-1, 0), (-1, 0), (1, 1), (1, 2)):
        panel.step_to_incident(step)
        await driver.tasks.wait()
        assert navigator.incident is not None
        assert navigator.incident.incident.key == keys[index]
        assert [row.incident and row.incident.key for row in driver.rows.selected_rows()] == [keys[index]]

    # Going live clears the selection, whether it came from stepping or from a click.
    navigator.go_live()
    await driver.tasks.wait()
    assert driver.selected_events == []

    driver.click_top()
    assert len(driver.selected_events) == 1
    assert not panel.is_loading
    assert navigator.incident

    navigator.go_live()
    await driver.tasks.wait()
    assert driver.selected_events == []

    navigator.pause()
    before_ns = panel.page.rows[0].until_ns
    advance_cluster(fake, 10, leader="node2", term=9, nodes=NODES[1:])
    await driver.refresh()
    assert panel.page.rows[0].until_ns > before_ns, "an ongoing fault is extended even while the rows are held"


@pytest.mark.slow
async def test_previous_incident_skips_current(driver: PanelDriver) -> None:
    """Stepping back from an incident's second fault selects the preceding incident."""
    for stable_s in (5, 80, 10):  # the last two faults are one incident
        driver.fake.phase("node3", Phase.LIVE)
        advance_cluster(driver.fake, stable_s)
        driver.fake.phase("node3", Phase.BACKOFF, Cause.REFUSED, attempt=1)
        advance_cluster(driver.fake, 20, nodes=NODES[:2])
    await driver.refresh()
    first, second = driver.panel.incidents()
    assert driver.rows.select(lambda row: row.fault is not None and row.at_ns > second.since_ns)

    driver.panel.step_to_incident(-1)
    await driver.tasks.wait()

    assert [row.incident for row in driver.rows.selected_rows()] == [first]


async def test_new_incidents_button_resets_view(driver: PanelDriver) -> None:
    view = driver.view
    header = driver.header
    view.navigator.open_node("node1")
    user.fill(header.search, "node:node1 x")
    user.press(header, "Return")
    assert driver.rows.hasFocus()
    header.chips.choose(RowKind.ERRORS)
    view.navigator.pause()
    driver.rows.corner.show_new_incidents(1)

    user.click(driver.rows.corner.unseen_button)

    assert view.node is None
    assert view.is_present
    assert driver.panel.query == Query()


async def test_context_menu_copies_row(driver: PanelDriver) -> None:
    def choose(title: str) -> str:
        user.click(driver.rows.viewport(), QPoint(20, 5), user.RIGHT)
        user.choose(driver.panel.findChildren(QMenu)[-1], title)
        return QGuiApplication.clipboard().text()

    driver.header.choose(EventFilter(text="fault"))
    await driver.report_errors([0])

    driver.panel.setFocus()
    user.press(driver.rows, "Ctrl+C")
    assert QToolTip.text() == "Nothing to copy: select a row first."

    assert choose("Copy\t") == "2023-11-14 22:13:21.000 UTC  node2 reported an error: fault 0"
    assert choose("Copy raw") == driver.fake.monitor.log[driver.events[0]].observation.text


async def test_rows_after_a_fixed_range_are_counted(driver: PanelDriver) -> None:
    await driver.report_errors(range(6))
    driver.view.navigator.select_range((time_of(1) / NS, time_of(3) / NS))
    await until(lambda: len(driver.panel.page.rows) == 2)
    assert driver.rows.corner.newer.text().endswith("3 newer")

    click(driver.rows.corner.newer)

    await until(lambda: len(driver.panel.page.rows) >= 6)
    assert driver.header.selected_range_ns is None


async def test_resting_pointer_releases_its_row(driver: PanelDriver) -> None:
    await driver.report_errors(range(2))
    rows = driver.rows
    times_ns: list[int | None] = []
    rows.pointed.connect(times_ns.append)
    for line in (1, 0):  # Qt drops a move to where an earlier test left the pointer
        user.point(rows.viewport(), rows.visualRect(rows.model().index(line, 0)).center())
    assert times_ns[-1] is not None
    assert rows.pointer_rest.isActive()

    rows.pointer_rest.start(0)

    await until(lambda: times_ns[-1] is None)


@pytest.mark.slow
@pytest.mark.skipif(IS_WINDOWS, reason="an open file cannot be moved")
async def test_older_rows_return_once_the_journal_is_readable(
    recorded: FakeCluster, driver: PanelDriver, tmp_path: Path
) -> None:
    path = await wait_until_written(recorded)
    moved = await asyncio.to_thread(path.rename, tmp_path / "moved")
    show(driver.view, recorded.monitor)
    await driver.tasks.wait()
    oldest_in_memory_ns = driver.panel.page.rows[-1].at_ns
    assert driver.header.message.isVisible()

    async def has_older_rows() -> bool:
        await driver.refresh()
        return driver.panel.page.rows[-1].at_ns < oldest_in_memory_ns

    await asyncio.to_thread(moved.rename, path)

    await until(has_older_rows)
    assert not driver.header.message.isVisible()


async def search_messages(driver: PanelDriver, path: Path) -> None:
    """Open a recording, and start a search for "needle" in its messages."""
    show(driver.view, await open_replay(path, driver.fake.monitor.config))
    await driver.tasks.wait()
    driver.header.tabs.toggle()
    await driver.tasks.wait()
    driver.header.choose(EventFilter(text="needle"))


@pytest.mark.slow
async def test_search_lists_matches_before_count(driver: PanelDriver, tmp_path: Path) -> None:
    write_statuses(tmp_path / "a.journal", 40, needles={1, 39})
    await search_messages(driver, tmp_path / "a.journal")
    pages = []
    driver.panel.page_changed.connect(lambda: pages.append(numbers_of(driver.panel.page.rows)))

    await driver.tasks.wait()

    assert pages == [[39], [39, 1]]
    assert driver.header.message.text() == "2 matches"


@pytest.mark.slow
@pytest.mark.parametrize(("needles", "notice"), [({1}, ""), (set(), "No rows match.")])
async def test_empty_list_waits_for_search(
    driver: PanelDriver, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, needles: set[int], notice: str
) -> None:
    write_statuses(tmp_path / "a.journal", 40, needles)
    await search_messages(driver, tmp_path / "a.journal")
    notices: list[str] = []
    monkeypatch.setattr(driver.rows, "show_notice", notices.append)

    await driver.tasks.wait()

    assert (notices[0], notices[-1]) == ("Searching…", notice)


@pytest.mark.slow
async def test_scrolling_during_search(driver: PanelDriver, tmp_path: Path) -> None:
    """The errors are listed at once. The statuses are then inserted above, between and below them."""
    errors = range(0, 450, 3)
    needles = range(1, 450, 3)
    write_statuses(tmp_path / "a.journal", 450, needles, errors)
    await search_messages(driver, tmp_path / "a.journal")
    bar = driver.rows.verticalScrollBar()
    top_keys: list[str] = []

    def scroll_once() -> None:
        if not top_keys:
            assert driver.panel.page.is_partial
            bar.setValue(bar.maximum())  # loads older rows
        top_keys.append(driver.panel.model.lines[bar.value()].key)

    driver.panel.page_changed.connect(scroll_once)
    await driver.tasks.wait()

    assert len(top_keys) > 2
    assert set(top_keys) == {top_keys[0]}
    assert driver.header.message.text() == "300 matches"

    while driver.panel.page.has_older:
        bar.setValue(bar.maximum())
        await driver.tasks.wait()
    numbers = numbers_of(driver.panel.page.rows)
    assert numbers == sorted((number for number in (*errors, *needles) if number <= numbers[0]), reverse=True)
