"""The table at the right of a graph: the value of each line, its usual value, and its peak."""

import math
from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import QRect, QSize, Qt, Signal
from PySide6.QtGui import QColor, QFont, QIcon, QKeyEvent, QPainter, QPen, QPixmap
from PySide6.QtWidgets import QHeaderView, QTableWidget, QTableWidgetItem, QWidget

from helios_desktop.core.graphs.graph import GraphRow, LegendRow
from helios_desktop.qt.graphs.placed_graph import GraphStyle, PlacedGraph
from helios_desktop.qt.style.style_sheet import header_sheet
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.widgets.painting import fit_name, measure_text

_STROKE_PX: Final = 14
_COLUMNS: Final = ("at 00:00", "000000", "000000")
"""The columns of values have room for these texts at least."""
_VALUE: Final = 1
_PEAK: Final = 3
_PADDING_PX: Final = 9
_SCROLL_BAR_PX: Final = 6
_BOLD: Final = QFont.Weight.DemiBold


def _values_px(font_px: int) -> list[int]:
    """Return the widths of the columns after the names."""
    return [round(measure_text(text, font_px)) + _PADDING_PX for text in _COLUMNS]


def table_px(name_px: float, graphs: Sequence[GraphRow], font_px: int, style: GraphStyle) -> int:
    """Return the width that the legends need. It assumes typical values, so it does not change with each sample.

    Args:
        name_px: The width of the longest name of a line.
        graphs: The shown graphs, whose units determine the width of a value.
        font_px: The font size.
        style: Determines whether the names need room for a sample of their stroke.
    """
    value_px = max((measure_text(graph.definition.value_text(4.44), font_px, _BOLD) for graph in graphs), default=0)
    texts_px = math.ceil(name_px + 2 * value_px) + (_STROKE_PX + 4) * _has_strokes(style)
    return texts_px + math.ceil(measure_text("at 00:00:00", font_px - 1)) + 4 * _PADDING_PX + _SCROLL_BAR_PX


def _has_strokes(style: GraphStyle) -> bool:
    return any(member.stroke != "solid" for member in style.colours.values())


