"""The nodes of the cluster in the order of their names. Those with a problem are in a filled box."""

from typing import Final

from PySide6.QtCore import Signal
from PySide6.QtGui import QColor, QResizeEvent
from PySide6.QtWidgets import QGridLayout, QPushButton, QSizePolicy, QWidget

from helios_desktop.core.model.health import Health
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, Measures, measures_for, scaled
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.boxes import hbox, vbox
from helios_desktop.qt.widgets.flat_button import RowButton
from helios_desktop.qt.widgets.labels import Symbol, Text, plain_tip
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    fit_name,
    fitting_size,
    measure_text,
)
from helios_desktop.qt.wording.tile_text import SEPARATOR, TURNED_OFF, Tile, TileValue, tiles_of

_GAP: Final = 8
_LEFT: Final = OUTDENT + MARGIN
_WITH_VALUES_PX: Final = 256
_ONE_LINE_PX: Final = 200
"""The minimum widths of a tile, at the smallest font size."""
_MAX_ROWS: Final = 2
"""With more rows than this, tiles have one line, and their values are in the tooltip."""
_MANY_NODES: Final = 7
_TALL_WINDOW_PX: Final = 900
"""In a lower window, so many nodes get one row of full tiles at most: their lanes and faults need the height."""
_MAX_VALUES: Final = 4
_VALUES_IN_TITLE: Final = 2


