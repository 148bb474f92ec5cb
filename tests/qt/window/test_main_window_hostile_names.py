"""Names come from servers: Qt would take them for markup, which loads pictures from wherever a path leads to."""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import QAbstractTableModel, QModelIndex, Qt
from PySide6.QtWidgets import QAbstractItemView, QLabel, QWidget

from helios_desktop.core.model.observation import Phase
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.window.main_window import MainWindow
from tests.qt.scene import Story, show
from tests.qt.user import choose_action, click_row
from tests.qt.window.steps import loaded

PICTURE = "<img src='//host/share/a.png'>"
NODES = [f"{PICTURE}{number}" for number in (1, 2, 3)]
pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


def report_all(story: Story) -> None:
    """Let a gateway use the name wherever it can: for nodes, types of messages and metrics."""
    gateway = "127.0.0.1:8080"
    for phase in (Phase.SYNCING, Phase.LIVE):
        story.phase(gateway, phase)
    for beat in range(4):
        story.now_s += 5
        leader = {"node_id": NODES[0], "state": "Leader", "term": 4, "leader": NODES[0], "peers": NODES[1:]}
        story.frame(gateway, "status", {**leader, "commit_index": 100 + beat, "last_applied": 100 + beat})
        story.frame(gateway, "custom_metrics", {"counters": {PICTURE: beat}, "gauges": {f"{PICTURE}g": beat}})
        story.frame(gateway, PICTURE, {})
        story.tick()


def as_markup(window: QWidget) -> Iterator[str]:
    """Each text in which Qt would find the picture."""
    for widget in window.findChildren(QWidget):
        yield widget.toolTip()
        if isinstance(widget, QLabel) and widget.textFormat() is not Qt.TextFormat.PlainText:
            yield widget.text()
        model = widget.model() if isinstance(widget, QAbstractItemView) else None
        if isinstance(model, QAbstractTableModel):
            for column in range(model.columnCount(QModelIndex())):
                tip = Qt.ItemDataRole.ToolTipRole
                yield str(model.headerData(column, Qt.Orientation.Horizontal, tip))
                yield from (str(model.index(row, column).data(tip)) for row in range(model.rowCount(QModelIndex())))


@pytest.mark.slow
async def test_no_name_is_taken_for_markup(story: Story, window: MainWindow) -> None:
    show(window.view, story.monitor)
    report_all(story)
    graphs, timeline = window.panels.charts, window.panels.timeline
    timeline.header.chips.choose(*RowKind)
    await loaded(window)
    graphs.selection.show(list(graphs.selection.titles))
    choose_action(window.commands["verdict.why"])
    click_row(timeline.rows, timeline.model.index(0, 0))
    assert [text for text in as_markup(window) if PICTURE in text] == []
