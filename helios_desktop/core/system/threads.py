"""Runs blocking calls in a thread, reports their progress, and lets them find out that they were cancelled."""

import asyncio
import threading
import time
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, TypeVar

from helios_desktop.core.system.tasks import shielded

T = TypeVar("T")
Progress = Callable[[float], None]
IsCancelled = Callable[[], bool]

PROGRESS_INTERVAL_S: Final = 0.05
UI_PAUSE_S: Final = 0.002
"""How long a thread pauses after each step while a window is open, so that the window can use the interpreter."""

is_cancelled: Final[ContextVar[IsCancelled]] = ContextVar("is_cancelled", default=lambda: False)
"""Whether the job of this thread was cancelled. Reading a recording then raises `sqlite3.OperationalError`."""


async def in_thread(call: Callable[[], T], should_stop: IsCancelled = lambda: False) -> T:
    """Return the result of `call`. If this task is cancelled, set `is_cancelled` for the call, and wait for its end.

    should_stop: another reason to set `is_cancelled`
    """
    cancelled = threading.Event()

    def run() -> T:
        is_cancelled.set(lambda: cancelled.is_set() or should_stop())
        return call()

    running = asyncio.ensure_future(asyncio.to_thread(run))
    try:
        return await shielded(running)
    except asyncio.CancelledError:
        cancelled.set()
        await asyncio.wait({running})
        if not running.cancelled():
            running.exception()  # asyncio would log an exception that nothing has retrieved
        raise


async def run_with_progress(
    work: Callable[[Progress, IsCancelled], T],
    *,
    progress: Progress,
    should_stop: IsCancelled = lambda: False,
    pause_s: float = 0.0,
) -> T:
    """Run `work` with `in_thread`, and return its result.

    `work` receives two functions and should call both many times per second: the first with its progress from 0 to 1,
    the second to find out whether to stop. `progress` is called in the event loop, about 20 times per second.
    """
    loop = asyncio.get_running_loop()
    last_report_s = 0.0

    def report_progress(done: float) -> None:
        nonlocal last_report_s
        now_s = time.monotonic()
        if done >= 1.0 or now_s - last_report_s >= PROGRESS_INTERVAL_S:
            last_report_s = now_s
            loop.call_soon_threadsafe(progress, done)
        if pause_s:
            time.sleep(pause_s)

    return await in_thread(lambda: work(report_progress, is_cancelled.get()), should_stop)
