"""Helpers for measuring and drawing text, sparklines and environment labels in custom-painted widgets."""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QPainter, QPainterStateGuard, QPen, QPolygonF

from helios_desktop.core.model.times import RangeS
from helios_desktop.core.text.short_names import ShortNames
from helios_desktop.qt.style.style_sheet import BODY, RADIUS, SMALL
from helios_desktop.qt.style.theme import Theme, text_colour_on, ui_font

SEMIBOLD: Final = QFont.Weight.DemiBold
MEDIUM: Final = QFont.Weight.Medium
_LABEL_PX: Final = 18
_LABEL_RADIUS: Final = 3
_PRODUCTION: Final = ("PROD", "PRD", "LIVE")


def draw_text(
    painter: QPainter,
    x: float,
    middle: float,
    text: str,
    colour: QColor,
    px: int = BODY,
    weight: QFont.Weight = QFont.Weight.Normal,
    width: float | None = None,
) -> float:
    """Draw one line of text.

    Args:
        painter: The painter. Its font and pen are modified.
        x: The left end of the line.
        middle: The y coordinate of the line's centre.
        text: Plain text.
        colour: The colour of the text.
        px: The font size in pixels, before system font scaling.
        weight: The font weight.
        width: The maximum width in pixels. Longer text is elided.

    Returns:
        The x coordinate of the text's right edge.
    """
    font = ui_font(px, weight)
    metrics = QFontMetricsF(font)
    shown = text if width is None else metrics.elidedText(text, Qt.TextElideMode.ElideRight, width)
    shown_px = metrics.horizontalAdvance(shown)
    painter.setFont(font)
    painter.setPen(colour)
    painter.drawText(QRectF(x, middle - 2 * px, shown_px + 2, 4 * px), Qt.AlignmentFlag.AlignVCenter, shown)
    return x + shown_px


@lru_cache(maxsize=1_024)
def measure_text(text: str, px: int = BODY, weight: QFont.Weight = QFont.Weight.Normal) -> float:
    """Return the pixel width of `text` in the UI font with the given size and weight."""
    return QFontMetricsF(ui_font(px, weight)).horizontalAdvance(text)


def fitting_size(text: str, width: float, *sizes_px: int, weight: QFont.Weight = QFont.Weight.Normal) -> int:
    """Return the largest of `sizes_px` at which `text` fits, or the smallest if it never fits.

    Args:
        text: One line of plain text.
        width: The available width in pixels.
        *sizes_px: At least one font size, the largest first.
        weight: The font weight.
    """
    return next((px for px in sizes_px if measure_text(text, px, weight) <= width), sizes_px[-1])


def fit_name(names: ShortNames, name: str, px: int, width: float, weight: QFont.Weight = SEMIBOLD) -> str:
    """Return a member's short name, truncated to fit `width`.

    Args:
        names: The short names of the cluster's members.
        name: The full name of the member.
        px: The font size.
        width: The available width in pixels.
        weight: The font weight.
    """
    return names.fit(name, lambda text: measure_text(text, px, weight) <= width)


def draw_background(painter: QPainter, area: QRectF, colour: QColor, radius: float = RADIUS) -> None:
    """Fill `area` with `colour`, with the corners rounded by `radius` pixels."""
    with QPainterStateGuard(painter):
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(colour)
        painter.drawRoundedRect(area, radius, radius)


def draw_graph(
    painter: QPainter,
    area: QRectF,
    samples: Iterable[tuple[float, float]],
    breaks: Sequence[float],
    span: RangeS,
    top: float,
    pen: QPen,
) -> None:
    """Draw a line graph without axes.

    Args:
        painter: The painter. Its state is preserved.
        area: The rectangle to draw in.
        samples: Pairs of time and value, oldest first. Samples outside `span` are skipped.
        breaks: The sample times at which the line restarts after a gap.
        span: The times at the left and the right edge, which must differ. Any unit will do, if all times share it.
        top: The value at the upper edge. The lower edge is 0.
        pen: The pen of the line.
    """
    since, until = span
    wide = area.width() / (until - since)
    high = area.height() / (top or 1)
    lines = [QPolygonF()]
    gaps = set(breaks)
    for time, value in samples:
        if time in gaps:
            lines.append(QPolygonF())
        if since <= time <= until:
            lines[-1].append(QPointF(area.left() + (time - since) * wide, area.bottom() - value * high))
    with QPainterStateGuard(painter):
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(pen)
        for line in lines:
            painter.drawPolyline(line)


def round_axis_top(value: float) -> float:
    """Round `value` up to 1, 2, 4 or 5 times a power of ten, for the top of an axis. Return 1 for 0 or less."""
    power = 1.0
    while power * 10 < value:
        power *= 10
    while power > value > 0:
        power /= 10
    return next((step * power for step in (1, 2, 4, 5, 10) if step * power >= value), 10 * power)


def environment_colours(colour: str) -> tuple[QColor, QColor]:
    """Return an environment label's `(background, text)` colours.

    `colour` is the background, as `#rrggbb`. The text is black or white, whichever contrasts more.
    """
    return QColor(colour), text_colour_on(QColor(colour))


def is_production(environment: str) -> bool:
    """Return whether an environment label denotes production."""
    return environment.strip().upper().startswith(_PRODUCTION)


def draw_environment(painter: QPainter, at: QPointF, word: str, theme: Theme) -> float:
    """Draw the environment label of a cluster: filled for production, otherwise outlined.

    Args:
        painter: The painter. Its state is preserved.
        at: The left end of the label, at its vertical centre.
        word: The environment, such as PROD; "" draws nothing.
        theme: Supplies the colours.

    Returns:
        The x coordinate of the label's right edge.
    """
    if not word:
        return at.x()
    area = QRectF(at.x(), at.y() - _LABEL_PX / 2, measure_text(word, SMALL, SEMIBOLD) + SMALL, _LABEL_PX)
    with QPainterStateGuard(painter):
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        if is_production(word):
            painter.setPen(theme.text)
            draw_background(painter, area.adjusted(0, 1, 0, -1), theme.mark, _LABEL_RADIUS)
        else:
            painter.setPen(theme.text_secondary)
            painter.setBrush(Qt.BrushStyle.NoBrush)
            painter.drawRoundedRect(area.adjusted(0.5, 1.5, -0.5, -1.5), _LABEL_RADIUS, _LABEL_RADIUS)
        painter.setFont(ui_font(SMALL, SEMIBOLD))
        painter.drawText(area, Qt.AlignmentFlag.AlignCenter, word)
    return area.right()
