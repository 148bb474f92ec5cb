"""Calls a function that may never return."""

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

TIME_LIMIT_S: Final = 2.0
"""Leaves room for a request with a timeout of 1 s, and is well below the period of the status."""


class LimitedCalls:
    """Runs at most one call of a function at a time, in a daemon thread.

    An executor would not do: Python waits for its threads at the exit, so a call that hangs would keep the process.
    """

    def __init__(self, function: Callable[[], Any], thread_name: str) -> None:
        self._function = function
        self._thread_name = thread_name
        self._running: asyncio.Future[Any] | None = None
        self._deadline = 0.0

    async def outcome(self) -> Any:
        """Call the function, or join the call that is running.

        Returns:
            Its result, or the exception that it raised. After `TIME_LIMIT_S`, a `TimeoutError`; a later result is
            discarded, because it would be stale.
        """
        loop = asyncio.get_running_loop()
        running = self._running
        if running is None or running.done() or running.get_loop() is not loop:
            running = loop.create_future()
            try:
                threading.Thread(target=self._call, args=(running,), name=self._thread_name, daemon=True).start()
            except RuntimeError as error:  # the process is ending, or has too many threads
                return error
            self._running, self._deadline = running, loop.time() + TIME_LIMIT_S
        if (left_s := self._deadline - loop.time()) > 0:
            await asyncio.wait([running], timeout=left_s)
        return running.result() if running.done() else TimeoutError(f"it has not returned within {TIME_LIMIT_S:g} s")

    def _call(self, running: asyncio.Future[Any]) -> None:
        try:
            outcome = self._function()
        except BaseException as error:  # noqa: BLE001 - the caller's code, which may even call `sys.exit`
            outcome = error
        with suppress(RuntimeError):  # the gateway has ended, and its loop is closed
            running.get_loop().call_soon_threadsafe(running.set_result, outcome)
