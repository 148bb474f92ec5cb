"""The lists *Custom metrics* and *More graphs*: the values of further graphs, which a click adds or removes."""

from functools import partial
from typing import Any, Final, NamedTuple

import numpy as np
from PySide6.QtCore import QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QFontMetricsF, QKeyEvent, QMouseEvent, QPainter, QPaintEvent, QPen, QResizeEvent, QShowEvent
from PySide6.QtWidgets import (
    QAbstractItemView,
    QFrame,
    QListView,
    QMenu,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QWidget,
)

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.graphs.definitions import COMMIT_RATE, LATENCY, METRIC
from helios_desktop.core.graphs.overview import COLUMNS, GraphOverview, graph_overview
from helios_desktop.core.graphs.samples import median
from helios_desktop.core.model.formatting import clock_style, row_time_text
from helios_desktop.core.model.topics import Topic
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.style.icons import ICON_PX, draw_symbol
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.style.style_sheet import RADIUS
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    draw_background,
    draw_graph,
    draw_text,
    draw_text_before,
    measure_text,
    scale_of,
)
from helios_desktop.qt.widgets.table_model import TableModel

TURNED_OFF: Final = "Turned off"
_HEADING_PX: Final = 6
"""The first heading is this much higher than a row, like the chips of the timeline."""
_SIGN_PX: Final = 28
_VALUE_PX: Final = 60
_NOTE_PX: Final = 62
_NAME_PX: Final = 176
_MAX_SPARKLINE_PX: Final = 120
_SPARKLINE_HEIGHT: Final = 0.55


class ListedGraph(NamedTuple):
    """A row: a graph, or a heading, which has no key. `hint` is at the right of a heading."""

    key: str
    title: str
    hint: str = ""


def listed_graphs(panel: GraphsPanel) -> list[ListedGraph]:
    """Return both lists. The two usual graphs are only in them while they are not in view."""
    usual = {panel.selection.latency, COMMIT_RATE} & {graph.definition.key for graph in panel.graphs}
    graphs = [ListedGraph(key, title) for key, title in panel.selection.titles.items() if key not in usual]
    metrics = [graph for graph in graphs if graph.key.startswith(METRIC)]
    when = _past_text(panel)
    rows = [ListedGraph("", "More graphs", when), *(graph for graph in graphs if not graph.key.startswith(METRIC))]
    if metrics:
        rows = [ListedGraph("", "Custom metrics"), *metrics, *rows]
    elif off_since_ns(panel.view.state, Topic.CUSTOM_METRICS) is not None:
        return [ListedGraph("", "Custom metrics", TURNED_OFF), *rows]
    return [rows[0]._replace(hint=when or "Click one to add its graph"), *rows[1:]]


def _past_text(panel: GraphsPanel) -> str:
    """Return the time of the listed values if the visible range ends in the past, otherwise ""."""
    until_ns, now_ns = panel.data.scale.until_ns, panel.data.now_ns
    return (
        f"Values at {row_time_text(until_ns, now_ns, clock_style(panel.view.times))}"
        if until_ns < now_ns and panel.range.selected
        else ""
    )


def toggle_in_view(panel: GraphsPanel, key: str) -> None:
    """Remove a graph that is in view, or add it. Without room for it, it takes the place of the last one."""
    if panel.view.node is not None and panel.focus is None:
        panel.view.open_node(None)  # a node has graphs of its own
    if _is_in_view(panel, key):
        panel.toggle(key)
        return
    keys = [shown_key for shown_key in panel.shown_keys if shown_key != key]
    panel.show_graphs([*keys, key])
    if not _is_in_view(panel, key):
        keys.insert(max(0, len(panel.graphs) - 1), key)
        panel.show_graphs(keys)


def show_latency(panel: GraphsPanel, rpc: str, statistic: str) -> None:
    """Bring the latency graph into view, with this kind of RPC and statistic."""
    panel.choose_latency(rpc, statistic)
    if not _is_in_view(panel, LATENCY):
        toggle_in_view(panel, LATENCY)


