"""The vertical lines across the graphs: beginnings of incidents, notes, and the numbered steps of one incident."""

from collections.abc import Iterator, Sequence
from typing import Final

from PySide6.QtCore import (
    QPointF,
    QRectF,
    Qt,
)
from PySide6.QtGui import QPainter

from helios_desktop.core.graphs.periods import IncidentMark, Period
from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.qt.graphs.painting import draw_marker, draw_text
from helios_desktop.qt.graphs.placed_graph import (
    GraphStyle,
    Marker,
    spread,
)
from helios_desktop.qt.style.icons import ICON_PX
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.painting import measure_text
from helios_desktop.qt.wording.event_text import incident_symbol, lasting_colour

MARKS_PX: Final = 24
"""The height of the numbers above the lanes."""


def incident_markers(
    periods: Sequence[Period], scale: TimeScale, now_ns: int, theme: Theme
) -> Iterator[tuple[IncidentMark, Marker]]:
    """Yield each incident that begins in the visible range, and its vertical line.

    Args:
        periods: The loaded data.
        scale: The visible time range.
        now_ns: The shown time, in epoch nanoseconds. A line is grey unless its incident is ongoing at this time.
        theme: Supplies the colours.
    """
    for period in periods:
        for mark in period.incidents:
            incident = mark.incident
            if scale.since_ns <= incident.since_ns < scale.until_ns:
                until_ns = period.until_ns if incident.until_ns is None else incident.until_ns
                is_over = incident.since_ns > now_ns or until_ns < now_ns
                colour = lasting_colour(incident_symbol(incident), theme)
                yield mark, Marker(incident.since_ns, theme.mark if is_over else colour)


def paint_numbers(
    painter: QPainter, style: GraphStyle, scale: TimeScale, area: QRectF, times_ns: Sequence[int]
) -> None:
    """Draw the numbered steps of an incident, each with a vertical line. Close numbers are moved apart.

    Args:
        painter: Paints the canvas.
        style: Supplies the colours and the font size.
        scale: The visible time range.
        area: The lanes and plots. The numbers are drawn above this area.
        times_ns: The times of the steps, in epoch nanoseconds, ascending. They are numbered from 1, including the
            steps that are out of view.
    """
    theme, px = style.theme, style.measures.axis
    middle, radius = MARKS_PX / 2 - 2, ICON_PX / 2
    marks = [
        (area.left() + scale.x_of(at_ns), number)
        for number, at_ns in enumerate(times_ns, 1)
        if scale.since_ns <= at_ns <= scale.until_ns
    ]
    places = spread([x for x, _number in marks], ICON_PX + 2, area.left(), area.right())
    room = min(places, default=area.right()) - ICON_PX
    draw_text(painter, 0, middle, style.names.label, theme.text_tertiary, px, max_width=room)
    for (x, number), place in zip(marks, places, strict=True):
        draw_marker(painter, x, area.top(), area.height(), theme.mark)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(theme.mark)
        painter.setBrush(theme.mark)
        painter.drawLine(QPointF(place, middle + radius), QPointF(round(x) + 0.5, area.top()))
        painter.drawEllipse(QPointF(place, middle), radius, radius)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing, False)
        draw_text(painter, place - measure_text(str(number), px) / 2, middle, str(number), theme.text, px)
    painter.setBrush(Qt.BrushStyle.NoBrush)
