"""Fixtures for the main window tests."""

import pytest

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show
from tests.support.waiting import until


@pytest.fixture
async def watching(window: MainWindow, live: FakeCluster) -> MainWindow:
    """Provide a window that monitors a healthy cluster."""
    show(window.view, live.monitor)
    await until(lambda: len(window.panels.nodes.cards) == 3)
    return window
