"""A legend by itself: what it emphasises, what fits into it, and when it scrolls."""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace

import numpy as np
import pytest
from PySide6.QtCore import QPoint, QRect, QRectF, Qt
from PySide6.QtGui import QFont, QFontMetrics
from PySide6.QtWidgets import QApplication, QTableWidgetItem, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.graphs.definitions import LAG, GraphLine, standard_graphs
from helios_desktop.core.graphs.graph import GraphRow, VisibleData
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.samples import Samples
from helios_desktop.core.model.member_colours import MemberColour
from helios_desktop.qt.graphs.graph_layout import GraphLayout
from helios_desktop.qt.graphs.legend_table import LegendTable, table_px
from helios_desktop.qt.style.theme import DARK
from tests.qt.graphs.sheet import SCALE, STYLE
from tests.support.qt import user

LONG = "a-member-with-a-name-that-is-much-too-long-for-any-legend"
COLOURS = {"a": MemberColour("#ff0000", "#110000", "solid"), LONG: MemberColour("#00ff00", "#001100", "dotted")}
PLACE = QRect(0, 0, 440, 120)


@pytest.fixture
def table(qtbot: QtBot) -> Iterator[LegendTable]:
    """Give a legend that has neither the pointer nor the focus."""
    parent = QWidget()
    qtbot.addWidget(parent)
    parent.resize(500, 200)
    parent.move(parent.cursor().pos() + QPoint(50, 50))  # Qt asks the system for the pointer when a child appears
    parent.setFocus()
    parent.show()
    QApplication.processEvents()
    user.point(parent, QPoint(490, 190))
    yield LegendTable(parent)
    parent.hide()


def line(name: str) -> GraphLine:
    return GraphLine(name, SeriesKey("peer", name, "p99"))


def graph_of(lines: Sequence[GraphLine], peaks: Sequence[float], pointed_ns: int | None = None) -> GraphLayout:
    """Return lines that are at 1, except for a peak in second 995. Values above 50 are high."""
    lag = next(known for known in standard_graphs() if known.key == LAG)
    graph = GraphRow(replace(lag, lines=lambda _keys, _state: lines, threshold=50))
    times_s = np.arange(990.0, 1_001)
    state = ClusterState()
    series = {
        shown.key: Samples(times_s, np.where(times_s == 995, peak, 1.0), np.empty(0))
        for shown, peak in zip(lines, peaks, strict=True)
    }
    graph.update(
        VisibleData(
            [GraphPeriod(0, SCALE.until_ns, state, series)], SCALE, SCALE.until_ns, state, pointed_ns=pointed_ns
        )
    )
    return GraphLayout(graph, QRectF(), STYLE._replace(colours=COLOURS))


def cells(table: LegendTable, is_wanted: Callable[[QTableWidgetItem], bool]) -> list[tuple[int, int]]:
    places = ((row, column) for row in range(table.rowCount()) for column in range(table.columnCount()))
    return [place for place in places if (item := table.item(*place)) is not None and is_wanted(item)]


def is_bold(item: QTableWidgetItem) -> bool:
    return item.font().weight() == QFont.Weight.DemiBold


def test_cells_have_room_and_emphasise_the_highest_peak_and_high_values(table: LegendTable) -> None:
    lines = [
        line("a"),
        line(LONG)._replace(name=f"{LONG} p50", is_faint=True),
        line("all")._replace(is_member=False, is_faint=True),
    ]
    placed = graph_of(lines, [60, 987_654_321, 2], SCALE.until_ns)
    table.show_rows(placed, PLACE, "14 Nov\nat 22:13:20", "b", has_titles=True)
    QApplication.sendPostedEvents()
    assert cells(table, is_bold) == [(1, 3)]
    assert cells(table, lambda item: item.foreground().color() == DARK.warning) == [(0, 3), (1, 3)]
    assert cells(table, lambda item: item.foreground().color() == DARK.text_tertiary) == [(3, 1), (3, 2), (3, 3)]
    assert cells(table, lambda item: item.foreground().color().name() == "#00ff00") == [(1, 0)]
    assert cells(table, lambda item: item.font().underline()) == [(0, 1), (1, 1), (2, 1)]
    assert cells(table, lambda item: not item.icon().isNull()) == [(0, 0), (1, 0), (2, 0), (3, 0)]
    assert cells(table, lambda item: item.text().endswith("… p50")) == [(1, 0)]

    def is_cut(item: QTableWidgetItem) -> bool:
        icon_px = 0 if item.icon().isNull() else table.iconSize().width()
        return QFontMetrics(item.font()).horizontalAdvance(item.text()) + icon_px + 6 > table.columnWidth(item.column())

    assert not cells(table, is_cut)
    assert PLACE.contains(table.geometry())
    assert table.horizontalHeader().height() == 2 * table.rowHeight(0)
    assert table.height() == 6 * table.rowHeight(0)
    colour, stroke = placed.pen_of(lines[1])
    assert round(colour.alphaF(), 1) == 0.6
    assert stroke == Qt.PenStyle.DotLine
    latency = GraphRow(standard_graphs()[0])
    assert table_px(9, [placed.graph, latency], 12) > table_px(9, [placed.graph], 12)


@pytest.mark.parametrize(("sender", "title"), [(None, ""), ("b.example.org", "from b")])
def test_only_line_is_plain_and_its_values_open_their_samples(
    table: LegendTable, sender: str | None, title: str
) -> None:
    placed = graph_of([line("a")._replace(has_sender=bool(sender))], [7])
    opened = list[object]()
    placed.graph.sender = sender or ""
    table.isolated.connect(opened.append)
    table.sample_opened.connect(lambda _graph, _line, sample: opened.append(sample))
    table.show_rows(placed, PLACE, "now", None, has_titles=False)
    assert table.model().headerData(0, Qt.Orientation.Horizontal) == title
    assert table.horizontalHeader().isVisible() is bool(title)
    assert not cells(table, lambda item: is_bold(item) or item.font().underline())
    for column in range(4):
        user.click_row(table, table.model().index(0, column))
    placed.graph.read(SCALE.at(100))  # before the first sample
    user.click_row(table, table.model().index(0, 1))
    assert opened == [(1_000, 1), (995, 7)]


def test_legend_scrolls_to_a_new_highest_line_unless_the_user_is_in_it(table: LegendTable) -> None:
    def shows(highest: int) -> bool:
        placed = graph_of(
            [line(f"n{number}") for number in range(12)], [2 + (number == highest) for number in range(12)]
        )
        table.show_rows(placed, PLACE, "now", None, has_titles=False)
        return table.viewport().rect().contains(table.visualRect(table.model().index(highest, 0)).center())

    assert shows(11)
    assert table.horizontalHeader().isVisible()
    assert PLACE.contains(table.geometry())
    user.turn_wheel(table.viewport(), 12)
    assert not shows(11)
    table.setFocus()
    user.press(table, "Down")
    assert not shows(10)
