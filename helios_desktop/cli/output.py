"""CLI output helpers: buffered line output, status messages and progress display."""

import asyncio
import json
import os
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Final, TextIO, cast

import msgspec

from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode, StopReason
from helios_desktop.cli.prompt import CLEAR_LINE
from helios_desktop.cli.signals import caught_signals
from helios_desktop.core.journal.files import CancelledError, RecordingError
from helios_desktop.core.model.event_filter import PatternError
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.core.system.command_line import OutputError, is_utf_8, write_output
from helios_desktop.core.system.terminal import EscapingStream, escaped, unescaped
from helios_desktop.core.system.threads import Progress, run_with_progress
from helios_desktop.core.text.formatting import plain_numbers, share_text
from helios_system.streams import BackgroundStream

_JOB_ERRORS: Final = (RecordingError, ExportError, PatternError, CancelledError)


class Output:
    """Buffered line writer that flushes once per event loop iteration.

    After the first write error, it calls `on_closed` and discards further output. A broken pipe does not count as a
    command failure, but a full disk does.
    """

    def __init__(self, stream: TextIO, on_closed: Callable[[CommandResult], None]) -> None:
        self.stream = stream
        self._on_closed = on_closed
        self._lines: list[str] = []
        self._is_closed = False

    def write(self, line: str) -> None:
        """Queue a line, without its trailing newline, for the next flush."""
        if self._is_closed:
            return
        if not self._lines:
            asyncio.get_running_loop().call_soon(self.flush)
        self._lines.append(line)

    def flush(self) -> None:
        """Write the buffered lines immediately."""
        if self._is_closed:
            return
        lines, self._lines = self._lines, []
        if (result := _write(self.stream, lines)) is not None:
            self._is_closed = True
            self._on_closed(result)


@contextmanager
def unblocked(stream: TextIO) -> Iterator[TextIO]:
    """Yield a version of `stream` whose writes never block. Leaving the block waits until all text is written."""
    background = BackgroundStream(unescaped(stream))
    try:
        yield cast("TextIO", EscapingStream(cast("TextIO", background)))
    finally:
        background.drain()


def is_blocked(stream: TextIO) -> bool:
    """Return whether a stream from `unblocked` is still waiting to write earlier text."""
    background = unescaped(stream)
    return isinstance(background, BackgroundStream) and background.is_blocked


def write_all(stream: TextIO, lines: Iterable[str]) -> None:
    """Write each line followed by a newline. Raises `CommandError` for write errors other than a broken pipe."""
    result = _write(stream, lines)
    if result is not None and result.error is not None:
        raise result.error


def _write(stream: TextIO, lines: Iterable[str]) -> CommandResult | None:
    """Write and flush the lines. Return None on success, or the result that the command should stop with."""
    try:
        is_open = write_output(stream, "".join(f"{line}\n" for line in lines))
    except OutputError as error:
        return CommandResult(StopReason.OUTPUT_CLOSED, CommandError(ExitCode.FAILURE, error.message))
    return None if is_open else CommandResult(StopReason.OUTPUT_CLOSED)


def json_text(value: object, stream: TextIO, *, is_verbatim: bool = False) -> str:
    """Encode `value` as one line of JSON. Non-ASCII characters are escaped unless `stream` uses UTF-8.

    No-break spaces and minus signs in numbers become ASCII, unless `is_verbatim` is set for a server's data.
    """
    text = msgspec.json.encode(value).decode()
    # The output stream would replace these characters if they were not escaped.
    text = text.replace("\xa0", "\\u00a0").replace("\u2212", "\\u2212") if is_verbatim else plain_numbers(text)
    return text if is_utf_8(stream) else json.dumps(msgspec.json.decode(text))


def print_message(stream: TextIO, message: object) -> None:
    """Write a diagnostic message, prefixed with the program name. `stream` is normally stderr."""
    stream.write(f"helios-desktop: {message}\n")


def print_exit_message(stream: TextIO, result: CommandResult) -> None:
    """Print the command's error, if any.

    After Ctrl-C, print a newline to end the line on which the terminal echoed ^C.
    """
    if result.error is not None:
        print_message(stream, result.error)
    elif result.reason is StopReason.INTERRUPTED and stream.isatty():
        stream.write("\n")
    stream.flush()


def has_colours() -> bool:
    """Return whether stdout is a terminal and `NO_COLOR` is unset or empty."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


class ProgressLine:
    """A status line that is updated in place. Does nothing if the stream is not a terminal."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = unescaped(stream)
        self._is_terminal = stream.isatty()
        self._shown = ""

    def show(self, text: str) -> None:
        """Replace the progress line with `text`."""
        if self._is_terminal and text != self._shown and not is_blocked(self._stream):
            self._shown = text
            self._stream.write(CLEAR_LINE + escaped(text))
            self._stream.flush()

    def clear(self) -> None:
        """Erase the progress line so that other output can be printed."""
        if self._shown:
            self._shown = ""
            self._stream.write(CLEAR_LINE)
            self._stream.flush()


async def run_job[T](work: Callable[[Progress], T], activity: str, *, err: TextIO) -> T:
    """Run `work` in a thread and return its result. Ctrl-C and SIGTERM cancel it.

    Args:
        work: Called with a progress callback (0 to 1).
        activity: Label shown before the percentage, such as "writing".
        err: The stream for the progress line.

    Raises:
        CommandError: `work` raised a user-facing error or was cancelled.
    """
    stopped: list[CommandResult] = []
    line = ProgressLine(err)

    def show(done: float) -> None:
        line.show(f"helios-desktop: {activity} {share_text(int(done * 100)) if done else ''}".rstrip())

    try:
        with caught_signals(stopped.append):
            return await run_with_progress(work, progress=show, should_stop=lambda: bool(stopped))
    except Exception as error:
        # Interrupting a job can cause various errors. Report them all as a cancellation.
        if stopped and isinstance(error, (CommandError, *_JOB_ERRORS)):
            raise CommandError(stopped[0].code, "Cancelled; no file was written.") from None
        if isinstance(error, _JOB_ERRORS):
            raise CommandError(ExitCode.FAILURE, str(error)) from None
        raise
    finally:
        line.clear()