class NodeTiles(QWidget):
    """A row of nodes. A click opens one, another click on it closes it."""

    height_changed = Signal()

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.tiles: dict[str, NodeTile] = {}
        self._grid = QGridLayout(self)
        self._grid.setContentsMargins(MARGIN - OUTDENT, 0, MARGIN - OUTDENT, 0)
        self._grid.setHorizontalSpacing(_GAP)
        self._grid.setVerticalSpacing(_GAP // 2)
        self.setAccessibleName("Nodes")
        view.appearance_changed.connect(self.refresh)
        view.navigator.changed.connect(self.refresh)
        view.node_changed.connect(self.refresh)

    def refresh(self) -> None:
        """Update what has changed."""
        view = self._view
        tiles = tiles_of(view.state, view.health, view.now_ns, view.times)
        if list(self.tiles) != [tile.node for tile in tiles]:
            before = self.tiles
            self.tiles = {tile.node: before[tile.node] if tile.node in before else NodeTile(view) for tile in tiles}
            for node in before.keys() - self.tiles.keys():
                before[node].hide()
                before[node].deleteLater()
            self.place()
        for tile in tiles:
            self.tiles[tile.node].show_tile(tile)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Share the width between the nodes."""
        super().resizeEvent(event)
        self.place()

    def place(self) -> None:
        """Arrange the tiles for the size of the window."""
        measures, count = measures_for(self.window().width()), max(1, len(self.tiles))
        room = self.width() - 2 * (MARGIN - OUTDENT) + _GAP

        def rows_for(width_px: int) -> int:
            return -(-count // max(1, int(room / (scaled(width_px * measures.body / Measures().body) + _GAP))))

        rows = rows_for(_WITH_VALUES_PX)
        height = measures.node if rows == 1 else round(measures.node * 0.82)
        is_crowded = count >= _MANY_NODES and self.window().height() < scaled(_TALL_WINDOW_PX)
        if rows > (1 if is_crowded else _MAX_ROWS):
            rows, height = rows_for(_ONE_LINE_PX), measures.button
        columns, step = -(-count // rows), height + _GAP // 2
        for number, tile in enumerate(self.tiles.values()):
            self._grid.removeWidget(tile)
            self._grid.addWidget(tile, *divmod(number, columns))
            tile.setFixedHeight(height)
            tile.show()
        if (total := (rows - 1) * step + height) != self.maximumHeight():
            self.setFixedHeight(total)
            self.height_changed.emit()


class NodeTile(RowButton):
    """A button that shows `tile`. `links` are in place of the values that are turned off, one for each column."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.tile = Tile("", "question", "")
        self._drawn: tuple[object, ...] = ()
        self._symbol, self._name, self._state, self._note = Symbol(), Text(SEMIBOLD), Text(), Text()
        self._note.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        self._causes = Text(), Text()
        self._values = [(QWidget(), Text(), Text(MEDIUM)) for _column in range(_MAX_VALUES)]
        self.links = [QPushButton(TURNED_OFF) for _column in range(_MAX_VALUES)]
        for (column, label, value), link in zip(self._values, self.links, strict=True):
            link.setProperty("kind", "back")
            link.setToolTip("Open the subscriptions")
            link.clicked.connect(view.subscriptions_requested)
            column.setLayout(vbox(label, value, hbox(link, None), gap=1))
        columns = self._columns = hbox(*(column for column, _label, _value in self._values), None)
        title = hbox(self._symbol, self._name, self._state, self._note, grows=self._note)
        self._below = vbox(*self._causes, columns, gap=1)
        self.setLayout(vbox(None, title, self._below, None, margins=(OUTDENT, 0, 4, 0)))
        self.setCheckable(True)
        self.clicked.connect(lambda is_checked: view.open_node(self.tile.node if is_checked else None))

    def show_tile(self, tile: Tile) -> None:
        """Show this tile. It is repainted only if something has changed."""
        view, theme = self._view, self._view.theme
        self.setChecked(view.node == tile.node)
        drawn = (tile, theme.name, view.health.level, view.names, view.is_replay, self.size())
        if drawn == self._drawn:
            return
        self.tile, self._drawn = tile, drawn
        self.setAccessibleName(tile.text)
        self.setToolTip(plain_tip(tile.text))
        ink, muted, faint = theme.text, theme.text_secondary, theme.text_tertiary
        symbol, fill = theme.role_colour(tile.role), None
        if tile.is_lost:
            fill = theme.critical_fill_muted if view.health.level is Health.CRITICAL else theme.critical_fill
            ink = symbol = theme.on_critical
            muted = faint = theme.on_critical_secondary
        elif tile.has_problem:
            fill, muted = theme.warning_band, theme.warning_band_secondary
        elif tile.is_past:
            ink = muted = symbol = faint
        self.set_fill(fill)
        self._symbol.display(tile.symbol, symbol)
        measures = measures_for(self.window().width())
        is_tall = self.height() > measures.button
        self._show_title(measures, measures.title if is_tall else measures.body, ink, muted, faint)
        parts = () if self._note.text() else tile.cause_parts
        first, *rest = parts if parts and not tile.values else (SEPARATOR.join(parts),)
        for label, line in zip(self._causes, (first, SEPARATOR.join(rest)), strict=True):
            label.display(line, ink if fill else muted, measures.body)
            label.setVisible(is_tall and bool(line or not tile.values))  # two rows keep the titles in one line
        top = 6 if is_tall and not (parts and tile.values) else 0
        self._below.setContentsMargins(self._symbol.width() + _GAP, top, 0, 0)
        self._show_values(measures, tile.values if is_tall else (), ink, faint)

    def resizeEvent(self, _event: QResizeEvent) -> None:
        """Show as much as there is room for."""
        self.show_tile(self.tile)

    def _show_title(self, measures: Measures, px: int, ink: QColor, muted: QColor, faint: QColor) -> None:
        tile, room = self.tile, float(self.width() - scaled(_LEFT) - 3 * _GAP)
        name = fit_name(self._view.names, tile.node, px, room - measure_text(tile.state, measures.body))
        self._name.display(name, ink, px)
        room -= measure_text(name, px, SEMIBOLD)
        px = fitting_size(tile.state, room - tile.is_lost * measure_text(tile.cause, measures.axis), px, measures.body)
        self._state.display(tile.state, muted, px)
        room -= measure_text(tile.state, px)
        note = tile.cause if tile.is_lost else "" if tile.cause else tile.note or self._values_in_title(measures)
        px = fitting_size(note, room, measures.body, measures.axis)
        self._note.display(note if measure_text(note, px) <= room else "", faint, px)

    def _values_in_title(self, measures: Measures) -> str:
        """Return the first values if the tile has one line, such as "Term 2 · Lag 0"."""
        values = self.tile.values[:_VALUES_IN_TITLE] if self.height() <= measures.button else ()
        return SEPARATOR.join(
            f"{value.label} {value.text}" for value in values if not value.is_old and not value.is_off
        )

    def _show_values(self, measures: Measures, values: tuple[TileValue, ...], ink: QColor, faint: QColor) -> None:
        for number, (column, _label, _text) in enumerate(self._values):
            column.setVisible(number < len(values))
        for value, (_column, label, text), link in zip(values, self._values, self.links, strict=False):
            label.display(value.label, faint, measures.axis)
            text.display(value.text, faint if value.is_old else ink, measures.body)
            text.setHidden(value.is_off)
            link.setVisible(value.is_off)
            link.setEnabled(not self._view.is_replay)
            link.setAccessibleName(f"{value.label} of {self.tile.node}: turned off")
        needed = sum(
            max(measure_text(value.label, measures.axis), measure_text(value.text, measures.body)) for value in values
        )
        spare = self.width() - scaled(_LEFT) - round(needed)
        self._columns.setSpacing(min(max(spare // _MAX_VALUES, _GAP), 28))
