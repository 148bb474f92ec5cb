"""A benchmark result and its target."""

from math import inf

from msgspec import Struct


class Peer(Struct, frozen=True):
    """A baseline for comparison, measured in the same run and unit."""

    name: str
    value: float


class Figure(Struct, frozen=True, omit_defaults=True):
    """A measurement with an optional target, `most` or `least`. With a `peer`, the target is a ratio to its value."""

    measure: str
    value: float
    unit: str
    most: float | None = None
    least: float | None = None
    peer: Peer | None = None

    @property
    def judged(self) -> float:
        """The number compared with the target: the value, or its ratio to the peer's value."""
        return self.value if self.peer is None else self.value / self.peer.value

    @property
    def share(self) -> float | None:
        """The fraction of the budget used, or None without a target. Above 1, the target is missed."""
        if self.most is not None:
            if self.most:
                return max(0.0, self.judged) / self.most
            if self.judged > 0:
                return inf
            return 0.0
        if self.least is not None:
            return self.least / self.judged if self.judged > 0 else inf
        return None

    @property
    def is_met(self) -> bool | None:
        """Whether the target is met, or None without a target."""
        return None if self.share is None else self.share <= 1


def spaced(number: float) -> str:
    """Format a number as an integer with spaces as thousands separators, as in the docs."""
    return f"{number:,.0f}".replace(",", " ")
