"""The long recording for `zoom`: the leader of five nodes reports noisy latency and commits, with rare spikes."""

import random
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from helios_desktop.core.journal.files import new_recording
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.observation import (
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.recordings.reprocess import write_run
from helios_protocol.timestamps import NS
from tests.support.fakes import START_S
from tests.support.qt.graphs import latency_stats
from tests.support.spec_server import message_text

PERIOD_S: Final = 5
_LEADER: Final = "node1"
_FOLLOWERS: Final = ("node2", "node3", "node4", "node5")
_SPIKE_CHANCE: Final = 0.001


def record_noisy_hours(path: Path, hours: int) -> None:
    """Write a recording in which each line has a sample every `PERIOD_S`."""
    with new_recording(path) as recording:
        projection = write_run(Writer(recording.connection), {"cluster": "hours"}, list(_observations(hours)))
        recording.finish(projection.state.now_ns)


def _observations(hours: int) -> Iterator[Observation]:
    rng = random.Random(1)
    start_ns = round(START_S) * NS
    index = 0
    yield connection_observation(_LEADER, 1, start_ns, ConnectionChange(Phase.LIVE))

    for at_ns in range(start_ns, start_ns + hours * 3_600 * NS, PERIOD_S * NS):
        index += rng.randrange(50, 150)
        role = {"node_id": _LEADER, "state": "Leader", "term": 4, "leader": _LEADER, "peers": _FOLLOWERS}
        status = role | {"commit_index": index, "last_applied": index}
        peers = {node: {"peer_id": node, "append_entries": latency_stats(_latency_ms(rng))} for node in _FOLLOWERS}
        latency = {"aggregated": {"append_entries": latency_stats(4)}, "peers": peers}

        yield Observation(_LEADER, 1, at_ns + 1_000_000, Kind.FRAME, message_text("status", status))
        yield Observation(_LEADER, 1, at_ns + 2_000_000, Kind.FRAME, message_text("latency", latency))
        yield from (tick(at_ns + second * NS) for second in (1, 3))


def _latency_ms(rng: random.Random) -> float:
    return 20 if rng.random() < _SPIKE_CHANCE else round(rng.uniform(3, 5), 2)
