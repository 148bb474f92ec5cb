"""Node reports built from message sequences: peer requests, status fields and restarts."""

import json
from typing import Any

import pytest

from helios_desktop.core.model.member_report import KEPT_COUNTS, Contact, MemberReport, RequestCounts, Restart, Sourced
from helios_desktop.core.model.observation import ConnectionChange, Kind, Observation, Phase, connection_observation
from helios_desktop.core.sources.helios.reader import ReaderState, read
from helios_desktop.core.sources.helios.rest import HISTOGRAM_SOURCE
from helios_desktop.core.sources.reader import ParseResult
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import Stats
from helios_protocol.subscription import PING_FRAME
from helios_protocol.timestamps import NS, format_timestamp
from tests.support.reducer_driver import latency, peer

Message = dict[str, Any]


class Node:
    """Test driver that parses one node's messages. Times are seconds since the epoch."""

    def __init__(self) -> None:
        self.memory = ReaderState(is_live=True)
        self.report = MemberReport()
        self.epoch = 1
        self.others: list[ReaderState] = []

    def see(self, observation: Observation) -> ParseResult[ReaderState]:
        """Read one observation."""
        reading = read(self.memory, self.report, observation, self.others)
        self.memory = reading.memory
        self.report = reading.report
        return reading

    def receive(self, second: float, frame: Message, **envelope: object) -> ParseResult[ReaderState]:
        """Read a message with extra envelope fields."""
        return self.see(Observation("gateway", self.epoch, int(second * NS), Kind.FRAME, json.dumps(frame | envelope)))

    def reconnect(self, second: int) -> None:
        """Drop the connection and reconnect."""
        self.epoch += 1
        for phase in (Phase.BACKOFF, Phase.LIVE):
            self.see(connection_observation("gateway", self.epoch, second * NS, ConnectionChange(phase)))

    def lead(self, second: float, **figures: float) -> Contact:
        """Receive a leader status with the given peer statistics, and return the peer's `Contact`."""
        self.receive(second, status(peers=[{"id": "b", "latency": {"last_contact_unix": int(second)} | figures}]))
        assert self.report.contacts is not None
        return self.report.contacts.value["b"]


def status(**parts: object) -> Message:
    return {"type": "status", "data": {"node_id": "a", "state": "Leader"} | parts}


def uptime(seconds: int, sessions: int | None = None) -> Message:
    return {"type": "uptime", "data": {"current_uptime": f"{seconds}s", "total_sessions": sessions}}


def tracked(seconds: int, sessions: int = 1) -> Message:
    return {"current_uptime_ms": seconds * 1_000, "total_sessions": sessions}


def second_of(part: Sourced[Any] | None) -> float | None:
    return None if part is None else part.at_ns / NS


def test_request_counts_are_kept_until_they_fall_or_pause() -> None:
    node = Node()
    for second, sample_count, error_count, minimum_ms, expected_seconds, fastest_ms in (
        (100, 0, 0, 0, [100], 0),
        (105, 10, 0, 3, [100, 105], 3),
        (110, 20, 2, 5, [100, 105, 110], 3),
        (110.25, 21, 2, 1, [100, 105, 110], 3),
        (115, 30, 1, 6, [115], 6),
        (120, 5, 1, 7, [120], 7),
        (140, 50, 1, 8, [140], 7),
    ):
        counts = node.lead(second, sample_count=sample_count, error_count=error_count, min_latency_ms=minimum_ms).counts
        assert [count.at_ns / NS for count in counts] == expected_seconds
        assert counts[-1].fastest_ms == fastest_ms
    for second in range(141, 160):
        counts = node.lead(second, sample_count=second, error_count=1).counts
    assert [count.answered for count in counts] == list(range(160 - KEPT_COUNTS, 160))


@pytest.mark.parametrize(
    ("figures", "typical_ms"),
    [
        ({}, 0),
        ({"avg": 7}, 7),
        ({"avg": 7, "p50": 5, "p90": 9, "max": 60_000}, 5),
        ({"min": 2, "p50": 30_000, "p90": 60_000}, 0),
        ({"min": 400, "avg": 30_000, "max": 60_000}, 400),
    ],
)
def test_typical_latency_leaves_out_requests_that_hung(figures: dict[str, int], typical_ms: int) -> None:
    contact = Node().lead(100, **{f"{name}_latency_ms": value for name, value in figures.items()})
    assert contact.counts == (RequestCounts(100 * NS, 0, 0, typical_ms, figures.get("min", 0)),)


def test_rising_errors_are_refusals_unless_after_silence() -> None:
    node = Node()
    errors = {100: 0, 120: 1, 125: 1, 140: 2, 175: 3}
    contacts = [node.lead(at, consecutive_errors=count, last_contact_unix=100) for at, count in errors.items()]
    assert [contact.refused_ns for contact in contacts] == [None, 120 * NS, 120 * NS, 140 * NS, 140 * NS]


