"""Notices that the gateway cannot keep up: its one event loop is late."""

import asyncio
import logging
from collections import deque
from statistics import median
from typing import Final

_PERIOD_S: Final = 0.25
_SAMPLES: Final = 20
"""Most of these must be late, so a single pause does not count."""
_LATE_S: Final = 0.05
"""A response waits for the loop several times, so it is then late enough for its member to seem slow."""
OVERLOADED: Final = (
    "The recorder cannot keep up, so it detects faults late, and members may seem slow. "
    "Give it a core of its own, or split the clusters among several recorders. If"
    " it polls every second, set status_period_s = 2 in [cluster]."
)

_log = logging.getLogger(__name__)


class Overload:
    """Measures how late the event loop is, while `run` runs."""

    def __init__(self) -> None:
        self.is_present = False
        self._delays_s = deque([0.0] * _SAMPLES, _SAMPLES)

    async def run(self) -> None:
        """Measure until cancelled."""
        loop = asyncio.get_running_loop()
        while True:
            due_s = loop.time() + _PERIOD_S
            await asyncio.sleep(_PERIOD_S)
            self.add(loop.time() - due_s)

    def add(self, delay_s: float) -> None:
        """Count that a timer was this late, and log if the overload begins or ends."""
        # A loop that is very late takes few samples, so each counts for the periods that it has missed.
        self._delays_s.extend([delay_s] * min(1 + int(delay_s / _PERIOD_S), _SAMPLES // 4))
        # It ends at a lower limit, so that it does not flicker.
        is_present = median(self._delays_s) > (_LATE_S / 2 if self.is_present else _LATE_S)
        if is_present != self.is_present:
            _log.warning(OVERLOADED if is_present else "The recorder has caught up.")
        self.is_present = is_present
