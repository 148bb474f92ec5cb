"""Prompts on a real pseudo-terminal: hidden secrets, one question at a time, and a terminal that is left as it was."""

import asyncio
import io
import os
from collections.abc import AsyncIterator
from typing import TextIO

import pytest

from helios_desktop.cli.output import Output, ProgressLine
from helios_desktop.cli.prompt import prompt_at
from helios_desktop.core.sources.net.endpoint import Question

termios = pytest.importorskip("termios", reason="Windows has no pseudo-terminals")

PASSPHRASE = Question("cp1", "Enter passphrase for key 'id':", is_secret=True)
HOST_KEY = Question("cp2", "The authenticity of host 'cp2' can't be established.\nContinue?", is_secret=False)


class Terminal:
    """The user's side of a terminal. `screen` is all that it has shown."""

    def __init__(self, keyboard: int, stream: TextIO) -> None:
        self.keyboard = keyboard
        self.stream = stream
        self.screen = ""
        self._changed = asyncio.Event()
        prompt = prompt_at(stream, stream)
        assert prompt is not None
        self._prompt = prompt

    def read(self) -> None:
        """Add what the program has written to the screen."""
        self.screen += os.read(self.keyboard, 4096).decode()
        self._changed.set()

    def ask(self, question: Question) -> asyncio.Future[str | None]:
        """Start to ask."""
        return asyncio.ensure_future(self._prompt(question))

    async def type_after(self, text: str, keys: bytes = b"") -> None:
        """Wait for a text, and press keys."""
        while text not in self.screen:
            await self._changed.wait()
            self._changed.clear()
        os.write(self.keyboard, keys)


@pytest.fixture
async def terminal() -> AsyncIterator[Terminal]:
    keyboard, device = os.openpty()
    with os.fdopen(device, "w", encoding="utf-8") as stream:
        made = Terminal(keyboard, stream)
        before = termios.tcgetattr(device)
        asyncio.get_running_loop().add_reader(keyboard, made.read)
        yield made
        asyncio.get_running_loop().remove_reader(keyboard)
        assert termios.tcgetattr(device) == before
    os.close(keyboard)


async def test_no_prompt_without_terminal(terminal: Terminal) -> None:
    for other in (None, io.StringIO()):
        assert prompt_at(other, terminal.stream) is None
        assert prompt_at(terminal.stream, other) is None


async def test_no_prompt_in_a_background_job(terminal: Terminal, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "tcgetpgrp", lambda _descriptor: os.getpgrp() + 1)
    assert prompt_at(terminal.stream, terminal.stream) is None
    assert await terminal.ask(PASSPHRASE) is None


async def test_questions_come_one_at_a_time_and_a_secret_is_hidden(terminal: Terminal) -> None:
    secret = terminal.ask(PASSPHRASE)
    confirmation = terminal.ask(HOST_KEY)
    await terminal.type_after("cp1: Enter passphrase for key 'id': ")
    assert "cp2" not in terminal.screen
    await terminal.type_after("", " hünter2 \nyes\n".encode())
    assert await secret == " hünter2 "
    await terminal.type_after("Continue? (yes/no) ", b"y\n")
    await terminal.type_after("Type “yes” or “no”: ", b"YES\n")
    assert await confirmation == "yes"
    assert "nter2" not in terminal.screen


@pytest.mark.parametrize(
    ("question", "keys"),
    [(PASSPHRASE, b"\n"), (PASSPHRASE, b"\x04"), (PASSPHRASE, b"half\x04"), (HOST_KEY, b"\n"), (HOST_KEY, b"no\n")],
)
async def test_an_empty_line_and_ctrl_d_decline(terminal: Terminal, question: Question, keys: bytes) -> None:
    answer = terminal.ask(question)
    await terminal.type_after(question.text[-9:], keys)
    assert await answer is None


async def test_a_withdrawn_question_leaves_nothing_for_the_shell(terminal: Terminal) -> None:
    answer = terminal.ask(PASSPHRASE)
    await terminal.type_after("passphrase", b"hunt")
    answer.cancel()
    await asyncio.wait({answer})
    await terminal.type_after("", b"ls\n")
    assert os.read(terminal.stream.fileno(), 100) == b"ls\n"


async def test_a_long_paste_leaves_nothing_for_the_shell(terminal: Terminal) -> None:
    """The terminal takes 4 KiB at a time. The rest waits in its driver, as any key does for a moment."""
    answer = terminal.ask(PASSPHRASE)
    await terminal.type_after("passphrase", b"hunter2\n" * 700)
    assert await answer == "hunter2"
    await terminal.type_after("", b"ls\n")
    assert os.read(terminal.stream.fileno(), 100) == b"ls\n"


async def test_output_waits_for_the_answer(terminal: Terminal) -> None:
    answer = terminal.ask(HOST_KEY)
    await terminal.type_after("(yes/no) ")
    Output(terminal.stream, lambda _result: None).write("an event")
    ProgressLine(terminal.stream).show("recording")
    await terminal.type_after("", b"yes\n")
    await answer
    await terminal.type_after("an event")
    assert terminal.screen.endswith("(yes/no) yes\r\nan event\r\n")
