"""Prompts: only at a terminal, and Ctrl-C works while an event loop runs."""

import asyncio
import getpass
import io
import signal
from typing import TextIO

import pytest

from helios_desktop.cli.prompt import ask_secret, prompt_at


class Terminal(io.StringIO):
    """A stream that claims to be a terminal."""

    def isatty(self) -> bool:
        """Return True."""
        return True


@pytest.mark.parametrize(
    ("given", "shown"),
    [(None, Terminal()), (Terminal(), None), (io.StringIO(), Terminal()), (Terminal(), io.StringIO())],
)
def test_no_prompt_without_terminal(given: TextIO | None, shown: TextIO | None) -> None:
    assert prompt_at(given, shown) is None


def test_prompt_hides_the_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(getpass, "getpass", lambda question, stream: f"answer to {question}")
    prompt = prompt_at(Terminal(), Terminal())
    assert prompt is not None
    assert prompt("Password: ") == "answer to Password: "


def test_ctrl_c_at_the_prompt_exits_immediately(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def press_ctrl_c(_question: str, _stream: TextIO) -> str:
        signal.raise_signal(signal.SIGINT)
        return "never"

    async def main() -> str:
        return ask_secret("Password: ")

    monkeypatch.setattr(getpass, "getpass", press_ctrl_c)
    before = signal.getsignal(signal.SIGINT)
    with pytest.raises(KeyboardInterrupt):
        asyncio.run(main())
    assert signal.getsignal(signal.SIGINT) is before
    assert capsys.readouterr().err == "\n"
