"""Try Qt's platform plugin in a child process, because Qt aborts if the plugin cannot be loaded or initialized."""

import os
import subprocess
import sys
from typing import Final

from PySide6.QtCore import QMessageLogContext, QtMsgType, qInstallMessageHandler
from PySide6.QtGui import QGuiApplication

_TIMEOUT_S: Final = 40
"""Includes Qt's first import after an installation, on a busy machine."""
_INVISIBLE_PLATFORMS: Final = ("offscreen", "minimal")


def platform_problem() -> str:
    """Return why Qt cannot show a window and what to do, or "". Does not work in a frozen build."""
    command = [sys.executable, "-m", __name__]
    try:
        probe = subprocess.run(  # noqa: S603 - our own command
            command, capture_output=True, text=True, errors="replace", check=False, timeout=_TIMEOUT_S
        )
    except subprocess.TimeoutExpired:
        return "The display does not respond. Check that it is running."
    last_line = probe.stdout.strip().rpartition("\n")[2]
    if probe.returncode:
        cause = last_line.rstrip(".") or f"exit code {probe.returncode}"
        return (
            f"Qt's platform plugin failed: {cause}. Unset any QT_ environment variables, or reinstall Helios Desktop. "
            f"For details, run: QT_DEBUG_PLUGINS=1 {sys.executable} -m helios_desktop --demo"
        )
    if last_line in _INVISIBLE_PLATFORMS:
        return f"Qt's {last_line} platform shows no windows. Unset QT_QPA_PLATFORM."
    return ""


def _print_message(kind: QtMsgType, _context: QMessageLogContext, message: str) -> None:
    if kind == QtMsgType.QtFatalMsg:
        os._exit(1)  # Qt would dump core. The previous message has the cause.
    print(message, flush=True)


if __name__ == "__main__":
    qInstallMessageHandler(_print_message)
    print(QGuiApplication([]).platformName(), flush=True)
    os._exit(0)  # messages from Qt's shutdown must not follow the name
