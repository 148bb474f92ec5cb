"""A preview on the start page of the recording that comes with the program: a real etcd with a slow disk."""

from typing import Final

from PySide6.QtCore import QPointF, QRectF
from PySide6.QtGui import QColor, QPainter, QPaintEvent, QPen, QResizeEvent
from PySide6.QtWidgets import QWidget

from helios_desktop.core.model.formatting import age_text, latency_text, rate_text, signed_text
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.style.measures import MARGIN, measures_for
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.painting import SEMIBOLD, draw_graph, draw_text, draw_text_before

SPAN_S: Final = (-40, 70)
"""Relative to the start of the incident."""
STEP_S: Final = 2
FSYNC_MS: Final = (
    1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1017, 1019, 1019, 1019, 1019, 1019, 1019, 1019,
    1019, 1019, 1019, 1019, 1019, 1019, 1008, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1,
)  # fmt: skip
COMMITS: Final = (
    17, 18, 17, 18, 17, 17, 18, 17, 18, 17, 17, 17, 17, 17, 17, 17, 17, 17, 17, 17, 14, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2,
    2, 2, 2, 2, 5, 18, 18, 18, 17, 17, 18, 17, 18, 17, 18, 18, 18, 18, 18, 17, 18, 17, 18, 17, 17,
)  # fmt: skip
"""The figures of the recording, one per `STEP_S`."""
_SENTENCE: Final = "A recording of a real etcd: the leader's disk becomes slow, and so do writes."
_HEADER: Final = 39
_GAP: Final = 16
_AXIS: Final = 20
MIN_HEIGHT: Final = 250


class Example(QWidget):
    """Painted from constants, so that no file is read at startup."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.replay = FlatButton("Show the incident", "play")
        self.replay.setParent(self)
        self.setAccessibleName("Example")
        self.setAccessibleDescription(_SENTENCE)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Keep the button at the right edge."""
        super().resizeEvent(event)
        size = self.replay.sizeHint()
        self.replay.setGeometry(self.width() - MARGIN + 8 - size.width(), -2, size.width(), size.height())

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the sentence, and the graphs of cause and effect."""
        theme, measures = self._view.theme, measures_for(self.window().width())
        self.replay.set_colours(theme.text, theme.text_tertiary, theme.accent)
        painter = QPainter(self)
        right = draw_text(painter, QPointF(MARGIN, 13), "Example", theme.text, measures.body, SEMIBOLD)
        room = self.replay.x() - right - 40
        draw_text(painter, QPointF(right + 20, 13), _SENTENCE, theme.text_secondary, measures.body, width=room)
        left, width = MARGIN + measures.gutter, self.width() - 2 * MARGIN - measures.gutter
        upper = QRectF(left, _HEADER, width, (self.height() - _HEADER - _GAP - _AXIS) // 2)
        lower = upper.translated(0, upper.height() + _GAP)
        self._draw_plot(painter, upper, "WAL fsync", (1500, latency_text(1500)), FSYNC_MS, theme.warning)
        self._draw_plot(painter, lower, "Commits", (20, rate_text(20)), COMMITS, theme.text)
        for second in range(SPAN_S[0] + 20, SPAN_S[1], 20):
            text = signed_text(age_text, second * NS)
            x = left + (second - SPAN_S[0]) * width / (SPAN_S[1] - SPAN_S[0])
            half = draw_text(None, QPointF(), text, theme.text_tertiary, measures.axis) / 2
            draw_text(painter, QPointF(x - half, lower.bottom() + 11), text, theme.text_tertiary, measures.axis)

    def _draw_plot(
        self, painter: QPainter, room: QRectF, name: str, top: tuple[float, str], values: tuple[int, ...], ink: QColor
    ) -> None:
        theme, measures = self._view.theme, measures_for(self.window().width())
        draw_text(painter, QPointF(MARGIN, room.top() + 9), name, theme.text_secondary, measures.body)
        for y, text, shift in ((room.top(), top[1], 4), (room.bottom(), "0", -3)):
            painter.fillRect(QRectF(room.left(), y, room.width(), 1), theme.hairline)
            draw_text_before(painter, QPointF(room.left() - 10, y + shift), text, theme.text_tertiary, measures.axis)
        samples = ((SPAN_S[0] + number * STEP_S, value) for number, value in enumerate(values))
        draw_graph(painter, room, samples, (), SPAN_S, top[0], QPen(ink, 0))
