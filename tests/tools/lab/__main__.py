"""Inject faults into real etcd members and evaluate the monitor's output. See docs/contributing/labs.md."""

import argparse
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.replays.lab.replay import SUFFIX, keep, read_run
from tests.replays.lab.table import course, result_of, table
from tests.tools.lab.catalogue import FAULTS
from tests.tools.lab.cluster import FAULT_S, find_program, has_prometheus
from tests.tools.lab.run import require_programs, run_isolated
from tests.tools.lab.slowed import slowdown_of


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.tools lab", description=__doc__)
    parser.add_argument("faults", nargs="*", metavar="FAULT", help=f"by default all: {', '.join(FAULTS)}")
    parser.add_argument("--jobs", type=int, default=4, metavar="N", help="faults at a time (default: 4)")
    parser.add_argument("--fault-s", type=float, default=FAULT_S, metavar="S", help=f"of a fault (default: {FAULT_S})")
    parser.add_argument("--course", action="store_true", help="also print each run in order of time")
    folders = parser.add_mutually_exclusive_group()
    folders.add_argument("--out", type=Path, metavar="DIR", help="for the runs (default: a new folder in build/lab)")
    folders.add_argument("--judge", type=Path, metavar="DIR", help="only judge the runs or recordings in this folder")
    folders.add_argument("--keep", type=Path, metavar="DIR", help="judge these runs, and keep them for the tests")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.faults if name not in FAULTS]:
        parser.error(f"there is no fault {unknown[0]}; --help lists them")
    return arguments


def _run_all(names: Sequence[str], folder: Path, jobs: int, fault_s: float) -> None:
    require_programs()
    if existing_names := [name for name in names if (folder / name).exists()]:
        sys.exit(f"{folder / existing_names[0]} exists already. Delete it, or choose another --out.")
    if not has_prometheus():
        print("Prometheus is left out: it is not installed, or PROMETHEUS_RULES is not set.", file=sys.stderr)
    print(f"The runs are written to {folder}", file=sys.stderr)

    def run(name: str) -> None:
        if missing := [program for program in FAULTS[name].needs if not find_program(program)]:
            print(f"{name}: skipped, because it needs {', '.join(missing)}", file=sys.stderr)
        else:
            error = run_isolated("tests.tools.lab.run", folder / name, name, fault_s)
            print(f"{name}: {error or 'done'}", file=sys.stderr)

    with ThreadPoolExecutor(jobs) as pool:
        list(pool.map(run, names))


def main() -> int:
    """Return 1 if a statement was false or wrong, a run failed, or there was none."""
    arguments = _arguments()
    names = arguments.faults or list(FAULTS)
    folder = arguments.judge or arguments.keep
    if folder is None:
        folder = arguments.out or Path("build/lab", time.strftime("%Y%m%d-%H%M%S"))
        _run_all(names, folder, arguments.jobs, arguments.fault_s)
    paths = [path for name in names for path in (folder / name, folder / f"{name}{SUFFIX}") if path.exists()]
    results = []
    for path in paths:
        try:
            run = read_run(path)
        except (OSError, ValueError) as error:
            print(f"{path}: {error}", file=sys.stderr)
            continue
        if arguments.keep:
            saved_path = keep(run)
            print(f"{saved_path.name}: {saved_path.stat().st_size / 1000:.0f} kB", file=sys.stderr)
        results.append(result_of(run, FAULTS[run.truth.fault].expected, slowdown_of(run.product)))
        if arguments.course:
            print(*course(results[-1]), sep="\n")
    print(*table(results), sep="\n")
    return int(not results or len(results) < len(paths) or any(result.mistakes for result in results))


if __name__ == "__main__":
    sys.exit(main())
