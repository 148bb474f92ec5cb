"""The window. Only this package imports Qt."""

import builtins
import os


def load_qt() -> None:
    """Import PySide6. Call it before any other import of Qt. Raises `ImportError`."""
    # These are meant for other programs. Without them, qasync and pyqtgraph use the binding that is imported already.
    for variable in ("QT_API", "PYQTGRAPH_QT_LIB"):
        os.environ.pop(variable, None)

    # WORKAROUND(PySide6 6.12): it installs an import function that searches the source of each later module for
    # `from __feature__ import …`, which we do not use. Remove this when that no longer slows the benchmark `start`.
    original_import = builtins.__import__
    import PySide6.QtCore  # noqa: F401, PLC0415 - imported for its effect, between these two lines

    builtins.__import__ = original_import
