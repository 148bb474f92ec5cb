"""Output of the commands: lines, messages, and the progress of a long job."""

import asyncio
import json
import os
import sys
from collections.abc import Callable, Iterable
from typing import Final, TextIO, TypeVar

import msgspec

from helios_desktop.cli.exit_codes import CommandError, CommandResult, ExitCode, StopReason
from helios_desktop.cli.prompt import CLEAR_LINE
from helios_desktop.cli.signals import caught_signals
from helios_desktop.core.journal.files import CancelledError, RecordingError
from helios_desktop.core.model.event_filter import PatternError
from helios_desktop.core.model.formatting import share_text
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.core.system.command_line import OutputError, is_utf_8, write_output
from helios_desktop.core.system.terminal import escaped, unescaped
from helios_desktop.core.system.threads import Progress, run_with_progress

T = TypeVar("T")

_JOB_ERRORS: Final = (RecordingError, ExportError, PatternError, CancelledError)


class Output:
    """Collects the lines of one turn of the event loop, and writes them together; at a prompt, after the answer.

    After the first error, nothing more is written, and `on_closed` is called. A closed pipe is not a failure of the
    command, but a full disk is.
    """

    def __init__(self, stream: TextIO, on_closed: Callable[[CommandResult], None]) -> None:
        self.stream = stream
        self._on_closed = on_closed
        self._lines: list[str] = []
        self._is_closed = False

    def write(self, line: str) -> None:
        """Write a line, given without its line end, at the end of this turn of the loop."""
        if self._is_closed:
            return
        if not self._lines:
            asyncio.get_running_loop().call_soon(self.flush)
        self._lines.append(line)

    def flush(self) -> None:
        """Write the waiting lines now."""
        if self._is_closed or not self._lines:
            return
        lines, self._lines = self._lines, []
        if (result := _write(self.stream, lines)) is not None:
            self._is_closed = True
            self._on_closed(result)


def write_all(stream: TextIO, lines: Iterable[str]) -> None:
    """Write these lines, given without their line ends. Raises `CommandError`, except for a closed pipe."""
    result = _write(stream, lines)
    if result is not None and result.error is not None:
        raise result.error


def _write(stream: TextIO, lines: Iterable[str]) -> CommandResult | None:
    """Write and flush the lines. If that fails, return how the command ends."""
    try:
        is_open = write_output(stream, "".join(f"{line}\n" for line in lines))
    except OutputError as error:
        return CommandResult(StopReason.OUTPUT_CLOSED, CommandError(ExitCode.FAILURE, error.message))
    return None if is_open else CommandResult(StopReason.OUTPUT_CLOSED)


def json_text(value: object, stream: TextIO) -> str:
    """Return the value as one line of JSON, with only ASCII characters if the stream is not UTF-8."""
    text = msgspec.json.encode(value).decode()
    return text if is_utf_8(stream) else json.dumps(msgspec.json.decode(text))


def print_message(stream: TextIO, message: object) -> None:
    """Write a message of the program, which is not part of the command's output, to standard error."""
    stream.write(f"helios-desktop: {message}\n")


def print_ending(stream: TextIO, result: CommandResult) -> None:
    """Write the error of a command that has stopped, or end the line with the ^C that a terminal shows."""
    if result.error is not None:
        print_message(stream, result.error)
    elif result.reason is StopReason.INTERRUPTED and stream.isatty():
        stream.write("\n")
    stream.flush()


def has_colours() -> bool:
    """Return whether standard output is a terminal whose user wants colours."""
    return sys.stdout.isatty() and not os.environ.get("NO_COLOR")


class ProgressLine:
    """The last line of a terminal, which is overwritten again and again. Other streams get nothing."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = unescaped(stream)
        self._is_terminal = stream.isatty()
        self._shown = ""

    def show(self, text: str) -> None:
        """Replace the line."""
        if self._is_terminal and text != self._shown:
            self._shown = text
            self._stream.write(CLEAR_LINE + escaped(text))
            self._stream.flush()

    def clear(self) -> None:
        """Remove the line, so that the next message stands alone."""
        if self._shown:
            self._shown = ""
            self._stream.write(CLEAR_LINE)
            self._stream.flush()


async def run_job(work: Callable[[Progress], T], activity: str, *, err: TextIO) -> T:
    """Run `work` in a thread and return its result. Ctrl-C and SIGTERM cancel it.

    Args:
        work: Called with a progress callback (0 to 1).
        activity: What the terminal shows before the percentage, like "writing".
        err: The stream for the progress line.

    Raises:
        CommandError: `work` raised an error that has a sentence for the user, or was cancelled.
    """
    stopped: list[CommandResult] = []
    line = ProgressLine(err)

    def show(done: float) -> None:
        line.show(f"helios-desktop: {activity} {share_text(int(done * 100)) if done else ''}".rstrip())

    try:
        with caught_signals(stopped.append):
            return await run_with_progress(work, progress=show, should_stop=lambda: bool(stopped))
    except Exception as error:
        # An interrupted job can fail in many ways. They all mean the same.
        if stopped and isinstance(error, (CommandError, *_JOB_ERRORS)):
            raise CommandError(stopped[0].code, "Cancelled; no file was written.") from None
        if isinstance(error, _JOB_ERRORS):
            raise CommandError(ExitCode.FAILURE, str(error)) from None
        raise
    finally:
        line.clear()
