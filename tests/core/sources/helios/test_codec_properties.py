"""Any input can be decoded to a value, and invalid parts do not affect valid ones.

`HELIOS_FUZZ=1` tries 120,000 messages, while `make test` uses a fixed set of a few hundred.
"""

import json
from pathlib import Path
from typing import Any, Final

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from helios_desktop.core.sources.helios.codec import decode, decode_body
from helios_desktop.core.sources.helios.rest import BODY_TYPES
from helios_protocol.json_codec import encode
from helios_protocol.messages import DecodedFrame, Malformed, Status
from tests.support import spec_server
from tests.support.captured_frames import captured_frames
from tests.support.documented_messages import SERVER_MESSAGE_TYPES
from tests.support.examples import IS_FUZZING

EXAMPLES: Final = 30_000 if IS_FUZZING else 200
CAPTURES: Final = Path(__file__).parents[3] / "fixtures" / "captures"
BODIES: Final = sorted(set(BODY_TYPES.values()))

OUR_LATENCY: Final = {
    "aggregated": {"append_entries": {"count": 1, "avg_value_ms": 2.5, "min_value_ms": 1.0, "max_value_ms": 10.0}},
    "peers": {"node2": {"peer_id": "node2", "aggregated": {"count": 0}}},
}


def unlike_ones(frames: list[str]) -> list[str]:
    """Deduplicate messages by type and key set."""
    kinds = {}
    for raw in frames:
        frame = json.loads(raw)
        data = frame.get("data")
        kinds[frame["type"], str(sorted(data) if isinstance(data, dict) else data)] = raw
    return list(kinds.values())


FRAMES: Final = [
    *unlike_ones(captured_frames(CAPTURES)),
    *(
        json.dumps({"type": kind, "timestamp": "2024-01-15T10:30:00Z", "boot": "b", "seq": 2, "prev": 1, "data": data})
        for kind, data in (("status", spec_server.EXAMPLES["status"]), ("latency", OUR_LATENCY))
    ),
]

names = st.text(max_size=8) | st.sampled_from(["type", "data", "node", "id", "peers", "metrics", "value", "index"])
numbers = st.integers() | st.floats(allow_nan=False, allow_infinity=False) | st.sampled_from([10**400, 2**64 - 1, -0.0])
scalars = st.none() | st.booleans() | numbers | st.text(max_size=8)
any_json = st.recursive(
    scalars, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(names, inner, max_size=3), max_leaves=8
)


def is_sound(message: DecodedFrame) -> bool:
    """Return whether the message can be encoded again."""
    return encode(message.body) != b""


@pytest.mark.slow
@pytest.mark.fuzz
@settings(max_examples=EXAMPLES)
@given(st.data())
def test_any_bytes_are_a_value(data: st.DataObject) -> None:
    raw = data.draw(st.binary(max_size=60))
    if data.draw(st.booleans()):
        # Valid up to some byte.
        frame = data.draw(st.sampled_from(FRAMES)).encode()
        begin = data.draw(st.integers(0, len(frame)))
        raw = frame[:begin] + raw + frame[begin + data.draw(st.integers(0, 4)) :]
    assert is_sound(decode(raw))
    assert is_sound(decode(raw.decode("utf-8", "replace")))
    assert isinstance(decode(raw.decode("utf-8", "surrogateescape")).body, msgspec.Struct)
    assert isinstance(decode_body(data.draw(st.sampled_from(BODIES)), raw), msgspec.Struct)


@pytest.mark.slow
@pytest.mark.fuzz
@settings(max_examples=EXAMPLES)
@given(st.sampled_from(SERVER_MESSAGE_TYPES) | st.text(max_size=10), st.sampled_from(BODIES), any_json)
def test_any_valid_json_is_decoded_as_a_message(message_type: str, body_type: str, data: object) -> None:
    message = decode(json.dumps({"type": message_type, "timestamp": "t", "data": data}))
    assert message.type == message_type
    assert message.timestamp == "t"
    assert is_sound(message)
    assert is_sound(decode(json.dumps(data)))
    assert encode(decode_body(body_type, json.dumps(data)))


def places(value: Any, path: tuple[str | int, ...] = ()) -> list[tuple[str | int, ...]]:
    """Return the paths of all nested values."""
    match value:
        case dict():
            inner = list(value.items())
        case list():
            inner = list(enumerate(value))
        case _:
            return []
    return [subpath for key, below in inner for subpath in ((*path, key), *places(below, (*path, key)))]


def mutate(frame: dict[str, Any], data: st.DataObject) -> None:
    """Remove, replace or add one value in a message."""
    *way, last = data.draw(st.sampled_from(places(frame)))
    holder: Any = frame
    for key in way:
        holder = holder[key]
    match data.draw(st.sampled_from(["delete", "null", "empty", "replace", "wrap", "add"])):
        case "delete":
            del holder[last]
        case "null":
            holder[last] = None
        case "empty":
            holder[last] = data.draw(st.sampled_from(["", 0, {}, [], False]))
        case "replace":
            holder[last] = data.draw(any_json)
        case "wrap":
            holder[last] = data.draw(st.sampled_from([[holder[last]], {"x": holder[last]}, json.dumps(holder[last])]))
        case _ if isinstance(holder, dict):
            holder["of a later version"] = data.draw(any_json)


def core(frame: dict[str, Any]) -> str | None:
    """Return a status's node, role and term, or None if they are invalid.

    The result is a string because `1 == True` in Python.
    """
    data = frame.get("data")
    if not isinstance(data, dict):
        return None
    return json.dumps([data.get("node", [data.get(key) for key in ("node_id", "state", "term")])])


@pytest.mark.slow
@pytest.mark.fuzz
@settings(max_examples=2 * EXAMPLES)
@given(st.sampled_from(FRAMES), st.integers(1, 3), st.data())
def test_mutated_messages_are_decoded_as_far_as_possible(raw: str, times: int, data: st.DataObject) -> None:
    original = json.loads(raw)
    frame = json.loads(raw)
    for _ in range(times):
        if places(frame):
            mutate(frame, data)
    message = decode(json.dumps(frame))
    body = message.body
    assert is_sound(message)
    if isinstance(body, Malformed):
        assert body.reason
        assert body.raw == json.dumps(frame)
    before = decode(raw).body
    if isinstance(before, Status) and frame.get("type") == original["type"] and core(frame) == core(original):
        assert isinstance(body, Status)
        assert body.node_id == before.node_id
        assert body.state == before.state
        assert body.term == before.term


def test_strict_and_partial_decoding_agree() -> None:
    for raw in captured_frames(CAPTURES):
        frame = json.loads(raw)
        if "data" in frame:
            assert decode(raw).body == decode_body(frame["type"], json.dumps(frame["data"]))
            assert decode(json.dumps(frame | {"seq": "x"})).body == decode(raw).body
