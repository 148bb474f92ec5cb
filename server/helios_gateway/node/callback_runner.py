"""Run a potentially blocking callback in a daemon thread, one call at a time."""

import asyncio
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, Final

from helios_system.timeouts import wait_at_most

TIME_LIMIT_S: Final = 2.0
"""Timeout for a user callback.

It is long enough for the callback to make a request with a 1 s timeout, and well below the interval between status
messages.
"""


class CallbackRunner:
    """Runner that calls a function in a daemon thread, one call at a time.

    An executor is unsuitable: Python joins its threads at exit, so a hung call would keep the process alive.
    """

    def __init__(self, function: Callable[[], Any], thread_name: str) -> None:
        self._function = function
        self._thread_name = thread_name
        self._running: Future[Any] | None = None
        self._deadline_s = 0.0

    async def outcome(self) -> Any:
        """Call the function, or wait for the call already in progress.

        Returns:
            The function's result, or the exception that it raised. If the call exceeds `TIME_LIMIT_S`, a
            `TimeoutError` is returned instead, and the eventual result is discarded as stale.
        """
        running = self._running
        if running is None or running.done():
            running = Future()
            try:
                threading.Thread(target=self._call, args=(running,), name=self._thread_name, daemon=True).start()
            except RuntimeError as error:  # the process is exiting, or has too many threads
                return error
            self._running = running
            self._deadline_s = time.monotonic() + TIME_LIMIT_S

        if (left_s := self._deadline_s - time.monotonic()) > 0:
            loop = asyncio.get_running_loop()
            done = asyncio.Event()
            running.add_done_callback(lambda _running: _wake(loop, done))
            await wait_at_most(left_s, done.wait())
        return running.result() if running.done() else TimeoutError(f"it has not returned within {TIME_LIMIT_S:g} s")

    def _call(self, running: Future[Any]) -> None:
        try:
            outcome = self._function()
        except BaseException as error:  # noqa: BLE001 - the caller's code, which may even call `sys.exit`
            outcome = error
        running.set_result(outcome)


def _wake(loop: asyncio.AbstractEventLoop, done: asyncio.Event) -> None:
    # `asyncio.wrap_future` would log an error if the gateway has already stopped.
    with suppress(RuntimeError):
        loop.call_soon_threadsafe(done.set)
