"""The cluster for a screen on the wall: the headline, the nodes and one graph, to be read across a room."""

import math
from typing import Final

from PySide6.QtCore import QEvent, QObject, QPointF, QRectF, Qt
from PySide6.QtGui import QKeyEvent, QMouseEvent, QPainter, QPaintEvent, QPen
from PySide6.QtWidgets import QMainWindow, QWidget

from helios_desktop.core.model.formatting import (
    TimeStyle,
    clock_style,
    minute_text,
    rate_text,
    split_unit,
    zone_label,
)
from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import environment_of
from helios_desktop.qt.graphs.history import outage_bands
from helios_desktop.qt.graphs.time_axis import tick_text
from helios_desktop.qt.style.icons import LEVEL_SYMBOLS, draw_symbol
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    draw_background,
    draw_graph,
    draw_label,
    draw_text,
    draw_text_before,
    fit_name,
    fitting_size,
    is_production,
    round_axis_top,
)
from helios_desktop.qt.window.all_clusters import COMMITS, SPAN_S, current_commits, graph_start
from helios_desktop.qt.window.header import Headline, headline_of
from helios_desktop.qt.wording.connection_text import ProblemTracker, active_observers, connection_summary
from helios_desktop.qt.wording.tile_text import tiles_of

_DESIGN: Final = (1_920, 1_080)
"""All sizes are for a screen of this size, and grow and shrink with it."""
_TEXT, _NAME, _HEADLINE, _AXIS = 28, 48, 96, 28
_MARGIN: Final = 64
_GUTTER: Final = 300
_MAX_NODES: Final = 7
_MIN_GAP_PX: Final = 8


