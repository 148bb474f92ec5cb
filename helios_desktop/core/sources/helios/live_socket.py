"""An open WebSocket to a gateway: sending, receiving and closing."""

import asyncio
import contextlib
from collections.abc import Iterator, MutableMapping
from dataclasses import dataclass, field
from typing import Final
from weakref import WeakKeyDictionary

import aiohttp

from helios_desktop.core.model.observation import (
    Cause,
)
from helios_desktop.core.sources.helios.client import (
    CLOSE_TIMEOUT_S,
    TOO_BIG,
    GatewayClient,
)
from helios_desktop.core.sources.helios.codec import is_batch, split_frame
from helios_desktop.core.sources.helios.subscription_check import SubscriptionCheck
from helios_desktop.core.sources.helios.topic_filter import TopicFilter
from helios_desktop.core.sources.net.failures import Failure, detail_of
from helios_protocol.timestamps import EpochNs

SEND_TIMEOUT_S: Final = 10.0
_CAUSES: Final = {
    4401: Cause.LOGIN_EXPIRED,
    4403: Cause.REVOKED,
    4408: Cause.TOO_SLOW,
    4426: Cause.UPDATE_NEEDED,
    4429: Cause.TOO_MANY,
}
"""Failure causes for the demo gateway's WebSocket close codes.

All other codes, including 1001 (Going Away), map to `SERVER_CLOSED`.
"""


@dataclass(slots=True)
class FrameHabits:
    """Whether any of a gateway's frames was binary instead of text, and whether any had several messages."""

    is_binary: bool = False
    is_batched: bool = False


@dataclass(slots=True)
class LiveSocket:
    """A session's open WebSocket, and its replacement during a token renewal.

    Attributes:
        epoch: The socket's ID in the `Connection` state machine. A replacement socket keeps the same ID.
        ws: The socket in use.
        opened_ns: Time at which the socket opened.
        is_relay: Whether the server is a relay, which forwards its own observations of a cluster.
        has_message: Whether a message has been received.
        habits: Receives the unusual kinds of frames.
        last_text: The last message forwarded to the monitor, or "". Provides the position to resume from.
        topic_filter: Drops the messages of topics that are turned off.
        subscription_check: Detects that the gateway keeps sending such messages.
        successor: The socket that will replace `ws` (see `SocketRenewal`), or None.
        unread: Messages not yet read from each socket's latest frame. One frame can contain several messages.
        closing: Lock that serializes `close` calls.
    """

    epoch: int
    ws: aiohttp.ClientWebSocketResponse
    opened_ns: EpochNs
    is_relay: bool = False
    has_message: bool = False
    habits: FrameHabits = field(default_factory=FrameHabits)
    last_text: str = ""
    topic_filter: TopicFilter = field(default_factory=TopicFilter)
    subscription_check: SubscriptionCheck = field(default_factory=SubscriptionCheck)
    successor: aiohttp.ClientWebSocketResponse | None = None
    unread: MutableMapping[aiohttp.ClientWebSocketResponse, Iterator[str]] = field(default_factory=WeakKeyDictionary)
    closing: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def send(self, text: str) -> None:
        """Send a text frame. On failure, close the socket so that the read loop exits."""
        try:
            async with asyncio.timeout(SEND_TIMEOUT_S):
                await self.ws.send_str(text)
        except ConnectionResetError:
            # The reader still has to receive the last messages and the close code; closing would discard them.
            return
        except aiohttp.ClientError, OSError:
            await self.close()

    async def close(self) -> None:
        """Close the socket and any replacement, with a timeout of `2 * CLOSE_TIMEOUT_S`. Safe to call repeatedly."""
        async with self.closing:
            await asyncio.gather(*(close_quietly(ws) for ws in (self.ws, self.successor) if ws is not None))

    async def receive(self, ws: aiohttp.ClientWebSocketResponse, gateway: GatewayClient) -> str | aiohttp.WSMessage:
        """Wait for the next message on a socket.

        Args:
            ws: `self.ws` or `self.successor`.
            gateway: Redacts the secrets in the message.

        Returns:
            The message text or, if the socket has closed, aiohttp's close or error frame (see `close_reason`).
        """
        while True:
            messages = self.unread.get(ws)
            if messages is not None:
                message = next(messages, None)
                if message is not None:
                    return gateway.without_secrets(message)

            try:
                frame = await ws.receive()
            except ConnectionResetError:
                continue  # aiohttp could not answer a buffered ping, because the socket is closing
            if frame.type not in {aiohttp.WSMsgType.TEXT, aiohttp.WSMsgType.BINARY}:
                return frame
            text = frame.data if isinstance(frame.data, str) else frame.data.decode("utf-8", "replace")
            if self.is_relay:
                return gateway.redactor.data(text)
            self.habits.is_binary |= isinstance(frame.data, bytes)
            self.habits.is_batched = self.habits.is_batched or is_batch(text)
            self.unread[ws] = split_frame(text)

    def close_reason(self, last: aiohttp.WSMessage) -> Failure:
        """Convert the socket's final close or error frame to a `Failure`."""
        if last.type is aiohttp.WSMsgType.CLOSE:
            text = f"close code {last.data}"
            if last.extra:
                text += f": {last.extra}"
            if last.data == aiohttp.WSCloseCode.POLICY_VIOLATION and not self.has_message:
                return Failure(Cause.BAD_CREDENTIALS, detail_of(text))  # many servers check the token after the upgrade
            return Failure(_CAUSES.get(last.data, Cause.SERVER_CLOSED), detail_of(text))
        if last.type is not aiohttp.WSMsgType.ERROR:
            return Failure(Cause.SERVER_CLOSED, f"closed without a reason (code {self.ws.close_code})")
        if isinstance(last.data, aiohttp.WebSocketError) and last.data.code == aiohttp.WSCloseCode.MESSAGE_TOO_BIG:
            return Failure(Cause.MESSAGE_TOO_BIG, TOO_BIG)
        return Failure(Cause.SERVER_CLOSED, detail_of(f"invalid message: {last.data}"))


async def close_quietly(ws: aiohttp.ClientWebSocketResponse) -> None:
    """Close a WebSocket with a timeout, and ignore errors."""
    with contextlib.suppress(aiohttp.ClientError, OSError):
        async with asyncio.timeout(2 * CLOSE_TIMEOUT_S):
            await ws.close()
