"""Paints a line of the timeline: time, symbol, sentence and duration."""

from functools import cache
from math import ceil
from typing import Final

from PySide6.QtCore import QPointF, QRectF, QSize, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QPainter, QPainterStateGuard, QPen
from PySide6.QtWidgets import QStyle, QStyledItemDelegate, QStyleOptionViewItem

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import TimeStyle, age_text, time_text
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.qt.style.icons import ICON_PX, draw_symbol
from helios_desktop.qt.style.measures import OUTDENT, measures_for, scaled
from helios_desktop.qt.style.style_sheet import RADIUS
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.timeline.model import Line, TimelineModel
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import Index
from helios_desktop.qt.wording.event_text import lasting_colour

_LOUD_KINDS: Final = frozenset({RowKind.OUTAGES, RowKind.FAULTS, RowKind.ERRORS})
_ROUTINE_KINDS: Final = frozenset({RowKind.PERIODIC, RowKind.STEPS, RowKind.ERRORS, RowKind.SNAPSHOTS})
_SYMBOLS: Final = {
    "snapshot": "database",
    "outage": "cross",
    "latency_rise": "warning",
    "no_data": "question",
    "subscription": "switch",
    "start": "play",
    "note": "bookmark",
}


class RowDelegate(QStyledItemDelegate):
    """Paints the lines of a `TimelineModel`.

    Attributes:
        pointed: The key of the line whose time is under the pointer on a graph, or None.
    """

    def __init__(self, view: ViewContext, model: TimelineModel) -> None:
        super().__init__()
        self._view = view
        self._model = model
        self.pointed: str | None = None

    def sizeHint(self, option: QStyleOptionViewItem, _index: Index) -> QSize:
        """Return the height of a line."""
        return QSize(0, measures_for(option.widget.window().width()).row)

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw one line."""
        line = self._model.lines[index.row()]
        theme = self._view.theme
        window = option.widget.window()
        px = measures_for(window.width()).body
        area = QRectF(0, option.rect.y(), option.widget.width() - OUTDENT // 2, option.rect.height())

        with QPainterStateGuard(painter):
            painter.setRenderHint(QPainter.RenderHint.Antialiasing)
            if line.heading:
                _write(painter, OUTDENT, area, line.heading, ui_font(px, QFont.Weight.DemiBold), theme.text)
                return

            has_focus = option.state & QStyle.StateFlag.State_HasFocus
            has_ring = has_focus and window.testAttribute(Qt.WidgetAttribute.WA_KeyboardFocusChange)
            is_selected = option.state & QStyle.StateFlag.State_Selected
            is_pointed = line.key == self.pointed or option.state & QStyle.StateFlag.State_MouseOver
            if has_ring or is_selected or is_pointed:
                painter.setPen(QPen(theme.accent, 2) if has_ring else QPen(Qt.PenStyle.NoPen))
                painter.setBrush(theme.dialog_button if is_selected else theme.surface)
                painter.drawRoundedRect(area.adjusted(1, 1, -1, -1), RADIUS, RADIUS)
            self._draw(painter, line, area, px)

    def _draw(self, painter: QPainter, line: Line, area: QRectF, px: int) -> None:
        view = self._view
        theme = view.theme
        row = line.row
        plain, bold = _fonts(px)
        metrics = QFontMetricsF(plain)
        muted = theme.text_secondary

        time = self._time(row)
        _write(painter, OUTDENT, area, time, plain, muted)
        # In the repeated hour of autumn, a time has its UTC offset.
        widest_time = "by 00:00:00+00:00" if time.count(":") > 2 else "by 00:00:00"
        left = OUTDENT + metrics.horizontalAdvance(widest_time) + scaled(ICON_PX + 12)

        centre = QPointF(left - scaled(ICON_PX), area.center().y())
        if line.is_inside:
            painter.fillRect(QRectF(centre.x(), area.top(), 1, area.height()), theme.mark)
        else:
            symbol = _symbol(row)
            if row.is_election:
                colour = theme.accent
            elif row.is_lasting or row.kind in _LOUD_KINDS or row.type == "latency_rise":
                colour = lasting_colour(symbol, theme)
            else:
                colour = theme.text_tertiary
            draw_symbol(painter, symbol, centre, colour, scaled(px + 1))

        right = area.right() - OUTDENT
        if line.grouped:
            arrow = "chevron_down" if line.is_open else "chevron_right"
            draw_symbol(painter, arrow, QPointF(right - ICON_PX / 2, centre.y()), muted)
            right -= 2 * ICON_PX
        elif row.duration:
            right -= metrics.horizontalAdvance(row.duration)
            _write(painter, right, area, row.duration, plain, muted)
            right -= ICON_PX

        is_routine = line.is_inside or row.kind in _ROUTINE_KINDS
        font = plain if is_routine else bold
        subject, rest = fitted(
            subject=view.names.shorten(row.subject),
            rest=view.names.shorten(row.rest),
            subject_font=font,
            rest_font=plain,
            room_px=right - left,
        )
        _write(painter, left, area, subject, font, muted if is_routine else theme.text)
        left += QFontMetricsF(font).horizontalAdvance(f"{subject} ")
        _write(painter, left, area, rest, plain, muted)

    def _time(self, row: Row) -> str:
        view = self._view
        if view.times is TimeStyle.RELATIVE:
            return age_text(view.end_ns - row.at_ns)
        return time_text(row.at_ns, view.times)


def fitted(subject: str, rest: str, subject_font: QFont, rest_font: QFont, room_px: float) -> tuple[str, str]:
    """Return `subject` and `rest`, cut with an ellipsis so that they fit into one line.

    Args:
        subject: The beginning of the sentence.
        rest: The remainder, which follows after a space and is cut first.
        subject_font: The font of `subject`.
        rest_font: The font of `rest`.
        room_px: The width for both parts.
    """
    metrics = QFontMetricsF(subject_font)
    rest_px = room_px - metrics.horizontalAdvance(f"{subject} ")
    rest = QFontMetricsF(rest_font).elidedText(rest, Qt.TextElideMode.ElideRight, rest_px) if rest_px > 0 else ""
    return metrics.elidedText(subject, Qt.TextElideMode.ElideRight, room_px), rest


def _symbol(row: Row) -> str:
    if row.fault is not None and (row.severity is Severity.CRITICAL or row.is_loss):
        return "cross"
    if row.is_election:
        return "star"
    return _SYMBOLS.get(row.type, "dot" if row.severity < Severity.WARNING else "warning")


@cache
def _fonts(px: int) -> tuple[QFont, QFont]:
    return ui_font(px), ui_font(px, QFont.Weight.Medium)


def _write(painter: QPainter, left: float, area: QRectF, text: str, font: QFont, colour: QColor) -> None:
    painter.setFont(font)
    painter.setPen(colour)
    line = QRectF(ceil(left), area.top(), area.width(), area.height())
    painter.drawText(line, Qt.AlignmentFlag.AlignVCenter | Qt.TextFlag.TextSingleLine, text)
