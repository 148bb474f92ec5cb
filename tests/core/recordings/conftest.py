"""Fixtures for a journal with two runs. In the second run, node1 fails and node2 is elected."""

from pathlib import Path

import pytest

from tests.support.fakes import FakeCluster
from tests.support.recordings import record_failover


@pytest.fixture
async def fake(tmp_path: Path) -> FakeCluster:
    """The cluster that was recorded."""
    fake_monitor = await record_failover(tmp_path / "a.journal")
    await fake_monitor.monitor.close_recording()
    return fake_monitor


@pytest.fixture
def path(fake: FakeCluster, tmp_path: Path) -> Path:
    """The path of the recorded cluster's journal."""
    return tmp_path / "a.journal"
