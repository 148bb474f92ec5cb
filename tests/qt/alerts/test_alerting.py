"""Alerts come from all open clusters, shown or not, and notifications follow the settings."""

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.config.settings import AlertSettings, Settings
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.fleet import Fleet, OnMessage, OnMonitor, OpenCluster
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.alerts.alerting import Alerting, ClusterAlert
from helios_desktop.qt.alerts.notifications import DesktopNotifications, NoServiceError, Notice, notification_title
from helios_desktop.qt.live_settings import LiveSettings
from tests.qt.scene import Story
from tests.support.waiting import until

STOPPED = {"error": "Failed to retrieve cluster status", "node_stopped": True}


async def _watch(config: ClusterConfig, show: OnMonitor, say: OnMessage) -> None:
    raise AssertionError("nothing is opened here")


def _serve() -> AbstractAsyncContextManager[tuple[ClusterConfig, DemoAccess]]:
    raise AssertionError("no demo is served here")


class World:
    """Clusters whose messages the test sends, with their alerts."""

    def __init__(self, folder: Path) -> None:
        self.settings = LiveSettings(SettingsFile(folder))
        self.fleet = Fleet(_watch, _serve)
        self.alerting = Alerting(self.fleet, self.settings, folder)
        self.notified: list[ClusterAlert] = []
        self.alerting.notified.connect(self.notified.append)

    def want(self, alerts: AlertSettings) -> None:
        """Let the user have set this."""
        self.settings.read = (Settings(alerts=alerts), ())

    def open(self, story: Story) -> OpenCluster:
        """Open one that somebody else watches."""
        opened = OpenCluster(story.monitor.config)
        opened.monitor = story.monitor
        self.fleet.add(opened)
        return opened

    @property
    def kinds(self) -> list[tuple[str, bool]]:
        """The notifications: kind, and whether the alert was resolved."""
        return [(one.alert.kind, one.alert.until_ns is not None) for one in self.notified]


@pytest.fixture
def world(qapp: QApplication, tmp_path: Path) -> Iterator[World]:
    made = World(tmp_path)
    yield made
    made.alerting.stop()


def wait(seconds: int, *stories: Story) -> None:
    """Let time pass for these clusters. All nodes that are not stopped send their status."""
    for _ in range(seconds):
        for story in stories:
            story.now_s += 1
            story.tick()


def lose_leader(story: Story) -> None:
    story.frame("node1", "error", STOPPED)


def recover(story: Story) -> None:
    """Make node2 leader, with node1 as a follower, and let all report for long enough that the incident is over."""
    story.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 5})
    for second in range(1, 40):
        for node in ("node1", "node2", "node3"):
            story.status(node, leader="node2", term=5, commit=104_221 + second)
        wait(1, story)


def test_cluster_in_the_background_raises_an_alert_with_its_event(world: World, live: Story) -> None:
    other = Story(name="Staging")
    other.go_live()
    world.open(live)
    staging = world.open(other)
    lose_leader(other)
    wait(5, live, other)
    assert world.kinds == [("incident", False)]
    (alert,) = world.notified
    assert alert.opened is staging
    assert alert.event is not None
    assert other.monitor.log[alert.event].type == "incident"
    recover(other)
    assert world.kinds[1:] == [("incident", True)]


def test_alert_is_open_until_it_is_resolved_and_seen(world: World, live: Story) -> None:
    opened = world.open(live)
    lose_leader(live)
    wait(5, live)
    assert [(alert.is_new, alert.is_open) for alert in world.alerting.all] == [(True, True)]
    world.alerting.mark_seen(opened)
    assert [(alert.is_new, alert.is_open) for alert in world.alerting.all] == [(False, True)]
    recover(live)
    assert [alert.is_open for alert in world.alerting.all] == [False]


@pytest.mark.parametrize(("last_active_s", "duration"), [(99, "1\xa0min 40\xa0s"), (11, "up to 1\xa0min 40\xa0s")])
def test_duration_of_a_resolved_alert_is_a_bound_if_its_end_was_missed(last_active_s: int, duration: str) -> None:
    alert = Alert(1, "observer_lost", "", "No status.", Severity.WARNING, 0, last_active_s * NS, 100 * NS, 1)
    assert notification_title(alert, "prod") == f"Resolved: prod: Connection lost ({duration})"


def test_alerts_survive_a_new_monitor_and_end_with_the_cluster(world: World, live: Story) -> None:
    opened = world.open(live)
    lose_leader(live)
    wait(5, live)
    reopened = Story(start_s=live.now_s + 1)
    opened.monitor = reopened.monitor
    world.fleet.add(opened)
    wait(3, reopened)
    assert world.kinds == [("incident", False)]
    reopened.go_live()
    wait(5, reopened, live)
    assert world.kinds == [("incident", False), ("incident", True)]
    closed: list[OpenCluster] = []
    world.alerting.closed.connect(closed.append)
    asyncio.run(world.fleet.close(opened))
    assert (closed, world.alerting.all) == ([opened], ())


