"""Tests for one-line event summaries."""

import pytest

from helios_desktop.core.model.event import (
    MAX_CHARACTERS,
    ConnectionEvent,
    Event,
    Fact,
    Gap,
    LeaderChange,
    LeaderLost,
    NodeReach,
    NodeRestarted,
    TermChange,
    summary,
)
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.model.observation import Cause, Phase, tick
from helios_desktop.core.sources.helios.codec import decode
from helios_protocol.topics import Topic
from tests.support.reducer_driver import NS


def line(event_type: str, body: Fact) -> str:
    return summary(Event(event_type, 1, "", "node1", "node1", body, tick(1)))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            (
                '{"type":"status","data":{"node_id":"n","state":"Leader","term":5,"commit_index":1000,"last_applied":998,'
                '"leader":"n","peers":["node2","node3"]}}'
            ),
            "Leader, term 5, commit 1000, applied 998, 2 peers",
        ),
        ('{"type":"status","data":{"node_id":"n","leader":"m"}}', "state unknown, leader m"),
        (
            '{"type":"state_change","data":{"old_state":"Follower","new_state":"Leader","term":6}}',
            "Follower → Leader, term 6",
        ),
        ('{"type":"state_change","data":{"old_state":"","new_state":"Leader","term":0}}', "unknown → Leader"),
        (
            '{"type":"peer_change","data":{"event_type":"added","peer_id":"node4","peer_address":"h:8004"}}',
            "node4 added (h:8004)",
        ),
        (
            (
                '{"type":"latency","data":{"aggregated":{"append_entries":{"count":1,"avg_value_ms":2.5,'
                '"min_value_ms":1,"max_value_ms":10}}}}'
            ),
            "append_entries avg 2.5\xa0ms, min 1\xa0ms, max 10\xa0ms",
        ),
        ('{"type":"latency","data":{"aggregated":{}}}', "no latency reported"),
        (
            (
                '{"type":"latency","data":{"node-4":{"peer_id":"node-4","aggregated":{"count":0,"avg_value_ms":0,'
                '"min_value_ms":0,"max_value_ms":0}}}}'
            ),
            "node-4 —",
        ),
        (
            '{"type":"uptime","data":{"current_uptime":"24h30m0s","total_sessions":5,"total_uptime":"120h15m30s"}}',
            "up 1\xa0d 30\xa0min, session 5, 5\xa0d in total",
        ),
        (
            '{"type":"snapshot","data":{"index":1000,"term":5,"size_bytes":1048576,"duration_ms":150}}',
            "snapshot up to index 1000, term 5, 1.05\xa0MB, took 150\xa0ms",
        ),
        ('{"type":"custom_metrics","data":{"requests":{"type":"counter","value":1500}}}', "requests 1500"),
        ('{"type":"custom_metrics","data":{}}', "no metrics"),
        ('{"type":"error","data":{"error":"Failed"}}', "Failed"),
        ('{"type":"pong"}', "pong"),
        ('{"type":"new","data":1}', '{"type":"new","data":1}'),
    ],
)
def test_summary_of_messages(text: str, expected: str) -> None:
    message = decode(text)
    assert line(message.type, message.body) == expected


@pytest.mark.parametrize(
    ("event_type", "body", "expected"),
    [
        ("connection", ConnectionEvent(Phase.LIVE, Cause.NONE, "", 0, None), "live"),
        (
            "connection_lost",
            ConnectionEvent(Phase.BACKOFF, Cause.SERVER_CLOSED, "code 1006", 2, None),
            "retrying (attempt 2): closed by the server (code 1006)",
        ),
        ("gap", Gap("node1", "disconnected", 0, 12_340_000_000), "no connection for 12\xa0s"),
        (
            "gap",
            Gap("node1", "disconnected", 0, 12_340_000_000, lost=0),
            "no connection for 12\xa0s, no messages missed",
        ),
        ("gap", Gap("node1", "lost", 0, NS), "at least 1 message dropped within 1\xa0s"),
        ("gap", Gap("node1", "topic_off", 0, NS, Topic.LATENCY), "the Latency subscription was turned off for 1\xa0s"),
        ("leader_change", LeaderChange(None, "node1", 5), "node1 is leader, term 5"),
        ("leader_change", LeaderChange("node1", "node2", 6), "node1 → node2, term 6"),
        (
            "leader_lost",
            LeaderLost("node1", 5, "a later term has begun"),
            "node1 lost leadership, term 5: a later term has begun",
        ),
        ("term_change", TermChange(5, 6), "term 5 → 6"),
        ("node_unreachable", NodeReach("node3", "no answer"), "node3 is unreachable: no answer"),
        ("node_reachable", NodeReach("node3", ""), "node3 is reachable again"),
        (
            "status_timeout",
            NodeReach("node3", "no status for 11\xa0s"),
            "node3 is not responding: no status for 11\xa0s",
        ),
        ("status_resumed", NodeReach("node3", "a status arrived"), "node3 is reporting again: a status arrived"),
        (
            "node_restarted",
            NodeRestarted("node3", 3_600 * NS, 2 * NS),
            "node3 restarted: uptime 2\xa0s, was at least 1\xa0h",
        ),
    ],
)
def test_summary_of_inferred_events(event_type: str, body: Fact, expected: str) -> None:
    assert event_type in EVENT_TYPES
    assert line(event_type, body) == expected


def test_summary_of_server_text_is_one_short_line() -> None:
    message = decode('{"type":"error","data":{"error":"a\\r\\n\\u001b[31mb\\u202ec\\u0000 ' + "x" * 1_000 + '"}}')
    summary_line = line("error", message.body)
    assert summary_line.startswith("a [31mb c x")
    assert len(summary_line) == MAX_CHARACTERS
    assert summary_line.endswith("…")
