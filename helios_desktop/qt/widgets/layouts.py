"""Rows and columns of widgets in one expression."""

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QBoxLayout, QLayout, QScrollArea, QWidget

Part = QWidget | QLayout | None
"""None is empty space that stretches."""
Margins = tuple[int, int, int, int]
"""Left, top, right and bottom, in pixels."""


def hbox(*parts: Part, gap: int = 8, margins: Margins = (0, 0, 0, 0), grows: Part = None) -> QBoxLayout:
    """Return a horizontal layout.

    Args:
        *parts: Widgets and layouts, from left to right. None is empty space that stretches.
        gap: The distance between parts, in pixels.
        margins: Left, top, right and bottom, in pixels.
        grows: The one of `parts` that gets the remaining width; by default the empty spaces do.
    """
    box = QBoxLayout(QBoxLayout.Direction.LeftToRight)
    return _filled(box, parts, gap, margins, grows)


def vbox(*parts: Part, gap: int = 0, margins: Margins = (0, 0, 0, 0), grows: Part = None) -> QBoxLayout:
    """Return a vertical layout.

    Args:
        *parts: Widgets and layouts, from top to bottom. None is empty space that stretches.
        gap: The distance between parts, in pixels.
        margins: Left, top, right and bottom, in pixels.
        grows: The one of `parts` that gets the remaining height; by default the empty spaces do.
    """
    box = QBoxLayout(QBoxLayout.Direction.TopToBottom)
    return _filled(box, parts, gap, margins, grows)


def _filled(box: QBoxLayout, parts: tuple[Part, ...], gap: int, margins: Margins, grows: Part) -> QBoxLayout:
    box.setSpacing(gap)
    box.setContentsMargins(*margins)
    for part in parts:
        if part is None:
            box.addStretch(grows is None)
        elif isinstance(part, QLayout):
            box.addLayout(part, part is grows)
        else:
            box.addWidget(part, part is grows)
    return box


def scroll_area(content: QWidget) -> QScrollArea:
    """Return a transparent area that scrolls `content` vertically, and is no tab stop."""
    content.setProperty("kind", "ground")
    area = QScrollArea()
    area.setWidgetResizable(True)
    area.setFocusPolicy(Qt.FocusPolicy.NoFocus)
    area.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
    area.setWidget(content)
    return area
