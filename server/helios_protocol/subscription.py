"""The messages that a client sends (guide, "Subscription Management")."""

from typing import Final

import msgspec
from msgspec import Raw, Struct

from helios_protocol.json_codec import DECODE_ERRORS, encode
from helios_protocol.topics import Topic


def subscribe_frame(topics: frozenset[Topic]) -> str:
    """Return a `subscribe` message for exactly these topics. It always contains a key for each topic."""
    wanted = {topic.value: topic in topics for topic in Topic}
    return encode({"type": "subscribe", "data": wanted}).decode()


PING_FRAME: Final = '{"type":"ping"}'
"""The ping has no timestamp, because the Go gateway disconnects a client whose timestamp it cannot parse."""


class Ping(Struct, frozen=True, gc=False):
    """A client's `ping` message, which asks the gateway for a `pong`."""


class Subscribe(Struct, frozen=True, gc=False):
    """A client's `subscribe` message. `topics` replaces the client's whole subscription."""

    topics: frozenset[Topic]


class Unsubscribe(Struct, frozen=True, gc=False):
    """A client's `unsubscribe` message, after which the gateway sends only `pong` and `error`."""


class Ignored(Struct, frozen=True, gc=False):
    """A client's well-formed WebSocket message whose `type` the gateway does not know."""

    type: str


class Refused(Struct, frozen=True, gc=False):
    """The result of `decode_request` for a client's invalid message. `reason` is a text that says what is wrong."""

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
    """Decode a client's message. A missing topic is off; an unknown topic or invalid input returns `Refused`.

    The Go gateway ignores unknown keys (wire.md §2), so that a misspelled topic silently turns everything off.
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
            # The key is the client's own text, of any length.
            reason = f"{reason[:_MAX_REASON_LENGTH]}; the topics are {', '.join(Topic)}"
        return Refused(f"subscribe: {reason}")
    return Subscribe(frozenset(topic for topic in Topic if getattr(flags, topic.value)))
