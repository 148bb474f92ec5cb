"""Desktop notifications over the D-Bus session bus (org.freedesktop.Notifications). Import it only on Linux."""

import asyncio
import html
import os
from collections.abc import Callable, Hashable
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any, Final

from jeepney.auth import AuthenticationError
from jeepney.bus_messages import MatchRule, message_bus
from jeepney.io.asyncio import DBusRouter, open_dbus_connection
from jeepney.io.common import RouterClosed
from jeepney.low_level import HeaderFields, Message
from jeepney.wrappers import DBusAddress, DBusErrorResponse, new_method_call, new_signal, unwrap_msg

from helios_desktop.core.system.tasks import Tasks, keep_running
from helios_desktop.qt.alerts.notifications import NoServiceError, Notice

NAME: Final = "org.freedesktop.Notifications"
LAUNCHER: Final = "com.canonical.Unity.LauncherEntry"
PATH: Final = "/org/freedesktop/Notifications"
_ADDRESS: Final = DBusAddress(PATH, NAME, NAME)
_TIMEOUT_S: Final = 5.0
_MAX_SIGNALS: Final = 100
_URGENCIES: Final = {"low": 0, "normal": 1, "critical": 2}
_CLICKED: Final = "default"
_FAILURES: Final = (
    OSError,  # includes TimeoutError
    EOFError,
    AuthenticationError,
    RouterClosed,
    DBusErrorResponse,
    RuntimeError,  # the bus address is not a Unix socket
    ValueError,  # the bus address is invalid
)


class NotificationService:
    """Shows one notification per key: a new one replaces the previous one.

    `clicked` is called with the key of a notification that was clicked. Use it on one loop, and `close` it there. Each
    call raises `NoServiceError` if no notification service responds; the next call tries again.
    """

    def __init__(self, program: str, icon: Path, clicked: Callable[[Any], None]) -> None:
        self._program = program
        self._icon = icon
        self._clicked = clicked
        self._ids: dict[Hashable, int] = {}
        self._lock = asyncio.Lock()
        self._stack = AsyncExitStack()
        self._router: DBusRouter | None = None
        self._has_markup = False
        self._tasks = Tasks()

    async def connect(self) -> None:
        """Check whether a notification service responds."""
        async with self._lock:
            await self._ensure_connected()

    async def show(self, key: Hashable, notice: Notice) -> None:
        """Show a notification, and replace the previous one with the same key."""
        async with self._lock:
            await self._ensure_connected()
            replaces = self._ids.get(key, 0)
            message = notify_message(self._program, self._icon, notice, replaces, has_markup=self._has_markup)
            (self._ids[key],) = await self._call(message)

    async def withdraw(self, key: Hashable) -> None:
        """Close the notification with this key, if there is one."""
        async with self._lock:
            number = self._ids.pop(key, None)
            if number is not None:
                await self._call(new_method_call(_ADDRESS, "CloseNotification", "u", (number,)))

    async def show_count(self, count: int) -> None:
        """Show a badge on the program's icon in docks with Unity's launcher interface, such as Ubuntu's and KDE's."""
        # `setBadgeNumber` fails: Qt uses the program's name in an object path, in which D-Bus allows no hyphen.
        emitter = DBusAddress("/com/canonical/unity/launcherentry/1", interface=LAUNCHER)
        update = {"count": ("x", count), "count-visible": ("b", count > 0)}
        message = new_signal(emitter, "Update", "sa{sv}", (f"application://{self._program}.desktop", update))
        async with self._lock:
            if self._router is not None:
                with suppress(*_FAILURES):
                    await self._router.send(message)

    async def close(self) -> None:
        """Disconnect from the bus. Notifications that are shown stay."""
        await self._tasks.close()
        self._router = None
        stack, self._stack = self._stack, AsyncExitStack()
        with suppress(OSError, EOFError):
            await stack.aclose()

    async def _ensure_connected(self) -> None:
        if self._router is not None:
            return
        try:
            async with asyncio.timeout(_TIMEOUT_S):
                connection = await self._stack.enter_async_context(await open_dbus_connection(_bus_address()))
                self._router = router = await self._stack.enter_async_context(DBusRouter(connection))
        except _FAILURES as error:
            raise await self._disconnect(error) from None
        signals = MatchRule(type="signal", interface=NAME, path=PATH)
        signals_queue: asyncio.Queue[Message] = asyncio.Queue(_MAX_SIGNALS)
        self._stack.enter_context(router.filter(signals, queue=signals_queue))
        await self._call(message_bus.AddMatch(signals))
        (capabilities,) = await self._call(new_method_call(_ADDRESS, "GetCapabilities"))
        self._has_markup = "body-markup" in capabilities
        self._tasks.start(keep_running(lambda: self._handle_signals(signals_queue), "the notification service"))

    async def _call(self, message: Message) -> tuple[Any, ...]:
        """Call a method, and return its response."""
        try:
            if self._router is None:
                raise RouterClosed
            async with asyncio.timeout(_TIMEOUT_S):
                answer: tuple[Any, ...] = unwrap_msg(await self._router.send_and_get_reply(message))
        except _FAILURES as error:
            raise await self._disconnect(error) from None
        return answer

    async def _disconnect(self, error: Exception) -> NoServiceError:
        """Close the failed connection, and return an error with its reason."""
        await self.close()
        self._ids.clear()
        # Use the message of a D-Bus error without its name.
        texts = error.data[:1] if isinstance(error, DBusErrorResponse) else (str(error),)
        reason = "".join(map(str, texts)) or type(error).__name__
        if isinstance(error, FileNotFoundError):
            reason = "D-Bus is not running"
        return NoServiceError(f"This desktop shows no notifications: {reason}")

    async def _handle_signals(self, signals_queue: asyncio.Queue[Message]) -> None:
        """Handle clicks on notifications, and forget those that were closed."""
        while True:
            message = await signals_queue.get()
            key = next((key for key, number in self._ids.items() if message.body[:1] == (number,)), None)
            if key is None:
                continue  # the notification of another program
            match message.header.fields.get(HeaderFields.member), message.body:
                case "ActivationToken", (_number, str(token)):
                    # It comes right before the action, and Qt takes it from here when it activates a window.
                    os.environ["XDG_ACTIVATION_TOKEN"] = token
                case "ActionInvoked", _:
                    self._clicked(key)
                case "NotificationClosed", _:
                    del self._ids[key]


def notify_message(program: str, icon: Path, notice: Notice, replaces: int, *, has_markup: bool) -> Message:
    """Return the call that shows a notification.

    replaces:   number of the notification to replace, 0 for none
    has_markup: the service interprets markup, so text from a server must be escaped
    """
    hints = {
        "urgency": ("y", _URGENCIES[notice.urgency]),
        "desktop-entry": ("s", program),
        # Some desktops play their own sound otherwise.
        **({"sound-name": ("s", notice.sound)} if notice.sound else {"suppress-sound": ("b", True)}),
    }
    body = html.escape(notice.body, quote=False) if has_markup else notice.body
    arguments = ("Helios", replaces, icon.as_uri(), notice.title, body, [_CLICKED, "Open"], hints, -1)
    message: Message = new_method_call(_ADDRESS, "Notify", "susssasa{sv}i", arguments)
    return message


def _bus_address() -> str:
    """Return the address of the session bus. The default is that of systemd."""
    address = os.environ.get("DBUS_SESSION_BUS_ADDRESS")
    return address or f"unix:path={os.environ.get('XDG_RUNTIME_DIR', '/nowhere')}/bus"
