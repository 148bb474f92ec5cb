"""Decoding messages from both APIs with missing, empty or mistyped fields (wire.md §3 and §6)."""

import json
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.core.sources.helios.codec import decode, decode_body
from helios_protocol.messages import (
    MAX_MEMBERS,
    MAX_TEXT,
    CustomMetrics,
    DecodedFrame,
    Latency,
    Malformed,
    Metric,
    MetricsTable,
    PeerChange,
    PeerLatency,
    ServerError,
    Snapshot,
    SnapshotStatistics,
    StateChange,
    Stats,
    Status,
    StatusPeer,
    Unknown,
    Uptime,
    UptimeEvent,
    UptimeHistory,
    UptimeSession,
    UptimeStatistics,
)
from tests.support.captured_frames import captured_data, captured_frames

WRONG: list[Any] = [None, {}, [], "x", 5, True, [[]], [None]]
"""Values to substitute for parts of a message."""
S = {"count": 3, "avg_value_ms": 1.5, "min_value_ms": 1, "max_value_ms": 2}
STATS = Stats(3, 1.5, 1.0, 2.0)
COUNTER = {"type": "counter", "value": 7}


def read(message_type: str, data: object) -> DecodedFrame:
    return decode(json.dumps({"type": message_type, "timestamp": "", "data": data}))


@pytest.fixture
def leader(captures: Path) -> dict[str, Any]:
    """Return the data of a leader's captured status."""
    return captured_data(captures, "steady_leader_60s_query.jsonl", "status_update")


def status_of(data: object) -> Status:
    body = read("status", data).body
    assert isinstance(body, Status)
    return body


PARTS = {
    "leader": ["leader"],
    "indices": ["indices", "commit_index", "last_applied"],
    "peers": ["peers"],
    "uptime": ["uptime"],
    "uptime_stats": ["uptime_stats"],
    "cluster_health": ["cluster_health"],
    "snapshot": ["snapshot", "snapshot_last"],
    "custom_metrics": ["custom_metrics"],
}
"""The parts of a Go gateway's status, and the fields that are decoded from each."""


@pytest.mark.slow
@pytest.mark.parametrize("part", PARTS)
@pytest.mark.parametrize("invalid_value", ["missing", *WRONG], ids=str)
def test_status_with_an_invalid_part_keeps_all_others(leader: dict[str, Any], part: str, invalid_value: object) -> None:
    intact_status = status_of(leader)
    rest = {name: value for name, value in leader.items() if name != part}
    body = status_of(rest if invalid_value == "missing" else rest | {part: invalid_value})
    assert body.node_id == "node-3"
    assert body.state == "Leader"
    assert body.term == 1
    others = dict.fromkeys(PARTS[part])
    assert replace(body, **others) == replace(intact_status, **others)


@pytest.mark.parametrize("invalid_value", [invalid_value for invalid_value in WRONG if invalid_value != {}], ids=str)
def test_invalid_latency_of_one_peer_does_not_affect_the_others(leader: dict[str, Any], invalid_value: object) -> None:
    leader["peers"][0]["latency"] = invalid_value
    peers = {peer.id: peer for peer in status_of(leader).peer_details}
    bare_peer, full_peer = leader["peers"]
    assert peers[bare_peer["id"]] == StatusPeer(
        bare_peer["id"], bare_peer["address"], bare_peer["match_index"], bare_peer["next_index"]
    )
    assert peers[full_peer["id"]].latency is not None


def test_invalid_peer_makes_the_whole_list_unknown(
    leader: dict[str, Any],
) -> None:
    del leader["peers"][1]["id"]
    body = status_of(leader)
    assert body.node_id == "node-3"
    assert body.peers is None
    assert body.commit_index == leader["indices"]["commit_index"]


def test_empty_part_is_unknown(leader: dict[str, Any]) -> None:
    body = status_of({**leader, **{part: {} for part in PARTS}})
    assert (body.custom_metrics, body.uptime_stats, body.snapshot, body.peers, body.uptime) == 5 * (None,)
    assert body.leader_id is None
    assert body.commit_index is None
    assert body.snapshot_last is None
    assert body.cluster_health is not None
    assert body.cluster_health.healthy_peers is None


