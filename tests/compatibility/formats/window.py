"""Write `window.ini` and `last_open.json` by operating a real window."""

import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.monitor.open_clusters import OpenCluster
from helios_desktop.qt import loop
from helios_desktop.qt.app.application import Application
from helios_desktop.qt.app.services import SESSION_FILE
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.start_page.rows import add_recording
from helios_desktop.qt.style.theme import load_fonts
from helios_desktop.qt.timeline.export_files import OFFERED_FORMATS
from helios_desktop.qt.window.main_window import MainWindow, window_settings
from helios_protocol.timestamps import NS
from helios_system.tasks import in_background
from tests.compatibility.formats.clusters import BY_ADDRESS, SAVED
from tests.compatibility.formats.histories import FIRST_RUN_S
from tests.compatibility.releases import ROOT
from tests.support.captured_cluster import FakeGoCluster
from tests.support.fakes import add_to_open_clusters, open_cluster
from tests.support.qt.app import make_application, open_window, save_export
from tests.support.qt.graphs import ensure_drawn
from tests.support.waiting import until

EXPORTS: Final = "/srv/exports"
"""The folder that stands in for the temporary one in `window.ini`."""


def window_file(home: Path) -> Path:
    """Return the path of `window.ini` in these user directories. Qt itself looks them up only once per process."""
    default = Path(window_settings().fileName())
    return home / default.parent.name / default.name


def session_file() -> SessionFile:
    return SessionFile(journal_folder().parent / SESSION_FILE)


@asynccontextmanager
async def window_in(home: Path, qt: QApplication) -> AsyncIterator[tuple[MainWindow, Application]]:
    """Open a window with the files in `home`, and show the saved cluster with scripted data."""
    cluster = FakeGoCluster()
    cluster.fake.monitor.config = SAVED
    cluster.open()
    cluster.run(20)
    opened = open_cluster(cluster.fake.monitor)

    app = make_application(journal_folder().parent)
    layout = QSettings(str(window_file(home)), QSettings.Format.IniFormat)
    async with open_window(qt, app, layout) as window:
        add_to_open_clusters(app.open_clusters, opened)
        app.navigator.show(opened)
        await until(lambda: ensure_drawn(window.panels.charts).selection.latencies)
        yield window, app
    layout.sync()


def write_window(home: Path) -> None:
    """Change everything that the window remembers."""
    _drive, screen = os.path.splitdrive(ROOT / "tests" / "screen.json")
    qt = QApplication(["freeze", "-platform", f"offscreen:configfile={screen}"])
    load_fonts()

    async def operate() -> int:
        async with window_in(home, qt) as (window, app):
            _arrange(window)
            await _export(window, home)
            await _save_session(app)
        return 0

    loop.run(operate, qt, ())
    path = window_file(home)
    path.write_text(path.read_text("utf-8").replace(home.as_posix(), EXPORTS), "utf-8")


def _arrange(window: MainWindow) -> None:
    panels = window.panels
    window.resize(1400, 900)
    QApplication.processEvents()
    panels.splitter.moveSplitter(round(0.4 * panels.splitter.height()), 1)
    panels.side.splitter.moveSplitter(900, 1)
    panels.timeline.header.tabs.toggle()

    charts = panels.charts
    charts.range.follow(3_600)
    charts.toggle_node_lanes()
    charts.shown.choose(["latency", "term", "lag"])
    charts.selection.choose_latency("append_entries", "p50")
    charts.selection.choose_scale("lag", is_log=True)

    window.command_controller.palette.used.emit(("view.live",))


async def _export(window: MainWindow, home: Path) -> None:
    path = home / "timeline.json"
    await save_export(window, OFFERED_FORMATS["json"], path)
    path.unlink()
    add_recording(window.view.settings, home / "outage.helios", FIRST_RUN_S * NS)


async def _save_session(app: Application) -> None:
    add_to_open_clusters(app.open_clusters, OpenCluster(BY_ADDRESS))
    file = session_file()
    async with in_background(SessionRestore(app, file).run(restores=False), "session"):
        await until(file.path.exists)
