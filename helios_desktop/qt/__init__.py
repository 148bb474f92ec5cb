"""Desktop GUI. This is the only package that imports Qt."""

import os

from helios_desktop.qt.compat.shiboken import import_qt_without_hook


def load_qt() -> None:
    """Import PySide6, or raise `ImportError`. Must be called before any other Qt import."""
    # Ignore overrides meant for other applications, so that qasync and pyqtgraph use the binding imported here.
    for variable in ("QT_API", "PYQTGRAPH_QT_LIB"):
        os.environ.pop(variable, None)

    import_qt_without_hook()
