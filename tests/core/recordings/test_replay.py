"""The initial position and state of a replay."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.database import create_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import Phase, tick
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.recordings.seek import EmptyRecordingError
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.recordings import NODES, advance_cluster, start_recorded_cluster
from tests.support.reports import record


@pytest.mark.slow
async def test_empty_recording_cannot_be_replayed(tmp_path: Path, fake: FakeCluster) -> None:
    create_recording(tmp_path / "a.helios").close()
    with pytest.raises(EmptyRecordingError):
        await open_replay(tmp_path / "a.helios", fake.monitor.config)


@pytest.mark.slow
async def test_replay_has_the_last_live_state(tmp_path: Path, fake: FakeCluster) -> None:
    replay = await open_replay(tmp_path / "a.journal", fake.monitor.config)
    assert replay.first_ns == START_S * NS
    assert replay.last_ns == fake.now_ns
    assert replay.now_ns() == fake.now_ns
    assert replay.state.health.leader == fake.monitor.state.health.leader == "node2"
    assert replay.state.nodes == fake.monitor.state.nodes


@pytest.mark.slow
@pytest.mark.parametrize(("closed_nodes", "shown_s"), [(NODES, 11), (NODES[2:], 14)])
async def test_opens_at_last_report_only_if_all_disconnected(
    tmp_path: Path, closed_nodes: tuple[str, ...], shown_s: int
) -> None:
    fake = await start_recorded_cluster(tmp_path / "a.journal")
    fake.go_live()
    advance_cluster(fake, 13)  # with the last statuses after 11 s
    for node in closed_nodes:
        fake.phase(node, Phase.CLOSED)
    fake.wait(1)
    await fake.monitor.close_recording()
    state = (await open_replay(tmp_path / "a.journal", fake.monitor.config)).state
    assert state.now_ns == (START_S + shown_s) * NS
    assert state.health.leader == "node1"


@pytest.mark.slow
async def test_last_run_that_saw_nothing_does_not_hide_the_cluster(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    fake = await start_recorded_cluster(path)
    fake.go_live()
    advance_cluster(fake, 13)
    await fake.monitor.close_recording()
    with JournalReader(path) as reader:
        seen = [observation for _seq, observation in reader.observations()]
    unanswered = [tick(fake.now_ns + second * NS) for second in (10, 11)]

    replay = await open_replay(record(tmp_path / "b.helios", seen, unanswered), fake.monitor.config)
    assert replay.state.health.leader == "node1"
    assert replay.last_ns == unanswered[-1].received_ns
