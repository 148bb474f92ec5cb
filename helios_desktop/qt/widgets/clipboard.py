"""Copying changes nothing in the window, so it is confirmed at the pointer."""

from PySide6.QtGui import QCursor, QGuiApplication, QImage
from PySide6.QtWidgets import QToolTip


def copy_to_clipboard(content: str | QImage) -> None:
    """Copy a text or a picture, and show "Copied" at the pointer."""
    if isinstance(content, str):
        QGuiApplication.clipboard().setText(content)
    else:
        QGuiApplication.clipboard().setImage(content)
    show_at_pointer("Copied")


def show_at_pointer(message: str) -> None:
    """Show a message as a tool tip at the pointer."""
    QToolTip.showText(QCursor.pos(), message)
