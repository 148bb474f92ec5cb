"""Asks the user at the terminal, while the event loop keeps running: for a password, or to confirm a host key."""

import asyncio
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, nullcontext
from functools import partial
from typing import ClassVar, Final, TextIO

from helios_desktop.core.sources.net.endpoint import Ask, Question
from helios_desktop.core.system.line_input import read_line
from helios_desktop.core.system.terminal import is_in_background, unescaped

CLEAR_LINE: Final = "\r\x1b[K"


def prompt_at(terminal_in: TextIO | None, terminal_out: TextIO | None) -> Ask | None:
    """Return the function that asks the user, or None without a terminal, and in a background job."""
    if terminal_in is None or terminal_out is None or not is_interactive(terminal_in, terminal_out):
        return None
    return Prompt(terminal_in.fileno(), terminal_out)


def is_interactive(terminal_in: TextIO | None, terminal_out: TextIO) -> bool:
    """Return whether both streams are a terminal, and this is not a background job."""
    if terminal_in is None or not (terminal_in.isatty() and terminal_out.isatty()):
        return False
    return not is_in_background(terminal_in.fileno())


def is_asking() -> bool:
    """Return whether a question waits for its answer. Nothing else may be written to the terminal meanwhile."""
    return Prompt.is_open


class Prompt:
    """Asks one question at a time.

    Attributes:
        borrow_terminal: Is entered for each question. A view that fills the terminal replaces it.
    """

    is_open: ClassVar[bool] = False

    def __init__(self, descriptor: int, out: TextIO) -> None:
        self._descriptor = descriptor
        self._out = out
        self._read = partial(read_line, descriptor, out)
        self.borrow_terminal: Callable[[], AbstractAsyncContextManager[None]] = nullcontext
        self._turn = asyncio.Lock()

    async def __call__(self, question: Question) -> str | None:
        """Return the answer. An empty line, Ctrl-D and “no” decline."""
        async with self.borrow_terminal(), self._turn:
            if is_in_background(self._descriptor):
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
