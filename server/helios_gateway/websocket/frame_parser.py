"""Passes the data of clients to the sans-IO parser of `websockets`, and joins their fragments to messages.

aiohttp's own parser accepts unmasked frames, a new message within a fragmented one, and reserved close codes. Each
message is reported in the same iteration of the event loop in which it arrived, unless a client sends so much that
others would have to wait.
"""

import asyncio
import logging
import zlib
from collections import deque
from collections.abc import Callable
from typing import Final, cast

from websockets.exceptions import PayloadTooBig
from websockets.extensions.permessage_deflate import PerMessageDeflate
from websockets.frames import CloseCode, Frame, Opcode
from websockets.protocol import Protocol, Side

from helios_gateway.websocket.frames import INVALID_DATA, TOO_BIG

_MAX_SLICE_S: Final = 0.001
"""Time limit for parsing the data of one client before others have their turn. A ping takes about 15 µs."""
_CHUNK_BYTES: Final = 256
"""How much is parsed between two checks of that limit: at most 42 frames."""
_MAX_FRAGMENTS: Final = 1024
"""Per message. The size limit does not stop empty fragments."""
_CONTROL_OPCODES: Final = frozenset({Opcode.CLOSE, Opcode.PING, Opcode.PONG})

# The parser would log the content of frames, and a traceback for some hostile ones.
_parser_log = logging.getLogger(f"{__name__}.websockets")
_parser_log.setLevel(logging.CRITICAL)


class ProtocolError(Exception):
    """The connection must be closed, with this code and reason."""

    def __init__(self, code: int, reason: str) -> None:
        super().__init__(reason)
        self.code = code
        self.reason = reason


class ParseQueue:
    """Clients with unparsed data. In each iteration of the event loop, one of them has its turn."""

    def __init__(self) -> None:
        self._parsers: deque[FrameParser] = deque()

    def add(self, parser: "FrameParser") -> None:
        """Call `parser.parse_more` until it returns False."""
        self._parsers.append(parser)
        if len(self._parsers) == 1:
            asyncio.get_running_loop().call_soon(self._parse_next)

    def _parse_next(self) -> None:
        try:
            if self._parsers[0].parse_more():
                self._parsers.append(self._parsers[0])
        finally:
            self._parsers.popleft()
            if self._parsers:
                asyncio.get_running_loop().call_soon(self._parse_next)


