"""Fixtures for testing the graphs panel without the main window."""

import pytest
from PySide6.QtCore import QSettings
from pytestqt.qtbot import QtBot

from helios_desktop.qt.graphs.actions import GraphActions
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_system.tasks import Tasks


@pytest.fixture
def panel(qtbot: QtBot, view: ViewContext, settings: QSettings) -> GraphsPanel:
    """Return a visible top-level panel that is 1,000 pixels wide and fits two graphs."""
    graphs_panel = GraphsPanel(view, settings, Tasks())
    qtbot.addWidget(graphs_panel)
    graphs_panel.resize(1_000, 300)
    graphs_panel.set_heights(2, 100)
    graphs_panel.show()
    return graphs_panel


@pytest.fixture
def actions(panel: GraphsPanel) -> GraphActions:
    return GraphActions(panel)
