"""Cross-platform helpers for clocks, commands, file paths and OS error messages."""

import errno
import os
import re
import shlex
import sys
import time
from collections.abc import Iterable
from pathlib import Path
from typing import Final

# For platform-specific APIs, add a function to this package that checks `sys.platform` directly, as mypy requires.
IS_WINDOWS: Final = sys.platform == "win32"
IS_MACOS: Final = sys.platform == "darwin"
IS_LINUX: Final = sys.platform == "linux"

NO_CONSOLE_WINDOW: Final = 0x0800_0000 if IS_WINDOWS else 0
"""Subprocess `creationflags` (CREATE_NO_WINDOW) that stop Windows from opening a console window."""


def elapsed_ns() -> int:
    """Return monotonic time in nanoseconds, including time spent suspended. Only differences are meaningful.

    `time.monotonic` stops during suspend on Linux and macOS.
    """
    if sys.platform == "win32":
        now_ns = time.perf_counter_ns()
    else:
        now_ns = time.clock_gettime_ns(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
    return now_ns


def split_command(command: str) -> list[str]:
    """Split a command line into arguments, treating backslashes literally on Windows.

    Raises ValueError for an unclosed quote.
    """
    words = shlex.shlex(command, posix=True)
    words.whitespace_split = True
    words.commenters = ""
    words.escape = "" if IS_WINDOWS else "\\"
    return list(words)


def find_windows_program(program: str) -> Path:
    """Locate an executable. Unlike `CreateProcess` and `shutil.which`, never search the working directory.

    Args:
        program: An absolute path, or a file name to look up in `PATH`. The `.exe` suffix is optional.

    Raises:
        FileNotFoundError: The program does not exist, or was given as a relative path.
    """
    path = Path(program)
    if path.is_absolute():
        locations = [path]
    elif path.name == program:
        locations = [Path(folder.strip('"'), program) for folder in os.get_exec_path()]
    else:
        raise FileNotFoundError(errno.ENOENT, "Relative paths are not allowed")

    suffixes = ("", ".exe") if path.suffix else (".exe",)
    for location in filter(Path.is_absolute, locations):
        for suffix in suffixes:
            candidate = Path(f"{location}{suffix}")
            if os.path.isfile(candidate):  # noqa: PTH113 - Path.is_file raises if a PATH folder is inaccessible
                return candidate
    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT))


def join_command(words: Iterable[str]) -> str:
    """Join arguments into a shell command, quoting them so that untrusted text is taken literally.

    Uses PowerShell syntax on Windows, and POSIX shell syntax elsewhere.
    """
    if not IS_WINDOWS:
        return shlex.join(words)
    # PowerShell also treats typographic quotes as string delimiters.
    quoted = ((word, re.sub("(['‘-‛])", r"\1\1", word)) for word in words)
    return " ".join(word if re.fullmatch(r"[\w:./\\-]+", word) else f"'{inside}'" for word, inside in quoted)


def sqlite_uri(path: Path) -> str:
    """Return the `file:` URI of an absolute path for `sqlite3.connect(..., uri=True)`. Network paths work too."""
    return re.sub("^file://(?!/)", "file:////", path.as_uri())


def os_error_message(error: OSError) -> str:
    """Return the system's description of an error, such as "Connection refused", or "" if unavailable.

    Unlike `str(error)`, the result omits the network address that asyncio adds.
    """
    if isinstance(error, ConnectionRefusedError) and error.errno:
        return "Connection refused"
    # On Windows, most errors have the errno for “Invalid argument”.
    if IS_WINDOWS or not error.errno:
        return (error.strerror or "").rstrip(".")
    return os.strerror(error.errno)
