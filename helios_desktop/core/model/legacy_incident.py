"""Reads the incidents and outages that earlier versions have stored.

An incident of 0.2.0 had one cause, and kept only its longest outage. Until 0.6.0, two flags said how certain that was.
"""

import re
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta, Struct

from helios_desktop.core.model.formatting import length_text
from helios_desktop.core.model.incident import Certainty, Fault
from helios_protocol.timestamps import NS

_MAX_COPIED_BYTES: Final = 1_000_000
"""Each member gets a copy of the cause and the detail. A manipulated file could fill the memory with them."""
_UNPROVED_OUTAGE: Final = re.compile(rb'"is_proved":false(?=,"is_begin_seen":([^{}]{0,300}))')
"""This pattern cannot match inside a JSON string, whose quotes are escaped."""
_Natural = Annotated[int, Meta(ge=0, le=2**63 - 1)]


class _OldIncident(Struct):
    """The fields that have no counterpart of the same name."""

    since_ns: _Natural
    phrases: tuple[str, str]
    nodes: tuple[str, ...] = ()
    until_ns: _Natural | None = None
    back_ns: _Natural | None = None
    times: int = 1
    lingers_ns: _Natural = 0
    outages: _Natural = 0
    outage: dict[str, Any] | None = None


def upgraded_incident(stored: object) -> object:
    """Convert the decoded JSON of an incident from the old layout, which has the key `phrases`, to the current one.

    Any other value is returned unchanged.

    Raises:
        msgspec.ValidationError: The old incident is invalid or too large.
    """
    if not isinstance(stored, dict) or "phrases" not in stored:
        return stored

    old = msgspec.convert(stored, _OldIncident)
    since_ns = old.since_ns
    over_ns = old.until_ns or old.back_ns
    last_ns = over_ns or since_ns

    word = "for" if old.times == 1 else "on and off for"
    duration = f" {word} {length_text(since_ns, last_ns)}" if last_ns - since_ns >= NS else ""
    present, past = old.phrases
    if stored.get("ending") == "removed":
        past += f", until {'it was' if len(old.nodes) == 1 else 'they were'} removed"

    fault_fields = {key: stored[key] for key in (*Fault.__struct_fields__, "lingers_ns") if stored.get(key) is not None}
    if len(msgspec.json.encode(fault_fields)) * len(old.nodes) > _MAX_COPIED_BYTES:
        raise msgspec.ValidationError("the incident is too large")
    faults = [fault_fields | {"node": node, "until_ns": over_ns} for node in old.nodes or ("",)]
    span_fields = {"until_ns": last_ns, "found_ns": since_ns, "last_ns": last_ns, "is_open": over_ns is None}

    return stored | {
        "opened_ns": since_ns,
        "active_ns": last_ns,
        "is_closed": old.until_ns is not None,
        "faults": faults,
        "spans": [fault | span_fields for fault in faults],
        "outages": [] if old.outage is None else [old.outage],
        "unlisted_outages": max(0, old.outages - 1),
        "title": {
            "present": present.replace("{duration}", ""),
            "past": past.replace("{duration}", ""),
            "timed": past.replace("{duration}", duration),
            "has_duration": "{duration}" in past,
        },
    }


def upgraded_outages(stored: bytes) -> bytes:
    """Return stored JSON with a `certainty` in each outage that has `is_proved` and `is_probable` instead.

    This works on the text, because decoding each checkpoint twice would slow down every step in time.
    """

    def certainty(match: re.Match[bytes]) -> bytes:
        is_probable = b'"is_probable":true' in match[1]
        return f'"certainty":"{Certainty.PROBABLE if is_probable else Certainty.LOCAL}"'.encode()

    return _UNPROVED_OUTAGE.sub(certainty, stored)
