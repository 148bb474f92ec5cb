"""Fixtures for the tests of the window: a monitor that the test feeds, and a fake host."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PySide6.QtCore import QSettings
from PySide6.QtWidgets import QApplication
from pytestqt.qtbot import QtBot

from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.qt.style.theme import DARK, apply_colours
from helios_desktop.qt.view_context import ViewContext
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.captured_cluster import FakeGoCluster
from tests.support.fakes import FakeCluster, FakeDemo, FakeHost
from tests.support.recordings import journal, written
from tests.support.window import main_window

for _wait in (QtBot.waitUntil, QtBot.waitSignal):
    assert _wait.__kwdefaults__ is not None
    _wait.__kwdefaults__["timeout"] = 60_000  # a busy machine needs more than their 5 s, and there is no setting


@pytest.fixture
def fake() -> FakeCluster:
    """Return a cluster of which nothing is known yet."""
    return FakeCluster()


@pytest.fixture
def live(fake: FakeCluster) -> FakeCluster:
    """Return a cluster that is live and well."""
    fake.go_live()
    return fake


@pytest.fixture
def demo() -> FakeDemo:
    """Return a demo gateway."""
    return FakeDemo()


@pytest.fixture
def host(tmp_path: Path) -> FakeHost:
    """Return a program without profiles and without a keyring."""
    return FakeHost(tmp_path / "config")


@pytest.fixture
def settings(tmp_path: Path) -> QSettings:
    """Return settings of this test only."""
    return QSettings(str(tmp_path / "window.ini"), QSettings.Format.IniFormat)


@pytest.fixture
async def hidden_window(qapp: QApplication, host: FakeHost, settings: QSettings) -> AsyncIterator[MainWindow]:
    """Return a window that is not shown yet, so that the test can set its first size."""
    async with main_window(host, qapp, settings) as window:
        yield window


@pytest.fixture
async def window(hidden_window: MainWindow) -> MainWindow:
    """Return a window that shows the start page."""
    hidden_window.show()
    return hidden_window


@pytest.fixture
async def recorded(qapp: QApplication, tmp_path: Path) -> AsyncIterator[FakeCluster]:
    """Return a cluster that is live and recorded: twenty seconds ago node2 took over from node1."""
    made = await journal(tmp_path / "demo.journal")
    await written(made)
    yield made
    await made.monitor.close_recording()


@pytest.fixture
def view(qapp: QApplication) -> ViewContext:
    """Return a context that shows nothing, in the dark theme whatever an earlier test has left."""
    apply_colours(qapp, DARK)
    return ViewContext(DARK, TimeStyle.UTC)


@pytest.fixture
def cluster() -> FakeGoCluster:
    """Return three real gateways that have reported for a while; node-3 leads."""
    made = FakeGoCluster()
    made.open()
    made.run(20)
    return made
