"""The system libraries that Qt needs on Linux, for `packaging/make-venv.sh`, `doctor` and the start of the window."""

import ctypes
import os
import sys
from collections.abc import Iterable
from typing import Final

_ALWAYS: Final = {
    "libglib-2.0.so.0": "libglib2.0-0",
    "libGL.so.1": "libgl1",
    "libEGL.so.1": "libegl1",
    "libxkbcommon.so.0": "libxkbcommon0",
    "libdbus-1.so.3": "libdbus-1-3",
    "libfontconfig.so.1": "libfontconfig1",
}
"""Debian package of each library that Qt needs even without a display."""
_ON_X11: Final = {
    "libxcb-cursor.so.0": "libxcb-cursor0",
    "libxcb-icccm.so.4": "libxcb-icccm4",
    "libxcb-keysyms.so.1": "libxcb-keysyms1",
    "libxcb-shape.so.0": "libxcb-shape0",
    "libxkbcommon-x11.so.0": "libxkbcommon-x11-0",
    "libX11-xcb.so.1": "libx11-xcb1",
}


def missing_libraries() -> dict[str, str]:
    """Return the missing libraries that Qt needs with the current environment, and the Debian package of each."""
    if sys.platform != "linux":
        return {}
    default = "wayland" if os.environ.get("WAYLAND_DISPLAY") else "xcb" if os.environ.get("DISPLAY") else "offscreen"
    is_on_x11 = (os.environ.get("QT_QPA_PLATFORM") or default).startswith("xcb")
    needed = _ALWAYS | _ON_X11 if is_on_x11 else _ALWAYS
    return {library: package for library, package in needed.items() if not _can_load(library)}


def install_command(packages: Iterable[str]) -> str:
    """Return the command that installs these packages on Debian or Ubuntu."""
    return f"sudo apt-get install --no-install-recommends {' '.join(packages)}"


def _can_load(library: str) -> bool:
    try:
        ctypes.CDLL(library)
    except OSError:
        return False
    return True


if __name__ == "__main__":
    print(*missing_libraries().values())
