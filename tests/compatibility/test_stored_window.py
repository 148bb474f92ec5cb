"""The window looks as the user left it in any release, and knows which clusters to reopen."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSize
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.qt.start_page.rows import recent_recordings
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from tests.compatibility.formats.clusters import PAYMENTS
from tests.compatibility.formats.histories import FIRST_RUN_S
from tests.compatibility.formats.window import EXPORTS, session_file, window_file, window_in
from tests.support.qt.graphs import graph
from tests.support.waiting import until

pytestmark = pytest.mark.slow


@pytest.fixture
async def window(qapp: QApplication, app_home: Path) -> AsyncIterator[MainWindow]:
    # Only a folder that exists is suggested for exports.
    path = window_file(app_home)
    path.write_text(path.read_text("utf-8").replace(EXPORTS, app_home.as_posix()), "utf-8")
    async with window_in(app_home, qapp) as (main_window, _app):
        yield main_window


async def test_layout_is_restored(window: MainWindow) -> None:
    panels = window.panels
    graphs_px, timeline_px = panels.splitter.sizes()

    assert window.size() == QSize(1400, 900)
    assert graphs_px / (graphs_px + timeline_px) == pytest.approx(0.4, abs=0.03)
    assert panels.side.column.width() == 499
    assert panels.timeline.header.tabs.shows_messages


async def test_graphs_are_restored(window: MainWindow) -> None:
    charts = window.panels.charts

    assert charts.range.length_s == 3_600
    assert not charts.has_node_lanes()
    assert charts.shown.keys == ["latency", "term", "lag"]
    assert (charts.selection.rpc, charts.selection.statistic) == ("append_entries", "p50")
    assert graph(charts, "lag").definition.is_log


async def test_drawn_thresholds_are_kept_without_alerts(window: MainWindow) -> None:
    """0.13.0 kept them in `window.ini`, and later releases in `settings.toml`."""
    charts = window.panels.charts
    await until(lambda: graph(charts, "latency").definition.custom_threshold)

    thresholds = SettingsFile().read()[0].alerts.thresholds["payments"]

    assert thresholds["lag"] == Threshold(above=250, notify=False)
    assert thresholds["latency:append_entries:p50"] == Threshold(above=40.5, notify=False)
    assert graph(charts, "lag").definition.threshold == 250
    assert graph(charts, "latency").definition.threshold == 40.5


async def test_recent_choices_are_restored(window: MainWindow, app_home: Path) -> None:
    dialog = window.panels.timeline.open_export()
    export_path = Path(dialog.path.text())
    dialog.reject()
    (recording,) = recent_recordings(window.view.settings)

    assert (export_path.parent, export_path.suffix) == (app_home, ".json")
    assert (recording.path, recording.used_ns) == (app_home / "outage.helios", FIRST_RUN_S * NS)
    assert window.command_controller.palette._recent == ("view.live",)


@pytest.mark.usefixtures("app_home")
def test_last_session_is_read() -> None:
    saved, by_address = session_file().read().clusters

    assert (saved.saved_cluster, saved.is_shown) == (PAYMENTS, True)
    assert (by_address.saved_cluster.id, by_address.is_shown) == ("", False)
    assert by_address.saved_cluster.addresses == tuple(f"https://10.30.0.{host}:8443" for host in (11, 12, 13))
