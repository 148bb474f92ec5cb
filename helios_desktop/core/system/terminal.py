"""Set up the standard streams and escape control characters in all output.

Names from clusters, recordings and files are untrusted: an escape sequence could clear the screen or hide a line.
"""

import io
import os
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from pathlib import Path
from typing import Any, Final, TextIO

from helios_desktop.core.text.formatting import plain_numbers

if sys.platform == "win32":
    import ctypes
    import msvcrt

_CONSOLE_MODE: Final = 0b111
"""Windows console mode: the two default flags plus ENABLE_VIRTUAL_TERMINAL_PROCESSING."""
_CONTROL: Final = re.compile(
    "[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff\ufeff\ufff0-\ufffb\ufffe\uffff]"
)


class _StandardError(io.FileIO):
    """Raw stderr stream that ignores write errors.

    The terminal may close while the process is finalizing its files, and a failed write to stderr must not interrupt
    that work.
    """

    def write(self, data: Any) -> int:
        """Write the data and return the byte count. A failed write is reported as complete."""
        try:
            return super().write(data) or 0
        except OSError:
            return len(data)


def prepare_streams() -> None:
    """Prepare `sys.stdout` and `sys.stderr`. Call this once, before anything is printed.

    Replaces a missing stream with the null device, and makes Windows streams behave as on Unix. Afterwards, stderr
    ignores write errors unless it is a Windows console.
    """
    # A shell can start the process with closed streams (`>&-`).
    for name in ("stdout", "stderr"):
        if getattr(sys, name) is None:
            setattr(sys, name, Path(os.devnull).open("w", encoding="utf-8"))  # noqa: SIM115 - until the process ends
    adapt_windows_streams()
    errors = sys.stderr
    # Only Python's own stream can write all characters to a Windows console.
    if sys.platform != "win32" or not errors.isatty():
        raw = io.BufferedWriter(_StandardError(errors.fileno(), "w", closefd=False))
        sys.stderr = io.TextIOWrapper(raw, errors.encoding, "backslashreplace", "\n", line_buffering=True)


def adapt_windows_streams() -> None:
    """On Windows, configure stdout and stderr to behave as on Unix. Do nothing on other systems.

    A console gets ANSI colours. A pipe or file gets LF line endings, and UTF-8 unless PYTHONIOENCODING is set.
    """
    if sys.platform == "win32":
        for stream in (sys.stdout, sys.stderr):
            if isinstance(stream, io.TextIOWrapper) and stream.isatty():
                ctypes.windll.kernel32.SetConsoleMode(msvcrt.get_osfhandle(stream.fileno()), _CONSOLE_MODE)
            elif isinstance(stream, io.TextIOWrapper):
                encoding = None if os.environ.get("PYTHONIOENCODING") else "utf-8"
                stream.reconfigure(encoding=encoding, errors=stream.errors, newline="\n")


def has_terminal_stream() -> bool:
    """Return whether stdin, stdout or stderr is a terminal. False when launched from a menu or file manager."""
    return any(_is_terminal(stream) for stream in (sys.stdin, sys.stdout, sys.stderr))


def _is_terminal(stream: TextIO | None) -> bool:
    if stream is None or not stream.isatty():
        return False
    if sys.platform == "win32":
        # On Windows, `isatty` is also true for the null device, but only a console has a mode.
        handle = msvcrt.get_osfhandle(stream.fileno())
        return bool(ctypes.windll.kernel32.GetConsoleMode(handle, ctypes.byref(ctypes.c_ulong())))
    return True


def is_in_background(descriptor: int) -> bool:
    """Return whether this process is a background job of the terminal at `descriptor`.

    A background job is suspended if it reads from its terminal. Returns False on Windows, or if the file descriptor is
    not the controlling terminal.
    """
    try:
        return sys.platform != "win32" and os.tcgetpgrp(descriptor) != os.getpgrp()
    except OSError:
        return False  # it is not the controlling terminal


def escaped(text: str) -> str:
    """Return untrusted text in a form that is safe for a terminal or a pipe.

    Control characters other than newlines and tabs become JSON escapes (see `escaped_controls`). Numbers lose their
    typographic formatting (see `plain_numbers`), so that `grep` finds them.
    """
    return escaped_controls(plain_numbers(text))


def escaped_controls(text: str) -> str:
    """Replace control characters, bidirectional marks and invalid characters with JSON escapes.

    Newlines and tabs are preserved. If the text is JSON, it still decodes to the same value.
    """
    if text.replace("\n", "").isprintable():
        return text  # fast path
    return _CONTROL.sub(lambda found: f"\\u{ord(found[0]):04x}", text)


def escaped_line(text: str) -> str:
    """Escape untrusted text, including its newlines and tabs, for display on a single terminal line."""
    return escaped(text).replace("\n", "\\n").replace("\t", "\\t")


class EscapingStream:
    """Stream wrapper that escapes control characters, so that untrusted text cannot control the terminal.

    Numbers also lose their typographic formatting (see `escaped`).
    """

    def __init__(self, stream: TextIO) -> None:
        self.stream = stream

    def write(self, text: str) -> int:
        """Write the text with its control characters escaped, and return the length of the original text."""
        self.stream.write(escaped(text))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.stream, name)


def unescaped(stream: TextIO) -> TextIO:
    """Unwrap an `EscapingStream`. Any other stream is returned unchanged.

    Use this when escaping would corrupt the output, for example for trusted text with ANSI colour codes.
    """
    return stream.stream if isinstance(stream, EscapingStream) else stream


@contextmanager
def escaped_output() -> Iterator[None]:
    """Within the `with` block, escape control characters written to `sys.stdout` and `sys.stderr` (see `escaped`)."""
    with redirect_stdout(EscapingStream(sys.stdout)), redirect_stderr(EscapingStream(sys.stderr)):
        yield


def printable(text: str) -> str:
    """Replace unprintable characters, including newlines, with spaces, and strip the result."""
    return "".join(character if character.isprintable() else " " for character in text).strip()
