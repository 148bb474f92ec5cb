"""Generate docs/reference/performance.md from the results of `make bench ARGS=--save`."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from tests.tools.benchmarks.formatting import COLUMNS, cells
from tests.tools.benchmarks.results import Results, load

DOCS: Final = Path(__file__).parents[3] / "docs"
PAGE: Final = """\
# Performance

Both sides of each ratio (`×`) come from the same run. Absolute values depend on the machine.

## Results

{table}

Times are CPU times, except for the first two starts, the UI pause and the alert delay.

{measured}

## Sizing

- **Desktop:** allow 500 MiB of memory for three clusters.
- **Disk:** allow 50 MB per day for each stable three-node cluster, and more for frequent elections or errors.
- **Recorder:** it uses one core, and up to 500 MiB for 100 etcd clusters. With that many, it may poll less often.
  For more clusters, [add recorders](../how-to/several-recorders.md#sizing).

## Running the benchmarks

Run `make bench` on an idle machine. `ARGS='zoom --save'` runs one benchmark, and updates this page.
`memory-growth`, `bad-week` and `wide-week` are slow, and run only when named.

{methods}
"""
METHODS: Final = {
    "zoom": "The demo or a noisy recording, and as many bare pyqtgraph lines of that size. Includes painting.",
    "pointer": "The demo's graphs. The bare window moves one cursor line per plot. Includes painting.",
    "idle": "Each window shows and records three nodes. The bare window has the same size, and redraws every second.",
    "start": "A warm start. The demo's time includes simulating and recording five minutes of history.",
    "bad-week": "Three Helios nodes, with one night of an election every 20 s and one of an error every second. "
    "Times last until the app is idle again. The crash is simulated by removing the final checkpoint. "
    "The search is for a rare commit index, and `jq` reads the same messages from a plain file.",
    "wide-week": "A week of three gateways with 64 metrics each.",
    "one-cluster": "A recorder and Prometheus (scraping every second) monitor the same real etcd for 30 s.",
    "several-recorders": "One real etcd under 40 names, polled every 2 s. CPU time is scaled up for skipped polls.",
    "hundred-clusters": "One real etcd under 100 names. Memory includes the growth until the graphs are full.",
    "isolation": "Two recorders monitor one etcd under ten names. One of them also monitors two malicious servers.",
    "fan-out": "The server's CPU time, with one message at a time.",
    "slow-client": "Ten messages per second, while one client's buffers and queue are full.",
    "busy-window": "Ten seconds of load, with all panels visible and recording enabled. Late means by over a second.",
    "disk-per-day": "The largest of three kinds of server over two virtual hours, scaled to a day.",
    "memory-growth": (
        "Three stable clusters run in virtual time, until eight hours add less than 1%. "
        "Counts private memory; libraries add about 70 MiB."
    ),
    "compare": "One gateway sends 64 metrics every 5 s. Includes opening the journal and indexing its timeline.",
    "many-metrics": "A headless process records metrics every 5 s, for two virtual hours.",
}


def performance_page(results: Results) -> str:
    """Return the page."""
    rows = [
        COLUMNS,
        ["---"] * len(COLUMNS),
        *(cells(figure) for name in METHODS if name in results for figure in results[name].figures),
    ]
    return PAGE.format(
        methods="\n".join(f"- `{name}`: {method}" for name, method in METHODS.items()),
        table="\n".join(f"| {' | '.join(row)} |" for row in rows),
        measured=" ".join(_measured(results)),
    )


def _measured(results: Results) -> Iterator[str]:
    """Yield where the benchmarks were measured, one sentence per machine."""
    runs: dict[str, list[str]] = {}
    for name, result in results.items():
        run = f"on {result.cores} cores ({result.processor}), with Python {result.python} and Qt {result.qt}"
        runs.setdefault(run, []).append(name)
    usual, *others = sorted(runs, key=lambda run: -len(runs[run]))
    yield f"Measured {usual}."
    for run in others:
        yield f"{', '.join(f'`{name}`' for name in runs[run])}: {run}."


PAGES: Final[dict[str, Callable[[], str]]] = {
    "reference/performance.md": lambda: performance_page(load()),
}


def write() -> None:
    """Write the page."""
    for name, make in PAGES.items():
        (DOCS / name).write_text(make(), "utf-8")
