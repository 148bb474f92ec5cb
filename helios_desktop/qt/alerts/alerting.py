"""The alerts of all open clusters, also of those that the window does not show."""

import asyncio
from collections.abc import Callable
from datetime import datetime
from pathlib import Path

from msgspec import Struct
from PySide6.QtCore import QObject, Signal

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.alerts.alert_event import event_of_alert
from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.alerts.notifier import Notifier, local_time
from helios_desktop.core.monitor.fleet import Fleet, OpenCluster
from helios_desktop.core.monitor.journaling import notification_log_of
from helios_desktop.qt.live_settings import LiveSettings
from helios_system.tasks import Tasks


class ClusterAlert(Struct, frozen=True):
    """An alert, and the cluster that it is about.

    Attributes:
        opened: The cluster.
        alert: The active or resolved alert.
        event: The number of the event that shows the alert; None if there was none.
        is_seen: The user has opened the incidents of the cluster since the alert began.
    """

    opened: OpenCluster
    alert: Alert
    event: int | None
    is_seen: bool

    @property
    def short_text(self) -> str:
        """The alert's text, with the members' names shortened as in the rest of the window."""
        return self.opened.names.shorten(self.alert.text)

    @property
    def is_new(self) -> bool:
        """Whether the alert is about an incident that the user has not seen yet."""
        return self.alert.kind == "incident" and not self.is_seen

    @property
    def is_open(self) -> bool:
        """Whether the alert is still active, or is about a resolved incident that the user has not seen yet."""
        return self.alert.until_ns is None or self.is_new


class Alerting(QObject):
    """Tracks the alerts of all open clusters until `stop`. Replays cause no alerts.

    Args:
        fleet: The open clusters. Clusters that are opened later are tracked too.
        settings: Supplies the current alert settings.
        folder: The folder of the journals, which also has the notification logs.
        mutes: Says which clusters are muted. A mute follows its cluster if that is edited.
        now: Returns the local time.
    """

    notified = Signal(object)
    """Notify the user about this `ClusterAlert`. Not emitted during quiet hours; during a mute, only for an end."""
    closed = Signal(object)
    """This `OpenCluster` was closed, and its alerts with it."""
    changed = Signal()
    """`all` has changed."""

    def __init__(
        self,
        fleet: Fleet,
        settings: LiveSettings,
        folder: Path,
        mutes: Mutes,
        now: Callable[[], datetime] = local_time,
    ) -> None:
        super().__init__()
        self._fleet = fleet
        self._settings = settings
        self._folder = folder
        self._mutes = mutes
        self._tasks: Tasks | None = None
        self._now = now
        self._clusters: dict[OpenCluster, _Cluster] = {}
        self._stop = fleet.listen(self._on_fleet_changed)
        self._on_fleet_changed()

    @property
    def all(self) -> tuple[ClusterAlert, ...]:
        """The active and the resolved alerts of all clusters."""
        return tuple(cluster.entry(alert) for cluster in self._clusters.values() for alert in cluster.alerting.all)

    def deliver(self, tasks: Tasks) -> None:
        """From now on, also send alerts to the webhook and the command in the settings. `tasks` runs the sending."""
        self._tasks = tasks
        self._on_fleet_changed()

    def mark_seen(self, opened: OpenCluster) -> None:
        """Remember that the user has seen all present alerts of a cluster."""
        if (cluster := self._clusters.get(opened)) is not None:
            cluster.seen = {alert.number for alert in cluster.alerting.all}
            self.changed.emit()

    def stop(self) -> None:
        """Stop checking all clusters."""
        self._stop()
        for cluster in self._clusters.values():
            self._stop_cluster(cluster)

    def _stop_cluster(self, cluster: "_Cluster") -> None:
        """Stop checking and delivering. What is due is sent when the cluster is opened again."""
        cluster.alerting.stop()
        if self._tasks is not None and cluster.delivery is not None:
            self._tasks.cancel(cluster.delivery)

    def _on_fleet_changed(self) -> None:
        opened = self._fleet.opened
        for closed in [cluster for cluster in self._clusters if cluster not in opened]:
            self._stop_cluster(self._clusters.pop(closed))
            self.closed.emit(closed)
            self.changed.emit()
        for open_cluster in opened:
            if open_cluster not in self._clusters:
                self._clusters[open_cluster] = self._new_cluster(open_cluster)
            cluster = self._clusters[open_cluster]
            if cluster.key != open_cluster.key:
                self._mutes.move(cluster.key, open_cluster.key)
                cluster.key = open_cluster.key
            cluster.alerting.notifier.move(notification_log_of(open_cluster.config, self._folder))
            cluster.alerting.follow(open_cluster.monitor)
            if self._tasks is not None and cluster.delivery is None:
                cluster.delivery = self._tasks.start(cluster.alerting.notifier.run(), "notifier")

    def _new_cluster(self, opened: OpenCluster) -> "_Cluster":
        def is_muted() -> bool:
            return self._mutes.until_ns(opened.key) is not None

        path = notification_log_of(opened.config, self._folder)
        alerting = ClusterAlerting(
            lambda: self._settings.current.alerts,
            Notifier(lambda: self._settings.current.alerts, path, is_muted=is_muted, now=self._now),
            notify=lambda alert: self.notified.emit(self._clusters[opened].entry(alert)),
            on_change=lambda: self._update(self._clusters[opened]),
            now=self._now,
        )
        return _Cluster(opened, alerting)

    def _update(self, cluster: "_Cluster") -> None:
        cluster.find_events()
        self.changed.emit()


class _Cluster:
    """An open cluster with its alerts. `seen` has the numbers of the alerts that the user has seen."""

    def __init__(self, opened: OpenCluster, alerting: ClusterAlerting) -> None:
        self.opened = opened
        self.key = opened.key
        """Its key at the last change of the fleet, to notice an edit."""
        self.alerting = alerting
        self.delivery: asyncio.Task[None] | None = None
        self.seen: set[int] = set()
        self._events: dict[int, int | None] = {}

    def entry(self, alert: Alert) -> ClusterAlert:
        """Return the alert with its event."""
        return ClusterAlert(self.opened, alert, self._events.get(alert.number), alert.number in self.seen)

    def find_events(self) -> None:
        """Find the events of new alerts, and forget those of alerts that are gone."""
        alerts = self.alerting.all
        monitor = self.opened.monitor
        for alert in alerts:
            if alert.number not in self._events and monitor is not None:
                self._events[alert.number] = event_of_alert(monitor.log, alert)
        kept = {alert.number for alert in alerts}
        self._events = {number: event for number, event in self._events.items() if number in kept}
        self.seen &= kept
