"""The folders of release fixtures, and how their files are packed.

A release's folder has recordings and default configuration files at the top. Since 0.13.0, it also has the user
directories of a window (`app`) and of a recorder (`recorder`), with every file under the name that the release gave it.
"""

import lzma
import tomllib
from pathlib import Path
from typing import Final

import pytest

from tests.support.systems import CONFIG_HOME, DATA_HOME, STATE_HOME

ROOT: Final = Path(__file__).parents[2]
RELEASES: Final = ROOT / "tests" / "fixtures" / "releases"
_MAX_PLAIN_BYTES: Final = 8 * 1024
_TRANSIENT_SUFFIXES: Final = (".lock", ".lease", ".log", ".journal-shm", ".journal-wal")
"""Files that hold no data once their program has ended cleanly, and the log, which is never read back."""


def project_version() -> str:
    """Return the version from `pyproject.toml`, its single source of truth."""
    return str(tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["version"])


def releases_with_homes() -> list[Path]:
    """Return the folders of 0.13.0 and all later releases."""
    return [folder for folder in sorted(RELEASES.iterdir()) if _numbers(folder.name) >= (0, 13)]


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, version.split(".")))


def use_home(home: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Move all user directories to `home`."""
    for variable in (CONFIG_HOME, DATA_HOME, STATE_HOME):
        monkeypatch.setenv(variable, str(home))


def pack(source: Path, target: Path) -> None:
    """Copy a folder's files, except transient ones, and compress the large ones."""
    for path in source.rglob("*"):
        if path.is_dir() or path.suffix in _TRANSIENT_SUFFIXES:
            continue
        copy = target / path.relative_to(source)
        copy.parent.mkdir(parents=True, exist_ok=True)
        content = path.read_bytes()
        if len(content) > _MAX_PLAIN_BYTES:
            copy.with_name(f"{copy.name}.xz").write_bytes(lzma.compress(content))
        else:
            copy.write_bytes(content)


def unpack(source: Path, target: Path) -> None:
    """Restore the files that `pack` copied into an existing folder. Only their owner can read them."""
    for path in sorted(source.rglob("*")):
        copy = target / str(path.relative_to(source)).removesuffix(".xz")
        if path.is_dir():
            copy.mkdir(mode=0o700)
        else:
            copy.touch(mode=0o600)
            copy.write_bytes(lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes())


def leaves(value: object, *path: object) -> set[tuple[object, ...]]:
    """Return a `(*path, value)` tuple for each scalar in a JSON value."""
    if not isinstance(value, dict | list):
        return {(*path, value)}
    items = value.items() if isinstance(value, dict) else enumerate(value)
    return {leaf for key, item in items for leaf in leaves(item, *path, key)}
