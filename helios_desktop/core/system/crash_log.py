"""Saves unhandled errors as crash reports, which the user can attach to a bug report.

The message of an error can quote a password, a host name or a message from the cluster. So a crash report has only the
types of the errors and the lines of code that led to them, never a message or a variable.
"""

import asyncio
import contextlib
import errno
import faulthandler
import logging
import os
import platform
import re
import sys
import threading
import traceback
from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from types import TracebackType
from typing import Any, Final

import platformdirs

from helios_desktop.core.config.saved_clusters import APPLICATION
from helios_desktop.core.system.version import DISTRIBUTION, program_version

MAX_REPORTS: Final = 5
MAX_REPORT_LENGTH: Final = 64 * 1024
"""In characters. The rest is cut off."""
MAX_ERRORS: Final = 20
"""In one report: the causes of an error, and the members of an exception group."""
OUTER_FRAMES: Final = 10
INNER_FRAMES: Final = 40
"""The middle of a longer traceback, for example of an endless recursion, is left out."""
_MAX_EMPTY_FILES: Final = 20
"""Each running process has one empty `_FATAL` file. Killed processes leave theirs behind."""
_NEW: Final = ".new.txt"
_SEEN: Final = ".txt"
_FATAL: Final = ".watch"
"""The file to which the interpreter writes a traceback if a native library crashes it."""
_FILE_NAME: Final = re.compile(r'File "([^"]*)"')

Notify = Callable[[str], None]
_log = logging.getLogger(__name__)


