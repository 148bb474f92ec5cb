"""Replace a WebSocket with one that uses a renewed token, without losing or repeating a message.

Some gateways close a socket when its token expires. The `Connection` state machine does not see the switch.
"""

import asyncio
import logging
from collections.abc import Callable

import aiohttp

from helios_desktop.core.model.observation import (
    Cause,
    Phase,
)
from helios_desktop.core.sources.helios.client import (
    GatewayClient,
)
from helios_desktop.core.sources.helios.connection import Connection
from helios_desktop.core.sources.helios.effects import (
    parse_resume_cursor,
)
from helios_desktop.core.sources.helios.live_socket import LiveSocket, close_quietly
from helios_desktop.core.sources.helios.stream_merger import MAX_WAITING_BYTES, StreamMerger
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S, RECEIVE_TIMEOUT_S
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.source import SessionOptions
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import EpochNs
from helios_system.timeouts import wait_at_most

_log = logging.getLogger(__name__)


class SocketRenewal:
    """The renewals of one `LiveSocket`.

    After `start`, read the old socket until it closes or `has_caught_up`, and then call `switch`.

    Args:
        socket: The socket to renew.
        connection: Supplies the current token and topics.
        gateway: Opens the replacement.
        group: Runs the background tasks.
        options: The session's name and clock.
        on_request: Called with the socket and the `subscribe` frame that its replacement is sent.
    """

    def __init__(
        self,
        socket: LiveSocket,
        connection: Connection,
        gateway: GatewayClient,
        group: asyncio.TaskGroup,
        options: SessionOptions,
        *,
        on_request: Callable[[LiveSocket, str], None],
    ) -> None:
        self._socket = socket
        self._connection = connection
        self._gateway = gateway
        self._group: asyncio.TaskGroup = group
        self._options = options
        self._on_request = on_request

        self._task: asyncio.Task[None] | None = None
        self._merger: StreamMerger | None = None
        """Merges the two streams of the latest renewal. None if there was no renewal or it failed."""
        self._is_ready = asyncio.Event()
        """Set while the replacement is open and has delivered a message."""

    def start(self) -> None:
        """Open the replacement, unless a renewal is in progress or the stream can resume after a reconnect."""
        socket = self._socket
        can_resume = socket.is_relay or parse_resume_cursor(socket.last_text) is not None
        if self._task is None and self._connection.phase is Phase.LIVE and not can_resume:
            self._merger = StreamMerger()
            self._task = self._group.create_task(self._read_successor(self._merger))

    def is_new(self, text: str, at_ns: EpochNs) -> bool:
        """Return whether to forward a message. After a switch, the old socket may have delivered it already."""
        return self._merger is None or self._task is not None or self._merger.is_new(text, at_ns)

    def has_caught_up(self, text: str, at_ns: EpochNs) -> bool:
        """Note a message from the socket in use, and return whether it is time to `switch`."""
        return self._merger is not None and self._task is not None and self._merger.add_old(text, at_ns)

    async def switch(self) -> list[str] | None:
        """Switch to the replacement and return its buffered messages, or return None if none is ready."""
        if self._task is not None:
            # A gateway may close the old socket as it accepts the new one. A longer wait would hide a gap.
            await wait_at_most(MIN_SOCKET_AGE_S, self._is_ready.wait())

        socket = self._socket
        successor = socket.successor
        merger = self._merger
        if self._task is None or merger is None:
            return None

        self._task.cancel()
        await asyncio.wait({self._task})
        if successor is None or not self._is_ready.is_set() or not self._connection.is_current(socket.epoch):
            return None

        self._group.create_task(close_quietly(socket.ws))
        socket.ws = successor
        self._end()
        return merger.switch(self._options.now_ns())

    def _end(self) -> None:
        self._socket.successor = None
        self._task = None
        self._is_ready.clear()

    async def _read_successor(self, merger: StreamMerger) -> None:
        """Open the replacement and buffer its messages until the switch. On failure, keep the old socket."""
        socket = self._socket
        cause = Cause.SERVER_CLOSED
        try:
            ws = await self._gateway.open_socket(self._connection.token, "")
            socket.successor = ws
            async with asyncio.timeout(RECEIVE_TIMEOUT_S) as silence:
                request = subscribe_frame(self._connection.topics)
                if self._connection.is_current(socket.epoch):
                    self._on_request(socket, request)
                await ws.send_str(request)
                await ws.send_str(PING_FRAME)
                while isinstance(text := await socket.receive(ws, self._gateway), str):
                    merger.add_new(text, self._options.now_ns())
                    if merger.waiting_bytes > MAX_WAITING_BYTES:
                        cause = Cause.TOO_SLOW
                        break
                    if not self._is_ready.is_set():
                        silence.reschedule(None)
                        self._is_ready.set()
                        await socket.send(PING_FRAME)  # the pong follows any messages unique to the old socket
                    await asyncio.sleep(0)
        except CallError as error:
            cause = error.failure.cause
        except aiohttp.ClientError, OSError:
            cause = Cause.UNREACHABLE

        _log.warning("%s: the socket with the renewed token failed (cause: %s)", self._options.name, cause)
        successor = socket.successor
        self._end()
        self._merger = None
        if successor is not None:
            await close_quietly(successor)
