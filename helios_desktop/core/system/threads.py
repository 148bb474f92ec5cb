"""Run blocking calls in a worker thread, with progress reporting and cooperative cancellation."""

import asyncio
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from typing import Final

from helios_system.tasks import shielded

Progress = Callable[[float], None]
IsCancelled = Callable[[], bool]

PROGRESS_INTERVAL_S: Final = 0.05
SLICE_S: Final = 0.01
"""Time slice after which a job pauses to let the event loop finish its current iteration."""
MAX_YIELD_S: Final = 0.5
"""Maximum time that a job pauses for the event loop.

The limit prevents a deadlock if the loop is itself waiting for a resource that the job holds.
"""

is_cancelled: Final[ContextVar[IsCancelled]] = ContextVar("is_cancelled", default=lambda: False)
"""Cancellation check for the job running in the current worker thread.

`is_cancelled.get()()` returns True once the job is cancelled. Database reads run this check too, so a cancelled job
that reads a recording gets `sqlite3.OperationalError`.
"""


async def in_thread[T](call: Callable[[], T], should_stop: IsCancelled = lambda: False) -> T:
    """Run a blocking call in a thread, and return its result or raise its exception.

    Cancellation is cooperative: `call` should poll the function in `is_cancelled` and stop when it returns True. A
    cancelled task waits for `call` to finish. Polling also pauses the thread now and then to let the event loop run.

    Args:
        call: The blocking work.
        should_stop: Returns True if the call should stop for another reason. It is called in the thread.
    """
    loop = asyncio.get_running_loop()
    cancelled = threading.Event()

    def run() -> T:
        check = _yielding_check(lambda: cancelled.is_set() or should_stop(), loop.call_soon_threadsafe)
        token = is_cancelled.set(check)
        try:
            return call()
        finally:
            is_cancelled.reset(token)

    # A worker keeps its callable and context for a moment after delivering the result. They must not refer to the job
    # by then: if a worker drops the last reference to a widget, PySide can delete the widget twice.
    pending = [run]

    def run_once() -> T:
        return pending.pop()()

    running = asyncio.ensure_future(asyncio.to_thread(run_once))
    try:
        return await shielded(running)
    except asyncio.CancelledError:
        cancelled.set()
        await asyncio.wait({running})
        # Retrieve any exception, or asyncio would log it. Its traceback refers to the job too.
        if not running.cancelled() and (error := running.exception()):
            error.__traceback__ = None
        raise


def _yielding_check(should_stop: IsCancelled, call_on_loop: Callable[[Callable[[], None]], object]) -> IsCancelled:
    """Wrap `should_stop` so that it also yields to the event loop after each time slice (`SLICE_S`).

    This keeps the GUI responsive. Painting acquires the GIL hundreds of times, and would otherwise have to wait for the
    CPU-bound worker thread each time.
    """
    thread = threading.get_ident()
    due_s = time.perf_counter() + SLICE_S

    def check() -> bool:
        nonlocal due_s
        # A callback that the job has scheduled runs with a copy of its context, but in the loop's thread.
        if time.perf_counter() >= due_s and threading.get_ident() == thread and not should_stop():
            is_free = threading.Event()
            with suppress(RuntimeError):  # the loop is closed
                call_on_loop(is_free.set)
                is_free.wait(MAX_YIELD_S)
            due_s = time.perf_counter() + SLICE_S
        return should_stop()

    return check


async def run_with_progress[T](
    work: Callable[[Progress], T],
    *,
    progress: Progress,
    should_stop: IsCancelled = lambda: False,
) -> T:
    """Run `work` in a thread with progress reporting, and return its result.

    Args:
        work: Receives a function to call with its progress from 0 to 1. It should call that function, and check
            `is_cancelled`, many times per second.
        progress: Called in the event loop with the progress, up to about 20 times per second.
        should_stop: Returns True if the work should stop although this task was not cancelled. It is called in the
            thread.
    """
    loop = asyncio.get_running_loop()
    last_report_s = 0.0

    def report_progress(done: float) -> None:
        nonlocal last_report_s
        now_s = time.perf_counter()
        if done >= 1.0 or now_s - last_report_s >= PROGRESS_INTERVAL_S:
            last_report_s = now_s
            loop.call_soon_threadsafe(progress, done)

    return await in_thread(lambda: work(report_progress), should_stop)
