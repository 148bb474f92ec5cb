"""If observations could not be recorded, a replay continues with the next checkpoint."""

from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer_thread import RunInfo
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.core.recordings.seek import members_at, position_at, state_at
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.recordings import advance_cluster, wait_until_written

BEFORE_S, LOST_S, AFTER_S = 30, 20, 30


class JournalWithGaps:
    """A cluster and its journal, with simulated write queue overflows."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.appender = JournalAppender(
            path, RunInfo(round(START_S * NS), "test", REDUCER_VERSION, {"cluster": "Demo"})
        )

    async def begin(self) -> FakeCluster:
        """Record for a few seconds."""
        await self.appender.open()
        fake = FakeCluster(appender=self.appender)
        fake.go_live()
        advance_cluster(fake, BEFORE_S)
        await wait_until_written(fake)
        return fake

    async def lose_some(self, fake: FakeCluster) -> None:
        """Run the cluster with a full write queue, then resume recording."""
        # Private attributes make the queue seem full without filling it.
        inbox = self.appender._queue
        capacity, inbox._max_bytes = inbox._max_bytes, 0
        advance_cluster(fake, LOST_S)
        inbox._max_bytes = capacity
        advance_cluster(fake, AFTER_S)
        await wait_until_written(fake)


@pytest.fixture
def journal(tmp_path: Path) -> JournalWithGaps:
    return JournalWithGaps(tmp_path / "a.journal")


@pytest.mark.slow
async def test_replay_skips_a_recording_gap(journal: JournalWithGaps) -> None:
    fake = await journal.begin()
    await journal.lose_some(fake)
    await fake.monitor.close_recording()
    with JournalReader(journal.path) as reader:
        (gap,) = reader.gaps()
        (run,) = reader.runs()
        before = reader.seq_at(gap.since_ns - NS)
        after = reader.seq_at(gap.until_ns + NS)
        cached_state = (members_at(reader, before), before)
        full_state = position_at(reader, after).projection.state
        assert state_at(reader, run, after) == full_state
        assert members_at(reader, after, cached_state).observers == full_state.observers
    replay = await open_replay(journal.path, fake.monitor.config)
    assert replay.log.end == fake.monitor.log.end
    assert {name: observer.traffic.messages for name, observer in replay.state.observers.items()} == {
        name: observer.traffic.messages for name, observer in fake.monitor.state.observers.items()
    }


@pytest.mark.slow
async def test_no_checkpoint_is_written_while_observations_are_lost(journal: JournalWithGaps) -> None:
    fake = await journal.begin()
    appender = journal.appender
    appender._writer_thread.needs_checkpoint = True
    appender._queue._max_bytes = 0
    advance_cluster(fake, 2)
    assert not appender.wants_checkpoint
    await fake.monitor.close_recording()
