"""Screen reader announcements for changes outside the focused widget."""

from PySide6.QtGui import QAccessible, QAccessibleAnnouncementEvent
from PySide6.QtWidgets import QWidget


def announce(widget: QWidget, text: str) -> None:
    """Announce `text` to screen readers on behalf of `widget`'s window. Call once per change."""
    QAccessible.updateAccessibility(QAccessibleAnnouncementEvent(widget.window(), text))
