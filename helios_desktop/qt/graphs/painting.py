"""Lines and areas on the time axis that stay sharp on every screen."""

import math
from typing import Final

from PySide6.QtCore import QLineF, QRectF, Qt
from PySide6.QtGui import QColor, QPainter, QPainterStateGuard, QPen

_HATCH_PX: Final = 6


def draw_horizontal_line(painter: QPainter, x: float, y: float, width: float, colour: QColor, px: int = 1) -> None:
    """Draw a line from `x` to `x + width`, `px` thick and centred on `y`, on whole pixels of the screen."""
    ratio = painter.device().devicePixelRatioF()
    thickness = max(1, math.floor(px * ratio)) / ratio
    top = round((y - thickness / 2) * ratio) / ratio
    painter.fillRect(QRectF(x, top, width, thickness), colour)


def draw_dashes(painter: QPainter, x: float, y: float, width: float, colour: QColor, px: int) -> None:
    """Draw a dashed line from `x` to `x + width`, `px` thick and centred on `y`. This changes the painter's pen."""
    pen = QPen(colour, px)
    pen.setDashPattern([3, 3])
    pen.setCapStyle(Qt.PenCapStyle.FlatCap)
    painter.setPen(pen)
    painter.drawLine(QLineF(x, y, x + width, y))


def draw_hatch(painter: QPainter, area: QRectF, colour: QColor) -> None:
    """Fill `area` with diagonal lines, which mark a time without data."""
    with QPainterStateGuard(painter):
        painter.setClipRect(area, Qt.ClipOperation.IntersectClip)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(QPen(colour, 0.7))

        # The lines belong to the screen and not to the area, so that they do not move while it grows.
        first = math.floor(area.left() / _HATCH_PX) * _HATCH_PX
        count = math.ceil((area.width() + area.height()) / _HATCH_PX) + 1
        lefts = [first - area.height() + number * _HATCH_PX for number in range(count + 1)]
        painter.drawLines([QLineF(left, area.bottom(), left + area.height(), area.top()) for left in lefts])
