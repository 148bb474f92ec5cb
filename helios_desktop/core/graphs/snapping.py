"""Choose the sample that the cursor snaps to, among those within a few pixels."""

from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np

from helios_desktop.core.graphs.axes import AxisRange
from helios_desktop.core.graphs.samples import Array, Point

_SPIKE_PULL: Final = 0.75
"""Share of a sample's distance from its line's level that counts in its favour, so that a spike leads to its tip."""
_HEIGHT_PER_PX: Final = 0.002
"""Share of the plot's height that counts as much as one horizontal pixel."""


class Candidates(NamedTuple):
    """One line's samples within reach of the cursor, and their horizontal distances from it. There is at least one."""

    times_s: Array
    values: Array
    distances_px: Array


def worst_sample(lines: Sequence[Candidates], *, is_low_bad: bool) -> Point:
    """Return the highest sample, or the lowest if low values are bad. The nearest wins a tie."""
    times_s, values, distances_px = map(np.concatenate, zip(*lines, strict=True))
    best = np.lexsort((distances_px, values if is_low_bad else -values))[0]
    return float(times_s[best]), float(values[best])


def pointed_sample(lines: Sequence[Candidates], axis: AxisRange, height: float, *, is_low_bad: bool) -> Point:
    """Return the sample nearest to the pointer's `height`, from 0 to 1. Anywhere on a spike or dip, that is its tip."""
    times_s, values, distances_px = map(np.concatenate, zip(*lines, strict=True))
    levels = [_level(line.values, is_low_bad=is_low_bad) for line in lines]
    counts = [len(line.values) for line in lines]
    heights, level_heights = axis.shares(np.array([values, np.repeat(levels, counts)]))

    pulls = _SPIKE_PULL * np.abs(heights - level_heights)
    best = (np.abs(heights - height) - pulls + _HEIGHT_PER_PX * distances_px).argmin()
    return float(times_s[best]), float(values[best])


def _level(values: Array, *, is_low_bad: bool) -> float:
    """Return the median. Of two middle values, the better one is the level, and the worse one may be a spike."""
    middle = len(values) // 2 if is_low_bad else (len(values) - 1) // 2
    return float(np.sort(values)[middle])
