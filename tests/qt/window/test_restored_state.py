"""The window shows the last run's state before any connection exists."""

from collections.abc import Iterable
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Observation, Phase
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.wording.connection_text import display_level
from helios_protocol.timestamps import NS
from tests.support.fakes import FakeCluster
from tests.support.files import FIXTURES
from tests.support.qt.fakes import show
from tests.support.recordings import advance_cluster
from tests.tools.texts import fixture_observations


def relaunch(window: MainWindow, state: ClusterState) -> FakeCluster:
    fake = FakeCluster(start_s=state.now_ns / NS + 60)
    fake.monitor.resume(restore(store(state)))
    show(window.view, fake.monitor)
    window.throttle.refresh()
    return fake


def state_per_level(observations: Iterable[Observation]) -> dict[Health, ClusterState]:
    states = {}
    state = ClusterState()
    for observation in observations:
        state, _events = apply_observation(state, observation)
        states[state.health.level] = state
    return states


@pytest.mark.parametrize("address", ["node3", "edited"])
async def test_quitting_during_an_outage_shows_the_last_report(
    window: MainWindow, live: FakeCluster, address: str
) -> None:
    advance_cluster(live, 16, leader="", term=5)
    assert live.monitor.state.health.level is Health.CRITICAL
    header = window.panels.header

    fake = relaunch(window, live.monitor.state)
    before_connecting = header.headline
    fake.phase(address, Phase.CONNECTING)
    header.refresh()

    for headline in (before_connecting, header.headline):
        assert headline.text == "Unknown"
        assert headline.sentence.endswith("at the last report, 22:13:36.")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["power-off-leader", "crashes-in-turn", "snapshot-restore", "disk-hangs-all"])
async def test_restored_recording_is_no_good_news(window: MainWindow, name: str, tmp_path: Path) -> None:
    for state in state_per_level(fixture_observations(FIXTURES / "lab" / f"{name}.json.xz", tmp_path)).values():
        restored = relaunch(window, state).monitor.state
        window.panels.header.why.click()
        window.throttle.refresh()
        window.grab()

        assert display_level(restored, restored.health) is not Health.HEALTHY
        assert restored.source == state.source
        if state.members:
            has_topics = any(observer.capabilities.has_topics for observer in state.observers.values())
            assert window.panels.timeline.header.tabs.has_messages == has_topics
