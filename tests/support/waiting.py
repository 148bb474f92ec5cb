"""Wait for conditions. Only failing tests reach the timeout, so it is generous enough for a busy machine."""

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Final

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.monitor.monitor import Monitor

DEADLINE_S: Final = 180.0


async def until(condition: Callable[[], object], changed: asyncio.Event | None = None) -> None:
    """Wait until a condition is true.

    Args:
        condition: A synchronous or asynchronous predicate.
        changed: If given, check whenever this event is set instead of polling, so that transient states are not missed.

    Raises:
        TimeoutError: The condition is still false after `DEADLINE_S`.
    """
    start_s = time.monotonic()
    try:
        async with asyncio.timeout(DEADLINE_S) as timeout:
            while not (await result if inspect.isawaitable(result := condition()) else result):
                if changed is None:
                    await asyncio.sleep(_pause_s(start_s))
                else:
                    changed.clear()
                    await changed.wait()
    except TimeoutError:
        if timeout.expired():
            raise _timed_out(condition) from None
        raise


async def until_state(monitor: Monitor, condition: Callable[[ClusterState], bool]) -> None:
    """Wait until the monitor's state satisfies `condition`, checking immediately and after each observation."""
    condition_met = asyncio.Event()

    def check(*_arguments: object) -> None:
        if condition(monitor.state):
            condition_met.set()

    stop = monitor.listen(check)
    try:
        check()
        await until(condition_met.wait)
    finally:
        stop()


def wait_until(condition: Callable[[], bool]) -> None:
    """Block until the condition is true, in a test without an event loop. Raise `TimeoutError` after `DEADLINE_S`."""
    start_s = time.monotonic()
    while not condition():
        if time.monotonic() - start_s > DEADLINE_S:
            raise _timed_out(condition)
        time.sleep(_pause_s(start_s))


def _pause_s(start_s: float) -> float:
    # Back off: a long wait means that another process is working and needs the CPU.
    return min(max((time.monotonic() - start_s) / 50, 0.005), 0.05)


def _timed_out(condition: object) -> TimeoutError:
    return TimeoutError(f"{condition} did not become true within {DEADLINE_S:.0f} s")
