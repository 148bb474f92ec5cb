"""Asyncio timeout helpers: a timeout that does not raise, and a timeout that tolerates event loop lag."""

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager, suppress
from typing import Final

_STEP_S: Final = 0.25
_LAG_THRESHOLD_S: Final = 0.1
"""Timer lag above which the event loop is considered overloaded.

A request on a new connection takes about 20 loop iterations. If each iteration lagged by much more than this, the lag
alone would exhaust a 3 s request timeout.
"""
_LAG_WEIGHT: Final = 0.1
"""Fraction of the elapsed time that counts towards a timeout while the event loop is overloaded.

It is above zero so that an overloaded process still detects dead connections eventually.
"""
_MAX_LAG_STEP_S: Final = 1.0


async def wait_at_most(timeout_s: float | None, waiting: Awaitable[object]) -> None:
    """Await `waiting` for up to `timeout_s` seconds, or indefinitely if `timeout_s` is None.

    On timeout, `waiting` is cancelled and no exception is raised.
    """
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await waiting


@asynccontextmanager
async def lag_tolerant_timeout(timeout_s: float) -> AsyncIterator[None]:
    """Time out like `asyncio.timeout`, but extend the deadline while the event loop is overloaded.

    At most a tenth of the time spent overloaded counts towards `timeout_s`. Under load, a network response can arrive
    on time but sit unread in the socket. Timing out would then force a reconnect and add to the load.

    Raises:
        TimeoutError: The timeout expired and the `async with` block was cancelled.
    """
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def wait(left_s: float) -> asyncio.TimerHandle:
        return loop.call_later(min(left_s, _STEP_S), count, left_s, loop.time())

    def count(left_s: float, since_s: float) -> None:
        nonlocal timer
        passed_s = loop.time() - since_s
        left_s -= passed_s if passed_s < _STEP_S + _LAG_THRESHOLD_S else min(_LAG_WEIGHT * passed_s, _MAX_LAG_STEP_S)
        if left_s > 0:
            timer = wait(left_s)
        else:
            timeout.reschedule(loop.time())

    async with asyncio.timeout(None) as timeout:
        timer = wait(timeout_s)
        try:
            yield
        finally:
            timer.cancel()
