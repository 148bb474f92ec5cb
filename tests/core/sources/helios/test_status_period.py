"""The app follows a plain gateway that sends its status less often than every 5 s."""

import pytest

from helios_desktop.core.model.health import Health, Writes
from helios_protocol.timestamps import NS
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.reducer_driver import ReducerDriver
from tests.support.spec_messages import GATEWAY, reconnect
from tests.support.spec_server import EXAMPLES


def period_s_after(driver, *intervals_s, between=None):
    """Send a status after each interval, and any `between` message in its middle."""
    for interval_s in intervals_s:
        driver.now_ns += round(interval_s * NS / 2)
        if between:
            driver.frame(GATEWAY, *between)
        driver.now_ns += round(interval_s * NS / 2)
        driver.frame(GATEWAY, "status", EXAMPLES["status"])
    return driver.state.observers[GATEWAY].capabilities.status_period_ns / NS


def connected():
    driver = ReducerDriver(GATEWAY)
    period_s_after(driver, 0)
    return driver


@pytest.mark.parametrize(
    ("intervals_s", "period_s"),
    [
        ((3, 15), 5),
        ((3, 15.3, 14.8), 15),
        ((0.01, 0.01, 30, 30), 30),
        ((60, 60), 5),
        ((10, 10, 20, 10), 10),
        ((10, 10, 5, 5), 5),
        ((5, 5, 10, 10, 10), 5),
        ((15, 15, 8, 1, 1, 1), 15),
        ((16, 17, 14, 13), 17),
        ((30, 30, 10, 10), 10),
    ],
)
def test_two_equal_intervals_set_the_period(intervals_s, period_s):
    assert period_s_after(connected(), *intervals_s) == period_s


@pytest.mark.parametrize(("kind", "period_s"), [("error", 5), ("uptime", 10)])
def test_intervals_with_an_error_teach_nothing(kind, period_s):
    assert period_s_after(connected(), 10, 10, 10, between=(kind, EXAMPLES[kind])) == period_s


def test_period_survives_a_reconnect_and_a_relaunch():
    driver = connected()
    period_s_after(driver, 15, 15)

    reconnect(driver)
    assert period_s_after(driver, 0) == 15
    driver.relaunch(GATEWAY)
    assert period_s_after(driver, 0) == 15


class _SlowCluster(FakeSpecCluster):
    period_s = 15

    def report(self, node):
        if self.now_ns // NS % self.period_s == 0:
            super().report(node)


@pytest.mark.slow
@pytest.mark.parametrize("period_s", [10, 15, 30])
def test_slow_cluster_is_steady_and_its_faults_are_found(period_s, monkeypatch):
    monkeypatch.setattr(_SlowCluster, "period_s", period_s)
    cluster = _SlowCluster()
    cluster.run(5 * period_s)
    assert {(health.level, health.writes) for health in cluster.run(90)} == {(Health.HEALTHY, Writes.WORKING)}

    cluster.fail(["node3"])
    assert cluster.run(period_s + 5)[-1].headline == "node3 is not responding"

    cluster.writes = 0
    assert cluster.run(4 * period_s)[-1].headline == "Commits have stopped"
