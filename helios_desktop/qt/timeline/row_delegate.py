"""Paints a row of the timeline: time in the gutter, symbol, sentence, duration and number of events."""

from collections.abc import Callable
from math import ceil
from typing import Final, NamedTuple

from PySide6.QtCore import QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QPainter, QPen
from PySide6.QtWidgets import QAbstractItemView, QStyle, QStyledItemDelegate, QStyleOptionViewItem, QTreeView, QWidget

from helios_desktop.qt.style.icons import ICON_PX, draw_symbol
from helios_desktop.qt.style.measures import OUTDENT, Measures, measures_for
from helios_desktop.qt.style.style_sheet import RADIUS
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index

COUNT_PX: Final = 110
"""Room for the number of events, from the right margin on."""
_SYMBOL_PX: Final = 14
_CHEVRON_PX: Final = 18
_TWO_LINES_BELOW_PX: Final = 760
"""In a narrower list, an incident has two lines."""
_TWO_LINES_PX: Final = 58


class PaintedRow(NamedTuple):
    """What a row shows. `strong` comes first in the sentence; if it `is_bold`, it is cut before `quiet` is.

    symbol:    "" for none; a line from the symbol above if the row `is_inside` an incident
    events:    what is below it, beside an arrow; "" for nothing
    is_faint:  it is later than the time that a replay shows; the last row before that `is_present`
    is_pointed: the pointer is at its time on a graph
    """

    time: str
    symbol: str
    colour: QColor
    strong: str
    quiet: str = ""
    duration: str = ""
    events: str = ""
    is_bold: bool = True
    is_inside: bool = False
    is_faint: bool = False
    is_present: bool = False
    is_pointed: bool = False


