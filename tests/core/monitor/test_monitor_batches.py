"""Frames that arrive in one turn of the event loop are applied as a batch, in order with all other observations."""

import asyncio
import json
import random

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
)
from helios_desktop.core.monitor.feeds import MAX_BATCH
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials

CONFIG = ClusterConfig("Test", (parse_address("http://127.0.0.1:8080"),), Credentials())
PONG = json.dumps({"type": "pong", "timestamp": ""})


class ObservedMonitor:
    """A monitor wrapper that tracks the observations sent and the observations delivered to its listener."""

    def __init__(self) -> None:
        self.monitor = Monitor(CONFIG, now_ns=lambda: 1, rng=random.Random(1))
        self.sent: list[Observation] = []
        self.received: list[Observation] = []
        self.monitor.listen(lambda observation, _events: self.received.append(observation))

    def send(self, observation: Observation) -> None:
        """Send an observation, as a session does."""
        self.sent.append(observation)
        self.monitor._on_observation(observation)

    def send_frames(self, count: int) -> None:
        """Send `count` frames."""
        for _ in range(count):
            self.send(Observation("node1", 1, 10 + len(self.sent), Kind.FRAME, PONG))

    def send_phase(self, phase: Phase) -> None:
        """Send a connection phase change."""
        self.send(connection_observation("node1", 1, 10 + len(self.sent), ConnectionChange(phase)))


@pytest.fixture
def harness() -> ObservedMonitor:
    return ObservedMonitor()


async def test_frames_are_applied_at_the_end_of_the_event_loop_turn(harness: ObservedMonitor) -> None:
    for _turn in range(3):
        harness.send_frames(5)
        assert len(harness.received) == len(harness.sent) - 5
        await asyncio.sleep(0)
        assert harness.received == harness.sent
    assert harness.monitor.state.observers["node1"].traffic.messages == 15


async def test_connection_change_flushes_pending_frames(harness: ObservedMonitor) -> None:
    harness.send_frames(3)
    harness.send_phase(Phase.LIVE)
    assert harness.received == harness.sent
    harness.send_frames(2)
    harness.send_phase(Phase.BACKOFF)
    assert harness.received == harness.sent
    assert harness.monitor.state.observers["node1"].connection.phase is Phase.BACKOFF


async def test_batch_size_is_limited(harness: ObservedMonitor) -> None:
    harness.send_frames(10 * MAX_BATCH + 1)
    assert len(harness.received) == 10 * MAX_BATCH
    await asyncio.sleep(0)
    assert harness.received == harness.sent
