"""Tests for report expiry based on the source's status period."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import assess
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.member_report import Capabilities
from helios_desktop.core.model.observation import ConnectionChange, Phase, connection_observation
from tests.support.reducer_driver import NS, THREE, ReducerDriver, three_node_driver, types


def connected(period_s: int) -> ReducerDriver:
    """Return a healthy cluster whose source sends a status every `period_s`."""
    driver = three_node_driver()
    capabilities = Capabilities(status_period_ns=period_s * NS)
    observers = {name: replace(item, capabilities=capabilities) for name, item in driver.state.observers.items()}
    driver.state = replace(driver.state, observers=observers)
    return driver


@pytest.mark.parametrize(("period_s", "valid_s"), [(5, 7), (1, 3), (30, 32)])
def test_report_expires_after_period_plus_two_seconds(period_s: int, valid_s: int) -> None:
    driver = connected(period_s)
    driver.wait(valid_s)
    assert assess(driver.state).level is Health.HEALTHY
    driver.wait(1)
    assert assess(driver.state).level is Health.UNKNOWN


@pytest.mark.parametrize(("period_s", "stale_after_s"), [(5, 11), (1, 3), (30, 61)])
def test_status_timeout_after_two_status_periods_and_a_second(period_s: int, stale_after_s: int) -> None:
    driver = connected(period_s)
    assert "status_timeout" not in types(driver.wait(stale_after_s))
    assert types(driver.wait(1)).count("status_timeout") == len(THREE)


def test_observer_has_capabilities_of_its_source() -> None:
    driver = ReducerDriver()
    for source, server in (("no such source", "gateway"), ("etcd", "member"), ("", "member")):
        driver.see(connection_observation("node1", 1, driver.now_ns, ConnectionChange(Phase.LIVE, source=source)))
        assert driver.observer("node1").server == server
