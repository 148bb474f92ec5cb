"""Prompts on a real pseudo-terminal hide secrets and restore the terminal state."""

import asyncio
import io
import os
from collections.abc import AsyncIterator
from typing import TextIO

import pytest

from helios_desktop.cli.prompt import terminal_prompt
from helios_desktop.core.sources.net.endpoint import Question

termios = pytest.importorskip("termios", reason="Windows has no pseudo-terminals")

PASSWORD = Question("shop", "Password for ada:")


class Terminal:
    """The user's side of a terminal. `screen` accumulates all output."""

    def __init__(self, keyboard: int, stream: TextIO) -> None:
        self.keyboard = keyboard
        self.stream = stream
        self.screen = ""
        self._changed = asyncio.Event()
        prompt = terminal_prompt(stream, stream)
        assert prompt is not None
        self._prompt = prompt

    def read(self) -> None:
        """Append the program's pending output to `screen`."""
        self.screen += os.read(self.keyboard, 4096).decode()
        self._changed.set()

    def ask(self, question: Question) -> asyncio.Future[str | None]:
        """Start a prompt in the background."""
        return asyncio.ensure_future(self._prompt(question))

    async def type_after(self, text: str, keys: bytes = b"") -> None:
        """Wait for `text` to appear, then type `keys`."""
        while text not in self.screen:
            await self._changed.wait()
            self._changed.clear()
        os.write(self.keyboard, keys)


@pytest.fixture
async def terminal() -> AsyncIterator[Terminal]:
    keyboard, device = os.openpty()
    with os.fdopen(device, "w", encoding="utf-8") as stream:
        pseudo_terminal = Terminal(keyboard, stream)
        before = termios.tcgetattr(device)
        asyncio.get_running_loop().add_reader(keyboard, pseudo_terminal.read)
        yield pseudo_terminal
        asyncio.get_running_loop().remove_reader(keyboard)
        assert termios.tcgetattr(device) == before
    os.close(keyboard)


async def test_no_prompt_without_terminal(terminal: Terminal) -> None:
    for other in (None, io.StringIO()):
        assert terminal_prompt(other, terminal.stream) is None
        assert terminal_prompt(terminal.stream, other) is None


async def test_no_prompt_in_a_background_job(terminal: Terminal, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "tcgetpgrp", lambda _descriptor: os.getpgrp() + 1)
    assert terminal_prompt(terminal.stream, terminal.stream) is None
    assert await terminal.ask(PASSWORD) is None


async def test_password_is_hidden(terminal: Terminal) -> None:
    answer = terminal.ask(PASSWORD)
    await terminal.type_after("Password for ada: ", " hünter2 \n".encode())
    assert await answer == " hünter2 "

    await terminal.type_after("\n")
    assert "nter2" not in terminal.screen


@pytest.mark.parametrize("keys", [b"\n", b"\x04", b"half\x04"])
async def test_an_empty_line_and_ctrl_d_decline(terminal: Terminal, keys: bytes) -> None:
    answer = terminal.ask(PASSWORD)
    await terminal.type_after("Password", keys)
    assert await answer is None


async def test_a_withdrawn_question_leaves_nothing_for_the_shell(terminal: Terminal) -> None:
    answer = terminal.ask(PASSWORD)
    await terminal.type_after("Password", b"hunt")
    answer.cancel()
    await asyncio.wait({answer})
    await terminal.type_after("", b"ls\n")
    assert os.read(terminal.stream.fileno(), 100) == b"ls\n"


async def test_a_long_paste_leaves_nothing_for_the_shell(terminal: Terminal) -> None:
    """The terminal accepts 4 KiB at a time. The rest is queued in the driver, which briefly buffers all input."""
    answer = terminal.ask(PASSWORD)
    await terminal.type_after("Password", b"hunter2\n" * 700)
    assert await answer == "hunter2"
    await terminal.type_after("", b"ls\n")
    assert os.read(terminal.stream.fileno(), 100) == b"ls\n"
