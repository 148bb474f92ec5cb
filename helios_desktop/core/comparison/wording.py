"""Put a comparison into words. It says what changed, and never whether that is better or worse."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from helios_desktop.core.comparison.compare import Comparison, History, Obstacle, compare
from helios_desktop.core.comparison.lines import GraphChange
from helios_desktop.core.comparison.ranges import summary_choices
from helios_desktop.core.comparison.rule import Outcome
from helios_desktop.core.graphs.definitions import GAUGES
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.event import sanitize_line
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.text.formatting import (
    UNKNOWN,
    Zone,
    amount_text,
    count_days,
    count_text,
    minute_text,
    share_text,
    short_count_text,
    signed_text,
    weekday_text,
)

COMPARISON_HEAD: Final = ("Average", "Before", "After", "Change")
OBSTACLES: Final = {
    Obstacle.TOO_LITTLE: "Too little data: each range needs at least 2\N{NO-BREAK SPACE}min.",
    Obstacle.REDUCED: "Too much data: only the extremes of these ranges can be loaded. Choose a shorter one.",
}
_MAX_LISTED: Final = 5
_COMPLETE: Final = 0.995


def range_texts(comparison: Comparison, zone: Zone) -> list[str]:
    """Return a line like `Before: Thu 7 Jan 16:55 to 17:55 (48% monitored)` for each range."""
    texts = []
    for label, part, share in zip(("Before", "After"), comparison.ranges, comparison.coverage, strict=True):
        coverage = "" if share >= _COMPLETE else f" ({share_text(100 * share)} monitored)"
        texts.append(f"{label}: {_range_text(part, zone)}{coverage}")
    return texts


def _range_text(part: RangeNs, zone: Zone) -> str:
    since, until = (f"{weekday_text(at_ns, zone)} {minute_text(at_ns, zone, with_day=True)}" for at_ns in part)
    return f"{since} to {until if count_days(zone, *part) > 1 else minute_text(part[1], zone)}"


def change_cells(change: GraphChange) -> tuple[str, str, str, str]:
    """Return the texts under `COMPARISON_HEAD`. The name says if the values are not averages."""
    outcome, before, after = change.verdict
    name = sanitize_line(", ".join(filter(None, (change.graph.title, change.line))))
    if change.is_total:
        name += " (total)"
    elif outcome in (Outcome.PEAK, Outcome.LOWEST):
        name += f" ({outcome})"
    return name, _value_text(change, before), _value_text(change, after), _difference_text(change)


def _value_text(change: GraphChange, value: float | None) -> str:
    if value is None:
        return UNKNOWN
    if change.is_total or change.graph.quantity is GAUGES:
        return short_count_text(value) if 1e6 <= abs(value) < math.inf else amount_text(value, small_digits=3)
    return change.graph.value_text(value)


def _difference_text(change: GraphChange) -> str:
    outcome, before, after = change.verdict
    if outcome is Outcome.SAME:
        return ""
    if outcome is Outcome.TOO_LITTLE or before is None or after is None:
        return outcome.value
    if before <= 0 or after < 0:
        return "changed"
    factor = after / before
    if factor >= 2:
        return f"\N{MULTIPLICATION SIGN}{amount_text(round(factor, 1))}"
    return signed_text(share_text, round(100 * (factor - 1)))


def summary_lines(history: History, notes: Sequence[Note], zone: Zone) -> list[str]:
    """Return the *What changed* items for a summary of `history.span`, or none if it has too little data."""
    ranges = next(filter(history.has_data, summary_choices(history.span, notes, zone)), None)
    if ranges is None:
        return []
    comparison = compare(history, ranges)
    if all(change.verdict.outcome is Outcome.TOO_LITTLE for change in comparison.changes):
        return []

    about = f"At the note “{sanitize_line(notes[-1].text, 80)}”. " if notes and notes[-1].text else ""
    return [f"{about}{'. '.join(range_texts(comparison, zone))}.", *_change_lines(comparison.changes)]


def _change_lines(changes: Sequence[GraphChange]) -> Iterator[str]:
    changed = [change for change in changes if change.verdict.outcome.is_change]
    for name, before, after, difference in map(change_cells, changed[:_MAX_LISTED]):
        yield f"{name}: {before} → {after} ({difference})"

    outcomes = [change.verdict.outcome for change in changes]
    rest = {
        "also changed": len(changed[_MAX_LISTED:]),
        "showed no change": outcomes.count(Outcome.SAME),
        "had too little data": outcomes.count(Outcome.TOO_LITTLE),
    }
    if clauses := [f"{count_text(count, 'graph')} {words}" for words, count in rest.items() if count]:
        yield f"{'; '.join(clauses)}."
