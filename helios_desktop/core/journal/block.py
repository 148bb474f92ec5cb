"""The blocks of a journal: up to `MAX_ROWS` observations with their events, compressed. Pure.

`docs/recording-format.md` describes them. All numbers in the compressed parts are relative to those of the block, so
that a block can be copied into another file unread.
"""

import zlib
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Annotated, Any, Final, NamedTuple, TypeVar

import msgspec
import numpy as np
import numpy.typing as npt
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.journal.errors import DamagedError, wrong_type_error
from helios_desktop.core.model.event import Event, StoredFact, restore_fact, store_fact, summary
from helios_desktop.core.model.event_filter import may_begin, seen_text, tokens
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.messages import Malformed, PeerChange, StateChange
from helios_desktop.core.model.observation import MONITOR, Int64, Kind, Observation
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.registry import STREAM

MAX_ROWS: Final = 1_250
"""Half of the observations between two checkpoints."""
MAX_CHARACTERS: Final = 4 * 1024 * 1024
"""A block with texts of this length takes no more observations."""
MAX_INFLATED: Final = 128 * 1024 * 1024
"""A frame has at most 16 MiB, and JSON can make six characters of one."""
MINUTE_NS: Final = 60 * NS
KINDS: Final = (Kind.FRAME, Kind.SENT, Kind.REST, Kind.CONNECTION, Kind.TICK)
"""Their index is the number that is stored."""
KIND_NUMBERS: Final = {kind: number for number, kind in enumerate(KINDS)}
KindNumber = Annotated[int, Meta(ge=0, lt=len(KINDS))]
ObservationKey = tuple[str, int, int, str]
"""Gateway, connection number, time and kind: this identifies an observation in every copy of a file."""

_FRESH_LEVEL: Final = 1
_PACKED_LEVEL: Final = 6
_FRAME: Final = Kind.FRAME  # used for each message, and Python 3.11 is slow to look up enum members
_REST: Final = Kind.REST
_FILLED: Final = frozenset({StateChange, PeerChange})
"""The fold adds what the gateway left out of these bodies, so they are stored."""
_MAX_LINES: Final = 20_000
_DAMAGED_STEP: Final = 64
_ZLIB: Final = b"x"
"""The first byte of what zlib compressed. Neither JSON nor MessagePack begins with it here."""
_BITS_PER_WORD: Final = 16
"""With these, one in 2000 answers for a facet is wrong; a block can have dozens of facets."""
_MULTIPLIERS: Final = (0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D, 0x27D4EB2F, 0x165667B1, 0xD3A2646D, 0xFD7046C5)
_WORD: Final = 2**32 - 1
_T = TypeVar("_T")


class EventFacet(NamedTuple):
    """The properties by which events are filtered, as they were stored: some types had other names once."""

    type: str
    node: str
    observer: str
    severity: int
    is_derived: int


class BlockHeader(NamedTuple):
    """What is known about a block without reading it.

    first_event, end_event: numbers of its events are in [first_event, end_event)
    facets, counts:         how many events have each facet
    minutes:                how many events each minute since the epoch has, and how many of them are critical
    """

    first_seq: int
    last_seq: int
    first_ns: int
    last_ns: int
    first_event: int
    end_event: int
    facets: tuple[EventFacet, ...]
    counts: tuple[int, ...]
    minutes: tuple[tuple[int, int, int], ...]


class BlockEvent(Struct, frozen=True, gc=False):
    """A stored event. `summary` is None until the block is packed, `payload` if its frame has everything."""

    number: int
    at_ns: int
    facet: EventFacet
    seq: int
    summary: str | None = None
    payload: bytes | None = None


@dataclass(frozen=True)
class Block:
    """Observations with consecutive numbers, None for one that is missing, and the events that they reported.

    A later observation can complete an event, which then has the number of that.
    """

    first_seq: int
    first_event: int
    observations: Sequence[Observation | None]
    events: Sequence[BlockEvent]

    @property
    def last_seq(self) -> int:
        """The number of the last observation."""
        return self.first_seq + len(self.observations) - 1