def _is_in_view(panel: GraphsPanel, key: str) -> bool:
    return any(graph.definition.key == key for graph in panel.graphs)


def graph_menu(panel: GraphsPanel, parent: QWidget) -> QMenu:
    """Return both lists as a menu, for a window without room for them. It is deleted when it closes."""
    menu = QMenu(parent)
    menu.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
    keys = _series_keys(panel)
    if when := _past_text(panel):
        menu.addAction(when).setEnabled(False)
    for row in listed_graphs(panel):
        if not row.key:
            menu.addSeparator()
            continue
        overview = graph_overview(panel.selection.graphs[row.key].definition, panel.data, keys)
        value = f"{overview.value}, {overview.note}" if overview.is_old else overview.value
        title = " ".join(row.title.split()).replace("&", "&&")
        action = menu.addAction(f"{title}\t{TURNED_OFF if overview.is_off else value}")
        action.setCheckable(True)
        action.setChecked(_is_in_view(panel, row.key))
        action.triggered.connect(partial(toggle_in_view, panel, row.key))
    return menu


def _series_keys(panel: GraphsPanel) -> set[SeriesKey]:
    return {key for period in panel.data.periods for key in period.series.keys()}  # noqa: SIM118 - no mapping


class GraphListModel(TableModel[ListedGraph]):
    """The rows. Their values are only computed when they are painted, because there can be over a hundred."""

    def __init__(self, panel: GraphsPanel) -> None:
        super().__init__("Graph")
        self._panel = panel
        self._keys: set[SeriesKey] = set()
        self._overviews: dict[str, GraphOverview] = {}

    def refresh(self) -> None:
        """Follow the graphs."""
        self._keys, self._overviews = _series_keys(self._panel), {}
        if (rows := listed_graphs(self._panel)) != self.rows:
            self.set_rows(rows)

    def overview(self, key: str) -> GraphOverview | None:
        """Return the values of a graph; None for a heading."""
        graph = self._panel.selection.graphs.get(key)
        if graph is not None and key not in self._overviews:
            self._overviews[key] = graph_overview(graph.definition, self._panel.data, self._keys)
        return self._overviews.get(key)

    def cell(self, row: ListedGraph, _column: int, role: int) -> Any:
        """Return the row as text, and in the tool tip what its graph shows."""
        if role not in (Qt.ItemDataRole.AccessibleTextRole, Qt.ItemDataRole.ToolTipRole):
            return None
        overview = self.overview(row.key)
        if overview is None:
            return row.title if role == Qt.ItemDataRole.AccessibleTextRole else None
        if role == Qt.ItemDataRole.ToolTipRole:
            return plain_tip(f"{row.title}\n{self._panel.selection.graphs[row.key].definition.explanation}".strip())
        value = TURNED_OFF if overview.is_off else overview.value or "no data"
        action = "remove graph" if _is_in_view(self._panel, row.key) else "add graph"
        return ", ".join(filter(None, (row.title, value, overview.note, action)))

    def flags(self, index: Index) -> Qt.ItemFlag:
        """Let the arrow keys skip headings."""
        row = self.row_at(index)
        return super().flags(index) if row is not None and row.key else Qt.ItemFlag.NoItemFlags


