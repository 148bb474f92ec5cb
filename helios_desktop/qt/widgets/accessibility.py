"""Tells a screen reader about a change outside the widget with the focus."""

from PySide6.QtGui import QAccessible, QAccessibleAnnouncementEvent
from PySide6.QtWidgets import QWidget


def announce(widget: QWidget, text: str) -> None:
    """Let a screen reader say a sentence about the window of `widget`. Call it once per change."""
    QAccessible.updateAccessibility(QAccessibleAnnouncementEvent(widget.window(), text))