class _ObservationLine(Struct, array_like=True, frozen=True, gc=False):
    received_ns: Int64
    observer: str
    epoch: int
    kind: KindNumber
    text: str = ""
    source: str | None = None
    status: int | None = None


class StoredPayload(Struct, frozen=True, gc=False, omit_defaults=True):
    """The contents of an event that cannot be decoded from its frame.

    observation: the one that completed the event, if another block has it: retention can delete that block earlier
    """

    fact: StoredFact
    timestamp: str = ""
    evidence: tuple[ObservationKey, ...] = ()
    after_ns: Int64 | None = None
    is_pushed: bool = False
    observation: _ObservationLine | None = None


_NO_PAYLOAD: Final = msgspec.Raw(b"null")


class _EventLine(Struct, array_like=True, frozen=True, gc=False):
    number: Annotated[int, Meta(ge=0, le=2**62)]
    at_ns: Int64
    facet: Annotated[int, Meta(ge=0)]
    seq: Annotated[int, Meta(ge=-(2**62), le=2**62)]
    summary: str | None = None
    payload: msgspec.Raw = _NO_PAYLOAD


class _EventPlace(Struct, array_like=True, frozen=True, gc=False):
    """The first fields of an `_EventLine`."""

    number: Annotated[int, Meta(ge=0, le=2**62)]
    at_ns: Int64
    facet: Annotated[int, Meta(ge=0)]


BLOCK_COLUMNS: Final = (
    "first_seq, last_seq, first_ns, last_ns, first_event, end_event, facets, counts, minutes, is_packed, words, "
    "events, observations"
)
BlockRow = tuple[int, int, int, int, int, int, str, str, str, int, bytes | None, bytes, bytes]
"""A row of `block` with these columns."""
_encode: Final = msgspec.json.Encoder().encode
_encode_lines: Final = msgspec.json.Encoder().encode_lines
_observation_lines: Final = msgspec.json.Decoder(_ObservationLine | None).decode_lines
_event_lines: Final = msgspec.json.Decoder(_EventLine).decode_lines
_event_places: Final = msgspec.json.Decoder(_EventPlace).decode_lines
_decode_counts: Final = msgspec.json.Decoder(tuple[int, ...]).decode
_decode_minutes: Final = msgspec.json.Decoder(tuple[tuple[int, int, int], ...]).decode
_decode_payload: Final = msgspec.json.Decoder(StoredPayload).decode
_decode_facets: Final = msgspec.json.Decoder(tuple[EventFacet, ...]).decode
_NULL: Final = b"null"


# Writing


