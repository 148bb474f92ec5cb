"""What happened and when. For an incident that is over, it takes the place of the headline and the tiles."""

from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QFont, QFontMetricsF, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QWidget

from helios_desktop.core.model.event_types import Severity
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.measures import MARGIN, measures_for
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import show_tip
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour

_SMALLEST_PX: Final = 20


class IncidentTitle(QWidget):
    """Hidden unless the view shows a past incident. `title`, `duration` and `period` are the texts that it draws."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.title = self.duration = self.period = ""
        view.story_changed.connect(self._show_story)
        view.appearance_changed.connect(self.update)
        self.setFixedHeight(measures_for(0).headline + measures_for(0).title + 21)
        self.hide()

    def _show_story(self) -> None:
        view, story = self._view, self._view.story
        if story is not None and view.is_past_incident:
            self.title, self.duration, self.period = view.names.shorten(story.title), story.duration, story.period
            self.setAccessibleName(f"{self.title} {self.duration}".strip())
            self.setAccessibleDescription(self.period)
            show_tip(self, story.title)
            self.update()
        self.setVisible(view.is_past_incident)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window."""
        super().resizeEvent(event)
        measures = measures_for(self.window().width())
        self.setFixedHeight(measures.headline + measures.title + 21)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the symbol and the texts. A long title gets smaller letters, and moves its duration down."""
        story, theme, measures = self._view.story, self._view.theme, measures_for(self.window().width())
        if story is None:
            return
        painter, size = QPainter(self), measures.headline
        symbol, symbol_px, middle = incident_symbol(story.incident), round(size * 0.86), size / 2 + 8
        colour = theme.text_secondary if story.incident.severity < Severity.WARNING else lasting_colour(symbol, theme)
        draw_symbol(painter, symbol, QPointF(MARGIN + symbol_px / 2, middle), colour, symbol_px)
        left = MARGIN + symbol_px + size * 0.43
        line = QRectF(left, middle - size, self.width() - MARGIN - left, 2 * size)
        while size > _SMALLEST_PX and QFontMetricsF(_font(size)).horizontalAdvance(self.title) > line.width():
            size -= 1
        painter.setFont(_font(size))
        painter.setPen(theme.text)
        line.setLeft(left + _draw(painter, line, self.title) + size / 2)
        painter.setFont(_font(size, QFont.Weight.Normal))
        period = self.period
        if painter.fontMetrics().horizontalAdvance(self.duration) < line.width():
            painter.setPen(theme.text_tertiary)
            _draw(painter, line, self.duration)
        elif self.duration:
            period = f"{self.duration[0].upper()}{self.duration[1:]}. {period}"
        painter.setFont(ui_font(measures.title))
        painter.setPen(theme.text_secondary)
        middle += measures.headline / 2 + measures.title + 1
        _draw(painter, QRectF(MARGIN, middle - measures.title, self.width() - 2 * MARGIN, 2 * measures.title), period)


def _font(px: int, weight: QFont.Weight = QFont.Weight.Medium) -> QFont:
    font = ui_font(px, weight)
    font.setLetterSpacing(QFont.SpacingType.AbsoluteSpacing, -0.015 * px)
    return font


def _draw(painter: QPainter, line: QRectF, text: str) -> float:
    """Draw as much of a text as fits, and return its width."""
    metrics = QFontMetricsF(painter.font())
    text = metrics.elidedText(text, Qt.TextElideMode.ElideRight, line.width())
    painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, text)
    return metrics.horizontalAdvance(text)
