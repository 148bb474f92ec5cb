"""The nodes of the cluster: those with a problem first, in a filled box; the others are only text."""

from itertools import accumulate
from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt, Signal
from PySide6.QtGui import QColor, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QAbstractButton, QWidget

from helios_desktop.core.model.health import Health
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, Measures, measures_for
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    draw_background,
    draw_focus,
    draw_paragraph,
    draw_text,
    fit_name,
    fitting_size,
    measure_text,
)
from helios_desktop.qt.wording.tile_text import SEPARATOR, TURNED_OFF, Tile, tiles_of

_GAP: Final = 8
_LEFT: Final = OUTDENT + MARGIN
_WITH_VALUES_PX: Final = 256
_ONE_LINE_PX: Final = 200
"""The minimum widths of a tile, at the smallest font size."""
_MAX_ROWS: Final = 2
"""With more rows than this, tiles have one line, and their values are in the tooltip."""
_COLUMNS_PX: Final = (56, 56, 96, 96)
"""The widths of the columns of values if there is room, so that they do not move when a value changes."""


class NodeTiles(QWidget):
    """A row of nodes. A click opens one, another click on it closes it."""

    height_changed = Signal()

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.tiles: dict[str, NodeTile] = {}
        self.setAccessibleName("Nodes")
        view.source_changed.connect(self.refresh)
        view.appearance_changed.connect(self.refresh)
        view.paused.connect(self.refresh)
        view.node_changed.connect(self.refresh)

    def refresh(self) -> None:
        """Update what has changed."""
        view = self._view
        tiles = tiles_of(view.state, view.health, view.now_ns, view.times)
        if list(self.tiles) != [tile.node for tile in tiles]:
            before = self.tiles
            self.tiles = {
                tile.node: before[tile.node] if tile.node in before else NodeTile(self, view) for tile in tiles
            }
            for node in before.keys() - self.tiles.keys():
                before[node].hide()
                before[node].deleteLater()
            self._place()
        for tile in tiles:
            self.tiles[tile.node].show_tile(tile)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Share the width between the nodes."""
        super().resizeEvent(event)
        self._place()

    def _place(self) -> None:
        measures, count = measures_for(self.window().width()), max(1, len(self.tiles))
        room = self.width() - 2 * (MARGIN - OUTDENT) + _GAP

        def rows_for(width_px: int) -> int:
            return -(-count // max(1, int(room / (width_px * _scale(measures) + _GAP))))

        rows = rows_for(_WITH_VALUES_PX)
        height = measures.node if rows == 1 else round(measures.node * 0.75)
        if rows > _MAX_ROWS:
            rows, height = rows_for(_ONE_LINE_PX), measures.button
        columns, step = -(-count // rows), height + _GAP // 2
        for number, tile in enumerate(self.tiles.values()):
            row, column = divmod(number, columns)
            left = MARGIN - OUTDENT + column * room // columns
            right = MARGIN - OUTDENT + (column + 1) * room // columns - _GAP
            tile.setGeometry(left, row * step, right - left, height)
            tile.show()
        if (total := (rows - 1) * step + height) != self.maximumHeight():
            self.setFixedHeight(total)
            self.height_changed.emit()


class _TurnedOffLink(QAbstractButton):
    """Stands in place of a value, and opens the subscriptions."""

    def __init__(self, parent: QWidget, view: ViewContext) -> None:
        super().__init__(parent)
        self._view = view
        self.setText(TURNED_OFF)
        self.setToolTip("Open the subscriptions")
        self.clicked.connect(view.subscriptions_requested)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the words, underlined if they can be clicked."""
        painter, theme, px = QPainter(self), self._view.theme, measures_for(self.window().width()).body
        end = draw_text(painter, QPointF(_GAP / 2, self.height() / 2), TURNED_OFF, theme.text_secondary, px)
        if self.isEnabled():
            painter.fillRect(QRectF(_GAP / 2, self.height() - 3, end - _GAP / 2, 1), theme.text_tertiary)
        draw_focus(painter, self, theme, 4)


