"""The alerts of a monitored cluster: which ones notify the user, and when."""

import asyncio
import random
from datetime import datetime
from pathlib import Path

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.notifier import Notifier
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import ClockChange, Observation, tick
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from tests.support.fold_driver import NS, STOPPED, THREE, FoldDriver

DAY = datetime.fromisoformat("2026-12-18T12:00:00+00:00")
NIGHT = datetime.fromisoformat("2026-12-18T23:00:00+00:00")
NIGHTS = AlertSettings(quiet_hours="22:00-07:00")


class ClusterWithMonitor(FoldDriver):
    """A cluster with a monitor, whose three gateways report every 5 s, and its alerts."""

    def __init__(self, settings: AlertSettings, path: Path | None = None) -> None:
        super().__init__()
        config = ClusterConfig("Test", (parse_address("http://127.0.0.1:8080"),), Credentials(), saved_id="prod")
        self.monitor = Monitor(config, now_ns=lambda: self.now_ns, rng=random.Random(1))
        self.clock = DAY
        self.notified: list[Alert] = []
        self.settings = settings
        self.is_sending = True
        self.notifier = Notifier(
            lambda: self.settings, path, is_sending=lambda: self.is_sending, now=lambda: self.clock, sleep=self._sleep
        )
        self.slept_s: list[float] = []
        self.alerting = ClusterAlerting(
            lambda: self.settings, self.notifier, notify=self.notified.append, now=lambda: self.clock
        )
        self.alerting.follow(self.monitor)
        self.live(*THREE)
        self.beat_with_contacts()

    async def _sleep(self, seconds: float) -> None:
        self.slept_s.append(seconds)
        await asyncio.sleep(0)

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Pass an observation to the monitor, as a session does."""
        self.monitor.apply(observation)
        self.state: ClusterState = self.monitor.state
        return ()

    def run(self, seconds: int, but: tuple[str, ...] = ()) -> None:
        """Let time pass. The nodes in `but` are stopped."""
        for node in but:
            self.frame(node, "error", STOPPED)
        for second in range(1, seconds + 1):
            self.wait(1)
            if second % 5 == 0:
                self.beat_with_contacts(but=but)

    @property
    def news(self) -> list[tuple[str, bool]]:
        """The members of each notification, and whether the alert was resolved."""
        return [(" ".join(alert.nodes) or alert.kind, alert.until_ns is not None) for alert in self.notified]


def test_incident_notifies_when_it_begins_and_when_it_is_resolved() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    assert cluster.news == [("node3", False)]
    cluster.run(40)
    assert cluster.news == [("node3", False), ("node3", True)]
    assert [alert.until_ns is not None for alert in cluster.alerting.all] == [True]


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
    assert cluster.news == []
    assert not cluster.alerting.all


def test_alert_that_is_active_after_quiet_hours_notifies_then() -> None:
    cluster = ClusterWithMonitor(NIGHTS)
    cluster.clock = NIGHT
    cluster.run(20, but=("node2",))
    cluster.run(40)
    cluster.run(20, but=("node3",))
    assert cluster.news == []
    assert len(cluster.alerting.all) == 2
    cluster.clock = DAY
    cluster.run(1, but=("node3",))
    assert cluster.news == [("node3", False)]


def test_alert_that_is_resolved_in_quiet_hours_notifies_when_they_end() -> None:
    cluster = ClusterWithMonitor(NIGHTS)
    cluster.run(20, but=("node3",))
    cluster.clock = NIGHT
    cluster.run(40)
    assert cluster.news == [("node3", False)]
    cluster.clock = DAY
    cluster.run(1)
    first, last = cluster.notified
    assert (first.number, first.until_ns) == (last.number, None)
    assert last.until_ns is not None


def test_alert_keeps_its_duration_after_a_clock_change() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    (before,) = cluster.alerting.all
    cluster.now_ns += 8 * 3_600 * NS
    cluster.see(tick(cluster.now_ns, ClockChange(8 * 3_600 * NS)))
    (after,) = cluster.alerting.all
    assert after.since_ns == before.since_ns + 8 * 3_600 * NS
    assert cluster.news == [("node3", False)]


def test_alerts_continue_with_the_next_monitor() -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    cluster.run(20, but=("node3",))
    cluster.monitor = Monitor(cluster.monitor.config, now_ns=lambda: cluster.now_ns, rng=random.Random(1))
    cluster.alerting.follow(cluster.monitor)
    cluster.wait(10)
    assert cluster.news == [("node3", False)]
