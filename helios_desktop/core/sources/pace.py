"""How often clusters are polled. The monitors of a recorder share a `Throttle`, from which each derives its `Pace`."""

import asyncio
import math
from typing import Final

from helios_desktop.core.model.observation import MAX_SLOWDOWN
from helios_desktop.core.model.timestamps import NS

CALM_LEVELS: Final = math.log2(MAX_SLOWDOWN)
"""Up to this level, only calm clusters are polled less often."""
MAX_LEVEL: Final = 2 * CALM_LEVELS
_START_INTERVAL_S: Final = 0.05
"""About what the TLS handshakes of one cluster take."""
_SETTLING_NS: Final = 4 * NS
"""Times the earlier slowdown: the scrape that was already scheduled, and two at the faster pace."""


class Throttle:
    """Limits the work of the monitors on one event loop.

    level: how many times the period of calm clusters is doubled, up to `MAX_LEVEL`. At 0.25, that of a quarter of them
    """

    def __init__(self) -> None:
        self.level = 0.0
        self._last_start_s = -math.inf

    async def wait_for_start(self) -> None:
        """Let monitors connect one after another. Overload does not prolong that, or the last would stay unwatched."""
        now_s = asyncio.get_running_loop().time()
        self._last_start_s = max(now_s, self._last_start_s + _START_INTERVAL_S)
        await asyncio.sleep(self._last_start_s - now_s)


class Pace:
    """The pace of all sessions of one cluster.

    slowdown: they poll this many times less often than usual. A power of two, so that their polls stay simultaneous
    promised: the slowdown that the fold can rely on. It falls later, when the last reports are of the faster pace
    """

    def __init__(self, least: int = 1, rank: float = 0.0) -> None:
        """`least` is the slowdown without overload. `rank` is from 0 to below 1; a higher one is slowed earlier."""
        self.slowdown = self.promised = self._least = least
        self._rank = rank
        self._promised_until_ns = 0

    def follow(self, level: float, now_ns: int, *, is_calm: bool) -> None:
        """Adopt the level of a `Throttle`. Call it about once per second."""
        doublings = int(max(0.0, level if is_calm else level - CALM_LEVELS) + self._rank)
        before, self.slowdown = self.slowdown, min(self._least << doublings, MAX_SLOWDOWN)
        if self.slowdown < before:
            self._promised_until_ns = now_ns + self.promised * _SETTLING_NS
        if self.slowdown > self.promised or now_ns >= self._promised_until_ns:
            self.promised = self.slowdown
