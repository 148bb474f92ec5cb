"""How much memory events use, and a store that keeps them within a budget. The journal has all of them."""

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
"""This is the usual budget of anything that keeps events."""
_EVENT_BYTES: Final = 600
_METRIC_BYTES: Final = 320
_LABEL_BYTES: Final = 150
_NUMBER_BYTES: Final = 32
"""CPython needs this much memory for each such object, apart from the characters of its texts."""
_LARGE_BYTES: Final = 64 * 1024

_Group = tuple[str, bool]


def metric_bytes(name: str, metric: Metric) -> int:
    """Estimate the memory that a custom metric and its `name` use, in bytes."""
    size = _METRIC_BYTES + len(name) + len(metric.type) + len(metric.help)
    size += len(metric.name or "") + len(metric.created_at or "") + len(metric.updated_at or "")
    if metric.labels:
        size += sum(_LABEL_BYTES + len(key) + len(value) for key, value in metric.labels.items())
    return size + _NUMBER_BYTES * (len(metric.buckets or ()) + len(metric.observations or ()))


def metrics_bytes(body: Fact) -> int:
    """Estimate the memory of the custom metrics in a `Status` or `CustomMetrics`, in bytes; 0 for any other body."""
    if type(body) is CustomMetrics:
        metrics = body.metrics
    elif type(body) is Status and body.custom_metrics is not None:
        metrics = body.custom_metrics.metrics
    else:
        return 0
    return sum(map(metric_bytes, metrics, metrics.values()))


def event_bytes(event: Event) -> int:
    """Return about how much memory an event uses, if it shares nothing with others."""
    size = _EVENT_BYTES + 2 * sys.getsizeof(event.observation.text) + metrics_bytes(event.body)
    for seen in event.evidence:
        size += 0 if seen is event.observation else sys.getsizeof(seen.text)
    if type(event.body) is Incident:
        size += sum(sys.getsizeof(clue.message.text) for clue in event.body.clues if clue.message is not None)
    return size


class EventCache:
    """Keeps events by their numbers in the event log, within `max_bytes` of memory as estimated by `event_bytes`.

    To make room, the type that uses the most memory loses its oldest event, and large events count as a type of their
    own. So a flood displaces only itself, and rare events stay.

    Attributes:
        dropped_until: One more than the highest number that was dropped to make room; 0 if none was dropped.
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
        """Return the numbers of the kept events, in no order."""
        return list(self._events)

    def of_types(self, types: Container[str]) -> list[int]:
        """Return the numbers of the kept events of these types and of all unknown types, in ascending order."""
        groups = (sizes for (name, _is_large), sizes in self._sizes.items() if not name or name in types)
        return sorted(chain.from_iterable(groups))

    def get(self, number: int) -> Event | None:
        """Return the event that was `put` under `number`; None if it is not kept."""
        found = self._events.get(number)
        return None if found is None else found[0]

    def put(self, number: int, event: Event) -> None:
        """Store an event under its `number` in the event log, replacing any event with that number.

        Events are then dropped until the rest fits in the constructor's `max_bytes`. This can drop the new event too.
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
        """Remove the event that was `put` under `number`, and return it; None if it is not kept."""
        if number not in self._events:
            return None
        event, group = self._events.pop(number)
        size = self._sizes[group].pop(number)
        self._used[group] -= size
        self._free_bytes += size
        return event
