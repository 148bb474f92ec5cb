"""Helpers for box layouts and scroll areas."""

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QBoxLayout, QLayout, QScrollArea, QWidget

Part = QWidget | QLayout | None
"""Item in a box layout. None adds a stretchable spacer."""
Margins = tuple[int, int, int, int]
"""Left, top, right and bottom margins in pixels."""


def hbox(*parts: Part, gap: int = 8, margins: Margins = (0, 0, 0, 0), grows: Part = None) -> QBoxLayout:
    """Return a horizontal layout.

    Args:
        *parts: Widgets and layouts, from left to right. None adds a stretchable spacer.
        gap: The distance between parts, in pixels.
        margins: Left, top, right and bottom, in pixels.
        grows: The part that takes up the remaining width. Defaults to the spacers.
    """
    box = QBoxLayout(QBoxLayout.Direction.LeftToRight)
    return _populate(box, parts, gap, margins, grows)


def vbox(*parts: Part, gap: int = 0, margins: Margins = (0, 0, 0, 0), grows: Part = None) -> QBoxLayout:
    """Return a vertical layout.

    Args:
        *parts: Widgets and layouts, from top to bottom. None adds a stretchable spacer.
        gap: The distance between parts, in pixels.
        margins: Left, top, right and bottom, in pixels.
        grows: The part that takes up the remaining height. Defaults to the spacers.
    """
    box = QBoxLayout(QBoxLayout.Direction.TopToBottom)
    return _populate(box, parts, gap, margins, grows)


def _populate(box: QBoxLayout, parts: tuple[Part, ...], gap: int, margins: Margins, grows: Part) -> QBoxLayout:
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
    """Wrap `content` in a transparent vertical scroll area that is not a tab stop."""
    content.setProperty("kind", "ground")
    area = QScrollArea()
    area.setFrameShape(QScrollArea.Shape.NoFrame)
    area.setWidgetResizable(True)
    area.setFocusPolicy(Qt.FocusPolicy.NoFocus)
    area.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
    area.setWidget(content)
    return area


def keep_space(widget: QWidget) -> None:
    """Reserve a widget's space while it is hidden, so that its neighbours do not move."""
    policy = widget.sizePolicy()
    policy.setRetainSizeWhenHidden(True)
    widget.setSizePolicy(policy)
