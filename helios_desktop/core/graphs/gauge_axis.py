"""Fit the value axis of a gauge or a size to its values, so that a slow leak is visible."""

import math
from collections.abc import Sequence
from typing import Final

import numpy as np

from helios_desktop.core.graphs.axes import MIN_VALUE, AxisRange, Floats

_MIN_SHARE: Final = 0.02
"""A gauge that varies by less than this share of its value is drawn as a flat line."""
_MAX_SHARE: Final = 0.5
"""A gauge that varies by more than this share of its smallest value is clear enough on an axis from zero."""
_HYSTERESIS: Final = 2
"""Factor by which the values must pass these limits before a fitted axis returns to zero."""
_MAX_OVERSIZE: Final = 3
"""An axis is kept until it is more than this many times as tall as a new one would be."""
_MIN_NOISE_SAMPLES: Final = 8
_MIN_NOISE_SHARE: Final = 0.6
"""Share of the variance that must come from changes between consecutive samples. It is 1 for pure noise."""
_NOISE_DEVIATIONS: Final = 5
"""For n samples of noise, that share has a standard deviation of about 1/√n. Many samples thus reveal a faint trend."""
_MAX_NOISE_STEPS: Final = 10
"""Noise spans at most this many average changes. A wider range contains a spike or a dip."""


def gauge_range(
    values: Floats, lines: Sequence[Floats], default: AxisRange, previous: AxisRange | None, *, is_whole: bool
) -> AxisRange:
    """Return an axis around values that vary far from zero, and otherwise one that includes zero.

    Args:
        values: All values that the axis must include. There is at least one.
        lines: Each line's visible values, oldest first.
        default: The axis to use if the values need no fitting.
        previous: The axis of the same view a moment ago, or None. It is kept for as long as it serves.
        is_whole: Whether the values are integers, so that the ticks should be too.
    """
    lowest = float(values.min())
    highest = float(values.max())
    smallest, largest = sorted((abs(lowest), abs(highest)))
    was_fitted = previous is not None and previous.omits_zero

    slack = _HYSTERESIS if was_fitted else 1
    is_in_limits = max(MIN_VALUE, largest * _MIN_SHARE / slack) < highest - lowest < smallest * _MAX_SHARE * slack
    axis = default
    if is_in_limits and (was_fitted or not _is_noise(lines)):
        low, top = _round_limits(smallest, largest, is_whole=is_whole)
        axis = AxisRange(low, top) if lowest > 0 else AxisRange(-top, -low)

    if previous is None or previous.is_log or axis.is_log or axis.omits_zero != was_fitted:
        return axis
    is_oversized = previous.top - previous.low > _MAX_OVERSIZE * (axis.top - axis.low)
    return previous if previous.low <= lowest and highest <= previous.top and not is_oversized else axis


def _is_noise(lines: Sequence[Floats]) -> bool:
    """Return whether the values only scatter around one level, with no trend, step or spike (von Neumann's ratio)."""
    if sum(len(line) - 1 for line in lines) < _MIN_NOISE_SAMPLES:
        return False
    values = np.concatenate(lines)
    height = np.ptp(values)
    if not height:
        return False

    changes = np.abs(np.concatenate([np.diff(line) for line in lines])) / height
    min_share = max(_MIN_NOISE_SHARE, 1 - _NOISE_DEVIATIONS / math.sqrt(len(changes)))
    has_trend = np.square(changes).mean() / 2 < min_share * np.var(values / height)
    return bool(not has_trend and changes.mean() * _MAX_NOISE_STEPS > 1)


def _round_limits(lowest: float, highest: float, *, is_whole: bool) -> tuple[float, float]:
    """Return limits around positive values. They and their middle have at most three significant digits."""
    min_step = max((highest - lowest) / 2, highest / 100, 1 if is_whole else 0)
    magnitude = 10.0 ** math.floor(math.log10(min_step))
    for factor in (1, 2, 5, 10, 20):
        step = factor * magnitude
        # Formatting removes the rounding errors of the multiplication.
        low = float(f"{math.floor(lowest / step + 1e-9) * step:.9g}")
        top = float(f"{low + 2 * step:.9g}")
        if step >= min_step and top >= highest:
            break
    return low, top
