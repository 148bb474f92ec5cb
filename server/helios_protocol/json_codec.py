"""Encodes JSON, and decodes JSON that may be hostile."""

from typing import Any, Final, TypeVar

import msgspec

from helios_protocol.messages import Malformed

DECODE_ERRORS: Final = (msgspec.MsgspecError, RecursionError, UnicodeError)
"""msgspec raises these errors for bad input. 100 000 nested brackets are a RecursionError."""

T = TypeVar("T")


def decode_as(kind: type[T], raw: str | bytes) -> T | Malformed:
    """Decode a response of a known type, such as that to a login. Return `Malformed` if it does not match."""
    try:
        return msgspec.json.decode(raw, type=kind)
    except DECODE_ERRORS as error:
        return malformed(raw, error)


_encoder = msgspec.json.Encoder()


def encode(value: Any) -> bytes:
    """Encode a message struct, or any other value that msgspec supports, as UTF-8 JSON on one line."""
    return _encoder.encode(value)


def malformed(raw: str | bytes, error: Exception) -> Malformed:
    """Return the body for a text whose decoding has raised `error`."""
    return Malformed("nested too deeply" if isinstance(error, RecursionError) else str(error), as_text(raw))


def as_text(raw: str | bytes) -> str:
    """Return UTF-8 as text, with invalid bytes replaced."""
    return raw if isinstance(raw, str) else raw.decode("utf-8", "replace")