def test_parts_of_a_status_are_completed_like_messages(leader: dict[str, Any]) -> None:
    body = status_of(
        leader | {"uptime_stats": {"current_uptime_str": "1m20s"}, "snapshot": {"latest_snapshot_index": 41}}
    )
    assert body.uptime_stats is not None
    assert body.snapshot is not None
    assert body.uptime_stats.current_uptime_ms == 80_000
    assert body.snapshot.has_snapshot is True
    assert body.snapshot_last == 41


def test_number_that_exceeds_a_float_is_unknown() -> None:
    latency = '{"avg_latency_ms":1e400,"p50_latency_ms":0.5,"sample_count":3}'
    text = f'{{"type":"status","data":{{"node_id":"n","peers":[{{"id":"p","latency":{latency}}}],"term":-1e400}}}}'
    body = decode(text).body
    assert isinstance(body, Status)
    (peer,) = body.peer_details
    assert peer.latency is not None
    assert peer.latency.avg_latency_ms is None
    assert peer.latency.p50_latency_ms == 0.5
    assert peer.latency.sample_count == 3


def test_number_of_recorded_undecodable_parts_is_limited() -> None:
    assert read("status", {"node_id": "n", "peers": [{"address": 5}]}).unread == ("data.peers",)
    nothing = {"total_metrics": 1, "metrics": {"bad": 5}}
    assert read("status", {"node_id": "n", "custom_metrics": nothing}).unread == ("data.custom_metrics",)
    data = {"total_metrics": 50, "metrics": {"good": COUNTER, **{f"bad{number}": number for number in range(49)}}}
    message = read("custom_metrics", data)
    assert message.unread == tuple(f"data.metrics.bad{number}" for number in range(20))


def test_parts_with_a_wrong_type_are_recorded_and_null_is_not(leader: dict[str, Any]) -> None:
    leader["node"]["term"] = "one"
    leader["indices"]["commit_index"] = True
    leader["peers"][0]["latency"]["sample_count"] = 1.5
    leader["snapshot"] = leader["uptime"] = None
    message = read("status", leader)
    assert set(message.unread) == {
        "data.node.term",
        "data.indices.commit_index",
        "data.peers[0].latency.sample_count",
    }
    assert isinstance(message.body, Status)
    assert message.body.term is None
    assert message.body.commit_index is None


def test_captures_have_no_undecoded_parts(captures: Path) -> None:
    frames = captured_frames(captures)
    assert len(frames) > 100
    assert [raw for raw in frames if decode(raw).unread] == []


def swapped(value: Any) -> Any:
    """Convert all integers to floats, and all integral floats to integers."""
    match value:
        case dict():
            return {name: swapped(inner) for name, inner in value.items()}
        case list():
            return [swapped(inner) for inner in value]
        case bool():
            return value
        case int():
            return float(value)
        case float() if value.is_integer():
            return int(value)
        case _:
            return value


def test_numbers_can_be_integer_or_float(captures: Path) -> None:
    frames = [json.loads(raw) for raw in captured_frames(captures)]
    assert '"term": 1.0' in json.dumps(swapped(frames[0]))
    for frame in frames:
        assert decode(json.dumps(swapped(frame))).body == decode(json.dumps(frame)).body


@pytest.mark.parametrize(
    ("number", "term"),
    [
        ("5", 5),
        ("5.0", 5),
        ("5e0", 5),
        ("1e3", 1_000),
        ("0", 0),
        ("-0.0", 0),
        (str(2**63 - 1), 2**63 - 1),
        (str(2**64 - 1), None),  # 0 - 1 as a uint64
        (str(2.0**64), None),
        ("5.5", None),
        ("1e300", None),
        ("1e400", None),
        (str(10**400), None),
        ('"5"', 5),
        ('"5.0"', 5),
        ('"5.5"', None),
        ('" 5"', None),
        ('"nan"', None),
        ('"99999999999999999999"', None),
        ("true", None),
        ("false", None),
        ("null", None),
    ],
)
def test_term_must_be_an_integer(number: str, term: int | None) -> None:
    for data in (
        f'{{"node_id":"n","state":"Leader","term":{number}}}',
        f'{{"node":{{"id":"n","state":"Leader","term":{number}}}}}',
    ):
        body = decode(f'{{"type":"status","data":{data}}}').body
        assert isinstance(body, Status)
        assert body.node_id == "n"
        assert body.state == "Leader"
        assert body.term == term


