"""A steady clock, and what to do after the system's clock was corrected."""

import time
from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Final, TypeVar, get_args, get_type_hints

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.member_report import Sourced
from helios_desktop.core.model.observation import Kind, Observation, connection_change, connection_observation
from helios_protocol.timestamps import DurationNs, EpochNs, TimeKind
from helios_system.compat import elapsed_ns


def make_clock(wall_ns: Callable[[], EpochNs] = time.time_ns) -> Callable[[], EpochNs]:
    """Return a function that returns the time.

    It starts with the time of `wall_ns`, and continues while the machine sleeps. Later corrections of `wall_ns` do not
    affect it; `Monitor` adopts them.
    """
    offset_ns = wall_ns() - elapsed_ns()
    return lambda: offset_ns + elapsed_ns()


_DIRECTIONS: Final = {TimeKind.INSTANT: 1, TimeKind.DURATION: 0, TimeKind.OFFSET: -1}

T = TypeVar("T")


def shifted(value: T, by_ns: DurationNs) -> T:
    """Return a copy of a state, or of any part of it, for a clock that was set forward by `by_ns`.

    The annotation of each field of a struct or a named tuple decides: an `EpochNs` moves with the clock, an `OffsetNs`
    moves against it, and a `DurationNs` stays. A value of 0 means "never", and stays 0.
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
    """Return the kind of time in an annotation, at any depth, as in `Sourced[EpochNs] | None`."""
    if isinstance(annotation, TimeKind):
        return annotation
    for argument in get_args(annotation):
        if kind := _kind_in(argument):
            return kind
    return None


class Clock:
    """A monitor's clock: a steady clock plus an offset, `shift_ns`.

    Setting the system's time does not affect `now_ns`. It jumps only if the monitor changes `shift_ns`.

    Args:
        steady_ns: Returns the time, and never jumps; see `make_clock`.
        wall_ns: Returns the system's time.

    Attributes:
        shift_ns: What is added to the steady clock.
        min_time_ns: No observation gets an earlier time, since time never goes back within a run.
    """

    def __init__(self, steady_ns: Callable[[], EpochNs], wall_ns: Callable[[], EpochNs]) -> None:
        self.steady_ns = steady_ns
        self.wall_ns = wall_ns
        self.shift_ns = 0
        self.min_time_ns = 0

    def now_ns(self) -> EpochNs:
        """Return the current time: the steady clock plus `shift_ns`."""
        return self.steady_ns() + self.shift_ns

    def convert(self, observation: Observation) -> Observation:
        """Return the observation with `shift_ns` added to its times, which must come from `steady_ns`.

        A shifted `received_ns` is at least `min_time_ns`. Times inside a server's message are not changed.
        """
        if not self.shift_ns:
            return observation
        at_ns = max(observation.received_ns + self.shift_ns, self.min_time_ns)
        if observation.kind is Kind.CONNECTION:
            change = shifted(connection_change(observation), self.shift_ns)
            return connection_observation(observation.observer, observation.epoch, at_ns, change)
        return replace(observation, received_ns=at_ns)