class FrameParser:
    """Parses the frames of one client. Pass it to aiohttp's `set_parser`.

    transport:     paused while data waits in `queue`
    on_frame:      called with each complete message and each control frame; also with CONT for each fragment
                   but the last, because every frame takes time; a close frame is validated, and is the last one; if the
                   callback raises `ProtocolError`, parsing stops
    on_error:      called once, with close code and reason, if the client violates the protocol; further data is
                   discarded
    on_disconnect: called when the connection is closed: from then on, writing to the transport raises an error in
                   uvloop
    ended:         done when the connection is closed
    """

    def __init__(
        self,
        transport: asyncio.Transport,
        queue: ParseQueue,
        max_bytes: int,
        on_frame: Callable[[Opcode, bytes], None],
        on_error: Callable[[int, str], None],
        on_disconnect: Callable[[], None],
        *,
        is_deflating: bool = False,
    ) -> None:
        self._transport = transport
        self._queue = queue
        self._is_queued = False
        self._max_bytes = max_bytes
        self._on_frame = on_frame
        self._on_error = on_error
        self._on_disconnect = on_disconnect
        self._protocol = Protocol(Side.SERVER, max_size=max_bytes, logger=_parser_log)
        self._protocol.extensions = [_LimitedDeflate(max_bytes)] if is_deflating else []
        self._is_stopped = False
        self._unread = bytearray()
        self._opcode = Opcode.TEXT
        """The opcode of the first fragment of the current message."""
        self._message = bytearray()
        self._fragments = 0
        self.ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def feed_data(self, data: bytes | bytearray | memoryview) -> tuple[bool, bytes]:
        """Parse data. The return value means that the parser continues, and that no data is left over."""
        if self._is_stopped:
            return False, b""
        self._unread += data
        if not self._is_queued and self._parse_slice():
            self._is_queued = True
            self._queue.add(self)
        if self._is_queued and not self._transport.is_closing():
            self._transport.pause_reading()
        return False, b""

    def parse_more(self) -> bool:
        """Parse waiting data, and return whether there is more."""
        self._is_queued = self._parse_slice()
        if not self._is_queued and not self._transport.is_closing():
            self._transport.resume_reading()
        return self._is_queued

    def feed_eof(self) -> None:
        """Handle the end of the connection."""
        self._stop()
        self._on_disconnect()
        if not self.ended.done():
            self.ended.set_result(None)

    def _parse_slice(self) -> bool:
        """Parse frames for a limited time, and return whether there may be more."""
        now_s = asyncio.get_running_loop().time
        end_s = now_s() + _MAX_SLICE_S
        try:
            while self._unread:
                if now_s() > end_s:
                    return True
                self._parse_chunk()
        except ProtocolError as error:
            self._stop()
            self._on_error(error.code, error.reason)
        return False

    def _stop(self) -> None:
        self._is_stopped = True
        self._unread.clear()
        self._message.clear()
        self._protocol.fail(CloseCode.ABNORMAL_CLOSURE)  # this frees its buffer

    def _parse_chunk(self) -> None:
        protocol = self._protocol
        protocol.receive_data(bytes(self._unread[:_CHUNK_BYTES]))
        del self._unread[:_CHUNK_BYTES]
        # Its pongs and close frames are discarded: the gateway sends its own, within its limits.
        protocol.data_to_send()
        for frame in cast("list[Frame]", protocol.events_received()):
            self._handle_frame(frame)
        if protocol.parser_exc is None or protocol.close_sent is None:
            return
        if isinstance(protocol.parser_exc.__cause__, zlib.error):
            raise ProtocolError(INVALID_DATA, "invalid compressed data")
        if protocol.close_sent.code == TOO_BIG:
            raise ProtocolError(TOO_BIG, f"message too large: at most {self._max_bytes} bytes are allowed")
        raise ProtocolError(protocol.close_sent.code, protocol.close_sent.reason)

    def _handle_frame(self, frame: Frame) -> None:
        if frame.opcode in _CONTROL_OPCODES:
            if frame.opcode is Opcode.CLOSE:
                self._stop()
            self._on_frame(frame.opcode, bytes(frame.data))
            return
        if frame.opcode is not Opcode.CONT:
            self._opcode, self._fragments = frame.opcode, 0
        self._message += frame.data
        self._fragments += 1
        if self._fragments > _MAX_FRAGMENTS:
            raise ProtocolError(TOO_BIG, f"too many fragments: at most {_MAX_FRAGMENTS} are allowed")
        if not frame.fin:
            self._on_frame(Opcode.CONT, b"")
            return
        message = bytes(self._message)
        self._message.clear()
        if self._opcode is Opcode.TEXT:
            _check_text(message)
        self._on_frame(self._opcode, message)


class _LimitedDeflate(PerMessageDeflate):
    """Decompression without context takeover, which also limits the compressed size of a message.

    `websockets` limits only the decompressed size, and zlib keeps everything that follows the end of its data.
    """

    def __init__(self, max_bytes: int) -> None:
        super().__init__(True, True, zlib.MAX_WBITS, zlib.MAX_WBITS)
        self._max_bytes = max_bytes
        self._size = 0

    def decode(self, frame: Frame, *, max_size: int | None = None) -> Frame:
        if frame.opcode not in _CONTROL_OPCODES:
            self._size = len(frame.data) + (self._size if frame.opcode is Opcode.CONT else 0)
            if self._size > self._max_bytes:
                raise PayloadTooBig(self._size, self._max_bytes)
        return super().decode(frame, max_size=max_size)


def close_code_of(payload: bytes) -> int:
    """Return the code of a close frame; 0 if it has none."""
    return int.from_bytes(payload[:2], "big")


def _check_text(message: bytes) -> None:
    try:
        message.decode()
    except UnicodeDecodeError:
        raise ProtocolError(INVALID_DATA, "invalid UTF-8") from None