def test_gateways_that_are_lost_together_are_shown_once(world: World, live: Story) -> None:
    world.open(live)
    for node in ("node1", "node2", "node3"):
        live.phase(node, Phase.BACKOFF, Cause.UNREACHABLE)
    wait(20, live)
    assert world.kinds == [("observer_lost", False)]
    assert world.notified[0].alert.text == "No data from any server: the state of the cluster is unknown."


class Screen:
    """Where notifications are written down; none can be shown while there is a `problem`."""

    def __init__(self) -> None:
        self.shown: list[tuple[Any, Notice]] = []
        self.gone: list[Any] = []
        self.problem = ""

    async def connect(self) -> None:
        """As a service does."""
        if self.problem:
            raise NoServiceError(self.problem)

    async def show(self, key: Any, notice: Notice) -> None:
        """Write it down."""
        await self.connect()
        self.shown.append((key, notice))

    async def withdraw(self, key: Any) -> None:
        """Write it down."""
        self.gone.append(key)

    async def close(self) -> None:
        """Nothing is open."""

    @property
    def titles(self) -> list[str]:
        """Of all that was shown."""
        return [notice.title for _key, notice in self.shown]


class NotificationBench:
    """The user's desktop: its screen, its clock, and notifications on them."""

    def __init__(self, world: World) -> None:
        self.screen = Screen()
        self.by_tray: list[Notice] = []
        self.has_tray = True
        self.failures: list[BaseException] = []
        self.tasks = Tasks(self.failures.append)
        self.notifying = DesktopNotifications(
            world.alerting,
            self._fall_back,
            world.settings,
            self.tasks,
        )

    def _fall_back(self, _key: object, notice: Notice) -> bool:
        self.by_tray.append(notice)
        return self.has_tray


@pytest.fixture
async def desk(world: World) -> AsyncIterator[NotificationBench]:
    made = NotificationBench(world)
    made.notifying.begin(made.screen)
    yield made
    await made.tasks.close()
    await made.notifying.close()
    assert made.failures == []


async def test_resolved_notification_replaces_that_of_the_lost_leader(
    world: World, desk: NotificationBench, live: Story
) -> None:
    world.want(AlertSettings(sound=True))
    opened = world.open(live)
    lose_leader(live)
    wait(5, live)
    await until(lambda: len(desk.screen.shown) == 1)
    key, notice = desk.screen.shown[0]
    assert notice == Notice(
        "Demo: Incident",
        "node1 is stopped. It is unknown whether writes work. Since 22:13:20.000 UTC.",
        "normal",
        "dialog-warning",
    )
    notified = desk.notifying.find(key)
    assert notified is not None
    assert notified.opened is opened
    recover(live)
    await until(lambda: len(desk.screen.shown) == 2)
    assert desk.screen.shown[1] == (
        key,
        Notice(
            "Resolved: Demo: Incident (6\xa0s)",
            "From 22:13:20.000 UTC to 22:13:26.000 UTC: “node1 was stopped; writes may have paused.”",
        ),
    )


async def test_notification_falls_back_to_the_tray_which_does_not_count_as_shown(
    world: World, desk: NotificationBench, live: Story
) -> None:
    desk.screen.problem = "No service."
    world.open(live)
    lose_leader(live)
    wait(5, live)
    await until(lambda: bool(desk.by_tray))
    assert desk.notifying.problem == "No service."
    desk.screen.problem = ""
    recover(live)
    await until(lambda: bool(desk.screen.shown))
    assert (desk.notifying.problem, len(desk.by_tray)) == ("", 1)


async def test_system_without_a_service_needs_the_tray(world: World, live: Story) -> None:
    desk = NotificationBench(world)
    desk.notifying.begin(None)
    world.open(live)
    lose_leader(live)
    wait(5, live)
    await until(lambda: bool(desk.by_tray))
    assert desk.notifying.problem == ""
    desk.has_tray = False
    recover(live)
    await until(lambda: "need the tray icon" in desk.notifying.problem)
    await desk.tasks.close()


async def test_missing_service_is_detected_before_the_first_alert(world: World) -> None:
    desk = NotificationBench(world)
    desk.screen.problem = "No service."
    desk.notifying.begin(desk.screen)
    await until(lambda: desk.notifying.problem == "No service.")
    await desk.tasks.close()


async def test_closing_a_cluster_withdraws_its_notifications(
    world: World, desk: NotificationBench, live: Story
) -> None:
    opened = world.open(live)
    lose_leader(live)
    wait(5, live)
    await until(lambda: bool(desk.screen.shown))
    await world.fleet.close(opened)
    await until(lambda: bool(desk.screen.gone))
    assert desk.screen.gone == [desk.screen.shown[0][0]]
