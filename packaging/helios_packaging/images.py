"""Render the application icon at all sizes, and take screenshots of a virtual X display.

`python -m helios_packaging.images FRAMEBUFFER IMAGE` saves a screenshot, and exits with 1 if the screen is blank.
FRAMEBUFFER is the X window dump (XWD) file written by `Xvfb -fbdir`.
"""

import struct
import sys
from pathlib import Path
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtGui import QImage, QPainter
from PySide6.QtSvg import QSvgRenderer

SIZES: Final = (16, 22, 24, 32, 48, 64, 128, 256, 512)

_XWD_HEADER_FIELDS: Final = 25
_XWD_COLOUR_BYTES: Final = 12
_MIN_COLOURS: Final = 100
"""Minimum number of colours in a non-blank screenshot. Antialiased text puts any window above this."""


def write_icons(svg: Path, name: str, folder: Path) -> None:
    """Write the icon as a `hicolor` icon theme."""
    scalable = folder / "hicolor/scalable/apps" / f"{name}.svg"
    scalable.parent.mkdir(parents=True)
    scalable.write_bytes(svg.read_bytes())
    renderer = QSvgRenderer(str(svg))
    for size in SIZES:
        _write(renderer, size, folder / f"hicolor/{size}x{size}/apps/{name}.png")


def _write(renderer: QSvgRenderer, size: int, path: Path) -> None:
    image = QImage(size, size, QImage.Format.Format_ARGB32)
    image.fill(Qt.GlobalColor.transparent)
    painter = QPainter(image)
    renderer.render(painter)
    painter.end()
    path.parent.mkdir(parents=True, exist_ok=True)
    if not image.save(str(path)):
        raise OSError(f"cannot write {path}")


def read_framebuffer(raw: bytes) -> QImage:
    """Decode a 24-bit X window dump."""
    header = struct.unpack_from(f">{_XWD_HEADER_FIELDS}I", raw)
    header_size = header[0]
    width = header[4]
    height = header[5]
    bytes_per_line = header[12]
    colours = header[19]
    pixels = raw[header_size + colours * _XWD_COLOUR_BYTES :]
    return QImage(pixels, width, height, bytes_per_line, QImage.Format.Format_RGB32).copy()


def is_empty(image: QImage) -> bool:
    """Return whether the image is blank, based on its number of distinct colours."""
    columns = range(0, image.width(), 3)
    rows = range(0, image.height(), 3)
    return len({image.pixel(x, y) for x in columns for y in rows}) < _MIN_COLOURS


if __name__ == "__main__":
    screenshot = read_framebuffer(Path(sys.argv[1]).read_bytes())
    screenshot.save(sys.argv[2])
    sys.exit(is_empty(screenshot))
