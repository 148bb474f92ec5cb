"""Check the contrast of each text against the pixels in the screenshot."""

from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np
import numpy.typing as npt
from PySide6.QtCore import QPointF, QRectF, QSizeF
from PySide6.QtGui import QFontMetrics, QImage
from PySide6.QtWidgets import QLabel, QWidget

from helios_desktop.qt.widgets.labels import ElidedLabel
from tests.tools.gallery.painted import Written
from tests.tools.gallery.structure import shown_in, text_of

LEAST: Final = 4.5
"""Minimum contrast ratio for text of any size (WCAG 2.2, 1.4.3)."""
MARKS: Final = 3.0
"""Minimum contrast ratio for status symbols (WCAG 2.2, 1.4.11)."""
_ROUNDING: Final = 0.1
_FRAME_PX: Final = 4
"""Inset that excludes a control's border from its text area."""

Pixels = npt.NDArray[np.uint8]


def luminance(colours: npt.NDArray[np.float64]) -> npt.NDArray[np.float64]:
    """Return the relative luminance (WCAG 2.2) of each RGB row, with channels from 0 to 1."""
    linear = np.where(colours <= 0.04045, colours / 12.92, ((colours + 0.055) / 1.055) ** 2.4)
    light: npt.NDArray[np.float64] = linear @ np.array([0.2126, 0.7152, 0.0722])
    return light


def faint(picture: QImage, root: QWidget, written: Sequence[Written]) -> list[str]:
    """Return an error for each text with a contrast ratio below 4.5:1. At 100 % scale, thin strokes are too faint."""
    pixels = _pixels(picture)
    scale = picture.devicePixelRatio()
    problems = []
    for text, rect in _texts(root, scale, written):
        part = pixels[max(0, int(rect.top())) : int(rect.bottom()), max(0, int(rect.left())) : int(rect.right())]
        least = LEAST if any(sign.isalnum() for sign in text) else MARKS
        if part.size and (ratio := _reached(part)) < least - _ROUNDING:
            problems.append(f"“{text}” has a contrast of {ratio:.1f} : 1")
    return sorted(set(problems))


def _texts(root: QWidget, scale: float, written: Sequence[Written]) -> Iterator[tuple[str, QRectF]]:
    for widget in shown_in(root):
        text = text_of(widget).strip()
        frame = 0 if isinstance(widget, QLabel) else _FRAME_PX
        inner = widget.rect().adjusted(frame, frame, -frame, -frame)
        # Of what is half scrolled away, too little is seen; and of a line that has no room, nothing.
        is_seen = inner.width() > widget.fontMetrics().maxWidth() or not isinstance(widget, ElidedLabel)
        if text and is_seen and widget.isEnabled() and widget.visibleRegion().boundingRect().contains(inner):
            at = widget.mapTo(root, inner.topLeft())
            yield text, QRectF(QPointF(at) * scale, QSizeF(inner.size()) * scale)
    for item in written:
        if item.rect is not None and item.rect.height() >= QFontMetrics(item.font).height() * scale - 1:
            yield item.text, item.rect


def _reached(part: Pixels) -> float:
    """Return the highest contrast ratio between any colour and the most common colour."""
    # As one number each they are sorted ten times as fast as by rows.
    packed = part.astype(np.uint32) @ np.array([1 << 16, 1 << 8, 1], np.uint32)
    unique_colours, counts = np.unique(packed, return_counts=True)
    light = luminance(np.stack([unique_colours >> 16, unique_colours >> 8 & 255, unique_colours & 255], axis=1) / 255.0)
    ground = light[np.argmax(counts)]
    ratios = (np.maximum(light, ground) + 0.05) / (np.minimum(light, ground) + 0.05)
    return float(ratios.max())


def _pixels(picture: QImage) -> Pixels:
    image = picture.convertToFormat(QImage.Format.Format_RGB888)
    rows = np.frombuffer(image.constBits(), np.uint8).reshape(image.height(), image.bytesPerLine())
    # The memory is the image's, which goes.
    return rows[:, : image.width() * 3].reshape(image.height(), image.width(), 3).copy()
