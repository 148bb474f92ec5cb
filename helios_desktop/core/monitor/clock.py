"""A steady clock, and what to do after the system's clock was corrected."""

import time
from collections.abc import Callable, Mapping
from typing import Any, Final, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.observation import Kind, Observation, connection_change, connection_observation
from helios_desktop.core.model.report import Sourced
from helios_protocol.timestamps import EpochNs
from helios_system.portable import elapsed_ns


def make_clock(wall_ns: Callable[[], EpochNs] = time.time_ns) -> Callable[[], EpochNs]:
    """Return a function that returns the time.

    It starts with the time of `wall_ns`, and continues while the machine sleeps. Later corrections of `wall_ns` do not
    affect it; `Monitor` adopts them.
    """
    offset_ns = wall_ns() - elapsed_ns()
    return lambda: offset_ns + elapsed_ns()


DURATIONS: Final = frozenset(
    {
        *("by_ns", "contact_timeout_ns", "new_uptime_ns", "offset_error_ns", "old_uptime_ns", "rtt_ns"),
        *("earlier_ns", "lingers_ns", "status_period_ns", "uptime_ns"),
    }
)
"""Fields in nanoseconds that are not times. Every other field whose name ends in `_ns` is a time."""
_OFFSET: Final = "clock_offset_ns"
"""The gateway's clock minus ours, so it changes in the opposite direction."""

T = TypeVar("T")


def shifted(value: T, by_ns: int) -> T:
    """Return a copy of a state, or of any part of it, with every time moved by `by_ns`.

    Times are the struct fields whose names end in `_ns`, except `DURATIONS`. A time of 0 means "never", and stays 0.
    """
    return _shifted(value, by_ns)  # type: ignore[no-any-return]


def _shifted(value: Any, by_ns: int, *, is_time: bool = False) -> Any:
    match value:
        case int() if is_time:
            return value and value + by_ns  # 0 means "never"
        case Sourced() if is_time:
            return Sourced(_shifted(value.value, by_ns, is_time=True), _shifted(value.observation, by_ns))
        case Struct():
            fields = {name: getattr(value, name) for name in value.__struct_fields__}
            moved = {name: _field(name, field, by_ns) for name, field in fields.items()}
            changes = {name: field for name, field in moved.items() if field is not fields[name]}
            return replace(value, **changes) if changes else value
        case tuple() if value:
            return tuple(_shifted(item, by_ns, is_time=is_time) for item in value)
        case Mapping() if value:
            return {key: _shifted(item, by_ns, is_time=is_time) for key, item in value.items()}
    return value


def _field(name: str, value: Any, by_ns: int) -> Any:
    is_time = name.endswith("_ns") and name not in DURATIONS
    return _shifted(value, -by_ns if name == _OFFSET else by_ns, is_time=is_time)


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
