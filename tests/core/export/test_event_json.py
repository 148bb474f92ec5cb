"""Tests that event JSON uses the documented keys and preserves every received value."""

import json
from pathlib import Path
from typing import Any

import pytest

from helios_desktop.core.export.event_json import event_record, evidence_record
from helios_desktop.core.model.event import (
    ConnectionEvent,
    Event,
    Fact,
    Gap,
    LeaderChange,
    LeaderLost,
    NodeReach,
    NodeRestarted,
    TermChange,
)
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_protocol.topics import Topic
from tests.support.captured_frames import captured_frames
from tests.support.journals import events_from
from tests.support.spec_server import EXAMPLES, TIMESTAMP


def record_of(events: list[Event], event_type: str) -> dict[str, Any]:
    (event,) = [event for event in events if event.type == event_type and not event.is_derived]
    return event_record(event)


@pytest.mark.parametrize(("event_type", "data"), EXAMPLES.items(), ids=list(EXAMPLES))
def test_documented_messages_keep_their_data(event_type: str, data: dict[str, Any]) -> None:
    record = record_of(events_from({"type": event_type, "timestamp": TIMESTAMP, "data": data}), event_type)
    assert record["data"] == data
    assert record["timestamp"] == TIMESTAMP
    assert record["received_at"] == "2024-01-15T10:30:00.123456789Z"
    assert record["reported_by"] == "gw:8080"
    assert record["summary"]
    assert list(record)[:8] == [
        "type",
        "severity",
        "node",
        "timestamp",
        "received_at",
        "reported_by",
        "summary",
        "data",
    ]
    assert record.get("extra") is None
    assert "derived" not in record


def test_undocumented_keys_are_in_extra() -> None:
    stats = {"count": 3, "avg_value_ms": 1.5, "min_value_ms": 1.0, "max_value_ms": 2.0}
    frame = {
        "type": "latency",
        "timestamp": TIMESTAMP,
        "boot": "b1",
        "seq": 9,
        "prev": 8,
        "data": {"aggregated": {"append_entries": {**stats, "p99_value_ms": 1.9}}, "peers": {}},
    }
    record = record_of(events_from(frame), "latency")
    assert record["data"] == {"aggregated": {"append_entries": stats}}
    assert record["extra"] == {
        "aggregated": {"append_entries": {"p99_value_ms": 1.9}},
        "peers": {},
        "boot": "b1",
        "seq": 9,
        "prev": 8,
    }


def test_metric_named_like_an_envelope_key_is_kept_apart() -> None:
    metric = {"type": "gauge", "help": "", "value": 1}
    frame = {"type": "custom_metrics", "seq": 4, "data": {"seq": {**metric, "unit": "s"}}}
    record = record_of(events_from(frame), "custom_metrics")
    assert record["data"] == {"seq": metric}
    assert record["extra"] == {"metrics": {"seq": {"unit": "s"}}, "seq": 4}


def test_status_of_a_go_gateway_has_documented_keys_and_extra(captures: Path) -> None:
    frames = captured_frames(captures, "steady_leader_60s_query.jsonl")
    record = record_of(events_from(frames[0]), "status")
    assert record["data"] == {
        "node_id": "node-3",
        "state": "Leader",
        "term": 1,
        "commit_index": 1,
        "last_applied": 1,
        "leader": "node-3",
        "peers": ["node-1", "node-2"],
    }
    payload = json.loads(frames[0])["data"]
    assert record["extra"]["peers"] == payload["peers"]
    assert record["extra"]["indices"] == payload["indices"]
    assert record["extra"]["uptime_stats"] == payload["uptime_stats"]
    assert record["timestamp"] == "2026-11-23T08:20:50.30700922Z"


def test_unknown_leader_is_null(captures: Path) -> None:
    frame = captured_frames(captures, "steady_follower_60s_header.jsonl")[0]
    assert record_of(events_from(frame), "status")["data"]["leader"] is None


def test_every_captured_value_is_in_the_record(captures: Path) -> None:
    frames = [text for text in captured_frames(captures) if text.startswith("{")]
    assert len(frames) > 50
    for event in events_from(*frames):
        if event.is_derived:
            continue
        record = event_record(event)
        received_values = leaves(json.loads(event.observation.text).get("data"))
        exported_values = leaves(record["data"]) | leaves(record.get("extra"))
        assert received_values - exported_values - {"", None} == set(), event.observation.text


def leaves(value: Any) -> set[Any]:
    if isinstance(value, dict):
        return set().union(*(leaves(inner) for inner in value.values()))
    if isinstance(value, list):
        return set().union(*(leaves(inner) for inner in value))
    return {value}


def test_missing_values_are_null() -> None:
    record = record_of(events_from({"type": "status", "data": {"node_id": "n1"}}), "status")
    assert record["data"] == {
        "node_id": "n1",
        "state": None,
        "term": None,
        "commit_index": None,
        "last_applied": None,
        "leader": None,
        "peers": None,
    }
    forced_change = {"type": "state_change", "data": {"old_state": "", "new_state": "Leader", "term": 0}}
    assert record_of(events_from(forced_change), "state_change")["data"] == {
        "old_state": None,
        "new_state": "Leader",
        "term": None,
    }


