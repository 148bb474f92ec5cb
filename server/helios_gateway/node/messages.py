"""Validate user-supplied node data and convert it to Helios protocol messages.

Invalid keys are programming errors that show up on the first run, so they raise. Invalid values may first appear in
production, so they are coerced if possible, and otherwise logged and skipped.
"""

import logging
import math
import re
from collections.abc import Callable, Collection, Mapping
from enum import Enum
from itertools import islice
from typing import Any, Final, SupportsFloat

import msgspec

from helios_protocol.message_types import MESSAGE_TYPES, keys_of
from helios_protocol.messages import (
    MAX_INT64,
    MAX_ITEMS,
    MAX_METRICS,
    MAX_TEXT,
    MEAN_OBSERVATIONS,
    Body,
    Latency,
    Metric,
    PeerLatency,
    Stats,
    labelled_name,
)

_STATS_KEYS: Final = ("count", "avg_value_ms", "min_value_ms", "max_value_ms")
_PERCENTILE_KEYS: Final = ("p50_value_ms", "p90_value_ms", "p99_value_ms")
_OPTIONAL_METRIC_KEYS: Final = ("help", "labels", "value", "count", "sum", "observations", "buckets")
_STATE: Final = "Leader|Follower|Candidate|Learner", "Leader, Follower, Candidate or Learner"
_PATTERNS: Final = {
    **dict.fromkeys(("state", "old_state", "new_state"), _STATE),
    **dict.fromkeys(("node_id", "peer_id"), (".+", "a non-empty string")),
    **dict.fromkeys(("term", "commit_index", "last_applied", "index"), (r"\d+(\.0)?", "a whole number, at least 0")),
    **dict.fromkeys(("current_uptime", "total_uptime"), (r"(\d+(\.\d+)?(h|m|s|ms))+", "like '90s' or '1h30m0s'")),
    "event_type": ("added|removed", "added or removed"),
}
_log = logging.getLogger(__name__)


class WrongKeyError(ValueError):
    """Raised when message data has unknown or missing keys."""


class MessageConverter:
    """Thread-safe converter from a node's data to protocol message bodies."""

    def __init__(self) -> None:
        self._skipped: set[str] = set()

    def body(self, message_type: str, data: object) -> Any:
        """Convert a message's `data` to a protocol body, or return None if none of it can be sent.

        Raises:
            WrongKeyError: A key is unknown or missing.
        """
        convert = {"custom_metrics": self._metrics, "latency": self._latency}.get(message_type, _flat_body)
        return self._or_none(convert, message_type, data)

    def log_skipped(self, subject: str, reason: object) -> None:
        """Log a warning that some data was not sent, at most once per `subject`.

        `subject` names the skipped data, such as "snapshot".
        """
        if subject not in self._skipped and len(self._skipped) < MAX_METRICS:
            self._skipped.add(subject)
            _log.warning("skipped %s: %s. This is logged only once", subject, reason)

    def _or_none(self, convert: Callable[[str, object], Any], subject: str, data: object) -> Any:
        try:
            return convert(subject, data)
        except WrongKeyError:
            raise
        except Exception as error:  # noqa: BLE001 - user-supplied objects can raise anything
            self.log_skipped(subject, error)
            return None

    def _latency(self, subject: str, data: object) -> Latency | None:
        keys = keys_of(subject)
        fields = _fields(data, subject, keys.required, keys.optional)
        aggregated = self._convert_each(_stats, subject, fields["aggregated"])
        # Omit the last contact time, so that clients still detect a dead node by its gateway going silent.
        peers = {
            name: PeerLatency(name, append_entries=stats, aggregated=stats)
            for name, stats in self._convert_each(_peer_stats, subject, fields.get("peers")).items()
        }
        return Latency(aggregated, peers or None) if aggregated or peers else None

    def _convert_each(self, convert: Callable[[str, object], Stats], subject: str, data: object) -> dict[str, Stats]:
        """Convert the latency statistics of each RPC type or peer, skipping missing and invalid values.

        Args:
            convert: Converts the statistics of one RPC type or peer.
            subject: The name of the data in warnings and errors, such as "latency".
            data: The user-supplied statistics by RPC type or peer name, or None.
        """
        measured = {}
        for name, given in _mapping(data or {}, subject).items():
            if given is not None and (stats := self._or_none(convert, f"{subject} of {name!r}", given)):
                measured[name] = stats
        return measured

    def _metrics(self, subject: str, data: object) -> dict[str, Any] | None:
        metrics: dict[str, Any] = {}
        for name, given in _mapping(data, subject).items():
            if given is None or given in ([], ()):
                metrics[name] = None
            else:
                metrics |= self._entries(name, given)
        return metrics or None

    def _entries(self, name: str, given: object) -> dict[str, Any]:
        """Convert one user-supplied metric to its part of a `custom_metrics` payload.

        Args:
            name: The metric's name.
            given: One series, or a list of series with different labels.

        Returns:
            A dict that maps `name` to the valid series, if any. A gauge without a finite value instead maps its
            labelled name to None, which tells clients to delete that series.
        """
        items = given[:MAX_METRICS] if isinstance(given, list | tuple) else [given]
        converted = (self._or_none(_metric, f"metric {name!r}", item) for item in items if item is not None)

        entries: dict[str, Any] = {}
        series = []
        for metric in filter(None, converted):
            if "value" in metric or "count" in metric:
                series.append(metric)
            else:
                # Without a deletion, clients would keep showing the last value of a gauge that became NaN.
                entries[labelled_name(name, metric.get("labels"))] = None

        if series:
            entries[name] = series if isinstance(given, list | tuple) else series[0]
        return entries


