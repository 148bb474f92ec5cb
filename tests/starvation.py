"""Pytest plugin that retries a `real_server` test once if it failed under CPU starvation.

A member that gets no CPU time for a whole election timeout causes a fault that the test does not expect.
The retry uses pytest-rerunfailures, and its result is final regardless of load.
"""

import os
import threading
import time
from collections.abc import Generator
from typing import Final

import pytest

_MAX_STALL_S: Final = 1.0
"""etcd's default election timeout."""
_MAX_LOAD_PER_CORE: Final = 4
"""Load average per core above which the machine counts as starved.

The scheduler favours sleeping threads, so a busy member can starve even though the watchdog wakes on time.
"""
_PERIOD_S: Final = 0.05


class _StallWatch(threading.Thread):
    """A watchdog thread that records the longest interval between its wake-ups."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.done = threading.Event()
        self._woken_s = time.monotonic()
        self._longest_s = 0.0

    def run(self) -> None:
        while not self.done.wait(_PERIOD_S):
            self._longest_s, self._woken_s = self._stall_s(), time.monotonic()

    def _stall_s(self) -> float:
        return max(time.monotonic() - self._woken_s, self._longest_s)

    def was_starved(self, _error: object) -> bool:
        load = os.getloadavg()[0] if hasattr(os, "getloadavg") else 0
        return self._stall_s() > _MAX_STALL_S or load > _MAX_LOAD_PER_CORE * (os.cpu_count() or 1)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Monitor for CPU starvation during a `real_server` test."""
    if item.get_closest_marker("real_server") is None:
        return (yield)
    watch = _StallWatch()
    item.add_marker(pytest.mark.flaky(reruns=1, condition=watch.was_starved))
    watch.start()
    try:
        return (yield)
    finally:
        watch.done.set()
        watch.join()


def pytest_itemcollected(item: pytest.Item) -> None:
    """Give each attempt its own timeout, since pytest-timeout cancels a shared timer on the first failure."""
    if item.get_closest_marker("real_server") and not item.get_closest_marker("timeout"):
        item.add_marker(pytest.mark.timeout(func_only=True))
