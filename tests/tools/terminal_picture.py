"""Draws the terminal view as a picture, as a terminal with the bundled font would."""

from typing import Final

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QImage, QPainter
from textual.geometry import Region

from helios_desktop.cli.terminal import cells
from helios_desktop.cli.terminal.app import Lines, TerminalView
from helios_desktop.cli.terminal.page import Choices
from helios_desktop.cli.terminal.view_state import ViewReader
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.qt.style.theme import MONO_FAMILY

_WIDTH_PX, _HEIGHT_PX, _FONT_PX = 9, 20, 15
_BRAILLE_DOTS: Final = ((0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2), (0, 3), (1, 3))
"""The column and the row of each bit. The font has no braille."""


async def terminal_picture(source: ClusterSource, choices: Choices, size: tuple[int, int] = (120, 35)) -> QImage:
    """Return the view in a terminal with so many columns and rows."""
    view = TerminalView(ViewReader(source), choices, [], is_ascii=False)
    async with view.run_test(size=size):
        strips = view.query_one(Lines).render_lines(Region(0, 0, *size))
    image = QImage(size[0] * _WIDTH_PX, size[1] * _HEIGHT_PX, QImage.Format.Format_RGB32)
    with QPainter(image) as painter:
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        font = QFont(MONO_FAMILY)
        font.setPixelSize(_FONT_PX)
        for row, strip in enumerate(strips):
            styled = ((character, segment.style) for segment in strip for character in segment.text)
            for column, (character, style) in enumerate(styled):
                assert style
                colours = [QColor(item.get_truecolor().hex) for item in (style.color, style.bgcolor) if item]
                colour, background = reversed(colours) if style.reverse else colours
                cell = QRectF(column * _WIDTH_PX, row * _HEIGHT_PX, _WIDTH_PX, _HEIGHT_PX)
                painter.fillRect(cell, background)
                font.setBold(bool(style.bold))
                painter.setFont(font)
                _draw_character(painter, cell, character, colour)
    return image


def _draw_character(painter: QPainter, cell: QRectF, character: str, colour: QColor) -> None:
    bits = ord(character) - cells.BRAILLE
    if bits not in range(256):
        painter.setPen(colour)
        painter.drawText(cell, Qt.AlignmentFlag.AlignCenter, character)
        return
    painter.setPen(Qt.PenStyle.NoPen)
    painter.setBrush(colour)
    for bit, (column, row) in enumerate(_BRAILLE_DOTS):
        if bits >> bit & 1:
            offset = QPointF((column + 0.5) * _WIDTH_PX / 2, (row + 0.5) * _HEIGHT_PX / 4)
            painter.drawEllipse(cell.topLeft() + offset, 1.4, 1.4)