class LegendTable(QTableWidget):
    """The legend of a graph: the current, usual and peak value of each line. Fill it with `show_rows`.

    A click or Enter on a name toggles between only that line and all lines, and emits `isolated`. On a current
    or peak value, it emits `sample_opened`. If not all rows fit, the header says how many do.
    """

    isolated = Signal(str, object)
    """The key of the graph, and the name of the only line that the user wants; None for all lines."""
    sample_opened = Signal(object, object, object)
    """The user wants the message behind a sample: the `GraphDefinition`, the `GraphLine` and the `Point`."""

    def __init__(self, parent: QWidget) -> None:
        super().__init__(0, 1 + len(_COLUMNS), parent)
        self._rows: Sequence[LegendRow] = ()
        self._scrolled_for = (0, 0)
        self.setProperty("kind", "legend")
        self.setShowGrid(False)
        self.setWordWrap(False)
        self.setTabKeyNavigation(False)
        self.setIconSize(QSize(_STROKE_PX, 2))
        self.setEditTriggers(self.EditTrigger.NoEditTriggers)
        self.setSelectionMode(self.SelectionMode.NoSelection)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.verticalHeader().hide()
        self.verticalHeader().setMinimumSectionSize(1)
        self.horizontalHeader().setDefaultAlignment(Qt.AlignmentFlag.AlignRight | Qt.AlignmentFlag.AlignVCenter)
        self.horizontalHeader().setSectionResizeMode(QHeaderView.ResizeMode.Fixed)
        self.horizontalHeader().setSectionResizeMode(0, QHeaderView.ResizeMode.Stretch)
        self.horizontalHeader().setSectionsClickable(False)
        self.cellClicked.connect(self._activate)

    def show_rows(self, placed: PlacedGraph, place: QRect, when: str, leader: str | None, *, has_titles: bool) -> None:
        """Fill, place and show the table.

        Args:
            placed: The graph, which must have at least one line.
            place: The available area, in the coordinates of the parent.
            when: The title of the first column of values, such as "now". It can have several lines.
            leader: The leader at that time, if known.
            has_titles: Show the column titles. They also appear if rows do not fit, or if the lines have a sender.
        """
        self._graph = placed.graph
        px = placed.style.measures.axis + 1
        self._rows = rows = placed.graph.legend_rows(leader)
        row_px = ui_font(px).pixelSize() + 5
        titles = when.splitlines()
        fitting = place.height() // row_px - len(titles)
        self.setAccessibleName(f"Values of {placed.graph.definition.title}")
        count = f"{fitting} of {len(rows)}" if len(rows) > fitting else ""
        sender = f"from {placed.style.names.of(placed.graph.sender)}" if placed.graph.sender else ""
        self.setHorizontalHeaderLabels([count or sender, when, "usually", "peak"])
        header = self.horizontalHeader()
        if header.styleSheet() != (sheet := header_sheet(px - 1)):
            header.setStyleSheet(sheet)
        header.setFixedHeight(row_px * len(titles))
        header.setVisible(has_titles or bool(count or sender))
        self.verticalHeader().setDefaultSectionSize(row_px)
        self.setRowCount(len(rows))
        top = place.top() + (8 if header.isHidden() else 0)
        self.setGeometry(
            place.left(), top, place.width(), row_px * (min(fitting, len(rows)) + len(titles) * (not header.isHidden()))
        )
        self.show()
        texts = [_texts(placed, row) for row in rows]
        for column, width in enumerate(_values_px(px)):
            widest = max(measure_text(line[column], px, _BOLD) for line in texts)
            title_px = 0 if column else measure_text(titles[-1], px - 1)
            self.setColumnWidth(column + 1, max(width, round(max(widest, title_px)) + _PADDING_PX))
        highest = max(range(len(rows)), key=lambda at: rows[at].peak or 0, default=-1)
        for number, row in enumerate(rows):
            self._show_row(placed, number, row, px, is_highest=number == highest and len(rows) > 1)
        if (highest, fitting) != self._scrolled_for and not self.underMouse() and not self.hasFocus():
            self._scrolled_for = highest, fitting
            self.updateGeometries()  # the scroll bar does not know the new rows yet
            self.scrollTo(self.model().index(highest, 0))

    def _show_row(self, placed: PlacedGraph, number: int, row: LegendRow, px: int, *, is_highest: bool) -> None:
        graph = placed.graph
        style = placed.style
        theme = placed.style.theme
        colour, stroke = placed.pen_of(row.line)
        is_hidden = graph.isolated not in (None, row.line.name)
        has_stroke = _has_strokes(style) and row.line.is_member
        room = self.width() - sum(map(self.columnWidth, (1, 2, 3))) - _PADDING_PX - (_STROKE_PX + 4) * has_stroke
        room -= _SCROLL_BAR_PX if self.verticalScrollBar().isVisible() else 0
        statistic = row.line.name.removeprefix(row.line.member)
        name = fit_name(
            names=style.names,
            name=row.line.member,
            px=px,
            width=room - measure_text(statistic, px),
            weight=QFont.Weight.Normal,
        )
        values = (row.value, row.usual, row.peak)
        texts = [name + statistic, *_texts(placed, row)]
        for column, (text, value) in enumerate(zip(texts, (None, *values), strict=True)):
            if (item := self.item(number, column)) is None:
                self.setItem(number, column, item := QTableWidgetItem())
                side = Qt.AlignmentFlag.AlignRight if column else Qt.AlignmentFlag.AlignLeft
                item.setTextAlignment(side | Qt.AlignmentFlag.AlignVCenter)
            if value is None:
                ink = theme.text_tertiary
            elif value > graph.definition.threshold:
                ink = theme.warning
            else:
                ink = theme.text
            item.setText(text)
            is_link = column in (_VALUE, _PEAK) and value is not None
            item.setFlags(Qt.ItemFlag.ItemIsEnabled if is_link or self._can_isolate(row) else Qt.ItemFlag.NoItemFlags)
            item.setForeground(theme.text_tertiary if is_hidden else ink if column else QColor(colour.name()))
            font = QFont(ui_font(px, _BOLD if is_highest and column == _PEAK else QFont.Weight.Normal))
            font.setUnderline(is_link and column == _VALUE and graph.data.pointed_ns is not None)
            item.setFont(font)
            tip = (
                text if column else row.line.name + (f", from {graph.sender} to all its peers" if graph.sender else "")
            )
            item.setToolTip(plain_tip(f"{tip}\nClick to open the message" if is_link else tip))
            if not column:
                item.setData(Qt.ItemDataRole.AccessibleTextRole, row.line.name)
                item.setIcon(_stroke_icon(colour, stroke) if has_stroke else QIcon())

    def _can_isolate(self, row: LegendRow) -> bool:
        return (row.peak is not None or row.line.is_total) and len(self._graph.all_lines) > 1

    def _activate(self, number: int, column: int) -> None:
        row = self._rows[number]
        is_link = {_VALUE: row.value, _PEAK: row.peak}.get(column) is not None
        if is_link and (sample := self._graph.sample_of(row.line, is_peak=column == _PEAK)):
            self.sample_opened.emit(self._graph.definition, row.line, sample)
        elif self._can_isolate(row):
            name = None if row.line.name == self._graph.isolated else row.line.name
            self.isolated.emit(self._graph.definition.key, name)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Act on the current cell."""
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter, Qt.Key.Key_Space) and self.currentRow() >= 0:
            self._activate(self.currentRow(), self.currentColumn())
        else:
            super().keyPressEvent(event)


def _texts(placed: PlacedGraph, row: LegendRow) -> list[str]:
    definition = placed.graph.definition
    missing = "" if row.line.is_total else "\N{EN DASH}"
    value, peak = (missing if number is None else definition.value_text(number) for number in (row.value, row.peak))
    return [
        "leader" if row.is_leader else value or "\N{EN DASH}",
        missing if row.usual is None else definition.usual_text(row.usual),
        peak,
    ]


def _stroke_icon(colour: QColor, stroke: Qt.PenStyle) -> QIcon:
    picture = QPixmap(_STROKE_PX, 2)
    picture.fill(Qt.GlobalColor.transparent)
    with QPainter(picture) as painter:
        painter.setPen(QPen(colour, 1, stroke))
        painter.drawLine(0, 1, _STROKE_PX, 1)
    return QIcon(picture)
