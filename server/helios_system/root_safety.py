"""Reject paths controlled by other users when running as root.

The checks do nothing for non-root users or on Windows. They use ownership and permission bits, and do not read access
control lists (ACLs). Write access granted by an ACL can only be detected if it also shows in the group permission bits.
"""

import errno
import os
import sqlite3
import stat
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import BinaryIO, Final

_MAX_LINKS: Final = 40
"""Maximum number of symlinks followed when resolving a path, as on Linux."""
_FOLDERS: Final = {
    "XDG_CONFIG_HOME": ".config",
    "XDG_DATA_HOME": ".local/share",
    "XDG_STATE_HOME": ".local/state",
    "XDG_CACHE_HOME": ".cache",
}
"""XDG Base Directory variables and their defaults relative to the home directory."""


class UntrustedError(OSError):
    """Raised when a process running as root encounters a path that another user controls.

    Args:
        reason: Completes the message "the program runs as root, and …", such as "another user can change /tmp/x".
    """

    def __init__(self, reason: str) -> None:
        super().__init__(errno.EINVAL, f"the program runs as root, and {reason}")

    def __str__(self) -> str:
        return str(self.strerror)


def user_id() -> int | None:
    """Return the effective user ID, or None on Windows."""
    if sys.platform == "win32":
        user = None
    else:
        user = os.geteuid()
    return user


def is_root() -> bool:
    """Return whether this process runs as root."""
    return user_id() == 0


def ignore_untrusted_folders(program: str) -> None:
    """When running as root, ignore home, XDG and temporary directories that other users can modify.

    Prints a warning to stderr. Modifies `os.environ`, so the change also applies to Qt, the keyring and subprocesses
    such as the user's alert command.

    Args:
        program: The program name to prefix the warning with.
    """
    if not is_root():
        return

    environment = os.environ
    ignored = [name for name in _FOLDERS if environment.get(name) and not _is_trusted_folder(Path(environment[name]))]
    ignored += [
        name for name in ("TMPDIR", "TEMP", "TMP") if environment.get(name) and _untrusted_part(environment[name])
    ]
    for name in ignored:
        del environment[name]

    home = Path.home()
    if not all(_is_trusted_folder(home / default) for name, default in _FOLDERS.items() if not environment.get(name)):
        ignored.insert(0, "HOME")
        environment["HOME"] = str(Path("~root").expanduser())
        # The GUI still has to reach the user's display, as after `ssh -X`.
        environment.setdefault("XAUTHORITY", str(home / ".Xauthority"))

    if ignored:
        names = ", ".join(ignored)
        print(f"{program}: as root, folders that another user can change are ignored: {names}.", file=sys.stderr)


def is_trusted(path: Path) -> bool:
    """Return whether a path is trusted. False only if running as root and another user can modify any component."""
    return not is_root() or _untrusted_part(path) is None


def check_trusted(path: Path) -> None:
    """Raise `UntrustedError` if running as root and another user can modify any component of the path.

    Call this before reading a file that controls the application's behaviour.
    """
    if is_root() and (part := _untrusted_part(path)) is not None:
        raise UntrustedError(f"another user can change {part}")


def check_owner(path: Path) -> None:
    """If this process runs as root, check that root owns `path`. A symbolic link is not followed.

    Raises:
        UntrustedError: Another user owns the file, folder or link.
        OSError: The path does not exist or cannot be examined.
    """
    if is_root() and path.lstat().st_uid != 0:
        raise UntrustedError(f"{path} belongs to another user")


def resolve_output(path: Path) -> Path:
    """Resolve an output path to an absolute path without symlinks.

    Directories owned by other users are allowed.

    Raises:
        UntrustedError: The process runs as root, and the path contains a symlink that another user could have planted.
    """
    if not is_root():
        return path.resolve()
    resolved = Path("/")
    for resolved, status in _walk(path):
        if status is None or not stat.S_ISLNK(status.st_mode):
            continue
        if status.st_uid != 0 or _is_writable_by_others(resolved.parent.stat()):
            raise UntrustedError(f"{resolved} is a link of another user")
    return resolved


