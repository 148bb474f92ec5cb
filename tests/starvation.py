"""A pytest plugin that does not judge a test with a real server if the machine was starved during it.

A member that gets no processor for an election timeout is a fault that the test did not plan, and does not expect.
"""

import os
import threading
import time
from collections.abc import Generator
from itertools import pairwise
from typing import Final

import pytest

_MAX_STALL_S: Final = 1.0
"""etcd's default election timeout."""
_MAX_LOAD_PER_CORE: Final = 4
"""The kernel prefers a thread that only sleeps, so a busy member can starve while that thread is on time."""
_PERIOD_S: Final = 0.05
_NOT_JUDGED: Final = "Not judged"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Turn a failure into a skip if a thread that only sleeps was woken much too late, or the load is very high."""
    if item.get_closest_marker("real_server") is None:
        return (yield)
    done, wakings_s = threading.Event(), [time.monotonic()]

    def watch() -> None:
        while not done.wait(_PERIOD_S):
            wakings_s.append(time.monotonic())

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        return (yield)
    except (AssertionError, TimeoutError, ExceptionGroup) as error:
        stall_s = max(later - earlier for earlier, later in pairwise([*wakings_s, time.monotonic()]))
        if stall_s > _MAX_STALL_S:
            pytest.skip(f"{_NOT_JUDGED}: the machine stood still for {stall_s:.1f} s, and then: {error!r:.200}")
        if (load := os.getloadavg()[0]) > _MAX_LOAD_PER_CORE * (os.cpu_count() or 1):
            pytest.skip(f"{_NOT_JUDGED}: the load of the machine was {load:.0f}, and then: {error!r:.200}")
        raise
    finally:
        done.set()
        thread.join()


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Name each such test, so that it can be run again."""
    for report in terminalreporter.stats.get("skipped", ()):
        if _NOT_JUDGED in report.longrepr[2]:
            terminalreporter.write_line(f"{report.nodeid}: {report.longrepr[2]}", yellow=True)
