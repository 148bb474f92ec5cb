"""A fake desktop notification service on a private D-Bus session bus."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

from jeepney.bus_messages import MatchRule, message_bus
from jeepney.io.asyncio import DBusConnection, DBusRouter, Proxy, open_dbus_connection
from jeepney.low_level import HeaderFields, Message, MessageType
from jeepney.wrappers import DBusAddress, new_method_return, new_signal

from helios_desktop.qt.alerts.notification_service import LAUNCHER, NAME, PATH
from helios_system.tasks import in_background

DBUS_DAEMON = shutil.which("dbus-daemon")
_CONFIGURATION = """<busconfig><type>session</type><listen>unix:tmpdir=/tmp</listen><policy context="default">
<allow send_destination="*" eavesdrop="true"/><allow eavesdrop="true"/><allow own="*"/></policy></busconfig>"""
"""Bus configuration without service directories, so that the host's real services are never activated."""


class NotificationDaemon:
    """A notification service that records the requests it receives.

    Attributes:
        shown: The assigned ID and the arguments of each `Notify` call.
        closed: IDs of withdrawn notifications.
        badges: Launcher icon badge updates.
        reply: Hook that receives a call and its correct reply, and returns the replies to send.
    """

    def __init__(self, connection: DBusConnection, capabilities: list[str]) -> None:
        self.shown: list[tuple[int, tuple[Any, ...]]] = []
        self.closed: list[int] = []
        self.badges: list[tuple[Any, ...]] = []
        self.reply: Callable[[Message, Message], list[Message]] = lambda _call, correct: [correct]
        self._connection = connection
        self._capabilities = capabilities

    async def serve(self) -> None:
        """Answer calls until cancelled."""
        while True:
            message = await self._connection.receive()
            if message.header.message_type is not MessageType.method_call:
                if message.header.fields.get(HeaderFields.interface) == LAUNCHER:
                    self.badges.append(message.body)
                continue
            match message.header.fields[HeaderFields.member]:
                case "GetCapabilities":
                    answer = new_method_return(message, "as", (self._capabilities,))
                case "Notify":
                    number = message.body[1] or len(self.shown) + 1
                    self.shown.append((number, message.body))
                    answer = new_method_return(message, "u", (number,))
                case _:
                    self.closed.append(message.body[0])
                    answer = new_method_return(message)
            for reply in self.reply(message, answer):
                await self._connection.send(reply)

    async def emit_signal(self, member: str, signature: str, *body: Any) -> None:
        """Send a signal."""
        await self._connection.send(new_signal(DBusAddress(PATH, interface=NAME), member, signature, body))


@asynccontextmanager
async def session_bus(folder: Path) -> AsyncIterator[str]:
    """Start an empty session bus and yield its address."""
    assert DBUS_DAEMON is not None
    configuration = folder / "bus.conf"
    configuration.write_text(_CONFIGURATION)
    arguments = (f"--config-file={configuration}", "--nofork", "--nopidfile", "--print-address")
    process = await asyncio.create_subprocess_exec(DBUS_DAEMON, *arguments, stdout=asyncio.subprocess.PIPE)
    assert process.stdout is not None
    try:
        yield (await process.stdout.readline()).decode().strip()
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.wait()


@asynccontextmanager
async def notification_daemon(address: str, *capabilities: str) -> AsyncIterator[NotificationDaemon]:
    """Run a `NotificationDaemon` on the bus at `address`."""
    async with await open_dbus_connection(address) as connection:
        async with DBusRouter(connection) as router:
            await Proxy(message_bus, router).RequestName(NAME)
            await Proxy(message_bus, router).AddMatch(MatchRule(type="signal", interface=LAUNCHER))
        daemon = NotificationDaemon(connection, list(capabilities))
        async with in_background(daemon.serve(), "serving"):
            yield daemon
