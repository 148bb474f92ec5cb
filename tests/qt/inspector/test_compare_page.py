"""Tests for the *Compare* page, on a live cluster without a journal."""

import pytest
from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.core.comparison.compare import Comparison
from helios_desktop.core.comparison.ranges import RangePair
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.derived_rows import note_row
from helios_desktop.qt.inspector import compare_page
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import NS, FakeCluster
from tests.support.qt import user
from tests.support.qt.app import collapse_whitespace
from tests.support.qt.fakes import FakeHost
from tests.support.qt.graphs import ensure_drawn, run
from tests.support.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
async def window(host: FakeHost, live: FakeCluster, hidden_window: MainWindow) -> MainWindow:
    """Provide a window on five minutes, in whose second half node2 is slower and a queue is longer."""
    for number in range(60):
        live.frame("node1", "custom_metrics", {"queue": {"type": "gauge", "value": 1 if number < 30 else 9}})
        run(live, 5, 4.0 if number < 30 else 12.0)
    hidden_window.resize(1280, 800)
    hidden_window.show()
    hidden_window.view.navigator.show(host.open(live))
    ensure_drawn(hidden_window.panels.charts)
    return hidden_window


async def page_text(window: MainWindow) -> str:
    text = window.panels.compare.text
    await until(lambda: "Just" in text.plain_text)
    return collapse_whitespace(plain_numbers(text.plain_text))


async def test_search_opens_the_table_and_a_line_shows_its_graph(window: MainWindow) -> None:
    page, charts = window.panels.compare, window.panels.charts
    user.search(window, "compare")

    text = await page_text(window)
    assert text.index("queue") < text.index("Latency p99, node2") < text.index("Commits") < text.index("No change in")
    assert "queue 1 9 ×9 at about" in text
    assert not charts.shown.has("metric:gauge:queue")

    user.click_link(page.text, "graph:0")
    user.click(page.findChild(ToolButton))

    assert charts.shown.has("metric:gauge:queue")
    assert "| **queue** |" in QApplication.clipboard().text()
    assert [graph.definition.title for graph in ensure_drawn(charts).graphs] == ["queue"]
    assert [label for label, _range in charts.graph_style.marks] == ["Change began"]
    assert await page_text(window) == text

    user.press(window, "Esc")
    assert len(ensure_drawn(charts).graphs) > 1
    assert not charts.graph_style.marks


@pytest.mark.parametrize(("shift_s", "shown_s", "labels"), [(60, 120, ["Before", "After"]), (600, 60, ["After"])])
def test_ranges_that_would_be_slivers_show_only_the_later(shift_s: int, shown_s: int, labels: list[str]) -> None:
    comparison = Comparison(RangePair((-shift_s, 60 - shift_s), (0, 60)), 1)
    shown, marks = compare_page._marked_range(comparison, None)
    assert (shown, list(marks)) == ((60 - shown_s, 60), labels)


async def test_line_of_latency_keeps_the_stored_statistic(window: MainWindow) -> None:
    charts = window.panels.charts
    charts.choose_latency("append_entries", "p50")
    window.panels.compare.open()
    await page_text(window)

    user.click_link(window.panels.compare.text, "graph:1")

    assert [graph.definition.threshold_key for graph in ensure_drawn(charts).graphs] == ["latency:append_entries:p50"]


async def test_comparison_can_be_cancelled(window: MainWindow) -> None:
    window.panels.compare.open()
    assert "Comparing… 0%" in window.panels.compare.text.plain_text

    user.click_link(window.panels.compare.text, "cancel:")

    assert not window.panels.side.is_open("compare")


@pytest.mark.parametrize(("width", "stays_open"), [(800, False), (1280, True)])
async def test_clicked_graph_is_not_left_behind_the_page(window: MainWindow, width: int, stays_open: bool) -> None:
    window.resize(width, 800)
    user.search(window, "what changed")
    await page_text(window)

    user.click_link(window.panels.compare.text, "graph:0")

    assert window.panels.charts.isVisible()
    assert window.panels.side.is_open("compare") is stays_open


async def test_range_without_data_says_so(window: MainWindow) -> None:
    user.choose_in(window.panels.header.range.findChild(QMenu), "Compare")
    assert "Too little data" not in await page_text(window)

    user.click_link(window.panels.compare.text, "against:WEEK")

    text = await page_text(window)
    assert "Only the 0% that was monitored" in text
    assert "Too little data" in text
    assert window.panels.compare.findChild(ToolButton).isHidden()


async def test_note_compares_its_two_sides(window: MainWindow, live: FakeCluster) -> None:
    note_s = live.now_s - 130
    window.view.navigator.open_row(note_row(new_note("Deploy", 0, round(note_s * NS))))
    await until(lambda: "Compare" in window.panels.inspector.text.plain_text)

    user.click_link(window.panels.inspector.text, "compare:")

    assert "queue 1 9" in await page_text(window)
    assert window.view.nav_state.zoom_s == pytest.approx((note_s - 130, note_s + 130), abs=2)


async def test_table_is_computed_once_per_chosen_range(
    window: MainWindow, live: FakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = []
    compare = compare_page.compare
    monkeypatch.setattr(compare_page, "compare", lambda *arguments: calls.append(1) or compare(*arguments))
    window.panels.compare.open()
    await page_text(window)

    run(live, 20)
    window.view.navigator.enlarge("latency")
    window.panels.compare.redraw()
    await page_text(window)
    assert len(calls) == 1

    window.panels.charts.range.follow(60)
    assert "Too little data" in await page_text(window)
    assert len(calls) == 2
