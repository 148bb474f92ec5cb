"""Capture the text drawn by custom widgets, with its position in the screenshot."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple

from PySide6.QtCore import QPoint, QPointF, QRect, QRectF, Qt
from PySide6.QtGui import QFont, QFontMetricsF, QPaintDevice, QPainter
from PySide6.QtWidgets import QAbstractScrollArea, QWidget


class Written(NamedTuple):
    """A string drawn by a custom widget.

    Attributes:
        rect: Bounds in screenshot pixels, or None if hidden or not yet known (axes are drawn from a cache).
        room: Available width in screenshot pixels, or None if unlimited.
        lost: Width of the part that lies outside the widget.
    """

    text: str
    font: QFont
    rect: QRectF | None
    room: float | None
    lost: float = 0.0


@contextmanager
def listening(root: QWidget) -> Iterator[list[Written]]:
    """Yield a list that collects the text drawn while taking a screenshot of `root`.

    Text drawn by Qt's built-in widgets is not captured.
    """
    texts: list[Written] = []
    draw = QPainter.drawText
    # A painter returns its device as a widget only if Python already knows the widget.
    viewports = [area.viewport() for area in root.findChildren(QAbstractScrollArea)]

    def recording_draw_text(self: QPainter, *arguments: Any) -> Any:
        text = _written(self, arguments)
        if text is not None:
            rect = _seen(text.rect, self.device(), root)
            texts.append(text._replace(rect=rect, lost=0.0 if rect is None else _lost(rect, self.device(), root)))
        return draw(self, *arguments)

    QPainter.drawText = recording_draw_text
    try:
        yield texts
    finally:
        QPainter.drawText = draw
        viewports.clear()


def _seen(rect: QRectF | None, device: QPaintDevice, root: QWidget) -> QRectF | None:
    if rect is None or not isinstance(device, QWidget):
        return None
    clip = QRectF(device.visibleRegion().boundingRect().translated(device.mapTo(root, QPoint(0, 0))))
    scale = device.devicePixelRatio()
    visible_rect = QRectF(clip.topLeft() * scale, clip.size() * scale)
    if not rect.intersects(visible_rect):
        return None
    # What is cut at the side is a fault, what is scrolled away is not.
    top = max(rect.top(), visible_rect.top())
    bottom = min(rect.bottom(), visible_rect.bottom())
    return QRectF(rect.left(), top, rect.width(), bottom - top)


def _lost(rect: QRectF, device: QPaintDevice, root: QWidget) -> float:
    assert isinstance(device, QWidget)
    scale = device.devicePixelRatio()
    left = device.mapTo(root, QPoint(0, 0)).x()
    return max(0.0, left * scale - rect.left(), rect.right() - (left + device.width()) * scale)


def _written(painter: QPainter, arguments: tuple[Any, ...]) -> Written | None:
    text = next(argument for argument in arguments if isinstance(argument, str))
    if not text.strip():
        return None
    font = painter.font()
    metrics = QFontMetricsF(font)
    to_picture = painter.deviceTransform()
    match arguments:
        case (QPointF() | QPoint() as at, str()):
            return Written(text, font, to_picture.mapRect(_from_baseline(metrics, QPointF(at), text)), None)
        case (int() | float() as x, int() | float() as y, str()):
            return Written(text, font, to_picture.mapRect(_from_baseline(metrics, QPointF(x, y), text)), None)
        case (QRectF() | QRect() as room, flags, *_rest) if not isinstance(flags, str):
            box = QRectF(room)
        case (QRectF() | QRect() as room, *_rest):
            box = QRectF(room)
            flags = 0
        case (x, y, width, height, flags, *_rest):
            box = QRectF(x, y, width, height)
        case _:
            raise AssertionError(f"an unknown way to write: {arguments}")
    number = flags if isinstance(flags, int) else flags.value
    rect = metrics.boundingRect(box, number, text)
    is_free = bool(number & Qt.TextFlag.TextDontClip.value)
    return Written(text, font, to_picture.mapRect(rect), None if is_free else to_picture.mapRect(box).width())


def _from_baseline(metrics: QFontMetricsF, at: QPointF, text: str) -> QRectF:
    return QRectF(at.x(), at.y() - metrics.ascent(), metrics.horizontalAdvance(text), metrics.height())
