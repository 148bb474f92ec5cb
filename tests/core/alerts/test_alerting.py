"""Tests for which alerts notify the user, and when."""

import random
from unittest.mock import patch

import pytest
from msgspec.structs import replace

from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.observation import ClockChange, tick
from helios_desktop.core.model.threshold import Threshold
from helios_desktop.core.monitor.monitor import Monitor
from tests.support.alerts.monitored_cluster import DAY, NIGHT, ClusterWithMonitor
from tests.support.alerts.threshold_cluster import QUEUE, ThresholdCluster, settings_with
from tests.support.reducer_driver import NS

ERRORS_TICKED = AlertSettings(kinds=frozenset({"server_error"}))
NIGHTS = AlertSettings(quiet_hours="22:00-07:00")


@pytest.mark.slow
def test_incident_notifies_on_start_and_resolution() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    assert cluster.alert_updates == [("node3", False)]
    cluster.run(40)
    assert cluster.alert_updates == [("node3", False), ("node3", True)]
    assert [alert.until_ns is not None for alert in cluster.alerting.all] == [True]


@pytest.mark.slow
def test_each_outage_of_an_incident_notifies() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    for _outage in range(5):
        cluster.notified.clear()
        cluster.run(20, but=("node2", "node3"))
        assert sum(alert.text.startswith("Writes are stopped:") for alert in cluster.notified) == 1
        cluster.run(15)
    assert len(cluster.alerting.all) == 1


def test_unwanted_kind_neither_notifies_nor_is_listed() -> None:
    cluster = ClusterWithMonitor(AlertSettings(clusters={"prod": frozenset({"observer_lost"})}))
    cluster.run(20, but=("node3",))
    assert cluster.alert_updates == []
    assert not cluster.alerting.all


@pytest.mark.slow
def test_alert_that_is_active_after_quiet_hours_notifies_then() -> None:
    cluster = ClusterWithMonitor(NIGHTS)
    cluster.clock = NIGHT
    cluster.run(20, but=("node2",))
    cluster.run(40)
    cluster.run(20, but=("node3",))
    assert cluster.alert_updates == []
    assert len(cluster.alerting.all) == 2
    cluster.clock = DAY
    cluster.run(1, but=("node3",))
    assert cluster.alert_updates == [("node3", False)]


@pytest.mark.slow
def test_alert_resolved_in_quiet_hours_notifies_later() -> None:
    cluster = ClusterWithMonitor(NIGHTS)
    cluster.run(20, but=("node3",))
    cluster.clock = NIGHT
    cluster.run(40)
    assert cluster.alert_updates == [("node3", False)]
    cluster.clock = DAY
    cluster.run(1)
    first, last = cluster.notified
    assert first.number == last.number
    assert first.until_ns is None
    assert last.until_ns is not None


def test_alert_keeps_its_duration_after_a_clock_change() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    (before,) = cluster.alerting.all
    cluster.now_ns += 8 * 3_600 * NS
    cluster.see(tick(cluster.now_ns, ClockChange(8 * 3_600 * NS)))
    (after,) = cluster.alerting.all
    assert after.since_ns == before.since_ns + 8 * 3_600 * NS
    assert cluster.alert_updates == [("node3", False)]


def test_alerts_continue_with_the_next_monitor() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    cluster.monitor = Monitor(cluster.monitor.config, now_ns=lambda: cluster.now_ns, rng=random.Random(1))
    cluster.alerting.follow(cluster.monitor)
    cluster.wait(10)
    assert cluster.alert_updates == [("node3", False)]


def test_replaced_monitor_no_longer_triggers_checks() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.alerting.follow(ClusterWithMonitor(AlertSettings()).monitor)

    with patch.object(cluster.notifier, "update") as update:
        cluster.run(2)

    update.assert_not_called()


def test_metric_has_threshold_until_it_is_resolved() -> None:
    cluster = ThresholdCluster({QUEUE: Threshold(above=10, for_s=0)})

    cluster.report(4, queue=20)
    assert cluster.alerting.metric_keys == (("threshold", QUEUE),)

    cluster.report(40, queue=1)
    assert cluster.alerting.metric_keys == ()


def test_metric_has_a_taken_over_threshold_before_its_wait_has_passed() -> None:
    first, second = (ThresholdCluster({QUEUE: Threshold(above=10, for_s=20)}) for _recorder in range(2))
    first.report(25, queue=20)

    second.notifier.merge(first.notifier.shared_log)
    second.report(3, queue=20)

    assert not second.state.breaches
    assert second.alerting.metric_keys == (("threshold", QUEUE),)


def test_metric_omits_threshold_that_does_not_notify() -> None:
    cluster = ThresholdCluster({QUEUE: Threshold(above=10, for_s=0)})
    cluster.report(4, queue=20)

    cluster.settings = settings_with({QUEUE: Threshold(above=10, for_s=0, notify=False)})
    cluster.report(3, queue=20)

    assert QUEUE in cluster.state.breaches
    assert cluster.alerting.metric_keys == ()


@pytest.mark.parametrize(
    ("settings", "is_exported"),
    [
        (AlertSettings(), False),
        (ERRORS_TICKED, True),
        (replace(ERRORS_TICKED, quiet_hours="11:00-13:00"), True),
        (replace(ERRORS_TICKED, clusters={"prod": frozenset({"incident"})}), False),
        (AlertSettings(clusters={"prod": ERRORS_TICKED.kinds}), True),
        (AlertSettings(clusters={"other": ERRORS_TICKED.kinds}), False),
    ],
    ids=["unticked", "ticked", "quiet", "unticked here", "ticked here", "ticked elsewhere"],
)
def test_metric_has_only_ticked_events(settings: AlertSettings, *, is_exported: bool) -> None:
    cluster = ClusterWithMonitor(settings)

    cluster.frame("node2", "error", {"error": "Bad segment"})
    cluster.run(2)

    assert cluster.alerting.metric_keys == ((("server_error", ""),) if is_exported else ())


def test_metric_omits_incidents() -> None:
    cluster = ClusterWithMonitor(AlertSettings())

    cluster.run(20, but=("node3",))

    assert cluster.alerting.incident_severities
    assert cluster.alerting.metric_keys == ()
