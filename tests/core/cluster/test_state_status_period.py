"""The status period belongs to the source: how old a report may be follows from it."""

import pytest

from helios_desktop.core.cluster.health import Health, assess
from helios_desktop.core.model.observation import ConnectionChange, Phase, connection_observation
from tests.core.cluster.scene import NS, THREE, Scene, types


def connected(period_s: int | None) -> Scene:
    """Return a healthy cluster whose source sends a status every `period_s`; None: a recording that does not say."""
    scene = Scene()
    for node in THREE:
        change = ConnectionChange(Phase.LIVE)
        if period_s is not None:
            change = ConnectionChange(Phase.LIVE, status_period_ns=period_s * NS)
        scene.see(connection_observation(node, 1, scene.now_ns, change))
    scene.beat()
    return scene


@pytest.mark.parametrize(("period_s", "valid_s"), [(None, 7), (1, 3), (30, 32)])
def test_report_is_evidence_for_one_status_period_and_two_seconds(period_s: int | None, valid_s: int) -> None:
    scene = connected(period_s)
    scene.wait(valid_s)
    assert assess(scene.state).level is Health.HEALTHY
    scene.wait(1)
    assert assess(scene.state).level is Health.UNKNOWN


@pytest.mark.parametrize(("period_s", "stale_after_s"), [(None, 11), (1, 3), (30, 61)])
def test_status_timeout_after_two_status_periods_and_a_second(period_s: int | None, stale_after_s: int) -> None:
    scene = connected(period_s)
    assert "status_timeout" not in types(scene.wait(stale_after_s))
    assert types(scene.wait(1)).count("status_timeout") == len(THREE)


def test_connection_with_an_impossible_status_period_is_ignored() -> None:
    scene = Scene()
    change = ConnectionChange(Phase.LIVE, status_period_ns=0)
    scene.see(connection_observation("node1", 1, scene.now_ns, change))
    assert "node1" not in scene.state.observers
