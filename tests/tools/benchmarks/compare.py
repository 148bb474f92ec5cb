"""Measure *Compare* for 24 h against the 24 h before, with 64 metrics.

Run as a script, it prints the CPU time and the growth of its peak memory in MB.
"""

import random
import sys
import tempfile
import time
from functools import partial
from pathlib import Path

from helios_desktop.core.comparison.compare import History, compare
from helios_desktop.core.comparison.ranges import RangePair
from helios_desktop.core.graphs.query import read_periods
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.timeline.timeline import read_timeline
from helios_desktop.plugins import register_plugins
from tests.support.plain_history import DAY_S, record_plain
from tests.tools.benchmarks.bad_week import empty_start
from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.process import output, peak_mib


def measure(is_tiny: bool) -> list[Figure]:
    """Record two days, and compare them in a new process."""
    end_s = int(time.time())
    with tempfile.TemporaryDirectory() as folder:
        journal = record_plain(
            Path(folder, "a.journal"), [(end_s - (300 if is_tiny else 2 * DAY_S), end_s)], many_values
        )
        cpu_s, growth_mb = map(float, output("compare", str(journal)).split())
    return [
        Figure("Compare two days with 64 metrics", cpu_s, "s", most=0.5, peer=empty_start()),
        Figure("Memory for that comparison", growth_mb, "MB", most=100),
    ]


def many_values(at_s: int, rng: random.Random) -> dict[str, float]:
    """Return a latency, 32 gauges and 32 counters."""
    gauges = {f"queue_{number}": round(rng.gauss(100, 5), 1) for number in range(32)}
    return {"latency": rng.uniform(2, 3)} | gauges | {f"calls_{number}_total": number * at_s for number in range(32)}


def _print_cost(journal: Path) -> None:
    before_mib = peak_mib()
    begun_s = time.process_time()
    with JournalReader(journal) as reader:
        since_ns, until_ns = span = reader.span_ns() or (0, 0)
        half_ns = (until_ns - since_ns) // 2
        ranges = RangePair((since_ns, since_ns + half_ns), (until_ns - half_ns, until_ns))
        comparison = compare(History(span, read_timeline(reader), partial(read_periods, reader)), ranges)

    assert len(comparison.changes) == 64 + 2, comparison
    print(time.process_time() - begun_s, (peak_mib() - before_mib) * 2**20 / 1e6)


if __name__ == "__main__":
    register_plugins()
    _print_cost(Path(sys.argv[1]))
