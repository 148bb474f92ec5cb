"""Format benchmark results as table cells, and summarize the missed targets."""

from collections.abc import Iterable, Mapping
from typing import Final

from tests.tools.benchmarks.figure import Figure, spaced

COLUMNS: Final = ("Benchmark", "Metric", "Value", "Baseline", "Target", "Result")


def cells(name: str, figure: Figure) -> tuple[str, ...]:
    """Return one cell for each of `COLUMNS`. `×` marks a multiple of the peer's value."""
    peer = figure.peer
    return (
        name,
        figure.measure,
        _measured(figure),
        "" if peer is None else f"{peer.name} {amount(peer.value, figure.unit)}",
        _target(figure),
        {None: "", True: "met", False: "SHORT"}[figure.is_met],
    )


def _measured(figure: Figure) -> str:
    times = "" if figure.peer is None else f", {amount(figure.judged)} ×"
    return amount(figure.value, figure.unit) + times


def amount(value: float, unit: str = "") -> str:
    """Format a value to three significant digits, or as an integer if it is 100 or more."""
    number = spaced(value) if abs(value) >= 100 else f"{round(value, 3) + 0.0:.3g}"
    return f"{number} {unit}".rstrip()


def _target(figure: Figure) -> str:
    unit = figure.unit if figure.peer is None else "×"
    if figure.most is not None:
        return f"{'≤ ' if figure.most else ''}{amount(figure.most, unit)}"
    return "" if figure.least is None else f"≥ {amount(figure.least, unit)}"


def narrowest(figures: Iterable[Figure]) -> Figure:
    """Return the figure with the worst result relative to its target."""
    return max(figures, key=lambda figure: -1.0 if figure.share is None else figure.share)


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
    return "\n".join([f"{len(short)} {'figure falls' if len(short) == 1 else 'figures fall'} short:", "", *short])
