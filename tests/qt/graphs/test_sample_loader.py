"""Which parts of a journal the graphs read, and when."""

from pathlib import Path

import pytest

from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.graphs.sample_loader import SampleLoader
from tests.support.fakes import NS, START_S, FakeCluster, show, strict_tasks, view_of
from tests.support.recordings import begin, written


class Reader:
    """Counts seconds from the start of the journal, which has the seconds 0 to 30 and 90 to 132."""

    def __init__(self, cluster: FakeCluster) -> None:
        self.view = view_of(cluster)
        self.tasks = strict_tasks()
        self.loading_at_change = list[bool]()
        self.loader: SampleLoader = SampleLoader(
            self.tasks, lambda: self.loading_at_change.append(self.loader.is_loading)
        )
        self.loader.open(cluster.monitor.recording_path)

    def starts_reading(self, since_s: float, until_s: float) -> bool:
        """Request a range, and return whether the file is read for it."""
        assert self.view.source is not None
        scale = TimeScale(START_S * NS + round(since_s * NS), START_S * NS + round(until_s * NS), 1_000)
        self.loader.request(self.view, self.view.source, scale)
        return self.loader.is_loading

    async def loaded(self) -> list[float]:
        """Wait for the reading, and return the start and the end of each period."""
        await self.tasks.wait()
        ends_ns = (at_ns for period in self.loader.periods for at_ns in (period.since_ns, period.until_ns))
        return [round(at_ns / NS - START_S, 1) for at_ns in ends_ns]


@pytest.mark.slow
async def test_missing_range_is_read_with_half_its_length_on_either_side(recorded: FakeCluster) -> None:
    reader = Reader(recorded)
    assert await reader.loaded() == []
    assert reader.loading_at_change == [False]
    steps: list[tuple[str, float, float, bool, list[float]]] = [
        ("before the journal", -50, -10, False, []),
        ("earlier session", 10, 18, True, [6, 22]),
        ("within the margins", 7, 21, False, [6, 22]),
        ("zoomed in a little", 12, 15, False, [6, 22]),
        ("just after the margin", 10.1, 22.1, True, [4.1, 28.1]),
        ("before the margin", 4, 12, True, [0, 16]),
        ("zoomed in far", 12, 13, True, [11.5, 13.5]),
        ("partly in memory", 70, 130, True, [90, 100]),
        ("all in memory", 100, 130, False, []),
    ]
    for name, since_s, until_s, is_read, expected in steps:
        reader.loading_at_change.clear()
        assert (reader.starts_reading(since_s, until_s), await reader.loaded()) == (is_read, expected), name
        assert reader.loading_at_change == [False] * is_read, name


async def test_nothing_of_a_journal_stays_or_arrives_after_it_was_left(recorded: FakeCluster, tmp_path: Path) -> None:
    reader = Reader(recorded)
    loader = reader.loader
    loader.close()
    assert await reader.loaded() == []
    assert loader.first_ns is None
    loader.open(recorded.monitor.recording_path)
    await reader.loaded()
    assert reader.starts_reading(10, 18)
    loader.open(tmp_path / "missing.journal")
    assert await reader.loaded() == []
    assert loader.first_ns is None
    assert loader.is_loading is False
    loader.first_ns = START_S * NS  # as if the file was deleted later
    assert reader.starts_reading(10, 18) is True
    assert await reader.loaded() == []


async def test_growing_journal_is_read_again_once_the_missing_end_would_be_seen(recorded: FakeCluster) -> None:
    path = await written(recorded)
    await recorded.monitor.close_recording()
    without_samples = await begin(path, recorded.now_s)
    reader = Reader(without_samples)
    for later_s, is_read in (0, True), (0.5, False), (1, True):
        await reader.loaded()
        without_samples.now_s += later_s
        assert reader.starts_reading(100, 200) is is_read
    await reader.loaded()
    await without_samples.monitor.close_recording()


@pytest.mark.slow
async def test_recording_shows_what_is_in_memory_until_its_range_is_read(recorded: FakeCluster) -> None:
    reader = Reader(recorded)
    replay = await open_replay(await written(recorded), recorded.monitor.config)
    show(reader.view, None)  # or its own journal would lead back to the live cluster
    show(reader.view, replay)
    await reader.loaded()
    scale = TimeScale(replay.first_ns, replay.last_ns, 1_000)
    assert [period.state for period in reader.loader.request(reader.view, replay, scale)] == [replay.state]
    assert (await reader.loaded())[:3] == [0, 30, 90], "the second session is still being written"
