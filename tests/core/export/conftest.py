"""Events made from messages."""

import json
from collections.abc import Callable

import pytest

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import ConnectionChange, Kind, Observation, Phase, connection_observation

START_NS = 1_705_314_600_123_456_789  # 2024-01-15T10:30:00.123456789Z

EventsOf = Callable[..., list[Event]]


def _events_of(*frames: object) -> list[Event]:
    live = connection_observation("gw:8080", 1, START_NS, ConnectionChange(Phase.LIVE))
    state, _connection_events = fold(ClusterState(), live)
    events: list[Event] = []
    for number, frame in enumerate(frames):
        text = frame if isinstance(frame, str) else json.dumps(frame)
        observation = Observation("gw:8080", 1, START_NS + number * 1_000_000_000, Kind.FRAME, text)
        state, new_events = fold(state, observation)
        events += new_events
    return events


@pytest.fixture
def events_of() -> EventsOf:
    """Return a function from messages (text, or objects for JSON), received one per second, to their events."""
    return _events_of
