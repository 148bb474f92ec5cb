"""Tests for the record of deliveries to the webhook and the command."""

import asyncio
import json
from pathlib import Path
from unittest.mock import AsyncMock, patch

import msgspec
import pytest
from aiohttp import web
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.delivery.channels import AlertChannel, DeliveryError, Notification
from helios_desktop.core.alerts.delivery.notification_log import NotificationLog, create_entry, with_channels
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.delivery import Delivery
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import MONITOR, Kind, Observation
from helios_desktop.core.monitor.feeds import RelayedFeed
from helios_desktop.core.timeline.deliveries import AlertTopic, DatedDelivery, deliveries_about, recent_deliveries
from helios_system.tasks import in_background
from tests.support.alerts.monitored_cluster import ClusterWithMonitor
from tests.support.alerts.receivers import KEY, Chat, chat, environment, python  # noqa: F401 - fixtures
from tests.support.deliveries import SENT
from tests.support.reducer_driver import NS, ReducerDriver
from tests.support.waiting import until

SETTINGS = AlertSettings(webhook="https://chat.invalid/")
DELIVER = "helios_desktop.core.alerts.delivery.notifier.deliver"


def log_of(*subjects: str, channel: AlertChannel = AlertChannel.WEBHOOK) -> NotificationLog:
    alerts = [Alert(1, "incident", name, name, Severity.WARNING, since_ns=10, after_ns=10) for name in subjects]
    return {alert.subject: with_channels(create_entry({}, alert, "prod", ""), [channel]) for alert in alerts}


async def attempts_of(settings: AlertSettings, log: NotificationLog, count: int) -> list[Delivery]:
    attempts: list[Delivery] = []
    notifier = Notifier(lambda: settings, None, sleep=lambda _seconds: asyncio.sleep(0))
    notifier.on_attempt = attempts.append
    notifier.merge(log)
    async with in_background(notifier.run(), "notifier"):
        await until(lambda: len(attempts) >= count)
    return attempts


@pytest.mark.slow
async def test_webhook_failure_has_only_its_status(chat: Chat) -> None:  # noqa: F811 - a fixture
    chat.responses.extend(web.Response(status=503, text=KEY) for _attempt in range(2))

    attempts = await attempts_of(AlertSettings(webhook=chat.url), log_of("a"), 2)

    assert [attempt.summary("") for attempt in attempts] == [
        "Alert not delivered to the webhook (HTTP 503): a",
        "Alert sent to the webhook: a",
    ]
    assert KEY not in repr(attempts)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "cause"),
    [
        (python("import sys; print(sys.argv); sys.exit(3)", KEY), "exit code 3"),
        (f"missing-{KEY} {KEY}", "could not be started"),
        (f"TOKEN={KEY} page", "invalid command"),
    ],
    ids=["exit", "missing", "invalid"],
)
async def test_command_failure_has_only_its_cause(command: str, cause: str) -> None:
    (attempt,) = await attempts_of(AlertSettings(command=command), log_of("a", channel=AlertChannel.COMMAND), 1)

    assert attempt.record()["cause"] == cause
    assert KEY not in repr(attempt)


async def test_other_successes_do_not_repeat_a_failure() -> None:
    rejections = [DeliveryError("Rejected.", "") for _attempt in range(3)]

    async def deliver(_channel: AlertChannel, _settings: AlertSettings, notification: Notification) -> None:
        if notification.text == "a" and rejections:
            raise rejections.pop()

    with patch(DELIVER, deliver):
        attempts = await attempts_of(SETTINGS, log_of("a", "b", "c"), 4)

    outcomes = [(attempt.subject, attempt.is_delivered) for attempt in attempts]
    assert outcomes == [("a", False), ("b", True), ("c", True), ("a", True)]


def test_delivery_is_recorded_without_waiting_for_a_tick() -> None:
    cluster = ClusterWithMonitor(SETTINGS)
    cluster.wait(1.25)

    cluster.notifier.on_attempt(SENT)

    assert recent_deliveries(cluster.monitor.log, 0) == [(cluster.now_ns, SENT)]


def test_window_on_a_recorder_keeps_the_recorders_time() -> None:
    cluster = ClusterWithMonitor(SETTINGS)
    cluster.monitor.feed = RelayedFeed(cluster.monitor)
    cluster.wait(1.25)

    cluster.notifier.on_attempt(SENT)

    assert recent_deliveries(cluster.monitor.log, 0) == [(cluster.state.now_ns, SENT)]


async def test_delivery_before_the_monitor_starts_is_kept() -> None:
    cluster = ClusterWithMonitor(SETTINGS)
    alerting = ClusterAlerting(lambda: SETTINGS, Notifier(lambda: SETTINGS, None, sleep=AsyncMock()))
    alerting.notifier.on_attempt(SENT)

    alerting.follow(cluster.monitor)
    cluster.wait(1)

    await until(lambda: recent_deliveries(cluster.monitor.log, 0))


def test_malformed_delivery_is_ignored() -> None:
    driver = ReducerDriver()

    assert driver.see(Observation(MONITOR, 0, driver.now_ns, Kind.DELIVERY, "{}")) == ()
    assert not driver.state.observers


def test_unknown_kind_drops_only_its_log_entry(tmp_path: Path) -> None:
    stored = json.loads(msgspec.json.encode(log_of("a", "b")))
    stored["a"]["kind"] = "of a newer version"
    (tmp_path / "log").write_text(json.dumps(stored), encoding="utf-8")

    assert Notifier(AlertSettings, tmp_path / "log").shared_log == log_of("b")


@pytest.mark.parametrize(
    ("topic", "times_s"),
    [
        (AlertTopic("incident", "health", (10 * NS, 20 * NS)), [120, 121]),
        (AlertTopic("incident", "health", (10 * NS, 10 * NS)), [120, 121]),
        (AlertTopic("incident", "health", (20 * NS, 90 * NS)), []),
        (AlertTopic("incident", "health", (100 * NS, 110 * NS)), [102, 200]),
        (AlertTopic("incident", "health", (150 * NS, 160 * NS)), [102, 200]),
        (AlertTopic("incident", "disk", (10 * NS, 20 * NS)), []),
        (AlertTopic("threshold", "health", (10 * NS, 20 * NS)), []),
    ],
)
def test_deliveries_belong_to_their_alerts_period(topic: AlertTopic, times_s: list[int]) -> None:
    late = replace(SENT, alert_id="late", since_ns=10 * NS, until_ns=20 * NS)
    prompt = replace(SENT, alert_id="prompt", since_ns=100 * NS)
    deliveries = [
        DatedDelivery(102 * NS, prompt),
        DatedDelivery(120 * NS, late),
        DatedDelivery(121 * NS, replace(late, is_resolution=True)),
        DatedDelivery(200 * NS, replace(prompt, until_ns=160 * NS, is_resolution=True)),
    ]

    assert [dated.at_ns // NS for dated in deliveries_about(topic, deliveries)] == times_s
