"""Fixtures for the tests of the main window."""

import pytest

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster, show
from tests.support.waiting import until


@pytest.fixture
async def watching(window: MainWindow, live: FakeCluster) -> MainWindow:
    """Give a window that watches a cluster that is well."""
    show(window.view, live.monitor)
    await until(lambda: len(window.panels.nodes.cards) == 3)
    return window
