"""Decoding documented, captured and invalid messages."""

import json
from pathlib import Path
from unittest.mock import patch

import pytest

from helios_desktop.core.sources.helios.codec import decode, decode_body, split_frame
from helios_desktop.core.sources.helios.lenient_decoder import PartialDecoder
from helios_protocol.json_codec import decode_as, encode
from helios_protocol.messages import (
    Body,
    CustomMetrics,
    Latency,
    Malformed,
    Metric,
    PeerChange,
    Pong,
    ServerError,
    Snapshot,
    StateChange,
    Stats,
    Status,
    Unknown,
    Uptime,
    UptimeHistory,
)
from tests.support.captured_frames import captured_frames
from tests.support.documented_messages import SERVER_MESSAGE_TYPES
from tests.support.spec_server import EXAMPLES, TIMESTAMP, message_text

BODIES: dict[str, Body] = {
    "status": Status("node1", "Leader", 5, 1000, 1000, "node1", ("node2", "node3")),
    "state_change": StateChange("Follower", "Leader", 6),
    "peer_change": PeerChange("node4", "added", "localhost:8004"),
    "latency": Latency(aggregated={"append_entries": Stats(1000, 2.5, 1.0, 10.0)}),
    "uptime": Uptime("24h30m0s", 5, "120h15m30s"),
    "snapshot": Snapshot(1000, 5, 1048576, 150),
    "custom_metrics": CustomMetrics({"request_count": Metric("counter", 1500, "Total number of requests")}),
    "error": ServerError("Failed to retrieve cluster status"),
}
"""Expected decoded bodies for the examples in the protocol docs."""


@pytest.mark.parametrize("message_type", EXAMPLES)
def test_documented_message_is_decoded_to_its_type(message_type: str) -> None:
    message = decode(message_text(message_type, EXAMPLES[message_type]))
    assert message.type == message_type
    assert message.timestamp == TIMESTAMP
    assert message.body == BODIES[message_type]


@pytest.mark.parametrize("message_type", ["status", "state_change", "peer_change", "latency", "uptime", "snapshot"])
def test_bodies_are_encoded_with_the_documented_keys(message_type: str) -> None:
    assert json.loads(encode(BODIES[message_type])) == EXAMPLES[message_type]


def test_only_a_damaged_message_is_decoded_part_by_part() -> None:
    with patch.object(PartialDecoder, "_read", autospec=True, side_effect=PartialDecoder._read) as slow_path:
        for message_type, data in EXAMPLES.items():
            decode(message_text(message_type, data))
        slow_path.assert_not_called()
        assert decode('{"type": "pong", "seq": "first"}').unread == ("message.seq",)
        slow_path.assert_called()


def test_documented_message_types_are_known() -> None:
    unknown = [kind for kind in SERVER_MESSAGE_TYPES if isinstance(decode(message_text(kind, {})).body, Unknown)]
    assert unknown == []


def test_status_update_is_decoded_as_a_status() -> None:
    assert decode(message_text("status_update", EXAMPLES["status"])).body == BODIES["status"]


def test_pong_needs_no_data() -> None:
    assert decode('{"type":"pong","timestamp":"2026-11-23T08:20:38.511833174Z"}\n').body == Pong()


def test_envelope_of_our_gateway_is_decoded() -> None:
    message = decode('{"type":"pong","timestamp":"","boot":"b1","seq":7,"prev":5}')
    assert message.boot == "b1"
    assert message.seq == 7
    assert message.prev == 5


def test_unknown_type_keeps_type_timestamp_and_text() -> None:
    text = '{"type":"shard_moved","timestamp":"2024-01-15T10:30:00Z","data":[1]}'
    message = decode(text)
    assert message.type == "shard_moved"
    assert message.timestamp == "2024-01-15T10:30:00Z"
    assert message.body == Unknown(text)


def test_message_in_another_form_keeps_its_sequence_number() -> None:
    message = decode('{"type":"error","timestamp":"t","data":{"message":"no"},"boot":"b","seq":7,"prev":5}')
    assert message.body == ServerError("no", message="no")
    assert message.boot == "b"
    assert message.seq == 7
    assert message.prev == 5


@pytest.mark.parametrize(
    "text",
    [
        "",
        "nope",
        "[]",
        '"x"',
        "null",
        "5",
        '{"type":5}',
        json.dumps({"type": "x" * 1_001}),
        '{"data":{}}',
        '{"type":"status"',
        "[" * 100_000,
        '{"type":"a"} x',
    ],
)
def test_invalid_json_is_malformed_and_keeps_its_text(text: str) -> None:
    message = decode(text)
    assert message.type == ""
    assert message.timestamp == ""
    assert isinstance(message.body, Malformed)
    assert message.body.raw == text
    assert message.body.reason