class RowDelegate(QStyledItemDelegate):
    """Paints what `content` returns for an index, in the colours and measures of the window."""

    def __init__(
        self,
        view: ViewContext,
        content: Callable[[Index], PaintedRow | None],
        is_incident: Callable[[Index], object] = lambda _index: False,
    ) -> None:
        super().__init__()
        self._is_incident = is_incident
        self._view = view
        self._content = content
        self._fonts: dict[int, tuple[QFont, QFont, QFontMetricsF, QFontMetricsF]] = {}

    def sizeHint(self, option: QStyleOptionViewItem, index: Index) -> QSize:
        """Return the height of a row."""
        is_tall = has_two_lines(option.widget) and self._is_incident(index)
        return QSize(0, _TWO_LINES_PX if is_tall else measures_for(option.widget.window().width()).row)

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw one row."""
        row = self._content(index)
        if row is None:
            return
        view, state, rect = option.widget, option.state, option.rect
        theme, measures = self._view.theme, measures_for(view.window().width())
        painter.save()
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        area = QRectF(0, rect.y(), view.width() - OUTDENT // 2, rect.height())
        if row.is_pointed or state & (QStyle.StateFlag.State_Selected | QStyle.StateFlag.State_MouseOver):
            painter.setPen(Qt.PenStyle.NoPen)
            painter.setBrush(theme.surface)
            painter.drawRoundedRect(area, RADIUS, RADIUS)
        has_ring = view.hasFocus() and view.window().testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange)
        if has_ring and isinstance(view, QAbstractItemView) and index == view.currentIndex():
            painter.setPen(QPen(theme.accent, 2))
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(area.adjusted(1, 1, -1, -1), RADIUS, RADIUS)
        if row.events:
            arrow = "chevron_down" if state & QStyle.StateFlag.State_Open else "chevron_right"
            centre = QPointF(area.right() - OUTDENT - ICON_PX / 2, area.bottom() - min(measures.row, area.height()) / 2)
            draw_symbol(painter, arrow, centre - QPointF(0, 4 * (rect.height() == _TWO_LINES_PX)), theme.text_secondary)
        if rect.height() == _TWO_LINES_PX:
            line = QRectF(area.x(), area.y() + 6, area.width(), (area.height() - 12) / 2)
            below = PaintedRow("", "", row.colour, "", row.quiet, events=row.events)
            above = row._replace(quiet="", events="")
            self._draw(painter, above, line, measures, duration_px=0)
            self._draw(painter, below, line.translated(0, line.height()), measures, duration_px=0)
        else:
            self._draw(painter, row, area, measures, duration_px=0 if has_two_lines(view) else COUNT_PX)
        painter.restore()

    def _draw(self, painter: QPainter, row: PaintedRow, area: QRectF, measures: Measures, *, duration_px: int) -> None:
        theme = self._view.theme
        plain, bold, plain_metrics, bold_metrics = self._fonts_for(measures.body)
        if not row.is_bold:
            bold, bold_metrics = plain, plain_metrics
        quiet = theme.text_tertiary if row.is_faint or row.is_inside else theme.text_secondary
        middle, right = area.center().y(), area.right() - OUTDENT
        left = float(OUTDENT + measures.gutter)
        painter.setFont(plain)
        painter.setPen(quiet)
        _draw_text(painter, OUTDENT, area, row.time)
        centre = QPointF(left - ICON_PX, middle)
        if row.is_inside:
            painter.fillRect(QRectF(centre.x(), area.top(), 1, area.height()), theme.mark)
        elif row.symbol:
            draw_symbol(painter, row.symbol, centre, quiet if row.is_faint else row.colour, _SYMBOL_PX)
        end = right
        if row.events:
            painter.setPen(theme.text_tertiary)
            _draw_text(painter, right - _CHEVRON_PX - plain_metrics.horizontalAdvance(row.events), area, row.events)
            end = right - _CHEVRON_PX - plain_metrics.horizontalAdvance(f" {row.events}")
        if row.duration:
            painter.setPen(quiet)
            width = plain_metrics.horizontalAdvance(row.duration)
            _draw_text(painter, right - duration_px - width, area, row.duration)
            end = right - duration_px - width - ICON_PX
        # The impact on writes matters more than the end of an incident's title.
        kept = plain_metrics.horizontalAdvance(f"  {row.quiet}") if row.is_bold and row.quiet else 0
        room = max(end - left - kept, (end - left) / 4)
        strong = bold_metrics.elidedText(row.strong, Qt.TextElideMode.ElideRight, room)
        if strong:
            painter.setFont(bold)
            painter.setPen(theme.text_tertiary if row.is_faint else theme.text)
            _draw_text(painter, left, area, strong)
            left += bold_metrics.horizontalAdvance(strong) + plain_metrics.horizontalAdvance(" ")
        painter.setFont(plain)
        painter.setPen(theme.text_tertiary if row.is_faint else theme.text_secondary)
        if end - left > ICON_PX:
            _draw_text(
                painter, left, area, plain_metrics.elidedText(row.quiet, Qt.TextElideMode.ElideRight, end - left)
            )
        if row.is_present:
            painter.fillRect(QRectF(OUTDENT, area.bottom() - 1, right - OUTDENT, 1), theme.accent)

    def _fonts_for(self, px: int) -> tuple[QFont, QFont, QFontMetricsF, QFontMetricsF]:
        if px not in self._fonts:
            plain, bold = ui_font(px), ui_font(px, QFont.Weight.Medium)
            self._fonts[px] = plain, bold, QFontMetricsF(plain), QFontMetricsF(bold)
        return self._fonts[px]


def has_two_lines(view: QWidget) -> bool:
    """Return whether incidents have two lines in a list of this width."""
    return isinstance(view, QTreeView) and view.width() < _TWO_LINES_BELOW_PX


def _draw_text(painter: QPainter, left: float, area: QRectF, text: str) -> None:
    line = QRectF(ceil(left), area.top(), area.width(), area.height())
    painter.drawText(line, Qt.AlignmentFlag.AlignVCenter | Qt.TextFlag.TextSingleLine, text)
