"""Ctrl-C, SIGTERM and SIGHUP end every command.

By default a signal exits at once. A command that has something to finish asks for the first signal with
`caught_signals`. If the process does not react within `EXIT_DEADLINE_S`, it ends without cleaning up.
"""

import asyncio
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from types import FrameType
from typing import Final

from helios_desktop.cli.exit_codes import CommandResult, StopReason
from helios_desktop.core.system.process import exit_signals, start_exit_deadline

_WAKE_UP_INTERVAL_S: Final = 0.2


def exit_on_signals() -> AbstractContextManager[None]:
    """Raise SystemExit for each of `exit_signals`, with its exit code."""
    return _signal_handlers(None)


@contextmanager
def caught_signals(on_signal: Callable[[CommandResult], None]) -> Iterator[None]:
    """Call `on_signal` on the running loop for the first signal, with the result of a command that it stops.

    The block must then be left within `EXIT_DEADLINE_S`. A second Ctrl-C raises SystemExit.
    """
    # Not `loop.add_signal_handler`: signals must work even if the loop is blocked.
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def wake_up() -> None:
        # Python runs a handler only when the loop wakes up, so a signal just before the loop sleeps would be late.
        nonlocal timer
        timer = loop.call_later(_WAKE_UP_INTERVAL_S, wake_up)

    timer = loop.call_later(_WAKE_UP_INTERVAL_S, wake_up)
    try:
        with _signal_handlers(lambda result: loop.call_soon_threadsafe(on_signal, result)):
            yield
    finally:
        timer.cancel()


@contextmanager
def _signal_handlers(on_first_signal: Callable[[CommandResult], object] | None) -> Iterator[None]:
    deadline: threading.Timer | None = None
    is_exiting = False

    def handle(number: int, _frame: FrameType | None) -> None:
        nonlocal deadline, is_exiting
        result = CommandResult(StopReason.INTERRUPTED if number == signal.SIGINT else StopReason.TERMINATED)
        if signal.Signals(number).name == "SIGHUP":
            # A closing terminal often sends it twice, and the files must still be finished.
            signal.signal(number, signal.SIG_IGN)
        if deadline is None:
            deadline = start_exit_deadline(result.code)
            if on_first_signal is not None:
                on_first_signal(result)
                return
        elif number != signal.SIGINT:
            return  # `timeout` sends SIGTERM twice, and the files must still be finished
        is_exiting = True
        raise SystemExit(result.code)

    before = {number: signal.signal(number, handle) for number in exit_signals()}
    try:
        yield
    finally:
        # On its way out, the interpreter waits for all threads, so the deadline is still needed then.
        if deadline is not None and not is_exiting:
            deadline.cancel()
        for number, handler in before.items():
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, handler)
