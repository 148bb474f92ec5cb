"""The status period belongs to the source: how old a report may be follows from it."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import assess
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import ConnectionChange, Phase, connection_observation
from helios_desktop.core.model.report import Capabilities
from tests.core.cluster.scene import NS, THREE, Scene, three_live, types


def connected(period_s: int) -> Scene:
    """Return a healthy cluster whose source sends a status every `period_s`."""
    scene = three_live()
    capabilities = Capabilities(status_period_ns=period_s * NS)
    observers = {name: replace(one, capabilities=capabilities) for name, one in scene.state.observers.items()}
    scene.state = replace(scene.state, observers=observers)
    return scene


@pytest.mark.parametrize(("period_s", "valid_s"), [(5, 7), (1, 3), (30, 32)])
def test_report_is_evidence_for_one_status_period_and_two_seconds(period_s: int, valid_s: int) -> None:
    scene = connected(period_s)
    scene.wait(valid_s)
    assert assess(scene.state).level is Health.HEALTHY
    scene.wait(1)
    assert assess(scene.state).level is Health.UNKNOWN


@pytest.mark.parametrize(("period_s", "stale_after_s"), [(5, 11), (1, 3), (30, 61)])
def test_status_timeout_after_two_status_periods_and_a_second(period_s: int, stale_after_s: int) -> None:
    scene = connected(period_s)
    assert "status_timeout" not in types(scene.wait(stale_after_s))
    assert types(scene.wait(1)).count("status_timeout") == len(THREE)


def test_observer_has_the_capabilities_of_the_source_that_it_announced() -> None:
    scene = Scene()
    for source, server in (("no such source", "server"), ("etcd", "member"), ("", "member")):
        scene.see(connection_observation("node1", 1, scene.now_ns, ConnectionChange(Phase.LIVE, source=source)))
        assert scene.observer("node1").server == server
