"""`make bench`: run the default or named benchmarks, and print each result with its target.

docs/reference/performance.md is updated only with `--save`, because other load can distort the results.
"""

import argparse
import os
import shutil
import sys
from collections.abc import Callable
from typing import Final, NamedTuple

from helios_desktop.core.system.process import tune
from helios_desktop.plugins import register_plugins
from tests.support.etcd.cluster import ETCD
from tests.support.nats.processes import NATS_SERVER
from tests.tools.benchmarks import (
    bad_week,
    clusters,
    compare,
    day,
    fleet,
    gateway,
    hours,
    idle,
    many_metrics,
    performance,
    pointer,
    results,
    start,
    wide_week,
    window,
    zoom,
)
from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.formatting import COLUMNS, cells, verdict


class Benchmark(NamedTuple):
    """A benchmark, whose description is in tests/tools/benchmarks/performance.py.

    Attributes:
        measure: Runs the benchmark. Smoke tests set its `is_tiny` argument to use a minimal workload.
        needs: Required programs, as keys of `PROGRAMS`.
        is_long: Whether it takes ten minutes or more. Long benchmarks run only when requested by name.
    """

    measure: Callable[[bool], list[Figure]]
    needs: tuple[str, ...] = ()
    is_long: bool = False

    @property
    def absent_programs(self) -> list[str]:
        """Required programs that are not installed."""
        return [program for program in self.needs if not PROGRAMS[program]]


PROGRAMS: Final = {"etcd": ETCD, "NATS": NATS_SERVER, "Prometheus": clusters.PROMETHEUS, "jq": shutil.which("jq")}
BENCHMARKS: Final = {
    "fan-out": Benchmark(gateway.fan_out),
    "slow-client": Benchmark(gateway.loss),
    "busy-window": Benchmark(window.measure),
    "start": Benchmark(start.measure),
    "zoom": Benchmark(zoom.measure),
    "pointer": Benchmark(pointer.measure),
    "idle": Benchmark(idle.measure),
    "memory-growth": Benchmark(hours.measure, is_long=True),
    "disk-per-day": Benchmark(day.measure),
    "one-cluster": Benchmark(clusters.measure_one, ("etcd", "Prometheus")),
    "hundred-clusters": Benchmark(clusters.measure_many, ("etcd",)),
    "isolation": Benchmark(clusters.measure_isolation, ("etcd",)),
    "several-recorders": Benchmark(fleet.measure, ("etcd", "NATS")),
    "compare": Benchmark(compare.measure),
    "many-metrics": Benchmark(many_metrics.measure),
    "bad-week": Benchmark(bad_week.measure, ("jq",), is_long=True),
    "wide-week": Benchmark(wide_week.measure, is_long=True),
}
LINE: Final = "{:<48}  {:<26}  {:<40}  {}"


def _require_programs(names: list[str]) -> None:
    """Exit with a message unless all these benchmarks can run here."""
    if sys.platform != "linux":
        sys.exit("The benchmarks read /proc, so they run only on Linux.")
    lines = []
    for name in names:
        for program in BENCHMARKS[name].absent_programs:
            advice = f"Run packaging/get-servers.sh, or set HELIOS_{program.upper()} to its folder."
            lines.append(f"{name} needs {program}. {'Install it.' if program == 'jq' else advice}")
    if lines:
        sys.exit("\n".join([*lines, "Nothing was measured. To run only other benchmarks: make bench ARGS='NAME ...'"]))


def main() -> int:
    """Print each benchmark's results as it finishes. Return 1 if a target was missed."""
    default_names = [name for name, benchmark in BENCHMARKS.items() if not benchmark.is_long]
    long = [name for name in BENCHMARKS if name not in default_names]
    parser = argparse.ArgumentParser(
        "python -m tests.tools.benchmarks", description="The benchmarks of docs/reference/performance.md."
    )
    choices = f"by default {', '.join(default_names)}; these take 10 to 70 minutes: {', '.join(long)}"
    parser.add_argument("names", nargs="*", metavar="NAME", help=choices)
    parser.add_argument("--save", action="store_true", help="put the results into docs/reference/performance.md")
    options = parser.parse_args()
    if unknown := set(options.names) - BENCHMARKS.keys():
        parser.error(f"there is no benchmark {min(unknown)}; --help lists them")
    names = options.names or default_names
    _require_programs(names)
    os.environ["QT_QPA_PLATFORM"] = "offscreen"
    tune()
    print(LINE.format(*COLUMNS).rstrip())
    measurements: dict[str, list[Figure]] = {}
    for name in names:
        measurements[name] = BENCHMARKS[name].measure(False)
        for figure in measurements[name]:
            print(LINE.format(*cells(figure)).rstrip(), flush=True)
        if options.save:
            results.save({name: results.measured_now(measurements[name])})
            performance.write()
    print(verdict(measurements))
    return 0 if all(figure.is_met is not False for figures in measurements.values() for figure in figures) else 1


if __name__ == "__main__":
    register_plugins()
    sys.exit(main())
