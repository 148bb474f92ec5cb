"""A generator of uniquely numbered observations to feed to a recorder."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.event import Event, NodeReach, RecordedObservation
from helios_desktop.core.model.observation import MONITOR, Kind, Observation
from helios_desktop.core.sources.helios.codec import decode

NS: Final = 1_000_000_000
START_NS: Final = 1_800_000_000 * NS
APART_NS: Final = NS // 10
FOLD: Final = 1


class ObservationStream:
    """One run of a monitor. Frames are `APART_NS` apart, and each reports at least one event.

    `seen` contains everything generated so far, and `events` maps event numbers to their latest versions.
    """

    def __init__(self, first_event: int = 1, started_ns: int = START_NS, *, first: int = 0) -> None:
        self.started_ns = started_ns
        self.now_ns = started_ns
        self.next_event = first_event
        self.count = first
        self.seen: list[RecordedObservation] = []
        self.events: dict[int, Event] = {}

    def frame(self, padding: int = 0, node: str = "node1") -> RecordedObservation:
        """Return a pushed latency message with its event."""
        text = (
            f'{{"type": "latency", "timestamp": "t", "data": {{"node_id": "{node}", "peer_id": "peer{self.count % 5}", '
            f'"latency_ms": {self.count}, "note": "{"x" * padding}"}}}}'
        )
        observation = self._observation(node, Kind.FRAME, text)
        return self._see(observation, (self._plain(observation, node),))

    def frames(self, count: int) -> list[RecordedObservation]:
        """Return several frames."""
        return [self.frame() for _ in range(count)]

    def tick(self) -> RecordedObservation:
        """Return a tick, which reports no event."""
        return self._see(self._observation(MONITOR, Kind.TICK, ""), ())

    def derived(self) -> RecordedObservation:
        """Return a REST response from which an event is inferred."""
        observation = self._observation("node2", Kind.REST, f'{{"number": {self.count}}}', "GET /api/cluster/status")
        before = self.seen[-1].observation if self.seen else observation
        body = NodeReach("node3", f"reason {self.count}")
        event = Event(
            "node_unreachable", observation.received_ns, "", "node2", "node3", body, observation, (before, observation)
        )
        return self._see(observation, (event,))

    def completing(self, number: int) -> RecordedObservation:
        """Return a frame that completes event `number` and also reports a new event."""
        earlier = self.events[number]
        node = "node1"
        observation = self._observation(node, Kind.FRAME, f'{{"type": "pong", "timestamp": "completes {self.count}"}}')
        completed_event = replace(earlier, evidence=(*earlier.evidence, observation), completes=earlier, is_pushed=True)
        replacement = replace(completed_event, node="node9", observation=observation) if number % 2 else completed_event
        new_event = self._plain(observation, node)
        record = RecordedObservation(observation, (replacement, new_event), (number, self.next_event))
        self.events[number] = replacement
        self.events[self.next_event] = new_event
        self.next_event += 1
        self.seen.append(record)
        return record

    def checkpoint(self, size: int = 200) -> Checkpoint:
        """Return a checkpoint at the current position."""
        return Checkpoint(self.now_ns, self.next_event, FOLD, f"state after {self.count}".encode().ljust(size), b"")

    def pause(self, pause_s: float) -> None:
        """Advance the clock."""
        self.now_ns += int(pause_s * NS)

    def _observation(self, observer: str, kind: Kind, text: str, source: str = "") -> Observation:
        self.count += 1
        self.now_ns += APART_NS
        return Observation(observer, 1, self.now_ns, kind, text, source, 200 if source else 0)

    def _plain(self, observation: Observation, node: str) -> Event:
        message = decode(observation.text)
        return Event(message.type, observation.received_ns, "t", observation.observer, node, message.body, observation)

    def _see(self, observation: Observation, events: Sequence[Event]) -> RecordedObservation:
        numbers = tuple(range(self.next_event, self.next_event + len(events)))
        self.next_event += len(events)
        self.events.update(zip(numbers, events, strict=True))
        record = RecordedObservation(observation, tuple(events), numbers)
        self.seen.append(record)
        return record
