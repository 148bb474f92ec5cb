"""The rows of `chunk`: consecutive observations, one JSON list per line, compressed with zlib.

The lines have no numbers of their own, so a chunk can be copied into another file unread, and numbered again there.
"""

import re
import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Annotated, Final, NamedTuple, cast

import msgspec
from msgspec import Meta, Struct

from helios_desktop.core.journal.errors import DamagedError, wrong_type_error
from helios_desktop.core.model import compression
from helios_desktop.core.model.observation import Int64, Kind, Observation
from helios_protocol.timestamps import EpochNs

MAX_LINES: Final = 500
MAX_CHARACTERS: Final = 256 * 1024
"""A chunk with texts of this length takes no more observations. The last chunk is written again with each batch."""
MIN_LINE_BYTES: Final = 16
"""A stored chunk has at least this size per line, so that a small file cannot hold millions of observations to fold."""
_MAX_BYTES_BEFORE_LAST_LINE: Final = 8 * MAX_CHARACTERS
"""Only the last line of a chunk can be long. JSON can make six bytes of one character."""
_MAX_TEXT: Final = 17 * 1024 * 1024
"""No source accepts a message of more than 16 MiB."""
_MAX_LINE_BYTES: Final = 3 * _MAX_TEXT
"""This limit counts a control character as one byte. An invalid byte of a message has become three bytes."""
_FOUR_BYTES: Final = re.compile("[\U00010000-\U0010ffff]")

_Count = Annotated[int, Meta(ge=0, le=2**31)]
PeriodicCounts = dict[str, dict[str, _Count]]
"""The number of periodic messages by gateway and type."""


class ChunkHeader(NamedTuple):
    """What is known about a chunk without reading it.

    Attributes:
        first_seq: The number of the first observation.
        last_seq: The number of the last observation.
        first_ns: When the first observation was received.
        last_ns: When the last observation was received.
        first_event: The number of the first event.
        end_event: The number after that of the last event; `first_event` if the chunk has no events.
    """

    first_seq: int
    last_seq: int
    first_ns: EpochNs
    last_ns: EpochNs
    first_event: int
    end_event: int


HEADER_COLUMNS: Final = ", ".join(ChunkHeader._fields)
PUT_CHUNK: Final = "INSERT OR REPLACE INTO chunk VALUES (?, ?, ?, ?, ?, ?, ?, ?)"


class Periodic(NamedTuple):
    """Describes the event of a periodic message, which is stored only in its chunk.

    Attributes:
        offset: The index of the event among the new events of its observation.
        type: The event's type.
        node: The node that the event is about.
    """

    offset: _Count
    type: str
    node: str


class ChunkLine(Struct, array_like=True, frozen=True, gc=False):
    """An observation as a chunk stores it. The fields up to `status` are those of `Observation`.

    Attributes:
        events: How many new events the observation reported.
        periodic: Which of these events is the periodic message itself; None if there is no such event.
        observer: The name of the gateway's session: the node in `?node=`, otherwise host:port.
        epoch: The number of the connection, from 1 on; 0 before the first.
        source: For a REST response, the method, path and query; for a log, `file:line`.
    """

    received_ns: Int64
    observer: str
    epoch: int
    kind: Kind
    text: Annotated[str, Meta(max_length=_MAX_TEXT)]
    source: str
    status: int
    events: _Count = 0
    periodic: Periodic | None = None

    def observation(self) -> Observation:
        """Convert this stored line to an `Observation`."""
        return Observation(self.observer, self.epoch, self.received_ns, self.kind, self.text, self.source, self.status)


def line_of(seen: Observation, events: int = 0, periodic: Periodic | None = None) -> ChunkLine:
    """Return the line that stores an observation in a chunk.

    Args:
        seen: The observation.
        events: How many new events the observation reported.
        periodic: Which of these events is the periodic message itself; None if there is no such event.
    """
    return ChunkLine(
        seen.received_ns, seen.observer, seen.epoch, seen.kind, seen.text, seen.source, seen.status, events, periodic
    )


_encode: Final = msgspec.json.Encoder()
_lines: Final = msgspec.json.Decoder(ChunkLine)
_counts: Final = msgspec.json.Decoder(PeriodicCounts)


def _wide_bytes(line: ChunkLine) -> int:
    """Return the memory of the texts of a line that are not ASCII. One character can make all others wider."""
    texts = line.text, line.observer, line.source
    return sum((4 if _FOUR_BYTES.search(text) else 2) * len(text) for text in texts if not text.isascii())


