"""An event or a row as a JSON object: a line of `tail --json` and of the JSON Lines export (docs/reference/events.md).

`data` has the documented keys, whichever API the gateway speaks, and null for what it did not report. `extra` has
everything else that it sent, unchanged. Times are RFC 3339 in UTC, durations are in seconds.
"""

from collections.abc import Callable
from typing import Any, Final

import msgspec

from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.observation import Kind, Observation, connection_change
from helios_desktop.core.sources.registry import read_frame
from helios_desktop.core.timeline.row import Row, event_row
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import CustomMetrics, StateChange
from helios_protocol.timestamps import NS, format_timestamp, timestamp_or_none

_ENVELOPE: Final = frozenset({"type", "timestamp", "data"})
"""These are the documented keys of a message."""

_decode_json: Final[Callable[[str], Any]] = msgspec.json.Decoder().decode


def json_line(value: object) -> str:
    """Return the value as JSON with a newline."""
    return msgspec.json.encode(value).decode() + "\n"


def row_record(row: Row, event: Event | None) -> dict[str, object]:
    """Return a row as a JSON object, with the keys of `event_record` and with `kind`.

    `event` is the event behind the timeline row; None if the row has none, as for a note.

    `received_at` is when it happened or began. These keys are optional: `nodes`, if it is about several; `duration`,
    as the window shows it; `duration_s`, how long it lasted at least; `end`, a time or "unknown"; and `ongoing`, which
    is true if it was not over.
    """
    record = _record(row, event) | {"kind": row.kind.value}
    optional = {
        "nodes": len(row.nodes) > 1 and row.nodes,
        "duration": plain_numbers(row.duration),
        "end": row.end_text(format_timestamp),
    }
    record |= {key: value for key, value in (optional | {"ongoing": row.is_lasting}).items() if value}
    return record if row.duration_ns is None else record | {"duration_s": row.duration_ns / NS}


def event_record(event: Event) -> dict[str, object]:
    """Return the event as a JSON object. Scripts read its keys, so the changelog lists each change.

    `timestamp` is the gateway's own text, or null if it sent none; all other times outside `data` and `extra` are by
    our clock. These keys are optional: `extra`, if the gateway sent more than `data` has; `derived`, which is true if
    the event was inferred; `evidence`, the observations that it was inferred from, oldest first; and with it
    `interval`, in which the event happened.
    """
    return _record(event_row(0, event), event)


def _record(row: Row, event: Event | None) -> dict[str, object]:
    if event is None:
        data = row_data(row)
        extra: dict[str, Any] = {}
        timestamp = None
    else:
        data, extra = event_data(event)
        timestamp = event.timestamp or None

    record: dict[str, object] = {
        "type": row.type,
        "severity": row.severity.name.lower(),
        "node": row.nodes[0] if len(row.nodes) == 1 else None,
        "timestamp": timestamp,
        "received_at": format_timestamp(row.at_ns),
        "reported_by": row.observer,
        "summary": plain_numbers(row.text),
        "data": data,
    }
    if extra:
        record["extra"] = extra
    if is_derived(row, event):
        record["derived"] = True
    if event is not None and event.evidence:
        record["evidence"] = [evidence_record(observation) for observation in event.evidence]
        record["interval"] = {"after": timestamp_or_none(event.after_ns), "until": format_timestamp(event.at_ns)}
    return record


def is_derived(row: Row, event: Event | None) -> bool:
    """Return whether the row was inferred: no server sent it, and no user wrote it.

    `event` is the event behind the timeline row; None if the row has none, as for a note.
    """
    return row.note is None if event is None else event.is_derived


def row_data(row: Row) -> dict[str, object] | None:
    """Return the JSON `data` of a row without an event: its outage or its fault; None if it has neither.

    An outage has the keys `since`, `until`, `outage_s` and `proved` (see `Outage.record`). A fault has `node_id`,
    `cause`, `probable`, `since`, `until` and `detail` (see `Fault.record`).
    """
    detail = row.outage or row.fault
    return None if detail is None else detail.record()


def event_data(event: Event) -> tuple[Any, dict[str, Any]]:
    """Return the values of the `data` and `extra` fields of an exported event, ready to encode as JSON.

    `data` is `event.body.record()`, plus `node_id` for a role change. `extra` has any other fields that
    the gateway sent, and can be empty.
    """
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
    if has_all_metrics:
        extra = {key: value for key, value in table.items() if key != "metrics"}
        details = _missing_in(data, table.get("metrics"))
    else:
        extra = {}
        details = _missing_in(data, table)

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
