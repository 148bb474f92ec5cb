"""Whether something that a member uses keeps rising. A step, a burst and a sawtooth do not."""

from collections.abc import Callable, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from helios_desktop.core.model.member_report import Usage

_PARTS: Final = 3  # our choice: the fewest parts that distinguish a steady growth from a single step


class SteadyGrowth(NamedTuple):
    """A steady growth from one sample to another. `per_ns` is its lowest rate."""

    first: Usage
    last: Usage
    per_ns: float


def steady_growth(trend: Sequence[Usage], value: Callable[[Usage], int | None], span_ns: int) -> SteadyGrowth | None:
    """Return the growth in the last `span_ns`, if the lowest and the highest value rose from each third to the next.

    Returns None if the values did not grow, or if not all of that time is known.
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
