"""Run a blocking call that may never return.

An executor is unsuitable: Python joins its threads at exit, so a hung call would keep the process alive.
"""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress


def call_in_daemon_thread[T](call: Callable[[], T], name: str) -> Future[T]:
    """Start `call` in a new daemon thread. The future gets its result or exception, and cannot be cancelled."""
    running: Future[T] = Future()
    running.set_running_or_notify_cancel()

    def work() -> None:
        try:
            result = call()
        except BaseException as error:  # noqa: BLE001 - a user's callback may even call `sys.exit`
            running.set_exception(error)
        else:
            running.set_result(result)

    threading.Thread(target=work, name=name, daemon=True).start()
    return running


def when_done[T](running: Future[T], callback: Callable[[], object]) -> None:
    """Run `callback` in the current event loop once the call has ended, unless the loop is closed by then."""
    loop = asyncio.get_running_loop()

    def wake(_running: Future[T]) -> None:
        # `asyncio.wrap_future` would log an error if the loop is closed.
        with suppress(RuntimeError):
            loop.call_soon_threadsafe(callback)

    running.add_done_callback(wake)