def test_timestamp_never_uses_local_clock() -> None:
    record = record_of(events_from({"type": "pong"}), "pong")
    assert record["timestamp"] is None
    assert record["data"] is None


def test_unknown_type_keeps_its_name_and_data() -> None:
    record = record_of(events_from({"type": "shard_moved", "data": {"shard": 7}, "extra": 1}), "shard_moved")
    assert record["data"] == {"shard": 7}
    assert record["extra"] == {"extra": 1}


@pytest.mark.parametrize("text", ["", "not json", "[" * 100_000, '{"type":5}', '{"type":"status","data":{"term":"x"}}'])
def test_malformed_message_has_its_text_and_a_reason(text: str) -> None:
    record = record_of(events_from(text), "malformed")
    assert record["data"]["raw"] == text
    assert record["data"]["reason"]


def test_node_is_a_key_of_every_record() -> None:
    status = {"type": "status", "data": {"node_id": "n1", "state": "Follower"}}
    change = {"type": "state_change", "data": {"old_state": "Follower", "new_state": "Leader", "term": 2}}
    snapshot = {"type": "snapshot", "data": {"index": 7, "term": 2, "size_bytes": 1, "duration_ms": 1}}
    events = events_from(status, change, snapshot)
    assert record_of(events, "state_change")["data"]["node_id"] == "n1"
    assert "extra" not in record_of(events, "state_change")
    assert record_of(events, "snapshot")["node"] == "n1"
    assert "extra" not in record_of(events, "status")


def test_inferred_event_has_its_evidence() -> None:
    statuses = [
        {"type": "status", "data": {"node_id": "n1", "state": state, "term": term, "leader": leader, "peers": []}}
        for state, term, leader in (("Follower", 1, "n2"), ("Leader", 2, "n1"))
    ]
    records = [event_record(event) for event in events_from(*statuses) if event.type == "term_change"]
    record = records[-1]
    assert record["data"] == {"old_term": 1, "new_term": 2}
    assert record["derived"] is True
    assert record["evidence"] == [
        {
            "reported_by": "gw:8080",
            "connection": 1,
            "received_at": received_at,
            "kind": "frame",
            "type": "status",
        }
        for received_at in ("2024-01-15T10:30:00.123456789Z", "2024-01-15T10:30:01.123456789Z")
    ]


INFERRED: list[tuple[str, Fact, dict[str, Any]]] = [
    (
        "connection_lost",
        ConnectionEvent(Phase.BACKOFF, Cause.SERVER_CLOSED, "", 1, 1_000_000_000),
        {
            "phase": "backoff",
            "cause": "server_closed",
            "detail": None,
            "attempt": 1,
            "retry_at": "1970-01-01T00:00:01.000000000Z",
        },
    ),
    (
        "gap",
        Gap("o", "topic_off", 0, 2_000_000_000, Topic.LATENCY),
        {
            "reported_by": "o",
            "cause": "topic_off",
            "topic": "latency",
            "since": "1970-01-01T00:00:00.000000000Z",
            "until": "1970-01-01T00:00:02.000000000Z",
            "lost": None,
        },
    ),
    ("leader_change", LeaderChange(None, "n1", 3), {"old_leader": None, "new_leader": "n1", "term": 3}),
    ("leader_lost", LeaderLost("n1", 3, "it stopped"), {"leader": "n1", "term": 3, "reason": "it stopped"}),
    ("term_change", TermChange(1, 2), {"old_term": 1, "new_term": 2}),
    ("status_timeout", NodeReach("n1", "no status"), {"node_id": "n1", "reason": "no status", "since": None}),
    (
        "node_restarted",
        NodeRestarted("n1", 1_500_000_000, 0),
        {"node_id": "n1", "old_uptime_s": 1.5, "new_uptime_s": 0.0},
    ),
]


@pytest.mark.parametrize(("event_type", "body", "data"), INFERRED, ids=[name for name, _, _ in INFERRED])
def test_data_of_inferred_events(event_type: str, body: Fact, data: dict[str, Any]) -> None:
    assert event_type in EVENT_TYPES
    assert event_record(Event(event_type, 5, "", "o", "", body, tick(5)))["data"] == data


def test_evidence_has_the_kind_of_observation() -> None:
    change = connection_observation("o", 2, 1, ConnectionChange(Phase.LIVE))
    rest = Observation("o", 2, 1, Kind.REST, "{}", "GET /admin/cluster/status")
    assert evidence_record(change)["phase"] == "live"
    assert evidence_record(rest)["source"] == "GET /admin/cluster/status"
    assert evidence_record(tick(1))["kind"] == "tick"
    assert evidence_record(Observation("o", 1, 1, Kind.CONNECTION, "broken"))["phase"] is None
    assert evidence_record(Observation("o", 1, 1, Kind.FRAME, "broken"))["type"] == "malformed"


@pytest.mark.parametrize(
    ("event_type", "data", "extra"),
    [
        ("shard_moved", [1, 2], None),
        ("pong", 5, {"data": 5}),
        ("status", {"node_id": "n1", "leader": "", "peers": ["n3", "n2"]}, None),
    ],
)
def test_extra_has_only_what_data_lacks(event_type: str, data: object, extra: object) -> None:
    assert record_of(events_from({"type": event_type, "data": data}), event_type).get("extra") == extra
