"""Count the monitor's false statements about simulated clusters with random faults."""

import argparse
import os
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import fields
from itertools import chain
from typing import Final

from helios_desktop.plugins import register_plugins
from tests.replays.simulation.faults import KINDS
from tests.replays.simulation.incidents import IncidentTally
from tests.replays.simulation.run import VARIANTS, Result, Run, Tally, random_scenario

WORST: Final = 10


def main() -> int:
    """Run the faults on all cores and print the table. Return 1 if any statement was false."""
    parser = argparse.ArgumentParser("python -m tests.tools simulate-faults", description=__doc__)
    parser.add_argument("--faults", type=int, default=500, help="number of random faults (default: %(default)s)")
    parser.add_argument("--kind", choices=KINDS, default="", help="only this kind of fault")
    parser.add_argument("--seed", type=int, help="only this fault")
    parser.add_argument("-v", action="store_true", help="with --seed: print what was said, second by second")
    options = parser.parse_args()
    seeds = range(options.faults) if options.seed is None else [options.seed]
    results = list(run_all(seeds, options.kind, has_trace=options.v and options.seed is not None))
    for result in results:
        if result.trace:
            print(f"\n{title(result)}\n" + "\n".join(result.trace))
    print_table(results)
    print_incidents(results)
    worst = sorted((result for result in results if result.false), key=lambda result: -result.false)
    for result in worst[:WORST]:
        print(f"\n{title(result)}: {result.false} false\n  {result.false_statements[0]}")
    return 1 if worst or any(result.incidents.wrong for result in results) else 0


def run_all(seeds: Iterable[int], kind: str, *, has_trace: bool = False) -> Iterator[Result]:
    """Run each fault in both variants of the protocol, and return the results in order."""
    tasks = [(seed, variant, kind, has_trace) for seed in seeds for variant in VARIANTS]
    if len(tasks) <= len(VARIANTS):
        return chain.from_iterable(map(_run, tasks))
    with ProcessPoolExecutor(os.cpu_count(), initializer=register_plugins) as pool:
        return chain.from_iterable(list(pool.map(_run, tasks, chunksize=8)))


def _run(task: tuple[int, str, str, bool]) -> list[Result]:
    seed, variant, kind, has_trace = task
    return Run(random_scenario(seed, kind), variant, seed, has_trace=has_trace).run()


def title(result: Result) -> str:
    """Return a label that identifies a run."""
    return f"seed {result.seed}, {result.variant}, {result.connections}: {result.plan}"


def print_table(results: Iterable[Result]) -> None:
    """Print the false, unknown and correct rates by fault kind, variant and connections, and by statement."""
    rows: dict[tuple[str, str, str], Tally] = defaultdict(Tally)
    for result in results:
        for statement, tally in result.tallies.items():
            for row in ((result.kind, result.variant, result.connections), (f"= {statement}", "", result.connections)):
                rows[row].add(tally)
    print(f"\n{'fault':19}{'variant':12}{'connected':14}{'false s':>8}{'false':>9}{'unknown':>9}{'right':>9}")
    for (name, variant, connections), tally in sorted(rows.items()):
        total = max(1, tally.false + tally.unknown + tally.right)
        shares = "".join(f"{part / total:9.2%}" for part in (tally.false, tally.unknown, tally.right))
        print(f"{name:19}{variant:12}{connections:14}{tally.false:8}{shares}")


def print_incidents(results: Iterable[Result]) -> None:
    """Print the number of runs with correct incidents by fault kind and connections, then the first failures."""
    rows: dict[tuple[str, str], IncidentTally] = defaultdict(IncidentTally)
    errors = []
    for result in results:
        tally = result.incidents
        for kind in (result.kind, "= all"):
            rows[kind, result.connections].add(tally)
        if not tally.is_right:
            errors.append(result)
    names = [field.name for field in fields(IncidentTally)]
    print(f"\n{'incidents':19}{'connected':14}" + "".join(f"{name:>9}" for name in names))
    for (kind, connections), tally in sorted(rows.items()):
        print(f"{kind:19}{connections:14}" + "".join(f"{getattr(tally, name):9}" for name in names))
    for result in errors[:WORST]:
        print(f"\n{title(result)}: {'; '.join(item.text() for item in result.found) or 'no incident'}")


if __name__ == "__main__":
    register_plugins()
    sys.exit(main())
