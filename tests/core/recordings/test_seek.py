"""Seeking in a recording with and without checkpoints, and looking up related events."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.database import create_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import RunInfo
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.seek import (
    EmptyRecordingError,
    members_at,
    position_at,
    read_related_events,
    restore_checkpoint,
    run_of,
    state_at,
    state_at_time,
)
from tests.core.journal.life import without_pending
from tests.support.fakes import NS, START_S
from tests.support.recordings import advance_cluster, elect, events_of, latest_events, start_recorded_cluster


@pytest.fixture
async def recording(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[Path, list[ClusterState]]:
    """Return a journal of two runs with many checkpoints, and the live state after each observation."""
    monkeypatch.setattr("helios_desktop.core.journal.appender.CHECKPOINT_EVERY", 10)
    path = tmp_path / "a.journal"
    states = list[ClusterState]()
    for start_s in (1_700_000_000, 1_700_000_500):
        fake = await start_recorded_cluster(path, start_s)
        fake.monitor.listen(lambda _observations, _events, item=fake: states.append(item.monitor.state))
        fake.go_live()
        advance_cluster(fake, 30)
        elect(fake)
        await fake.monitor.close_recording()
    return path, states


@pytest.mark.slow
async def test_state_after_each_observation_equals_the_live_state(
    recording: tuple[Path, list[ClusterState]],
) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        runs = reader.runs()
        for seq, state in enumerate(states, 1):
            place = position_at(reader, seq)
            run = run_of(runs, seq)
            assert run.id == (runs[0].id if seq < runs[1].first_seq else runs[1].id)
            assert without_pending(place.projection.state) == without_pending(state)
            assert without_pending(state_at(reader, run, seq)) == without_pending(state)


@pytest.mark.slow
async def test_checkpoints_of_other_reducer_version_are_used(
    recording: tuple[Path, list[ClusterState]], monkeypatch: pytest.MonkeyPatch
) -> None:
    path, states = recording
    monkeypatch.setattr("helios_desktop.core.recordings.seek.REDUCER_VERSION", REDUCER_VERSION + 1)
    with JournalReader(path) as reader:
        last = reader.runs()[1].first_seq - 1
        assert restore_checkpoint(reader, reader.runs()[0], last) is not None
        assert without_pending(position_at(reader, last).projection.state) == without_pending(states[last - 1])


@pytest.mark.slow
async def test_position_before_the_first_observation_is_the_first(recording: tuple[Path, list[ClusterState]]) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        assert without_pending(position_at(reader, 0).projection.state) == without_pending(states[0])


@pytest.mark.slow
async def test_event_numbers_continue_those_of_the_journal(
    recording: tuple[Path, list[ClusterState]],
) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        place = position_at(reader, len(states))
        assert place.projection.log.end == reader.end_event()
        for number in range(place.projection.log.first, place.projection.log.end):
            stored_event = reader.event(number)
            assert stored_event is not None
            assert replace(place.projection.log[number], completes=None) == stored_event


async def test_journal_without_observations_has_an_empty_state(tmp_path: Path) -> None:
    appender = JournalAppender(tmp_path / "a.journal", RunInfo(1, "test", REDUCER_VERSION))
    await appender.open()
    await appender.close()
    with JournalReader(tmp_path / "a.journal") as reader:
        assert position_at(reader, 0).projection.state == ClusterState(now_ns=1)


async def test_recording_without_a_run_is_empty(tmp_path: Path) -> None:
    create_recording(tmp_path / "a.helios").close()
    with JournalReader(tmp_path / "a.helios") as reader, pytest.raises(EmptyRecordingError):
        position_at(reader, 0)


@pytest.mark.slow
async def test_loss_of_the_leader_is_related_to_the_election(path: Path) -> None:
    (loss_number,) = events_of(path, "leader_lost")
    (election_number,) = events_of(path, "leader_change")[-1:]
    with JournalReader(path) as reader:
        assert loss_number in [related.number for related in read_related_events(reader, election_number) or ()]


@pytest.mark.slow
async def test_event_that_is_not_stored_has_unknown_related_events(path: Path) -> None:
    with JournalReader(path) as reader:
        first = latest_events(reader, EventFilter(), 10_000)[-1]
        assert read_related_events(reader, first) is not None
        assert read_related_events(reader, first - 1) is None


@pytest.mark.slow
async def test_state_at_a_time_contains_its_own_time(path: Path) -> None:
    with JournalReader(path) as reader:
        assert state_at_time(reader, 0).now_ns == START_S * NS
        assert state_at_time(reader, (START_S + 10) * NS + 1).now_ns == (START_S + 10) * NS
        # Nothing was recorded between the runs, so this is the last state of the first run.
        assert state_at_time(reader, (START_S + 60) * NS).now_ns == (START_S + 30) * NS
        assert state_at_time(reader, 2**62).health.leader == "node2"


async def test_empty_recording_has_no_state(tmp_path: Path) -> None:
    create_recording(tmp_path / "a.helios").close()
    with JournalReader(tmp_path / "a.helios") as reader, pytest.raises(EmptyRecordingError):
        state_at_time(reader, 0)


@pytest.mark.slow
async def test_members_at_matches_full_state(
    recording: tuple[Path, list[ClusterState]],
) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        runs = reader.runs()
        cached_state = None
        second = runs[1].first_seq
        for seq in (4, 8, 6, 25, second - 2, second - 1, second, len(states), 5):
            member_state = members_at(reader, seq, cached_state)
            full_state = state_at(reader, run_of(runs, seq), seq)
            assert member_state.now_ns == full_state.now_ns
            assert member_state.nodes == full_state.nodes
            assert member_state.health.leader == full_state.health.leader
            cached_state = member_state, seq
        marked_state = replace(states[3], resolved_ns=7), 4
        assert [members_at(reader, seq, marked_state).resolved_ns for seq in (3, 4, 5, 25)] == [0, 7, 7, 0]


@pytest.mark.slow
async def test_last_chunk_of_a_run_and_next_checkpoint(recording: tuple[Path, list[ClusterState]]) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        runs = reader.runs()
        first = reader.checkpoint_from(0)
        ends = [chunk.last_seq for chunk in map(reader.last_chunk_of, runs) if chunk]
        assert ends == [runs[1].first_seq - 1, len(states)]
        assert first is not None
        assert reader.checkpoint_from(first.seq) == first != reader.checkpoint_from(first.seq + 1)
        assert reader.checkpoint(first.seq - 1) is reader.checkpoint_from(len(states) + 1) is None


@pytest.mark.slow
async def test_state_before_first_checkpoint_replays_run(
    recording: tuple[Path, list[ClusterState]],
) -> None:
    path, states = recording
    with JournalReader(path) as reader:
        for run in reader.runs():
            assert state_at(reader, run, run.first_seq + 2).observers == states[run.first_seq + 1].observers
