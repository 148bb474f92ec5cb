"""Asks the user at the terminal, while the event loop keeps running: for a password, or to confirm a host key."""

import asyncio
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager, nullcontext, suppress
from typing import Any, ClassVar, Final, TextIO

from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.core.system.terminal import unescaped

if sys.platform == "win32":
    import getpass
else:
    import termios

CLEAR_LINE: Final = "\r\x1b[K"
_MAX_LINE_BYTES: Final = 4096
"""A terminal accepts no longer line."""
_INPUT_MODES, _LOCAL_MODES, _CHARACTERS = 0, 3, 6
"""Positions in the result of `termios.tcgetattr`."""


def prompt_at(terminal_in: TextIO | None, terminal_out: TextIO | None) -> Ask | None:
    """Return the function that asks the user, or None without a terminal, and in a background job."""
    if terminal_in is None or terminal_out is None or not is_interactive(terminal_in, terminal_out):
        return None
    return Prompt(terminal_in.fileno(), terminal_out)


def is_interactive(terminal_in: TextIO | None, terminal_out: TextIO) -> bool:
    """Return whether both streams are a terminal, and this is not a background job."""
    if terminal_in is None or not (terminal_in.isatty() and terminal_out.isatty()):
        return False
    return not _is_in_background(terminal_in.fileno())


def is_asking() -> bool:
    """Return whether a question waits for its answer. Nothing else may be written to the terminal meanwhile."""
    return Prompt.is_open


class Prompt:
    """Asks one question at a time.

    borrow_terminal: is entered for each question. A view that fills the terminal replaces it
    """

    is_open: ClassVar[bool] = False

    def __init__(self, descriptor: int, out: TextIO) -> None:
        self._descriptor = descriptor
        self._out = out
        self.borrow_terminal: Callable[[], AbstractAsyncContextManager[None]] = nullcontext
        self._turn = asyncio.Lock()

    async def __call__(self, question: Question) -> str | None:
        """Return the answer. An empty line, Ctrl-D and “no” decline."""
        async with self.borrow_terminal(), self._turn:
            if _is_in_background(self._descriptor):
                return None
            text = question.text if question.host in question.text else f"{question.host}: {question.text}"
            Prompt.is_open = True
            try:
                unescaped(self._out).write(CLEAR_LINE)
                if question.is_secret:
                    return await self._read(f"{text.rstrip()} ", is_secret=True) or None
                return await self._confirm(f"{text.rstrip()} (yes/no) ")
            finally:
                Prompt.is_open = False

    async def _confirm(self, text: str) -> str | None:
        while (answer := (await self._read(text, is_secret=False)).strip().lower()) not in ("", "n", "no"):
            if answer == "yes":
                return answer
            text = "Type “yes” or “no”: "
        return None

    async def _read(self, text: str, *, is_secret: bool) -> str:
        """Write the text, and return the next line without its end; "" at the end of the input."""
        if sys.platform == "win32":
            return getpass.getpass(text, self._out)  # the loop cannot wait for a console, so this blocks it
        loop, is_readable, line = asyncio.get_running_loop(), asyncio.Event(), b""
        try:
            with _line_input(self._descriptor, echoes=not is_secret):
                self._out.write(text)
                self._out.flush()
                loop.add_reader(self._descriptor, is_readable.set)
                try:
                    await is_readable.wait()
                finally:
                    loop.remove_reader(self._descriptor)
                line = os.read(self._descriptor, _MAX_LINE_BYTES)
        except (OSError, termios.error):
            return ""  # the terminal was closed
        finally:
            if is_secret or not line.endswith(b"\n"):
                with suppress(OSError):
                    self._out.write("\n")
                    self._out.flush()
        return os.fsdecode(line[:-1]) if line.endswith(b"\n") else ""


def _is_in_background(descriptor: int) -> bool:
    """Return whether the system would stop this process if it read from the terminal."""
    try:
        return sys.platform != "win32" and os.tcgetpgrp(descriptor) != os.getpgrp()
    except OSError:
        return False  # it is not the controlling terminal


@contextmanager
def _line_input(descriptor: int, *, echoes: bool) -> Iterator[None]:
    """Let the terminal collect one line.

    What was typed before is discarded, since it is no answer. So is the rest at the end, or the shell would get a
    part of a password.
    """
    before, modes = termios.tcgetattr(descriptor), termios.tcgetattr(descriptor)
    modes[_INPUT_MODES] |= termios.ICRNL
    modes[_LOCAL_MODES] |= termios.ICANON | termios.ECHO
    if not echoes:
        modes[_LOCAL_MODES] &= ~(termios.ECHO | termios.ECHONL)
        # After Ctrl-Z and `fg`, the terminal would show the secret.
        modes[_CHARACTERS][termios.VSUSP] = os.fpathconf(descriptor, "PC_VDISABLE")
    _discard_input_and_set(descriptor, modes)
    try:
        yield
    finally:
        with suppress(termios.error):  # the terminal was closed
            _discard_input_and_set(descriptor, before)


def _discard_input_and_set(descriptor: int, modes: list[Any]) -> None:
    termios.tcflush(descriptor, termios.TCIFLUSH)  # Linux's TCSAFLUSH misses keys that the driver still holds
    termios.tcsetattr(descriptor, termios.TCSAFLUSH, modes)
