"""File locations and naming for journals and recordings."""

import hashlib
import re
import time
import unicodedata
from pathlib import Path
from typing import Final

import platformdirs

from helios_desktop.core.system.files import DATABASE_SUFFIXES, rename

SUFFIX: Final = ".journal"
RECORDING_SUFFIX: Final = ".helios"
DEMO: Final = "demo"
_APPLICATION: Final = "helios-desktop"
_UNSAFE: Final = re.compile(r"[^a-z0-9.-]+")
_MAX_NAME_LENGTH: Final = 60


def journal_folder() -> Path:
    """Return the per-user journal folder, without creating it."""
    return Path(platformdirs.user_data_dir(_APPLICATION, appauthor=False)) / "journals"


def journal_path(cluster: str, folder: Path | None = None) -> Path:
    """Return the path of a cluster's journal, which may not exist yet.

    Args:
        cluster: A saved cluster's ID, an address in the form `scheme-host-port`, or a demo name starting with `DEMO`.
            Each value maps to a distinct file, even on a case-insensitive file system.
        folder: The journal folder. Defaults to `journal_folder()`.
    """
    plain = unicodedata.normalize("NFKD", cluster).lower()
    name = _UNSAFE.sub("-", plain).strip("-.")[:_MAX_NAME_LENGTH]
    if name != cluster:
        name = f"{name}-{hashlib.sha256(cluster.encode('utf-8', 'surrogatepass')).hexdigest()[:8]}"
    return (folder or journal_folder()) / (name + SUFFIX)


def is_set_aside(path: Path) -> bool:
    """Return whether the file name contains the timestamp that is added when an unusable journal is moved aside."""
    return re.search(r"-\d{8}T\d{6}", path.stem) is not None


def set_aside(path: Path, label: str) -> Path:
    """Rename a journal and its write-ahead log to `<stem>-<label>-<time>`, and return the journal's new path.

    Args:
        path: The journal. All connections to it must be closed.
        label: The reason for retiring the journal, such as "damaged".

    Raises:
        OSError: Renaming failed. The file keeps its name.
    """
    stamp = time.strftime("%Y%m%dT%H%M%S")
    number = 0
    while True:
        ending = f"-{number}" if number else ""
        aside = path.with_name(f"{path.stem}-{label}-{stamp}{ending}{path.suffix}")
        if not any(Path(f"{aside}{part}").exists() for part in DATABASE_SUFFIXES):
            break
        number += 1
    rename(path, aside)
    return aside
