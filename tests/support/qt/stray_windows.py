"""Detect widgets that briefly appear as top-level windows because they are shown before being parented."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final
from weakref import WeakSet

from PySide6.QtCore import QEvent, QObject, Qt
from PySide6.QtWidgets import QApplication, QWidget

_EVENTS: Final = frozenset({QEvent.Type.Show, QEvent.Type.ParentChange})


class _Watcher(QObject):
    def __init__(self) -> None:
        super().__init__()
        self._windows = WeakSet[QWidget]()
        self.strays: list[str] = []

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() not in _EVENTS or not isinstance(watched, QWidget):
            return False

        if event.type() is QEvent.Type.Show and watched.windowType() is Qt.WindowType.Window:
            self._windows.add(watched)
        elif watched in self._windows and not watched.isWindow():
            self._windows.remove(watched)
            self.strays.append(f"{type(watched).__name__} in {type(watched.parentWidget()).__name__}")
        return False


@contextmanager
def stray_windows(app: QApplication) -> Iterator[list[str]]:
    """Yield a list that collects widgets shown before being parented. Widgets that stay top-level are ignored."""
    watcher = _Watcher()
    app.installEventFilter(watcher)
    try:
        yield watcher.strays
    finally:
        app.removeEventFilter(watcher)
