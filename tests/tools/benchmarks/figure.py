"""A benchmark result and its target."""

from math import inf

from msgspec import Struct


class Peer(Struct, frozen=True):
    """Who did the same in the same run, and its number in the same unit."""

    name: str
    value: float


class Figure(Struct, frozen=True, omit_defaults=True):
    """The target of `value` is `most` or `least`, if any. With a peer, the target is a multiple of its value."""

    measure: str
    value: float
    unit: str
    most: float | None = None
    least: float | None = None
    peer: Peer | None = None

    @property
    def judged(self) -> float:
        """What the target is about: the value, or how many times the peer's it is."""
        return self.value if self.peer is None else self.value / self.peer.value

    @property
    def share(self) -> float | None:
        """How much it takes of what its target allows: above 1 it falls short. None without a target."""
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
        """None without a target."""
        return None if self.share is None else self.share <= 1


def spaced(number: float) -> str:
    """Whole, its thousands apart, as the pages write it."""
    return f"{number:,.0f}".replace(",", " ")
