"""Format benchmark results as table cells, and summarize the missed targets."""

from collections.abc import Iterable, Mapping
from typing import Final

from tests.tools.benchmarks.figure import Figure

COLUMNS: Final = ("Measure", "Result", "Baseline", "Target")


def cells(figure: Figure) -> tuple[str, ...]:
    """Return one cell for each of `COLUMNS`. `×` marks a multiple of the baseline."""
    peer = figure.peer
    baseline = "" if peer is None else f"{peer.name}: {amount(peer.value, figure.unit)}"
    miss = " (missed)" if figure.is_met is False else ""
    return figure.measure, _measured(figure), baseline, _target(figure) + miss


def _measured(figure: Figure) -> str:
    ratio = "" if figure.peer is None else f" ({amount(figure.judged, '×')})"
    return amount(figure.value, figure.unit) + ratio


def amount(value: float, unit: str) -> str:
    """Format a value to three significant digits, or as an integer if it is 100 or more."""
    number = f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
    return number + unit if unit.startswith(("%", "×")) else f"{number} {unit}"


def _target(figure: Figure) -> str:
    if figure.most is None:
        return ""
    return f"≤ {amount(figure.most, figure.unit if figure.peer is None else '×')}" if figure.most else "0"


def verdict(benchmarks: Mapping[str, Iterable[Figure]]) -> str:
    """Return a summary line, followed by a Markdown list of any missed targets."""
    short = [
        f"- {figure.measure} (`{name}`): {_measured(figure)}, target {_target(figure)}"
        for name, figures in benchmarks.items()
        for figure in figures
        if figure.is_met is False
    ]
    if not short:
        return "Every figure that was measured meets its target."
    return "\n".join(["Missed targets:", "", *short])
