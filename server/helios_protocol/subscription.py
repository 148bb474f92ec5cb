"""Encode and decode client-to-gateway messages (protocol docs, "Subscription Management")."""

from typing import Final

import msgspec
from msgspec import Raw, Struct

from helios_protocol.json_codec import DECODE_ERRORS, encode
from helios_protocol.topics import Topic


def subscribe_frame(topics: frozenset[Topic]) -> str:
    """Return a `subscribe` message that enables `topics` and explicitly disables all others."""
    wanted = {topic.value: topic in topics for topic in Topic}
    return encode({"type": "subscribe", "data": wanted}).decode()


PING_FRAME: Final = '{"type":"ping"}'
"""JSON ping message. It has no timestamp, because the Go gateway disconnects clients on timestamps it cannot parse."""


class Ping(Struct, frozen=True, gc=False):
    """A client's `ping` message, which asks the gateway for a `pong`."""


class Subscribe(Struct, frozen=True, gc=False):
    """A client's `subscribe` message. `topics` replaces the client's whole subscription."""

    topics: frozenset[Topic]


class Unsubscribe(Struct, frozen=True, gc=False):
    """A client's `unsubscribe` message, after which the gateway sends only `pong` and `error`."""


class Ignored(Struct, frozen=True, gc=False):
    """A well-formed client message with an unknown `type`."""

    type: str


class Refused(Struct, frozen=True, gc=False):
    """An invalid client message, rejected during decoding. `reason` describes the problem."""

    reason: str


Request = Ping | Subscribe | Unsubscribe | Ignored | Refused


class _RequestEnvelope(Struct, frozen=True, gc=False):
    type: str
    data: Raw = Raw()


_Flags: Final = msgspec.defstruct("_Flags", [(topic.value, bool, False) for topic in Topic], forbid_unknown_fields=True)
_MAX_REASON_LENGTH: Final = 80
_request = msgspec.json.Decoder(_RequestEnvelope).decode
_flags = msgspec.json.Decoder(_Flags).decode


def decode_request(frame: str | bytes) -> Request:
    """Decode a client message, or return `Refused` if it is invalid.

    In a `subscribe` message, omitted topics are disabled and unknown topics are invalid. The Go gateway ignores unknown
    keys instead (wire.md §2), so a misspelled topic silently disables everything there.
    """
    try:
        request = _request(frame)
    except DECODE_ERRORS as error:
        return Refused(f"not a message: {error}")
    match request.type:
        case "ping":
            return Ping()
        case "unsubscribe":
            return Unsubscribe()
        case "subscribe":
            return _decode_subscribe(request.data)
        case other:
            return Ignored(other)


def _decode_subscribe(data: Raw) -> Subscribe | Refused:
    if not bytes(data):
        return Refused("subscribe needs `data`, an object with a boolean for each topic")
    try:
        flags = _flags(data)
    except DECODE_ERRORS as error:
        # msgspec ends its message with the path below `data`, as in "- at `$.status`".
        reason = str(error).replace("`$", "`data") if "`$" in str(error) else f"{error} - at `data`"
        if "unknown field" in reason:
            # Truncate, since the key is client input of arbitrary length.
            reason = f"{reason[:_MAX_REASON_LENGTH]}; the topics are {', '.join(Topic)}"
        return Refused(f"subscribe: {reason}")
    return Subscribe(frozenset(topic for topic in Topic if getattr(flags, topic.value)))