def encode_block(
    first_seq: int,
    next_event: int,
    observations: Sequence[Observation | None],
    events: Sequence[BlockEvent],
    *,
    is_packed: int = 0,
) -> BlockRow:
    """Return the row of a block.

    next_event:   the number of its first event, or of the next one after it if it has none
    observations: with consecutive numbers from `first_seq`; None for one that is missing
    is_packed:    if not 0, compress it well, and add summaries and words, for which a journal takes its time
    """
    texts: Sequence[str] = ()
    if is_packed:
        texts = [_text_of(event, first_seq, observations) for event in events]
        events = [
            event if event.summary is not None else replace(event, summary=summary_of(event, text))
            for event, text in zip(events, texts, strict=True)
        ]
    counted = Counter([event.facet for event in events])
    facets = sorted(counted)
    places = {facet: place for place, facet in enumerate(facets)}
    minutes: defaultdict[int, list[int]] = defaultdict(lambda: [0, 0])
    for (minute, severity), count in Counter(
        [(event.at_ns // MINUTE_NS, event.facet.severity) for event in events]
    ).items():
        minutes[minute][0] += count
        minutes[minute][1] += count * (severity >= Severity.CRITICAL)
    first_event = events[0].number if events else next_event
    times = [observation.received_ns for observation in observations if observation is not None]
    level = _PACKED_LEVEL if is_packed else _FRESH_LEVEL
    return (
        first_seq,
        first_seq + len(observations) - 1,
        times[0],
        times[-1],
        first_event,
        events[-1].number + 1 if events else first_event,
        _encode(facets).decode(),
        _encode([counted[facet] for facet in facets]).decode(),
        _encode([(minute, *counts) for minute, counts in sorted(minutes.items())]).decode(),
        is_packed,
        _word_filter(events, texts, places) if is_packed else None,
        zlib.compress(
            _encode_lines([_event_line(event, first_event, places[event.facet], first_seq) for event in events]), level
        ),
        zlib.compress(_encode_lines([None if one is None else _observation_line(one) for one in observations]), level),
    )


def _text_of(event: BlockEvent, first_seq: int, observations: Sequence[Observation | None]) -> str:
    place = event.seq - first_seq
    found = observations[place] if 0 <= place < len(observations) else moved_observation(event)
    return "" if found is None else found.text


def payload_of(event: Event, *, has_observation: bool = False) -> bytes | None:
    """Return the payload of an event as JSON, None if the event can be decoded from its frame.

    has_observation: also store its observation, because another block has that
    """
    if (
        not has_observation
        and event.observation.kind is _FRAME
        and not event.evidence
        and event.after_ns is None
        and event.body.__class__ not in _FILLED
    ):
        return None
    evidence = tuple([key_of(observation) for observation in event.evidence])
    completing = _ObservationLine(*_observation_line(event.observation)) if has_observation else None
    payload = StoredPayload(
        store_fact(event.body), event.timestamp, evidence, event.after_ns, event.is_pushed, completing
    )
    return _encode(payload)


def _observation_line(observation: Observation) -> tuple[Any, ...]:
    kind, text = observation.kind, observation.text
    line = observation.received_ns, observation.observer, observation.epoch, KIND_NUMBERS[kind]
    if kind is _REST:
        return (*line, text, observation.source, observation.status)
    return (*line, text) if text else line


def _event_line(event: BlockEvent, first_event: int, facet: int, first_seq: int) -> tuple[object, ...]:
    line = event.number - first_event, event.at_ns, facet, event.seq - first_seq
    if event.payload is not None:
        return (*line, event.summary, msgspec.Raw(event.payload))
    return line if event.summary is None else (*line, event.summary)


def compressed(data: bytes) -> bytes:
    """Return these bytes compressed. `inflated` is the inverse, and returns what is not compressed unchanged."""
    return zlib.compress(data, _PACKED_LEVEL)


# Reading


def inflated(data: bytes | str) -> bytes:
    """Return the original bytes. Raises `DamagedError` if they are more than `MAX_INFLATED`, or invalid."""
    if isinstance(data, str):
        return data.encode()  # of version 1
    if not isinstance(data, bytes):
        raise wrong_type_error()
    if data[:1] != _ZLIB:
        return data  # of version 1, or a single line
    inflater = zlib.decompressobj()
    try:
        original = inflater.decompress(data, MAX_INFLATED)
    except zlib.error as error:
        raise DamagedError("it has invalid text") from error
    if not inflater.eof:
        raise DamagedError("it contains an impossible size")
    return original


def decode_block(row: Sequence[Any]) -> Block:
    """Return the contents of a row. Raises `DamagedError`."""
    header = decode_header(row)
    count = header.last_seq - header.first_seq + 1
    return Block(
        header.first_seq, header.first_event, decode_observations(row[12], count), decode_events(row[11], header)
    )


def decode_observations(packed: bytes, count: int) -> list[Observation | None]:
    """Return the observations of a block that has `count`. Raises `DamagedError`."""
    lines = _decode_lines(_observation_lines, packed)
    if len(lines) != count:
        raise DamagedError("a block of it has another length")
    return [None if line is None else _observation(line) for line in lines]


def decode_observation(packed: bytes, place: int) -> Observation | None:
    """Return one observation of a block, which is faster than to decode all. Raises `DamagedError`."""
    lines = inflated(packed).split(b"\n", place + 1)
    if place >= len(lines):
        raise DamagedError("a block of it has another length")
    return decode_observations(lines[place], 1)[0]


def find_observations(packed: bytes, received_ns: int) -> list[Observation]:
    """Return the observations of a block that were received at this time. Raises `DamagedError`."""
    lines = b"\n" + inflated(packed)
    start, found, at = b"\n[%d," % received_ns, list[Observation](), -1
    while (at := lines.find(start, at + 1)) >= 0:
        end = lines.find(b"\n", at + 1)
        found += filter(None, decode_observations(lines[at + 1 : end if end >= 0 else None], 1))
    return found


def readable_observations(packed: bytes) -> list[Observation | None]:
    """Return the observations of a damaged block up to the damage, None for each one that cannot be read."""
    inflater, parts, size = zlib.decompressobj(), list[bytes](), 0
    with suppress(zlib.error):
        for at in range(0, len(packed), _DAMAGED_STEP):
            parts.append(inflater.decompress(packed[at : at + _DAMAGED_STEP], MAX_INFLATED))
            size += len(parts[-1])
            if size > MAX_INFLATED:
                break
    # The last line can be wrong before zlib notices the damage.
    lines = b"".join(parts).split(b"\n", _MAX_LINES)[: -1 if inflater.eof else -2]
    found: list[Observation | None] = []
    for line in lines:
        try:
            found += decode_observations(line, 1)
        except DamagedError:
            found.append(None)
    return found


def decode_events(packed: bytes, header: BlockHeader, chosen: Container[EventFacet] | None = None) -> list[BlockEvent]:
    """Return the events of a block, or only those with the chosen facets. Raises `DamagedError`."""
    facets = header.facets
    places = range(len(facets)) if chosen is None else {n for n, facet in enumerate(facets) if facet in chosen}
    lines = _decode_lines(_event_lines, packed)
    if len(lines) != sum(header.counts):
        raise _invalid_events()
    return _block_events([line for line in lines if line.facet in places], header)


def event_columns(packed: bytes, header: BlockHeader) -> npt.NDArray[np.int64]:
    """Return the numbers, times and severities of the events of a block as three rows. Raises `DamagedError`.

    That takes half as long as to decode the events.
    """
    places = _decode_lines(_event_places, packed)
    facets = [place.facet for place in places]
    if len(places) != sum(header.counts) or max(facets, default=0) >= len(header.facets):
        raise _invalid_events()
    severities = np.array([severity_of_facet(facet) for facet in header.facets], dtype=np.int64)
    numbers = np.array([place.number for place in places], dtype=np.int64) + header.first_event
    return np.array([numbers, [place.at_ns for place in places], severities[facets]], dtype=np.int64)


def find_events(packed: bytes, header: BlockHeader, numbers: Iterable[int]) -> list[BlockEvent]:
    """Return the events of a block with these numbers, which is faster than to decode all. Raises `DamagedError`."""
    lines = b"\n" + inflated(packed) + b"\n"
    found, at = list[bytes](), 0
    for number in sorted(numbers):
        start = lines.find(b"\n[%d," % (number - header.first_event), at)
        if start >= 0:
            at = lines.find(b"\n", start + 1)
            found.append(lines[start + 1 : at])
    return _block_events(_decode_lines(_event_lines, b"\n".join(found)), header)


def _block_events(lines: Sequence[_EventLine], header: BlockHeader) -> list[BlockEvent]:
    facets, first_event, first_seq = header.facets, header.first_event, header.first_seq
    if any(line.facet >= len(facets) for line in lines):
        raise _invalid_events()
    events = [
        BlockEvent(
            first_event + line.number,
            line.at_ns,
            facets[line.facet],
            first_seq + line.seq,
            line.summary,
            None if line.payload is _NO_PAYLOAD or (payload := bytes(line.payload)) == _NULL else payload,
        )
        for line in lines
    ]
    in_order = [first_event - 1, *[event.number for event in events], header.end_event]
    if in_order != sorted(set(in_order)):
        raise _invalid_events()  # paging could never end
    return events


def _invalid_events() -> DamagedError:
    return DamagedError("a block of it has invalid events")


def decode_header(row: Sequence[Any]) -> BlockHeader:
    """Return the header from the first columns of a row. Raises `DamagedError`."""
    try:
        numbers = msgspec.convert(row[:6], tuple[int, int, int, int, int, int])
        header = BlockHeader(*numbers, _facets(row[6]), _decode_counts(row[7]), _decode_minutes(row[8]))
    except (msgspec.MsgspecError, UnicodeError, TypeError) as error:
        raise DamagedError("it has invalid text") from error
    if not 0 <= header.last_seq - header.first_seq < _MAX_LINES or len(header.facets) != len(header.counts):
        raise DamagedError("it contains an impossible size")
    return header


def decode_json(decode: "msgspec.json.Decoder[_T]", text: str | bytes) -> _T:
    """Decode JSON that was read from a file. Raises `DamagedError` if it is invalid."""
    try:
        return decode.decode(text)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise DamagedError("it has invalid text") from error


@lru_cache(maxsize=256)
def _facets(text: str) -> tuple[EventFacet, ...]:
    """Decode the facets of a block. Those of a calm cluster are the same in each."""
    return tuple([_facet(facet) for facet in _decode_facets(text)])


@lru_cache(maxsize=4_096)
def _facet(facet: EventFacet) -> EventFacet:
    """Return a facet with its current name. It is one object for all blocks, of which a process can know thousands."""
    return facet._replace(type=facet.type)


def _decode_lines(decode: Any, packed: bytes | str) -> Any:
    lines = inflated(packed)
    # A few kilobytes can inflate to millions of lines.
    if lines.count(b"\n") > _MAX_LINES:
        raise DamagedError("it contains an impossible size")
    try:
        return decode(lines)
    except (msgspec.MsgspecError, UnicodeError) as error:
        raise DamagedError("it has invalid text") from error


def _observation(line: _ObservationLine) -> Observation:
    kind, source, status = KINDS[line.kind], line.source or "", line.status or 0
    return Observation(line.observer, line.epoch, line.received_ns, kind, line.text, source, status)


def moved_observation(event: BlockEvent) -> Observation | None:
    """Return the observation that is stored with an event, None if it is only in its own block."""
    try:
        line = None if event.payload is None else _decode_payload(event.payload).observation
    except msgspec.MsgspecError:
        return None
    return None if line is None else _observation(line)


def key_of(observation: Observation) -> ObservationKey:
    """Return the key that identifies an observation."""
    return (observation.observer, observation.epoch, observation.received_ns, observation.kind.value)


def evidence_keys(payload: bytes | None) -> tuple[ObservationKey, ...]:
    """Return which observations an event was inferred from, oldest first. Empty for a format of a later version."""
    try:
        return () if payload is None else _decode_payload(payload).evidence
    except msgspec.MsgspecError:
        return ()


def event_of(stored: BlockEvent, observation: Observation, evidence: tuple[Observation, ...]) -> Event | None:
    """Return the whole event, with its observation and those it was inferred from.

    None if it is in a format of a later version.
    """
    facet = stored.facet
    if stored.payload is None:
        return plain_event(observation, facet.node)
    try:
        read = _decode_payload(stored.payload)
        return Event(
            facet.type,
            stored.at_ns,
            read.timestamp,
            facet.observer,
            facet.node,
            restore_fact(read.fact),
            observation,
            evidence,
            read.after_ns,
            is_pushed=read.is_pushed,
        )
    except msgspec.MsgspecError:
        return None


def plain_event(observation: Observation, node: str) -> Event:
    """Decode the event of a frame that was stored without a payload."""
    message = STREAM.read_frame(observation.text)
    event_type = "malformed" if isinstance(message.body, Malformed) else message.type
    at_ns, observer = observation.received_ns, observation.observer
    return Event(event_type, at_ns, message.timestamp, observer, node, message.body, observation)


def summary_of(event: BlockEvent, text: str) -> str:
    """Return the summary of an event. `text` is that of its observation.

    For a format of a later version, the summary is only the type.
    """
    if event.summary is not None:
        return event.summary
    if event.payload is None:
        return summary(plain_event(Observation(MONITOR, 0, 0, _FRAME, text), ""))
    found = event_of(event, Observation(MONITOR, 0, 0, _FRAME), ())
    return event.facet.type if found is None else summary(found)


def severity_of_facet(facet: EventFacet) -> Severity:
    """Return the severity. One of a later version becomes the most severe one that is known."""
    return Severity(max(min(facet.severity, Severity.CRITICAL), Severity.INFO))


# Words: a Bloom filter with the words of each facet, which says which blocks to read for a search


def _word_filter(events: Sequence[BlockEvent], texts: Sequence[str], places: Mapping[EventFacet, int]) -> bytes:
    of_facet: defaultdict[EventFacet, list[str]] = defaultdict(list)
    for event, text in zip(events, texts, strict=True):
        of_facet[event.facet] += (event.summary or "", text)
    hashes: set[int] = set()
    for facet, parts in of_facet.items():
        place = places[facet]
        words = set(tokens(seen_text("\n".join(parts), facet.type, facet.node, facet.observer)))
        hashes.update([_hash(key, place) for word in words for key in _keys(word)])
    bits = max(64, len(hashes) * _BITS_PER_WORD + 7 & ~7)
    found = np.zeros(bits, dtype=np.bool_)
    all_hashes = np.fromiter(hashes, dtype=np.uint64, count=len(hashes))
    for multiplier in _MULTIPLIERS:
        found[(all_hashes * multiplier & _WORD) * bits >> 32] = True
    return np.packbits(found).tobytes()


def _keys(word: str) -> tuple[str, ...]:
    """Return what is stored of a word: its beginnings, since a search can have only that; a number as a whole."""
    if word.isdigit():
        return (f"={word}",)  # a timestamp ends like 100000000Z, which begins with many numbers
    return (word,) if len(word) <= 3 else (word[:3], word[:6])


def _hash(key: str, facet: int) -> int:
    # Facets are small numbers, so without the product, “77” of one would have the hash of “47” of another.
    return zlib.crc32(key.encode(), facet * _MULTIPLIERS[0] & _WORD)


@lru_cache(maxsize=4_096)
def _hashes(key: str, facet: int) -> tuple[int, ...]:
    hashed = _hash(key, facet)
    return tuple([hashed * multiplier & _WORD for multiplier in _MULTIPLIERS])


def phrase_keys(phrase: Iterable[str]) -> tuple[str, ...]:
    """Return the keys that a block with this phrase has. Its last word may be incomplete."""
    *whole, last = phrase
    keys = [key for word in whole for key in _keys(word)]
    return (*keys, *(_keys(last) if len(last) >= 6 or not may_begin(last) else (last[:3],)))


def may_have(words: bytes, facet: int, keys: Iterable[str]) -> bool:
    """Return whether events with the facet of this index can contain all keys. Few answers are wrong."""
    bits = len(words) * 8
    for key in keys if bits else ():
        for hashed in _hashes(key, facet):
            place = hashed * bits >> 32
            if not words[place >> 3] & 128 >> (place & 7):
                return False
    return True
