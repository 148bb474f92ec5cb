"""The chaos tool detects unmonitored and incorrectly assigned clusters."""

from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.journal.chunk import PUT_CHUNK, ChunkBuilder, line_of
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.model.observation import Kind, Observation
from helios_protocol.timestamps import NS
from tests.support.nats.shares import Share, distribution_errors
from tests.tools.chaos.unwatched import CLOCK_ERROR_HOURS, Period, longest_unwatched_s, response_times


@pytest.mark.parametrize(
    ("times_s", "excused", "expected_s"),
    [
        ([], [], 30),
        ([-50, 9, 20, 15, 30, 41, 99], [], 11),
        ([0, 25, 40], [], 25),
        ([10, 12], [], 28),
        ([10, 40], [(12, 30), (20, 35)], 7),
    ],
)
def test_longest_pause(times_s: list[float], excused: list[Period], expected_s: float) -> None:
    assert longest_unwatched_s(times_s, (10, 40), excused) == expected_s


def test_only_responses_count_and_skew_is_corrected(tmp_path: Path) -> None:
    chunk = ChunkBuilder(1, 1)
    path = tmp_path / "a.journal"
    for at_s, kind in ((910, Kind.REST), (920, Kind.TICK), (930 + CLOCK_ERROR_HOURS * 3_600, Kind.REST)):
        chunk.add(line_of(Observation("n1", 1, at_s * NS, kind)))
    with closing(open_journal(path)) as journal, journal:
        journal.execute(PUT_CHUNK, chunk.row())
    assert list(response_times(path, wall_s=1_000, monotonic_s=100)) == [10, 30]


def test_cluster_needs_two_watchers_and_one_lease_holder() -> None:
    holder = Share({"a"}, {"a"})
    standby = Share({"a"}, ())
    idle = Share((), ())
    assert distribution_errors(["a"], [holder]) == distribution_errors(["a"], [holder, standby, idle]) == []
    for others in ((idle,), (holder,), (standby, standby), (standby, None)):
        assert distribution_errors(["a"], [holder, *others])