@pytest.mark.parametrize(("number", "value"), [("5", 5.0), ("5.0", 5.0), ("1e3", 1000.0), ("0.25", 0.25)])
def test_float_can_be_written_as_an_integer(number: str, value: float) -> None:
    data = f'{{"aggregated":{{"vote":{{"count":1.0,"avg_value_ms":{number},"min_value_ms":0,"max_value_ms":9}}}}}}'
    body = decode(f'{{"type":"latency","data":{data}}}').body
    assert body == Latency(aggregated={"vote": Stats(1, value, 0.0, 9.0)})


@pytest.mark.parametrize(
    "data",
    [
        {},
        {"node_id": ""},
        {"node_id": 5.5},
        {"node": {"id": ""}},
        {"node": {"id": None, "state": "Leader", "term": 1}},
        {"node": {"state": "Leader", "term": 1}},
        {"node": "n"},
        {"node": None, "node_id": None},
        [],
        None,
        "node1",
    ],
    ids=str,
)
def test_status_is_malformed_only_without_a_node(data: object) -> None:
    body = read("status", data).body
    assert isinstance(body, Malformed)
    assert "node_id" in body.reason or "data" in body.reason


def test_nested_node_counts_only_without_the_documented_fields() -> None:
    flat = {"node_id": "flat", "state": "Follower", "term": 3, "commit_index": 30, "last_applied": 20}
    nested_fields = {"node": {"id": "nested", "state": "Leader", "term": 4}, "indices": {"commit_index": 40}}
    assert [
        (body.node_id, body.state, body.term, body.commit_index, body.last_applied)
        for body in map(status_of, (nested_fields | {"last_applied": 20}, flat | nested_fields, flat | {"node": {}}))
    ] == [("nested", "Leader", 4, 40, 20), ("flat", "Follower", 3, 30, 20), ("flat", "Follower", 3, 30, 20)]
    assert status_of(flat | {"node": {"id": "", "term": 9}}) == status_of(flat)


@pytest.mark.parametrize(
    ("leader", "name"),
    [
        ("node1", "node1"),
        ({"id": "node1", "address": "h:1", "is_leader": True}, "node1"),
        ({"id": "node1", "address": 5}, "node1"),
        ("", None),
        ({"id": "", "address": "", "is_leader": False}, None),
        ({}, None),
        ({"id": None}, None),
        (None, None),
        (5, "5"),
        (0, None),
        (-1, None),
        (True, None),
        (["node1"], None),
    ],
    ids=str,
)
def test_leader_can_be_a_name_or_an_object(leader: object, name: str | None) -> None:
    assert status_of({"node_id": "n", "leader": leader}).leader_id == name


def test_peers_can_be_names_or_objects() -> None:
    mixture = ["c", {"id": "a", "address": "h:1"}, "b", {"id": "d", "match_index": 7.0, "next_index": None, "x": 1}]
    body = status_of({"node_id": "n", "peers": mixture})
    assert body.peer_ids == ("a", "b", "c", "d")
    assert body.peer_details == (StatusPeer("a", "h:1"), StatusPeer("d", match_index=7))
    assert status_of({"node_id": "n", "peers": mixture[::-1]}).peer_ids == body.peer_ids
    assert status_of({"node_id": "n", "peers": []}).peer_ids == ()


def test_unknown_keys_are_ignored(leader: dict[str, Any]) -> None:
    expected = status_of(leader)
    for part in (leader, leader["node"], leader["leader"], leader["indices"], leader["peers"][0], leader["snapshot"]):
        part["of a later version"] = {"deep": [1, {"er": None}]}
    assert status_of(leader) == expected


