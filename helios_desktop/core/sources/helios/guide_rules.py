"""Find where one message departs from the guide, which is upstream's description of the protocol.

The keys come from `keys_of`, their types from the message classes, and the consequences from the real decoder.
"""

import difflib
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import fields

from helios_desktop.core.model.member_report import Role, role_of
from helios_desktop.core.sources.helios.codec import parse_json
from helios_desktop.core.sources.net.failures import detail_of
from helios_protocol.json_codec import encode
from helios_protocol.message_types import MESSAGE_TYPES, SUBSCRIPTIONS, keys_of, topic_of, type_of
from helios_protocol.messages import (
    DISTRIBUTIONS,
    CustomMetrics,
    DecodedFrame,
    Malformed,
    Metric,
    Stats,
    Status,
    Unknown,
)
from helios_protocol.timestamps import parse_duration, parse_timestamp

PUSHED_TYPES: Final = tuple(dict.fromkeys(type_of(kind.body) for name, kind in MESSAGE_TYPES.items() if topic_of(name)))
"""The guide's name for each type of message that can be subscribed to."""
_MAX_ITEMS: Final = 100
"""Most metrics, RPC types or keys of one object that are looked at."""
_MAX_NAME: Final = 40
_TYPE_WORDS: Final = {"int": "a whole number", "float": "a number", "str": "a string", "array": "a list"}
_GUIDE_TYPES: Final = {"leader": str | None, "peers": list[str]}
"""Keys for which the message classes also take the Go gateway's objects."""
_NOT_JSON: Final = re.compile(r'"(\w{1,40})": ?(NaN|-?Infinity)')
_NULLABLE: Final = {"leader", *(key for name in MESSAGE_TYPES for key in keys_of(name).nullable)}


class _ValueRule(NamedTuple):
    """A rule for a string that its type cannot express, and what the app does if it is broken."""

    accepts: Callable[[str], bool]
    expected: str
    consequence: str


_ROLE: Final = _ValueRule(
    lambda text: role_of(text) is not Role.UNKNOWN, "Leader, Follower or Candidate", "has no role"
)
_DURATION: Final = _ValueRule(
    lambda text: text[-1:].isalpha() and parse_duration(text) is not None, "a duration like 24h30m0s", "cannot use it"
)
_VALUE_RULES: Final = {
    "state": _ROLE,
    "new_state": _ROLE,
    "current_uptime": _DURATION,
    "total_uptime": _DURATION,
    "event_type": _ValueRule({"added", "removed"}.__contains__, "added or removed", "waits for a status instead"),
    "type": _ValueRule({"counter", "gauge"}.__contains__, "counter or gauge", "graphs it as a gauge"),
}


class Finding(NamedTuple):
    """A departure from the guide.

    Attributes:
        subject: The same for every message and metric that repeats it.
        is_omission: Whether a value is merely absent or null.
        meant_type: For an unknown message type, the one that it resembles.
    """

    subject: tuple[str, ...]
    text: str
    is_omission: bool = False
    meant_type: str = ""


class _Mistake(NamedTuple):
    """A wrong `key` of the object at `parent` below `data`. An empty key means that it is no object."""

    parent: tuple[str, ...]
    key: str
    problem: str
    consequence: str = ""
    is_omission: bool = False


def findings_in(text: str, frame: DecodedFrame) -> Iterator[Finding]:
    """Yield the mistakes in a message, given its text and how it was decoded. Extra keys and types are allowed."""
    name = detail_of(frame.type, _MAX_NAME)
    if isinstance(frame.body, Unknown):
        if meant := _nearest(name.removesuffix("_update"), PUSHED_TYPES, cutoff=0.85):
            finding = f"`{name}` is no message type (did you mean `{meant}`?). The app ignores it."
            yield Finding((name,), finding, meant_type=meant)
        return

    mistakes = []
    if frame.type in MESSAGE_TYPES and frame.type != "pong":  # the guide does not show a pong
        message = parse_json(text)
        if parse_timestamp(frame.timestamp) is None:
            problem = _wrong(message, "timestamp", "a time like 2024-01-15T10:30:00Z")
            yield Finding(("timestamp",), f"{name}: `timestamp` {problem}. The app uses the time of arrival.")
        mistakes = list(_data_mistakes(frame.type, message))

    for parent, key, problem, consequence, is_omission in mistakes:
        path = detail_of(".".join(filter(None, (*parent, key))), 2 * _MAX_NAME) or "data"
        effect = consequence or _consequence(frame, (*parent, key) if key else parent)
        finding = f"{name}: `{path}` {problem}. The app {effect}."
        yield Finding((topic_of(frame.type) or name, key), finding, is_omission)
    if isinstance(frame.body, Malformed) and not mistakes:
        number = None if frame.type else _NOT_JSON.search(text)
        reason = f"`{number[1]}` is {number[2]}, which JSON does not allow" if number else detail_of(frame.body.reason)
        yield Finding((name,), f"{name or 'A message'}: {reason}. The app {_consequence(frame, ())}.")


