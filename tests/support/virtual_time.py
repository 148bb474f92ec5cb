"""An event loop that skips idle time, so that minutes of traffic over loopback sockets take about a second.

Linux delivers loopback data during the send, so nothing is in flight while the loop is idle.
"""

import asyncio
import selectors
from collections.abc import Callable
from typing import Any


class _SkippingSelector(selectors.DefaultSelector):
    now_s = 0.0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if not timeout:
            return super().select(timeout)
        events = super().select(0.001)
        if not events:
            self.now_s += timeout
        return events


class VirtualTimeLoop(asyncio.SelectorEventLoop):
    """An event loop that advances its clock to the next timer whenever no socket is ready."""

    def __init__(self) -> None:
        self._clock = _SkippingSelector()
        super().__init__(self._clock)

    def time(self) -> float:
        """Return the virtual seconds since the loop was created."""
        return self._clock.now_s

    def run_in_executor[*Ts, T](self, executor: Any, func: Callable[[*Ts], T], *args: *Ts) -> asyncio.Future[T]:
        """Run the function on the loop's thread, since the clock would skip ahead while waiting for a worker."""

        async def call() -> T:
            return func(*args)

        return self.create_task(call())