def test_invalid_envelope_does_not_affect_the_body() -> None:
    text = json.dumps({"type": "status", "timestamp": 5, "boot": 1, "seq": "x", "prev": None, "data": {"node_id": "n"}})
    message = decode(text + "\n")
    assert message.timestamp == ""
    assert message.boot is None
    assert message.seq is None
    assert message.prev is None
    assert message.body == Status("n")
    assert message.unread == ("message.timestamp", "message.boot", "message.seq")


@pytest.mark.parametrize(
    ("data", "body"),
    [
        ({"old_state": "", "new_state": "Leader", "term": 0}, StateChange("", "Leader", 0)),
        ({"new_state": "Leader"}, StateChange("", "Leader", 0)),
        ({"old_state": None, "new_state": "Leader", "term": None}, StateChange("", "Leader", 0)),
        ({"old_state": 1, "new_state": "Leader", "term": 7.0, "node_id": "n"}, StateChange("", "Leader", 7)),
    ],
    ids=str,
)
def test_state_change_needs_only_the_new_state(data: object, body: StateChange) -> None:
    assert read("state_change", data).body == body


@pytest.mark.parametrize("data", [{}, {"old_state": "Leader", "term": 1}, {"new_state": None}, None, "Leader"], ids=str)
def test_state_change_without_the_new_state_is_malformed(data: object) -> None:
    assert isinstance(read("state_change", data).body, Malformed)


@pytest.mark.parametrize(
    ("data", "event_type", "address"),
    [
        ({"event_type": "added", "peer_address": "h:1"}, "added", "h:1"),
        ({"event": "removed", "address": ""}, "removed", None),
        ({"action": "added", "address": "h:1"}, "added", "h:1"),
        ({"event_type": "", "event": 5, "action": "added"}, "added", None),
        ({"event_type": "added", "event": "removed", "peer_address": "", "address": "h:2"}, "added", "h:2"),
        ({"event_type": "added", "peer_address": None}, "added", None),
    ],
    ids=str,
)
def test_peer_change_fields_can_have_other_names(data: dict[str, Any], event_type: str, address: str | None) -> None:
    body = read("peer_change", {"peer_id": "p"} | data).body
    assert isinstance(body, PeerChange)
    assert body.peer_id == "p"
    assert body.event_type == event_type
    assert body.peer_address == address


@pytest.mark.parametrize("data", [{"peer_id": "p"}, {"event": "added"}, {"peer_id": [], "event": "added"}], ids=str)
def test_peer_change_without_peer_or_type_is_malformed(data: object) -> None:
    assert isinstance(read("peer_change", data).body, Malformed)


def peer(name: str) -> dict[str, Any]:
    return {"peer_id": name, "address": "h:1", "append_entries": S, "reachable": True}


@pytest.mark.parametrize(
    ("data", "body"),
    [
        ({"aggregated": {"append_entries": S}}, Latency({"append_entries": STATS})),
        ({"aggregated": {}}, Latency({})),
        (
            {"aggregated": {}, "peers": {"b": peer("b")}},
            Latency({}, {"b": PeerLatency("b", "h:1", STATS, reachable=True)}),
        ),
        ({"aggregated": {"a": S, "b": {"count": 1}}}, Latency({"a": STATS})),
        ({"aggregated": {"a": S}, "peers": 5}, Latency({"a": STATS})),
        ({"aggregated": {}, "peers": 5}, Latency({})),
        ({"aggregated": {"a": {}}, "peers": {}}, Latency(None, {})),
        (
            {"aggregated": S, "peers": {"b": peer("b")}},
            Latency(None, {"b": PeerLatency("b", "h:1", STATS, reachable=True)}, STATS),
        ),
        ({"aggregated": S, "peers": None}, Latency(total=STATS)),
        ({"aggregated": None, "peers": {}}, Latency(peers={})),
        ({"aggregated": 5, "peers": {"b": {"append_entries": None}}}, Latency(peers={"b": PeerLatency("b")})),
        ({"b": peer("b"), "c": 5}, Latency(peers={"b": PeerLatency("b", "h:1", STATS, reachable=True)})),
        (
            {name: peer(name) for name in ("aggregated", "peers", "total")},
            Latency(
                peers={
                    name: PeerLatency(name, "h:1", STATS, reachable=True) for name in ("aggregated", "peers", "total")
                }
            ),
        ),
        ({}, Latency(peers={})),
        (None, Latency(peers={})),
    ],
    ids=[
        "guide",
        "guide, empty",
        "guide, empty, beside peers",
        "guide, one kind unreadable",
        "guide, peers unreadable",
        "guide, empty, peers unreadable",
        "guide, only peers readable",
        "rest",
        "rest, no peers",
        "rest, no total",
        "rest, parts unreadable",
        "by peer, one unreadable",
        "by peer, of confusing names",
        "by peer, none",
        "raft off",
    ],
)
def test_latency_forms_are_distinguished(data: object, body: Latency) -> None:
    assert read("latency", data).body == body


