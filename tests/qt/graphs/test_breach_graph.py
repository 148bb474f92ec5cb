"""Tests for threshold breaches in the window, using a recording, which has no settings."""

from pathlib import Path

import pytest

from helios_desktop.core.model.threshold import Breach, Threshold
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.timeline.breach_evidence import worst_range
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from tests.support.breaches import BreachDriver, one_breach
from tests.support.fakes import FakeCluster
from tests.support.qt.graphs import ensure_drawn, graph
from tests.support.qt.steps import click_time
from tests.support.reports import record
from tests.support.waiting import until

pytestmark = pytest.mark.slow


async def open_breach(window: MainWindow, fake: FakeCluster, driver: BreachDriver, folder: Path) -> Row:
    recording = record(folder / "a.helios", driver.observations)
    window.view.navigator.open_file(await open_replay(recording, fake.monitor.config))
    charts = window.panels.charts
    await until(lambda: charts.periods and not ensure_drawn(charts).is_loading and charts.graph_style.breaches)
    return charts.graph_style.breaches[0].row


async def test_band_and_limit_are_on_own_graph(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    await open_breach(window, fake, one_breach(), tmp_path)
    charts = window.panels.charts
    chips = window.panels.timeline.header.chips.buttons

    assert [len(layout.breaches) for layout in charts.drawn[:2]] == [1, 0]
    assert graph(charts).definition.threshold == 20
    await until(lambda: chips[RowKind.THRESHOLDS].text() == "Thresholds 1")
    assert chips[RowKind.FAULTS].text() == "Faults 0"


async def test_click_on_band_selects_row(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    row = await open_breach(window, fake, one_breach(), tmp_path)

    click_time(window, row.at_ns / NS + 4)

    assert window.view.nav_state.row == row


async def test_row_opens_worst_message(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    row = await open_breach(window, fake, one_breach(), tmp_path)

    window.view.navigator.open_row(row)

    assert window.view.navigator.selected_ns == worst_range(row.breach)[1]
    await until(lambda: '"avg_value_ms": 37' in window.panels.inspector.text.toPlainText())


async def test_opening_row_shows_its_graph(window: MainWindow, fake: FakeCluster, tmp_path: Path) -> None:
    driver = BreachDriver()
    driver.breach = Breach("term", Threshold(above=1), "Term above 1", driver.now_ns - 5 * NS, 5, "5")
    driver.report()
    row = await open_breach(window, fake, driver, tmp_path)
    charts = window.panels.charts
    assert "term" not in charts.shown.keys

    window.view.navigator.open_row(row)

    assert "term" in [shown.definition.key for shown in charts.graphs]
