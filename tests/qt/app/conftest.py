"""Fixtures that run the real application and its window in temporary directories."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication

from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.qt.alerts.alerting import Alerting
from helios_desktop.qt.app.cluster_manager import ClusterManager
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_system.tasks import Tasks
from tests.support.qt.app import Start, make_cluster_manager, open_window


@pytest.fixture
async def program(tmp_path: Path) -> AsyncIterator[ClusterManager]:
    """Yield a `ClusterManager` with temporary directories and no keyring."""
    application = make_cluster_manager(tmp_path)
    yield application
    await application.fleet.end()


@pytest.fixture
async def host(
    qapp: QApplication, program: ClusterManager, settings: QSettings, tmp_path: Path
) -> AsyncIterator[WindowHost]:
    """Yield a `WindowHost` with an open, empty window."""
    async with open_window(qapp, program, settings, tmp_path) as host:
        yield host


@pytest.fixture
def keyring() -> Secrets | None:
    """Return no keyring. Test modules can override this fixture with secrets that survive a restart."""
    return None


@pytest.fixture
def last(tmp_path: Path) -> SessionFile:
    return SessionFile(tmp_path / "last_open.json")


@pytest.fixture
def start(qapp: QApplication, settings: QSettings, last: SessionFile, keyring: Secrets | None, tmp_path: Path) -> Start:
    """Return a context manager that runs the application and restores its last session."""

    @asynccontextmanager
    async def run() -> AsyncIterator[MainWindow]:
        program = make_cluster_manager(tmp_path, keyring)
        tasks = Tasks()
        session = SessionRestore(program, last)
        host = WindowHost(qapp, program, session, settings, LiveSettings(SettingsFile(tmp_path)), DARK)
        alerting = Alerting(program.fleet, host.settings, program.journals, program.mutes)
        host.window.show()
        tasks.start(session.run(host.window.show_error, restores=True))
        try:
            yield host.window
        finally:
            alerting.stop()
            await tasks.close()
            await host.shut_down()
            await program.fleet.end()

    return run
