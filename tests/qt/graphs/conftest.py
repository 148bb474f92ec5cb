"""A panel of graphs in a window of its own."""

import pytest
from PySide6.QtCore import QSettings
from pytestqt.qtbot import QtBot

from helios_desktop.qt.graphs.actions import GraphActions
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.view_context import ViewContext
from helios_system.tasks import Tasks


@pytest.fixture
def panel(qtbot: QtBot, view: ViewContext, settings: QSettings) -> GraphsPanel:
    """Return a panel in a window of 1 000 pixels, which pauses the view as the main window does."""
    made = GraphsPanel(view, settings, Tasks())
    qtbot.addWidget(made)
    made.resize(1_000, 300)
    made.set_heights(2, 100)
    made.show()
    return made


@pytest.fixture
def actions(panel: GraphsPanel) -> GraphActions:
    return GraphActions(panel)