@pytest.mark.parametrize(
    "data", [{"b": {"address": "h"}}, {"aggregated": 5}, {"peers": 5}, {"aggregated": {"a": {}}}, [], "x"], ids=str
)
def test_latency_in_an_unknown_form_is_malformed(data: object) -> None:
    assert isinstance(read("latency", data).body, Malformed)


@pytest.mark.parametrize(
    ("data", "at_ns"),
    [
        ({"timestamp": "2026-11-23T08:24:27.30087045Z"}, 1_795_422_267_300_870_450),
        ({"timestamp_unix": 1_795_422_267}, 1_795_422_267 * 10**9),
        ({"timestamp": "0001-01-01T00:00:00Z", "timestamp_unix": -62_135_596_800}, None),
        ({"timestamp": "soon", "timestamp_unix": 5}, 5 * 10**9),
        ({}, None),
    ],
    ids=str,
)
def test_reason_without_a_time_has_no_event(data: dict[str, Any], at_ns: int | None) -> None:
    (event,) = history_of({"events": [data]}).events
    assert event.at_ns == at_ns


@pytest.mark.parametrize(
    ("data", "body"),
    [
        ({"req": COUNTER}, CustomMetrics({"req": Metric("counter", 7)})),
        ({"req": COUNTER, "bad": 5}, CustomMetrics({"req": Metric("counter", 7)})),
        ({}, CustomMetrics({})),
        ({"metrics": COUNTER}, CustomMetrics({"metrics": Metric("counter", 7)})),
        (
            {"metrics": COUNTER, "total_metrics": COUNTER, "bad": 5},
            CustomMetrics({"metrics": Metric("counter", 7), "total_metrics": Metric("counter", 7)}),
        ),
        ({"metrics": {"value": 1}, "total_metrics": COUNTER}, CustomMetrics({"total_metrics": Metric("counter", 7)})),
        (
            {"total_metrics": True, "metrics": {"req": COUNTER}},
            CustomMetrics({"req": Metric("counter", 7)}, is_complete=True),
        ),
        (
            {"total_metrics": 1, "metrics": {"req": COUNTER}},
            CustomMetrics({"req": Metric("counter", 7)}, is_complete=True),
        ),
        (
            {"total_metrics": 1, "metrics": {"metrics": COUNTER}},
            CustomMetrics({"metrics": Metric("counter", 7)}, is_complete=True),
        ),
        ({"total_metrics": 2, "metrics": {"type": COUNTER, "bad": 5}}, CustomMetrics({"type": Metric("counter", 7)})),
        ({"metrics": {"req": COUNTER}}, CustomMetrics({"req": Metric("counter", 7)}, is_complete=True)),
        ({"metrics": {"req": COUNTER, "bad": 5}}, CustomMetrics({"req": Metric("counter", 7)})),
        ({"total_metrics": 0, "metrics": None}, CustomMetrics({}, is_complete=True)),
        ({"total_metrics": 3, "metrics": None}, CustomMetrics({})),
    ],
    ids=str,
)
def test_custom_metrics_are_a_flat_map_or_a_table(data: object, body: CustomMetrics) -> None:
    assert read("custom_metrics", data).body == body


