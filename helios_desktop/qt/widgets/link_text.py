"""A line of text that opens something, for places where a button's padding has no room."""

from PySide6.QtCore import Qt, Signal
from PySide6.QtGui import QKeyEvent, QMouseEvent

from helios_desktop.qt.widgets.labels import Text


class LinkText(Text):
    """A `Text` that can be clicked, or reached with Tab and pressed with Enter or Space."""

    clicked = Signal()

    def __init__(self, kind: str) -> None:
        super().__init__(kind)
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)

    def mousePressEvent(self, event: QMouseEvent) -> None:
        """Emit `clicked` for the left button."""
        if event.button() is Qt.MouseButton.LeftButton:
            self.clicked.emit()
        else:
            super().mousePressEvent(event)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Emit `clicked` for Enter and Space."""
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter, Qt.Key.Key_Space):
            self.clicked.emit()
        else:
            super().keyPressEvent(event)
