"""The comparison after an absence, on recordings of real servers with a part cut out."""

from collections.abc import Iterator

import pytest

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.absence import Absence
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.timestamps import NS
from tests.replays.lab import replay
from tests.replays.sequences.recording import RECORDINGS, read_recording

pytestmark = pytest.mark.slow


def cuts(observations: list[Observation], length_s: int = 20, step_s: int = 6) -> Iterator[Absence]:
    """Sleep for `length_s` at every `step_s`, and yield each comparison that the recording is long enough for."""
    state = ClusterState()
    cut_ns = observations[0].received_ns + 15 * NS
    for observation in observations:
        if observation.received_ns > cut_ns:
            woken = state
            for later in (other for other in observations if other.received_ns > cut_ns + length_s * NS):
                woken, _events = apply_observation(woken, later)
                if woken.absence is not None and woken.absence.is_compared:
                    yield woken.absence
                    break
            cut_ns += step_s * NS
        state, _events = apply_observation(state, observation)


def recorded(name: str) -> list[Observation]:
    return read_recording(RECORDINGS / f"{name}.json.xz").observations


@pytest.mark.parametrize("name", ["go-calm", "plain-calm-with-snapshots"])
def test_calm_gateways_show_no_change(name: str) -> None:
    assert {absence.changes for absence in cuts(recorded(name))} == {""}


def test_calm_etcd_shows_no_change() -> None:
    observations = replay.read_run(replay.RECORDINGS / "calm.json.xz").product

    summaries = {absence.summary("") for absence in cuts(observations)}

    assert summaries == {"Same term and members, no restart of n1, n2 and n3."}


def test_go_restarts_are_not_counted() -> None:
    found = list(cuts(recorded("go-rolling-restart"), step_s=12))

    assert {count for absence in found for count in absence.restarts.values()} == {0, None}
