"""The pictures of docs/style.md, made by `make screenshots`: colours and symbols."""

import os
import sys
from collections.abc import Callable, Iterable
from dataclasses import fields
from pathlib import Path
from typing import Final

from PySide6.QtGui import QColor, QImage, QPainter, QPalette
from PySide6.QtWidgets import QApplication, QFrame, QGridLayout, QLabel, QPushButton, QWidget

from helios_desktop.qt.style.icons import LEVEL_SYMBOLS, ROLE_SYMBOLS, SHAPES, line_icon
from helios_desktop.qt.style.style_sheet import GAP, PAD, SMALL, SPACE
from helios_desktop.qt.style.theme import (
    BADGES,
    DARK,
    LIGHT,
    Theme,
    apply_colours,
    apply_style_sheet,
    load_fonts,
    role_word,
    text_colour_on,
    ui_font,
)
from helios_desktop.qt.widgets.labels import make_label, tint
from tests.tools.small_png import save_small

_ACROSS: Final = 6
_SWATCH_PX: Final = (140, 40)


def colours(theme: Theme) -> QWidget:
    """Every colour of the theme, then those of badges."""
    swatches = [(field.name, getattr(theme, field.name)) for field in fields(theme) if field.name != "name"]
    shade = 0 if theme is LIGHT else 1
    swatches += [(name, QColor(pair[shade])) for name, pair in BADGES.items()]
    return _grid(theme, (_swatch(name, colour) for name, colour in swatches))


def symbols(theme: Theme) -> QWidget:
    """Those of roles and of cluster health in their colours, then all symbols by name."""
    shown: list[QWidget] = []
    for role, name in ROLE_SYMBOLS.items():
        shown.append(_symbol(theme, name, role_word(role), theme.role_colour(role)))
    for level, name in LEVEL_SYMBOLS.items():
        shown.append(_symbol(theme, name, level.value.capitalize(), theme.level_colour(level)))
    shown += (QLabel() for _rest in range(-len(shown) % _ACROSS))
    shown += (_symbol(theme, name, name, theme.text_secondary) for name in SHAPES)
    return _grid(theme, shown)


PICTURES: Final[dict[str, Callable[[Theme], QWidget]]] = {
    "style-colours": colours,
    "style-symbols": symbols,
}


def take(app: QApplication, folder: Path) -> None:
    """Write all of them into that folder, both themes below each other."""
    for name, make in PICTURES.items():
        parts = []
        for theme in (DARK, LIGHT):
            apply_colours(app, theme)
            shown = make(theme)
            apply_style_sheet(shown, theme)
            shown.ensurePolished()
            shown.adjustSize()
            parts.append(shown.grab().toImage())
        width, height = max(part.width() for part in parts), sum(part.height() for part in parts)
        whole = QImage(width, height, QImage.Format.Format_RGB888)
        whole.fill(DARK.background)
        painter, top = QPainter(whole), 0
        for part in parts:
            painter.drawImage(0, top, part)
            top += part.height()
        painter.end()
        save_small(whole, folder / f"{name}.png")


def _fill(widget: QWidget, colour: QColor) -> None:
    palette = widget.palette()
    palette.setColor(QPalette.ColorRole.Window, colour)
    widget.setPalette(palette)
    widget.setAutoFillBackground(True)


def _grid(theme: Theme, widgets: Iterable[QWidget]) -> QFrame:
    frame = QFrame()
    _fill(frame, theme.background)
    grid = QGridLayout(frame)
    grid.setContentsMargins(4 * SPACE, 4 * SPACE, 4 * SPACE, 4 * SPACE)
    grid.setHorizontalSpacing(PAD)
    grid.setVerticalSpacing(GAP)
    for number, widget in enumerate(widgets):
        grid.addWidget(widget, number // _ACROSS, number % _ACROSS)
    return frame


def _swatch(name: str, colour: QColor) -> QLabel:
    label = make_label(f"{name}\n{colour.name()}")
    tint(label, text_colour_on(colour))
    label.setFont(ui_font(SMALL))
    label.setContentsMargins(SPACE, SPACE, SPACE, SPACE)
    label.setMinimumSize(*_SWATCH_PX)
    _fill(label, colour)
    return label


def _symbol(theme: Theme, name: str, text: str, colour: QColor) -> QPushButton:
    button = QPushButton(line_icon(name, colour), text)
    button.setProperty("kind", "row")
    tint(button, theme.text)
    return button


def main(arguments: list[str]) -> None:
    """Take the folder."""
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
    app = QApplication(["helios-desktop"])
    load_fonts()
    take(app, Path(arguments[0]))


if __name__ == "__main__":
    main(sys.argv[1:])
