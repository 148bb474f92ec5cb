"""Format tracebacks for the log without leaking sensitive data.

Exception messages may contain passwords, host names or cluster messages, so the output includes only exception types
and code locations, never messages or variables.
"""

import errno
import sys
import traceback
from collections.abc import Iterator
from pathlib import Path
from types import TracebackType
from typing import Final

MAX_ERRORS: Final = 20
"""Maximum number of exceptions in a traceback, including causes and members of exception groups."""
OUTER_FRAMES: Final = 10
INNER_FRAMES: Final = 40
"""Number of innermost frames kept when a long traceback is truncated. `OUTER_FRAMES` are kept at the other end."""


def error_identity(error: BaseException) -> str:
    """Return a key for recognising a repeated error: its type and the line of code that raised it."""
    frames = _frames(error.__traceback__)
    return f"{error_kind(error)} {frames[-1] if frames else ''}"


def error_kind(error: BaseException) -> str:
    """Return a short label for an error, such as `OSError ENOSPC` or `NameError foo`.

    The label is the class name, plus the errno or the name that was not found. It is safe to log, because it does not
    include the error's message.
    """
    name = type(error).__name__
    match error:
        case OSError(errno=int(number)):
            return f"{name} {errno.errorcode.get(number, number)}"
        case AttributeError(name=str(missing)) | NameError(name=str(missing)) | ImportError(name=str(missing)):
            return f"{name} {missing}"
        case _:
            return name


def traceback_text(error: BaseException) -> str:
    """Return the types and tracebacks of an error and its causes, without the messages, which can hold secrets."""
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
    """Return the location of each stack frame, outermost first."""
    return [
        f"{_short_file_name(frame.f_code.co_filename)}:{line} {frame.f_code.co_qualname}"
        for frame, line in traceback.walk_tb(trace)
    ]


def _short_file_name(path: str) -> str:
    """Return a source file's path relative to `sys.path`, since the absolute path could reveal the username."""
    for root in sorted(filter(None, sys.path), key=len, reverse=True):
        if Path(path).is_relative_to(root):
            return Path(path).relative_to(root).as_posix()
    return Path(path).name
