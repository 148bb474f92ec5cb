"""One event as a JSON object: a line of `tail --json` and of the JSON Lines export (docs/reference/events.md).

`data` has the documented keys, whichever API the gateway speaks, and null for what it did not report. `extra` has
everything else that it sent, unchanged. Times are RFC 3339 in UTC, durations are in seconds.
"""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from helios_desktop.core.export.timeline_row import row_of_event
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.messages import CustomMetrics, StateChange
from helios_desktop.core.model.observation import Kind, Observation, connection_change
from helios_desktop.core.model.timestamps import format_timestamp, timestamp_or_none
from helios_desktop.core.sources.registry import read_frame

_ENVELOPE: Final = frozenset({"type", "timestamp", "data"})
"""The documented keys of a message."""

_decode_json: Final[Callable[[str], Any]] = msgspec.json.Decoder().decode


def event_record(event: Event) -> dict[str, object]:
    """Return the event as a JSON object. Scripts read its keys, so the changelog lists each change.

    `timestamp` is the gateway's own text, or the time of receipt if it sent none. These keys are optional: `extra`, if
    the gateway sent more than `data` has; `derived`, which is true if the event was inferred; `evidence`, the
    observations that it was inferred from, oldest first; and with it `interval`, in which the event happened.
    """
    received_at = format_timestamp(event.at_ns)
    data, extra = event_data(event)
    record: dict[str, object] = {
        "type": event.type,
        "severity": event.severity.name.lower(),
        "node": event.node or None,
        "timestamp": event.timestamp or received_at,
        "received_at": received_at,
        "reported_by": event.observer,
        "summary": plain_numbers(row_of_event(event, {}).text),
        "data": data,
    }
    if extra:
        record["extra"] = extra
    if event.is_derived:
        record["derived"] = True
    if event.evidence:
        record["evidence"] = [evidence_record(observation) for observation in event.evidence]
        record["interval"] = {"after": timestamp_or_none(event.after_ns), "until": received_at}
    return record


def event_data(event: Event) -> tuple[Any, dict[str, Any]]:
    """Return `data` and `extra`, which is empty if the gateway sent nothing else."""
    data: Any = event.body.record()
    if event.body.__class__ is StateChange and event.node:
        data = {"node_id": event.node, **data}  # the message itself does not name the node
    return data, _extra(event, data)


def evidence_record(observation: Observation) -> dict[str, object]:
    """Return what identifies an observation: `reported_by`, `connection` (its number), `received_at` and `kind`.

    A message also has its `type`, a REST response its `source` (the request), and a change of connection its `phase`.
    """
    record: dict[str, object] = {
        "reported_by": observation.observer,
        "connection": observation.epoch,
        "received_at": format_timestamp(observation.received_ns),
        "kind": observation.kind.value,
    }
    match observation.kind:
        case Kind.FRAME | Kind.SENT:
            record["type"] = read_frame(observation.text).type or "malformed"
        case Kind.REST | Kind.LOG:
            record["source"] = observation.source
        case Kind.CONNECTION:
            try:
                record["phase"] = connection_change(observation).phase.value
            except DECODE_ERRORS:
                record["phase"] = None
        case Kind.TICK:
            pass
    return record


def _extra(event: Event, data: Any) -> dict[str, Any]:
    """Return what the received message has beyond the documented keys in `data`."""
    if isinstance(event.body, CustomMetrics) and event.body.removed:
        return {"removed": list(event.body.removed)}
    if event.is_derived or event.observation.kind is not Kind.FRAME or event.type == "malformed":
        return {}
    try:
        message = _decode_json(event.observation.text)
    except DECODE_ERRORS:
        return {}
    if not isinstance(message, dict):
        return {}
    received = message.get("data")
    if isinstance(event.body, CustomMetrics):
        extra = _extra_of_metrics(received, data, has_all_metrics=event.body.is_complete)
    elif isinstance(received, dict):
        extra = _missing_in(data if isinstance(data, dict) else {}, received)
    else:
        extra = {} if received is None or received == data else {"data": received}
    for key, value in message.items():
        if key not in _ENVELOPE:
            extra.setdefault(key, value)
    return extra


def _extra_of_metrics(received: Any, data: Any, *, has_all_metrics: bool) -> dict[str, Any]:
    # Names of metrics are keys here. They get a table of their own, so that none replaces a key of the envelope.
    table = received if isinstance(received, dict) else {}
    extra = {key: value for key, value in table.items() if key != "metrics"} if has_all_metrics else {}
    details = _missing_in(data, table.get("metrics") if has_all_metrics else table)
    if details:
        extra["metrics"] = details
    return extra


def _missing_in(data: Any, received: Any) -> dict[str, Any]:
    """Return the keys of `received` that `data` lacks or has with another value, at any depth."""
    missing: dict[str, Any] = {}
    if not isinstance(received, dict):
        return missing
    for key, value in received.items():
        if key not in data:
            missing[key] = value
            continue
        known = data[key]
        if isinstance(value, dict) and isinstance(known, dict):
            inner = _missing_in(known, value)
            if inner:
                missing[key] = inner
        elif not _is_equal(value, known):
            missing[key] = value
    return missing


def _is_equal(received: Any, known: Any) -> bool:
    if received is None or received == "" or received == known:
        return True
    # `data` has sorted peer ids, because a Helios gateway sends them in random order (wire.md §3.1).
    return (
        isinstance(received, list) and isinstance(known, list) and sorted(map(str, received)) == sorted(map(str, known))
    )
