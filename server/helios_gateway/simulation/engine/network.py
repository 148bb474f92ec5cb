"""Simulated time, and a simulated network with delay, jitter, loss, duplication, reordering and partitions."""

import random
from collections.abc import Callable
from heapq import heappop, heappush
from typing import TypeVar

from msgspec import Struct

Argument = TypeVar("Argument")


class EventQueue:
    """Runs scheduled actions in the order of their times; actions with the same time run in the order of scheduling.

    Attributes:
        now: The current time, in simulated seconds.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self._last_number = 0
        # The type of each argument fits its action, which the type of a heap cannot express.
        self._heap: list[tuple[float, int, Callable[..., None], object]] = []

    def schedule(self, at_s: float, action: Callable[[Argument], None], argument: Argument) -> None:
        """Let `run_until` call `action(argument)` when `now` reaches `at_s`, an absolute time in simulated seconds."""
        self._last_number += 1
        heappush(self._heap, (at_s, self._last_number, action, argument))

    def run_until(self, until_s: float, after_each: Callable[[], None] | None) -> None:
        """Run the actions that are due up to and including `until_s`, then set `now` to that time.

        Args:
            until_s: An absolute time in simulated seconds, not before `now`.
            after_each: Called after each action; None for no call.
        """
        while self._heap and self._heap[0][0] <= until_s:
            self.now, _, action, argument = heappop(self._heap)
            action(argument)
            if after_each is not None:
                after_each()
        self.now = until_s


class NetworkProfile(Struct, frozen=True):
    """The properties of the network without injected faults.

    Attributes:
        delay_s: The minimum time from one server to another.
        jitter_s: The maximum additional time. Most messages take much less, so that some overtake others.
        loss: The share of messages that are dropped, 0 to 1.
        duplication: The share of messages that arrive twice, 0 to 1.
        bytes_per_s: The bandwidth for snapshots.
    """

    delay_s: float = 0.000_25
    jitter_s: float = 0.002_2
    loss: float = 0.0
    duplication: float = 0.0
    bytes_per_s: float = 60_000_000.0


class Network:
    """The simulated network between the nodes. It delivers nothing itself: call `arrivals` for each message.

    Args:
        profile: The normal behaviour of all links. Injected partitions, delays and losses add to it until `heal`.
        rng: The source of randomness for jitter, loss and duplication.
    """

    ALL_NODES = ""
    """A fault with this in place of a node's name applies to all links."""

    def __init__(self, profile: NetworkProfile, rng: random.Random) -> None:
        self._profile = profile
        self._random = rng.random
        self._blocked: set[tuple[str, str]] = set()
        self._delay_s: dict[str, tuple[float, float]] = {}  # the minimum, and the maximum of a random addition
        self._loss: dict[str, float] = {}

    @property
    def is_healthy(self) -> bool:
        """Whether no fault is active."""
        return not (self._blocked or self._delay_s or self._loss)

    def is_open(self, sender: str, receiver: str) -> bool:
        """Return whether no partition drops the messages from `sender` to `receiver`."""
        return (sender, receiver) not in self._blocked

    def arrivals(self, sender: str, receiver: str, now: float) -> tuple[float, ...]:
        """Return the times at which a message arrives: none if it is lost, two if it is duplicated.

        Args:
            sender: The name of the sending node.
            receiver: The name of the receiving node.
            now: When the message is sent, in simulated seconds.
        """
        jitter = self._random()
        # With the fourth power, most messages are fast and a few are late.
        at_s = now + self._profile.delay_s + self._profile.jitter_s * jitter * jitter * jitter * jitter
        if self.is_healthy and not (self._profile.loss or self._profile.duplication):
            return (at_s,)
        if (sender, receiver) in self._blocked or self._random() < self._loss_between(sender, receiver):
            return ()
        for node in (self.ALL_NODES, sender, receiver):
            if node in self._delay_s:
                minimum_s, addition_s = self._delay_s[node]
                at_s += minimum_s + (addition_s * self._random() if addition_s else 0.0)
        if self._random() < self._profile.duplication:
            return (at_s, at_s + self._profile.jitter_s * self._random())
        return (at_s,)

    def transfer_s(self, size_bytes: int) -> float:
        """Return the simulated seconds that `size_bytes` take at the network's bandwidth, excluding latency."""
        return size_bytes / self._profile.bytes_per_s

    def partition(self, nodes: frozenset[str], others: frozenset[str], *, one_way: bool) -> None:
        """Drop all messages between `nodes` and `others`; if `one_way`, only those that `nodes` send."""
        self._blocked.update((node, other) for node in nodes for other in others)
        if not one_way:
            self._blocked.update((other, node) for node in nodes for other in others)

    def set_delay(self, node: str, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay the messages from and to a node. If both times are 0, the fault ends.

        Args:
            node: The node's name, or `ALL_NODES`.
            delay_s: The time that is added to each message.
            jitter_s: The maximum of a further, random addition.
        """
        self._delay_s.pop(node, None)
        if delay_s or jitter_s:
            self._delay_s[node] = (delay_s, jitter_s)

    def set_loss(self, node: str, loss: float) -> None:
        """Drop a share of the messages from and to a node.

        Args:
            node: The node's name, or `ALL_NODES`.
            loss: The share, 0 to 1. It replaces the previous share, and 0 ends the fault.
        """
        self._loss.pop(node, None)
        if loss:
            self._loss[node] = loss

    def heal(self, nodes: frozenset[str] | None) -> None:
        """End the faults on the links of `nodes`; all faults if None."""
        if nodes is None:
            self._blocked.clear()
            self._delay_s.clear()
            self._loss.clear()
        else:
            self._blocked = {link for link in self._blocked if nodes.isdisjoint(link)}
            for node in nodes:
                self._delay_s.pop(node, None)
                self._loss.pop(node, None)

    def _loss_between(self, sender: str, receiver: str) -> float:
        delivered = 1.0 - self._profile.loss
        for node in (self.ALL_NODES, sender, receiver):
            delivered *= 1.0 - self._loss.get(node, 0.0)
        return 1.0 - delivered
