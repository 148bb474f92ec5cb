"""A user's limit for a graph, and a period in which the graph was beyond it."""

from enum import StrEnum
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from helios_protocol.timestamps import DurationNs, EpochNs, timestamp_or_none

_Limit = Annotated[float, Meta(ge=-1e18, le=1e18)]


class Threshold(Struct, frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """A user's limit for one graph, in the graph's unit. Exactly one of `above` and `below` is set."""

    above: _Limit | None = None
    below: _Limit | None = None
    for_s: Annotated[int, Meta(ge=0, le=86_400)] = 0
    notify: bool = True

    def __post_init__(self) -> None:
        if (self.above is None) == (self.below is None):
            raise ValueError("set either above or below")

    @property
    def limit(self) -> float:
        """The value of `above` or `below`."""
        return self.above or self.below or 0.0

    @property
    def direction(self) -> str:
        """The side of the limit that is bad: `above` or `below`."""
        return "above" if self.below is None else "below"

    def has_same_limit(self, other: Threshold) -> bool:
        """Return whether the same values are beyond both thresholds."""
        return (self.above, self.below) == (other.above, other.below)

    def excess(self, value: float) -> float:
        """Return by how much a value is beyond the limit. Zero or less means that it is within."""
        return value - self.limit if self.below is None else self.limit - value


class CloseReason(StrEnum):
    """The cause that closes a breach, other than its recovery. The values are stored."""

    REMOVED = "removed"
    CHANGED = "changed"
    NO_VALUES = "no_values"
    UNSUBSCRIBED = "unsubscribed"

    @property
    def sentence(self) -> str:
        """The explanation for rows and alerts."""
        return _SENTENCES[self]


_SENTENCES: Final = {
    CloseReason.REMOVED: "The threshold was removed.",
    CloseReason.CHANGED: "The threshold was changed.",
    CloseReason.NO_VALUES: "Its values stopped.",
    CloseReason.UNSUBSCRIBED: "Its values stopped, because their subscription was switched off.",
}


class Breach(Struct, frozen=True, tag=True):
    """Body of `threshold_crossed` and `threshold_ended` events: a period in which a graph was beyond its threshold.

    Attributes:
        graph: The threshold's key in the settings.
        title: A phrase such as `Commits below 5/s`.
        node: The node of the line with the `worst` value, or "".
        worst_ns: When the message with the `worst` value arrived.
        until_ns: When the graph returned within its limit, or None. Without `is_end_seen`, it is a lower bound.
        is_closed: Whether the graph has stayed within its limit for long enough, or `reason` has closed the breach.
        reason: The cause that has closed the breach or is about to, or None for a recovery.
        is_removed: The form in which 0.14.0 stored `CloseReason.REMOVED`. Read `reason` instead.
        unobserved_ns: The total time without data between its values beyond the limit.
    """

    graph: str
    threshold: Threshold
    title: str
    since_ns: EpochNs
    worst: float
    worst_text: str
    node: str = ""
    until_ns: EpochNs | None = None
    is_end_seen: bool = False
    is_closed: bool = False
    is_removed: bool = False
    worst_ns: EpochNs = 0
    unobserved_ns: DurationNs = 0
    reason: CloseReason | None = None

    def __post_init__(self) -> None:
        if self.is_removed:  # ticks carry breaches too, and observations are never migrated
            msgspec.structs.force_setattr(self, "reason", CloseReason.REMOVED)

    def summary(self, event_type: str = "") -> str:
        """Return a line like `Lag above 100: peak 412 on node2`."""
        extreme = "peak" if self.threshold.below is None else "lowest"
        ended = " ended" if event_type == "threshold_ended" else ""
        return f"{self.title}{ended}: {extreme} {self.worst_text}" + (f" on {self.node}" if self.node else "")

    def record(self) -> dict[str, object]:
        """Return a JSON object with `graph`, the threshold's keys, `worst`, `node_id`, `since` and `until`."""
        return {
            "graph": self.graph,
            **msgspec.structs.asdict(self.threshold),
            "worst": self.worst,
            "node_id": self.node or None,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns if self.is_end_seen else None),
        }
