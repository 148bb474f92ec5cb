"""Reads what was painted: where the texts are, and which pixels have a colour."""

from collections.abc import Callable, Iterable, Sequence
from itertools import pairwise
from typing import Any, NamedTuple

from PySide6.QtGui import QColor, QFontMetricsF, QImage, QPainter

from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.short_names import short_names
from helios_desktop.qt.graphs.graph_layout import GraphStyle
from helios_desktop.qt.style.dimensions import Dimensions
from helios_desktop.qt.style.theme import DARK
from helios_protocol.timestamps import NS

NAMES = ("a.example.org", "b.example.org")
WIDTH = 1_000
SCALE = TimeScale(0, WIDTH * NS, WIDTH)
"""One pixel is one second."""
STYLE = GraphStyle(DARK, Dimensions(), TimeStyle.UTC, short_names(NAMES), {}, (), ())


class Text(NamedTuple):
    """A painted text, with the x of its ends and the y of its centre."""

    left: float
    right: float
    middle: float
    words: str


class _Painter(QPainter):
    texts: list[Text]

    def drawText(self, *arguments: Any, **_options: Any) -> Any:
        area, _alignment, words = arguments
        area = self.transform().mapRect(area)
        right = area.left() + QFontMetricsF(self.font()).horizontalAdvance(words)
        self.texts.append(Text(area.left(), right, area.center().y(), words))


def painted(paint: Callable[[QPainter], None]) -> tuple[QImage, list[Text]]:
    """Return a picture without its texts, and these from left to right. Fail if they overlap or are cut off."""
    picture = QImage(WIDTH, 60, QImage.Format.Format_RGB32)
    picture.fill(DARK.background)
    painter = _Painter(picture)
    painter.texts = []
    with painter:
        paint(painter)
    texts = sorted(painter.texts)
    assert all(0 <= text.left <= text.right <= WIDTH for text in texts)
    assert all(first.right + 4 < second.left for first, second in pairwise(texts))
    return picture, texts


def row(picture: QImage, y: int) -> list[QColor]:
    return [picture.pixelColor(x, y) for x in range(picture.width())]


def column(picture: QImage, x: int) -> list[QColor]:
    return [picture.pixelColor(x, y) for y in range(picture.height())]


def filled(pixels: Sequence[QColor], colour: QColor, gap: int = 0) -> list[int]:
    """Return start and end of each stretch in a colour, which can have gaps up to this width."""
    return _edges((at for at, pixel in enumerate(pixels) if pixel == colour), gap)


def marked(pixels: Sequence[QColor], gap: int = 0) -> list[int]:
    """Return start and end of each stretch in any colour except that of the background."""
    return _edges((at for at, pixel in enumerate(pixels) if pixel != DARK.background), gap)


def _edges(places: Iterable[int], gap: int) -> list[int]:
    edges: list[int] = []
    for at in places:
        if edges and at - edges[-1] <= gap:
            edges[-1] = at + 1
        else:
            edges += [at, at + 1]
    return edges