def test_recent_per_request_latency_beats_status_latency() -> None:
    node = Node()
    node.receive(95, {"type": "latency", "data": {"aggregated": {}}})
    node.lead(100, avg_latency_ms=9)
    node.receive(101, {"type": "latency", "data": latency(peer("b", p50=2))})
    assert second_of(node.report.contacts) == 100
    for second, typical_ms, measured_s in ((105, 2, 101), (115, 2, 101), (120, 9, 120), (125, 9, 125)):
        contact = node.lead(second, avg_latency_ms=9)
        assert contact.counts[-1].typical_ms == typical_ms
        assert second_of(node.report.latency) == measured_s
    assert node.report.latency is not None
    assert (node.report.latency.value.peers or {})["b"].aggregated == Stats(0, 9, 0, 0)


def test_role_and_term_date_from_first_message() -> None:
    node = Node()
    node.receive(1, status(state="Follower", term=0))
    for second, role, term, since in (
        (2, "Candidate", 0, (2, None)),
        (3, "Candidate", 5, (2, 3)),
        (4, "Candidate", 6, (2, 4)),
        (5, "Leader", 6, (5, 4)),
        (6, "Leader", 6, (5, 4)),
        (7, "Leader", 0, (5, 4)),
    ):
        before = node.report
        node.receive(second, {"type": "state_change", "data": {"new_state": role, "term": term}})
        assert [second_of(node.report.role), second_of(node.report.term)] == list(since)
        assert (node.report is before) == (second not in since)


def test_member_list_dates_from_first_status() -> None:
    node = Node()
    for second, frame, expected in (
        (1, status(), (1, True, False)),
        (2, status(), (None, True, False)),
        (3, status(peers=[]), (3, False, False)),
        (4, status(peers=["b"]), (4, False, False)),
        (5, status(peers=["a", "b"]), (4, False, False)),
        (6, status(peers=["a", "a", "b"]), (4, False, True)),
    ):
        report = node.receive(second, frame).report
        assert (second_of(report.members), report.hides_members, report.lists_itself_twice) == expected
        assert report.statuses[-1].has_leader
    node.reconnect(6)
    assert second_of(node.receive(7, status(peers=["b"])).report.members) == 7


def test_status_snapshot_counts_only_if_new() -> None:
    node = Node()
    none = status(snapshot={"has_snapshot": False})
    messages = [status(snapshot_last=0), none, *(status(snapshot_last=index) for index in (7, 7, 9)), none]
    since = [second_of(node.receive(second, item).report.snapshot) for second, item in enumerate(messages)]
    assert since == [None, 1, 2, 2, 4, 4]


@pytest.mark.parametrize(("frame", "text"), [(status(uptime="5s"), "5s"), (status(uptime_stats=tracked(5)), "")])
def test_either_uptime_of_a_status_is_reported(frame: Message, text: str) -> None:
    reported_uptime = Node().receive(100, frame).report.uptime
    assert reported_uptime is not None
    assert reported_uptime.value.current_uptime == text
    assert reported_uptime.value.current_ns == 5 * NS


def test_partial_metrics_merge_and_full_ones_replace() -> None:
    node = Node()
    gauge = {"type": "gauge", "value": 1}
    steps: list[tuple[Message, set[str], dict[str, int]]] = [
        ({"type": "custom_metrics", "data": {"a": gauge, "b{x}": gauge}}, {"a", "b{x}"}, {}),
        (status(custom_metrics={"total_metrics": 3, "metrics": {"c": gauge}}), {"c"}, {"a": NS, "b{x}": NS}),
        ({"type": "custom_metrics", "data": {"b": None, "d": gauge}}, {"d"}, {"a": NS, "c": 2 * NS}),
        (status(custom_metrics={"total_metrics": 1, "metrics": {"c": gauge}}), {"c"}, {}),
    ]
    for second, (frame, fresh, lacking_ns) in enumerate(steps, 1):
        report = node.receive(second, frame).report
        assert report.metrics is not None
        assert set(report.metrics.value.metrics) == {*fresh, *lacking_ns}
        assert report.lacking_metrics_ns == lacking_ns


