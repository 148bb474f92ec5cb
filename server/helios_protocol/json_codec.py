"""JSON encoding, and safe decoding of untrusted JSON."""

from typing import Any, Final

import msgspec

from helios_protocol.messages import Malformed

DECODE_ERRORS: Final = (msgspec.MsgspecError, RecursionError, UnicodeError)
"""Exceptions that msgspec raises for invalid input. Extreme nesting (100,000 brackets) raises RecursionError."""


def decode_as[T](kind: type[T], raw: str | bytes) -> T | Malformed:
    """Decode JSON as the given type, such as a login response. Return `Malformed` if it does not match."""
    try:
        return msgspec.json.decode(raw, type=kind)
    except DECODE_ERRORS as error:
        return malformed(raw, error)


_encoder = msgspec.json.Encoder()


def encode(value: Any) -> bytes:
    """Encode a message struct, or any other value that msgspec supports, as UTF-8 JSON on one line."""
    return _encoder.encode(value)


def malformed(raw: str | bytes, error: Exception) -> Malformed:
    """Return a `Malformed` body for input that failed to decode with `error`."""
    return Malformed("nested too deeply" if isinstance(error, RecursionError) else str(error), as_text(raw))


def as_text(raw: str | bytes) -> str:
    """Decode bytes as UTF-8, replacing invalid sequences. Strings are returned unchanged."""
    return raw if isinstance(raw, str) else raw.decode("utf-8", "replace")
