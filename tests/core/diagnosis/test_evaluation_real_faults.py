"""Health evaluation tests using faults captured from a real three-node Helios cluster."""

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import Health, Writes
from helios_desktop.core.model.observation import (
    Kind,
)
from helios_desktop.core.projection.reducer import apply_observation
from tests.replays.lab.replay import SUFFIX, replay
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.support.incidents import stored_sentence
from tests.support.real_faults import real_fault


def states(name: str) -> list[ClusterState]:
    """Return the state at each whole second of a capture."""
    state = ClusterState()
    history = []
    for observation in real_fault(f"{name}.jsonl.xz"):
        state, _events = apply_observation(state, observation)
        if observation.kind is Kind.TICK:
            history.append(state)
    return history


@pytest.mark.slow
def test_follower_packet_drop_is_incident_without_outage() -> None:
    during = states("follower_cut_off_by_dropped_packets")[17:47]
    assert {(item.health.level, item.health.writes) for item in during} == {(Health.DEGRADED, Writes.WORKING)}
    assert {tuple(stored_sentence(incident) for incident in item.open_incidents) for item in during} == {
        ("node-2 is partitioned.",)
    }


def test_stall_after_a_snapshot_is_a_critical_incident() -> None:
    during = states("log_index_restarts_after_snapshot")[12:55]
    assert {(item.health.writes, len(item.open_incidents)) for item in during} == {(Writes.STOPPED, 1)}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "since_s"), [("leader_killed_followers_report_late", 12), ("new_leader_not_yet_reconnected", 49)]
)
def test_writes_before_stall_or_restart_are_ignored(name: str, since_s: int) -> None:
    assert {state.health.writes for state in states(name)[since_s:]} <= {Writes.STOPPED, Writes.UNKNOWN}


@pytest.mark.slow
def test_killed_followers_last_responses_are_not_healthy() -> None:
    recording = read_recording(RECORDINGS / f"go-both-followers-killed{SUFFIX}")
    kill = recording.truth.faults[0]
    rows = replay(recording.observations, recording.zero_ns)
    assert {row.level for row in rows if kill.since + 2 < row.at < kill.until} == {"unknown", "critical"}


@pytest.mark.slow
def test_frozen_leader_is_dated_by_its_last_message() -> None:
    recording = read_recording(RECORDINGS / f"go-leader-frozen{SUFFIX}")
    (fault,) = recording.history().faults
    assert fault.since == pytest.approx(recording.truth.faults[0].since, abs=3)
