"""What a test does if something that it needs is not installed, and the line that says so after the run."""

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
_SERVERS: Final = frozenset({"etcd", "NATS", "Prometheus"})
"""What `packaging/get-servers.sh` downloads."""
_PACKAGES: Final = {
    "appstreamcli": ("appstream",) * 3,
    "dbus-daemon": ("dbus-daemon", "dbus-daemon", "dbus"),
    "desktop-file-validate": ("desktop-file-utils",) * 3,
    "ip": ("iproute2", "iproute", "iproute2"),
    "mako": ("mako-notifier", "mako", "mako"),
    "systemd-analyze": ("systemd",) * 3,
    "unshare": ("util-linux",) * 3,
}
"""The package on Debian, Fedora and Arch, if it is not named after the program."""
_MISSING: Final = re.compile(r"Missing: (.+?)\. ")


def find_server(package: str, program: str) -> str:
    """Return the path of a program of "etcd", "nats" or "prometheus", or "" if it is not installed.

    A variable such as HELIOS_ETCD names its folder. Without it, `packaging/get-servers.sh` comes first, then PATH.
    """
    unpacked = Path(__file__).parents[2] / "build" / package / "usr"
    folders = os.pathsep.join([str(unpacked / "bin"), str(unpacked / "sbin"), *os.get_exec_path()])
    return shutil.which(program, path=os.environ.get(f"HELIOS_{package.upper()}") or folders) or ""


def missing(*names: str) -> str:
    """Return the reason to skip a test that needs these programs, in the form that `skipped_line` reads."""
    return f"Missing: {', '.join(names)}. See CONTRIBUTING.md."


def skip_unless_ci(reason: str) -> NoReturn:
    """Skip the test, or the module that is being imported. In CI, fail instead: there, green must mean passed."""
    if os.environ.get("CI"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason, allow_module_level=True)


def find_program(name: str) -> str:
    """Return the path of a program. Without it, skip the test, or fail in CI."""
    return shutil.which(name) or skip_unless_ci(missing(name))


def import_uvloop() -> ModuleType:
    """Return uvloop. `make test` does not install it, so a test that calls this needs the mark `slow`."""
    if IS_WINDOWS:
        pytest.skip("uvloop does not run on Windows")
    try:
        return importlib.import_module("uvloop")
    except ModuleNotFoundError:
        skip_unless_ci("uvloop is missing; `make check` installs it")


needs: Final = pytest.mark.needs
"""A mark with the names of the programs that a test cannot do without."""


class SkipQt:
    """For `sys.meta_path` on a system without Qt's libraries: skips each test or module that imports Qt."""

    def find_spec(self, name: str, _path: Sequence[str] | None = None, _target: object = None) -> None:
        """Skip if `name` is a module of Qt. Leave all others to the next finder."""
        if name.startswith("PySide6.Qt"):
            skip_unless_ci(missing(QT))


needs_qt: Final = pytest.mark.usefixtures("qt_libraries")
"""For a test that loads Qt only in another process."""


def skipped_line(reasons: Iterable[str]) -> str:
    """Return one line with all that the skipped tests lack, and how to get it; "" if they lack nothing."""
    found = {name for reason in reasons for names in _MISSING.findall(reason) for name in names.split(", ")}
    if not found:
        return ""
    names = sorted(found, key=lambda name: (name != QT, name.lower()))
    programs = [name for name in names if name not in (QT, ROOT_RIGHTS, *_SERVERS)]
    packages = [*missing_libraries().values()] if QT in names else []
    packages += [package_here(_PACKAGES.get(name, (name, name, name))) for name in programs]
    commands = ["packaging/get-servers.sh"] if found & _SERVERS else []
    commands += [install_command(packages)] if packages else []
    how = [f"To get them: {' && '.join(commands)}"] if commands else []
    as_root = ["Those that need root run with “sudo make check”."] if ROOT_RIGHTS in names else []
    return " ".join([f"Skipped the tests that need {', '.join(names)}.", *as_root, *how])
