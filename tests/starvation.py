"""A pytest plugin that runs a test with a real server once more if it failed while the machine was starved.

A member that gets no processor for an election timeout is a fault that the test did not plan, and does not expect.
The second result counts, whatever the machine does then.
"""

import os
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import chain, pairwise
from typing import Final

import pytest
from _pytest.runner import runtestprotocol

_MAX_STALL_S: Final = 1.0
"""etcd's default election timeout."""
_MAX_LOAD_PER_CORE: Final = 4
"""The kernel prefers a thread that only sleeps, so a busy member can starve while that thread is on time."""
_PERIOD_S: Final = 0.05
_RERUN: Final = "rerun"
"""The name of a user property, because xdist and the JUnit report pass those on."""


@contextmanager
def _record_wakings() -> Iterator[list[float]]:
    """Yield a list that gets the monotonic times, in seconds, at which a thread that only sleeps is woken."""
    done, wakings_s = threading.Event(), [time.monotonic()]

    def watch() -> None:
        while not done.wait(_PERIOD_S):
            wakings_s.append(time.monotonic())
        wakings_s.append(time.monotonic())

    thread = threading.Thread(target=watch)
    thread.start()
    try:
        yield wakings_s
    finally:
        done.set()
        thread.join()


def _starvation(wakings_s: list[float]) -> str:
    """Describe how the machine was starved; "" if it was not."""
    stall_s = max(later - earlier for earlier, later in pairwise(wakings_s))
    if stall_s > _MAX_STALL_S:
        return f"the machine stood still for {stall_s:.1f} s"
    load = os.getloadavg()[0] if hasattr(os, "getloadavg") else 0
    return f"the load was {load:.0f}" if load > _MAX_LOAD_PER_CORE * (os.cpu_count() or 1) else ""


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Hold back the reports of the first run until it is known whether they count. Leave the second run to pytest."""
    if item.get_closest_marker("real_server") is None or _RERUN in dict(item.user_properties):
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    with _record_wakings() as wakings_s:
        reports = runtestprotocol(item, log=False, nextitem=nextitem)
    failure = next((report for report in reports if report.failed), None)
    if failure and (starvation := _starvation(wakings_s)):
        item.user_properties.append((_RERUN, f"{starvation}, and it failed with: {_message(failure):.200}"))
        # Also end the fixtures of the module and the session: they may hold a disturbed server, or a cached error.
        pytest.CallInfo.from_call(lambda: item.session._setupstate.teardown_exact(None), "teardown")
        # Through the hook, so that pytest-timeout starts its timer again. It stops the timer at a failure.
        item.ihook.pytest_runtest_protocol(item=item, nextitem=nextitem)
        return True
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def _message(failure: pytest.TestReport) -> str:
    crash = getattr(failure.longrepr, "reprcrash", None)
    return " ".join(str(crash.message if crash else failure.longrepr).split())


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Name each test that ran twice."""
    for report in chain.from_iterable(terminalreporter.stats.values()):
        if getattr(report, "when", "") == "teardown" and (reason := dict(report.user_properties).get(_RERUN)):
            terminalreporter.write_line(f"{report.nodeid} ran twice: {reason}", yellow=True)
