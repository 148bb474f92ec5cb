"""The health level that a recorder lists for a cluster: its own, a peer's, or unknown."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.recorder.nats.assignment import Presence, WatchQuality
from helios_desktop.service.recorder.nats.connection_config import NatsConfig
from helios_desktop.service.recorder.nats.coordinator import EXPIRY_S, Coordinator
from helios_desktop.service.recorder.nats.storage import pack
from tests.support.settings import settings_in

pytestmark = pytest.mark.slow  # the quick tier does not install the NATS client

KEY = "helios-orders"


@pytest.fixture
def coordinator(tmp_path: Path) -> Coordinator:
    config = ClusterConfig("orders", (parse_address("127.0.0.1:8080"),), Credentials("admin", "admin123"))
    return Coordinator(NatsConfig(("nats://127.0.0.1:4222",)), [config], settings_in(tmp_path), "a", Throttle())


def presence(level: Health, *, is_warm: bool = True) -> bytes:
    return pack(Presence("same", {KEY: WatchQuality(has_data=True, is_warm=is_warm)}, health={KEY: level}))


def test_level_of_a_dead_recorder_is_unknown(coordinator: Coordinator) -> None:
    coordinator._peers.renew("b", presence(Health.HEALTHY), 0)
    assert coordinator.clusters[KEY].health() is Health.HEALTHY

    coordinator._peers.expire(EXPIRY_S)

    assert coordinator.clusters[KEY].health() is Health.UNKNOWN


def test_peer_with_the_best_view_decides(coordinator: Coordinator) -> None:
    coordinator._peers.renew("b", presence(Health.HEALTHY, is_warm=False), 0)
    coordinator._peers.renew("c", presence(Health.DEGRADED), 0)

    assert coordinator.clusters[KEY].health() is Health.DEGRADED


@pytest.mark.parametrize(("age_ns", "level"), [(0, Health.HEALTHY), (STALE_AFTER_NS + 1, Health.UNKNOWN)])
def test_level_of_a_stalled_monitor_is_unknown(coordinator: Coordinator, age_ns: int, level: Health) -> None:
    state = Mock(ClusterState, now_ns=0, members=("node1",), health=ClusterHealth(level=Health.HEALTHY))
    coordinator.clusters[KEY]._monitor = Mock(state=state, now_ns=lambda: age_ns)

    assert coordinator.clusters[KEY].health() is level


def test_alerts_and_coverage_come_from_the_watching_peer(coordinator: Coordinator) -> None:
    quality = {KEY: WatchQuality(has_data=True, is_warm=True)}
    news = {"health": {KEY: Health.UNKNOWN}, "alerts": {KEY: frozenset({"threshold"})}, "partial": frozenset({KEY})}
    coordinator._peers.renew("b", pack(Presence("same", quality, **news)), 0)
    extensions = coordinator.clusters[KEY].extensions
    assert (extensions.alerts(), extensions.is_partial()) == (["Threshold crossed"], True)

    coordinator._peers.expire(EXPIRY_S)

    assert (extensions.alerts(), extensions.is_partial()) == ([], False)
