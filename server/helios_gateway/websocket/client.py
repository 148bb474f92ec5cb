"""Per-client WebSocket state, send queue and writer coroutine."""

import asyncio
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from aiohttp import WSMsgType, web

from helios_gateway.backend import Audience
from helios_protocol.topics import ALL_TOPICS, Topic

_MAX_REASON_BYTES: Final = 123
"""Maximum close reason length: a control frame holds 125 bytes, two of which are the code (RFC 6455 §5.5)."""


@dataclass(slots=True, eq=False)
class Client:
    """A connected WebSocket client and its send queue.

    Only `write` waits on the socket, so a slow client cannot delay others. Times come from `time.monotonic`.

    Attributes:
        socket: The client's WebSocket.
        transport: The underlying connection, which is aborted if the client does not close it.
        audience: The node or stream that the client monitors.
        port_node: The node served by the client's port, or "" if the port serves all nodes of a real cluster.
        sid: The login session ID.
        topics: The subscribed topics.
        prev: The sequence number of the last message for this client, even if it was dropped. Initially 0.
        unsent_bytes: The queue size. New messages are dropped while it is above the limit.
        lost: The number of dropped messages not yet reported to the client.
        lagging_since_s: The time at which the first of the `lost` messages was dropped.
        pinged_s: The time at which the last ping was queued. Initially the connection time.
        awaits_pong: Whether the last ping is still unanswered.
        closing: The close code and reason, or None until `end` is called.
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
        """Add a frame to the send queue, without blocking or enforcing the queue's size limit."""
        self.unsent_bytes += len(payload)
        self._queue.put_nowait((payload, kind))

    async def write(self) -> None:
        """Send queued frames until the send queue is closed (see `end`) and flushed, or sending fails.

        Run this once per client, concurrently with reading the socket. `OSError` is suppressed.
        """
        with suppress(OSError):
            while (frame := await self._queue.get()) is not None:
                self.unsent_bytes -= len(frame[0])
                await self.socket.send_frame(*frame)

    def end(self, code: int, reason: str, grace_s: float) -> tuple[int, bytes]:
        """Close the send queue, so that sending stops once it is flushed. Only the first call has an effect.

        Args:
            code: The WebSocket close code.
            reason: The text for the close frame, such as "token expired". Truncated to 123 bytes.
            grace_s: The connection is aborted if it is still open after this time.

        Returns:
            The code and the encoded reason for the close frame, which the caller must send. Repeated calls return the
            values from the first call.
        """
        if self.closing is None:
            self.closing = code, reason.encode()[:_MAX_REASON_BYTES].decode(errors="ignore").encode()
            self._queue.put_nowait(None)
            asyncio.get_running_loop().call_later(grace_s, _abort, self.transport)
        return self.closing


def _abort(transport: asyncio.Transport) -> None:
    # WORKAROUND(Python 3.14.0): asyncio raises AttributeError for some transports that are already closed.
    # Remove this function when Python 3.15 is required.
    # https://github.com/python/cpython/issues/156512
    with suppress(AttributeError):
        transport.abort()
