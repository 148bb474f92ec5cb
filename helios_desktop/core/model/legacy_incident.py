"""Reads the incidents that 0.2.0 has stored. Each had one cause, and kept only its longest outage."""

from typing import Any

import msgspec
from msgspec import Struct

from helios_desktop.core.model.formatting import length_text
from helios_desktop.core.model.timestamps import NS


class _OldIncident(Struct):
    """The fields that have no counterpart of the same name."""

    since_ns: int
    phrases: tuple[str, str]
    nodes: tuple[str, ...] = ()
    until_ns: int | None = None
    back_ns: int | None = None
    times: int = 1
    outage: dict[str, Any] | None = None


def upgraded_incident(stored: object) -> object:
    """Return the decoded JSON of an incident in the present layout. Raises `msgspec.ValidationError`."""
    if not isinstance(stored, dict) or "phrases" not in stored:
        return stored
    old = msgspec.convert(stored, _OldIncident)
    since_ns, over_ns = old.since_ns, old.until_ns or old.back_ns
    last_ns = over_ns or since_ns
    word = "for" if old.times == 1 else "on and off for"
    word += " at least" if stored.get("is_logged") and not stored.get("is_begin_seen") else ""
    duration = f" {word} {length_text(since_ns, last_ns)}" if NS <= last_ns - since_ns < 2**63 else ""
    present, past = old.phrases
    shared = {key: value for key, value in stored.items() if value is not None and not isinstance(value, list | dict)}
    faults = [shared | {"node": node, "until_ns": over_ns} for node in old.nodes or ("",)]
    held = {"until_ns": last_ns, "found_ns": since_ns, "last_ns": last_ns, "is_open": over_ns is None}
    return stored | {
        "opened_ns": since_ns,
        "active_ns": last_ns,
        "is_closed": old.until_ns is not None,
        "faults": faults,
        "spans": [fault | held for fault in faults],
        "outages": [] if old.outage is None else [old.outage],
        "title": {
            "present": present.replace("{duration}", ""),
            "past": past.replace("{duration}", ""),
            "timed": past.replace("{duration}", duration),
            "has_duration": "{duration}" in past,
        },
    }
