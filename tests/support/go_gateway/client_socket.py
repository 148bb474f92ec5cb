"""Server side of a WebSocket connection to the fake Go gateway (wire.md §2, "Keepalive" and "Closing")."""

import asyncio
import json
from collections.abc import Callable
from datetime import datetime

from tests.support.go_gateway.frames import ClientMessage, FrameReader, Opcode, frame, text_message


class ClientSocket(asyncio.Protocol):
    """A protocol that takes over the connection from aiohttp to match the Go gateway byte for byte.

    With `is_hub_off`, it simulates a gateway whose hub is not running: it ignores input and sends nothing, not even a
    Close frame.

    Attributes:
        has_sent: Whether any message has been sent.
        is_closed: Set once the connection has closed.
    """

    def __init__(
        self,
        transport: asyncio.Transport,
        *,
        on_ping: Callable[[ClientSocket], None],
        on_left: Callable[[ClientSocket], None],
        is_hub_off: bool,
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._transport = transport
        self._on_ping = on_ping
        self._on_left = on_left
        self._is_hub_off = is_hub_off
        self._reader = FrameReader()
        self._opened_s = self._loop.time()
        self.has_sent = False
        self.is_closed = asyncio.Event()
        self._former = transport.get_protocol()
        transport.set_protocol(self)

    @property
    def age_s(self) -> float:
        """Seconds since the WebSocket upgrade."""
        return self._loop.time() - self._opened_s

    def send(self, text: str) -> None:
        """Send a message."""
        if not self._is_hub_off and not self._transport.is_closing():
            self._transport.write(text_message(text))
            self.has_sent = True

    def drop(self) -> None:
        """Close the connection without a Close frame: the client reports 1006."""
        if not self._transport.is_closing():
            self._transport.close()

    def abort(self) -> None:
        """Close the connection even if the client does not read the remaining data."""
        self._transport.abort()

    def data_received(self, data: bytes) -> None:
        """Handle received data. The real gateway disconnects without a reason if it cannot parse a message."""
        if self._is_hub_off or self._transport.is_closing():
            return
        try:
            for message in self._reader.feed(data):
                self._on_message(message)
        except ValueError:
            self.drop()

    def eof_received(self) -> None:
        """Handle the end of the stream; asyncio then closes the connection."""
        self._on_client_left()

    def connection_lost(self, exc: Exception | None) -> None:
        """Notify aiohttp."""
        self._former.connection_lost(exc)
        if exc is not None:
            self._on_client_left()
        self.is_closed.set()

    def _on_message(self, received: ClientMessage) -> None:
        match received.opcode:
            case Opcode.TEXT | Opcode.BINARY:
                message = json.loads(received.payload.decode("utf-8", "replace"))
                if "timestamp" in message:
                    datetime.fromisoformat(message["timestamp"])
                if message.get("type") == "ping":
                    self._on_ping(self)
            case Opcode.PING:
                self._transport.write(frame(Opcode.PONG, received.payload))
            case Opcode.CLOSE:
                self._transport.write(frame(Opcode.CLOSE, received.payload[:2]))
                self.drop()
                self._on_client_left()

    def _on_client_left(self) -> None:
        on_left, self._on_left = self._on_left, lambda _socket: None
        on_left(self)
