"""Measure the GUI's memory growth over several hours."""

import json
from typing import Final

import numpy as np

from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.process import output

HOURS: Final = 8.0
MAX_HOURS: Final = 73


def measure(is_tiny: bool) -> list[Figure]:
    """Measure the leak rate with reduced limits, and the memory plateau with the default limits."""
    return [*leak(is_tiny), *plateau(is_tiny)]


def plateau(is_tiny: bool) -> list[Figure]:
    """Run three clusters in virtual time until the memory no longer grows, but for at most `MAX_HOURS`."""
    hourly = json.loads(output("days_client", str(0.2 if is_tiny else MAX_HOURS)))
    return [
        Figure("three clusters: peak memory", max(hourly), "MiB", most=500),
        Figure("time until memory levels off", len(hourly) - 1, "hours", most=MAX_HOURS - 1),
    ]


def leak(is_tiny: bool) -> list[Figure]:
    """Run the demo at 50x speed, and return the memory growth rate over the last quarter of the run."""
    samples = np.array(json.loads(output("hours_client", str(0.01 if is_tiny else HOURS), "8" if is_tiny else "96")))
    # What fills up at first, such as the log in memory and Python's own pools, is not a leak.
    hours, own_mib = samples[len(samples) * 3 // 4 :].T
    growth = float(np.polyfit(hours, own_mib, 1)[0])
    return [Figure("demo: memory growth", growth, "MiB per hour", most=1)]
