"""Copy to the clipboard with a confirmation tooltip, since copying has no other visible effect."""

from PySide6.QtGui import QCursor, QGuiApplication, QImage
from PySide6.QtWidgets import QToolTip


def copy_to_clipboard(content: str | QImage) -> None:
    """Copy text or an image to the clipboard and show a "Copied" tooltip at the cursor."""
    if isinstance(content, str):
        QGuiApplication.clipboard().setText(content)
    else:
        QGuiApplication.clipboard().setImage(content)
    show_at_cursor("Copied")


def show_at_cursor(message: str) -> None:
    """Show a tooltip at the mouse cursor."""
    QToolTip.showText(QCursor.pos(), message)