def foreign_leader_finding(status: Status) -> str:
    """Return the finding if a status names a leader that is none of its members, or else ""."""
    leader = status.leader
    if not leader or not isinstance(leader, str) or status.peers is None or leader in (status.node_id, *status.peers):
        return ""
    problem = f"is {_quoted(leader)}; expected `node_id` or one of `peers`"
    return f"status: `leader` {problem}. The app cannot match the nodes, and never shows them as healthy."


def _data_mistakes(message_type: str, message: dict[str, Any]) -> Iterator[_Mistake]:
    data = message.get("data")
    if data is None or (message_type == "custom_metrics" and not isinstance(data, dict)):
        yield _Mistake((), "", _wrong(message, "data", "an object", ("type", "timestamp")))
    elif message_type == "custom_metrics":
        for name, metric in islice(data.items(), _MAX_ITEMS):
            # The guide shows neither a deleted metric nor a histogram.
            if metric is not None and not (isinstance(metric, dict) and str(metric.get("type")) in DISTRIBUTIONS):
                yield from _mistakes(metric, Metric, (name,))
    elif message_type == "latency" and isinstance(data, dict) and isinstance(data.get("aggregated"), dict):
        for name, stats in islice(data["aggregated"].items(), _MAX_ITEMS):
            is_empty = isinstance(stats, dict) and stats.get("count") == 0  # without calls, there is no average
            for mistake in _mistakes(stats, Stats, ("aggregated", name)):
                if not (is_empty and stats.get(mistake.key, 0) is None):
                    yield mistake
    else:
        yield from _mistakes(data, MESSAGE_TYPES[message_type].body, (), keys_of(message_type).required)


def _mistakes(data: Any, struct: Any, parent: tuple[str, ...], required: Sequence[str] = ()) -> Iterator[_Mistake]:
    types = {field.name: field.type for field in fields(struct)} | _GUIDE_TYPES
    required = required or [field.name for field in fields(struct) if field.required]
    if not isinstance(data, dict):
        yield _Mistake(parent, "", f"is {_quoted(data)}; expected an object with {', '.join(required)}")
        return

    for key in required:
        value = data.get(key)
        if key not in data or (value is None and key not in _NULLABLE):
            is_omission = key in data or not _near_miss(data, key, required)
            yield _Mistake(parent, key, _wrong(data, key, "a value", required), is_omission=is_omission)
        elif expected := _expected_type(value, types[key]):
            yield _Mistake(parent, key, _wrong(data, key, expected))
        elif isinstance(value, str) and (rule := _VALUE_RULES.get(key)) and not rule.accepts(value):
            yield _Mistake(parent, key, _wrong(data, key, rule.expected), rule.consequence)


def _expected_type(value: object, annotation: Any) -> str:
    """Return the words for a type that `value` does not have, or "" if it does."""
    try:
        msgspec.convert(value, annotation)
    except msgspec.ValidationError as error:
        expected = str(error).partition(", got")[0].removeprefix("Expected ").replace("int | float", "float")
        # Of several types, the guide's is the first.
        words = re.sub(r"`(\w+)[\w |]*`", lambda found: _TYPE_WORDS.get(found[1], f"an {found[1]}"), expected)
        return f"{words} for each item" if "`$[" in str(error) else words
    return ""


def _wrong(data: dict[str, Any], key: str, expected: str, taken: Sequence[str] = ()) -> str:
    if key in data:
        return f"is {_quoted(data[key])}; expected {expected}"
    other = _near_miss(data, key, taken)
    return f"is missing (rename `{other}`?)" if other else "is missing"


def _near_miss(data: dict[str, Any], key: str, taken: Sequence[str]) -> str:
    """Return the extra key that may stand for a missing one: by its spelling, or as in `current_term` for `term`."""
    extras = [other for other in islice(data, _MAX_ITEMS) if other not in taken and len(other) <= _MAX_NAME]
    words = set(key.split("_"))
    related = (other for other in extras if words <= set(other.split("_")) or other in words)
    return _nearest(key, extras, cutoff=0.6) or detail_of(next(related, ""))


def _consequence(frame: DecodedFrame, path: Sequence[str]) -> str:
    """Say what the decoder made of the value at `path`."""
    if isinstance(frame.body, Malformed):
        topic = topic_of(frame.type)
        return "drops the message" + (f", and misses: {SUBSCRIPTIONS[topic].contents.lower()}" if topic else "")
    is_removed = not path or (isinstance(frame.body, CustomMetrics) and path[0] in frame.body.removed)
    is_skipped = is_removed or any(unread.endswith(f".{key}") for unread in frame.unread for key in path)
    # The record also has values that the decoder found under another key.
    is_unset = len(path) == 1 and not getattr(frame.body, path[0], None)
    is_absent = is_unset and not (frame.body.record() or {}).get(path[0])
    return "has no value for it" if is_skipped or is_absent else "reads it anyway, but other clients may not"


def _nearest(name: str, others: Iterable[str], cutoff: float) -> str:
    by_spelling = {other.lower(): other for other in others}
    nearest = difflib.get_close_matches(name.lower(), by_spelling, 1, cutoff)
    return detail_of(by_spelling[nearest[0]], _MAX_NAME) if nearest else ""


def _quoted(value: object) -> str:
    return detail_of(encode(value)[: 4 * _MAX_NAME].decode(errors="replace"), _MAX_NAME)