class WallDisplay(QWidget):
    """Covers its window, which it makes full screen. Escape or a double click leaves it."""

    def __init__(self, window: QMainWindow, view: ViewContext) -> None:
        super().__init__(window)
        self._window = window
        self._view = view
        self._problems = ProblemTracker()
        self._state_before = window.windowState()
        self.setFocusPolicy(Qt.FocusPolicy.StrongFocus)
        self.setAttribute(Qt.WidgetAttribute.WA_OpaquePaintEvent)
        self.hide()
        view.source_changed.connect(self._on_source_changed)
        view.appearance_changed.connect(self.update)

    @property
    def headline(self) -> Headline:
        """The same headline as in the header of the window."""
        view = self._view
        problem = self._problems.update(active_observers(view.state), view.now_ns)
        return headline_of(view.state, view.health, problem, view.now_ns)

    def toggle(self) -> None:
        """Open it, or leave it."""
        if self.isVisible():
            self.leave()
            return
        self._view.pause(False)  # a frozen picture would look like the present
        self._state_before = self._window.windowState()
        self._window.installEventFilter(self)
        self.setGeometry(self._window.rect())
        self.show()
        self.raise_()
        self.setFocus()
        self._window.setWindowState(self._state_before | Qt.WindowState.WindowFullScreen)

    def leave(self) -> None:
        """Close it, and restore the state of the window."""
        if not self.isVisible():
            return
        self.hide()
        self._window.removeEventFilter(self)
        self._window.setWindowState(self._state_before)

    def refresh(self) -> None:
        """Repaint it, and update the texts for screen readers."""
        headline = self.headline
        self.setAccessibleName(f"{headline.text} {headline.duration}")
        self.setAccessibleDescription(headline.sentence)
        self.update()

    def _on_source_changed(self) -> None:
        self._problems = ProblemTracker()
        if self._view.source is None:
            self.leave()

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Stay as large as the window."""
        if event.type() is QEvent.Type.Resize:
            self.setGeometry(self._window.rect())
        return False

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Escape leaves it."""
        if event.key() == Qt.Key.Key_Escape:
            self.leave()
        else:
            super().keyPressEvent(event)

    def mouseDoubleClickEvent(self, _event: QMouseEvent) -> None:
        """Leave it: there may be no keyboard."""
        self.leave()

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw everything in the coordinates of `_DESIGN`, scaled to the screen."""
        painter, theme = QPainter(self), self._view.theme
        painter.fillRect(self.rect(), theme.background)
        scale = min(self.width() / _DESIGN[0], self.height() / _DESIGN[1])
        painter.scale(scale, scale)
        width, height = self.width() / scale, self.height() / scale
        if self._view.source is not None:
            self._draw_header(painter, width)
            self._draw_nodes(painter, width)
            self._draw_graph(painter, QRectF(_MARGIN + _GUTTER, 576, width - 2 * _MARGIN - _GUTTER, height - 676))

    def _draw_header(self, painter: QPainter, width: float) -> None:
        view, theme, source = self._view, self._view.theme, self._view.source
        if source is None:
            return
        level, headline = view.health.level, self.headline
        band = theme.band(level)
        painter.fillRect(QRectF(0, 0, width, 336), band.fill)
        end = draw_text(painter, QPointF(_MARGIN, 54), source.config.name, band.text, _TEXT, SEMIBOLD, width / 2.4)
        word = "REPLAY" if view.is_replay else environment_of(source)
        fill = band.button if is_production(word) else None
        end = draw_label(painter, QPointF(end + 18, 54), word, band.text, fill, 24)
        times = clock_style(view.times)
        clock = f"{minute_text(view.now_ns, times)} {zone_label(times, view.now_ns)}"
        before = draw_text_before(painter, QPointF(width - _MARGIN, 54), clock, band.quiet, _TEXT)
        connections = connection_summary(view.state, view.now_ns)
        text = "" if view.is_replay else connections.live_text or connections.text
        symbol = "dot" if connections.level is Health.HEALTHY else "dot_outline"
        before = draw_text_before(painter, QPointF(before - 48, 54), text, band.quiet, _TEXT)
        if text:
            draw_symbol(painter, symbol, QPointF(before - 28, 54), band.text, 28)
        draw_text(painter, QPointF(end + 24, 54), view.names.label, band.quiet, _TEXT, width=before - end - 96)
        left = float(_MARGIN)
        if level is not Health.HEALTHY and not view.health.is_partial:
            draw_symbol(painter, LEVEL_SYMBOLS[level], QPointF(left + 42, 160), band.strong, 80)
            left += 116
        room = width - _MARGIN - left
        px = fitting_size(headline.text, room, _HEADLINE, 72, 56, weight=MEDIUM)
        end = draw_text(painter, QPointF(left, 160), headline.text, band.strong, px, MEDIUM, room) + 40
        sentence = headline.sentence
        if end < width - 420:
            draw_text(painter, QPointF(end, 160), headline.duration, band.quiet, px, width=width - _MARGIN - end)
        elif headline.duration:
            sentence = f"{headline.duration}. {sentence}"
        room = width - 2 * _MARGIN
        px = fitting_size(sentence, room, _NAME, 36, _TEXT)
        draw_text(painter, QPointF(_MARGIN, 254), sentence, band.text, px, width=room)

    def _draw_nodes(self, painter: QPainter, width: float) -> None:
        view, theme = self._view, self._view.theme
        tiles = tiles_of(view.state, view.health, view.now_ns, clock_style(view.times))[:_MAX_NODES]
        column = (width - 2 * (_MARGIN - 32) + 16) / max(3, len(tiles))
        is_narrow, room = column < 480, column - 128
        longest = max((view.names.of(tile.node) for tile in tiles), key=len, default="")
        px = fitting_size(longest, room, _NAME, 36, _TEXT, weight=SEMIBOLD)
        for number, tile in enumerate(tiles):
            left = _MARGIN - 32 + number * column
            name, quiet, symbol = theme.text, theme.text_secondary, theme.role_colour(tile.role)
            if tile.is_lost:
                is_critical = view.health.level is Health.CRITICAL
                fill = theme.critical_fill_quiet if is_critical else theme.critical_fill
                draw_background(painter, QRectF(left, 368, column - 16, 164), fill, 16)
                name, quiet, symbol = theme.on_critical, theme.on_critical_secondary, theme.on_critical
            elif tile.is_past:
                name = quiet = symbol = theme.text_tertiary
            draw_symbol(painter, tile.symbol, QPointF(left + 54, 428), symbol, 40)
            draw_text(painter, QPointF(left + 96, 428), fit_name(view.names, tile.node, px, room), name, px, SEMIBOLD)
            text = tile.state if is_narrow or not tile.brief else f"{tile.state}, {tile.brief}"
            draw_text(painter, QPointF(left + 96, 482), text, quiet, _TEXT, width=room)

    def _draw_graph(self, painter: QPainter, room: QRectF) -> None:
        view, theme, source = self._view, self._view.theme, self._view.source
        if source is None or room.height() < 100:
            return
        rate = current_commits(source, is_stopped=view.health.writes is Writes.STOPPED)
        number, unit = split_unit(rate_text(rate))
        draw_text(painter, QPointF(_MARGIN, room.top() + 18), "Commits", theme.text_secondary, _TEXT)
        end = draw_text(painter, QPointF(_MARGIN, room.top() + 66), number, theme.text, _NAME, MEDIUM)
        draw_text(painter, QPointF(end + 12, room.top() + 66), unit, theme.text_secondary, _NAME)
        until = view.now_ns / NS
        series = source.series.get(COMMITS)
        since = until - SPAN_S if series is None else graph_start(series.times_s, until)
        wide = room.width() / (until - since)
        times = [] if series is None else series.times_s.tolist()
        values = [] if series is None else series.values.tolist()
        samples = [(at, value) for at, value in zip(times, values, strict=True) if since <= at <= until]
        top = round_axis_top(max((value for _at, value in samples), default=1.0))
        for y, text in ((room.top(), f"{top:g}"), (room.bottom(), "0")):
            painter.fillRect(QRectF(room.left(), y, room.width(), 1.5), theme.hairline)
            draw_text_before(painter, QPointF(room.left() - 12, y), text, theme.text_tertiary, _AXIS)
        for one in outage_bands(view.state, round(since * NS), view.now_ns):
            left = room.left() + max(0.0, one.since_ns / NS - since) * wide
            right = room.left() + min(until - since, one.until_ns / NS - since) * wide
            if right - left < _MIN_GAP_PX:
                right = left + _MIN_GAP_PX / 2
            painter.fillRect(QRectF(left, room.top(), right - left, room.height()), theme.no_leader)
            if one.until_ns - one.since_ns >= 5 * NS and left - room.left() > 400:
                draw_text_before(painter, QPointF(left - 16, room.bottom() - 30), one.text, theme.critical_text, _AXIS)
        breaks = [] if series is None else series.breaks_s.tolist()
        draw_graph(painter, room, samples, breaks, (since, until), top, QPen(theme.text, 3))
        self._draw_axis(painter, room, since, until)

    def _draw_axis(self, painter: QPainter, room: QRectF, since: float, until: float) -> None:
        theme, times = self._view.theme, clock_style(self._view.times)
        middle = room.bottom() + 26
        label = "UTC" if times is TimeStyle.UTC else zone_label(times, self._view.now_ns)
        draw_text(painter, QPointF(_MARGIN, middle), label, theme.text_tertiary, _AXIS)
        draw_text_before(painter, QPointF(room.right(), middle), "now", theme.text, _AXIS)
        for at, text in axis_ticks(since, until, times):
            x = room.left() + (at - since) * room.width() / (until - since)
            draw_text(painter, QPointF(x - 40, middle), text, theme.text_tertiary, _AXIS)


def axis_ticks(since_s: float, until_s: float, style: TimeStyle) -> list[tuple[float, str]]:
    """Return the times to write below the graph, with their texts. There is none where "now" is."""
    span_s = until_s - since_s
    step_s = 300 if span_s > SPAN_S / 2 else 60 if span_s > 150 else 30
    ticks = range(int(since_s // step_s + 1) * step_s, math.ceil(until_s - span_s / 10), step_s)
    return [(at_s, tick_text(at_s, step_s, style, until_s)) for at_s in ticks]
