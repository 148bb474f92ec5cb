"""A minute of a cluster on the start page: its leader is partitioned, and another node takes over.

The figures are those of `example.helios` in the resources, which *Replay it* opens.
"""

import lzma
from importlib.resources import files
from pathlib import Path
from typing import Final

from PySide6.QtCore import QPointF, QRectF
from PySide6.QtGui import QPainter, QPaintEvent, QPen, QResizeEvent
from PySide6.QtWidgets import QWidget

from helios_desktop.core.model.formatting import age_text, duration_text, latency_text, rate_text, signed_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.measures import MARGIN, measures_for
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.painting import SEMIBOLD, draw_graph, draw_label, draw_text, draw_text_before

SPAN_S: Final = (-30.0, 30.0)
ELECTED_S: Final = 1.6
"""When the new leader was seen. Writes stopped at 0."""
COMMITS: Final = (
    (-30, 16.6), (-25, 16.0), (-20, 17.6), (-15, 23.2), (-10, 24.2), (-5, 33.0), (0, 37.4),
    (4, 13.4), (9, 28.0), (14, 23.0), (19, 12.8), (24, 16.8), (29, 23.2),
)  # fmt: skip
LATENCY: Final = (
    3.42, 3.42, 3.42, 3.57, 3.57, 3.57, 3.57, 3.57, 3.79, 3.79, 3.70, 3.70, 3.70, 3.21, 3.21, 3.21, 3.21, 3.50, 3.29,
    3.29, 3.29, 3.29, 3.48, 3.50, 3.50, 3.50, 3.50, 3.50, 3.50, 3.50, 3.50, 3.50, 3.21, 3.23, 3.23, 3.23, 3.23, 3.23,
    3.39, 3.37, 3.77, 3.71, 3.68, 3.68, 3.68, 3.68, 3.68, 3.68, 4.20, 4.20, 3.96, 4.20, 4.40, 4.40, 4.40, 4.40, 4.40,
    4.40, 4.40, 4.40, 4.40,
)  # fmt: skip
"""The 99th percentile of AppendEntries in milliseconds, once per second."""
_OUTAGE_S: Final = 2.6
"""From the last proof that the old leader had a majority until the election."""
_SENTENCE: Final = "node1, the leader, is partitioned. node2 takes over, and writes continue."
_HEADER: Final = 39
_GAP: Final = 12
_AXIS: Final = 20
MIN_HEIGHT: Final = 250


def unpack_example(folder: Path) -> Path:
    """Write the recording into `folder` and return it. Raises OSError."""
    path = folder / "example.helios"
    path.write_bytes(lzma.decompress((files("helios_resources") / "example.helios.xz").read_bytes()))
    return path


