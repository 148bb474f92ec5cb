"""The full GUI application with isolated files, for benchmarks that run inside its process."""

import json
from collections.abc import Awaitable, Callable
from pathlib import Path

from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.system.process import tune
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt import loop
from helios_desktop.qt.app.cluster_manager import ClusterManager
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK, load_fonts
from helios_desktop.qt.window.main_window import MainWindow

Measure = Callable[[MainWindow, WindowHost], Awaitable[object]]


def measure_program(folder: Path, options: DemoOptions, measure: Measure) -> int:
    """Run `measure` in a new window, print its result as one line of JSON, and return the exit code."""
    tune()
    app = QApplication(["helios-desktop"])
    load_fonts()

    async def run() -> int:
        program = ClusterManager(
            options, make_clock(), SavedClusters(folder), Secrets(), journals=folder / "journals", scratch=folder
        )
        session = SessionRestore(program, SessionFile(folder / "last_open.json"))
        layout = QSettings(f"{folder}/window.ini", QSettings.Format.IniFormat)
        host = WindowHost(app, program, session, layout, LiveSettings(SettingsFile(folder)), DARK)
        window = host.window
        window.resize(1280, 800)
        window.show()
        results = await measure(window, host)
        await host.shut_down()
        await program.fleet.end()
        print(json.dumps(results), flush=True)
        return 0

    return loop.run(run, app)
