"""The window. Only this package imports Qt."""

import os

from helios_desktop.qt.compat.shiboken import import_qt_without_hook


def load_qt() -> None:
    """Import PySide6. Call it before any other import of Qt. Raises `ImportError`."""
    # These are meant for other programs. Without them, qasync and pyqtgraph use the binding that is imported already.
    for variable in ("QT_API", "PYQTGRAPH_QT_LIB"):
        os.environ.pop(variable, None)

    import_qt_without_hook()
