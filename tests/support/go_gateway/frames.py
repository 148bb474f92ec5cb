"""WebSocket framing that matches gorilla/websocket with the Go gateway's buffer sizes (wire.md §2)."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

BUFFER_BYTES: Final = 1024
UNBUFFERED_BYTES: Final = 2 * (BUFFER_BYTES + 14)
"""Size above which a write bypasses the buffer. gorilla's maximum header length is 14 bytes."""
_LONGEST_CONTROL: Final = 125


class Opcode(IntEnum):
    """The opcode of a frame."""

    CONTINUATION = 0
    TEXT = 1
    BINARY = 2
    CLOSE = 8
    PING = 9
    PONG = 10


@dataclass(frozen=True)
class ClientMessage:
    """A complete message, or a control frame."""

    opcode: Opcode
    payload: bytes


def frame(opcode: Opcode, payload: bytes = b"", *, is_final: bool = True) -> bytes:
    """Encode an unmasked server frame."""
    first = opcode | (0x80 if is_final else 0)
    length = len(payload)
    if length <= _LONGEST_CONTROL:
        return struct.pack("!BB", first, length) + payload
    if length < 1 << 16:
        return struct.pack("!BBH", first, 126, length) + payload
    return struct.pack("!BBQ", first, 127, length) + payload


def text_message(text: str) -> bytes:
    """Encode a text message, fragmenting it as the Go gateway does."""
    payload = text.encode()
    if len(payload) > UNBUFFERED_BYTES:
        return frame(Opcode.TEXT, payload, is_final=False) + frame(Opcode.CONTINUATION)
    parts = [payload[start : start + BUFFER_BYTES] for start in range(0, len(payload), BUFFER_BYTES)] or [b""]
    return b"".join(
        frame(Opcode.CONTINUATION if number else Opcode.TEXT, part, is_final=number == len(parts) - 1)
        for number, part in enumerate(parts)
    )


class FrameReader:
    """An incremental parser for client frames, which are assumed to be valid."""

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._message: bytearray | None = None
        self._opcode = Opcode.TEXT

    def feed(self, data: bytes) -> Iterator[ClientMessage]:
        """Buffer `data` and yield any complete messages."""
        self._buffer += data
        while (next_frame := self._next_frame()) is not None:
            opcode, is_final, payload = next_frame
            if opcode >= Opcode.CLOSE:
                yield ClientMessage(opcode, payload)
                continue
            if self._message is None:
                self._opcode, self._message = opcode, bytearray()
            self._message += payload
            if is_final:
                message = bytes(self._message)
                self._message = None
                yield ClientMessage(self._opcode, message)

    def _next_frame(self) -> tuple[Opcode, bool, bytes] | None:
        buffer = self._buffer
        if len(buffer) < 2:
            return None
        length = buffer[1] & 0x7F
        start = 2
        if length >= 126:
            width = 2 if length == 126 else 8
            length = int.from_bytes(buffer[2 : 2 + width], "big")
            start = 2 + width
        end = start + 4 + length
        if len(buffer) < end:
            return None
        mask = buffer[start : start + 4] * (length // 4 + 1)
        body = buffer[start + 4 : end]
        payload = (int.from_bytes(body, "big") ^ int.from_bytes(mask[:length], "big")).to_bytes(length, "big")
        opcode = Opcode(buffer[0] & 0x0F)
        is_final = bool(buffer[0] & 0x80)
        del buffer[:end]
        return opcode, is_final, payload
