"""Queues the observations of the gateway with the lease until they are written to the stream."""

import asyncio
from collections import deque
from collections.abc import Sequence
from typing import Final

from helios_desktop.core.journal.writer import Checkpoint
from helios_desktop.core.model.observation import Observation
from helios_gateway.recorder.nats.lease import LeaseLostError

_MAX_BATCH_CHARACTERS: Final = 500_000
"""NATS accepts messages of 1 MB, and not every text can be compressed."""
_MAX_WAITING: Final = 100_000
"""Maximum number of queued observations, enough for an outage of NATS of several hours."""


class Outbox:
    """Observations and checkpoints that are not in the stream yet, oldest first."""

    def __init__(self) -> None:
        self._items: deque[Observation | Checkpoint] = deque()
        self._is_released = False
        self._changed = asyncio.Event()

    def __len__(self) -> int:
        return len(self._items)

    def put(self, item: Observation | Checkpoint, *, is_ready: bool) -> None:
        """Add an item. Nothing is sent before the first item that `is_ready`. Raises `LeaseLostError` if full."""
        if len(self._items) >= _MAX_WAITING:
            raise LeaseLostError
        self._items.append(item)
        self._is_released |= is_ready
        if self._is_released:
            self._changed.set()

    async def next(self) -> tuple[Checkpoint | Sequence[Observation], int]:
        """Wait, and return the content of the next message, and how many items it consists of."""
        while not (self._is_released and self._items):
            self._changed.clear()
            await self._changed.wait()
        observations: list[Observation] = []
        characters = 0
        for item in self._items:
            if isinstance(item, Checkpoint):
                return (observations, len(observations)) if observations else (item, 1)
            characters += len(item.text)
            if observations and characters > _MAX_BATCH_CHARACTERS:
                break
            observations.append(item)
        return observations, len(observations)

    def remove(self, size: int) -> None:
        """Remove the items of a message that was written."""
        for _item in range(size):
            self._items.popleft()
