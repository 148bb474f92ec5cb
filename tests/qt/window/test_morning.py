"""What changed during an absence is under the headline for ten minutes, and leads to its row."""

import pytest
from PySide6.QtCore import Qt
from PySide6.QtWidgets import QApplication

from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.qt.widgets.heading import Heading, Headline
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.nights import CHANGES, Night, evening, eventful_night
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, run
from tests.support.waiting import until

pytestmark = pytest.mark.slow


async def show_night(window: MainWindow, night: Night) -> Heading:
    fake = FakeCluster()
    for observation in night.observations:
        fake.see(observation)
    fake.now_s = night.now_s + 1

    window.resize(800, 700)
    show(window.view, fake.monitor)
    window.throttle.refresh()
    await until(lambda: not window.panels.timeline.is_loading)
    QApplication.sendPostedEvents()
    return window.panels.header.heading


@pytest.mark.parametrize("key", ["", "Return", "Space"])
async def test_changes_are_readable_and_open_their_row(window: MainWindow, key: str) -> None:
    heading = await show_night(window, eventful_night())
    assert plain_numbers(heading.changes.text()) == f"{CHANGES} ›"
    assert not heading.changes.is_cut
    window.panels.timeline.header.tabs.toggle()

    if key:
        heading.changes.setFocus()
        user.press(window, key)
    else:
        user.click(heading.changes)

    await until(lambda: window.view.nav_state.row)
    assert not window.panels.timeline.header.tabs.shows_messages
    details = " ".join(window.panels.inspector.text.toPlainText().split())
    assert "Term 5 14" in details
    assert "Members node1, node2, node3 node1, node2" in details
    assert "Inferred from" not in details


@pytest.mark.parametrize(("later_s", "is_shown"), [(570, True), (590, False)])
async def test_changes_leave_after_ten_minutes(window: MainWindow, later_s: int, is_shown: bool) -> None:
    night = eventful_night()
    night.watch(later_s)

    assert (await show_night(window, night)).changes.isVisible() is is_shown


async def test_calm_night_is_no_warning(window: MainWindow) -> None:
    night = evening()
    night.watch(20)

    heading = await show_night(window, night)

    assert window.panels.timeline.page.comparisons
    assert not heading.changes.isVisible()


@pytest.mark.parametrize(("warning", "is_calm"), [("", False), ("node2 reported an error.", True)])
async def test_changes_displace_no_trouble(window: MainWindow, warning: str, is_calm: bool) -> None:
    heading = await show_night(window, eventful_night())

    heading.display(
        Headline("node2 is down", "", "One more failure stops writes.", warning, CHANGES * 2), is_calm=is_calm
    )
    QApplication.sendPostedEvents()

    assert heading.changes.isVisible()
    assert heading.changes.is_cut
    assert heading.sentence.isVisible()
    assert not heading.sentence.is_cut
    assert not heading.warning.is_cut


async def test_stepping_to_a_folded_incident_selects_its_row(window: MainWindow) -> None:
    await show_night(window, eventful_night())
    timeline = window.panels.timeline
    assert not any(line.row.fault for line in timeline.model.lines)

    timeline.step_to_incident(-1)

    await until(lambda: timeline.rows.current)
    assert timeline.rows.current.plain_text == "node1 restarted (while not monitored)"


async def test_long_name_with_markup_stays_text_and_is_cut(window: MainWindow) -> None:
    name = "<b>x</b>&amp;" + "y" * 200
    night = evening()
    night.peers += (name,)
    night.watch(20)

    heading = await show_night(window, night)

    assert "<b>x</b>&amp;" in heading.changes.text()
    assert heading.changes.textFormat() is Qt.TextFormat.PlainText
    assert heading.changes.geometry().right() < heading.width() <= 800
    assert heading.changes.is_cut


async def test_click_on_the_row_unfolds_and_opens_it(window: MainWindow) -> None:
    await show_night(window, eventful_night())
    timeline = window.panels.timeline
    place = next(place for place, line in enumerate(timeline.model.lines) if line.row.absence and line.grouped)
    assert not any(line.row.is_election for line in timeline.model.lines)

    user.click_row(timeline.rows, timeline.model.index(place))

    assert window.view.nav_state.row == timeline.page.comparisons[-1]
    assert any(line.row.is_election and line.is_inside for line in timeline.model.lines)


async def test_calm_headline_links_to_the_last_outage(window: MainWindow) -> None:
    night = Night()
    night.connect()
    night.watch(60)
    night.is_leading = False
    night.watch(60)
    night.is_leading = True
    night.watch(120)

    heading = await show_night(window, night)
    window.panels.header.refresh()
    (outage,) = (row for row in window.view.periods if row.outage)
    assert heading.changes.text().endswith(f", {outage.outage.phrase} ›")

    user.click(heading.changes)

    await until(lambda: window.view.nav_state.incident)
    assert window.view.nav_state.incident.incident.key == outage.incident.key


async def test_third_graph_leaves_latency_its_height(window: MainWindow, live: FakeCluster) -> None:
    window.resize(1_280, 800)
    run(live, 20)
    show(window.view, live.monitor)
    window.panels.charts.shown.choose(["latency", "commit_rate", "lag"])
    QApplication.sendPostedEvents()

    first, *others = (layout.area.height() for layout in ensure_drawn(window.panels.charts).drawn)

    assert first >= 180
    assert [height >= 55 for height in others] == [True, True]
