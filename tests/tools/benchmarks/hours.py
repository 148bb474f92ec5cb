"""Whether the memory of a window grows over hours."""

import json
from typing import Final

import numpy as np

from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.process import output

HOURS: Final = 8.0


def measure(is_tiny: bool) -> list[Figure]:
    """Run the demo fifty times as fast, and return what the last quarter of the time adds."""
    samples = np.array(json.loads(output("hours_client", str(0.01 if is_tiny else HOURS), "8" if is_tiny else "96")))
    # What fills up at first, such as the log in memory and Python's own pools, is not a leak.
    hours, own_mib = samples[len(samples) * 3 // 4 :].T
    growth = float(np.polyfit(hours, own_mib, 1)[0])
    return [Figure("hours of the demo: growth of memory", growth, "MiB per hour", most=1)]
