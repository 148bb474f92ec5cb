"""Server-supplied names are never parsed as rich text, which could make Qt load images from arbitrary paths."""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import QAbstractTableModel, QModelIndex, Qt
from PySide6.QtGui import QStandardItemModel
from PySide6.QtWidgets import QAbstractItemView, QLabel, QWidget

from helios_desktop.core.model.observation import Phase
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster, show
from tests.support.qt.steps import wait_for_timeline
from tests.support.qt.user import choose_action, click_row

PICTURE = "<img src='//host/share/a.png'>"
NODES = [f"{PICTURE}{number}" for number in (1, 2, 3)]


def report_all(fake: FakeCluster) -> None:
    """Send the hostile name everywhere a gateway can: as a node name, message type and metric name."""
    gateway = "127.0.0.1:8080"
    for phase in (Phase.SYNCING, Phase.LIVE):
        fake.phase(gateway, phase)
    for beat in range(4):
        fake.now_s += 5
        leader = {"node_id": NODES[0], "state": "Leader", "term": 4, "leader": NODES[0], "peers": NODES[1:]}
        fake.frame(gateway, "status", {**leader, "commit_index": 100 + beat, "last_applied": 100 + beat})
        fake.frame(gateway, "custom_metrics", {"counters": {PICTURE: beat}, "gauges": {f"{PICTURE}g": beat}})
        fake.frame(gateway, PICTURE, {})
        fake.tick()


def as_markup(window: QWidget) -> Iterator[str]:
    """Yield every string that Qt could render as rich text."""
    for widget in window.findChildren(QWidget):
        yield widget.toolTip()
        if isinstance(widget, QLabel) and widget.textFormat() is not Qt.TextFormat.PlainText:
            yield widget.text()
        model = widget.model() if isinstance(widget, QAbstractItemView) else None
        if isinstance(model, QAbstractTableModel | QStandardItemModel):
            for column in range(model.columnCount(QModelIndex())):
                tip = Qt.ItemDataRole.ToolTipRole
                yield str(model.headerData(column, Qt.Orientation.Horizontal, tip))
                yield from (str(model.index(row, column).data(tip)) for row in range(model.rowCount(QModelIndex())))


@pytest.mark.slow
async def test_names_are_not_parsed_as_markup(fake: FakeCluster, window: MainWindow) -> None:
    show(window.view, fake.monitor)
    report_all(fake)
    graphs = window.panels.charts
    timeline = window.panels.timeline
    timeline.header.chips.choose(*RowKind)
    await wait_for_timeline(window)
    graphs.selection.show(list(graphs.selection.titles))
    choose_action(window.commands["verdict.why"])
    click_row(timeline.rows, timeline.model.index(0, 0))
    assert [text for text in as_markup(window) if PICTURE in text] == []