class GraphList(QListView):
    """A click or Enter adds the graph of a row, or removes it. "Turned off" leads to the subscriptions."""

    def __init__(self, panel: GraphsPanel) -> None:
        super().__init__()
        self._panel = panel
        self.graphs = GraphListModel(panel)
        self._delegate = _GraphDelegate(self, panel)
        self.setModel(self.graphs)
        self.setItemDelegate(self._delegate)
        self.setAccessibleName("Custom metrics and more graphs")
        self.setProperty("kind", "timeline")
        self.setFrameShape(QFrame.Shape.NoFrame)
        self.setSelectionMode(QAbstractItemView.SelectionMode.NoSelection)
        self.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.setMouseTracking(True)
        self.setMinimumHeight(1)
        panel.updated.connect(self._refresh)

    def _refresh(self) -> None:
        if self.isVisible():
            current, scrolled = self.graphs.row_at(self.currentIndex()), self.verticalScrollBar().value()
            self.graphs.refresh()
            if current in self.graphs.rows and not self.currentIndex().isValid():
                self.setCurrentIndex(self.graphs.index(self.graphs.rows.index(current), 0))
            self.verticalScrollBar().setValue(scrolled)
            self.viewport().update()

    def showEvent(self, event: QShowEvent) -> None:
        """Show what changed while it was hidden."""
        super().showEvent(event)
        self._refresh()

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window, which determines the height of rows."""
        super().resizeEvent(event)
        self.doItemsLayout()
        # A graph that was added takes rows away, and its own should stay.
        self.scrollTo(self.currentIndex())

    def paintEvent(self, event: QPaintEvent) -> None:
        """Draw the line between the timeline and the lists, if they are side by side."""
        super().paintEvent(event)
        if self.x():
            height = self.height() - 3 * _HEADING_PX
            QPainter(self.viewport()).fillRect(0, _HEADING_PX, 1, height, self._panel.view.theme.hairline)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Add or remove a graph, or open the subscriptions."""
        row = self.graphs.row_at(self.indexAt(event.position().toPoint()))
        if row is None or event.button() is not Qt.MouseButton.LeftButton:
            return
        overview, from_right = self.graphs.overview(row.key), self.width() - MARGIN - event.position().x()
        is_on_value = _SIGN_PX <= from_right <= _SIGN_PX + (_VALUE_PX + _SIGN_PX) * scale_of(self)
        if row.hint == TURNED_OFF or (overview is not None and overview.is_off and is_on_value):
            self._panel.view.subscriptions_requested.emit()
        elif row.key:
            self.setCurrentIndex(self.graphs.index(self.graphs.rows.index(row), 0))
            toggle_in_view(self._panel, row.key)

    def mouseDoubleClickEvent(self, _event: QMouseEvent) -> None:
        """Do nothing: the first click has moved the rows."""

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Add or remove the graph of the current row."""
        row = self.graphs.row_at(self.currentIndex())
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter, Qt.Key.Key_Space) and row is not None and row.key:
            toggle_in_view(self._panel, row.key)
        else:
            super().keyPressEvent(event)

    def keyboardSearch(self, search: str) -> None:
        """Do nothing, so that typing by accident does not move the selection."""


class _GraphDelegate(QStyledItemDelegate):
    """Paints a heading, or name, sparkline, note, value and sign of a graph."""

    def __init__(self, listed: GraphList, panel: GraphsPanel) -> None:
        super().__init__(listed)
        self._model = listed.graphs
        self._panel = panel

    def sizeHint(self, option: QStyleOptionViewItem, index: Index) -> QSize:
        """Return the height of a row. The second heading has a free row above it, if all rows fit."""
        row_px, rows = measures_for(option.widget.window().width()).row, self._model.rows
        if not index.row():
            return QSize(0, row_px + _HEADING_PX)
        has_room = (len(rows) + 1) * row_px + _HEADING_PX <= option.widget.height()
        return QSize(0, 2 * row_px if has_room and not rows[index.row()].key else row_px)

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw one row."""
        row, listed, theme = self._model.rows[index.row()], option.widget, self._panel.view.theme
        measures, overview = measures_for(listed.window().width()), self._model.overview(row.key)
        area = QRectF(MARGIN - OUTDENT, option.rect.y(), listed.width() - 2 * (MARGIN - OUTDENT), option.rect.height())
        if area.bottom() > listed.height():
            return  # only whole rows
        middle = area.bottom() - measures.row / 2 if index.row() else area.center().y()
        left, right, px = QPointF(MARGIN, middle), QPointF(listed.width() - MARGIN, middle), measures.body
        painter.save()
        if overview is None:
            end = draw_text(painter, left, row.title, theme.text, px, SEMIBOLD)
            if row.hint == TURNED_OFF:
                self._draw_link(painter, right, px)
            elif end + ICON_PX + measure_text(row.hint, px) <= right.x():
                draw_text_before(painter, right, row.hint, theme.text_tertiary, px)
        else:
            if option.state & QStyle.StateFlag.State_MouseOver:
                draw_background(painter, area, theme.surface)
            has_ring = listed.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange)
            if has_ring and option.state & QStyle.StateFlag.State_HasFocus:
                painter.setRenderHint(QPainter.RenderHint.Antialiasing)
                painter.setPen(QPen(theme.accent, 2))
                painter.drawRoundedRect(area.adjusted(1, 1, -1, -1), RADIUS, RADIUS)
            self._draw_graph(
                painter, row, overview, QRectF(left.x(), area.top(), right.x() - left.x(), area.height()), listed
            )
        painter.restore()

    def _draw_graph(
        self, painter: QPainter, row: ListedGraph, overview: GraphOverview, area: QRectF, listed: QWidget
    ) -> None:
        theme, px, scale = self._panel.view.theme, measures_for(listed.window().width()).body, scale_of(listed)
        middle = area.center().y()
        sign = "minus" if _is_in_view(self._panel, row.key) else "plus"
        draw_symbol(painter, sign, QPointF(area.right() - ICON_PX / 2, middle), theme.text_secondary)
        at = QPointF(area.right() - _SIGN_PX, middle)
        end = at.x() - (_VALUE_PX + _NOTE_PX) * scale
        if overview.is_off:
            self._draw_link(painter, at, px)
        elif not overview.value:
            draw_text_before(painter, at, "no data", theme.text_tertiary, px)
        else:
            ink = theme.text_tertiary if overview.is_old else theme.text
            width = draw_text(None, QPointF(), overview.value, ink, px, MEDIUM)
            draw_text(painter, at - QPointF(width, 0), overview.value, ink, px, MEDIUM)
            before = at - QPointF(max(_VALUE_PX * scale, width + ICON_PX / 2), 0)
            room = (_NOTE_PX + _MAX_SPARKLINE_PX / 2) * scale
            note = QFontMetricsF(ui_font(px)).elidedText(overview.note, Qt.TextElideMode.ElideMiddle, room)
            end = min(end, draw_text_before(painter, before, note, theme.text_tertiary, px) - ICON_PX / 2)
        start = max(
            area.left() + _NAME_PX * scale, area.right() - _SIGN_PX - (_VALUE_PX + _NOTE_PX + _MAX_SPARKLINE_PX) * scale
        )
        # Names can differ only in the labels at their end, so they matter more than the sparkline.
        start = max(start, min(end, area.left() + measure_text(row.title, px) + ICON_PX))
        room = start - area.left() - ICON_PX / 2
        title = QFontMetricsF(ui_font(px)).elidedText(row.title, Qt.TextElideMode.ElideMiddle, room)
        draw_text(painter, QPointF(area.left(), middle), title, theme.text, px)
        known = np.flatnonzero(~np.isnan(overview.sparkline))
        if len(known) and end > start + ICON_PX:
            values = overview.sparkline[known] - min(0.0, overview.sparkline[known].min())
            height = area.height() * _SPARKLINE_HEIGHT
            draw_graph(
                painter,
                QRectF(start, round(middle - height / 2) + 0.5, end - start, round(height)),
                zip(known.tolist(), values.tolist(), strict=True),
                known[1:][np.diff(known) > 1].tolist(),
                (0, COLUMNS - 1),
                # A steady value is a line in the middle, and not at the top.
                max(float(values.max()), 2 * median(values)),
                QPen(theme.text_tertiary, 1),
            )

    def _draw_link(self, painter: QPainter, end: QPointF, px: int) -> None:
        colour = self._panel.view.theme.text_secondary
        left = draw_text_before(painter, end, TURNED_OFF, colour, px)
        painter.fillRect(QRectF(round(left), round(end.y() + px * 0.6), round(end.x() - left), 1), colour)
