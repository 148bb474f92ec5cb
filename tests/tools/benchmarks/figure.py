"""A benchmark result and its target."""

from msgspec import Struct


class Peer(Struct, frozen=True):
    """A baseline for comparison, measured in the same run and unit."""

    name: str
    value: float


class Figure(Struct, frozen=True, omit_defaults=True):
    """A measurement with an optional target, `most`. With a `peer`, the target is a ratio to its value."""

    measure: str
    value: float
    unit: str
    most: float | None = None
    peer: Peer | None = None

    @property
    def judged(self) -> float:
        """The number compared with the target: the value, or its ratio to the peer's value."""
        return self.value if self.peer is None else self.value / self.peer.value

    @property
    def is_met(self) -> bool | None:
        """Whether the target is met, or None without a target."""
        return None if self.most is None else self.judged <= self.most
