"""The related events of an event in a recording, and the state at a time."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.database import open_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import latest_events
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.state_at import EmptyError, read_related_events, state_then
from tests.support.fakes import NS, START_S
from tests.support.recordings import events_of, journal


@pytest.fixture
async def recorded(tmp_path: Path) -> Path:
    """Record two runs; in the second one node1 fails, and node2 is elected."""
    fake = await journal(tmp_path / "a.journal")
    await fake.monitor.close_recording()
    return tmp_path / "a.journal"


async def test_loss_of_the_leader_is_related_to_the_election(recorded: Path) -> None:
    (lost,), (elected,) = events_of(recorded, "leader_lost"), events_of(recorded, "leader_change")[-1:]
    with JournalReader(recorded) as reader:
        assert lost in [related.number for related in read_related_events(reader, elected) or ()]


async def test_event_that_is_not_stored_has_unknown_related_events(recorded: Path) -> None:
    with JournalReader(recorded) as reader:
        first = latest_events(reader, EventFilter(), 10_000)[-1]
        assert read_related_events(reader, first) is not None
        assert read_related_events(reader, first - 1) is None


async def test_state_at_a_time_contains_its_own_time(recorded: Path) -> None:
    with JournalReader(recorded) as reader:
        assert state_then(reader, 0).now_ns == START_S * NS
        assert state_then(reader, (START_S + 10) * NS + 1).now_ns == (START_S + 10) * NS
        # Nothing was recorded between the runs, so this is the last state of the first run.
        assert state_then(reader, (START_S + 60) * NS).now_ns == (START_S + 30) * NS
        assert state_then(reader, 2**62).health.leader == "node2"


async def test_empty_recording_has_no_state(tmp_path: Path) -> None:
    open_recording(tmp_path / "a.helios").close()
    with JournalReader(tmp_path / "a.helios") as reader, pytest.raises(EmptyError):
        state_then(reader, 0)