GO_STATUS = status(node_id="", node={"id": "a"}, uptime_stats=tracked(50))
RUNNING = {95: status(), 100: status(), 101: uptime(50)}
RESTARTS: dict[str, tuple[dict[int, Any], tuple[int, int, int] | None, list[int]]] = {
    "overtaken": ({100: uptime(50), 101: uptime(45)}, None, []),
    "rounded": ({100: uptime(2), 101: uptime(1)}, None, []),
    "delayed": ({100: uptime(5), 160: uptime(20)}, None, []),
    "far lower": ({100: uptime(50), 101: uptime(20)}, (100, 50, 20), []),
    "twice": ({100: uptime(8), 105: uptime(2), 110: uptime(7), 115: uptime(1)}, (110, 7, 1), []),
    "after new statuses": (RUNNING | {108: status(), 109: status(), 110: uptime(3)}, (101, 50, 3), [108, 109]),
    "without a new status": (RUNNING | {110: uptime(3)}, (101, 50, 3), [100]),
    "before a new status": (RUNNING | {110: uptime(3), 111: status()}, (101, 50, 3), [111]),
    "statuses by two clocks": ({100: status(uptime="50s"), 105: status(uptime_stats=tracked(2))}, None, [100, 105]),
    "uptimes by two clocks": ({100: uptime(50), 105: {"type": "uptime", "data": tracked(2)}}, None, []),
    "one more session": ({100: GO_STATUS, 160: status(uptime_stats=tracked(55, 2))}, (100, 50, 55), [160]),
    "unknown sessions": ({100: uptime(5, 1), 105: uptime(10), 110: uptime(15, 2)}, None, []),
    "late from a Go gateway": ({100: GO_STATUS, 105: {"type": "uptime", "data": tracked(2)}}, None, [100]),
    "offline": (RUNNING | {105: status(), 149: status(), 155: None, 160: status(uptime="10s")}, (105, 50, 10), [160]),
    "same node": (RUNNING | {105: None, 110: uptime(2), 111: status()}, (101, 50, 2), [111]),
    "node not yet known": (RUNNING | {105: None, 110: uptime(2)}, None, [95, 100]),
    "another node": (RUNNING | {105: None, 110: uptime(2), 111: status(node_id="b")}, None, [111]),
}
"""Test cases as `(messages by time, expected Restart, retained status times)`.

Times are in seconds. A None message represents a reconnect.
"""


@pytest.mark.parametrize("case", RESTARTS)
def test_restart_requires_uptime_evidence(case: str) -> None:
    node = Node()
    (messages, restart_s, expected_seconds) = RESTARTS[case]
    for second, frame in messages.items():
        if frame is None:
            node.reconnect(second)
        else:
            node.receive(second, frame)
    expected = None if restart_s is None else Restart(restart_s[0] * NS, restart_s[1] * NS, restart_s[2] * NS)
    assert (None if node.report.restart is None else node.report.restart.value) == expected
    assert [entry.at_ns // NS for entry in node.report.statuses] == expected_seconds


def test_sequence_numbers_are_compared_per_process() -> None:
    node = Node()
    steps: list[tuple[Message, str | None, int, int, tuple[int | None, bool]]] = [
        (status(), None, 5, 4, (None, False)),
        (status(), None, 4, 3, (0, True)),
        (status(), "first", 7, 6, (None, False)),
        ({"type": "error", "data": {"lost": 3}}, "first", 12, 11, (3, False)),
        ({"type": "error", "data": {}}, "first", 14, 13, (0, False)),
        (status(), "second", 1, 0, (None, False)),
    ]
    for frame, boot, seq, prev, expected in steps:
        reading = node.receive(100, frame, boot=boot, seq=seq, prev=prev, simulated=True)
        assert (reading.lost, reading.is_out_of_order, reading.ended_simulation) == (*expected, False)


@pytest.mark.parametrize(
    ("boot", "ended_elsewhere", "has_ended"), [("old", None, False), ("new", None, True), ("new", "old", False)]
)
def test_new_simulation_is_not_resumed_and_is_reported_once(
    boot: str, ended_elsewhere: str | None, has_ended: bool
) -> None:
    node = Node()
    node.others = [ReaderState(), ReaderState(ended_boot=ended_elsewhere)]
    node.receive(100, uptime(5), boot="old", seq=7)
    node.reconnect(101)
    reading = node.receive(102, status(), boot=boot, seq=8, prev=7, simulated=True)
    assert reading.is_resumed == (reading.report.uptime is not None) == (boot == "old")
    assert reading.ended_simulation == has_ended


@pytest.mark.parametrize(("later_ns", "is_stale"), [(1, False), (-1, True)])
def test_statuses_of_one_second_are_ordered_by_its_fraction(later_ns: int, is_stale: bool) -> None:
    node = Node()
    node.receive(100, status(uptime="5s"), timestamp=format_timestamp(100 * NS + 5, 9))
    reading = node.receive(100, status(), timestamp=format_timestamp(100 * NS + 5 + later_ns, 9))
    assert reading.is_out_of_order == is_stale


def test_status_without_a_timestamp_can_be_one_round_trip_old() -> None:
    node = Node()
    node.see(Observation("gateway", 1, 100 * NS, Kind.SENT, PING_FRAME))
    node.receive(102, {"type": "pong"})
    assert node.receive(110, status()).report.statuses[-1].after_ns == 108 * NS


@pytest.mark.parametrize(
    ("source", "code", "text", "expected"),
    [
        (RestCall.STATUS.source, 503, "Raft not enabled", (True, True, False)),
        (RestCall.STATUS.source, 503, "busy", (True, False, False)),
        (f"{HISTOGRAM_SOURCE}put", 200, '{"type":"histogram","value":1,"sum":2}', (False, False, True)),
    ],
)
def test_unusable_response_changes_no_report(source: str, code: int, text: str, expected: tuple[bool, ...]) -> None:
    reading = Node().see(Observation("gateway", 1, NS, Kind.REST, text, source, code))
    assert (reading.is_error, reading.is_raft_disabled, reading.is_partly_parsed) == expected
    assert reading.report == MemberReport()
