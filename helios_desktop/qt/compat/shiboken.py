"""Patch for Shiboken, the binding runtime of PySide6. Importing this module does not load Qt."""

import builtins


def import_qt_without_hook() -> None:
    """Import PySide6 and remove the import hook that it installs, which slows down all later imports.

    Raises `ImportError` if PySide6 cannot be loaded.
    """
    # WORKAROUND(PySide6 6.12): it installs an import function that searches the source of each later module for
    # `from __feature__ import …`, which we do not use. Remove this when that no longer slows the benchmark `start`.
    original_import = builtins.__import__
    import PySide6.QtCore  # noqa: F401, PLC0415 - imported for its effect, between these two lines

    builtins.__import__ = original_import