def open_secret(path: Path) -> BinaryIO:
    """Open a secret file whose contents will be sent to a server.

    Files owned by other users are allowed.

    Raises:
        UntrustedError: The process runs as root, and the path contains a symlink that another user could have planted.
            Such a link could leak any file.
        OSError: The file cannot be opened.
    """
    # A different name implies a root-owned link such as /dev/stdin, which may point to a pipe that has no path.
    if sys.platform != "win32" and is_root() and (resolved := resolve_output(path)).name == path.name:
        return open(resolved, "rb", opener=lambda name, flags: os.open(name, flags | os.O_NOFOLLOW))
    return path.open("rb")


def keep_permissions(old: Path, new_descriptor: int) -> None:
    """Copy a file's permission bits to its replacement. Does nothing on Windows.

    Args:
        old: The file to be replaced. Nothing is copied unless it is an existing regular file. When running as root, the
            file must also be owned by root.
        new_descriptor: The file descriptor of the open replacement.

    Raises:
        OSError: The permissions cannot be read or set.
    """
    with suppress(FileNotFoundError):
        status = old.lstat()
        if sys.platform != "win32" and stat.S_ISREG(status.st_mode) and not (is_root() and status.st_uid):
            os.fchmod(new_descriptor, status.st_mode & 0o777)


def give_to_owner_of(folder: Path, descriptor: int) -> None:
    """Set an open file's owner and group to match `folder`, if running as root. Raises OSError on failure."""
    if sys.platform != "win32" and is_root():
        status = folder.stat()
        os.fchown(descriptor, status.st_uid, status.st_gid)


def check_opened(connection: sqlite3.Connection, resolved: Path) -> None:
    """Verify that SQLite opened the intended file.

    This detects a symlink that was swapped in after the path was resolved. Does nothing unless running as root.

    Args:
        connection: The new connection.
        resolved: The absolute, symlink-free path that was passed to SQLite, from `resolve_output`.

    Raises:
        UntrustedError: SQLite opened a different file. The connection is closed first.
    """
    if is_root():
        connection.text_factory = os.fsdecode
        (_number, _name, opened) = connection.execute("PRAGMA database_list").fetchone()
        connection.text_factory = str
        if Path(opened) != resolved:
            connection.close()
            raise UntrustedError(f"{resolved} is a link of another user")


def _is_trusted_folder(folder: Path) -> bool:
    return _untrusted_part(folder / "helios-desktop") is None


def _untrusted_part(path: Path | str) -> Path | None:
    """Return the first component of `path` that another user can modify or create, or None."""
    for part, status in _walk(Path(path)):
        if status is None:
            # The sticky bit only protects existing entries.
            if os.path.isdir(part.parent) and part.parent.stat().st_mode & stat.S_ISVTX:  # noqa: PTH112 - never raises
                return part.parent
        elif _is_writable_by_others(status):
            return part
    return None


def _is_writable_by_others(status: os.stat_result) -> bool:
    mode = status.st_mode
    if status.st_uid != 0:
        return True
    if stat.S_ISLNK(mode) or stat.S_ISCHR(mode) or (stat.S_ISDIR(mode) and mode & stat.S_ISVTX):
        return False  # e.g. /dev/null and /tmp, where other users cannot replace root's entries
    return bool(mode & stat.S_IWOTH or (mode & stat.S_IWGRP and status.st_gid != 0))


def _walk(path: Path) -> Iterator[tuple[Path, os.stat_result | None]]:
    """Resolve `path` one component at a time, following symlinks as the kernel does.

    Yields each visited path with its `lstat` result, which is None if the path is missing. The final target comes last.
    """
    current = Path("/")
    remaining = list(path.absolute().parts[1:])
    links = 0
    while remaining:
        name = remaining.pop(0)
        part = current.parent if name == ".." else current / name
        try:
            status = part.lstat()
        except OSError, ValueError:  # ValueError: the path contains a null character
            status = None
        yield part, status

        if status is not None and stat.S_ISLNK(status.st_mode) and links < _MAX_LINKS:
            links += 1
            target = current / part.readlink()
            remaining = [*target.parts[1:], *remaining]
            current = Path("/")
        else:
            current = part
