"""The window. Only this package imports Qt."""

import builtins
import os


def load_qt() -> None:
    """Import PySide6, but keep Python's own import function. Call it before any other import of Qt.

    PySide6 installs one that reads the source of each module, to find `from __feature__ import …`. No module here has
    that line, and the search slows every later import. Raises `ImportError`.
    """
    # These are meant for other programs. Without them, qasync and pyqtgraph use the binding that is imported already.
    for variable in ("QT_API", "PYQTGRAPH_QT_LIB"):
        os.environ.pop(variable, None)
    plain = builtins.__import__
    import PySide6.QtCore  # noqa: F401, PLC0415 - imported for its effect, between these two lines

    builtins.__import__ = plain
