"""Detect steady growth in a member's resource usage, ignoring steps, bursts and sawtooth patterns."""

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.model.member_report import Usage

_PARTS: Final = 3  # the fewest parts that distinguish steady growth from a single step


class SteadyGrowth(NamedTuple):
    """A period in which a quantity, such as the database size, grew steadily.

    Attributes:
        first: The first sample of the period.
        last: The last sample of the period.
        per_ns: The lowest growth rate from one third of the period to the next, in the quantity's unit per nanosecond.
    """

    first: Usage
    last: Usage
    per_ns: float


def steady_growth(trend: Sequence[Usage], value: Callable[[Usage], int | None], span_ns: int) -> SteadyGrowth | None:
    """Check whether a quantity, such as the database size, has grown steadily over a recent period.

    The period is split into three equal parts. Growth is steady if each part has a higher minimum and a higher maximum
    than the part before it.

    Args:
        trend: A member's resource usage samples, oldest first.
        value: A function that reads the quantity from a sample. Samples for which it returns None are skipped.
        span_ns: The length of the period, which ends at the latest sample.

    Returns:
        The growth, or None if it is not steady or the samples do not cover the period.
    """
    if not trend or trend[-1].at_ns - trend[0].at_ns < span_ns:
        return None

    since_ns = trend[-1].at_ns - span_ns
    samples = []
    parts: list[list[tuple[int, int]]] = [[] for _part in range(_PARTS)]
    for usage in trend:
        if usage.at_ns > since_ns and (amount := value(usage)) is not None:
            samples.append(usage)
            index = min(_PARTS - 1, (usage.at_ns - since_ns) * _PARTS // span_ns)
            parts[index].append((amount, usage.at_ns))
    if not all(parts):
        return None

    per_ns = min(
        (after - before) / max(1, after_ns - before_ns)
        for extreme in (min, max)
        for (before, before_ns), (after, after_ns) in pairwise(map(extreme, parts))
    )
    return SteadyGrowth(samples[0], samples[-1], per_ns) if per_ns > 0 else None
