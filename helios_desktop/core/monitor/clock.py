"""The monitor's monotonic clock, and timestamp adjustment after system clock changes."""

import time
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Final, get_args, get_type_hints

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.member_report import Sourced
from helios_desktop.core.model.observation import Kind, Observation, connection_change, connection_observation
from helios_protocol.timestamps import DurationNs, EpochNs, TimeKind
from helios_system.compat import elapsed_ns


def make_clock(wall_ns: Callable[[], EpochNs] = time.time_ns) -> Callable[[], EpochNs]:
    """Return a monotonic clock function that gives the time in nanoseconds since the epoch.

    The clock keeps running during system sleep.

    Args:
        wall_ns: The system clock, which is read once to set the starting time. Later changes to the system time do not
            affect the returned clock; `Monitor` handles them separately.
    """
    offset_ns = wall_ns() - elapsed_ns()
    return lambda: offset_ns + elapsed_ns()


_DIRECTIONS: Final = {TimeKind.INSTANT: 1, TimeKind.DURATION: 0, TimeKind.OFFSET: -1}


def shifted[T](value: T, by_ns: DurationNs) -> T:
    """Return a copy of `value` with its times adjusted for a change of the local clock.

    Struct and named tuple fields are adjusted according to their annotations. A timestamp (`EpochNs`) moves with the
    clock. Another clock's offset from the local clock (`OffsetNs`) moves the opposite way. A duration (`DurationNs`) is
    unchanged. A time of 0 means "never" and is preserved.

    Args:
        value: A cluster state or a part of it.
        by_ns: The amount by which the clock was set forward, or a negative amount if it was set back.
    """
    return _shifted(value, by_ns, None)  # type: ignore[no-any-return]


def _shifted(value: Any, by_ns: DurationNs, kind: TimeKind | None) -> Any:
    match value:
        case int() if value and kind is not None:
            return value + _DIRECTIONS[kind] * by_ns
        case Sourced() if kind is not None:
            return Sourced(_shifted(value.value, by_ns, kind), shifted(value.observation, by_ns))
        case Struct():
            changes = _changed_fields(value, by_ns)
            return replace(value, **changes) if changes else value
        case tuple() if hasattr(value, "_replace"):
            return value._replace(**_changed_fields(value, by_ns))
        case tuple() if value:
            return tuple(_shifted(item, by_ns, kind) for item in value)
        case Mapping() if value:
            return {key: _shifted(item, by_ns, kind) for key, item in value.items()}
    return value


def _changed_fields(record: object, by_ns: DurationNs) -> dict[str, object]:
    record_type: type = type(record)
    changes = {}
    for name, kind in _field_kinds(record_type).items():
        old = getattr(record, name)
        new = _shifted(old, by_ns, kind)
        if new is not old:
            changes[name] = new
    return changes


@cache
def _field_kinds(record_type: type) -> Mapping[str, TimeKind | None]:
    annotations = get_type_hints(record_type, include_extras=True)
    return {name: _kind_in(annotation) for name, annotation in annotations.items()}


def _kind_in(annotation: object) -> TimeKind | None:
    """Return the kind of time (instant, duration or offset) that a type annotation declares, or None.

    Nested annotations, such as `Sourced[EpochNs] | None`, are searched too.
    """
    if isinstance(annotation, TimeKind):
        return annotation
    for argument in get_args(annotation):
        if kind := _kind_in(argument):
            return kind
    return None


class Clock:
    """A monitor's clock: a monotonic clock plus an adjustable offset.

    The clock is not affected by changes to the system time, and only jumps when the monitor changes the offset.

    Args:
        steady_ns: The monotonic clock; see `make_clock`.
        wall_ns: The system clock.

    Attributes:
        shift_ns: The offset added to the monotonic clock.
        min_time_ns: Lower bound for observation timestamps, which must never decrease within a recording run.
    """

    def __init__(self, steady_ns: Callable[[], EpochNs], wall_ns: Callable[[], EpochNs]) -> None:
        self.steady_ns = steady_ns
        self.wall_ns = wall_ns
        self.shift_ns = 0
        self.min_time_ns = 0

    def now_ns(self) -> EpochNs:
        """Return the current time: the monotonic clock plus this clock's offset."""
        return self.steady_ns() + self.shift_ns

    def convert(self, observation: Observation) -> Observation:
        """Convert an observation's timestamps from the monotonic clock to this clock by adding the offset.

        The arrival time is clamped to a lower bound (`min_time_ns`), so that time never runs backwards. Timestamps
        inside a server's message are not changed.
        """
        if not self.shift_ns:
            return observation
        at_ns = max(observation.received_ns + self.shift_ns, self.min_time_ns)
        if observation.kind is Kind.CONNECTION:
            change = shifted(connection_change(observation), self.shift_ns)
            return connection_observation(observation.observer, observation.epoch, at_ns, change)
        return replace(observation, received_ns=at_ns)
