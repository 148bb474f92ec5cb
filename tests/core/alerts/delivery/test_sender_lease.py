"""Among the windows and text views of one cluster, one sends the alerts, and none is lost when it fails."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack
from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.alerts.delivery.channels import DeliveryError, Notification
from helios_desktop.core.alerts.delivery.sender_lease import EXPIRY_CHECKS
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.observation import Cause, Phase
from helios_system.tasks import in_background
from tests.support.alerts.monitored_cluster import ClusterWithMonitor
from tests.support.reducer_driver import THREE

pytestmark = pytest.mark.slow


class Views:
    """Two views of one journal, with differently named logs. Each view's command is its name."""

    def __init__(self, folder: Path) -> None:
        self.journal = folder / "prod.journal"
        self.sent: list[tuple[str, Notification]] = []
        self.is_refusing = False
        self.first = self._open("first")
        self.second = self._open("second")
        self.first_process = AsyncExitStack()
        self.record(self.first)

    def _open(self, name: str) -> ClusterWithMonitor:
        path = self.journal.parent / "alerts" / f"{name}.json"
        view = ClusterWithMonitor(AlertSettings(), path, takes_turns=True)
        view.monitor.locked_journal = self.journal
        view.notifier.follow(view.monitor)
        view.run(1)
        view.settings = AlertSettings(command=name)
        return view

    def record(self, view: ClusterWithMonitor) -> None:
        """Give the journal's lock to a view."""
        view.notifier.follow(Mock(locked_journal=None, recording_path=self.journal, state=view.state))

    async def deliver(self, _channel: object, settings: AlertSettings, notification: Notification) -> None:
        """Record the notification instead of running the command."""
        if self.is_refusing:
            raise DeliveryError("Refused.", "")
        self.sent.append((settings.command, notification))

    async def run(self, seconds: int, *views: ClusterWithMonitor, but: tuple[str, ...] = ()) -> None:
        """Advance the views in step, and let their background tasks run. The other views are suspended."""
        for _step in range(seconds // 5):
            for view in views:
                view.run(5, but)
            for _turn in range(20):
                await asyncio.sleep(0)

    @property
    def updates(self) -> list[tuple[str, str]]:
        """The sender and the status of each notification."""
        return [(name, "resolved" if notification.until_ns else "active") for name, notification in self.sent]


@pytest.fixture
async def views(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Views]:
    async def call(function: Callable[[], object]) -> object:
        return function()

    views = Views(tmp_path)
    monkeypatch.setattr("helios_desktop.core.alerts.delivery.notifier.deliver", views.deliver)
    for module in ("log_store", "sender_lease"):
        monkeypatch.setattr(f"helios_desktop.core.alerts.delivery.{module}.in_thread", call)
    async with views.first_process, in_background(views.second.notifier.run(), "second"):
        await views.first_process.enter_async_context(in_background(views.first.notifier.run(), "first"))
        await views.run(10, views.first, views.second)
        yield views


async def test_only_the_recording_view_sends(views: Views) -> None:
    await views.run(60, views.first, views.second, but=("node3",))
    await views.run(90, views.first, views.second)

    assert views.updates == [("first", "active"), ("first", "resolved")]
    assert views.second.alert_updates == [("node3", False), ("node3", True)]


async def test_recording_view_sends_while_the_disk_is_full(views: Views, monkeypatch: pytest.MonkeyPatch) -> None:
    status = RecordingStatus(problem="disk full")
    monkeypatch.setattr(
        type(views.first.monitor), "recording", property(lambda own: status if own is views.first.monitor else None)
    )
    monkeypatch.setattr(
        "helios_desktop.core.alerts.delivery.log_store.write_atomically", Mock(side_effect=OSError("full"))
    )

    await views.run(60, views.first, views.second, but=("node3",))

    assert views.updates == [("first", "active")] * 2


@pytest.mark.parametrize("is_delivered", [True, False])
async def test_successor_finishes_the_alert(views: Views, is_delivered: bool) -> None:
    views.is_refusing = not is_delivered
    await views.run(20, views.first, views.second, but=("node3",))
    await views.first_process.aclose()
    views.is_refusing = False

    views.record(views.second)
    await views.run(20, views.second, but=("node3",))
    await views.run(90, views.second)

    assert views.updates == [("first" if is_delivered else "second", "active"), ("second", "resolved")]
    assert len({notification.id for _name, notification in views.sent}) == 1


async def test_brief_fault_is_sent_while_the_recording_view_is_suspended(views: Views) -> None:
    await views.run(5, views.second, but=("node3",))
    await views.run(2 * EXPIRY_CHECKS, views.second)
    await views.run(90, views.first, views.second)
    assert views.updates == [("second", "active"), ("second", "resolved")]

    await views.run(20, views.first, views.second, but=("node2",))
    assert views.updates[2:] == [("first", "active")]


async def test_other_view_sends_if_the_recording_view_has_no_channel(views: Views) -> None:
    views.first.settings = AlertSettings()

    await views.run(30, views.first, views.second, but=("node3",))

    assert views.updates == [("second", "active")]


async def test_other_view_sends_if_the_recording_view_is_disconnected(views: Views) -> None:
    for node in THREE:
        views.first.phase(node, Phase.CLOSED, Cause.ASKED)

    for _step in range(6):
        views.first.wait(5)
        await views.run(5, views.second, but=("node3",))

    assert views.updates == [("second", "active")]


@pytest.mark.parametrize("is_ongoing", [True, False])
async def test_returning_view_finishes_the_alert_of_its_stand_in(views: Views, is_ongoing: bool) -> None:
    await views.run(60, views.second, but=("node3",))
    assert views.updates == [("second", "active")]

    views.first.now_ns = views.second.now_ns
    if is_ongoing:
        await views.run(30, views.first, but=("node3",))
    await views.run(90, views.first)

    assert views.updates == [("second", "active"), ("first", "resolved")]
    assert len({notification.id for _name, notification in views.sent}) == 1
