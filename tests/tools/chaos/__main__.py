"""Inject faults into etcd clusters and their recorder, and check that each alert and its resolution arrive.

A round is one fault of one cluster, and its repair. The clusters of a set-up have their rounds at the same time, under
one or two faults of the webhook, the disks, the clocks, NATS or the gateways. Each set-up runs in its own namespaces.
Multiple gateways share a three-node NATS cluster. Their journals must show no monitoring gap longer than 10 s.
"""

import argparse
import asyncio
import math
import os
import pickle
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Final

from helios_desktop.plugins import register_plugins
from tests.support.etcd.cluster import ETCD
from tests.support.nats.processes import NATS_SERVER
from tests.tools.chaos.plan import RECORDER_FAULTS, plan_waves
from tests.tools.chaos.setup import ChaosSetup, RoundResult

_NAMESPACES: Final = ("unshare", "--map-root-user", "--mount", "--net", "--pid", "--fork", "--kill-child")


def _parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.tools chaos", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--rounds", type=int, default=200, help="is rounded up to whole set-ups")
    parser.add_argument("--gateways", type=int, nargs="+", default=[4, 1], help="the set-ups have so many, in turn")
    parser.add_argument("--clusters", type=int, default=10, help="per set-up")
    parser.add_argument("--waves", type=int, default=10, help="how often the clusters of a set-up are broken")
    parser.add_argument("--period", type=int, default=2, help="status_period_s; 1 needs twice the processor time")
    parser.add_argument("--jobs", type=int, default=2, help="how many set-ups run at once")
    parser.add_argument("--first", type=int, default=0, help="the number of the first set-up, to repeat one")
    parser.add_argument("--only", default="", help=f"one or two of these, with a comma: {', '.join(RECORDER_FAULTS)}")
    parser.add_argument("--forget", action="store_true", help="delete the notification log at each start: must fail")
    parser.add_argument("--keep", action="store_true", help="also keep the logs of set-ups that were good")
    parser.add_argument("--inside", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.only and not set(options.only.split(",")) <= set(RECORDER_FAULTS):
        parser.error("--only names an unknown fault")
    return options


async def _run_inside(options: argparse.Namespace) -> list[RoundResult]:
    turn, place = divmod(options.first, len(options.gateways))
    gateways = options.gateways[place]
    turns = range(turn * options.waves, (turn + 1) * options.waves)
    waves = plan_waves(options.seed, turns, gateways, options.clusters, options.only)
    return await ChaosSetup(options.inside, waves, gateways, options.period, forgets=options.forget).run()


def _run_setup(options: argparse.Namespace, number: int) -> list[RoundResult]:
    """Run one set-up and print its rounds. Return an empty list if it crashed."""
    folder = Path(tempfile.mkdtemp(prefix=f"helios-chaos-{options.seed}-{number}-"))
    command = [sys.executable, "-m", "tests.tools.chaos", *sys.argv[1:], f"--first={number}", f"--inside={folder}"]
    print(f"set-up {number}: follow it in {folder / 'timeline'}", flush=True)
    process = subprocess.run([*_NAMESPACES, *command], capture_output=True, check=False)
    results: list[RoundResult] = [] if process.returncode else pickle.loads(process.stdout)  # noqa: S301 - our own child
    lines = [f"set-up {number} broke down: {process.stderr.decode()}"] if process.returncode else []
    for result in results:
        verdict = "; ".join(result.verdict.errors) or "good"
        recorder = ", ".join(map(str, result.recorder))
        lines.append(f"set-up {number}, gateways: {result.gateways} | {result.fault} | {recorder} | {verdict}")
    if options.keep or not results or any(result.verdict.errors for result in results):
        for data in folder.glob("*/*.etcd"):
            shutil.rmtree(data)
        lines.append(f"set-up {number}: the timeline and the logs are in {folder}")
    else:
        shutil.rmtree(folder)
    print("\n".join(lines), flush=True)
    return results


def _row(name: str, results: Sequence[RoundResult]) -> str:
    verdicts = [result.verdict for result in results]
    counts = (
        len(verdicts),
        sum(bool(verdict.errors) for verdict in verdicts),
        sum(verdict.notifications for verdict in verdicts),
        sum(verdict.duplicates for verdict in verdicts),
        sum(verdict.late_duplicates for verdict in verdicts),
        sum(verdict.other_ids for verdict in verdicts),
    )
    text = f"{name:28}" + "".join(f"{count:11}" for count in counts)
    text += f"{max((result.unwatched_s for result in results), default=math.nan):11.1f}"
    for delays in ([verdict.alert_s for verdict in verdicts], [verdict.end_s for verdict in verdicts]):
        known_delays = [delay for delay in delays if delay is not None] or [math.nan]
        text += f"{statistics.median(known_delays):11.0f}{max(known_delays):5.0f}"
    return text


def _print_summary(results: Sequence[RoundResult]) -> None:
    titles = "".join(
        f"{title:>11}"
        for title in ("rounds", "failed", "delivered", "duplicates", "after end", "other ids", "unwatched")
    )
    print(f"\n{'':28}{titles}   alert, s  max     end, s  max")
    for label in sorted({fault.label for result in results for fault in result.recorder}):
        print(_row(label, [result for result in results if any(fault.label == label for fault in result.recorder)]))
    for count in sorted({result.gateways for result in results}):
        print(_row(f"gateways: {count}", [result for result in results if result.gateways == count]))
    print(_row("all", results))
    print("Unwatched is the longest time in seconds without a recorded response, except while all gateways were down.")
    print("Delays are medians and maxima, from the fault and from the repair. They include the recorder's faults.")
    print(f"Heartbeats were forbidden for {sum(result.failing_s for result in results):.0f} s, summed over the rounds.")


def main() -> int:
    """Run all set-ups, and return 0 if every round passed."""
    options = _parse()
    if options.inside:
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        sys.stdout.buffer.write(pickle.dumps(asyncio.run(_run_inside(options))))
        return 0
    if not (ETCD and NATS_SERVER and shutil.which("unshare") and shutil.which("ip")):
        sys.exit("This needs Linux with unshare and ip, and etcd and nats-server (`packaging/get-servers.sh`).")
    began_s = time.monotonic()
    per_setup = options.waves * options.clusters
    numbers = range(options.first, options.first + math.ceil(options.rounds / per_setup))
    with ThreadPoolExecutor(options.jobs) as pool:
        results = [result for batch in pool.map(partial(_run_setup, options), numbers) for result in batch]
    _print_summary(results)
    good = sum(not result.verdict.errors for result in results)
    rounds = len(numbers) * per_setup
    cpu_s = os.times().children_user + os.times().children_system
    print(f"Seed {options.seed}: {good} of {rounds} rounds were good", end="")
    print(f" ({time.monotonic() - began_s:.0f} s, and {cpu_s:.0f} s of CPU time).")
    return 0 if good == rounds else 1


if __name__ == "__main__":
    register_plugins()
    sys.exit(main())
