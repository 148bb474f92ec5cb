"""Generate docs/reference/performance.md and its charts from the results of `make bench ARGS=--save`."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from math import isfinite
from pathlib import Path
from typing import Final

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from helios_desktop.core.model.formatting import two_digits
from helios_desktop.qt.style.theme import DARK, LIGHT
from tests.tools.benchmarks.formatting import COLUMNS, amount, cells, narrowest, verdict
from tests.tools.benchmarks.results import Results, load

HERE: Final = Path(__file__).parent
DOCS: Final = HERE.parents[2] / "docs"
PAGE: Final = """\
# Performance

{expected}

{verdict}

![Each benchmark's worst result, as a percentage of its target](../pictures/performance-targets.svg)

Run `make bench` to reproduce these results, or `make bench ARGS='start idle'` for specific benchmarks.
Add `--save` to `ARGS` to update this page. `memory-growth`, `open-week` and `bad-week` are slow,
and run only when named.

## Comparisons

Time or memory as a percentage of a baseline from the same run:

![Cost relative to the baseline](../pictures/performance-peers.svg)

The Go gateway and its web page are not included, because they are not installed with the tests.

## Results

{table}

`×` is the ratio to the baseline. {measured}

## Methodology

Both sides of a ratio are measured in the same run. Absolute values depend on the machine and its load,
so do not compare them across dates.

{methods}
"""
EXPECTED: Final = {
    "bad week: startup to first rows": "Startup takes {} until the first timeline rows appear.",
    "bad week: seek among elections": "Seeking within the worst night takes {}.",
    "bad week: slowest range": "Any time range is drawn within {}.",
    "bad week: slowest search": "A search takes up to {}.",
    "idle, with the bad night in view": "The idle app uses {} with that night in view.",
    "three clusters: peak memory": "With three stable clusters, memory levels off at {}.",
}
METHODS: Final = {
    "fan-out": "Server CPU time per delivery, one message at a time. The baseline is a `send_str` loop.",
    "slow-client": "Ten messages per second to many clients, while one client's buffers and queue are full.",
    "busy-window": "Ten seconds of load, with all panels visible and recording enabled.",
    "start": (
        "A warm start, compared with an empty PySide6 and pyqtgraph window. The demo's time includes simulating and "
        "recording five minutes of history."
    ),
    "idle": (
        "The app shows and records three nodes, measured for 30 s after the first minute. During that minute, or "
        "while a node is down, it redraws every second and uses more CPU."
    ),
    "memory-growth": (
        "Allocation growth in the last two of eight demo hours at 50× speed, with reduced cache limits to expose "
        "leaks. Then resident memory with the default limits, for three stable three-node clusters with ten metrics "
        "each and one latency message per second. This runs in virtual time until eight hours add less than 1 %."
    ),
    "open-week": (
        "Opening the `bad-week` journal, compared with starting without a recording. A copy marked as an older "
        "version is compared with the original."
    ),
    "disk-per-day": "The journal size for three stable nodes over two virtual hours, scaled to a day.",
    "one-cluster": "A recorder and Prometheus (scraping every second) monitor the same real etcd for 30 s.",
    "hundred-clusters": (
        "One real etcd under 100 names, because 300 members do not fit on one machine. CPU time is scaled up to "
        "account for skipped polls."
    ),
    "isolation": (
        "Mean time until a webhook receives an alert. Two recorders monitor one etcd under ten names, and one of them "
        "also monitors two malicious servers."
    ),
    "several-recorders": (
        "One real etcd under 40 names, polled every 2 s by recorders that share one NATS server, averaged over 20 s. "
        "The idle cost is measured on a recorder with no assigned cluster."
    ),
    "many-metrics": (
        "A headless process records a gateway that sends its metrics every 5 s, for two virtual hours. The baseline "
        "has 10 metrics."
    ),
    "bad-week": (
        "The live app, with a week of history from three Helios nodes. Eight hours have an error every second, and "
        "another eight an election every 20 s. Times are CPU time until the app is idle again; seeks and steps are "
        "averaged over five. The crash is simulated by removing the final checkpoint. Journals are reused for three "
        "hours."
    ),
}


@dataclass(frozen=True)
class Bar:
    """One bar in a chart."""

    measure: str
    share: float
    text: str
    is_short: bool = False


def performance_page(results: Results) -> str:
    """Return the page."""
    return PAGE.format(
        expected="\n".join(_expected(results)),
        verdict="\n\n".join((verdict({name: result.figures for name, result in results.items()}), *_missing(results))),
        methods="\n".join(f"- `{name}`: {method}" for name, method in METHODS.items()),
        table="\n".join(_table(results)),
        measured=" ".join(_measured(results)),
    )


def _expected(results: Results) -> Iterator[str]:
    yield "Typical CPU cost on two cores, with a week of three-node history that includes two bad nights:\n"
    figures = {figure.measure: figure for result in results.values() for figure in result.figures}
    for measure, sentence in EXPECTED.items():
        if measure in figures:
            yield f"- {sentence.format(f'{two_digits(figures[measure].value):g} {figures[measure].unit}')}"


def _missing(results: Results) -> Iterator[str]:
    if missing := [name for name in METHODS if name not in results]:
        yield f"Not measured yet: {', '.join(missing)}."


def _table(results: Results) -> Iterator[str]:
    yield f"| {' | '.join(COLUMNS)} |"
    yield "|---" * len(COLUMNS) + "|"
    for name, result in results.items():
        for figure in result.figures:
            yield f"| {' | '.join(cells(name, figure))} |"


def _measured(results: Results) -> Iterator[str]:
    """Yield when and where the benchmarks were measured, one sentence per run."""
    runs: dict[str, list[str]] = {}
    for name, result in results.items():
        run = f"on {result.date} with {result.cores} cores, Python {result.python} and Qt {result.qt}"
        runs.setdefault(run, []).append(name)
    for run, names in runs.items():
        yield f"Measured {run}: {', '.join(names)}."


def targets_chart(results: Results) -> str:
    """Return a chart of each benchmark as a percentage of its target."""
    bars = []
    for result in results.values():
        figure = narrowest(result.figures)
        share = figure.share or 0.0
        text = f"{share * 100:.0f} %" if isfinite(share) else amount(figure.value)
        is_short = figure.is_met is False
        bars.append(Bar(figure.measure, share, f"✕ {text}" if is_short else text, is_short))
    return _chart("Results relative to their targets", "target", bars)


def peers_chart(results: Results) -> str:
    """Return a chart of our time as a percentage of the other library's."""
    bars = []
    for result in results.values():
        for figure in result.figures:
            if figure.peer is not None:
                share = figure.judged if figure.least is None else 1 / figure.judged
                bars.append(Bar(figure.measure, share, f"{share * 100:.0f} % of {figure.peer.name}"))
    return _chart("Cost relative to the baseline", "baseline", bars)


def _chart(title: str, line: str, bars: list[Bar]) -> str:
    environment = Environment(
        loader=FileSystemLoader(HERE), autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    return environment.get_template("bars.svg.j2").render(title=title, line=line, bars=bars, light=LIGHT, dark=DARK)


PAGES: Final[dict[str, Callable[[], str]]] = {
    "reference/performance.md": lambda: performance_page(load()),
    "pictures/performance-targets.svg": lambda: targets_chart(load()),
    "pictures/performance-peers.svg": lambda: peers_chart(load()),
}


def write() -> None:
    """Write the page and the charts."""
    for name, make in PAGES.items():
        (DOCS / name).write_text(make(), "utf-8")
