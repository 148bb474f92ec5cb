"""WebSocket frames that the server sends (RFC 6455 §5.2), and the envelope of the messages in them.

Server frames are not masked, and compression (permessage-deflate, RFC 7692) uses no context takeover. So the same bytes
can be sent to many clients.
"""

import re
import zlib
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from aiohttp import hdrs, web

from helios_desktop.core.model.json_codec import encode
from helios_desktop.core.model.timestamps import format_timestamp
from helios_desktop.core.model.topics import Topic, topic_of

GOING_AWAY: Final = 1001
PROTOCOL_ERROR: Final = 1002
INVALID_DATA: Final = 1007
"""A text that is not valid UTF-8, or cannot be decompressed."""
TOO_BIG: Final = 1009
TOKEN_EXPIRED: Final = 4401
"""Like HTTP 401: log in again."""
TOKEN_REVOKED: Final = 4403
"""Like HTTP 403: after a logout or a revocation, or if the account was disabled or its role has changed."""
NODE_REMOVED: Final = 4404
TOO_SLOW: Final = 4408
"""The client read so slowly that messages were dropped."""
NO_PONG: Final = 4409
TOO_MANY: Final = 4429
"""The client exceeded its message rate."""
FLUSH_MARKER: Final = b"\x00\x00\xff\xff"
"""The end of flushed data, which compressed messages leave out (RFC 7692 §7.2.1)."""
_TEXT: Final = 0x81
_DEFLATED_TEXT: Final = 0xC1
"""With the bit RSV1 (RFC 7692 §6)."""
_CLOSE: Final = 0x88
_PING: Final = 0x89
_PONG: Final = 0x8A
MIN_COMPRESSED_BYTES: Final = 256
"""Shorter messages are not compressed, because they would hardly shrink."""
_WINDOW_BITS: Final = 12
"""A window of 4 KiB holds most messages. zlib's default of 15 bits takes ten times as long, to clear unused memory."""
_MEMORY_LEVEL: Final = 5
_LEVEL: Final = 6
_COMPRESSION_EXTENSION: Final = "permessage-deflate"
COMPRESSION_RESPONSE: Final = (
    f"{_COMPRESSION_EXTENSION}; server_no_context_takeover; client_no_context_takeover; "
    f"server_max_window_bits={_WINDOW_BITS}"
)
"""The response to an offer that `is_compression_offered` accepts."""
_REPORTED: Final = frozenset({"status", "status_update", "error", "pong"})
"""What a real node reports itself. All other messages about a real cluster are inferred from that."""
_PER_SHARED_MESSAGE: Final = 1_000_000
"""How many numbers each message of a shared stream has. What a gateway sends on its own gets one of the upper half."""
_BITS: Final = re.compile(r"[89]|1[0-5]", re.ASCII)


def text_frame(payload: bytes) -> bytes:
    """Return a frame that contains a complete text message."""
    return _data_frame(_TEXT, payload)


def deflated_text_frame(payload: bytes) -> bytes:
    """Return a frame that contains a complete text message, compressed."""
    return _data_frame(_DEFLATED_TEXT, payload)


def ping_frame() -> bytes:
    """Return a ping without payload."""
    return bytes((_PING, 0))


def pong_frame(payload: bytes) -> bytes:
    """Return the response to a ping, with the same payload (at most 125 bytes)."""
    return bytes((_PONG, len(payload))) + payload


def close_frame(code: int, reason: str = "") -> bytes:
    """Return a close frame; code 0 creates an empty one. The reason is truncated to the size of a control frame."""
    if not code:
        return bytes((_CLOSE, 0))
    text = reason.encode()[:123].decode("utf-8", "ignore").encode()
    return bytes((_CLOSE, len(text) + 2)) + code.to_bytes(2, "big") + text


def _data_frame(first: int, payload: bytes) -> bytes:
    size = len(payload)
    if size < 126:
        return bytes((first, size)) + payload
    if size < 65_536:
        return bytes((first, 126)) + size.to_bytes(2, "big") + payload
    return bytes((first, 127)) + size.to_bytes(8, "big") + payload


class EncodedMessage(NamedTuple):
    """An encoded message without its `prev`, which differs between clients. Topic None means all subscriptions."""

    topic: Topic | None
    seq: int
    head: bytes

    def text(self, prev: int) -> bytes:
        """Return the complete message for clients whose previous message is `prev` (0: none)."""
        return b"%b%d}" % (self.head, prev)


