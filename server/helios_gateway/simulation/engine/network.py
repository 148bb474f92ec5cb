"""Simulated time, and a simulated network with delay, jitter, loss, duplication, reordering and partitions."""

import random
from collections.abc import Callable, Iterator
from heapq import heappop, heappush

from msgspec import Struct

from helios_gateway.simulation.engine.faults import NetworkFault, PacketLoss, Partition, Slow


class EventQueue:
    """Discrete-event scheduler. Actions run in time order, with ties broken by scheduling order.

    Attributes:
        now: The current time, in simulated seconds.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self._last_number = 0
        # Each argument's type matches its action, but the heap's annotation cannot express that.
        self._heap: list[tuple[float, int, Callable[..., None], object]] = []

    def schedule[Argument](self, at_s: float, action: Callable[[Argument], None], argument: Argument) -> None:
        """Schedule `action(argument)` to run at `at_s`, an absolute time in simulated seconds."""
        self._last_number += 1
        heappush(self._heap, (at_s, self._last_number, action, argument))

    def run_until(self, until_s: float, after_each: Callable[[], None] | None) -> None:
        """Run the actions that are due up to and including `until_s`, then set `now` to that time.

        Args:
            until_s: An absolute time in simulated seconds, not before `now`.
            after_each: An optional callback to run after each action.
        """
        while self._heap and self._heap[0][0] <= until_s:
            self.now, _, action, argument = heappop(self._heap)
            action(argument)
            if after_each is not None:
                after_each()
        self.now = until_s


class NetworkProfile(Struct, frozen=True):
    """Baseline network characteristics, before any faults are injected.

    Attributes:
        delay_s: The minimum one-way latency.
        jitter_s: The maximum random latency added to a message. Small values are much more likely than large ones.
            Jitter can reorder messages.
        loss: The fraction of messages that are dropped, 0 to 1.
        duplication: The fraction of messages that arrive twice, 0 to 1.
        bytes_per_s: The bandwidth for snapshots.
    """

    delay_s: float = 0.000_25
    jitter_s: float = 0.002_2
    loss: float = 0.0
    duplication: float = 0.0
    bytes_per_s: float = 60_000_000.0


class Network:
    """Network model that computes message arrival times (see `arrivals`). The caller delivers the messages.

    Args:
        profile: The normal behaviour of all links. Injected partitions, delays and losses add to it until cleared.
        rng: The source of randomness for jitter, loss and duplication.
    """

    ALL_NODES = ""
    """Wildcard node name that applies a fault to all links."""

    def __init__(self, profile: NetworkProfile, rng: random.Random) -> None:
        self._profile = profile
        self._random = rng.random
        self._partitions: list[tuple[Partition, frozenset[str]]] = []  # each with the nodes on its other side
        self._blocked: set[tuple[str, str]] = set()
        self._delay_s: dict[str, tuple[float, float]] = {}  # (base delay, maximum jitter)
        self._loss: dict[str, float] = {}

    @property
    def is_healthy(self) -> bool:
        """Whether no fault is active."""
        return not (self._blocked or self._delay_s or self._loss)

    def active_faults(self) -> Iterator[NetworkFault]:
        """Yield the partitions, delays and packet loss that are in effect."""
        for partition, _others in self._partitions:
            yield partition
        for node, (delay_s, jitter_s) in self._delay_s.items():
            yield Slow(delay_s * 1e3, node or None, jitter_s * 1e3)
        for node, loss in self._loss.items():
            yield PacketLoss(loss, node or None)

    def is_open(self, sender: str, receiver: str) -> bool:
        """Return True unless a partition blocks messages from `sender` to `receiver`."""
        return (sender, receiver) not in self._blocked

    def arrivals(self, sender: str, receiver: str, now: float) -> tuple[float, ...]:
        """Return the times at which a message arrives: none if it is lost, two if it is duplicated.

        Args:
            sender: The name of the sending node.
            receiver: The name of the receiving node.
            now: The send time, in simulated seconds.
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
        """Drop all messages between `nodes` and `others`, or only messages from `nodes` if `one_way` is set."""
        partition = Partition(tuple(sorted(nodes)), one_way)
        if nodes and others and (partition, others) not in self._partitions:
            self._partitions.append((partition, others))
        self._blocked.update((node, other) for node in nodes for other in others)
        if not one_way:
            self._blocked.update((other, node) for node in nodes for other in others)

    def set_delay(self, node: str, delay_s: float, jitter_s: float = 0.0) -> None:
        """Delay messages to and from a node. Setting both times to 0 clears the fault.

        Args:
            node: The node's name, or `ALL_NODES`.
            delay_s: The fixed delay added to each message.
            jitter_s: The maximum additional random delay.
        """
        self._delay_s.pop(node, None)
        if delay_s or jitter_s:
            self._delay_s[node] = (delay_s, jitter_s)

    def set_loss(self, node: str, loss: float) -> None:
        """Drop a fraction of the messages to and from a node.

        Args:
            node: The node's name, or `ALL_NODES`.
            loss: The loss rate, from 0 to 1. Replaces the previous rate; 0 clears the fault.
        """
        self._loss.pop(node, None)
        if loss:
            self._loss[node] = loss

    def heal(self, nodes: frozenset[str] | None) -> None:
        """Clear partitions, delays and packet loss for `nodes`, or for the whole network if None."""
        partitions = self._partitions
        self._partitions = []
        self._blocked.clear()
        if nodes is None:
            self._delay_s.clear()
            self._loss.clear()
        else:
            for partition, others in partitions:
                self.partition(frozenset(partition.nodes) - nodes, others - nodes, one_way=partition.one_way)
            for node in nodes:
                self._delay_s.pop(node, None)
                self._loss.pop(node, None)

    def _loss_between(self, sender: str, receiver: str) -> float:
        delivered = 1.0 - self._profile.loss
        for node in (self.ALL_NODES, sender, receiver):
            delivered *= 1.0 - self._loss.get(node, 0.0)
        return 1.0 - delivered
