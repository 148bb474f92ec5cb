"""Tests for the notifier's queue and storage, with a fake channel. See `test_notifier.py` for real deliveries."""

import asyncio
from pathlib import Path
from unittest.mock import AsyncMock, patch

import pytest
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert
from helios_desktop.core.alerts.delivery.channels import AlertChannel, DeliveryError, Notification
from helios_desktop.core.alerts.delivery.notification_log import NotificationLog, create_entry, with_channels
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.alerts.lifecycle import UNSEEN_END_CHECKS
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.monitor.feeds import RelayedFeed
from helios_system.tasks import in_background
from tests.support.alerts.monitored_cluster import NIGHT, ClusterWithMonitor
from tests.support.waiting import until

SETTINGS = AlertSettings(webhook="https://chat.invalid/")
DELIVER = "helios_desktop.core.alerts.delivery.notifier.deliver"


def log_of(*texts: str) -> NotificationLog:
    alerts = [Alert(1, "incident", text, text, Severity.WARNING, since_ns=10, after_ns=10) for text in texts]
    return {alert.text: with_channels(create_entry({}, alert, "prod", ""), [AlertChannel.WEBHOOK]) for alert in alerts}


def test_due_count_respects_mute_standby_and_settings() -> None:
    notifiers = {
        "sending": Notifier(lambda: SETTINGS, None),
        "muted": Notifier(lambda: SETTINGS, None, is_muted=lambda: True),
        "standby": Notifier(lambda: SETTINGS, None, is_sending=lambda: False),
        "quiet": Notifier(lambda: replace(SETTINGS, quiet_hours="22:00-07:00"), None, now=lambda: NIGHT),
        "no webhook": Notifier(AlertSettings, None),
    }
    for notifier in notifiers.values():
        notifier.merge(log_of("a"))

    counts = {name: notifier.due_count(AlertChannel.WEBHOOK) for name, notifier in notifiers.items()}
    assert counts == {"sending": 1, "muted": 0, "standby": 0, "quiet": 0, "no webhook": 0}


def test_shift_moves_start_times() -> None:
    notifier = Notifier(AlertSettings, None)
    notifier.merge(log_of("a"))
    notifier.shift(5)
    assert notifier.shared_log["a"].active.since_ns == 15


async def test_failures_rotate_and_are_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    attempts: list[tuple[str, tuple[str, ...]]] = []

    async def deliver(_channel: AlertChannel, _settings: AlertSettings, notification: Notification) -> None:
        attempts.append((notification.text, notifier.problems))
        await asyncio.sleep(0)
        if len(attempts) <= 2:
            raise DeliveryError("Rejected.", "Check the URL.", retry_after_s=9_000)

    sleep = AsyncMock()
    notifier = Notifier(lambda: SETTINGS, None, sleep=sleep)
    notifier.merge(log_of("a", "b", "c"))
    with patch(DELIVER, deliver):
        async with in_background(notifier.run(), "notifier"):
            await until(lambda: notifier.due_counts == {"webhook": 0})

    problems = ("Webhook: Rejected. Check the URL.",)
    assert attempts == [("a", ()), ("b", problems), ("c", problems), ("a", ()), ("b", ())]
    assert [600 <= call.args[0] <= 630 for call in sleep.await_args_list] == [True, True]  # capped, plus jitter
    assert caplog.messages == [
        "webhook: a notification was not delivered, and is retried: Rejected. Check the URL.",
        "webhook: notifications are delivered again",
    ]


async def test_move_merges_logs_and_removes_old_file(tmp_path: Path) -> None:
    for name in "ab":
        notifier = Notifier(AlertSettings, tmp_path / name)
        notifier.merge(log_of(name))
        async with in_background(notifier.run(), "notifier"):
            await until((tmp_path / name).exists)

    notifier = Notifier(AlertSettings, tmp_path / "a")
    notifier.move(tmp_path / "b")
    notifier.move(None)
    async with in_background(notifier.run(), "notifier"):
        await until(lambda: not (tmp_path / "a").exists())

    assert Notifier(AlertSettings, tmp_path / "b").shared_log == log_of("a", "b")


@pytest.mark.parametrize("is_relayed", [False, True])
def test_threshold_removed_between_runs_is_resolved_with_that_reason(is_relayed: bool) -> None:
    cluster = ClusterWithMonitor(SETTINGS)
    if is_relayed:
        cluster.monitor.feed = RelayedFeed(cluster.monitor)
    alert = Alert(1, "threshold", "lag", "Lag above 5.", Severity.WARNING, since_ns=10, after_ns=10)
    earlier = create_entry({}, alert, "prod", "")
    cluster.notifier.merge({earlier.active.id: earlier})

    cluster.run(UNSEEN_END_CHECKS + 1)

    (entry,) = cluster.notifier.shared_log.values()
    assert entry.resolved is not None
    assert entry.resolved.text.endswith("The threshold was removed.") is not is_relayed
