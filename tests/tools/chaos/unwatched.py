"""Measure how long a cluster was unmonitored, from its members' responses in all journals."""

import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import Kind
from helios_protocol.timestamps import NS

MAX_UNWATCHED_S: Final = 10.0
CLOCK_ERROR_HOURS: Final = 5
"""Injected clock skew. A set-up must finish in less than half this time, so that the skew can be removed."""
Period = tuple[float, float]


def response_times(journal: Path, wall_s: float, monotonic_s: float) -> Iterator[float]:
    """Yield member response timestamps in monotonic seconds. `wall_s` and `monotonic_s` are the true current time."""
    with JournalReader(journal) as reader:
        for _number, observation in reader.observations():
            if observation.kind is Kind.REST:
                yield monotonic_s + math.remainder(observation.received_ns / NS - wall_s, CLOCK_ERROR_HOURS * 3_600)


def longest_unwatched_s(times_s: Iterable[float], period: Period, excused: Sequence[Period]) -> float:
    """Return the longest gap between responses that overlaps `period`, not counting `excused` periods."""
    times = sorted(times_s)
    boundaries = [min([period[0], *times]), *times, max([period[1], *times])]
    pauses = (pause for pause in pairwise(boundaries) if pause[1] > period[0] and pause[0] < period[1])
    return max(_unexcused_s(pause, excused) for pause in pauses)


def _unexcused_s(pause: Period, excused: Sequence[Period]) -> float:
    edges = sorted({*pause, *(at_s for period in excused for at_s in period if pause[0] < at_s < pause[1])})
    return sum(end - begin for begin, end in pairwise(edges) if not any(low <= begin < high for low, high in excused))
