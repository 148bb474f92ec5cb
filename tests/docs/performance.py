"""Generates docs/performance.md and its charts from the results that `make bench ARGS=--save` has saved."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from math import isfinite
from pathlib import Path
from typing import Final

from jinja2 import Environment, FileSystemLoader, StrictUndefined

from helios_desktop.qt.style.theme import DARK, LIGHT
from tests.tools.benchmarks.results import Results, load
from tests.tools.benchmarks.words import COLUMNS, amount, cells, narrowest, verdict

HERE: Final = Path(__file__).parent
DOCS: Final = HERE.parents[1] / "docs"
PAGE: Final = """\
# Performance

{verdict}

![The figure of each row that is closest to its target, in per cent of the target](pictures/performance-targets.svg)

`make bench` measures and prints these figures. It does not change this page, because the machine may be busy. To update
the page, use `make bench ARGS=--save`, or `make bench ARGS="--save 6 7"` for two rows. These two take about ten
minutes each, and run only if they are named. `make test` runs each row once at a tiny size, and ignores its figures.

## Comparisons

Time or memory for the same work in the same run, in per cent of the peer's:

![Our cost in per cent of the other's](pictures/performance-peers.svg)

The Go gateway and its web page are not included, because they are not installed with the tests.

## All figures

{table}

`×` is times the peer's figure. {measured}

## How each row is measured

Both sides of a ratio are measured in the same run. Absolute figures, like those of row 3, are worse on a busy or slow
machine. None of this is a timed test.

1. Gateway fan-out: processor time of the gateway per delivered message, compared with aiohttp's `send_str`.
2. Dropped messages in a burst to many clients. Deliveries to other clients after one connects that never reads,
   compared with before.
3. The live window under load for ten seconds, with all panels visible and everything recorded. Another process sends
   the messages. Under overload, it sends as many at once: the window can fall behind then, but must lose nothing.
4. From process start to first paint, and to live demo data, compared with an empty PySide6 and pyqtgraph window. The
   program starts once before the measurement, because installed programs have compiled modules.
5. Idle: processor time of a window that shows and records a healthy cluster of three nodes at its usual message rate,
   for 30 s in its first minute. The graphs have their usual range of five minutes from the start. The demo also runs
   its simulation and its gateways.
6. Eight hours of the demo at 50× in the window: growth of memory in the last two. Memory is what the process has
   allocated, without mapped files. SQLite's caches, 2 MB per connection, are still filling then.
7. A recorded week of three etcd members with two elections per day: from process start until the window shows it, until
   `incidents` ends, and until `report` ends, each compared with a start of the window without a recording. Creating
   the recording takes most of the time, so it is kept in `build/bench` until the journal or the fold changes.
8. The size of the journal of three calm nodes, as of a whole day. Two hours are recorded in virtual time.
9. `helios-gateway` and Prometheus, which scrapes every second, watch the same real etcd for 30 s: three members with
   client certificates, and two writes per second. Memory is the resident size. It needs `make etcd prometheus`.
10. That etcd is saved under 100 names, because 300 members do not fit on one machine. Each name has its own
    connections, state, journal and alerts. If the gateway skips polls because the machine is busy, its processor time
    is scaled up to all that were due. The growth is that of three monitors in 30 virtual minutes; by then, the
    graphs and caches are full. A member's cost is what it takes more than unwatched, divided by the number of names.
    With more than 40 clusters, the gateway [polls half as often](gateway.md#many-clusters).
    The targets are 1 % of a core per cluster, and 400 MiB for 100. That takes two idle cores; on a busy machine, choose
    fewer with `HELIOS_BENCH_CLUSTERS=20`.
11. Two gateways watch that etcd under ten names, and a follower is killed: the mean time until the webhook has the
    alert. One gateway also watches a member that hangs, and a server that poses as 17 members with the largest metrics.
12. Generated logs of three members under load, of which 57 % are `request stats`, become a recording with its
    incidents. The peer is `jq -c 'select(.level=="warn")'`. Choose another size with `HELIOS_BENCH_LOG_MB=200`.
"""
ROWS: Final = range(1, 13)


@dataclass(frozen=True)
class Bar:
    """One line of a chart."""

    row: int
    measure: str
    share: float
    text: str
    is_short: bool = False


def performance_page(results: Results) -> str:
    """Return the page."""
    return PAGE.format(
        verdict=" ".join((verdict({number: result.figures for number, result in results.items()}), *_missing(results))),
        table="\n".join(_table(results)),
        measured=" ".join(_measured(results)),
    )


def _missing(results: Results) -> Iterator[str]:
    if missing := set(ROWS) - results.keys():
        yield f"Not measured yet: {_rows(missing)}."


def _table(results: Results) -> Iterator[str]:
    yield f"| {' | '.join(COLUMNS)} |"
    yield "|---" * len(COLUMNS) + "|"
    for number, result in results.items():
        for figure in result.figures:
            yield f"| {' | '.join(cells(number, figure))} |"


def _measured(results: Results) -> Iterator[str]:
    """Yield when and where the rows were measured, one sentence per run."""
    runs: dict[str, list[int]] = {}
    for number, result in results.items():
        run = f"on {result.date} with {result.cores} cores, Python {result.python} and Qt {result.qt}"
        runs.setdefault(run, []).append(number)
    for run, numbers in runs.items():
        yield f"Measured {run}: {_rows(numbers)}."


def _rows(numbers: Iterable[int]) -> str:
    return f"rows {', '.join(map(str, sorted(numbers)))}"


def targets_chart(results: Results) -> str:
    """Return a chart of each row in per cent of its target."""
    bars = []
    for number, result in results.items():
        figure = narrowest(result.figures)
        share = figure.share or 0.0
        text = f"{share * 100:.0f} %" if isfinite(share) else amount(figure.value)
        is_short = figure.is_met is False
        bars.append(Bar(number, figure.measure, share, f"✕ {text}" if is_short else text, is_short))
    return _chart("Figures in per cent of their targets", "target", bars)


def peers_chart(results: Results) -> str:
    """Return a chart of our time in per cent of the other library's."""
    bars = []
    for number, result in results.items():
        for figure in result.figures:
            if figure.peer is not None:
                share = figure.judged if figure.least is None else 1 / figure.judged
                bars.append(Bar(number, figure.measure, share, f"{share * 100:.0f} % of {figure.peer.name}"))
    return _chart("Cost in per cent of what others take", "peer", bars)


def _chart(title: str, line: str, bars: list[Bar]) -> str:
    environment = Environment(
        loader=FileSystemLoader(HERE), autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    return environment.get_template("bars.svg.j2").render(title=title, line=line, bars=bars, light=LIGHT, dark=DARK)


PAGES: Final[dict[str, Callable[[], str]]] = {
    "performance.md": lambda: performance_page(load()),
    "pictures/performance-targets.svg": lambda: targets_chart(load()),
    "pictures/performance-peers.svg": lambda: peers_chart(load()),
}


def write() -> None:
    """Write the page and the charts."""
    for name, make in PAGES.items():
        (DOCS / name).write_text(make(), "utf-8")
