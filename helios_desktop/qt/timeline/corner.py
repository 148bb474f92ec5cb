"""The notices on the timeline's top line. They come and go, so they would shift the controls in the header."""

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from helios_desktop.core.text.formatting import count_text
from helios_desktop.qt.style.style_sheet import SPACE
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.labels import make_label, show_tip
from helios_desktop.qt.widgets.layouts import hbox


class ListCorner(QWidget):
    """A summary of the selection, and buttons that jump to newer rows and to unseen incidents."""

    changed = Signal()
    """Emitted when the preferred width may have changed."""

    def __init__(self, parent: QWidget) -> None:
        super().__init__(parent)
        self.selection = make_label(kind="dim")
        self.newer = ToolButton(kind="filled")
        self.unseen_button = ToolButton("", "warning", kind="warning")

        parts = self.selection, self.newer, self.unseen_button
        self.setLayout(hbox(*parts, gap=SPACE))
        for part in parts:
            part.hide()

    def show_selection(self, summary: str) -> None:
        """Show a summary of the selected rows, or hide it if `summary` is empty."""
        self.selection.setText(summary)
        self.selection.setVisible(bool(summary))
        self.changed.emit()

    def show_newer(self, text: str) -> None:
        """Show the button that jumps to the newest rows, or hide it if `text` is empty."""
        self.newer.show_parts(text)
        self.newer.setVisible(bool(text))
        self.changed.emit()

    def show_new_incidents(self, count: int) -> None:
        """Show a button with the number of unseen incidents, such as `3 new`. A count of 0 hides the button."""
        self.unseen_button.show_parts(f"{count_text(count)} new", "warning")
        self.unseen_button.setAccessibleName(count_text(count, "new incident"))
        show_tip(self.unseen_button, self.unseen_button.accessibleName())
        self.unseen_button.setVisible(count > 0)
        self.changed.emit()
