"""One client: its WebSocket, the queue of what it has not been sent yet, and the coroutine that sends it."""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from aiohttp import WSMsgType, web

from helios_gateway.backend import Audience
from helios_protocol.topics import ALL_TOPICS, Topic

_MAX_REASON_BYTES: Final = 123
"""A control frame has at most 125 bytes, of which two are the code (RFC 6455 §5.5)."""


@dataclass(slots=True, eq=False)
class Client:
    """A connected client. Only `write` waits for it, so it delays nobody. Times are those of `time.monotonic`.

    Attributes:
        socket: The client's WebSocket.
        transport: The connection below the socket, which is aborted if the client does not close it.
        audience: The node or the stream that the client watches.
        port_node: The node of the port that the client connected to; "" if the port serves all nodes of a real cluster.
        sid: The id of the login session.
        topics: The current subscription.
        prev: The number of the last message for this client, even if the message was dropped; 0 if there was none.
        unsent_bytes: The size of the queue. `Channel` drops messages while it is above the limit.
        lost: How many messages were dropped, and not reported yet.
        lagging_since_s: When the first of the `lost` messages was dropped.
        pinged_s: When the last ping was queued; at first, when the client connected.
        awaits_pong: Whether the last ping has no response yet.
        closing: The close code and the reason; None until `end` is called.
    """

    socket: web.WebSocketResponse
    transport: asyncio.Transport
    audience: Audience
    port_node: str
    sid: str
    topics: frozenset[Topic] = ALL_TOPICS
    prev: int = 0
    unsent_bytes: int = 0
    lost: int = 0
    lagging_since_s: float = 0.0
    pinged_s: float = field(default_factory=time.monotonic)
    awaits_pong: bool = False
    closing: tuple[int, bytes] | None = None
    _queue: asyncio.Queue[tuple[bytes, WSMsgType] | None] = field(default_factory=asyncio.Queue)

    def put(self, payload: bytes, kind: WSMsgType = WSMsgType.TEXT) -> None:
        """Queue a WebSocket frame for `write`, and add it to `unsent_bytes`. Neither waits nor checks a limit."""
        self.unsent_bytes += len(payload)
        self._queue.put_nowait((payload, kind))

    async def write(self) -> None:
        """Send queued frames to the client's socket, and wait for more, until `end` is called or sending fails.

        Run this once per client, concurrently with reading the socket. An `OSError` is not raised.
        """
        with suppress(OSError):
            while (frame := await self._queue.get()) is not None:
                self.unsent_bytes -= len(frame[0])
                await self.socket.send_frame(*frame)

    def end(self, code: int, reason: str, grace_s: float) -> tuple[int, bytes]:
        """Let `write` return after the queued frames. Only the first call has an effect.

        Args:
            code: The WebSocket close code.
            reason: The text for the close frame, such as "token expired". It is cut to 123 bytes.
            grace_s: The connection is aborted if it is still open after this time.

        Returns:
            The code and the encoded reason of the first call. No close frame is sent here.
        """
        if self.closing is None:
            self.closing = code, reason.encode()[:_MAX_REASON_BYTES].decode(errors="ignore").encode()
            self._queue.put_nowait(None)
            asyncio.get_running_loop().call_later(grace_s, _abort, self.transport)
        return self.closing


def _abort(transport: asyncio.Transport) -> None:
    # WORKAROUND(Python 3.11): asyncio raises AttributeError for some transports that are already closed.
    # Remove this function when no supported version does.
    with suppress(AttributeError):
        transport.abort()
