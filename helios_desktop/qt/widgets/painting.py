"""What painted widgets share: lines of text, labels, focus rings, simple graphs, and the environment of a cluster."""

from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QPainter, QPen, QPolygonF

from helios_desktop.core.model.short_names import ShortNames
from helios_desktop.qt.style.style_sheet import BODY, RADIUS, SMALL
from helios_desktop.qt.style.theme import BADGES, Theme, text_colour_on, ui_font

SEMIBOLD: Final = QFont.Weight.DemiBold
MEDIUM: Final = QFont.Weight.Medium
_ANY_WIDTH: Final = 100_000.0
_LABEL_PX: Final = 18
_LABEL_RADIUS: Final = 3
_PRODUCTION: Final = ("PROD", "PRD", "LIVE")
_ENVIRONMENT_COLOURS: Final = (
    (("PREPROD", "PRE-PROD", "STAG", "UAT"), "violet"),
    (_PRODUCTION, "crimson"),
    (("DEV", "TEST", "LOCAL"), "teal"),
    (("DEMO",), "grey"),
)
"""Prefixes of environment names, and their default colour."""


def draw_text(
    painter: QPainter | None,
    at: QPointF,
    text: str,
    colour: QColor,
    px: int = BODY,
    weight: QFont.Weight = QFont.Weight.Normal,
    width: float = _ANY_WIDTH,
) -> float:
    """Draw one line of text.

    Args:
        painter: None to measure only. Its font and pen are changed.
        at: The left end of the line, at its vertical centre.
        text: Plain text.
        colour: The colour of the text.
        px: The font size, as for `ui_font`.
        weight: The font weight.
        width: The maximum width in pixels. A longer text ends with an ellipsis.

    Returns:
        The x of the right end of the text.
    """
    font = ui_font(px, weight)
    metrics = QFontMetricsF(font)
    shown = text if width >= _ANY_WIDTH else metrics.elidedText(text, Qt.TextElideMode.ElideRight, width)
    if painter is not None:
        painter.setFont(font)
        painter.setPen(colour)
        painter.drawText(QRectF(at.x(), at.y() - px, _ANY_WIDTH, 2 * px), Qt.AlignmentFlag.AlignVCenter, shown)
    return at.x() + metrics.horizontalAdvance(shown)


@lru_cache(maxsize=1_024)
def measure_text(text: str, px: int = BODY, weight: QFont.Weight = QFont.Weight.Normal) -> float:
    """Return the width of `text` in the font `ui_font(px, weight)`, in pixels."""
    return draw_text(None, QPointF(), text, QColor(), px, weight)


def fitting_size(text: str, width: float, *sizes_px: int, weight: QFont.Weight = QFont.Weight.Normal) -> int:
    """Return the first font size in which a text fits; the last size if it fits in none.

    Args:
        text: One line of plain text.
        width: The available width in pixels.
        *sizes_px: At least one font size, the largest first.
        weight: The font weight.
    """
    return next((px for px in sizes_px if measure_text(text, px, weight) <= width), sizes_px[-1])


def fit_name(names: ShortNames, name: str, px: int, width: float, weight: QFont.Weight = SEMIBOLD) -> str:
    """Return the short name of a member, cut so that it fits into `width`.

    Args:
        names: The short names of the cluster's members.
        name: The full name of the member.
        px: The font size.
        width: The available width in pixels.
        weight: The font weight.
    """
    return names.fit(name, lambda text: measure_text(text, px, weight) <= width)


def draw_text_before(painter: QPainter, at: QPointF, text: str, colour: QColor, px: int = BODY) -> float:
    """Draw one right-aligned line of text, and return the x of its left end.

    Args:
        painter: Its font and pen are changed.
        at: The right end of the line, at its vertical centre.
        text: Plain text.
        colour: The colour of the text.
        px: The font size.
    """
    width = draw_text(None, QPointF(), text, colour, px)
    draw_text(painter, QPointF(at.x() - width, at.y()), text, colour, px)
    return at.x() - width


