"""Fake monitored cluster for alert tests."""

import asyncio
import random
from datetime import datetime
from pathlib import Path

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from tests.support.reducer_driver import STOPPED, THREE, ReducerDriver

DAY = datetime.fromisoformat("2026-12-18T12:00:00+00:00")
NIGHT = datetime.fromisoformat("2026-12-18T23:00:00+00:00")


class ClusterWithMonitor(ReducerDriver):
    """A monitored cluster with alert tracking. Its three gateways report every 5 s."""

    def __init__(self, settings: AlertSettings, path: Path | None = None, *, takes_turns: bool = False) -> None:
        super().__init__()
        config = ClusterConfig("Test", (parse_address("http://127.0.0.1:8080"),), Credentials(), saved_id="prod")
        self.monitor = Monitor(config, now_ns=lambda: self.now_ns, rng=random.Random(1))
        self.clock = DAY
        self.notified: list[Alert] = []
        self.settings = settings
        self.is_sending = True
        self.is_muted = False
        self.notifier = Notifier(
            lambda: self.settings,
            path,
            is_sending=lambda: self.is_sending,
            takes_turns=takes_turns,
            is_muted=lambda: self.is_muted,
            now=lambda: self.clock,
            sleep=self._sleep,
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
        """Advance the clock, with the nodes in `but` stopped."""
        for node in but:
            self.frame(node, "error", STOPPED)
        for second in range(1, seconds + 1):
            self.wait(1)
            if second % 5 == 0:
                self.beat_with_contacts(but=but)

    @property
    def alert_updates(self) -> list[tuple[str, bool]]:
        """The members of each notification, and whether the alert was resolved."""
        return [(" ".join(alert.nodes) or alert.kind, alert.until_ns is not None) for alert in self.notified]
