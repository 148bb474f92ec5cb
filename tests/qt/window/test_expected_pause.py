"""*Nothing is writing* answers “Commits have stopped”, in a window that records the cluster."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop.core.journal.appender import JournalAppender
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.monitor.journaling import describe_run
from helios_desktop.core.recordings.loader import RecordingLoader
from helios_desktop.core.recordings.recorded_incidents import read_incident_rows
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt import user
from tests.support.qt.fakes import show
from tests.support.spec_server import EXAMPLES

pytestmark = pytest.mark.slow
STOPPED = "Commits have stopped"


def write(window: MainWindow, fake: FakeCluster, *indices: int) -> None:
    for index in indices:
        fake.frame("gateway", "status", EXAMPLES["status"] | {"commit_index": index, "last_applied": index})
        fake.wait(5)
    window.throttle.refresh()


def stall(window: MainWindow, fake: FakeCluster) -> None:
    show(window.view, fake.monitor)
    fake.phase("gateway", Phase.LIVE)
    write(window, fake, *range(100, 1_100, 100))
    assert window.panels.header.expect_pause.isHidden()
    write(window, fake, *[1_000] * 4)
    assert window.panels.header.headline.text.startswith(STOPPED)


@pytest.fixture
async def recorded(tmp_path: Path) -> AsyncIterator[FakeCluster]:
    unrecorded = FakeCluster()
    appender = JournalAppender(tmp_path / "a.journal", describe_run(unrecorded.monitor.config, unrecorded.now_ns))
    await appender.open()
    yield FakeCluster(appender=appender)
    await appender.close()


async def test_click_ends_the_warning_and_survives_a_reanalysis(
    window: MainWindow, recorded: FakeCluster, tmp_path: Path
) -> None:
    header = window.panels.header
    stall(window, recorded)

    user.click(header.expect_pause)
    write(window, recorded, *[1_000] * 4)

    assert not header.headline.text.startswith(STOPPED)
    assert header.expect_pause.isHidden()
    await recorded.monitor.close_recording()
    loader = RecordingLoader(tmp_path)
    replay, _warning = await loader.open(tmp_path / "a.journal", recorded.now_ns, reanalyzes=True)
    (row,) = read_incident_rows(replay.recording_path)
    assert replay.recording_path != tmp_path / "a.journal"
    assert row.sentence == "Commits paused on node1, which was marked as expected."
    loader.close()


async def test_window_that_does_not_record_offers_no_answer(window: MainWindow) -> None:
    fake = FakeCluster()
    stall(window, fake)

    fake.monitor.expect_pause()

    assert window.panels.header.expect_pause.isHidden()
    assert not fake.monitor.state.writes.is_pause_expected
