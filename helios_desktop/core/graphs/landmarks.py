"""Find the samples that averaging must not blur: spikes, dips, steps and the ends of constant values.

`buckets` holds the index of each bucket's first sample. The two rows of `extremes` are the buckets' minima and maxima.
"""

from typing import Final

import numpy as np

from helios_desktop.core.graphs.samples import Array, Indices

NEIGHBOURS: Final = 4
"""Number of buckets on either side that determine a bucket's usual minimum and maximum."""
_SPIKE_RISE: Final = 0.8
"""Rise above the usual maximum that makes a spike. It is less than one step of a histogram whose limits double."""
_STEP_FACTOR: Final = 4
"""A step is this many times the change between the buckets on either side of it. A steady climb reaches 2."""


def hold_ends(times_s: Array, values: Array, min_length_s: float) -> Indices:
    """Return the index of the sample before each change to or from a value that lasts."""
    is_repeat = np.concatenate(([False], values[1:] == values[:-1], [False]))
    firsts, lasts = np.flatnonzero(is_repeat[1:] != is_repeat[:-1]).reshape(-1, 2).T
    is_long = times_s[lasts] - times_s[firsts] > min_length_s
    return np.append(np.maximum(0, firsts[is_long] - 1), lasts[is_long])


def step_ends(values: Array, buckets: Indices, extremes: Array) -> Indices:
    """Return the index of the sample before each sudden change of level by more than the noise's amplitude."""
    edges = np.append(buckets, len(values))
    means = np.add.reduceat(values, buckets) / (edges[1:] - buckets)
    lows, highs = extremes

    # Take five buckets at a time, and compare the first pair with the last. The step is in or next to the third.
    pair_heights = np.maximum(highs[1:], highs[:-1]) - np.minimum(lows[1:], lows[:-1])
    pair_limits = np.maximum(pair_heights / 2, _STEP_FACTOR * np.abs(means[1:] - means[:-1]))
    rises = means[3:-1] - means[1:-3]
    is_step = np.abs(rises) > np.maximum(pair_limits[:-3], pair_limits[3:])

    ends = []
    for first in np.flatnonzero(is_step).tolist():
        begin = edges[first + 1]
        halfway = means[first + 1] + rises[first] / 2
        # The running sum falls while the samples are on the old side of `halfway`, and climbs afterwards.
        excess = np.sign(rises[first]) * (values[begin : edges[first + 4]] - halfway)
        ends.append(begin + excess.cumsum().argmin())
    return np.array(ends, dtype=np.intp)


def outlier_cuts(values: Array, buckets: Indices, extremes: Array) -> list[int]:
    """Return where to split buckets, so that each spike and dip is a point of its own, and so is its extreme sample."""
    lows, highs = extremes
    floors, ceilings = _usual_limits(extremes)
    edges = [*buckets.tolist(), len(values)]

    cuts: list[int] = []
    for sign, limits, is_beyond in (1, ceilings, highs > ceilings), (-1, floors, lows < floors):
        for number in np.flatnonzero(is_beyond).tolist():
            begin = edges[number]
            excess = sign * (values[begin : edges[number + 1]] - limits[number])
            (outliers,) = (excess > 0).nonzero()
            extreme = begin + excess.argmax()
            cuts += begin + outliers[0], extreme, extreme + 1, begin + outliers[-1] + 1
    return cuts


def _usual_limits(extremes: Array) -> tuple[Array, Array]:
    """Return the values below which each bucket's samples are dips, and above which they are spikes.

    A sample stands out if it is 1.8 times the nearby buckets' median maximum, or half their median minimum. It also
    does if it is outside their band, from the third lowest to the third highest extreme, by more than its height.
    """
    count = extremes.shape[1]
    # Mirror the buckets at both ends, so that the newest spike is not its own neighbour.
    places = np.abs(np.arange(count)[:, None] + np.arange(-NEIGHBOURS, NEIGHBOURS + 1))
    places = np.abs(count - 1 - np.abs(count - 1 - places)) % count
    near_lows, near_highs = np.sort(extremes[:, places]).transpose(0, 2, 1)

    usual_low = near_lows[NEIGHBOURS]
    usual_high = near_highs[NEIGHBOURS]
    height = near_highs[-3] - near_lows[2]
    drop = np.maximum(np.abs(usual_low) / 2, height / 10)  # from 1 to 0 is no dip in a band of 1 to 50
    floors = np.maximum(near_lows[2] - height, usual_low - drop)
    ceilings = np.minimum(near_highs[-3] + height, usual_high + _SPIKE_RISE * np.abs(usual_high))
    return floors, ceilings