class Example(QWidget):
    """Painted from constants, so that no file is read at startup."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.replay = FlatButton("Replay it", "play")
        self.replay.setParent(self)
        self.setAccessibleName("Example")
        self.setAccessibleDescription(_SENTENCE)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Keep the button at the right edge."""
        super().resizeEvent(event)
        size = self.replay.sizeHint()
        self.replay.setGeometry(self.width() - MARGIN + 8 - size.width(), -2, size.width(), size.height())

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the sentence, the lanes and both graphs."""
        theme, measures = self._view.theme, measures_for(self.window().width())
        self.replay.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)
        painter = QPainter(self)
        right = draw_text(painter, QPointF(MARGIN, 13), "Example", theme.text, measures.body, SEMIBOLD)
        room = self.replay.x() - right - 90
        right = draw_text(painter, QPointF(right + 20, 13), _SENTENCE, theme.text_secondary, measures.body, width=room)
        draw_label(painter, QPointF(right + 10, 13), "DEMO", theme.text_secondary)
        left, width = MARGIN + measures.gutter, self.width() - 2 * MARGIN - measures.gutter
        top = float(_HEADER + measures.lane / 2)
        self._draw_lanes(painter, QRectF(left, top, width, 3 * measures.lane))
        top += 3 * measures.lane + 2
        height = (self.height() - top - _GAP - _AXIS) / 2
        upper = QRectF(left, round(top), width, round(height))
        lower = upper.translated(0, upper.height() + _GAP)
        self._draw_plot(painter, upper, "Commits", (40, rate_text(40)), COMMITS, (4,))
        latency = tuple((SPAN_S[0] + second, value) for second, value in enumerate(LATENCY))
        self._draw_plot(painter, lower, "p99 latency", (10, latency_text(10)), latency, ())
        for second in range(-20, 30, 10):
            text = signed_text(age_text, second * NS)
            x = self._x(lower, second)
            half = draw_text(None, QPointF(), text, theme.text_tertiary, measures.axis) / 2
            draw_text(painter, QPointF(x - half, lower.bottom() + 11), text, theme.text_tertiary, measures.axis)

    def _x(self, room: QRectF, second: float) -> float:
        return room.left() + (second - SPAN_S[0]) * room.width() / (SPAN_S[1] - SPAN_S[0])

    def _draw_lanes(self, painter: QPainter, room: QRectF) -> None:
        theme, measures = self._view.theme, measures_for(self.window().width())
        lost, elected = self._x(room, 0), self._x(room, ELECTED_S)
        lanes = (
            ("node1", "cross", theme.critical, (room.left(), lost, theme.accent, "leader"), (lost, theme.critical)),
            ("node2", "star", theme.accent, (room.left(), elected, theme.mark, ""), (elected, theme.accent)),
            ("node3", "dot", theme.text_secondary, (room.left(), room.right(), theme.mark, ""), None),
        )
        words = ("partitioned", "leader")
        for number, (name, symbol, colour, first, second) in enumerate(lanes):
            y = room.top() + number * measures.lane
            draw_symbol(painter, symbol, QPointF(MARGIN + 8, y), colour)
            draw_text(painter, QPointF(MARGIN + 24, y), name, theme.text_secondary, measures.body)
            since, until, ink, word = first
            if word:
                since = draw_text(painter, QPointF(since, y), word, theme.text, measures.body) + 8
            thick = 3 if ink == theme.accent else 1
            painter.fillRect(QRectF(since, round(y) - thick // 2, until - since - (2 if second else 0), thick), ink)
            if second is not None:
                since = draw_text(painter, QPointF(second[0] + 8, y), words[number], theme.text, measures.body) + 8
                painter.fillRect(QRectF(since, round(y) - 1, room.right() - since, 3), second[1])

    def _draw_plot(
        self,
        painter: QPainter,
        room: QRectF,
        name: str,
        top: tuple[float, str],
        samples: tuple[tuple[float, float], ...],
        breaks: tuple[float, ...],
    ) -> None:
        theme, measures = self._view.theme, measures_for(self.window().width())
        draw_text(painter, QPointF(MARGIN, room.top() + 9), name, theme.text_secondary, measures.body)
        is_stopped = bool(breaks)
        gap = QRectF(self._x(room, 0), room.top(), self._x(room, ELECTED_S) - self._x(room, 0), room.height())
        painter.fillRect(gap, theme.no_leader if is_stopped else theme.surface)
        for share, text in ((0, top[1]), (0.5, f"{top[0] / 2:g}"), (1, "0")):
            y = room.top() + round(share * room.height())
            painter.fillRect(QRectF(room.left(), y, room.width(), 1), theme.hairline)
            at = QPointF(room.left() - 10, y + (4 if share == 0 else -3 if share == 1 else 0))
            draw_text_before(painter, at, text, theme.text_tertiary, measures.axis)
        draw_graph(painter, room, samples, breaks, SPAN_S, top[0], QPen(theme.text, 0))
        if is_stopped:
            text = f"no leader for up to {duration_text(_OUTAGE_S * NS)}"
            at = QPointF(gap.left() - 10, room.bottom() - 14)
            draw_text_before(painter, at, text, theme.critical_text, measures.axis)
