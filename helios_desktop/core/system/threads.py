"""Runs blocking calls in a thread, and lets them find out that they were cancelled."""

import asyncio
import threading
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final, TypeVar

T = TypeVar("T")

is_cancelled: Final[ContextVar[Callable[[], bool]]] = ContextVar("is_cancelled", default=lambda: False)
"""Whether the job of this thread was cancelled. Reading a recording then raises `sqlite3.OperationalError`."""


async def in_thread(call: Callable[[], T]) -> T:
    """Return the result of `call`. If this task is cancelled, set `is_cancelled` for the call, and wait for its end."""
    cancelled = threading.Event()

    def run() -> T:
        is_cancelled.set(cancelled.is_set)
        return call()

    running = asyncio.ensure_future(asyncio.to_thread(run))
    try:
        return await asyncio.shield(running)
    except asyncio.CancelledError:
        cancelled.set()
        await asyncio.wait({running})
        if not running.cancelled():
            running.exception()  # asyncio would log an exception that nothing has retrieved
        raise
