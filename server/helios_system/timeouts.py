"""Timeouts: one that is no error, and one that does not blame a server if this process was late."""

import asyncio
from collections.abc import AsyncIterator, Awaitable
from contextlib import asynccontextmanager, suppress
from typing import Final

_STEP_S: Final = 0.25
_LATE_S: Final = 0.1
"""A request on a new connection needs about twenty turns of the loop, which must fit into a timeout of 3 s."""
_LATE_SHARE: Final = 0.1
"""Late time counts a little, so that a process that is always late still notices a dead connection."""
_MAX_LATE_STEP_S: Final = 1.0


async def wait_at_most(timeout_s: float | None, waiting: Awaitable[object]) -> None:
    """Await `waiting`, but cancel it and return normally after `timeout_s`; None means no limit."""
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            await waiting


@asynccontextmanager
async def patient_timeout(timeout_s: float) -> AsyncIterator[None]:
    """Like `asyncio.timeout`, but time during which the event loop is overloaded counts at most a tenth.

    The response may then be waiting in the socket. Giving up would cost a new connection, and add to the load.

    Raises:
        TimeoutError: The time is up, and the `async with` block was cancelled.
    """
    loop = asyncio.get_running_loop()
    timer: asyncio.TimerHandle

    def wait(left_s: float) -> asyncio.TimerHandle:
        return loop.call_later(min(left_s, _STEP_S), count, left_s, loop.time())

    def count(left_s: float, since_s: float) -> None:
        nonlocal timer
        passed_s = loop.time() - since_s
        left_s -= passed_s if passed_s < _STEP_S + _LATE_S else min(_LATE_SHARE * passed_s, _MAX_LATE_STEP_S)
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
