"""Helpers for Qt's offscreen platform, which renders screenshots without a display."""

import sys

from PySide6.QtCore import QMessageLogContext, QPluginLoader, QtMsgType, qInstallMessageHandler


def plugin_problem() -> str:
    """Return why the offscreen plugin cannot be loaded, or "". Creating a `QApplication` would abort instead."""
    plugin = QPluginLoader("platforms/qoffscreen")
    if plugin.load():
        return ""
    return f"Cannot load Qt's offscreen plugin: {plugin.errorString().rstrip('.')}. Reinstall Helios Desktop."


def hide_dialog_warnings() -> None:
    """Hide the harmless warning that the offscreen platform prints for every dialog."""

    def print_others(_kind: QtMsgType, _context: QMessageLogContext, message: str) -> None:
        if "propagateSizeHints" not in message:
            print(message, file=sys.stderr)

    qInstallMessageHandler(print_others)
