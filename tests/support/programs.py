"""Skip tests whose external dependencies are missing, and summarize those dependencies after the run."""

import importlib
import os
import re
import shutil
from collections.abc import Iterable, Sequence
from pathlib import Path
from types import ModuleType
from typing import Final, NoReturn

import pytest

from helios_desktop.core.system.system_libraries import install_command, missing_libraries, package_here
from helios_system.compat import IS_WINDOWS

QT: Final = "Qt's libraries"
ROOT_RIGHTS: Final = "root"
NODE_VERSION: Final = 26
NODE: Final = f"Node.js {NODE_VERSION}"
"""Most distributions package an older one, so no install command is suggested."""
_SERVERS: Final = frozenset({"etcd", "NATS", "Prometheus"})
"""Servers that `packaging/get-servers.sh` downloads."""
_PACKAGES: Final = {
    "appstreamcli": ("appstream",) * 3,
    "dbus-daemon": ("dbus-daemon", "dbus-daemon", "dbus"),
    "desktop-file-validate": ("desktop-file-utils",) * 3,
    "ip": ("iproute2", "iproute", "iproute2"),
    "mako": ("mako-notifier", "mako", "mako"),
    "systemd-analyze": ("systemd",) * 3,
    "unshare": ("util-linux",) * 3,
}
"""Debian, Fedora and Arch package names, where they differ from the program name."""
_GUI_PACKAGES: Final = frozenset({"PySide6", "dbus_fast", "pyqtgraph", "qasync", "shiboken6"})
"""Packages that `make test` does not install without Qt's libraries."""
_MISSING: Final = re.compile(r"Missing: (.+?)\. ")


def find_server(package: str, program: str) -> str:
    """Return the path to an executable from the "etcd", "nats" or "prometheus" package, or "" if it is missing.

    An environment variable such as HELIOS_ETCD overrides the directory. Otherwise, downloads from
    `packaging/get-servers.sh` take precedence over PATH.
    """
    download_prefix = Path(__file__).parents[2] / "build" / package / "usr"
    folders = os.pathsep.join([str(download_prefix / "bin"), str(download_prefix / "sbin"), *os.get_exec_path()])
    return shutil.which(program, path=os.environ.get(f"HELIOS_{package.upper()}") or folders) or ""


def missing(*names: str) -> str:
    """Format a skip reason for missing programs, which `skipped_line` can parse."""
    return f"Missing: {', '.join(names)}. See CONTRIBUTING.md."


def skip_unless_ci(reason: str) -> NoReturn:
    """Skip the current test or module. In CI, fail instead, so that a green build cannot hide skipped tests."""
    if os.environ.get("CI"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason, allow_module_level=True)


def find_program(name: str) -> str:
    """Return the path to a program. If it is not installed, skip the test, or fail in CI."""
    return shutil.which(name) or skip_unless_ci(missing(name))


def import_uvloop() -> ModuleType:
    """Import uvloop. Tests that call this must be marked `slow`, because `make test` does not install it."""
    if IS_WINDOWS:
        pytest.skip("uvloop does not run on Windows")
    try:
        return importlib.import_module("uvloop")
    except ModuleNotFoundError:
        skip_unless_ci("uvloop is missing; `make check` installs it")


needs: Final = pytest.mark.needs
"""Marker listing the external programs that a test requires."""


class SkipQt:
    """A `sys.meta_path` finder that skips any test module importing Qt, for systems without Qt's libraries."""

    can_skip = False
    """False while pytest loads the `conftest.py` files of its arguments, where a skip would print a traceback."""

    def find_spec(self, name: str, _path: Sequence[str] | None = None, _target: object = None) -> None:
        """Skip the module if `name` is a GUI package; otherwise defer to the next finder."""
        if name not in _GUI_PACKAGES:
            return
        if not self.can_skip:
            raise SystemExit(skipped_line([missing(QT)]))
        skip_unless_ci(missing(QT))


needs_qt: Final = pytest.mark.usefixtures("qt_libraries")
"""Marker for tests that load Qt only while they run, for example in a subprocess."""


def skipped_line(reasons: Iterable[str]) -> str:
    """Return a one-line summary of missing dependencies and how to install them, or "" if none are missing."""
    missing_names = {name for reason in reasons for names in _MISSING.findall(reason) for name in names.split(", ")}
    if not missing_names:
        return ""
    names = sorted(missing_names, key=lambda name: (name != QT, name.lower()))
    programs = [name for name in names if name not in (QT, ROOT_RIGHTS, NODE, *_SERVERS)]
    packages = [*missing_libraries().values()] if QT in names else []
    packages += [package_here(_PACKAGES.get(name, (name, name, name))) for name in programs]
    commands = ["packaging/get-servers.sh"] if missing_names & _SERVERS else []
    commands += [install_command(packages)] if packages else []
    install_hint = [f"To get them: {' && '.join(commands)}"] if commands else []
    root_hint = ["Those that need root run with “sudo make check”."] if ROOT_RIGHTS in names else []
    return " ".join([f"Skipped the tests that need {', '.join(names)}.", *root_hint, *install_hint])