class NodeTile(QAbstractButton):
    """A button that shows `tile`. `links` are in place of the values that are turned off, by their label."""

    def __init__(self, parent: NodeTiles, view: ViewContext) -> None:
        super().__init__(parent)
        self._view = view
        self.tile = Tile("", "question", "")
        self.links: dict[str, QAbstractButton] = {}
        self._drawn: tuple[object, ...] = ()
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.clicked.connect(self._open)

    def show_tile(self, tile: Tile) -> None:
        """Show this tile. It is repainted only if something has changed."""
        view = self._view
        drawn = (tile, view.theme.name, view.health.level, view.node == tile.node, view.names, view.is_replay)
        if drawn != self._drawn:
            self.tile, self._drawn = tile, drawn
            self.setAccessibleName(tile.text)
            self.setToolTip(plain_tip(tile.text))
            self._place_links()
            self.update()

    def _open(self) -> None:
        self._view.open_node(None if self._view.node == self.tile.node else self.tile.node)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Move the links with their columns."""
        super().resizeEvent(event)
        self._place_links()

    @property
    def _measures(self) -> Measures:
        return measures_for(self.window().width())

    @property
    def _lines(self) -> tuple[float, ...]:
        """The middles of the lines for name, labels and values; only the first if there is no room for more."""
        measures, middle = self._measures, self.height() / 2
        if self.height() <= measures.button:
            return (middle,)
        offsets = (-22, 5, 22) if self.height() >= measures.node else (-18, 4, 19)
        return tuple(middle + offset * _scale(measures) for offset in offsets)

    @property
    def _columns(self) -> list[float]:
        """The left edge of each value."""
        measures, room = self._measures, self.width() - _LEFT
        needed = [
            max(measure_text(value.label, measures.axis), measure_text(value.text, measures.body, MEDIUM))
            for value in self.tile.values
        ]
        widths = [max(px + 24, least * _scale(measures)) for px, least in zip(needed, _COLUMNS_PX, strict=False)]
        if sum(widths) > room:
            gap = min(24, max(_GAP, (room - sum(needed)) / len(needed)))
            widths = [px + gap for px in needed]
        return list(accumulate(widths, initial=float(_LEFT)))[:-1]

    def _place_links(self) -> None:
        lines, px = self._lines, self._measures.body
        values = zip(self.tile.values, self._columns, strict=True)
        lefts = {value.label: left for value, left in values if value.is_off and len(lines) > 1}
        for label in lefts.keys() - self.links.keys():
            self.links[label] = _TurnedOffLink(self, self._view)
            self.links[label].setAccessibleName(f"{label} of {self.tile.node}: turned off")
        for label, link in self.links.items():
            if label in lefts:
                width = round(measure_text(TURNED_OFF, px)) + _GAP
                link.setGeometry(round(lefts[label] - _GAP / 2), round(lines[-1] - px / 2 - 4), width, px + 8)
            link.setEnabled(not self._view.is_replay)
            link.setVisible(label in lefts)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the box if the node has a problem, its symbol, name and state, and its values or the cause."""
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        view, tile, lines = self._view, self.tile, self._lines
        theme, is_critical = view.theme, view.health.level is Health.CRITICAL
        name, state, cause = theme.text, theme.text_secondary, theme.text_secondary
        symbol_colour = theme.role_colour(tile.role)
        background: QColor | None = None
        if tile.is_lost:
            background = theme.critical_fill_quiet if is_critical else theme.critical_fill
            name = symbol_colour = theme.on_critical
            state = cause = theme.on_critical_secondary
        elif tile.has_problem:
            background, state, cause = theme.warning_band, theme.warning_band_secondary, theme.text
        elif tile.is_past:
            name = state = cause = symbol_colour = theme.text_tertiary
        elif self.underMouse():
            background = theme.surface
        if background is not None:
            draw_background(painter, QRectF(self.rect()), background, 8)
        draw_symbol(painter, tile.symbol, QPointF(OUTDENT + 8, lines[0]), symbol_colour)
        unwritten_state = self._draw_title(painter, name, state)
        if len(lines) > 1 and tile.values:
            self._draw_values(painter)
        elif len(lines) > 1:
            self._draw_cause(painter, list(filter(None, (unwritten_state, *tile.cause_parts))), cause)
        if view.node == tile.node:
            painter.fillRect(QRectF(OUTDENT, self.height() - 3, self.width() - 2 * OUTDENT, 3), name)
        draw_focus(painter, self, theme, 8)

    def _draw_title(self, painter: QPainter, name_colour: QColor, state_colour: QColor) -> str:
        """Draw name, state and note, as far as they fit. Return the state if it does not, otherwise ""."""
        tile, measures, middle = self.tile, self._measures, self._lines[0]
        names, right = self._view.names, self.width() - _GAP
        px = measures.title if len(self._lines) > 1 else measures.body
        # A cause has the second line, where the state can go too. Otherwise it needs room beside the name.
        kept = 0 if tile.cause and len(self._lines) > 1 else measure_text(tile.state, measures.body) + _GAP
        name = fit_name(names, tile.node, px, right - _LEFT - kept)
        end = draw_text(painter, QPointF(_LEFT, middle), name, name_colour, px, SEMIBOLD) + _GAP
        size = fitting_size(tile.state, right - end, px, measures.body)
        if end + measure_text(tile.state, size) > right + 1:
            return tile.state
        end = draw_text(painter, QPointF(end, middle + (size < px)), tile.state, state_colour, size) + _GAP
        size = fitting_size(tile.note, right - end, measures.body, measures.axis)
        if not tile.cause and end + measure_text(tile.note, size) <= right:
            draw_text(painter, QPointF(end, middle + (size < px)), tile.note, self._view.theme.text_tertiary, size)
        return ""

    def _draw_cause(self, painter: QPainter, parts: list[str], colour: QColor) -> None:
        """Draw the cause in one line, or in two if it is too long."""
        px, room, (_title, first, second) = self._measures.body, self.width() - _LEFT - _GAP, self._lines
        text, rest = SEPARATOR.join(parts), SEPARATOR.join(parts[1:])
        if measure_text(text, px) <= room:
            draw_text(painter, QPointF(_LEFT, (first + second) / 2), text, colour, px)
        elif rest and measure_text(parts[0], px) <= room:
            draw_text(painter, QPointF(_LEFT, first), parts[0], colour, px)
            draw_text(painter, QPointF(_LEFT, second), rest, colour, px, width=room)
        else:
            draw_paragraph(painter, QRectF(_LEFT, first - 0.8 * px, room, 0), text, colour, px, max_lines=2)

    def _draw_values(self, painter: QPainter) -> None:
        theme, measures, (_title, labels, values) = self._view.theme, self._measures, self._lines
        for value, left in zip(self.tile.values, self._columns, strict=True):
            room = self.width() - left
            draw_text(painter, QPointF(left, labels), value.label, theme.text_tertiary, measures.axis, width=room)
            if not value.is_off:
                ink = theme.text_tertiary if value.is_old else theme.text
                draw_text(painter, QPointF(left, values), value.text, ink, measures.body, MEDIUM, room)


def _scale(measures: Measures) -> float:
    return measures.body / Measures().body
