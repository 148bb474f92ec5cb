"""Connection accounting and eviction order. Performs no I/O."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from operator import attrgetter


@dataclass(eq=False, slots=True)
class Slot:
    """One connection's entry in a `SlotTable`.

    Attributes:
        peer: The TCP peer's IPv4 address or IPv6 /64 network.
        address: The client's address, in the same form. Behind a proxy, it equals `peer` until a request's
            X-Forwarded-For header identifies the client.
        since_s: The monotonic time at which the connection was accepted or last became evictable again.
        is_busy: Whether a request is in progress.
    """

    peer: str
    address: str
    since_s: float
    is_busy: bool = False


class SlotTable:
    """Table of open connections that selects candidates for eviction.

    Each connection holds one slot, which is evictable until `protect` is called. Updates to a released slot are
    ignored, because a request handler can outlive its connection.

    Args:
        now_s: Returns the monotonic time in seconds.
    """

    def __init__(self, now_s: Callable[[], float]) -> None:
        self._now_s = now_s
        self._slots: set[Slot] = set()
        self._protected: set[Slot] = set()
        self._evictable_by_address: dict[str, set[Slot]] = {}
        self._count_by_peer: Counter[str] = Counter()

    def __len__(self) -> int:
        return len(self._slots)

    @property
    def evictable_total(self) -> int:
        """The number of evictable slots across all addresses."""
        return len(self._slots) - len(self._protected)

    def evictable_count(self, address: str) -> int:
        """Return the number of evictable slots that a client address holds."""
        return len(self._evictable_by_address.get(address, ()))

    def peer_count(self, peer: str) -> int:
        """Return the number of slots that a TCP peer holds, including protected slots."""
        return self._count_by_peer[peer]

    def oldest_evictable(self, address: str) -> Slot | None:
        """Return the oldest evictable slot of a client address, if any."""
        return min(self._evictable_by_address.get(address, ()), key=attrgetter("since_s"), default=None)

    def eviction_candidate(self, has_grace: Callable[[Slot], bool]) -> Slot | None:
        """Return the next slot to evict, or None if no slot qualifies.

        The addresses with the most evictable slots are tried first. Among their slots, idle ones are preferred, then
        older ones. If these addresses have no candidate, the oldest idle slot of any address is selected.

        Args:
            has_grace: Returns True for a slot that is still in its grace period. Such slots are never selected.
        """
        groups = self._evictable_by_address.values()
        max_count = max(map(len, groups), default=0)
        candidates = [slot for group in groups if len(group) == max_count for slot in group if not has_grace(slot)]
        if not candidates:
            candidates = [slot for group in groups for slot in group if not (slot.is_busy or has_grace(slot))]
        return min(candidates, key=attrgetter("is_busy", "since_s"), default=None)

    def acquire(self, peer: str) -> Slot:
        """Add an evictable slot for a new connection."""
        slot = Slot(peer, peer, self._now_s())
        self._slots.add(slot)
        self._count_by_peer[peer] += 1
        self._add_evictable(slot)
        return slot

    def release(self, slot: Slot) -> None:
        """Remove a slot."""
        if slot not in self._slots:
            return
        self._slots.remove(slot)
        self._protected.discard(slot)
        self._discard_evictable(slot)
        self._count_by_peer[slot.peer] -= 1
        if not self._count_by_peer[slot.peer]:
            del self._count_by_peer[slot.peer]

    def set_address(self, slot: Slot, address: str) -> None:
        """Change a slot's client address without resetting the slot's age.

        Does nothing if the slot is protected from eviction or has been released.
        """
        if self._discard_evictable(slot):
            slot.address = address
            self._add_evictable(slot)

    def protect(self, slot: Slot) -> None:
        """Exempt a slot from eviction."""
        if self._discard_evictable(slot):
            self._protected.add(slot)

    def unprotect(self, slot: Slot) -> None:
        """Make a protected slot evictable again, and reset its age."""
        if slot in self._protected:
            self._protected.remove(slot)
            slot.since_s = self._now_s()
            self._add_evictable(slot)

    def _add_evictable(self, slot: Slot) -> None:
        self._evictable_by_address.setdefault(slot.address, set()).add(slot)

    def _discard_evictable(self, slot: Slot) -> bool:
        """Remove a slot from the eviction candidates, and return whether it was a candidate."""
        group = self._evictable_by_address.get(slot.address)
        if group is None or slot not in group:
            return False
        group.remove(slot)
        if not group:
            del self._evictable_by_address[slot.address]
        return True
