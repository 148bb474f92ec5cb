"""Helpers for inspecting painted output: text positions and runs of coloured pixels."""

from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from PySide6.QtGui import QColor, QFontMetricsF, QImage, QPainter

from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.text.formatting import TimeStyle
from helios_desktop.core.text.short_names import short_names
from helios_desktop.qt.graphs.graph_layout import GraphStyle
from helios_desktop.qt.style.dimensions import Dimensions
from helios_desktop.qt.style.theme import DARK
from helios_protocol.timestamps import NS

NAMES = ("a.example.org", "b.example.org")
WIDTH = 1_000
SCALE = TimeScale(0, WIDTH * NS, WIDTH)
"""Time scale of one second per pixel."""
STYLE = GraphStyle(DARK, Dimensions(), TimeStyle.UTC, short_names(NAMES), {}, (), ())


class Text(NamedTuple):
    """A painted string, with the x coordinates of its edges and the y coordinate of its centre."""

    left: float
    right: float
    middle: float
    content: str


class _Painter(QPainter):
    texts: list[Text]

    def drawText(self, *arguments: Any, **_options: Any) -> Any:
        area, _alignment, content = arguments
        area = self.transform().mapRect(area)
        right = area.left() + QFontMetricsF(self.font()).horizontalAdvance(content)
        self.texts.append(Text(area.left(), right, area.center().y(), content))


def painted(paint: Callable[[QPainter], None]) -> tuple[QImage, list[Text]]:
    """Call `paint` and return the image and its strings, ordered from left to right.

    Strings are captured instead of drawn. The test fails if they overlap or are clipped.
    """
    image = QImage(WIDTH, 60, QImage.Format.Format_RGB32)
    image.fill(DARK.background)
    painter = _Painter(image)
    painter.texts = []
    with painter:
        paint(painter)
    texts = sorted(painter.texts)
    assert all(0 <= text.left <= text.right <= WIDTH for text in texts)
    assert all(first.right + 4 < second.left for first, second in pairwise(texts))
    return image, texts


def row(image: QImage, y: int) -> list[QColor]:
    return [image.pixelColor(x, y) for x in range(image.width())]


def column(image: QImage, x: int) -> list[QColor]:
    return [image.pixelColor(x, y) for y in range(image.height())]


def filled(pixels: Sequence[QColor], colour: QColor, gap: int = 0) -> list[int]:
    """Return the start and end of each run of `colour`, ignoring gaps of up to `gap` pixels."""
    return _edges((position for position, pixel in enumerate(pixels) if pixel == colour), gap)


def marked(pixels: Sequence[QColor], gap: int = 0) -> list[int]:
    """Return the start and end of each run of non-background pixels, ignoring gaps of up to `gap` pixels."""
    return _edges((position for position, pixel in enumerate(pixels) if pixel != DARK.background), gap)


def _edges(positions: Iterable[int], gap: int) -> list[int]:
    edges: list[int] = []
    for position in positions:
        if edges and position - edges[-1] <= gap:
            edges[-1] = position + 1
        else:
            edges += [position, position + 1]
    return edges