class Envelopes:
    """Numbers and encodes the messages of one run of the gateway.

    If several gateways share a stream, their messages have the same numbers. They begin with the number of the message
    in the stream, and `boot` identifies the stream. So a client can resume at any of them.

    boot:         identifies the run
    last:         number of the newest message
    is_simulated: sent as `simulated` in each message; those about a real cluster are marked as `inferred` if they are
    """

    def __init__(self, boot: str, now_ns: Callable[[], int], *, is_simulated: bool = False) -> None:
        self.last = 0
        self._published = 0
        """The number of the newest message to all clients."""
        self._now_ns = now_ns
        self._shared_ns: int | None = None
        self._is_simulated = is_simulated
        self._set_boot(boot)

    def _set_boot(self, boot: str) -> None:
        self.boot = boot
        # Encoded once, so that the mark of a simulation costs nothing per message.
        self._boot = encode(boot) + b',"simulated":' + encode(self._is_simulated)
        self._inferred = self._boot if self._is_simulated else self._boot + b',"inferred":true'

    def begin_shared(self, stream: str, number: int, at_ns: int) -> None:
        """Number the following messages as those that follow from this message of a stream, until `end_shared`."""
        if stream != self.boot:
            self._set_boot(stream)
        self._published = self.last = number * _PER_SHARED_MESSAGE
        self._shared_ns = at_ns

    def end_shared(self) -> None:
        """Continue with messages that only this gateway sends."""
        self._published = self.last = self._published - self._published % _PER_SHARED_MESSAGE + _PER_SHARED_MESSAGE // 2
        self._shared_ns = None

    def has_reached(self, seq: int) -> bool:
        """Return whether a message with this number can exist, also if another gateway with the same stream sent it."""
        return seq <= self.last or seq // _PER_SHARED_MESSAGE <= self._published // _PER_SHARED_MESSAGE > 0

    def wrap(self, message_type: str, body: Any, after: int | None = None) -> EncodedMessage:
        """Encode a message up to its `prev`. If `body` is None, `data` is left out, as in `pong`.

        after: the number of the client's last message, if only one client gets this one. Others may get the same number
        """
        if after is None:
            self._published = self.last + 1
        seq = self._published if after is None else max(self._published, after) + 1
        if after is None or self._shared_ns is None:
            # All gateways must use the same numbers for what follows from a shared message, whatever each client gets.
            self.last = max(self.last, seq)
        data = b"" if body is None else b',"data":' + encode(body)
        head = b'{"type":"%b","timestamp":"%b"%b,"boot":%b,"seq":%d,"prev":' % (
            message_type.encode(),
            format_timestamp(self._shared_ns or self._now_ns(), 6).encode(),
            data,
            self._boot if message_type in _REPORTED else self._inferred,
            seq,
        )
        return EncodedMessage(topic_of(message_type), seq, head)


def is_compression_offered(request: web.BaseRequest) -> bool:
    """Return whether the client offers permessage-deflate with supported parameters.

    One of several offers is enough (§5).
    """
    offers = ",".join(request.headers.getall(hdrs.SEC_WEBSOCKET_EXTENSIONS, [])).split(",")
    return any(_is_acceptable_offer(offer) for offer in offers)


def compressed_frame(text: bytes) -> bytes:
    """Return a frame with a text message, compressed if it is long enough. RSV1 marks compressed messages (§6)."""
    if len(text) < MIN_COMPRESSED_BYTES:
        return text_frame(text)
    compressor = zlib.compressobj(_LEVEL, zlib.DEFLATED, -_WINDOW_BITS, _MEMORY_LEVEL)
    compressed = compressor.compress(text) + compressor.flush(zlib.Z_SYNC_FLUSH)
    return deflated_text_frame(compressed.removesuffix(FLUSH_MARKER))


def _is_acceptable_offer(offer: str) -> bool:
    """Return whether an offer is valid. An unknown, repeated or invalid parameter declines it (§7)."""
    name, *parameters = (part.strip() for part in offer.split(";"))
    if name.lower() != _COMPRESSION_EXTENSION:
        return False
    seen: set[str] = set()
    for parameter in parameters:
        key, equals, quoted = (part.strip() for part in parameter.partition("="))
        value = quoted.removeprefix('"').removesuffix('"')
        match key:
            case "server_no_context_takeover" | "client_no_context_takeover":
                is_valid = not equals
            case "client_max_window_bits":
                is_valid = not equals or _BITS.fullmatch(value) is not None
            case "server_max_window_bits":
                is_valid = _BITS.fullmatch(value) is not None and int(value) >= _WINDOW_BITS
            case _:
                is_valid = False
        if not is_valid or key in seen:
            return False
        seen.add(key)
    return True