def test_metrics_in_a_status_can_be_flat() -> None:
    table = status_of({"node_id": "n", "custom_metrics": {"req": COUNTER, "bad": {"type": "gauge"}}}).custom_metrics
    assert table == MetricsTable({"req": Metric("counter", 7)}, 2)


@pytest.mark.parametrize(
    ("data", "current_ns", "sessions"),
    [
        ({"current_uptime": "24h30m0s", "total_sessions": 5}, 88_200 * 10**9, 5),
        ({"current_uptime": "24h30m0s", "total_sessions": "5"}, 88_200 * 10**9, 5),
        ({"current_uptime_ms": 1500, "current_uptime_str": "9h", "total_sessions": 2.0}, 1_500_000_000, 2),
        ({"current_uptime_ms": 1500.0}, 1_500_000_000, None),
        ({"current_uptime_str": "1d4h5s", "total_sessions": "two"}, 100_805 * 10**9, None),
        ({"current_uptime_ms": "x", "current_uptime_str": "1m20s"}, 80 * 10**9, None),
    ],
    ids=str,
)
def test_uptime_prefers_milliseconds(data: object, current_ns: int, sessions: int | None) -> None:
    body = read("uptime", data).body
    assert isinstance(body, Uptime)
    assert body.current_ns == current_ns
    assert body.total_sessions == sessions


def test_uptime_and_snapshot_are_filled_from_statistics() -> None:
    uptime_stats: dict[str, Any] = {"current_uptime_ms": 60_000, "total_uptime_ms": 7_200_000, "total_sessions": 3}
    assert read("uptime", uptime_stats).body == Uptime("1m0s", 3, "2h0m0s", UptimeStatistics(**uptime_stats))
    snapshot_stats: dict[str, Any] = {
        "has_snapshot": True,
        "latest_snapshot_index": 41,
        "latest_snapshot_term": 5,
        "latest_snapshot_size": 9,
        "last_creation_time_ms": 12,
    }
    assert read("snapshot", snapshot_stats).body == Snapshot(41, 5, 9, 12, SnapshotStatistics(**snapshot_stats))
    none_yet: dict[str, Any] = {"has_snapshot": False, "latest_snapshot_index": 0}
    assert read("snapshot", none_yet).body == Snapshot(None, statistics=SnapshotStatistics(**none_yet))


@pytest.mark.parametrize(
    ("data", "index", "size_bytes"),
    [
        ({"index": 7.0, "size_bytes": 5}, 7, 5),
        ({"index": None, "has_snapshot": True, "latest_snapshot_index": 41}, 41, None),
        ({"index": "x", "has_snapshot": True, "latest_snapshot_index": 41, "latest_snapshot_size": 9}, 41, 9),
        ({"latest_snapshot_index": 41}, 41, None),
        ({"latest_snapshot_index": 1}, 1, None),
        ({"has_snapshot": False, "latest_snapshot_index": 41}, None, None),
        ({"latest_snapshot_index": 0}, None, None),
        ({"has_snapshot": False, "message": "No snapshots yet"}, None, None),
    ],
    ids=str,
)
def test_snapshot_from_documented_form_or_statistics(data: object, index: int | None, size_bytes: int | None) -> None:
    body = read("snapshot", data).body
    assert isinstance(body, Snapshot)
    assert body.index == index
    assert body.size_bytes == size_bytes


@pytest.mark.parametrize("data", [{"latest_snapshot_index": True}, {"index": True}, {"index": None}, {}, []], ids=str)
def test_snapshot_without_an_index_is_malformed(data: object) -> None:
    assert isinstance(read("snapshot", data).body, Malformed)


@pytest.mark.parametrize(
    ("data", "text"),
    [
        ({"error": "no"}, "no"),
        ({"message": "no"}, "no"),
        ({"error": "", "message": "no"}, "no"),
        ({"error": 5, "message": "no"}, "no"),
        ({"error": "yes", "message": "no"}, "yes"),
        ({}, ""),
    ],
    ids=str,
)
def test_error_text_can_be_in_either_field(data: object, text: str) -> None:
    body = read("error", data).body
    assert isinstance(body, ServerError)
    assert body.error == text


