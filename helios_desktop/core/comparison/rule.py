"""Decide whether a line changed between two equally long ranges.

It has if its average moved by 10 % (25 % in under an hour), overall and in a third of the range, and nowhere the other
way. It also has if four samples are above twice the other range's peak, or below half its lowest value. Medians would
miss slow episodes, added spikes and a counter's first errors.
"""

from enum import StrEnum
from typing import Final, NamedTuple

import numpy as np

from helios_desktop.core.projection.history.series import Array

STEP_S: Final = 5
_HOUR_S: Final = 3_600
_PARTS: Final = 12
_MIN_POINTS: Final = 3
_MIN_POINTS_BEYOND: Final = 4


class Outcome(StrEnum):
    """What changed about a line, or else why nothing is reported."""

    AVERAGE = "average"
    PEAK = "peak"
    LOWEST = "lowest"
    NEW = "new"
    GONE = "gone"
    SAME = "same"
    TOO_LITTLE = "too little data"

    @property
    def is_change(self) -> bool:
        """Whether the line differs between the ranges."""
        return self not in (Outcome.SAME, Outcome.TOO_LITTLE)


class Verdict(NamedTuple):
    """An outcome, and the value in each range that decided it. That is the average, unless `outcome` names another."""

    outcome: Outcome
    before: float | None
    after: float | None


def judge(before: Array, after: Array, negligible: float = 0, step_s: float = STEP_S) -> Verdict:
    """Compare a line's values in two ranges.

    Args:
        before: The value every `step_s` in the earlier range, or NaN where there is none.
        after: The same for the later range.
        negligible: The largest difference that never counts.
        step_s: The time between two values.
    """
    length_s = len(after) * step_s
    has_old, has_new = ~np.isnan(before), ~np.isnan(after)
    if length_s > _HOUR_S and 2 * (has_old & has_new).sum() >= min(has_old.sum(), has_new.sum()) > 0:
        has_old = has_new = has_old & has_new  # compare the same times of day
    old, new = before[has_old], after[has_new]
    averages = [float(values.mean()) if len(values) else None for values in (old, new)]

    if not len(old) and len(new) >= _MIN_POINTS:
        return Verdict(Outcome.NEW, *averages)
    if not len(new) and len(old) >= _MIN_POINTS:
        return Verdict(Outcome.GONE, *averages)
    if min(len(old), len(new)) < _MIN_POINTS:
        return Verdict(Outcome.TOO_LITTLE, *averages)

    share = 0.10 if length_s >= _HOUR_S else 0.25
    if _has_moved(old, new, max(negligible, share * min(abs(old).mean(), abs(new).mean()))):
        return Verdict(Outcome.AVERAGE, *averages)
    for one, other in ((new, old), (old, new)):
        high, low = other.max(), other.min()
        if np.count_nonzero(one > high + max(abs(high), negligible)) >= _MIN_POINTS_BEYOND:
            return Verdict(Outcome.PEAK, float(old.max()), float(new.max()))
        if np.count_nonzero(one < low - max(abs(low) / 2, negligible)) >= _MIN_POINTS_BEYOND:
            return Verdict(Outcome.LOWEST, float(old.min()), float(new.min()))
    return Verdict(Outcome.SAME, *averages)


def _has_moved(old: Array, new: Array, limit: float) -> bool:
    shift = new.mean() - old.mean()
    moves = (_part_means(new) - _part_means(old)) * np.sign(shift)
    return bool(abs(shift) > limit and np.count_nonzero(moves > limit) >= _PARTS // 3 and moves.min() >= -limit)


def _part_means(values: Array) -> Array:
    starts = np.arange(_PARTS) * len(values) // _PARTS
    return np.asarray(np.add.reduceat(values, starts) / np.maximum(1, np.diff(starts, append=len(values))))
