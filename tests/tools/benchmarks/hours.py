"""Measure the GUI's memory over several days of virtual time."""

import json
from typing import Final

from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.process import output

MAX_HOURS: Final = 73


def measure(is_tiny: bool) -> list[Figure]:
    """Run three clusters until the memory levels off."""
    hourly = json.loads(output("days_client", str(0.2 if is_tiny else MAX_HOURS)))
    assert len(hourly) <= MAX_HOURS, f"the memory did not level off: {hourly}"
    return [Figure("Memory of a window with three clusters", max(hourly), "MiB", most=500)]