@pytest.mark.parametrize(
    ("message_type", "data"),
    [
        ("status", {}),
        ("status", {"node_id": True, "state": "Leader", "term": 5}),
        ("status", []),
        ("state_change", {"old_state": "Follower"}),
        ("peer_change", {"peer_id": "node4"}),
        ("latency", {"aggregated": {"append_entries": {"count": 1}}}),
        ("uptime", {"total_sessions": 5}),
        ("snapshot", {"term": 5}),
        ("custom_metrics", {"request_count": 5}),
    ],
)
def test_malformed_body_keeps_type_timestamp_and_text(message_type: str, data: object) -> None:
    text = message_text(message_type, data)
    message = decode(text)
    assert message.type == message_type
    assert message.timestamp == "2024-01-15T10:30:00Z"
    assert isinstance(message.body, Malformed)
    assert message.body.raw == text
    assert "`" in message.body.reason  # the reason names what is missing


@pytest.mark.parametrize(("text", "reason"), [("[" * 100_000, "nested too deeply"), ('{"type":"a"', "truncated")])
def test_malformed_message_contains_the_reason(text: str, reason: str) -> None:
    for body in (decode(text).body, decode_body("status", text)):
        assert isinstance(body, Malformed)
        assert reason in body.reason
        assert body.raw == text


def test_invalid_utf8_is_malformed() -> None:
    body = decode(b'{"type":"\xff"}').body
    assert isinstance(body, Malformed)


def test_every_captured_message_is_decoded(captures: Path) -> None:
    frames = captured_frames(captures)
    bad = [raw[:80] for raw in frames if isinstance(decode(raw).body, Malformed | Unknown)]
    assert len(frames) > 100
    assert bad == []


def test_go_gateway_status_fills_the_documented_fields(captures: Path) -> None:
    raw = captured_frames(captures, "steady_leader_60s_query.jsonl")[0]
    body = decode(raw).body
    data = json.loads(raw)["data"]
    assert isinstance(body, Status)
    assert body.node_id == "node-3"
    assert body.state == "Leader"
    assert body.term == 1
    assert body.commit_index == data["indices"]["commit_index"]
    assert body.last_applied == data["indices"]["applied_index"]
    assert body.leader_id == "node-3"
    assert body.peer_ids == ("node-1", "node-2")
    assert [peer.match_index for peer in body.peer_details] == [1, 1]


def test_empty_leader_of_a_go_gateway_is_unknown(captures: Path) -> None:
    raw = captured_frames(captures, "steady_follower_60s_header.jsonl")[0]
    body = decode(raw).body
    assert isinstance(body, Status)
    assert body.leader_id is None


@pytest.mark.parametrize(
    ("path", "message_type", "kind"),
    [
        ("/admin/cluster/status", "status", Status),
        ("/admin/cluster/latency", "latency", Latency),
        ("/admin/cluster/uptime", "uptime", Uptime),
        ("/admin/cluster/uptime/history?max_events=5&max_sessions=3", "uptime_history", UptimeHistory),
        ("/admin/cluster/snapshot", "snapshot", Snapshot),
        ("/admin/cluster/metrics", "custom_metrics", CustomMetrics),
    ],
)
@pytest.mark.parametrize("role", ["leader", "follower"])
def test_rest_responses_are_decoded_as_bodies(
    captures: Path, role: str, path: str, message_type: str, kind: type
) -> None:
    answers = json.loads((captures / f"rest_{role}.json").read_text("utf-8"))
    assert isinstance(decode_body(message_type, json.dumps(answers[path]["body"])), kind)


def test_aggregated_latency_from_rest_is_the_total(captures: Path) -> None:
    answer = json.loads((captures / "rest_leader.json").read_text("utf-8"))["/admin/cluster/latency"]["body"]
    body = decode_body("latency", json.dumps(answer))
    assert isinstance(body, Latency)
    assert body.aggregated is None
    assert body.total is not None
    assert body.total.count == 3446
    assert set(body.peers or ()) == {"node-2", "node-3"}


def test_missing_snapshot_has_no_index(captures: Path) -> None:
    answer = json.loads((captures / "rest_leader.json").read_text("utf-8"))["/admin/cluster/snapshot"]["body"]
    body = decode_body("snapshot", json.dumps(answer))
    assert isinstance(body, Snapshot)
    assert body.index is None


def test_decode_as_gives_the_type_or_the_reason() -> None:
    assert decode_as(Metric, '{"type":"gauge","value":1}') == Metric("gauge", 1)
    assert isinstance(decode_as(Metric, "<html>"), Malformed)


@pytest.mark.parametrize("frame", ["502\nBad Gateway", '{\n"type": "pong"\n}'])
def test_lines_that_are_not_messages_stay_together(frame: str) -> None:
    assert list(split_frame(frame)) == [frame]
