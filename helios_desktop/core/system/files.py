"""Files that belong together: their size, how they are renamed and deleted, and the lock of their writer.

While SQLite writes a file, it keeps other files beside it. They must be moved and deleted with it: SQLite would apply a
write-ahead log that is left behind to the next file of that name.
"""

import secrets
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from helios_system.root_safety import resolve_output

if TYPE_CHECKING:
    from filelock import FileLock

WAL_SUFFIX: Final = "-wal"
LOCK: Final = ".lock"
"""The lock belongs to the name of a file, not to its contents, so it does not move with the file."""
PARTS: Final = (WAL_SUFFIX, "-shm", "-journal", "")
"""Files with these suffixes belong together. The main file is last: a new file must never find an old log."""


def size_of(path: Path) -> int:
    """Return the size of a file and its write-ahead log in bytes, 0 if there is none."""
    sizes = 0
    for ending in ("", WAL_SUFFIX):
        with suppress(OSError):
            sizes += Path(f"{path}{ending}").stat().st_size
    return sizes


def temporary_sibling(path: Path, ending: str) -> Path:
    """Return a random hidden path in the folder of `path`, with an `ending` such as ".part". No file is created.

    The name is never too long for the file system.
    """
    # A name can have 255 bytes, and a character up to 4.
    return path.with_name(f".{path.name[:40]}.{secrets.token_hex(4)}{ending}")


def rename(path: Path, new: Path) -> None:
    """Rename a file and those that SQLite keeps beside it. Raises OSError."""
    for ending in PARTS:
        with suppress(FileNotFoundError):
            Path(f"{path}{ending}").rename(f"{new}{ending}")


def remove(path: Path) -> None:
    """Delete a file and its SQLite side files, such as the write-ahead log. Any `OSError` is ignored."""
    for ending in PARTS:
        with suppress(OSError):
            Path(f"{path}{ending}").unlink(missing_ok=True)


def move_existing(path: Path) -> Path | None:
    """Rename a database and SQLite's companion files to a hidden name in the same folder. Raises OSError.

    Returns:
        The hidden path, for `restore_moved`; None if none of the files exists.
    """
    if not any(Path(f"{path}{ending}").exists() for ending in PARTS):
        return None
    old = temporary_sibling(path, ".old")
    rename(path, old)
    return old


def restore_moved(old: Path, path: Path) -> bool:
    """Undo `move_existing`.

    Args:
        old: The hidden path that `move_existing` returned.
        path: The original path.

    Returns:
        False if renaming fails, or if there is a new file at `path`.
    """
    if path.exists():
        return False
    try:
        rename(old, path)
    except OSError:
        return False
    return True


class WriterLock:
    """Makes sure that a file has one writer. Call `acquire` before writing, and `release` afterwards.

    The system also releases the lock when the process ends.

    Args:
        path: The file to protect. The lock is a second file with the suffix ".lock".
    """

    def __init__(self, path: Path) -> None:
        self._path = Path(f"{path}{LOCK}")
        self._lock: FileLock | None = None
        self._inode: tuple[int, int] | None = None

    def acquire(self) -> bool:
        """Acquire the lock without waiting, or keep it. Creates the folder if necessary.

        Returns:
            False if another writer holds the lock.

        Raises:
            OSError: The folder or the lock file cannot be created.
        """
        # Imported in the writer's thread, so that the window opens sooner.
        from filelock import FileLock, Timeout  # noqa: PLC0415 - see above

        resolve_output(self._path).parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        if self._lock is None:
            self._lock = FileLock(self._path, timeout=0, thread_local=False)
        if self._lock.is_locked:
            if self._inode == inode_of(self._path):
                return True
            # The lock file was deleted, so another process could lock a new one of the same name.
            self._lock.release()
        try:
            self._lock.acquire()
        except Timeout:
            return False
        self._inode = inode_of(self._path)
        return True

    def release(self) -> None:
        """Release the lock if it is held."""
        if self._lock is not None:
            self._lock.release()


def is_locked(path: Path) -> bool:
    """Return whether any process, including this one, holds the `WriterLock` of this file. Raises OSError."""
    if not Path(f"{path}{LOCK}").exists():
        return False
    lock = WriterLock(path)
    try:
        return not lock.acquire()
    finally:
        lock.release()


def remove_lock(path: Path) -> None:
    """Delete the lock file that belongs to `path`, and ignore errors. No process must hold the lock."""
    with suppress(OSError):
        Path(f"{path}{LOCK}").unlink(missing_ok=True)


def inode_of(path: Path) -> tuple[int, int] | None:
    """Return device and inode, which differ between files that had the same name. None if there is no file."""
    try:
        found = path.stat()
    except OSError:
        return None
    return found.st_dev, found.st_ino
