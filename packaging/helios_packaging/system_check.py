"""Check for required system packages before `make` downloads anything.

Usage: `python -m helios_packaging.system_check PURPOSE`

Installs missing packages when run as root, and otherwise suggests a single install command. Prints `qt` if Qt can
run, and fails if PURPOSE requires a missing package. Uses only the standard library.
"""

import os
import subprocess
import sys
from importlib import invalidate_caches
from importlib.util import find_spec

from helios_desktop.core.system.system_libraries import has_display, install_command, missing_libraries, package_manager

LOG = "build/setup.log"


def main(purpose: str) -> str | None:
    """Check the system for `server`, `demo`, `test`, `check` or `package`. Return the error, or None."""
    if platform := {"test": "offscreen", "check": "offscreen", "package": "xcb"}.get(purpose):
        os.environ["QT_QPA_PLATFORM"] = platform
    # Without a display, the demo renders a screenshot offscreen.
    wants_qt = purpose == "demo" or (purpose != "server" and has_display())

    def missing() -> tuple[list[str], list[str]]:
        invalidate_caches()
        # Only Debian and Ubuntu package this module separately.
        venv = [] if find_spec("ensurepip") else [f"python3.{sys.version_info.minor}-venv"]
        return venv, [*missing_libraries().values()] if wants_qt else []

    venv, qt = missing()
    is_root = sys.platform == "linux" and os.geteuid() == 0
    if (venv or qt) and is_root and package_manager():
        _install(venv + qt)
        venv, qt = missing()
    command = install_command(venv + qt, prefix="" if is_root else "sudo ")
    # PyInstaller only warns about missing libraries, and the packaged GUI would then fail to start.
    if venv or (qt and purpose == "package"):
        return f"System packages are missing. Install them, then run make again:\n  {command}"
    if wants_qt and not qt:
        sys.stdout.write("qt\n")
    return None


def _install(packages: list[str]) -> None:
    _say(f"Installing system packages: {' '.join(dict.fromkeys(packages))} …")
    command = f"export DEBIAN_FRONTEND=noninteractive; ({install_command(packages, prefix='')}) >>{LOG} 2>&1 </dev/null"
    if subprocess.call(command, shell=True):  # noqa: S602 - no external input
        _say(f"They could not be installed (details in {LOG}).")


def _say(text: str) -> None:
    sys.stderr.write(f"{text}\n")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
