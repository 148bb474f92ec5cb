"""Keeps the parts that `fetch` has downloaded beside its output, so that it can continue after an interruption.

The name of a part has a hash of its content, its period, the gateway's address and the cluster. A file that does not
match its name is never used.
"""

import hashlib
import os
import re
import secrets
import stat
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.manifest import cluster_meta
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.recordings.fetching import download_part, split_hours
from helios_desktop.core.sources.source import Download
from helios_desktop.core.system.threads import in_thread

_PART_NAME: Final = re.compile(r"[0-9]+-[0-9]+\..+")


class PartFolder:
    """The parts for one output file. If the usual folder is a link, or others can change it, a new one is used.

    is_resumable: whether the next `PartFolder` of this file finds the parts
    """

    def __init__(self, output: Path) -> None:
        """Create the folder. Raises OSError."""
        self._path = output.with_name(f".{output.name}.parts")
        self.is_resumable = _make_private(self._path)
        if not self.is_resumable:
            self._path = Path(tempfile.mkdtemp(".parts", ".", output.parent))

    async def fetch(
        self, download: Download, address: str, since_ns: int, until_ns: int
    ) -> AsyncIterator[tuple[int, Path]]:
        """Yield the start and the recording of each hour with data in [since_ns, until_ns), newest first.

        The newest one is always downloaded: it may have grown, and it says which cluster is at `address` now.
        Raises `CallError`, `RecordingError`, and OSError if a part cannot be written.
        """
        origin = ""
        for start_ns, end_ns in split_hours(since_ns, until_ns):
            period = f"{start_ns}-{end_ns}"
            part = await in_thread(partial(self._find, period, origin))
            if part is None:
                part = self._path / f"{period}.{secrets.token_hex(8)}{RECORDING_SUFFIX}"
                if not await download_part(download, start_ns, end_ns, part):
                    continue
                if origin:
                    part = part.replace(await in_thread(partial(_hashed_name, part, period, origin)))
                else:
                    origin = repr((address, await in_thread(partial(_read_cluster, part))))
            yield start_ns, part

    def remove(self) -> None:
        """Delete all parts, and the folder unless it has other files."""
        with suppress(OSError):
            for path in self._path.iterdir():
                if _PART_NAME.fullmatch(path.name):
                    _delete(path)
            self._path.rmdir()

    def _find(self, period: str, origin: str) -> Path | None:
        """Return the valid part of a period. Delete its other files, since SQLite would read some of them too."""
        found = None
        for path in list(self._path.glob(f"{period}.*")):
            with suppress(OSError):
                if origin and stat.S_ISREG(path.lstat().st_mode) and path == _hashed_name(path, period, origin):
                    found = path
                    continue
            _delete(path)
        return found


def _make_private(folder: Path) -> bool:
    """Create a folder unless it exists. Return whether it is one that only this user can change."""
    try:
        with suppress(FileExistsError):
            folder.mkdir(0o700)
        status = folder.lstat()
    except OSError:
        return False
    is_own = sys.platform == "win32" or (status.st_uid == os.geteuid() and not status.st_mode & 0o022)
    return is_own and stat.S_ISDIR(status.st_mode)


def _hashed_name(part: Path, period: str, origin: str) -> Path:
    with part.open("rb") as file:
        digest = hashlib.file_digest(file, lambda: hashlib.sha256(f"{origin} {period} ".encode()))
    return part.with_name(f"{period}.{digest.hexdigest()}{RECORDING_SUFFIX}")


def _read_cluster(part: Path) -> list[tuple[str, str]]:
    with opened(part) as reader:
        return sorted(cluster_meta(reader.meta()).items())


def _delete(path: Path) -> None:
    with suppress(OSError):
        path.unlink()
