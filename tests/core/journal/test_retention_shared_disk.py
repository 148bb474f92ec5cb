"""On a nearly full disk the largest journals are trimmed first, so a noisy cluster cannot starve the others."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

import pytest

from helios_desktop.core.journal.appender import CHECKPOINT_BYTES, JournalAppender
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.errors import LowDiskSpaceError
from helios_desktop.core.journal.retention import GIB, Retention, RetentionLimits
from helios_desktop.core.journal.writer import Writer
from tests.core.journal.limited import SEGMENT, JournalWithLimits, run
from tests.core.journal.recording import a_run
from tests.core.journal.stream import NS, START_NS, ObservationStream

SEGMENT_BYTES: Final = 300_000
ROOM_BYTES: Final = 20 * SEGMENT_BYTES
"""Total space available to all journals before free disk space drops below `free_gb`."""


class SharingJournal:
    """A journal that shares `ROOM_BYTES` of disk space with the other journals in its folder."""

    def __init__(self, journal: JournalWithLimits) -> None:
        self.journal = journal
        self.retention = Retention(journal.path, RetentionLimits, free_beside, lambda: journal.now_ns)

    def grow(self, segments: int) -> None:
        """Write segments without checking disk space."""
        self.journal.write_segments(segments, SEGMENT_BYTES)
        self.journal.connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()

    def retain(self) -> None:
        """Check disk space and apply retention. May raise `LowDiskSpaceError`."""
        self.journal.now_ns += 6 * NS
        self.retention.check_free_space(self.journal.connection)
        run(self.retention, self.journal.connection)
        self.journal.connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()

    @property
    def segments(self) -> int:
        """The number of remaining segments."""
        return len(self.journal.seqs()) // SEGMENT


def free_beside(folder: Path) -> int:
    return GIB + ROOM_BYTES - sum(path.stat().st_size for path in folder.glob("*.journal"))


@pytest.fixture
def create(tmp_path: Path) -> Iterator[Callable[[int], SharingJournal]]:
    """Yield a factory that creates a journal with a given number of segments."""
    with ExitStack() as stack:

        def create(segments: int) -> SharingJournal:
            path = tmp_path / f"{len(list(tmp_path.glob('*.journal')))}.journal"
            connection = stack.enter_context(closing(open_journal(path)))
            writer = Writer(connection)
            writer.begin_run(START_NS, 1, "test", 1)
            journal = SharingJournal(JournalWithLimits(path, connection, writer, ObservationStream()))
            stack.callback(journal.retention.close)
            journal.grow(segments)
            journal.retain()
            return journal

        yield create


@pytest.mark.slow
@pytest.mark.parametrize("flood", [15, 45])
def test_flooding_cluster_does_not_affect_others(
    create: Callable[[int], SharingJournal], flood: int, tmp_path: Path
) -> None:
    quiet_journal = create(5)
    small = create(2)
    flooding = create(1)
    for _round in range(2):
        flooding.grow(flood)
        for item in (quiet_journal, small, flooding):
            item.retain()
    assert quiet_journal.segments == 5
    assert small.segments == 2
    assert 5 < flooding.segments < 15
    assert free_beside(tmp_path) >= GIB


@pytest.mark.slow
def test_large_journals_end_with_equal_shares(create: Callable[[int], SharingJournal], tmp_path: Path) -> None:
    journals = [create(2), create(2), create(2)]
    journals[0].grow(17)
    journals[1].grow(27)
    for journal in journals:
        journal.retain()
    assert abs(journals[0].segments - journals[1].segments) <= 2
    assert journals[2].segments == 2
    assert free_beside(tmp_path) >= GIB


@pytest.mark.slow
def test_journal_that_is_no_longer_recorded_frees_nothing(create: Callable[[int], SharingJournal]) -> None:
    quiet_journal = create(2)
    closed_journal = create(2)
    closed_journal.grow(25)
    closed_journal.retention.close()
    with pytest.raises(LowDiskSpaceError):
        quiet_journal.retain()


@pytest.mark.slow
def test_large_observations_trigger_checkpoint(tmp_path: Path) -> None:
    appender = JournalAppender(tmp_path / "a.journal", a_run())
    stream = ObservationStream()
    checkpoint_flags = []
    for _checkpoint in range(2):
        for _half in range(2):
            appender.record(stream.frame(padding=CHECKPOINT_BYTES // 2))
            checkpoint_flags.append(appender.wants_checkpoint)
        appender.put_checkpoint(stream.checkpoint())
    assert checkpoint_flags == [False, True, False, True]
