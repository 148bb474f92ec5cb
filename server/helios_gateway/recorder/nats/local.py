"""This gateway's side of a shared stream: the monitor that its clients see, and its own connection to the cluster."""

import asyncio
import random
import secrets
import time
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from helios_desktop.core.cluster.checkpoint import store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_gateway.backend import SharedMessage, SharingNotice, StreamChanged

_MAX_BATCH_CHARACTERS: Final = 500_000
"""NATS accepts messages of 1 MB, and not every text can be compressed."""

Announce = Callable[[SharingNotice], None]
"""Is called with the notices that number the messages for clients."""


class Observer:
    """Connects to the cluster, and queues what happens. Its monitor runs in `group`.

    queue: what was not applied yet, oldest first. A checkpoint means that the clock was set
    """

    def __init__(self, group: asyncio.TaskGroup) -> None:
        self._group: asyncio.TaskGroup = group
        self._stop: Callable[[], None] | None = None
        self.queue: deque[Observation | Checkpoint] = deque()
        self._is_ready = False
        self._changed = asyncio.Event()

    def start(self, monitor: Monitor) -> None:
        """Continue from the state of this monitor, unless it is running already."""
        if self._stop is not None:
            return
        upstream = Monitor(
            monitor.config,
            now_ns=make_clock(),
            wall_ns=time.time_ns,
            rng=random.SystemRandom(),
            folder=journal_folder(),
        )
        upstream.continue_from(monitor.checkpoint())

        def on_observation(observation: Observation, _events: tuple[Event, ...]) -> None:
            # The first batch has the status of all members, so that none of them seems to be lost.
            observers = upstream.state.observers.values()
            self._is_ready |= observation.kind is Kind.TICK or not any(
                observer.freshness.is_stale for observer in observers
            )
            self._put(observation)

        def stop() -> None:
            stop_listening()
            task.cancel()

        stop_listening = upstream.listen(on_observation)
        upstream.listen_to_jumps(lambda: self._put(upstream.checkpoint()))
        task = self._group.create_task(upstream.run(), name="observer")
        self._stop = stop

    def stop(self) -> None:
        """Disconnect, and forget what is queued."""
        if self._stop is not None:
            self._stop()
        self._stop, self._is_ready = None, False
        self.queue.clear()

    def _put(self, item: Observation | Checkpoint) -> None:
        self.queue.append(item)
        self._changed.set()

    async def wait(self) -> None:
        """Wait until there is a batch."""
        while not (self._is_ready and self.queue):
            self._changed.clear()
            await self._changed.wait()

    def batch(self, until_ns: int | None = None) -> list[Observation]:
        """Return the oldest observations, as many as fit into a message; none if a checkpoint comes first."""
        observations: list[Observation] = []
        characters = 0
        for item in self.queue:
            if isinstance(item, Checkpoint) or (until_ns is not None and item.received_ns > until_ns):
                break
            characters += len(item.text)
            if observations and characters > _MAX_BATCH_CHARACTERS:
                break
            observations.append(item)
        return observations

    def remove(self, batch: Sequence[Observation]) -> None:
        """Remove a batch from the queue."""
        for _observation in batch:
            self.queue.popleft()


class Replica:
    """Applies the messages of a stream to the monitor. While the gateway is alone, that is a stream of its own.

    stream, number: the identity of the stream, and its last message that was applied; "" at the start
    is_alone:       whether the stream is this gateway's own
    """

    def __init__(self, monitor: Monitor, announce: Announce, group: asyncio.TaskGroup) -> None:
        self.monitor = monitor
        self.observer = Observer(group)
        self.stream, self.number = "", 0
        self.is_alone = False
        self._announce = announce
        self._started_ns = 0
        self._is_applying_own = asyncio.Event()
        group.create_task(self._apply_own_forever(), name="own observations")

    def apply(self, number: int, observations: Sequence[Observation]) -> None:
        """Apply the next message of the stream."""
        self.number = number
        if not observations:
            return
        message = SharedMessage(number, self.monitor.state.now_ns, observations[-1].received_ns)
        if observations[0].received_ns >= self._started_ns:
            self._begin_recording()
        self._announce(message)
        try:
            self.monitor.apply_relayed(observations)
        finally:
            self._announce(replace(message, is_applied=True))

    def replay_from(self, stream: str, number: int, state: ClusterState) -> None:
        """Begin with an earlier state. What happened before this gateway started is not recorded."""
        self._started_ns = self.monitor.state.now_ns
        self.monitor.is_recording = False
        self.join(stream, number, state)

    def join(self, stream: str, number: int, state: ClusterState | None) -> None:
        """Continue with a shared stream, from its state after a message; None if that is the present state."""
        self.is_alone = False
        self._is_applying_own.clear()
        self._change_stream(stream, number)
        if state is not None:
            self.observer.stop()
            self._adopt(state)

    def go_alone(self) -> None:
        """Observe from the present state, beginning with what was observed and not shared."""
        if not self.is_alone:
            self.is_alone = True
            self._change_stream(secrets.token_hex(8), 0)
            self._begin_recording()
            self.observe()
        self.release()

    def observe(self) -> None:
        """Connect to the cluster, unless this gateway is connected."""
        if not self.monitor.is_relayed:
            self._adopt(self.monitor.state)  # so that it no longer ticks by itself
        self.observer.start(self.monitor)

    def hold(self) -> None:
        """Only queue the own observations, until `release` or `join`."""
        self._is_applying_own.clear()

    def release(self) -> None:
        """Apply the own observations, if this gateway is alone."""
        if self.is_alone:
            self._is_applying_own.set()

    def apply_own(self, until_ns: int | None = None) -> None:
        """Apply what this gateway has observed until that time."""
        while batch := self.observer.batch(until_ns):
            self.observer.remove(batch)
            self.apply(self.number + 1, batch)

    async def _apply_own_forever(self) -> None:
        queue = self.observer.queue
        while True:
            await self._is_applying_own.wait()
            await self.observer.wait()
            if self._is_applying_own.is_set():
                self.apply_own()
                if queue and isinstance(checkpoint := queue[0], Checkpoint):
                    queue.popleft()
                    self.monitor.apply_relayed(checkpoint)

    def _change_stream(self, stream: str, number: int) -> None:
        self.stream, self.number = stream, number
        self._announce(StreamChanged(stream, number))

    def _begin_recording(self) -> None:
        if not self.monitor.is_recording:
            state = self.monitor.state
            state = msgspec.structs.replace(state, now_ns=max(state.now_ns, self._started_ns))
            self._adopt(state)  # the run that began at the start ends at this time, and not before it
            self.monitor.is_recording = True
            self._adopt(state)

    def _adopt(self, state: ClusterState) -> None:
        """Continue with this state, and with the samples that the graphs have."""
        self.monitor.apply_relayed(replace(self.monitor.checkpoint(), at_ns=state.now_ns, state=store(state)))
