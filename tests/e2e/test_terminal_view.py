"""The terminal view on a pseudo-terminal: however it ends, the terminal is left as it was."""

import fcntl
import os
import re
import select
import signal
import subprocess
import sys
import termios
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

PATIENCE_S = 60
OPEN, CLOSE = b"\x1b[?1049h", b"\x1b[?1049l"
PROGRAM = """
import asyncio, os, signal, sys
from dataclasses import replace
from helios_desktop.__main__ import main
from helios_desktop.cli.prompt import prompt_at
from helios_desktop.cli.terminal import app, session
from helios_desktop.core.sources.net.endpoint import Question
from tests.support.scripted_monitor import STATUS, Phase, monitor_of, phase
from helios_desktop.cli.commands import window

async def show(_source, _for_s, _since_ns):
    monitor = monitor_of(phase(Phase.LIVE), STATUS)
    monitor.config = replace(monitor.config, ask=prompt_at(sys.stdin, sys.stderr))

    async def ask():
        answers.append(await monitor.config.ask(Question("cp1", "Passphrase:", is_secret=True)))

    answers, loop = [], asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGUSR1, lambda: answers.append(loop.create_task(ask())))
    app.TerminalView.action_next_graph = lambda _view: 1 / 0
    code = await session.show_terminal_view(monitor, sys.stderr)
    print("answers:", [len(one) for one in answers if isinstance(one, str)])
    return code

if sys.argv[1:] == ["scripted"]:
    window._show_in_terminal = show
if "IN_BACKGROUND" in os.environ:
    os.tcgetpgrp = lambda _descriptor: os.getpgrp() + 1
sys.exit(main())
"""


class PseudoTerminal:
    """The user's side of the terminal of a process."""

    def __init__(self, keyboard: int, process: subprocess.Popen[bytes]) -> None:
        self.keyboard = keyboard
        self.process = process
        self.output = b""
        self._seen = 0

    def type_after(self, text: bytes, keys: bytes = b"") -> None:
        """Wait until a text is written after the last one, and press keys."""
        while (found := self.output.find(text, self._seen)) < 0:
            assert select.select([self.keyboard], [], [], PATIENCE_S)[0], self.output[-2000:]
            self.output += os.read(self.keyboard, 65536)
        self._seen = found + len(text)
        os.write(self.keyboard, keys)


@contextmanager
def started(home: Path, *arguments: str, **environment: str) -> Iterator[PseudoTerminal]:
    keyboard, device = os.openpty()
    termios.tcsetwinsize(device, (24, 80))
    modes = termios.tcgetattr(device)
    with subprocess.Popen(
        [sys.executable, "-c", PROGRAM, *arguments],
        stdin=device,
        stdout=device,
        stderr=device,
        cwd=Path(__file__).parents[2],
        env={"HOME": str(home), "TERM": "xterm-256color", "LANG": "C.UTF-8"} | environment,
        start_new_session=True,
        preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0),  # noqa: PLW1509 - it is only a system call
    ) as process:
        try:
            yield (terminal := PseudoTerminal(keyboard, process))
            assert termios.tcgetattr(device) == modes
            assert terminal.output.count(OPEN) == terminal.output.count(CLOSE)
            assert b"Traceback" not in terminal.output
        finally:
            process.kill()
            os.close(device)
            os.close(keyboard)


def test_demo_is_shown_in_ascii_without_colours_until_ctrl_c(tmp_path: Path) -> None:
    with started(tmp_path, "--demo", "--or-terminal", LC_ALL="C", NO_COLOR="1") as terminal:
        terminal.type_after(b"Stop the leader", b"s")
        terminal.type_after(b"Start node", b"\x03")
        terminal.type_after(b"messages, ")
        assert terminal.process.wait(PATIENCE_S) == 130
        assert terminal.output.isascii()
        assert not re.search(rb"\x1b\[(\d+;)*([34][0-8]|9\d)[;m]", terminal.output)


def test_background_job_says_why_it_prints_plain_text(tmp_path: Path) -> None:
    with started(tmp_path, "--demo", IN_BACKGROUND="1") as terminal:
        terminal.type_after(b"with timeout, add --foreground.")
        terminal.type_after(b"is leader")
        assert OPEN not in terminal.output


def test_question_of_ssh_gets_the_terminal_and_the_view_returns(tmp_path: Path) -> None:
    with started(tmp_path, "scripted") as terminal:
        terminal.type_after(b"Quit")
        terminal.process.send_signal(signal.SIGUSR1)
        terminal.type_after(CLOSE)
        terminal.type_after(b"cp1: Passphrase: ", b"quiet secret\n")
        terminal.type_after(b"Quit")
        terminal.process.terminate()
        terminal.type_after(b"answers: [12]")
        assert terminal.process.wait(PATIENCE_S) == 143
        assert b"secret" not in terminal.output


def test_whole_view_is_drawn_again_after_ctrl_z(tmp_path: Path) -> None:
    with started(tmp_path, "scripted") as terminal:
        terminal.type_after(b"Quit", b"\x1a")
        os.waitpid(terminal.process.pid, os.WUNTRACED)
        terminal.type_after(CLOSE)
        terminal.process.send_signal(signal.SIGCONT)
        terminal.type_after(b"Quit", b"q")
        terminal.type_after(b"answers")
        assert terminal.process.wait(PATIENCE_S) == 0


@pytest.mark.parametrize(
    ("source", "keys", "sentence", "code"),
    [("scripted", b"g", b"ZeroDivisionError", 1), ("http://127.0.0.1:1", b"", b"Connection refused", 3)],
)
def test_error_is_a_sentence(tmp_path: Path, source: str, keys: bytes, sentence: bytes, code: int) -> None:
    with started(tmp_path, source, HELIOS_TOKEN="token") as terminal:
        terminal.type_after(b"Quit" if keys else b"", keys)
        terminal.type_after(sentence)
        assert terminal.process.wait(PATIENCE_S) == code
