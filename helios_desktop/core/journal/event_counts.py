"""Counts events over time for the overview of a recording.

All calls belong to the reader's thread and raise the same errors.
"""

from collections.abc import Iterator

import numpy as np
import numpy.typing as npt

from helios_desktop.core.journal.block import MINUTE_NS
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_types import Severity

Ints = npt.NDArray[np.int64]


def counts_by_minute(reader: JournalReader, since_minute: int) -> dict[int, tuple[int, int]]:
    """Return how many events, and how many critical ones, each minute since the epoch has, from `since_minute` on."""
    found: dict[int, tuple[int, int]] = {}
    with reader.snapshot() as blocks:
        for minute, count, critical in (minute for block in blocks for minute in block.minutes):
            if minute >= since_minute:
                known = found.get(minute, (0, 0))
                found[minute] = known[0] + count, known[1] + critical
    return found


def event_times(reader: JournalReader, since_ns: int, until_ns: int) -> tuple[Ints, Ints]:
    """Return the times of all events in [since_ns, until_ns), and those of the critical ones."""
    times, critical = [np.zeros(0, dtype=np.int64)], [np.zeros(0, dtype=np.int64)]
    with reader.snapshot() as blocks:
        for block in blocks:
            minutes = block.minutes
            if minutes and minutes[0][0] * MINUTE_NS < until_ns and (minutes[-1][0] + 1) * MINUTE_NS > since_ns:
                _numbers, at_ns, severities = reader.columns_of_block(block)
                is_within = (at_ns >= since_ns) & (at_ns < until_ns)
                times.append(at_ns[is_within])
                critical.append(at_ns[is_within & (severities == Severity.CRITICAL)])
    return np.concatenate(times), np.concatenate(critical)


def latest_critical_events(reader: JournalReader, after: int, limit: int) -> list[tuple[int, int]]:
    """Return number and time of the latest critical events after number `after`, at most `limit`, oldest first."""
    found: list[tuple[int, int]] = []
    with reader.snapshot() as blocks:
        for block in reversed(blocks):
            if block.end_event <= after + 1 or len(found) >= limit:
                break
            if any(critical for _minute, _count, critical in block.minutes):
                found = [*_critical_events(reader.columns_of_block(block), after), *found]
    return found[-limit:]


def _critical_events(columns: Ints, after: int) -> Iterator[tuple[int, int]]:
    numbers, at_ns, severities = columns
    is_chosen = (severities == Severity.CRITICAL) & (numbers > after)
    return zip(numbers[is_chosen].tolist(), at_ns[is_chosen].tolist(), strict=True)
