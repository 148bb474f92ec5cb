"""Replay of a recording: seeking, stepping, playing, and its end."""

import asyncio
import sqlite3
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop.core.journal.database import open_recording
from helios_desktop.core.journal.errors import Failure, is_damage
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import latest_events
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.recordings.replay import Replay, open_replay
from helios_desktop.core.recordings.state_at import EmptyError
from tests.qt.recordings import BETWEEN_S, FIRST_RUN_S, events_of, go_on, journal
from tests.qt.scene import NS, START_S, Story

pytestmark = pytest.mark.slow(keep_every=5)

END_S = START_S + FIRST_RUN_S
BEGIN_S = END_S + BETWEEN_S


@pytest.fixture
async def story(tmp_path: Path) -> Story:
    """Return a cluster that was recorded in two runs."""
    made = await journal(tmp_path / "a.journal")
    await made.monitor.close_recording()
    return made


@pytest.fixture
async def replay(tmp_path: Path, story: Story) -> AsyncIterator[Replay]:
    """Yield its replay, from the beginning."""
    made = await open_replay(tmp_path / "a.journal", story.monitor.config)
    yield made
    await made.close()


async def ended(replay: Replay) -> None:
    """Play until the end."""
    over = asyncio.Event()
    replay.moved = lambda: None if replay.is_playing else over.set()
    replay.play()
    async with asyncio.timeout(60):
        await over.wait()


async def test_replay_starts_at_the_beginning(replay: Replay) -> None:
    assert replay.now_ns() == replay.first_ns == START_S * NS
    assert replay.last_ns == replay.state.now_ns + (replay.last_ns - replay.first_ns)
    assert replay.recording is None


async def test_replay_starts_at_the_given_time(tmp_path: Path, story: Story) -> None:
    replay = await open_replay(tmp_path / "a.journal", story.monitor.config, START_S * NS + 7 * NS + 1)
    assert replay.now_ns() == START_S * NS + 7 * NS + 1
    assert replay.state.now_ns == START_S * NS + 7 * NS
    await replay.close()


async def test_empty_recording_cannot_be_replayed(tmp_path: Path, story: Story) -> None:
    open_recording(tmp_path / "a.helios").close()
    with pytest.raises(EmptyError):
        await open_replay(tmp_path / "a.helios", story.monitor.config)


@pytest.mark.parametrize("at_s", [START_S - 100, START_S + 11, END_S + 10, BEGIN_S + 5, BEGIN_S + 1_000])
async def test_seek_is_limited_to_the_recording(replay: Replay, at_s: int) -> None:
    await replay.seek(at_s * NS)
    at_ns = min(max(at_s * NS, replay.first_ns), replay.last_ns)
    assert replay.now_ns() == at_ns
    assert replay.state.now_ns <= at_ns
    with JournalReader(replay.history) as reader:
        last = reader.observation(reader.seq_at(at_ns))
    assert last is not None
    assert replay.state.now_ns == last.received_ns


async def test_short_seek_forwards_calls_the_listeners(replay: Replay) -> None:
    jumps, seen = list[int](), list[Observation]()
    replay.jumped = lambda: jumps.append(replay.now_ns())
    stop = replay.listen(lambda observation, _events: seen.append(observation))
    log = replay.log
    await replay.seek(START_S * NS + 10 * NS)
    assert jumps == []
    assert replay.log is log
    assert [one.received_ns for one in seen if one.kind is Kind.TICK] == [(START_S + s) * NS for s in range(1, 11)]
    stop()
    await replay.seek(START_S * NS + 20 * NS)
    assert seen[-1].received_ns <= START_S * NS + 10 * NS


async def test_seek_backwards_or_to_another_run_replaces_the_log(replay: Replay) -> None:
    jumps = list[int]()
    replay.jumped = lambda: jumps.append(replay.now_ns())
    for at_s in (BEGIN_S + 5, START_S + 5):
        log = replay.log
        await replay.seek(at_s * NS)
        assert replay.log is not log
    assert jumps == [(BEGIN_S + 5) * NS, (START_S + 5) * NS]


async def test_seek_to_an_event(replay: Replay) -> None:
    (number,) = events_of(replay.history, "leader_lost")
    assert await replay.seek_event(number)
    assert replay.state.health.leader is None
    assert replay.log[number].type == "leader_lost"
    at_ns = replay.now_ns()
    assert not await replay.seek_event(5)
    assert replay.now_ns() == at_ns


