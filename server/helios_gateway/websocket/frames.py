"""WebSocket frames that the server sends (RFC 6455 §5.2), their close codes and their compression.

Server frames are not masked, and compression (permessage-deflate, RFC 7692) uses no context takeover. So the same bytes
can be sent to many clients.
"""

import re
import zlib
from typing import Final

from aiohttp import hdrs, web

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
UPDATE_NEEDED: Final = 4426
"""Like HTTP 426: the client is too old for the observations of this version."""
TOO_MANY: Final = 4429
"""The client exceeded its message rate."""
_FLUSH_MARKER: Final = b"\x00\x00\xff\xff"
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
_BITS: Final = re.compile(r"[89]|1[0-5]", re.ASCII)


def text_frame(payload: bytes) -> bytes:
    """Return a frame that contains a complete text message."""
    return _data_frame(_TEXT, payload)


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
    return _data_frame(_DEFLATED_TEXT, compressed.removesuffix(_FLUSH_MARKER))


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