@pytest.mark.parametrize("data", ['"data":null', '"data":{}', '"data":5', '"x":1'])
def test_pong_can_have_any_data(data: str) -> None:
    assert decode(f'{{"type":"pong","timestamp":"t",{data}}}').type == "pong"


def history_of(data: object) -> UptimeHistory:
    body = decode_body("uptime_history", json.dumps(data))
    assert isinstance(body, UptimeHistory)
    return body


def test_captured_uptime_history_is_decoded_completely(captures: Path) -> None:
    answers = json.loads((captures / "rest_leader.json").read_text("utf-8"))
    history = history_of(answers["/admin/cluster/uptime/history?max_events=5&max_sessions=3"]["body"])
    assert history.node_id == "node-1"
    assert [(event.type, event.state, event.term, event.leader_id) for event in history.events] == [
        ("start", "Follower", None, None),
        ("election", "Leader", 1, "node-1"),
    ]
    assert [event.at_ns for event in history.events] == [1_795_421_859 * 10**9, 1_795_421_861 * 10**9]
    assert history.stats is not None
    assert history.stats.current_uptime_ms == 173_343
    assert history.stats.total_elections == 1
    (session,) = history.recent_sessions
    assert session.duration_ms == 173_343
    assert session.leader_time_ms == 172_113
    assert session.follower_time_ms == 1_229
    assert session.candidate_time_ms == 0


def test_uptime_history_can_be_partial_and_have_null_lists() -> None:
    for part in ("events", "recent_sessions"):
        assert history_of({"node_id": "n", part: None}) == UptimeHistory("n")
    partial_history = history_of(
        {"events": [{"type": "crash", "term": 2.0, "x": 1}, {}], "stats": 5, "recent_sessions": [{}]}
    )
    assert partial_history == UptimeHistory(
        events=(UptimeEvent("crash", term=2), UptimeEvent()), recent_sessions=(UptimeSession(),)
    )
    stats = history_of({"stats": {"current_uptime_str": "10h"}}).stats
    assert stats is not None
    assert stats.current_uptime_ms == 36_000_000
    assert UptimeEvent(timestamp="1970-01-01T00:00:01.5Z", timestamp_unix=1).at_ns == 1_500_000_000
    assert UptimeEvent(timestamp="soon", timestamp_unix=1).at_ns == 1_000_000_000


@pytest.mark.parametrize("data", [{}, {"message": "no"}, [], None], ids=str)
def test_invalid_uptime_history_is_malformed(data: object) -> None:
    assert isinstance(decode_body("uptime_history", json.dumps(data)), Malformed)


def test_uptime_history_is_not_a_message_type() -> None:
    assert isinstance(read("uptime_history", {"node_id": "n", "events": []}).body, Unknown)


def test_parts_over_their_limit_are_left_out_and_recorded() -> None:
    names = [f"n{number}" for number in range(MAX_MEMBERS + 1)]
    message = read("status", {"node_id": "n", "state": "x" * (MAX_TEXT + 1), "peers": names})
    assert message.body == Status("n")
    assert message.unread == ("data.state", "data.peers")
    message = read("latency", {"aggregated": dict.fromkeys(names, S)})
    assert message.body == Latency(dict.fromkeys(names[:-1], STATS))
    assert message.unread == ("data.aggregated",)


def test_flat_metric_labels_and_distribution_counts() -> None:
    labelled_counter = COUNTER | {"labels": {"a": "b"}}
    longest = "x" * (MAX_TEXT - len('{a="b"}'))
    data = {
        longest: labelled_counter,
        f"{longest}x": labelled_counter,
        "named{c}": labelled_counter,
        "gauge": {"type": "gauge", "value": 1, "count": 2},
        "histogram": {"type": "histogram", "value": 1, "count": 2},
        "timer": {"type": "timer", "count": 3},
    }
    body = read("custom_metrics", data).body
    assert isinstance(body, CustomMetrics)
    assert list(body.metrics) == [longest + '{a="b"}', *list(data)[1:]]
    assert [metric.value for metric in body.metrics.values()] == [7, 7, 7, 1, 2, 3]
