"""Tests for the graph context menu and the graph commands in the palette."""

from typing import NamedTuple

import pytest
from PySide6.QtCore import QEvent
from PySide6.QtGui import QContextMenuEvent, QCursor
from PySide6.QtWidgets import QApplication, QMenu

from helios_desktop.qt.graphs.actions import GraphActions
from helios_desktop.qt.graphs.graph_list import graph_menu
from helios_desktop.qt.graphs.panel import GraphsPanel
from tests.support.fakes import START_S, FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.qt.graphs import ensure_drawn, graph, run


class MenuStep(NamedTuple):
    """A context menu interaction, with the expected entries and the resulting graph titles."""

    graph_index: int
    entries: list[str]
    choice: str
    titles: list[str]


@pytest.fixture(autouse=True)
def _show_cluster(panel: GraphsPanel, live: FakeCluster) -> None:
    run(live, 12)
    live.frame("node1", "custom_metrics", {"queue": {"type": "gauge", "value": 5}})
    show(panel.view, live.monitor)
    ensure_drawn(panel)


def entries(menu: QMenu) -> list[str]:
    """Return the menu's labels, with disabled entries in parentheses."""
    return [action.text() if action.isEnabled() else f"({action.text()})" for action in menu.actions()]


def titles(panel: GraphsPanel) -> list[str]:
    return [layout.graph.definition.title for layout in ensure_drawn(panel).drawn]


def context_menu(panel: GraphsPanel, number: int) -> QMenu:
    position = ensure_drawn(panel).drawn[number].area.center().toPoint()
    QApplication.sendEvent(
        panel, QContextMenuEvent(QContextMenuEvent.Reason.Mouse, position, panel.mapToGlobal(position))
    )
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    return menu


@pytest.mark.usefixtures("actions")
def test_context_menu_enlarge_remove(panel: GraphsPanel) -> None:
    common_entries = ["", "Scale", "Threshold…", "", "Copy image", "Save image…", "Save as CSV…"]
    steps = [
        MenuStep(1, ["Enlarge", "Remove graph"], "Enlarge", ["Commits"]),
        MenuStep(0, ["Show all graphs", "Remove graph"], "Show all", ["Latency p99", "Commits"]),
        MenuStep(0, ["Enlarge", "Remove graph"], "Remove", ["Commits"]),
        MenuStep(0, ["Enlarge", "(Remove graph)"], "Enlarge", ["Commits"]),
    ]

    for step in steps:
        menu = context_menu(panel, step.graph_index)
        assert entries(menu) == step.entries + common_entries

        user.choose_in(menu, step.choice)
        assert titles(panel) == step.titles

        QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
        assert not panel.findChildren(QMenu)


async def test_copy_uses_hovered_or_first_graph(panel: GraphsPanel, actions: GraphActions) -> None:
    commands = {action.title: action for action in actions.create_actions()}
    clipboard = QApplication.clipboard()
    assert list(commands)[:2] == ["Latency", "Commits"]

    panel.setFocus()
    original_position = QCursor.pos()
    for area, title in (panel.drawn[1].area, "Commits"), (panel.axis_area, "Latency p99"):
        QCursor.setPos(panel.mapToGlobal(area.center().toPoint()))
        user.press(panel, "Ctrl+C")
        await ensure_drawn(panel).tasks.wait()
        assert clipboard.text().startswith(f"Time\t{title}")

    QCursor.setPos(original_position)

    commands["Copy graph image"].run()
    assert not clipboard.image().isNull()


def test_palette_reveals_graph_if_only_one_fits(panel: GraphsPanel, actions: GraphActions) -> None:
    palette = {entry.title: entry for entry in actions.palette_entries()}
    assert palette.keys() & {"Last 5\xa0min", "All time", "Commits"} == {"Last 5\xa0min", "All time"}

    panel.set_heights(1, 100)
    panel.view.navigator.open_node("node2")
    panel.view.navigator.isolate("latency", "node2")
    palette["queue"].run()
    assert titles(panel) == ["queue"]
    assert panel.view.node == "node2"

    palette["append_entries p50"].run()
    assert titles(panel) == ["Latency p50"]
    assert graph(panel).isolated is None
    assert panel.shown.keys == ["latency", "metric:gauge:queue", "commit_rate"]


def test_more_graphs_menu_shows_time_of_values(panel: GraphsPanel) -> None:
    panel.range.select(START_S, START_S + 10)
    menu = graph_menu(ensure_drawn(panel), panel)
    assert [text.split("\t")[0] for text in entries(menu)] == ["(Values at 22:13:30)", "", "queue", "", "Lag", "Term"]

    user.choose_in(menu, "Lag")
    QApplication.sendPostedEvents(None, QEvent.Type.DeferredDelete)
    assert titles(panel) == ["Latency p99", "Lag"]
    assert panel.findChildren(QMenu) == []


def test_menu_selects_scale(panel: GraphsPanel, live: FakeCluster, actions: GraphActions) -> None:
    for title, is_log in (("Logarithmic", True), ("Linear", False), ("Automatic", True)):
        user.choose_in(actions.menu(graph(panel)), "Scale", title)
        assert graph(panel).axis.is_log is is_log
        (scales,) = actions.menu(graph(panel)).findChildren(QMenu)
        assert [scale.text() for scale in scales.actions() if scale.isChecked()] == [title]
        run(live, 1, p99_ms=900)


@pytest.mark.usefixtures("actions")
def test_menu_button_opens_graph_menu(panel: GraphsPanel) -> None:
    button = panel.labels.title_of(panel.graphs[1]).menu_button
    panel.move(-400, 0)  # otherwise the edge of the screen places the menu
    user.click(button)
    menu = QApplication.activePopupWidget()
    assert isinstance(menu, QMenu)
    assert menu.geometry().right() == pytest.approx(button.mapToGlobal(button.rect().topRight()).x(), abs=2)

    user.choose_in(menu, "Remove")
    assert titles(panel) == ["Latency p99"]
