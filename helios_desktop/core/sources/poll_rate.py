"""How often clusters are polled. The monitors of a recorder share a `Throttle`, from which each derives its `PollRate`."""

import asyncio
import math
from typing import Final

from helios_desktop.core.model.observation import MAX_SLOWDOWN
from helios_protocol.timestamps import NS

STABLE_LEVELS: Final = math.log2(MAX_SLOWDOWN)
"""Up to this level, only calm clusters are polled less often."""
MAX_LEVEL: Final = 2 * STABLE_LEVELS
_START_INTERVAL_S: Final = 0.05
"""The TLS handshakes of one cluster take about this long."""
_SETTLING_NS: Final = 4 * NS
"""Multiplied by the earlier slowdown, this covers the scrape already scheduled, and two at the faster pace."""


class Throttle:
    """Slows the polling of the monitors on an overloaded event loop. Calm clusters (no open incident) slow first.

    Attributes:
        level: How many times the polling period of calm clusters is doubled, from 0 to `MAX_LEVEL`. A fraction applies
            to that share of the clusters: at 0.25, a quarter of them are polled half as often.
    """

    def __init__(self) -> None:
        self.level = 0.0
        self._last_start_s = -math.inf

    async def wait_for_start(self) -> None:
        """Wait for the caller's turn to connect, so that monitors start 50 ms apart.

        Overload does not prolong the wait, because the last clusters would stay unwatched.
        """
        now_s = asyncio.get_running_loop().time()
        self._last_start_s = max(now_s, self._last_start_s + _START_INTERVAL_S)
        await asyncio.sleep(self._last_start_s - now_s)


class PollRate:
    """The polling rate that all sessions of one cluster share. `follow` lowers the rate during an overload.

    Args:
        least: The minimum `slowdown`, which applies without overload; 1 for the usual rate.
        rank: From 0 to below 1. A cluster with a higher rank is slowed earlier.

    Attributes:
        slowdown: The multiplier of the usual polling period. It is a power of two, so that polls stay simultaneous.
        promised: The slowdown that sessions report. It rises with `slowdown`, but falls only when the latest
            reports were made at the faster rate.
    """

    def __init__(self, least: int = 1, rank: float = 0.0) -> None:
        """Start at the slowdown `least`."""
        self._least = least
        self.slowdown = least
        self.promised = least
        self._rank = rank
        self._promised_until_ns = 0

    def follow(self, level: float, now_ns: int, *, is_stable: bool) -> None:
        """Update `slowdown` and `promised`. Call this about once per second.

        Args:
            level: The current `Throttle.level`.
            now_ns: The current time by the monitor's steady clock (`steady_ns`). Only differences matter.
            is_stable: The cluster has no open incident. If False, only the part of `level` above `STABLE_LEVELS` applies.
        """
        doublings = int(max(0.0, level if is_stable else level - STABLE_LEVELS) + self._rank)
        old_slowdown = self.slowdown
        self.slowdown = min(self._least << doublings, MAX_SLOWDOWN)

        if self.slowdown < old_slowdown:
            self._promised_until_ns = now_ns + self.promised * _SETTLING_NS
        if self.slowdown > self.promised or now_ns >= self._promised_until_ns:
            self.promised = self.slowdown