def _draw_label(painter: QPainter, at: QPointF, text: str, colour: QColor, fill: QColor | None = None) -> float:
    """Write a word like PROD on `fill`, or with a line around it. Return where it ends."""
    if not text:
        return at.x()
    font = ui_font(SMALL, SEMIBOLD)
    area = QRectF(at.x(), at.y() - _LABEL_PX / 2, QFontMetricsF(font).horizontalAdvance(text) + SMALL, _LABEL_PX)
    painter.save()
    painter.setRenderHint(QPainter.RenderHint.Antialiasing)
    if fill is None:
        painter.setPen(QPen(colour, 1))
        painter.setBrush(Qt.BrushStyle.NoBrush)
        painter.drawRoundedRect(area.adjusted(0.5, 1.5, -0.5, -1.5), _LABEL_RADIUS, _LABEL_RADIUS)
    else:
        painter.setPen(Qt.PenStyle.NoPen)
        painter.setBrush(fill)
        painter.drawRoundedRect(area.adjusted(0, 1, 0, -1), _LABEL_RADIUS, _LABEL_RADIUS)
    painter.setFont(font)
    painter.setPen(colour)
    painter.drawText(area, Qt.AlignmentFlag.AlignCenter, text)
    painter.restore()
    return area.right()


def draw_background(painter: QPainter, area: QRectF, colour: QColor, radius: float = RADIUS) -> None:
    """Fill `area` with `colour`, with the corners rounded by `radius` pixels."""
    painter.save()
    painter.setRenderHint(QPainter.RenderHint.Antialiasing)
    painter.setPen(Qt.PenStyle.NoPen)
    painter.setBrush(colour)
    painter.drawRoundedRect(area, radius, radius)
    painter.restore()


def draw_graph(
    painter: QPainter,
    area: QRectF,
    samples: Iterable[tuple[float, float]],
    breaks: Sequence[float],
    span: tuple[float, float],
    top: float,
    pen: QPen,
) -> None:
    """Draw a line graph without axes.

    Args:
        painter: Its state is preserved.
        area: The place of the graph.
        samples: Pairs of time and value, oldest first. Samples outside `span` are skipped.
        breaks: The times of the samples that are not connected to the previous sample.
        span: The times at the left and the right edge, which must differ. Any unit will do, if all times share it.
        top: The value at the upper edge. The lower edge is 0.
        pen: The pen of the line.
    """
    since, until = span
    wide, high = area.width() / (until - since), area.height() / (top or 1)
    lines, gaps = [QPolygonF()], set(breaks)
    for time, value in samples:
        if time in gaps:
            lines.append(QPolygonF())
        if since <= time <= until:
            lines[-1].append(QPointF(area.left() + (time - since) * wide, area.bottom() - value * high))
    painter.save()
    painter.setRenderHint(QPainter.RenderHint.Antialiasing)
    painter.setPen(pen)
    for line in lines:
        painter.drawPolyline(line)
    painter.restore()


def round_axis_top(value: float) -> float:
    """Round `value` up to 1, 2, 4 or 5 times a power of ten, for the top of an axis. Return 1 for 0 or less."""
    power = 1.0
    while power * 10 < value:
        power *= 10
    while power > value > 0:
        power /= 10
    return next((step * power for step in (1, 2, 4, 5, 10) if step * power >= value), 10 * power)


def environment_colours(theme: Theme, word: str, colour: str = "") -> tuple[QColor, QColor]:
    """Return the background of an environment label, and a text colour with enough contrast.

    Args:
        theme: Selects the light or the dark variant of a default colour.
        word: The environment, such as PROD. Its prefix selects the default colour.
        colour: The user's background colour as `#rrggbb`; "" for the default.
    """
    background = QColor(colour or _default_colour(theme, word))
    return background, text_colour_on(background)


def _default_colour(theme: Theme, word: str) -> str:
    """Return the colour of an environment for which the user chose none."""
    folded = word.strip().upper()
    for prefixes, name in _ENVIRONMENT_COLOURS:
        if folded.startswith(prefixes):
            light, dark = BADGES[name]
            return light if theme.name == "light" else dark
    return theme.hairline.name()


def is_production(environment: str) -> bool:
    """Return whether an environment label means production, which is drawn filled."""
    return environment.strip().upper().startswith(_PRODUCTION)


def draw_environment(painter: QPainter, at: QPointF, word: str, theme: Theme) -> float:
    """Draw the environment label of a cluster: filled for production, otherwise outlined.

    Args:
        painter: Its state is preserved.
        at: The left end of the label, at its vertical centre.
        word: The environment, such as PROD; "" draws nothing.
        theme: Supplies the colours.

    Returns:
        The x of the right end of the label.
    """
    if is_production(word):
        return _draw_label(painter, at, word, theme.text, theme.mark)
    return _draw_label(painter, at, word, theme.text_secondary)
