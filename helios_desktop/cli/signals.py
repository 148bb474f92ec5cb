"""SIGINT, SIGTERM and SIGHUP handling for CLI commands.

By default, a signal exits immediately. Commands that need a graceful shutdown intercept the first signal with
`caught_signals`. If shutdown takes longer than `EXIT_DEADLINE_S`, the process exits without cleaning up.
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
    """Return a context manager that converts termination signals to `SystemExit` with the matching exit code."""
    return _signal_handlers(None)


@contextmanager
def caught_signals(on_signal: Callable[[CommandResult], None]) -> Iterator[None]:
    """Intercept the first signal and call `on_signal` on the running loop with the matching `CommandResult`.

    The block must then exit within `EXIT_DEADLINE_S`. A second Ctrl-C raises `SystemExit`.
    """
    # Avoid `loop.add_signal_handler`: signals must work even if the loop is blocked.
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def wake_up() -> None:
        # Python runs signal handlers only while the loop is awake. Wake it periodically, so that a signal that arrives
        # just before it sleeps is still handled promptly.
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
    exit_request: SystemExit | None = None

    def handle(number: int, _frame: FrameType | None) -> None:
        nonlocal deadline, exit_request
        result = CommandResult(StopReason.INTERRUPTED if number == signal.SIGINT else StopReason.TERMINATED)
        if signal.Signals(number).name == "SIGHUP":
            # A closing terminal often sends SIGHUP twice. Ignore repeats so that files can be finalized.
            signal.signal(number, signal.SIG_IGN)
        if deadline is None:
            deadline = start_exit_deadline(result.code)
            if on_first_signal is not None:
                on_first_signal(result)
                return
        elif number != signal.SIGINT:
            return  # `timeout` sends SIGTERM twice; ignore the repeat so that files can be finalized
        exit_request = SystemExit(result.code)
        raise exit_request

    before = {number: signal.signal(number, handle) for number in exit_signals()}
    try:
        yield
    except Exception:
        # The handler raises at any point, which can break a library's cleanup, as in `Thread.start`.
        if exit_request is not None:
            raise exit_request from None
        raise
    finally:
        # Keep the deadline while exiting, because interpreter shutdown waits for all threads.
        if deadline is not None and exit_request is None:
            deadline.cancel()
        for number, handler in before.items():
            if signal.getsignal(number) is not signal.SIG_IGN:
                signal.signal(number, handler)
