"""Types for time ranges and uncertain timestamps."""

from typing import NamedTuple, TypeAlias

from helios_protocol.timestamps import EpochNs

RangeNs: TypeAlias = tuple[EpochNs, EpochNs]
"""The start and the end of a time range, in nanoseconds since the epoch."""
RangeS: TypeAlias = tuple[float, float]
"""The start and the end of a time range, in seconds since the epoch."""


class TimeBounds(NamedTuple):
    """Lower and upper bounds on a time that was not observed exactly."""

    earliest: EpochNs
    latest: EpochNs
