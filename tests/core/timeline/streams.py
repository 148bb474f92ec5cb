"""Random message streams in which each message contains a unique search marker."""

from collections.abc import Sequence
from typing import Any

from hypothesis import strategies as st

from helios_desktop.core.model.observation import Observation
from tests.support.spec_messages import GATEWAY, SpecDriver
from tests.support.spec_server import EXAMPLES

PERIODIC = ("status", "latency", "uptime", "custom_metrics")
NOTABLE = ("error", "snapshot", "Leader", "Candidate", "Follower", "added", "removed", "novelty")
STREAMS = st.lists(st.tuples(st.sampled_from(PERIODIC + NOTABLE), st.sampled_from((0, 0, 0.3, 2, 14))), max_size=25)


def message(name: str, place: int) -> tuple[str, dict[str, Any]]:
    if name in ("Leader", "Candidate", "Follower"):
        return "state_change", {"old_state": "Follower", "new_state": name, "term": 100 + place}
    if name in ("added", "removed"):
        return "peer_change", {"event_type": name, "peer_id": "node4", "peer_address": "node4:7000"}
    payloads: dict[str, dict[str, Any]] = {
        "snapshot": {"index": 48_000 + place},
        "error": {"error": f"failure {place % 3}"},
    }
    return name, EXAMPLES.get(name, {}) | payloads.get(name, {})


def play_stream(stream: Sequence[tuple[str, float]]) -> tuple[list[Observation], list[str]]:
    """Return the observations and the unique search marker of each non-periodic message."""
    driver = SpecDriver()
    markers = []
    for place, (name, pause_s) in enumerate(stream):
        driver.frame(GATEWAY, *message(name, place), mark=f"mark{place}x")
        markers += [f"mark{place}x"] if name in NOTABLE else []
        driver.wait(pause_s)
    driver.tick()
    return driver.observations, markers
