"""Run the application in a subprocess, optionally without Qt."""

import subprocess
import sys
from pathlib import Path

from tests.support.systems import bare_environment

WITHOUT_QT = """
import sys

sys.modules |= dict.fromkeys(["PySide6", "shiboken6", "qasync", "pyqtgraph", "dbus_fast"])
from helios_desktop.__main__ import main
sys.exit(main())
"""


def run(program: list[str], environment: dict[str, str], folder: Path, for_s: float = 180) -> tuple[int, str, str]:
    process = subprocess.run(
        [sys.executable, *program],
        env=bare_environment(folder) | environment,
        cwd=folder,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        timeout=for_s,
    )
    assert "Traceback" not in process.stderr, process.stderr
    return process.returncode, process.stdout, process.stderr
