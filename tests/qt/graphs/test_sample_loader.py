"""Tests for loading graph samples from a journal on demand."""

from pathlib import Path
from typing import NamedTuple

import pytest

from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.recordings.replay import open_replay
from helios_desktop.qt.graphs.sample_loader import SampleLoader
from tests.support.fakes import NS, START_S, FakeCluster, strict_tasks
from tests.support.qt.fakes import show, view_of
from tests.support.recordings import start_recorded_cluster, wait_until_written
from tests.support.systems import removes_open_file


class Step(NamedTuple):
    """A requested range, whether it should trigger a read, and the period bounds expected afterwards."""

    name: str
    since_s: float
    until_s: float
    is_read: bool
    bounds_s: list[float]


class Reader:
    """Test driver for `SampleLoader`.

    Times are in seconds from the start of the journal, which covers 0 to 30 and 90 to 132.
    """

    def __init__(self, cluster: FakeCluster) -> None:
        self.view = view_of(cluster)
        self.tasks = strict_tasks()
        self.loading_at_change = list[bool]()
        self.loader: SampleLoader = SampleLoader(
            self.tasks, lambda: self.loading_at_change.append(self.loader.is_loading)
        )
        self.loader.open(cluster.monitor.recording_path)

    def starts_reading(self, since_s: float, until_s: float) -> bool:
        """Request a range and return whether it triggers a journal read."""
        assert self.view.source is not None
        scale = TimeScale(START_S * NS + round(since_s * NS), START_S * NS + round(until_s * NS), 1_000)
        self.loader.request(self.view, self.view.source, scale)
        return self.loader.is_loading

    async def loaded_bounds(self) -> list[float]:
        """Wait for pending reads and return the start and end of each period."""
        await self.tasks.wait()
        ends_ns = (at_ns for period in self.loader.periods for at_ns in (period.since_ns, period.until_ns))
        return [round(at_ns / NS - START_S, 1) for at_ns in ends_ns]


@pytest.mark.slow
async def test_missing_range_is_read_with_margins(recorded: FakeCluster) -> None:
    """Each read is extended on both sides by half the length of the range."""
    reader = Reader(recorded)
    assert await reader.loaded_bounds() == []
    assert reader.loading_at_change == [False]

    steps = [
        Step("before the journal", -50, -10, is_read=False, bounds_s=[]),
        Step("earlier session", 10, 18, is_read=True, bounds_s=[6, 22]),
        Step("within the margins", 7, 21, is_read=False, bounds_s=[6, 22]),
        Step("zoomed in a little", 12, 15, is_read=False, bounds_s=[6, 22]),
        Step("just after the margin", 10.1, 22.1, is_read=True, bounds_s=[4.1, 28.1]),
        Step("before the margin", 4, 12, is_read=True, bounds_s=[0, 16]),
        Step("zoomed in far", 12, 13, is_read=True, bounds_s=[11.5, 13.5]),
        Step("partly in memory", 70, 130, is_read=True, bounds_s=[90, 100]),
        Step("all in memory", 100, 130, is_read=False, bounds_s=[]),
    ]
    for step in steps:
        reader.loading_at_change.clear()
        assert reader.starts_reading(step.since_s, step.until_s) == step.is_read, step.name
        assert await reader.loaded_bounds() == step.bounds_s, step.name
        assert reader.loading_at_change == [False] * step.is_read, step.name


async def test_closed_or_missing_journal_yields_no_data(recorded: FakeCluster, tmp_path: Path) -> None:
    reader = Reader(recorded)
    loader = reader.loader

    loader.close()
    assert await reader.loaded_bounds() == []
    assert loader.first_ns is None

    # Opening another journal discards the read in progress.
    loader.open(recorded.monitor.recording_path)
    await reader.loaded_bounds()
    assert reader.starts_reading(10, 18)

    loader.open(tmp_path / "missing.journal")
    assert await reader.loaded_bounds() == []
    assert loader.first_ns is None
    assert loader.is_loading is False

    loader.first_ns = START_S * NS  # as if the file was deleted later
    assert reader.starts_reading(10, 18) is True
    assert await reader.loaded_bounds() == []


async def test_growing_journal_is_reloaded_bounds(recorded: FakeCluster) -> None:
    """The journal is read again only once the missing tail is wide enough to be visible."""
    path = await wait_until_written(recorded)
    await recorded.monitor.close_recording()
    empty_session = await start_recorded_cluster(path, recorded.now_s)
    reader = Reader(empty_session)

    for elapsed_s, is_read in (0, True), (0.5, False), (1, True):
        await reader.loaded_bounds()
        empty_session.now_s += elapsed_s
        assert reader.starts_reading(100, 200) is is_read

    await reader.loaded_bounds()
    await empty_session.monitor.close_recording()


@pytest.mark.slow
async def test_replay_uses_memory_until_range_is_read(recorded: FakeCluster) -> None:
    reader = Reader(recorded)
    replay = await open_replay(await wait_until_written(recorded), recorded.monitor.config)
    show(reader.view, None)  # otherwise the view would switch back to the live cluster
    show(reader.view, replay)
    await reader.loaded_bounds()
    scale = TimeScale(replay.first_ns, replay.last_ns, 1_000)

    assert [period.state for period in reader.loader.request(reader.view, replay, scale)] == [replay.state]
    assert (await reader.loaded_bounds())[:3] == [0, 30, 90], "the second session is still being written"


async def test_growing_margin_is_not_reloaded(recorded: FakeCluster) -> None:
    """*All time* starts a few pixels before the journal, and that margin grows with the data."""
    reader = Reader(recorded)
    await reader.loaded_bounds()
    assert reader.loading_at_change == [False], "the start of the journal is announced"
    assert reader.starts_reading(-1, 10)
    await reader.loaded_bounds()
    assert reader.loading_at_change == [False, False]

    assert not any(reader.starts_reading(-margin_s, 10) for margin_s in (2, 20, 3_000))


@removes_open_file
@pytest.mark.slow
async def test_failed_read_is_retried(recorded: FakeCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.qt.graphs.sample_loader.RETRY_S", 0)
    path = await wait_until_written(recorded)
    reader = Reader(recorded)
    await reader.loaded_bounds()
    moved = path.rename(tmp_path / "moved")
    assert reader.starts_reading(10, 18)
    assert await reader.loaded_bounds() == []

    moved.rename(path)

    assert reader.starts_reading(10, 18)
    assert await reader.loaded_bounds() == [6, 22]
    assert not reader.starts_reading(10, 18)
