"""What the commands have in common: output, progress, exit codes, errors, and signals that ask the program to exit."""

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, IntEnum, auto
from types import FrameType
from typing import Any, Final, TextIO, TypeVar

from helios_desktop.core.system.atomic_file import IsCancelled, Progress, in_background
from helios_desktop.core.system.process import exit_signals
from helios_desktop.core.system.terminal import escaped, unescaped

_WAKE_UP_INTERVAL_S: Final = 0.2
_HANDLERS_AFTER_FIRST_SIGNAL: Final[dict[str, Any]] = {
    "SIGINT": signal.default_int_handler,
    # A closing terminal often sends it twice, and the files must still be finished.
    "SIGHUP": signal.SIG_IGN,
}


class ExitCode(IntEnum):
    """The exit codes of all commands. `--help` and docs/commands.md list them."""

    SUCCESS = 0
    FAILURE = 1  # a file error, or any other that has no code of its own
    USAGE = 2
    CANNOT_CONNECT = 3
    CREDENTIALS_REFUSED = 4
    NOT_ADMIN = 5
    NO_STATUS = 6
    INTERRUPTED = 130  # Ctrl-C
    TERMINATED = 143


class CommandError(Exception):
    """The command cannot continue. The message is a sentence for the user, without secrets."""

    def __init__(self, code: ExitCode, sentence: str) -> None:
        super().__init__(sentence)
        self.code = code


class StopReason(Enum):
    """Why a command stopped."""

    FINISHED = auto()
    INTERRUPTED = auto()  # Ctrl-C
    TERMINATED = auto()  # any other signal
    FAILED = auto()
    OUTPUT_CLOSED = auto()
    CREDENTIALS_REFUSED = auto()  # by every gateway


@dataclass(frozen=True)
class CommandResult:
    """How a command ended. `error` is set if it failed."""

    reason: StopReason
    error: CommandError | None = None

    @property
    def code(self) -> ExitCode:
        """The exit code."""
        if self.error is not None:
            return self.error.code
        match self.reason:
            case StopReason.INTERRUPTED:
                return ExitCode.INTERRUPTED
            case StopReason.TERMINATED:
                return ExitCode.TERMINATED
            case StopReason.CREDENTIALS_REFUSED:
                return ExitCode.CREDENTIALS_REFUSED
            case _:
                return ExitCode.SUCCESS


@contextlib.contextmanager
def caught_signals(on_signal: Callable[[CommandResult], None]) -> Iterator[None]:
    """Call `on_signal` on the running loop for each of `exit_signals`, with the result of a command that it stops.

    If a signal is sent twice, it has its usual effect. Only SIGHUP is ignored after the first one, until the process
    exits.
    """
    # Not `loop.add_signal_handler`: a second signal must work even if a write to a full pipe blocks the loop.
    loop = asyncio.get_running_loop()

    def interrupt(number: int, _frame: FrameType | None) -> None:
        received = signal.Signals(number)
        signal.signal(number, _HANDLERS_AFTER_FIRST_SIGNAL.get(received.name, signal.SIG_DFL))
        reason = StopReason.INTERRUPTED if received == signal.SIGINT else StopReason.TERMINATED
        loop.call_soon_threadsafe(on_signal, CommandResult(reason))

    timer: asyncio.TimerHandle

    def wake_up() -> None:
        # Python calls `interrupt` only when the loop wakes up, so a signal just before the loop sleeps would be late.
        nonlocal timer
        timer = loop.call_later(_WAKE_UP_INTERVAL_S, wake_up)

    timer = loop.call_later(_WAKE_UP_INTERVAL_S, wake_up)
    before = {number: signal.signal(number, interrupt) for number in exit_signals()}
    try:
        yield
    finally:
        timer.cancel()
        for number, handler in before.items():
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, handler)


T = TypeVar("T")
_CLEAR_LINE: Final = "\r\x1b[K"


class Output:
    """Collects the lines of one turn of the event loop, and writes them together.

    After the first error, nothing more is written, and `on_closed` is called. A closed pipe is not a failure of the
    command, but a full disk is.
    """

    def __init__(self, stream: TextIO, on_closed: Callable[[CommandResult], None]) -> None:
        self._stream = stream
        self._on_closed = on_closed
        self._lines: list[str] = []
        self._is_closed = False
        self._encoding = stream.encoding or "utf-8"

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
        text = "\n".join(self._lines) + "\n"
        self._lines.clear()
        try:
            # Characters that the encoding does not have become question marks.
            self._stream.write(text.encode(self._encoding, "replace").decode(self._encoding))
            self._stream.flush()
        except BrokenPipeError:
            self._close(None)
        except OSError as error:
            sentence = f"Cannot write the output: {error.strerror}. Choose another destination."
            self._close(CommandError(ExitCode.FAILURE, sentence))

    def _close(self, error: CommandError | None) -> None:
        self._is_closed = True
        # The interpreter flushes the stream once more at exit, which must not fail.
        with contextlib.suppress(OSError):
            null = os.open(os.devnull, os.O_WRONLY)
            os.dup2(null, self._stream.fileno())
            os.close(null)
        self._on_closed(CommandResult(StopReason.OUTPUT_CLOSED, error))


def write_all(stream: TextIO, lines: Iterable[str]) -> None:
    """Write these lines, given without their line ends. Raises `CommandError`, except for a closed pipe."""
    results: list[CommandResult] = []
    output = Output(stream, results.append)
    for line in lines:
        output.write(line)
    output.flush()
    if results and results[0].error is not None:
        raise results[0].error


def print_message(stream: TextIO, sentence: object) -> None:
    """Write a message of the program, which is no part of the command's output, to standard error."""
    stream.write(f"helios-desktop: {sentence}" + "\n")


def is_utf_8(stream: TextIO) -> bool:
    """Return whether the stream can show all characters."""
    return (stream.encoding or "utf-8").lower() in {"utf-8", "utf8"}


class ProgressLine:
    """The last line of a terminal, which is overwritten again and again. Writes nothing if `stream` is no terminal."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = unescaped(stream)
        self._is_terminal = stream.isatty()
        self._shown = ""

    def show(self, text: str) -> None:
        """Replace the line."""
        if self._is_terminal and text != self._shown:
            self._shown = text
            self._stream.write(_CLEAR_LINE + escaped(text))
            self._stream.flush()

    def clear(self) -> None:
        """Remove the line, so that the next message stands alone."""
        if self._shown:
            self._shown = ""
            self._stream.write(_CLEAR_LINE)
            self._stream.flush()


async def run_job(
    work: Callable[[Progress, IsCancelled], T], activity: str, *, failures: tuple[type[Exception], ...], err: TextIO
) -> T:
    """Run `work` in a thread and return its result. Ctrl-C and SIGTERM cancel it.

    activity: what the terminal shows before the percentage, like "writing"
    failures: exceptions of `work` whose message is a sentence for the user, also if it is cancelled

    Raises `CommandError` with that sentence.
    """
    stopped: list[CommandResult] = []
    line = ProgressLine(err)

    def show(done: float) -> None:
        line.show(f"helios-desktop: {activity} {int(done * 100)} %")

    try:
        with caught_signals(stopped.append):
            return await in_background(work, progress=show, is_cancelled=lambda: bool(stopped))
    except Exception as error:
        # An interrupted job can fail in many ways. They all mean the same.
        if stopped and isinstance(error, (CommandError, *failures)):
            raise CommandError(stopped[0].code, "Cancelled; no file was written.") from None
        if isinstance(error, failures):
            raise CommandError(ExitCode.FAILURE, str(error)) from None
        raise
    finally:
        line.clear()
