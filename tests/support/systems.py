"""Platform differences: skip markers for Windows and macOS, and environment variables for user directories."""

import os
import stat
import sys
from pathlib import Path
from typing import Final

import pytest

from helios_system.compat import IS_WINDOWS

posix_files: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows lacks such modes, links, devices, sockets or names")
posix_processes: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows lacks such signals, limits or terminals")
posix_shell: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows has no sh")
removes_open_file: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows cannot delete or rename an open file")
variables_with_case: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows ignores the case of a variable's name")
sets_time_zone: Final = pytest.mark.skipif(IS_WINDOWS, reason="Windows cannot change the time zone of a process")

loopback_addresses: Final = pytest.mark.skipif(sys.platform == "darwin", reason="macOS binds only 127.0.0.1")
linux_proc: Final = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has /proc")
linux_systemd: Final = pytest.mark.skipif(sys.platform != "linux", reason="only Linux has systemd")

NO_SUCH_FILE: Final = "No such file|cannot find the|not found" if IS_WINDOWS else "No such file"
"""Regex for "file not found" errors, whose wording differs between libc, Windows and Wine."""
HOME: Final = "USERPROFILE" if IS_WINDOWS else "HOME"
CONFIG_HOME, DATA_HOME, STATE_HOME = (
    "WIN_PD_OVERRIDE_LOCAL_APPDATA" if IS_WINDOWS else f"XDG_{kind}_HOME" for kind in ("CONFIG", "DATA", "STATE")
)
"""Environment variables that platformdirs reads."""


def bare_environment(home: Path) -> dict[str, str]:
    """Return a minimal subprocess environment with the given home directory."""
    if IS_WINDOWS:
        inherited_variables = {name: os.environ[name] for name in ("PATH", "SYSTEMROOT", "TEMP")}
        return {HOME: str(home), DATA_HOME: str(home), **inherited_variables}
    return {HOME: str(home), "PATH": "/usr/bin:/bin"}


def assert_mode(path: Path, mode: int) -> None:
    """Assert a file's POSIX permissions. On Windows, only check that the file exists."""
    actual_mode = stat.S_IMODE(path.stat().st_mode)
    assert IS_WINDOWS or actual_mode == mode, f"{path} has the mode {actual_mode:o}"
