"""Read a password from the terminal."""

import asyncio
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final, TextIO

_MAX_LINE_BYTES: Final = 4096
"""Maximum line length that a terminal accepts."""
# Positions in the result of `termios.tcgetattr`
_INPUT_MODES: Final = 0
_LOCAL_MODES: Final = 3
_CHARACTERS: Final = 6

if sys.platform == "win32":
    import getpass

    async def read_password(_descriptor: int, out: TextIO, text: str) -> str:
        """Show a prompt and read one line without echo. Blocks the event loop, which cannot poll a console."""
        return getpass.getpass(text, out)
else:
    import termios

    async def read_password(descriptor: int, out: TextIO, text: str) -> str:
        """Show a prompt, and read one line without echo. Input from before the prompt is discarded.

        Args:
            descriptor: The file descriptor of the terminal.
            out: The stream for the prompt.
            text: The prompt.

        Returns:
            The line without its newline, or "" on EOF or if the terminal was closed.
        """
        loop = asyncio.get_running_loop()
        is_readable = asyncio.Event()
        try:
            with _line_input(descriptor):
                out.write(text)
                out.flush()

                loop.add_reader(descriptor, is_readable.set)
                try:
                    await is_readable.wait()
                finally:
                    loop.remove_reader(descriptor)
                line = os.read(descriptor, _MAX_LINE_BYTES)
        except (OSError, termios.error):
            return ""  # the terminal was closed
        finally:
            with suppress(OSError):
                out.write("\n")
                out.flush()

        return os.fsdecode(line[:-1]) if line.endswith(b"\n") else ""

    @contextmanager
    def _line_input(descriptor: int) -> Iterator[None]:
        """Temporarily put the terminal in canonical mode with echo disabled.

        Pending input is discarded on entry, because it predates the prompt. It is discarded again on exit, so that the
        shell never receives part of a password.
        """
        before = termios.tcgetattr(descriptor)
        modes = termios.tcgetattr(descriptor)
        modes[_INPUT_MODES] |= termios.ICRNL
        modes[_LOCAL_MODES] |= termios.ICANON
        modes[_LOCAL_MODES] &= ~(termios.ECHO | termios.ECHONL)
        # Disable Ctrl-Z, because the terminal would echo the password after `fg`.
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
