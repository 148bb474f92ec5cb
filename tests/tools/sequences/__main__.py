"""Evaluate incidents and alerts after random sequences of two to four faults. See docs/contributing/labs.md."""

import sys
from collections import Counter
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import click

from tests.replays.lab.replay import SUFFIX
from tests.replays.sequences.judge import FalseSeconds, Verdict, mistakes
from tests.replays.sequences.recording import RECORDINGS, Recording, read_recording
from tests.replays.simulation.gateway import DIALECTS
from tests.replays.simulation.sequence import SequenceRun, random_setup
from tests.tools.lab.run import require_programs, run_isolated
from tests.tools.sequences import real

main = click.Group(help=__doc__)
_seed = click.option("--seed", default=1, show_default=True, help="The first seed.")
_count = click.option("--count", default=1, show_default=True, help="The number of sequences.")
_verbose = click.option("-v", "--verbose", is_flag=True, help="Also print the truth and the history of each run.")


def _report(runs: Iterable[tuple[str, Recording]], *, verbose: bool) -> None:
    counts: Counter[str] = Counter()
    for name, recording in runs:
        truth = recording.truth
        (history, judgments) = recording.judged()
        errors = mistakes(judgments)
        counts.update(verdict for verdict, _detail in judgments)
        counts.update({"runs": 1, "runs with a mistake": int(bool(errors)), "alerts sent": len(history.sent())})
        counts["faults"] += sum(fault.is_visible for fault in truth.faults)
        counts["false seconds"] += len(
            {at for _, item in judgments if isinstance(item, FalseSeconds) for at in item.at}
        )
        if verbose:
            print(f"=== {name}\n{history.text(truth.lines())}")
        for mistake in errors:
            print(f"{name}: {mistake}")
    for row in ("runs", "runs with a mistake", "faults", *Verdict, "false seconds", "alerts sent"):
        print(f"{counts[row]:5} {row}")
    sys.exit(int(counts["runs with a mistake"] > 0 or not counts["runs"]))


@main.command()
@_seed
@_count
@click.option("--nodes", type=click.IntRange(1, 7), help="The size of the cluster. By default, the seed decides it.")
@click.option("--dialect", type=click.Choice(DIALECTS), help="By default, the seed decides it.")
@_verbose
def simulate(seed: int, count: int, nodes: int | None, dialect: str | None, *, verbose: bool) -> None:
    """Judge simulated sequences."""
    runs = (SequenceRun(number, random_setup(number, nodes, dialect or "")) for number in range(seed, seed + count))
    _report(((run.name, run.record()) for run in runs), verbose=verbose)


@main.command()
@click.argument("folder", type=Path)
@_seed
@_count
@click.option("--jobs", default=3, show_default=True, help="Sequences at a time.")
def record(folder: Path, *, seed: int, count: int, jobs: int) -> None:
    """Record sequences on real etcd, without judging them. As root."""
    require_programs()

    def run(number: int) -> bool:
        path = folder / f"etcd-{number}"
        error = run_isolated(real.__name__, path, number)
        try:
            real.read_folder(path).write(path.with_suffix(SUFFIX))
        except (OSError, ValueError) as reason:
            error = error or str(reason)
        print(f"{path.name}: {error or 'done'}", file=sys.stderr)
        return bool(error)

    with ThreadPoolExecutor(jobs) as pool:
        sys.exit(int(max(pool.map(run, range(seed, seed + count)))))


@main.command("judge")
@click.argument("paths", nargs=-1, type=click.Path(exists=True, path_type=Path))
@_verbose
def judge_recordings(paths: tuple[Path, ...], *, verbose: bool) -> None:
    """Judge recordings, or folders of them; by default the kept recordings."""
    path_groups = (sorted(path.glob(f"*{SUFFIX}")) if path.is_dir() else [path] for path in paths or [RECORDINGS])
    recordings = ((file.name.removesuffix(SUFFIX), read_recording(file)) for files in path_groups for file in files)
    _report(recordings, verbose=verbose)


if __name__ == "__main__":
    main(prog_name="python -m tests.tools sequences")
