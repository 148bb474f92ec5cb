"""A recording stands at its end."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.database import create_recording
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.recordings.state_at import EmptyError
from tests.support.fakes import NS, START_S, FakeCluster


async def test_empty_recording_cannot_be_replayed(tmp_path: Path, fake: FakeCluster) -> None:
    create_recording(tmp_path / "a.helios").close()
    with pytest.raises(EmptyError):
        await open_replay(tmp_path / "a.helios", fake.monitor.config)


async def test_replay_has_the_last_live_state(tmp_path: Path, fake: FakeCluster) -> None:
    replay = await open_replay(tmp_path / "a.journal", fake.monitor.config)
    assert (replay.first_ns, replay.last_ns, replay.now_ns()) == (START_S * NS, fake.now_ns, fake.now_ns)
    assert replay.state.health.leader == fake.monitor.state.health.leader == "node2"
    assert replay.state.nodes == fake.monitor.state.nodes