class ChunkBuilder:
    """Collects the lines of one chunk. `row` can be called at any time, and compresses only what was added since.

    Args:
        first_seq: The number of the first observation.
        first_event: The number of the first event.

    Attributes:
        next_seq: The number that the next observation gets.
        next_event: The number that the next event gets.
    """

    def __init__(self, first_seq: int, first_event: int) -> None:
        self.next_seq = first_seq
        self.next_event = first_event
        self._first_seq = first_seq
        self._first_event = first_event
        self._first_ns = 0
        self._last_ns = 0
        self._characters = 0
        self._original_bytes = 0
        self._wide_bytes = 0
        self._periodic: defaultdict[str, Counter[str]] = defaultdict(Counter)
        self._new_lines: list[ChunkLine] = []
        self._compressor = zlib.compressobj()
        self._stream = b""

    @property
    def is_full(self) -> bool:
        """Whether the next observation needs another chunk."""
        return self.next_seq - self._first_seq >= MAX_LINES or self._characters >= MAX_CHARACTERS

    def add(self, line: ChunkLine) -> None:
        """Append a line."""
        if self.next_seq == self._first_seq:
            self._first_ns = line.received_ns
        self._last_ns = line.received_ns
        self.next_seq += 1
        self.next_event += line.events
        self._characters += len(line.text) + len(line.observer) + len(line.source)
        if line.periodic is not None:
            self._characters += len(line.periodic.node)
            self._periodic[line.observer][line.periodic.type] += 1
        self._wide_bytes += _wide_bytes(line)
        self._new_lines.append(line)

    def row(self) -> tuple[object, ...]:
        """Return the parameters for the SQL statement `PUT_CHUNK`. Call `add` at least once before.

        Returns:
            The six fields of `ChunkHeader`, the counts of periodic messages as JSON, and all lines so far, compressed.
        """
        data = _encode.encode_lines(self._new_lines)
        self._new_lines = []
        self._original_bytes += len(data)
        self._stream += self._compressor.compress(data)
        # A copy ends the stream, so that the compressor itself can continue it.
        stream = self._stream + self._compressor.copy().flush()
        packed = compression.pad(stream, max(self._original_bytes, self._wide_bytes))
        packed = packed.ljust(MIN_LINE_BYTES * (self.next_seq - self._first_seq), b"\0")
        header = self._first_seq, self.next_seq - 1, self._first_ns, self._last_ns, self._first_event, self.next_event
        return *header, _encode.encode(self._periodic).decode(), packed


def inflate(packed: object) -> bytes:
    """Decompress `packed`, a BLOB as SQLite returns it. Raises `DamagedError` for invalid data or any other type."""
    if not isinstance(packed, bytes):
        raise wrong_type_error()
    try:
        return compression.decompress(packed)
    except zlib.error:
        raise DamagedError("compressed data in it is invalid, or has an impossible size") from None


def _decode_line(line: bytes) -> ChunkLine:
    # WORKAROUND(msgspec 0.23): it checks the length of a text only after decoding it, to up to four bytes per
    # character. Remove this check when msgspec stops at the limit.
    if len(line) > _MAX_LINE_BYTES and len(line) - 5 * line.replace(b"\\\\", b"").count(b"\\u00") > _MAX_LINE_BYTES:
        raise msgspec.ValidationError("the line is too long")
    return _lines.decode(line)


def decode_lines(packed: object, header: ChunkHeader) -> list[ChunkLine]:
    """Decode a chunk's compressed `observations` column, and check it against `header`. Raises `DamagedError`."""
    data = inflate(packed)
    count = header.last_seq - header.first_seq + 1
    if data.rfind(b"\n", 0, -1) > _MAX_BYTES_BEFORE_LAST_LINE:
        raise DamagedError("it contains an impossible size")
    try:
        # Not `decode_lines`, which also accepts any number of lists in one line.
        lines = [_decode_line(line) for line in data.splitlines()]
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise DamagedError("it has invalid text") from error
    if sum(map(_wide_bytes, lines)) > compression.MAX_RATIO * len(cast("bytes", packed)):
        raise DamagedError("it contains an impossible size")
    if len(lines) != count or sum(line.events for line in lines) != header.end_event - header.first_event:
        raise DamagedError("a chunk of it has the wrong length")
    if any(line.periodic is not None and line.periodic.offset >= line.events for line in lines):
        raise DamagedError("its rows are out of order")
    return lines


def decode_counts(text: str) -> PeriodicCounts:
    """Decode a chunk's JSON column `periodic` into message counts by gateway, then by type. Raises `DamagedError`."""
    try:
        return _counts.decode(text)
    except (msgspec.MsgspecError, UnicodeError, TypeError) as error:
        raise DamagedError("it has invalid text") from error


def numbered(lines: Sequence[ChunkLine], header: ChunkHeader) -> Iterator[tuple[int, int, ChunkLine]]:
    """Yield (observation number, number of its first event, line) for each line of a chunk."""
    event = header.first_event
    for seq, line in enumerate(lines, header.first_seq):
        yield seq, event, line
        event += line.events
