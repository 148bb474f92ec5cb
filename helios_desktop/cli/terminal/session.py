"""Runs a monitor with the terminal view, and gives the terminal back for each question and at the end."""

import asyncio
import os
import signal
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from typing import Final, TextIO

from helios_desktop.cli.exit_codes import CommandResult, StopReason
from helios_desktop.cli.live_cluster import Watch
from helios_desktop.cli.output import ProgressLine, print_message
from helios_desktop.cli.terminal.app import TerminalView
from helios_desktop.cli.terminal.page import Choices
from helios_desktop.cli.terminal.view_state import ViewReader
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.tls import NOT_VERIFIED
from helios_desktop.core.system.command_line import is_utf_8
from helios_desktop.core.system.terminal import unescaped
from helios_desktop.demo.fault_client import DemoClient

_JOB_SIGNALS: Final = [signal.Signals[name] for name in ("SIGTSTP", "SIGCONT") if name in signal.Signals.__members__]


async def show_terminal_view(monitor: Monitor, err: TextIO, *, is_demo: bool = False) -> int:
    """Run `monitor` and show its cluster on the terminal of `err`, until the user quits. Returns the exit code.

    The view opens with the first status, or during an outage. So a first connection that fails is only a sentence.
    """
    config = monitor.config
    login = config.credentials
    demo = DemoClient(config.address.http_url(""), login.username, login.password) if is_demo else None
    session = _Session(monitor, Choices(demo=demo), err)
    result = await session.run()
    if result.error is None:
        err.write(session.watch.counters.summary() + "\n")
    else:
        print_message(err, result.error)
    return result.code


class _Session:
    """The view and the questions of SSH take turns at the terminal."""

    def __init__(self, monitor: Monitor, choices: Choices, err: TextIO) -> None:
        self._monitor = monitor
        self._choices = choices
        self._err = err
        self._progress = ProgressLine(err)
        self.watch = Watch(monitor, self._report, self._on_connected)
        self._warnings = [f"Warning: {NOT_VERIFIED}"] * monitor.config.skips_verify
        self._notices = [*self._warnings]
        self._has_changed = asyncio.Event()
        self._turn = asyncio.Lock()
        self._view: TerminalView | None = None
        self._questions = 0
        self._is_over = False

    async def run(self) -> CommandResult:
        """Return how the command ends. The terminal is restored by then."""
        self._progress.show(f"helios-desktop: connecting to {self._monitor.config.name}")
        showing = asyncio.create_task(self._show(), name="terminal view")
        try:
            return await self.watch.run(None)
        finally:
            self._is_over = True
            self._has_changed.set()
            self._hide()
            await showing
            for notice in self._notices[len(self._warnings) :]:
                print_message(self._err, notice)

    def _report(self, message: str) -> None:
        self._notices.append(message)
        self._has_changed.set()

    def _on_connected(self) -> None:
        self._notices[:] = self._warnings  # the outage at the start is over
        self._has_changed.set()

    @asynccontextmanager
    async def _lend_terminal(self) -> AsyncIterator[None]:
        self._questions += 1
        self._hide()
        try:
            async with self._turn:
                yield
        finally:
            self._questions -= 1

    def _hide(self) -> None:
        if self._view is not None:
            self._view.hidden.set()

    async def _show(self) -> None:
        view_reader = ViewReader(self._monitor)
        is_ascii = is_ascii_terminal(self._err)
        reason = None
        try:
            await self._has_changed.wait()
            while reason is None:
                async with self._turn:
                    self._progress.clear()
                    if self._is_over:
                        return
                    if self._questions:
                        continue  # the lock is fair, so they are asked first
                    view = self._view = TerminalView(view_reader, self._choices, self._notices, is_ascii=is_ascii)
                    with lent_to_textual(self._err):
                        # Without the mouse, the terminal still selects text, such as a command.
                        reason = await view.run_async(mouse=False)
                if view.error is not None:
                    raise view.error
                if not view.hidden.is_set():
                    break
        finally:
            self.watch.stop(CommandResult(reason or StopReason.FINISHED))


def is_ascii_terminal(stream: TextIO) -> bool:
    """Return whether the terminal can show only ASCII."""
    # Python writes UTF-8 in the C locale, too. The fonts of the Linux console have no braille.
    locale = os.environ.get("LC_ALL") or os.environ.get("LANG")
    return not is_utf_8(stream) or locale in ("C", "POSIX") or os.environ.get("TERM") == "linux"


@contextmanager
def lent_to_textual(err: TextIO) -> Iterator[None]:
    """Let Textual draw on `err`, and remove its signal handlers afterwards, which would open a closed view again.

    It writes to `sys.__stderr__` in a thread. If the terminal is closed, an error there would block the exit.
    """
    handlers = {number: signal.getsignal(number) for number in _JOB_SIGNALS}
    original = sys.__stderr__
    vars(sys)["__stderr__"] = unescaped(err)
    try:
        yield
    finally:
        vars(sys)["__stderr__"] = original
        for number, handler in handlers.items():
            signal.signal(number, handler)
