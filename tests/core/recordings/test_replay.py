"""Replay of a recording: seeking, and its end."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop.core.journal.database import create_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.recordings.state_at import EmptyError
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.recordings import BETWEEN_S, FIRST_RUN_S, events_of, journal

pytestmark = pytest.mark.slow

END_S = START_S + FIRST_RUN_S
BEGIN_S = END_S + BETWEEN_S


@pytest.fixture
async def replay(tmp_path: Path, fake: FakeCluster) -> AsyncIterator[Replay]:
    """Yield its replay, from the beginning."""
    made = await open_replay(tmp_path / "a.journal", fake.monitor.config)
    yield made
    await made.close()


async def test_replay_starts_at_the_beginning(replay: Replay) -> None:
    assert replay.now_ns() == replay.first_ns == START_S * NS
    assert replay.last_ns == replay.state.now_ns + (replay.last_ns - replay.first_ns)
    assert replay.recording is None


async def test_replay_starts_at_the_given_time(tmp_path: Path, fake: FakeCluster) -> None:
    replay = await open_replay(tmp_path / "a.journal", fake.monitor.config, START_S * NS + 7 * NS + 1)
    assert replay.now_ns() == START_S * NS + 7 * NS + 1
    assert replay.state.now_ns == START_S * NS + 7 * NS
    await replay.close()


async def test_empty_recording_cannot_be_replayed(tmp_path: Path, fake: FakeCluster) -> None:
    create_recording(tmp_path / "a.helios").close()
    with pytest.raises(EmptyError):
        await open_replay(tmp_path / "a.helios", fake.monitor.config)


@pytest.mark.parametrize("at_s", [START_S - 100, START_S + 11, END_S + 10, BEGIN_S + 5, BEGIN_S + 1_000])
async def test_seek_is_limited_to_the_recording(replay: Replay, at_s: int) -> None:
    await replay.seek(at_s * NS)
    at_ns = min(max(at_s * NS, replay.first_ns), replay.last_ns)
    assert replay.now_ns() == at_ns
    assert replay.state.now_ns <= at_ns
    with JournalReader(replay.recording_path) as reader:
        last = reader.observation(reader.seq_at(at_ns))
    assert last is not None
    assert replay.state.now_ns == last.received_ns


async def test_short_seek_forwards_continues_the_log(replay: Replay) -> None:
    log = replay.log
    await replay.seek((START_S + 10) * NS)
    assert replay.log is log
    assert replay.state.now_ns == (START_S + 10) * NS


async def test_end_has_the_last_live_state(replay: Replay, fake: FakeCluster) -> None:
    await replay.seek(replay.last_ns)
    assert replay.state.health.leader == fake.monitor.state.health.leader == "node2"
    assert replay.state.nodes == fake.monitor.state.nodes


async def test_concurrent_seeks_end_at_the_last_one(replay: Replay) -> None:
    await asyncio.gather(*(replay.seek((START_S + second) * NS) for second in (25, 5, 15, 3)))
    assert replay.now_ns() == replay.state.now_ns == (START_S + 3) * NS


async def test_close_closes_the_file(replay: Replay) -> None:
    await replay.close()
    with pytest.raises(sqlite3.ProgrammingError):
        await replay.seek(0)


async def test_seek_backwards_or_to_another_run_replaces_the_log(replay: Replay) -> None:
    for at_s in (BEGIN_S + 5, START_S + 5):
        log = replay.log
        await replay.seek(at_s * NS)
        assert replay.log is not log


async def test_seek_to_an_event(replay: Replay) -> None:
    (number,) = events_of(replay.recording_path, "leader_lost")
    assert await replay.seek_event(number)
    assert replay.state.health.leader is None
    assert replay.log[number].type == "leader_lost"
    at_ns = replay.now_ns()
    assert not await replay.seek_event(5)
    assert replay.now_ns() == at_ns


async def test_end_of_a_growing_journal_is_updated(tmp_path: Path, fake: FakeCluster) -> None:
    path = tmp_path / "b.journal"
    live = await journal(path)
    replay = await open_replay(path, live.monitor.config)
    before_ns = replay.last_ns
    live.now_s += 3
    live.tick()
    await live.monitor.close_recording()
    await replay.refresh_end()
    assert replay.last_ns == live.now_ns > before_ns
    await replay.seek(live.now_ns)
    assert replay.now_ns() == live.now_ns
    await replay.close()
