"""Memory-bounded event cache and event size estimates. Evicted events remain available in the journal."""

import sys
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Container
from itertools import chain
from typing import Final

from helios_desktop.core.model.event import Event, Fact
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.model.incident import Incident
from helios_protocol.messages import CustomMetrics, Metric, Status

MAX_BYTES: Final = 16 * 1024 * 1024
"""Default memory budget for an event cache."""
_EVENT_BYTES: Final = 600
_METRIC_BYTES: Final = 320
_LABEL_BYTES: Final = 150
_NUMBER_BYTES: Final = 32
"""Approximate memory usage in CPython of one number in a metric's buckets or observed values.

Like the three estimates above, this is a per-object overhead that excludes string contents.
"""
_LARGE_BYTES: Final = 64 * 1024

_Group = tuple[str, bool]


def metric_bytes(name: str, metric: Metric) -> int:
    """Estimate the memory usage of a custom metric and its name, in bytes."""
    size = _METRIC_BYTES + len(name) + len(metric.type) + len(metric.help)
    size += len(metric.name or "") + len(metric.created_at or "") + len(metric.updated_at or "")
    if metric.labels:
        size += sum(_LABEL_BYTES + len(key) + len(value) for key, value in metric.labels.items())
    return size + _NUMBER_BYTES * (len(metric.buckets or ()) + len(metric.observations or ()))


def metrics_bytes(body: Fact) -> int:
    """Estimate the memory usage of the custom metrics in an event's body, in bytes.

    Only status and custom metrics messages can contain them. Return 0 for a body without any.
    """
    if type(body) is CustomMetrics:
        metrics = body.metrics
    elif type(body) is Status and body.custom_metrics is not None:
        metrics = body.custom_metrics.metrics
    else:
        return 0
    return sum(map(metric_bytes, metrics, metrics.values(), strict=True))


def event_bytes(event: Event) -> int:
    """Estimate an event's memory usage in bytes, assuming it shares no data with other events."""
    size = _EVENT_BYTES + 2 * sys.getsizeof(event.observation.text) + metrics_bytes(event.body)
    for seen in event.evidence:
        size += 0 if seen is event.observation else sys.getsizeof(seen.text)
    if type(event.body) is Incident:
        size += sum(sys.getsizeof(clue.message.text) for clue in event.body.clues if clue.message is not None)
    return size


class EventCache:
    """Cache of events keyed by event number, limited to `max_bytes` as estimated by `event_bytes`.

    Events are grouped by type, with separate groups for large and small events. When the cache is full, it evicts the
    oldest event from the group that uses the most memory. This prevents a flood of one type from evicting rare events.

    Attributes:
        dropped_until: One past the highest evicted event number, or 0 if nothing has been evicted.
    """

    def __init__(self, max_bytes: int = MAX_BYTES) -> None:
        self.dropped_until = 0
        self._free_bytes = max_bytes
        self._events: dict[int, tuple[Event, _Group]] = {}
        self._sizes: dict[_Group, OrderedDict[int, int]] = defaultdict(OrderedDict)
        self._used = Counter[_Group]()

    def __len__(self) -> int:
        return len(self._events)

    def numbers(self) -> list[int]:
        """Return the numbers of all cached events, in arbitrary order."""
        return list(self._events)

    def of_types(self, types: Container[str]) -> list[int]:
        """Return the sorted event numbers of the cached events whose type is in `types`.

        The cache stores all unrecognized types (those not in `EVENT_TYPES`) in one group, and selects whole groups.
        Events of unrecognized types are therefore always included, even if they were not requested.
        """
        groups = (sizes for (name, _is_large), sizes in self._sizes.items() if not name or name in types)
        return sorted(chain.from_iterable(groups))

    def get(self, number: int) -> Event | None:
        """Return the event with this number, or None if it is not cached."""
        found = self._events.get(number)
        return None if found is None else found[0]

    def put(self, number: int, event: Event) -> None:
        """Store an event under its number, replacing any existing entry.

        Events are then evicted until the cache fits its budget, possibly including the new event.
        """
        self.pop(number)
        size = event_bytes(event)
        group = event.type if event.type in EVENT_TYPES else "", size > _LARGE_BYTES
        self._events[number] = event, group
        self._sizes[group][number] = size
        self._used[group] += size
        self._free_bytes -= size
        while self._free_bytes < 0:
            oldest = next(iter(self._sizes[max(self._used, key=self._used.__getitem__)]))
            self.pop(oldest)
            self.dropped_until = max(self.dropped_until, oldest + 1)

    def pop(self, number: int) -> Event | None:
        """Remove and return the event with this number, or return None if it is not cached."""
        if number not in self._events:
            return None
        event, group = self._events.pop(number)
        size = self._sizes[group].pop(number)
        self._used[group] -= size
        self._free_bytes += size
        return event
