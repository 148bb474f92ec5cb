"""The recording status in the window: the size of the journal, or why nothing is recorded."""

from pathlib import Path

import pytest

from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.observation import Phase
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.wording.connection_text import recording_text
from tests.support.fakes import NS, FakeCluster, RecordingMonitor
from tests.support.qt.fakes import show
from tests.support.qt.user import click
from tests.support.recordings import record_failover, wait_until_written


def recording_monitor(status: RecordingStatus | None) -> RecordingMonitor:
    monitor = RecordingMonitor(FakeCluster().monitor.config, lambda: 1_700_000_000 * NS)
    monitor.status = status
    return monitor


@pytest.mark.slow
async def test_header_shows_the_size_of_the_recording(window: MainWindow, tmp_path: Path) -> None:
    fake = await record_failover(tmp_path / "demo.journal")
    await wait_until_written(fake)
    show(window.view, fake.monitor)
    assert window.panels.header.live.toolTip().endswith(f"kB recorded in {tmp_path / 'demo.journal'}")
    await fake.monitor.close_recording()


@pytest.mark.slow
async def test_live_indicator_opens_worst_connection(window: MainWindow, live: FakeCluster) -> None:
    show(window.view, live.monitor)
    click(window.panels.header.live)
    assert window.view.node == "node1"
    live.phase("node3", Phase.BACKOFF)
    click(window.panels.header.live)
    assert window.view.node == "node3"
    assert window.panels.side.is_open("node")


def test_recording_status_without_an_open_journal() -> None:
    assert recording_text(recording_monitor(RecordingStatus())).startswith("Opening ")
    assert recording_text(recording_monitor(None)) == "Nothing is recorded."
