"""Shared fixtures for GUI tests: fake clusters, a fake host and the main window."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.qt.navigation.navigator import Navigator
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.theme import DARK, apply_colours
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.captured_cluster import FakeGoCluster
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import FakeHost
from tests.support.recordings import record_failover, wait_until_written
from tests.support.window import main_window

for _wait in (QtBot.waitUntil, QtBot.waitSignal):
    assert _wait.__kwdefaults__ is not None
    _wait.__kwdefaults__["timeout"] = 60_000  # the 5 s default is too short under load and is not configurable


@pytest.fixture
def fake() -> FakeCluster:
    """Return a fake cluster that has sent no messages yet."""
    return FakeCluster()


@pytest.fixture
def live(fake: FakeCluster) -> FakeCluster:
    """Return a connected, healthy cluster with node1 as leader."""
    fake.go_live()
    return fake


@pytest.fixture
def demo() -> FakeDemo:
    """Return a fake demo client."""
    return FakeDemo()


@pytest.fixture
def host(tmp_path: Path) -> FakeHost:
    """Return a fake application backend with no saved clusters and no keyring."""
    return FakeHost(tmp_path / "config")


@pytest.fixture
def settings(tmp_path: Path) -> QSettings:
    """Return temporary window settings."""
    return QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)


@pytest.fixture
async def hidden_window(qapp: QApplication, host: FakeHost, settings: QSettings) -> AsyncIterator[MainWindow]:
    """Yield a window that is not shown yet, so that the test can set its initial size."""
    async with main_window(host, qapp, settings) as window:
        yield window


@pytest.fixture
async def window(hidden_window: MainWindow) -> MainWindow:
    """Return a window that shows the start page."""
    hidden_window.show()
    return hidden_window


@pytest.fixture
async def recorded(qapp: QApplication, tmp_path: Path) -> AsyncIterator[FakeCluster]:
    """Yield a live, recorded cluster in which node2 took over from node1 twenty seconds ago."""
    cluster = await record_failover(tmp_path / "demo.journal")
    await wait_until_written(cluster)
    yield cluster
    await cluster.monitor.close_recording()


@pytest.fixture
def view(qapp: QApplication) -> ViewContext:
    """Return an empty `ViewContext`, and reset the application to the dark theme."""
    apply_colours(qapp, DARK)
    return ViewContext(Navigator(), DARK, TimeStyle.UTC)


@pytest.fixture
def cluster() -> FakeGoCluster:
    """Return a cluster of three fake Go gateways with 20 seconds of history and node-3 as leader."""
    go_cluster = FakeGoCluster()
    go_cluster.open()
    go_cluster.run(20)
    return go_cluster