class CrashLog:
    """The crash reports of one user. No method raises an error, because that would hide the original one."""

    def __init__(self, folder: Path | None = None) -> None:
        self.folder = folder or Path(platformdirs.user_state_dir(APPLICATION, appauthor=False)) / "faults"
        self._saved: set[str] = set()

    @property
    def log(self) -> Path:
        """The path of the program's log file."""
        return self.folder.with_name("helios-desktop.log")

    def reports(self) -> tuple[Path, ...]:
        """Return all crash reports, oldest first."""
        self._convert_fatal_errors()
        return self._reports()

    def unseen(self) -> tuple[Path, ...]:
        """Return the crash reports that the user has not seen yet."""
        return tuple(path for path in self.reports() if path.name.endswith(_NEW))

    def mark_seen(self) -> None:
        """Mark all crash reports as seen."""
        for path in self.unseen():
            with contextlib.suppress(OSError):
                path.replace(path.with_name(path.name.removesuffix(_NEW) + _SEEN))

    def delete_all(self) -> None:
        """Delete all crash reports."""
        _delete(self.reports())

    def report(self, error: BaseException, notify: Notify) -> None:
        """Log the error and save a crash report. Call `say` with a message, but only once for the same error."""
        _log.error("unhandled error", exc_info=error)
        if self.save(error):
            notify(error_message(error))

    def save(self, error: BaseException) -> bool:
        """Save a crash report. Return False if this process has already saved one for the same error."""
        identity = error_identity(error)
        if identity in self._saved:
            return False
        self._saved.add(identity)
        self._write(datetime.now(UTC), error_text(error))
        return True

    @contextlib.contextmanager
    def caught(self, notify: Notify) -> Iterator[None]:
        """Save errors that no other code handles, also those of threads and of native libraries.

        `say` gets a message for each, and can be called in any thread.
        """
        before = sys.excepthook, threading.excepthook

        def handle_error(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
            if isinstance(error, Exception):
                self.report(error, notify)
            else:
                before[0](kind, error, trace)

        def handle_thread_error(details: threading.ExceptHookArgs) -> None:
            if isinstance(details.exc_value, Exception):
                self.report(details.exc_value, notify)

        sys.excepthook, threading.excepthook = handle_error, handle_thread_error
        try:
            with self._fatal_errors_saved():
                yield
        finally:
            sys.excepthook, threading.excepthook = before

    def handler(self, notify: Notify) -> Callable[[asyncio.AbstractEventLoop, dict[str, Any]], None]:
        """Return an exception handler for the event loop. It gets the errors of callbacks and of Qt slots."""

        def handle(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
            error = context.get("exception")
            if isinstance(error, BaseException):
                self.report(error, notify)
            else:
                loop.default_exception_handler(context)

        return handle

    def _reports(self) -> tuple[Path, ...]:
        return tuple(files_in(self.folder, f"*{_SEEN}"))

    def _write(self, at: datetime, text: str) -> None:
        heading = (
            f"{DISTRIBUTION} {program_version()}, Python {platform.python_version()}, {platform.platform()}\n"
            f"{at.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ}\n\n"
        )
        with contextlib.suppress(OSError):
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            path = self.folder / f"{at:%Y-%m-%dT%H-%M-%S-%f}{_NEW}"
            path.write_text((heading + text)[:MAX_REPORT_LENGTH], encoding="utf-8", errors="backslashreplace")
            path.chmod(0o600)
            _delete(self._reports()[:-MAX_REPORTS])

    @contextlib.contextmanager
    def _fatal_errors_saved(self) -> Iterator[None]:
        """Let the interpreter write a traceback if a native library crashes it.

        The file must be open before that, because the interpreter cannot open one any more.
        """
        path = self.folder / f"{datetime.now(UTC):%Y-%m-%dT%H-%M-%S-%f}-{os.getpid()}{_FATAL}"
        try:
            self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            file = path.open("w", encoding="utf-8")
        except OSError:
            yield
            return
        with file:
            faulthandler.enable(file)
            try:
                yield
            finally:
                faulthandler.disable()
        _delete((path,))

    def _convert_fatal_errors(self) -> None:
        """Make crash reports of the tracebacks that crashed interpreters wrote."""
        empty = []
        for path in files_in(self.folder, f"*{_FATAL}"):
            with contextlib.suppress(OSError):
                text = path.read_text(encoding="utf-8", errors="replace")
                if not text:
                    empty.append(path)
                    continue
                at = datetime.fromtimestamp(path.stat().st_mtime, UTC)
                path.unlink()
                self._write(at, _FILE_NAME.sub(lambda found: short_file_name(found[1]), text))
        _delete(empty[:-_MAX_EMPTY_FILES])


def _delete(paths: Iterable[Path]) -> None:
    for path in paths:
        with contextlib.suppress(OSError):
            path.unlink()


def files_in(folder: Path, pattern: str) -> list[Path]:
    """Return the matching files in order, none if the folder cannot be read."""
    try:
        return sorted(folder.glob(pattern))
    except OSError:  # only before Python 3.13
        return []


def error_message(error: BaseException) -> str:
    """Return the message that the user sees when an unhandled error occurs."""
    return f"Internal error ({error_kind(error)}). A crash report without your data was saved."


def error_identity(error: BaseException) -> str:
    """Return the type of the error and the line that raised it, which are equal for the same error."""
    frames = _frames(error.__traceback__)
    return f"{error_kind(error)} {frames[-1] if frames else ''}"


def error_kind(error: BaseException) -> str:
    """Return the type of the error, with an errno or a missing name, which come from code and not from data."""
    name = type(error).__name__
    match error:
        case OSError(errno=int(number)):
            return f"{name} {errno.errorcode.get(number, number)}"
        case AttributeError(name=str(missing)) | NameError(name=str(missing)) | ImportError(name=str(missing)):
            return f"{name} {missing}"
        case _:
            return name


def error_text(error: BaseException) -> str:
    """Return the error and its causes with their tracebacks, the last error first."""
    return "\n".join(_error_lines(error)) + "\n"


def _error_lines(first: BaseException) -> Iterator[str]:
    waiting: list[tuple[str, BaseException]] = [("", first)]
    seen: set[int] = set()
    while waiting and len(seen) < MAX_ERRORS:
        relation, error = waiting.pop(0)
        if id(error) in seen:
            continue
        seen.add(id(error))
        yield f"{relation}{error_kind(error)}"
        frames = _frames(error.__traceback__)
        omitted = len(frames) - OUTER_FRAMES - INNER_FRAMES
        if omitted > 0:
            frames[OUTER_FRAMES:-INNER_FRAMES] = [f"… {omitted} more …"]
        yield from (f"  {frame}" for frame in frames)
        if isinstance(error, BaseExceptionGroup):
            waiting.extend(("one of them: ", member) for member in error.exceptions)
        if error.__cause__ is not None:
            waiting.append(("caused by: ", error.__cause__))
        elif error.__context__ is not None and not error.__suppress_context__:
            waiting.append(("while handling: ", error.__context__))


def _frames(trace: TracebackType | None) -> list[str]:
    """Return the lines of code, from the outermost call to the one that raised the error."""
    return [
        f"{short_file_name(frame.f_code.co_filename)}:{line} {frame.f_code.co_qualname}"
        for frame, line in traceback.walk_tb(trace)
    ]


def short_file_name(path: str) -> str:
    """Return the path of a source file relative to `sys.path`, because the rest can contain the user's name."""
    for root in sorted(filter(None, sys.path), key=len, reverse=True):
        if Path(path).is_relative_to(root):
            return Path(path).relative_to(root).as_posix()
    return Path(path).name
