"""An alert reaches the disk before its receiver, and a change is saved even if the process is about to end."""

import asyncio

from helios_desktop.core.alerts.delivery.log_store import LogStore, read_log
from helios_desktop.core.alerts.delivery.notification_log import create_entry
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.model.threshold import Threshold
from helios_system.tasks import in_background
from tests.support.alerts.threshold_cluster import QUEUE, ThresholdCluster


def log_with_an_alert():
    cluster = ThresholdCluster({QUEUE: Threshold(above=100)})
    cluster.report(3, queue=150)
    entry = create_entry({}, cluster.notified[0], "Test", "")
    return {entry.active.id: entry}, cluster.settings


async def test_wait_ends_after_the_save(tmp_path):
    log, _settings = log_with_an_alert()
    store = LogStore(tmp_path / "log.json", asyncio.sleep)

    async with in_background(store.run(), "store"):
        store.put(log)
        await store.wait_until_saved()

        assert read_log(store.path).keys() == log.keys()


async def test_last_change_is_saved_on_cancellation(tmp_path, monkeypatch):
    monkeypatch.setattr(LogStore, "run", lambda _store: asyncio.Event().wait())  # it does not get its turn
    log, settings = log_with_an_alert()
    notifier = Notifier(lambda: settings, tmp_path / "log.json")
    task = asyncio.create_task(notifier.run())
    await asyncio.sleep(0)

    notifier.merge(log)
    task.cancel()
    await asyncio.wait([task])

    assert read_log(tmp_path / "log.json").keys() == log.keys()
