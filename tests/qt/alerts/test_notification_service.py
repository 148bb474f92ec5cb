"""Notifications over a real D-Bus: the message, replacement by the next one, clicks, and a missing service."""

import asyncio
import os
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.alerts.notifications import NoServiceError, Notice
from tests.support.programs import needs

pytest.importorskip("dbus_fast", reason="only Linux uses D-Bus")

from dbus_fast import Variant
from jeepney.wrappers import new_error, new_method_return

from helios_desktop.qt.alerts.notification_service import NotificationService, notify_message
from tests.support.notification_daemon import notification_daemon, session_bus
from tests.support.waiting import until

ICON = Path("/usr/share/icons/helios.svg")
needs_bus = needs("dbus-daemon")
LOST = Notice("prod-eu: No leader", "<b>node1</b> & others", "critical", "dialog-error")


@pytest.fixture
async def bus(qapp: QApplication, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> AsyncIterator[str]:
    """Run a private D-Bus as the session bus for this test."""
    async with session_bus(tmp_path) as address:
        monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", address)
        yield address


def test_body_is_escaped_only_if_the_service_supports_markup() -> None:
    marked_up = notify_message("helios-desktop", ICON, LOST, 7, has_markup=True).body
    assert marked_up[:5] == ["Helios", 7, ICON.as_uri(), LOST.title, "&lt;b&gt;node1&lt;/b&gt; &amp; others"]
    assert marked_up[5] == ["default", "Open"]
    assert marked_up[6]["urgency"] == Variant("y", 2)
    assert marked_up[6]["sound-name"] == Variant("s", "dialog-error")
    plain_body = notify_message("helios-desktop", ICON, Notice("a", "<b>"), 0, has_markup=False).body
    assert plain_body[4] == "<b>"
    assert plain_body[6]["suppress-sound"] == Variant("b", True)


@needs_bus
async def test_notification_replacement_and_click(bus: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_ACTIVATION_TOKEN", "")  # so that it is restored
    clicks: list[Any] = []
    service = NotificationService("helios-desktop", ICON, clicks.append)
    async with notification_daemon(bus, "actions", "body-markup") as daemon:
        await asyncio.gather(service.show("leader", LOST), service.show("leader", Notice("over", "")))
        await service.show("other", Notice("other", ""))
        assert [(number, body[1], body[3]) for number, body in daemon.shown] == [
            (1, 0, LOST.title),
            (1, 1, "over"),
            (3, 0, "other"),
        ]
        assert "&lt;b&gt;" in daemon.shown[0][1][4]
        await daemon.emit_signal("ActionInvoked", "us", 99, "default")
        await daemon.emit_signal("ActivationToken", "us", 1, "gnome-token")
        await daemon.emit_signal("ActionInvoked", "us", 1, "default")
        await until(lambda: bool(clicks))
        assert clicks == ["leader"]
        assert os.environ["XDG_ACTIVATION_TOKEN"] == "gnome-token"
        await service.show_count(3)
        await service.withdraw("other")
        assert daemon.closed == [3]
        badge = {"count": ("x", 3), "count-visible": ("b", True)}
        assert daemon.badges == [("application://helios-desktop.desktop", badge)]
        await service.close()


@needs_bus
async def test_restarted_service_gets_no_old_ids(bus: str) -> None:
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    async with notification_daemon(bus):
        await service.show("prod", LOST)
        await service.show("test", LOST)

    async with notification_daemon(bus) as daemon:
        await service.withdraw("test")
        await service.show("stage", LOST)
        await service.show("prod", Notice("Resolved", ""))
        await service.withdraw("stage")
        await service.close()

    assert [number for number, _body in daemon.shown] == [1, 2]
    assert daemon.closed == [1]


@needs_bus
async def test_click_in_restarted_service_opens_no_old_alert(bus: str) -> None:
    clicks: list[Any] = []
    service = NotificationService("helios-desktop", ICON, clicks.append)
    async with notification_daemon(bus):
        await service.show("prod", LOST)

    async with notification_daemon(bus) as daemon:
        await daemon.emit_signal("ActionInvoked", "us", 1, "default")
        await service.show("stage", LOST)
        await daemon.emit_signal("ActionInvoked", "us", 1, "default")
        await until(lambda: "stage" in clicks)
        await service.close()

    assert clicks == ["stage"]


@needs_bus
async def test_missing_service_is_reported_then_discovered(bus: str) -> None:
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    with pytest.raises(NoServiceError, match="unavailable: The name org"):
        await service.connect()
    async with notification_daemon(bus) as daemon:
        await service.show("leader", LOST)
        assert daemon.shown[0][1][4] == LOST.body
    await service.close()


@pytest.mark.slow
@needs_bus
@pytest.mark.parametrize("fault", ["error", "empty reply", "wrong type", "silence"])
async def test_service_errors_are_reported_and_recovered(bus: str, monkeypatch: pytest.MonkeyPatch, fault: str) -> None:
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    async with notification_daemon(bus) as daemon:
        await service.connect()
        with monkeypatch.context() as patch:
            replies = {
                "error": lambda call, _correct: [new_error(call, "org.example.Failed")],
                "empty reply": lambda call, _correct: [new_method_return(call)],
                "wrong type": lambda call, _correct: [new_method_return(call, "u", (1,))],
                "silence": lambda _call, _correct: [],
            }
            patch.setattr(daemon, "reply", replies[fault])
            if fault == "silence":
                patch.setattr("helios_desktop.qt.alerts.notification_service._TIMEOUT_S", 0.01)
            with pytest.raises(NoServiceError):
                await service.show("leader", LOST)
        await service.show("leader", LOST)
        assert len(daemon.shown) == 1
        await service.close()


@needs_bus
@pytest.mark.parametrize("title", ["null \0", "surrogate \udc80"], ids=["null", "surrogate"])
async def test_text_that_the_bus_rejects_is_reported(bus: str, title: str) -> None:
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    async with notification_daemon(bus):
        with pytest.raises(NoServiceError):
            await service.show("leader", Notice(title, ""))


@needs_bus
async def test_lost_session_bus_is_reported(
    qapp: QApplication, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    async with session_bus(tmp_path) as address, notification_daemon(address):
        monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", address)
        await service.connect()
    with pytest.raises(NoServiceError):
        await service.show("leader", LOST)


async def test_missing_session_bus_is_reported(
    qapp: QApplication, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delenv("DBUS_SESSION_BUS_ADDRESS", raising=False)
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    service = NotificationService("helios-desktop", ICON, lambda key: None)
    for address, reason in ((None, ": D-Bus is not running"), ("tcp:host=localhost", ""), ("nonsense", "")):
        if address is not None:
            monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", address)
        with pytest.raises(NoServiceError, match=f"notifications are unavailable{reason}"):
            await service.show("leader", LOST)