@pytest.mark.slow
async def test_steps_visit_each_observation_with_events(replay: Replay) -> None:
    with JournalReader(replay.history) as reader:
        rows = reader.rows(latest_events(reader, EventFilter(), 1_000))
    instants = sorted({(row.seq, row.at_ns) for row in rows.values()})
    forward = [await replay.step(True) for _step in range(len(instants) + 1)]
    # The events of the first observation are already in the log.
    reached = [rows[number].at_ns for number in forward if number is not None]
    assert reached == [at_ns for _seq, at_ns in instants if at_ns > replay.first_ns]
    assert forward[-1] is None
    assert replay.now_ns() == reached[-1]
    back = list[int]()
    while (number := await replay.step(False)) is not None:
        back.append(rows[number].at_ns)
    assert back == [at_ns for _seq, at_ns in instants][-2::-1]


async def test_playing_ends_with_the_last_live_state(replay: Replay, story: Story) -> None:
    replay.speed = 1000.0
    played = list[Event]()
    replay.listen(lambda _observation, events: played.extend(events))
    await ended(replay)
    assert replay.now_ns() == replay.last_ns
    assert replay.state.health.leader == story.monitor.state.health.leader == "node2"
    assert replay.state.nodes == story.monitor.state.nodes
    await ended(replay)  # there is nothing more to play
    assert replay.now_ns() == replay.last_ns


async def test_playing_respects_the_speed(replay: Replay) -> None:
    loop = asyncio.get_running_loop()
    replay.speed = 100.0
    await replay.seek(END_S * NS - 20 * NS)
    begun = loop.time()
    reached = asyncio.Event()
    replay.moved = lambda: reached.set() if replay.now_ns() >= END_S * NS - NS else None
    replay.play()
    async with asyncio.timeout(60):
        await reached.wait()
    replay.pause()
    assert loop.time() - begun >= 0.18
    at_ns = replay.now_ns()
    await replay.close()
    assert replay.now_ns() == at_ns


async def test_playing_skips_idle_periods(replay: Replay) -> None:
    await replay.seek(END_S * NS - NS // 20)
    reached = asyncio.Event()
    replay.moved = lambda: reached.set() if replay.now_ns() >= BEGIN_S * NS else None
    replay.play()  # in real time, over a minute without observations
    async with asyncio.timeout(BETWEEN_S):
        await reached.wait()
    replay.pause()


async def test_seek_works_while_playing(replay: Replay) -> None:
    replay.speed = 1000.0
    replay.play()
    await asyncio.gather(*(replay.seek((START_S + second) * NS) for second in (25, 5, 15, 3)))
    replay.pause()
    at_ns = replay.now_ns()
    assert at_ns >= (START_S + 3) * NS
    await replay.seek((START_S + 3) * NS)
    assert replay.now_ns() == (START_S + 3) * NS


async def test_end_of_a_growing_journal_is_updated(tmp_path: Path, story: Story) -> None:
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


@pytest.mark.slow
async def test_playing_continues_into_new_observations(tmp_path: Path, story: Story) -> None:
    path = tmp_path / "b.journal"
    live = await journal(path)
    replay = await open_replay(path, live.monitor.config)
    before_ns = replay.last_ns
    go_on(live, 30, leader="node2", term=5, nodes=("node2", "node3"))
    await live.monitor.close_recording()
    replay.speed = 1000.0
    await ended(replay)
    assert replay.now_ns() == live.now_ns > before_ns
    await replay.close()


async def test_read_error_while_playing_is_reported(replay: Replay) -> None:
    errors = asyncio.Queue[Failure]()
    replay.failed = errors.put_nowait
    size = replay.history.stat().st_size
    replay.history.write_bytes(replay.history.read_bytes()[:100] + b"\xff" * (size - 100))
    replay._reader.connection.execute("PRAGMA shrink_memory")  # SQLite has the small file in its cache
    replay.speed = 1000.0
    replay.play()
    async with asyncio.timeout(60):
        assert is_damage(await errors.get())
    await replay.close()
    assert not replay.is_playing


async def test_close_stops_playing(replay: Replay) -> None:
    replay.play()
    await replay.close()
    assert not replay.is_playing
    with pytest.raises(sqlite3.ProgrammingError):
        await replay.seek(0)