def _flat_body(message_type: str, data: object) -> Body:
    keys = keys_of(message_type)
    fields = _fields(data, message_type, keys.required, keys.optional)
    fields = {key: value for key, value in fields.items() if value is not None or key in keys.required}

    if message_type == "status":
        fields["leader"] = "" if fields["leader"] is None else fields["leader"]
    # Many Raft implementations use numeric node IDs.
    fields |= {key: _as_names(fields[key]) for key in ("node_id", "leader", "peer_id", "peers") if key in fields}
    _check_values(fields, keys.nullable)
    return msgspec.convert(fields, MESSAGE_TYPES[message_type].body, strict=False)


def _as_names(value: object) -> object:
    if isinstance(value, list):
        return list(map(_as_names, value))
    return str(value) if isinstance(value, int) else value


def _stats(subject: str, data: object) -> Stats:
    return msgspec.convert(_fields(data, subject, _STATS_KEYS, _PERCENTILE_KEYS), Stats, strict=False)


def _peer_stats(subject: str, data: object) -> Stats:
    stats = _fields(data, subject, ("append_entries",))["append_entries"]
    if stats is None:
        raise ValueError("`append_entries` cannot be None")
    return msgspec.convert(_fields(stats, subject, (*_STATS_KEYS, *_PERCENTILE_KEYS)), Stats, strict=False)


def _metric(subject: str, data: object) -> dict[str, Any]:
    amount_key = "count" if "count" in _mapping(data, subject) else "value"
    fields = _fields(data, subject, ("type", amount_key), _OPTIONAL_METRIC_KEYS)
    if fields[amount_key] is None and fields["type"] != "gauge":
        raise ValueError(f"its {amount_key} is not a finite number")
    fields = {key: value for key, value in fields.items() if value is not None}
    if "labels" in fields:
        fields["labels"] = {label: _text(value) for label, value in fields["labels"].items()}
    if "observations" in fields:
        fields["observations"] = fields["observations"][-MEAN_OBSERVATIONS:]
    msgspec.convert({"value": fields.get(amount_key, 0), **fields}, Metric)
    return fields


def _mapping(data: object, subject: str) -> dict[str, object]:
    if not isinstance(data, Mapping):
        raise WrongKeyError(f"invalid {subject}: expected a mapping, not {type(data).__name__}")
    return {_text(key): value for key, value in dict(data).items()}  # a copy, because another thread may change it


def _fields(data: object, subject: str, required: Collection[str], optional: Collection[str] = ()) -> dict[str, Any]:
    """Check the keys of a user-supplied mapping, and return a copy with its values converted to JSON types.

    `subject` names the data in error messages, such as "snapshot".

    Raises:
        WrongKeyError: `data` is not a mapping, or a key is unknown or missing.
    """
    given = _mapping(data, subject)
    known = dict.fromkeys((*required, *optional))
    problems = [f"`{key}` is unknown" for key in given if key not in known]
    problems += [f"`{key}` is missing" for key in required if key not in given]
    if problems:
        raise WrongKeyError(f"invalid {subject}: {', '.join(problems)}. The keys are {', '.join(known)}")
    return {key: _plain(value) for key, value in given.items()}


def _plain(value: object) -> Any:
    """Convert a value to JSON types within the protocol's limits.

    Non-finite numbers become None, or are dropped from lists.
    """
    if hasattr(value, "tolist"):  # numpy scalars and arrays
        value = value.tolist()
    match value:
        case None:
            return None
        case Enum():
            return _plain(value.value)
        case int() if abs(value) <= MAX_INT64:
            return int(value)
        case SupportsFloat():
            return float(value) if math.isfinite(value) else None
        case Mapping():
            return {key: _plain(item) for key, item in _mapping(value, "").items()}
        case Collection() if not isinstance(value, str | bytes):
            latest = islice(value, max(0, len(value) - MAX_ITEMS), None)
            return [item for item in map(_plain, tuple(latest)) if item is not None]
        case _:
            return _text(value)


def _text(value: object) -> str:
    value = value.value if isinstance(value, Enum) else value
    encoded = value if isinstance(value, bytes) else str(value).encode(errors="replace")
    text = encoded.decode(errors="replace")
    return text if len(text) <= MAX_TEXT else f"{text[: MAX_TEXT - 1]}…"


def _check_values(fields: Mapping[str, object], nullable: Collection[str]) -> None:
    """Reject values that our own parser tolerates but other Helios clients might not, such as an unknown role.

    Args:
        fields: The message's data, already converted to JSON types.
        nullable: The keys whose value is allowed to be None.

    Raises:
        ValueError: A value has the wrong format, or is None where that is not allowed.
        msgspec.ValidationError: The peers are not a list of strings.
    """
    for key, value in fields.items():
        if value is None and key not in nullable:
            raise ValueError(f"`{key}` cannot be None, NaN or infinite")
        if value is not None and key in _PATTERNS and not re.fullmatch(_PATTERNS[key][0], str(value), re.DOTALL):
            raise ValueError(f"`{key}` must be {_PATTERNS[key][1]}, not {value!r}")
    if "peers" in fields:
        msgspec.convert(fields["peers"], list[str])
