"""Select the part of the lock file that a task needs.

`python -m helios_packaging.lock [--no-gui] NAME...` prints hashed requirements for the project's dependencies and the
named extras or dependency groups. It runs before anything is installed, so it uses only the standard library.
"""

import argparse
import os
import re
import sys
import tomllib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

ROOT: Final = Path(__file__).resolve().parents[2]
PYPROJECT: Final = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
PROJECT: Final[str] = PYPROJECT["project"]["name"]
_GUI_ONLY: Final = frozenset({"dbus-fast", "pyqtgraph", "pyside6-essentials", "qasync"})
_ENTRY: Final = re.compile(
    r"^(?P<requirement>\S+==.*) \\\n(?P<hashes>(?: +--hash.*\n)+)(?P<via>(?: +#.*\n)*)", re.MULTILINE
)


class Pin(NamedTuple):
    """An entry in the lock file.

    Attributes:
        requirement: The name and version, with any environment marker.
        hashes: The lines of `--hash` options.
        dependents: The packages that require this one, from the entry's "# via" comment.
    """

    requirement: str
    hashes: str
    dependents: frozenset[str]

    @property
    def name(self) -> str:
        """The normalized package name."""
        return _name_of(self.requirement)

    def __str__(self) -> str:
        return f"{self.requirement} \\\n{self.hashes}"


def read_lock() -> list[Pin]:
    """Read requirements.lock, or the file that `HELIOS_LOCK` names."""
    text = (ROOT / os.environ.get("HELIOS_LOCK", "requirements.lock")).read_text("utf-8")
    return [
        Pin(entry["requirement"], entry["hashes"], frozenset(entry["via"].split()) - {"#", "via"})
        for entry in _ENTRY.finditer(text)
    ]


def select(groups: Iterable[str], *, has_gui: bool) -> list[Pin]:
    """Return the pins for the project and these extras or dependency groups. Exit if one is not locked."""
    names = {*map(_name_of, PYPROJECT["project"]["dependencies"]), *_names_in(groups)}
    if not has_gui:
        names -= _GUI_ONLY
    return _with_dependencies(names)


def build_tools() -> list[Pin]:
    """Return the pins for the `build` dependency group alone. Exit if one is not locked."""
    return _with_dependencies(set(_names_in(["build"])))


def _with_dependencies(names: set[str]) -> list[Pin]:
    pins = read_lock()
    if unlocked := names - {pin.name for pin in pins}:
        sys.exit(f"The lock file lacks {', '.join(sorted(unlocked))}. Run: make lock UPGRADE=")

    while indirect := {pin.name for pin in pins if pin.dependents & names} - names:
        names |= indirect
    return [pin for pin in pins if pin.name in names]


def _names_in(groups: Iterable[str]) -> Iterator[str]:
    requirements = PYPROJECT["project"]["optional-dependencies"] | PYPROJECT["dependency-groups"]
    for group in groups:
        for requirement in requirements[group]:
            if own_extras := re.fullmatch(rf"{PROJECT}\[(.*)\]", requirement):
                yield from _names_in(own_extras[1].split(","))
            else:
                yield _name_of(requirement)


def _name_of(requirement: str) -> str:
    name = re.split(r"[^\w.-]", requirement)[0]
    return re.sub(r"[-_.]+", "-", name).lower()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--no-gui", action="store_true")
    parser.add_argument("groups", nargs="*", metavar="NAME")
    options = parser.parse_args()
    sys.stdout.writelines(map(str, select(options.groups, has_gui=not options.no_gui)))
