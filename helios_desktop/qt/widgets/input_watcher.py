"""Detect clicks and key presses without consuming them."""

from typing import Final

from PySide6.QtCore import QEvent, QObject, Signal
from PySide6.QtWidgets import QWidget

_INPUT_TYPES: Final = frozenset({QEvent.Type.MouseButtonPress, QEvent.Type.KeyPress, QEvent.Type.ShortcutOverride})


class InputWatcher(QObject):
    """Event filter that emits `used` for each click or key press."""

    used = Signal()

    def watch(self, root: QWidget) -> None:
        """Watch a widget and its current descendants. Call this again to include new ones."""
        # A filter on the whole application would also run for every timer and socket event.
        for widget in (root, *root.findChildren(QWidget)):
            widget.installEventFilter(self)

    def eventFilter(self, _watched: QObject, event: QEvent) -> bool:
        """Report input, and let every event through."""
        if event.type() in _INPUT_TYPES:
            self.used.emit()
        return False
