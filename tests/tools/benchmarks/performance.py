"""Generates docs/reference/performance.md and its charts from the results that `make bench ARGS=--save` has saved."""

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

![The worst figure of each benchmark, in per cent of its target](../pictures/performance-targets.svg)

`make bench` measures these figures, and `make bench ARGS='start idle'` only the named benchmarks.
With `--save` among the `ARGS`, it updates this page. `memory-growth`, `open-week` and `bad-week` take long,
and run only if they are named.

## Comparisons

Time or memory for the same work in the same run, in per cent of the peer's:

![Our cost in per cent of the other's](../pictures/performance-peers.svg)

The Go gateway and its web page are not included, because they are not installed with the tests.

## All figures

{table}

`×` is times the peer's figure. {measured}

## How they are measured

Both sides of a ratio are measured in the same run. Absolute figures are worse on a busy machine.

{methods}
"""
EXPECTED: Final = {
    "a bad week: start, until the first rows": "The window starts and shows its first rows in {}.",
    "a bad week: going to a time in the night of elections": "A click shows a time in the worst night in {}.",
    "a bad week: the slowest range": "Any time range is drawn within {}.",
    "a bad week: the slowest word": "A search takes up to {}.",
    "idle, with the bad night in view": "Left alone, the window needs {}.",
    "a window on three clusters: most memory": "With three calm clusters, its memory levels off at up to {}.",
}
METHODS: Final = {
    "fan-out": "Processor time of the server per delivery, one message at a time. The peer is a loop of `send_str`.",
    "slow-client": "Ten messages per second to many clients, beside one whose buffers and queue are full.",
    "busy-window": "The window under load for ten seconds, with all panels visible and everything recorded.",
    "start": (
        "The second start, compared with an empty PySide6 and pyqtgraph window. Before the demo shows data, it "
        "simulates and records its first five minutes."
    ),
    "idle": (
        "A window that shows and records three healthy nodes, for 30 s after its first minute. In that minute it "
        "draws each second, and costs more. So does a window with one node down, because it counts the seconds."
    ),
    "memory-growth": (
        "Eight hours of the demo at 50×: growth of allocated memory in the last two. To find leaks, the limits on kept "
        "events and samples are lowered. "
        "Then, with the usual limits: the resident memory of a window on three calm clusters of three nodes, with ten "
        "metrics each and a latency every second. It runs in virtual time, until eight hours add less than 1 %."
    ),
    "open-week": (
        "The journal of `bad-week`, compared with a start of the window without a recording. A copy that "
        "is marked as an older version's is compared with the original."
    ),
    "disk-per-day": "The journal of three calm nodes: two virtual hours, scaled to a day.",
    "one-cluster": "A recorder and Prometheus, which scrapes every second, watch the same real etcd for 30 s.",
    "hundred-clusters": (
        "One real etcd under 100 names, because 300 members do not fit on one machine. If polls are skipped, the "
        "processor time is scaled up to all that were due."
    ),
    "isolation": (
        "Two recorders watch one etcd under ten names, one also two hostile servers: the mean time until the webhook "
        "has an alert."
    ),
    "several-recorders": (
        "One real etcd under 40 names, polled every 2 s, on recorders with one NATS server: means of 20 s. The idle "
        "cost is that of the third recorder of a single cluster."
    ),
    "many-metrics": (
        "A process without a window watches and records a gateway that sends its metrics every 5 s, for two virtual "
        "hours. The peer is the same with 10 metrics."
    ),
    "bad-week": (
        "A live window whose journal has a week of three Helios nodes, with an error every second for eight hours, and "
        "an election every 20 s for another eight. Times are processor time until the program is idle again; "
        "seeks and steps are the mean of five. The crash is simulated by removing the night's final checkpoint. "
        "A run within three hours of the first reuses the journal."
    ),
}


@dataclass(frozen=True)
class Bar:
    """One line of a chart."""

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
    yield "What you can expect on two cores, with a bad week of three nodes, in processor time:\n"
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
    """Return a chart of each benchmark in per cent of its target."""
    bars = []
    for result in results.values():
        figure = narrowest(result.figures)
        share = figure.share or 0.0
        text = f"{share * 100:.0f} %" if isfinite(share) else amount(figure.value)
        is_short = figure.is_met is False
        bars.append(Bar(figure.measure, share, f"✕ {text}" if is_short else text, is_short))
    return _chart("Figures in per cent of their targets", "target", bars)


def peers_chart(results: Results) -> str:
    """Return a chart of our time in per cent of the other library's."""
    bars = []
    for result in results.values():
        for figure in result.figures:
            if figure.peer is not None:
                share = figure.judged if figure.least is None else 1 / figure.judged
                bars.append(Bar(figure.measure, share, f"{share * 100:.0f} % of {figure.peer.name}"))
    return _chart("Cost in per cent of what others take", "peer", bars)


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
