"""Fixture for a window that monitors and records a cluster."""

import pytest

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show


@pytest.fixture
def fake(recorded: FakeCluster) -> FakeCluster:
    """Return a recorded cluster that has had an election."""
    return recorded


@pytest.fixture
async def window(fake: FakeCluster, window: MainWindow) -> MainWindow:
    """Return a window that monitors the recorded cluster."""
    show(window.view, fake.monitor)
    return window
