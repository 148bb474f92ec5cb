"""`make bench`: run the usual rows, or those whose numbers are given, and print each figure with its target.

docs/reference/performance.md stays as it is, since this may be a busy machine, unless `--save` is given.
"""

import argparse
import os
import sys
from collections.abc import Callable
from typing import Final

from helios_desktop.core.system.process import tune
from helios_desktop.plugins import register_plugins
from tests.docs import performance
from tests.tools.benchmarks import (
    clusters,
    day,
    fleet,
    gateway,
    hours,
    idle,
    logs,
    many_metrics,
    recording,
    results,
    start,
    timeline_filter,
    window,
)
from tests.tools.benchmarks.figure import Figure
from tests.tools.benchmarks.words import COLUMNS, cells, verdict

MEASURES: Final[dict[int, Callable[[bool], list[Figure]]]] = {
    1: gateway.fan_out,
    2: gateway.loss,
    3: window.measure,
    4: start.measure,
    5: idle.measure,
    6: hours.measure,
    7: recording.measure,
    8: day.measure,
    9: clusters.measure_one,
    10: clusters.measure_many,
    11: clusters.measure_isolation,
    12: logs.measure,
    13: fleet.measure,
    14: many_metrics.measure,
    15: timeline_filter.measure,
}
"""Each takes `is_tiny`: the tests run it at a size that only shows that it works."""
SLOW_ROWS: Final = frozenset({6, 7, 15})
"""Each takes about ten minutes, and runs only if it is named."""
LINE: Final = "{:>2}  {:<53}  {:<26}  {:<28}  {:<22}  {}"


def main() -> int:
    """Print each row as it is done; 1 where a target was missed."""
    parser = argparse.ArgumentParser(
        "python -m tests.tools.benchmarks", description="The measures of docs/reference/performance.md."
    )
    parser.add_argument("rows", nargs="*", type=int, metavar="ROW", help=f"by default all except {sorted(SLOW_ROWS)}")
    parser.add_argument("--save", action="store_true", help="put the results into docs/reference/performance.md")
    options = parser.parse_args()
    if unknown := set(options.rows) - MEASURES.keys():
        parser.error(f"there is no row {min(unknown)}")
    os.environ["QT_QPA_PLATFORM"] = "offscreen"
    tune()
    print(LINE.format(*COLUMNS).rstrip())
    rows: dict[int, list[Figure]] = {}
    for number in options.rows or sorted(MEASURES.keys() - SLOW_ROWS):
        rows[number] = MEASURES[number](False)
        for figure in rows[number]:
            print(LINE.format(*cells(number, figure)).rstrip(), flush=True)
        if options.save:
            results.save({number: results.measured_now(rows[number])})
            performance.write()
    print(verdict(rows))
    return 0 if all(figure.is_met is not False for figures in rows.values() for figure in figures) else 1


if __name__ == "__main__":
    register_plugins()
    sys.exit(main())
