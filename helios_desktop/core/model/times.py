"""Types for time ranges and uncertain timestamps."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from operator import itemgetter
from typing import Final, NamedTuple

from helios_desktop.core.text.formatting import total_length_text
from helios_protocol.timestamps import EpochNs

RangeNs = tuple[EpochNs, EpochNs]
"""The start and the end of a time range, in nanoseconds since the epoch."""
RangeS = tuple[float, float]
"""The start and the end of a time range, in seconds since the epoch."""
_MAX_SLEEPS: Final = 100


class TimeBounds(NamedTuple):
    """Lower and upper bounds on a time that was not observed exactly."""

    earliest: EpochNs
    latest: EpochNs


def without(period: RangeNs, holes: Sequence[RangeNs]) -> list[RangeNs]:
    """Return the parts of `period` outside `holes`, which are sorted and do not overlap. The last part may be empty."""
    since_ns, until_ns = period
    first = bisect_right(holes, since_ns, key=itemgetter(1))
    last = bisect_left(holes, until_ns, key=itemgetter(0))
    parts = []
    for start_ns, end_ns in holes[first:last]:
        if since_ns < start_ns:
            parts.append((since_ns, start_ns))
        since_ns = min(end_ns, until_ns)
    return [*parts, (since_ns, until_ns)]


def total_ns(periods: Iterable[RangeNs]) -> int:
    """Return the total length of periods that do not overlap."""
    return sum(until_ns - since_ns for since_ns, until_ns in periods)


def with_sleep(sleeps: Sequence[RangeNs], sleep: RangeNs) -> tuple[RangeNs, ...]:
    """Append a sleep, which replaces any that it extends. If there are too many, the two oldest are merged."""
    result = [*(earlier for earlier in sleeps if earlier[1] <= sleep[0]), sleep]
    if len(result) > _MAX_SLEEPS:
        result[:2] = [(result[0][0], result[1][1])]
    return tuple(result)


def slept_text(period: RangeNs, sleeps: Sequence[RangeNs]) -> str:
    """Format the part of a period in which the monitor slept, like `2 h not observed`."""
    return f"{total_length_text(without(period, without(period, sleeps)))} not observed"


def without_slept_texts(text: str) -> str:
    """Remove each `slept_text` that stands in parentheses after a duration."""
    return re.sub(r" \([^()]+ not observed\)", "", text)
