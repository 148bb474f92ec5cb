"""Building a member's report from messages, and counting stale, duplicate and lost messages."""

import pytest

from helios_desktop.core.cluster.observer_state import MAX_MESSAGE_TYPES, MessageCounters
from helios_desktop.core.model.event import MonitorSuspended, summary
from helios_desktop.core.model.member_report import Contact, MemberStatus, Restart, Role
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.sources.helios.reader import MAX_REMEMBERED_PUSHES
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import StateChange
from helios_protocol.subscription import subscribe_frame
from helios_protocol.timestamps import format_timestamp
from helios_protocol.topics import Topic
from tests.support.reducer_driver import (
    NS,
    STOPPED,
    THREE,
    ReducerDriver,
    go_status_data,
    latency,
    peer,
    three_node_driver,
    types,
)

STAMP = "2026-11-23T08:00:{:02d}.{:09d}Z"


def stamp(second: int, nanosecond: int = 1) -> str:
    return STAMP.format(second, nanosecond)


def ledger(driver: ReducerDriver, observer: str = "node1") -> MessageCounters:
    return driver.observer(observer).traffic.counters


def test_stale_status_is_an_event_but_not_applied() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 100, timestamp=stamp(10), uptime="1m10s")
    events = driver.real_status("node1", "Follower", 5, 90, timestamp=stamp(5), uptime="1m5s")
    assert [event.type for event in events] == ["status_update"]
    assert driver.state.health.leader == "node1"
    assert driver.state.term == 6
    assert driver.commit_index == 100
    assert ledger(driver).out_of_order == 1


def test_status_is_applied_after_the_server_clock_was_set_back() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 100, timestamp=stamp(50), uptime="1m50s")
    driver.wait(5)
    driver.real_status("node1", "Follower", 7, 110, timestamp=stamp(5), uptime="1m55s")
    assert driver.observer("node1").report.latest_term == 7
    assert ledger(driver).out_of_order == 0


def test_status_without_uptime_after_clock_rollback() -> None:
    driver = ReducerDriver("node1")
    data = {"node_id": "node1", "state": "Leader", "term": 6, "commit_index": 100}
    driver.frame("node1", "status", data, timestamp=stamp(50))
    driver.frame("node1", "status", data | {"commit_index": 99}, timestamp=stamp(45))
    assert driver.commit_index == 100
    assert ledger(driver).out_of_order == 1
    for beat in range(3):
        driver.wait(5)
        driver.frame("node1", "status", data | {"commit_index": 110 + beat}, timestamp=stamp(30 + 5 * beat))
    assert driver.commit_index == 112
    assert driver.observer("node1").freshness.is_stale is False


def test_server_clock_can_differ_after_a_reconnect() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 100, timestamp=stamp(10))
    driver.live("node1")
    driver.real_status("node1", "Leader", 6, 110, timestamp=stamp(5))
    assert driver.commit_index == 110
    assert ledger(driver).out_of_order == 0


def test_sequence_numbers_have_priority_over_timestamps() -> None:
    driver = ReducerDriver("node1")
    data = {"node_id": "node1", "state": "Leader", "term": 6}
    driver.frame("node1", "status", data, timestamp=stamp(50), boot="b", seq=7)
    driver.frame("node1", "status", data | {"term": 7}, timestamp=stamp(45), boot="b", seq=8, prev=7)
    assert driver.observer("node1").report.latest_term == 7
    assert ledger(driver).out_of_order == 0


def test_stale_role_change_is_an_event_but_not_applied() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, timestamp=stamp(10))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 5}
    events = driver.frame("node1", "state_change", change, timestamp=stamp(8))
    assert types(events) == ["state_change"]
    role = driver.observer("node1").report.role
    assert role is not None
    assert role.value == Role.LEADER
    assert driver.state.health.leader == "node1"


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("2026-11-23T08:00:10.5Z", "2026-11-23T08:00:10Z"),
        ("2026-11-23T08:00:10.5+00:00", "2026-11-23T09:00:10.1+01:00"),
    ],
)
def test_stale_status_is_detected_for_all_timestamp_formats(first: str, second: str) -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 100, timestamp=first, uptime="1m10s")
    driver.real_status("node1", "Leader", 6, 90, timestamp=second, uptime="1m10s")
    assert driver.commit_index == 100
    assert ledger(driver).out_of_order == 1


@pytest.mark.parametrize("timestamp", [stamp(11), ""])
def test_role_change_applies_unless_older_than_status(timestamp: str) -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, timestamp=stamp(10))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 7}
    driver.frame("node1", "state_change", change, timestamp=timestamp)
    assert driver.state.health.leader is None
    assert ledger(driver).out_of_order == 0


@pytest.mark.parametrize(("seconds", "stale_count"), [(2, 1), (3, 0)])
def test_stale_status_arrives_within_half_a_period(seconds: int, stale_count: int) -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, timestamp=stamp(10))
    driver.wait(seconds)
    driver.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower"}, timestamp=stamp(9))
    assert ledger(driver).out_of_order == stale_count


def test_role_change_after_server_clock_rollback() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, timestamp=stamp(59))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 7}
    driver.frame("node1", "state_change", change, timestamp=stamp(0))
    assert driver.state.health.leader is None
    assert ledger(driver).out_of_order == 0


def test_same_change_can_repeat_if_timestamps_have_only_seconds() -> None:
    driver = three_node_driver()
    for event in ("added", "removed", "added"):
        change = {"event": event, "peer_id": "node4", "address": ""}
        driver.frame("node1", "peer_change", change, timestamp="2026-11-23T08:00:01Z")
    assert "node4" in driver.state.members
    assert ledger(driver).out_of_order == 0


def test_duplicate_push_is_one_event() -> None:
    driver = three_node_driver()
    change = {"event": "added", "peer_id": "node4", "address": ""}
    assert driver.frame("node1", "peer_change", change, timestamp=stamp(1)) != ()
    driver.frame("node1", "peer_change", {"event": "removed", "peer_id": "node4"}, timestamp=stamp(2))
    assert driver.frame("node1", "peer_change", change, timestamp=stamp(1)) == ()
    assert "node4" not in driver.state.members
    assert ledger(driver).out_of_order == 1


def test_duplicate_pushes_are_detected_up_to_a_limit() -> None:
    driver = ReducerDriver("node1")
    changes = [
        {"old_state": "", "new_state": role, "term": 2} for role in ("Candidate", "Leader") * MAX_REMEMBERED_PUSHES
    ]
    for second, change in enumerate(changes[: MAX_REMEMBERED_PUSHES + 1]):
        driver.frame("node1", "state_change", change, timestamp=stamp(second))
    assert driver.frame("node1", "state_change", changes[1], timestamp=stamp(1)) == ()
    assert driver.frame("node1", "state_change", changes[0], timestamp=stamp(0)) != ()


def test_missed_statuses_are_estimated_only_for_go_gateways() -> None:
    driver = three_node_driver()
    driver.live("gw:8443")
    for seconds in (5, 5, 15, 6):
        driver.wait(seconds)
        driver.real_status("gw:8443", node="node9")
        driver.beat()
    assert ledger(driver, "gw:8443").missed_statuses == 2
    assert ledger(driver).missed_statuses == 0


@pytest.mark.parametrize("how", ["topic off", "another socket"])
def test_statuses_that_were_not_due_are_not_missed(how: str) -> None:
    driver = ReducerDriver("gw:8443")
    driver.real_status("gw:8443", node="node9")
    if how == "topic off":
        for topics in (frozenset(Topic) - {Topic.STATUS}, frozenset(Topic)):
            driver.wait(15)
            driver.text("gw:8443", subscribe_frame(topics), Kind.SENT)
    else:
        driver.wait(30)
        driver.live("gw:8443")
    driver.real_status("gw:8443", node="node9")
    assert ledger(driver, "gw:8443").missed_statuses == 0


def test_message_counters() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Follower", 5)
    driver.real_status("node1", "Candidate", 6)
    driver.frame("node1", "state_change", {"old_state": "", "new_state": "Candidate", "term": 0})
    driver.frame("node1", "hello", {})
    driver.frame("node1", "pong", None)
    driver.frame("node1", "latency", {"aggregated": {}, "peers": {"node2": "near"}})
    driver.real_status("node1", "Candidate", 6, cluster_health={"healthy_peers": "many"})
    driver.text("node1", "{not json")
    driver.rest("node1", RestCall.UPTIME, {"current_uptime_ms": 5})
    driver.rest("node1", RestCall.LATENCY, "Rate limit exceeded\n", status=429)
    book = ledger(driver)
    assert book.by_type == {
        "status_update": 3,
        "state_change": 1,
        "hello": 1,
        "pong": 1,
        "latency": 1,
        "malformed": 1,
    }
    assert book.unknown == 1
    assert book.partly_parsed == 2
    assert book.pushed == 1
    assert book.inferred == 1
    assert book.confirmed == 1
    assert book.missed_statuses == 0
    assert book.rest_responses == 2
    assert book.rest_failures == 1
    assert book.out_of_order == 0


def test_only_pushable_events_count_as_inferred() -> None:
    driver = ReducerDriver("node1")
    inferred_counts = []
    for state, term in (("Follower", 5), ("Candidate", 6), ("Follower", 6), ("Follower", 7)):
        driver.real_status("node1", state, term)
        inferred_counts.append(ledger(driver).inferred)
    assert inferred_counts == [0, 1, 2, 2]


def test_many_message_types_are_counted_as_other() -> None:
    driver = ReducerDriver("node1")
    for number in range(3 * MAX_MESSAGE_TYPES):
        driver.frame("node1", f"type-{number}", {})
    book = ledger(driver)
    assert len(book.by_type) <= MAX_MESSAGE_TYPES + 1
    assert sum(book.by_type.values()) == book.unknown == 3 * MAX_MESSAGE_TYPES


def test_missing_ticks_mean_a_suspended_monitor() -> None:
    driver = three_node_driver()
    driver.wait(2)
    driver.now_ns += 3_600 * NS
    # No status timeouts: it was this machine that was asleep.
    (slept,) = driver.wait(1)
    assert slept.type == "monitor_suspended"
    assert slept.node == ""
    assert slept.body == MonitorSuspended(driver.now_ns - 3_601 * NS, driver.now_ns)
    assert slept.after_ns == driver.now_ns - 3_601 * NS
    assert all(node.is_stale for node in driver.state.nodes.values())


def test_stale_rest_status_is_counted_but_not_applied() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 120, uptime="1m42s")
    driver.wait(1)
    stale_data = go_status_data("node1", "Follower", 5, 110, THREE) | {"uptime": "1m39s"}
    assert driver.rest("node1", RestCall.STATUS, stale_data) == ()
    assert driver.state.health.leader == "node1"
    assert driver.commit_index == 120
    assert ledger(driver).out_of_order == 1
    driver.wait(5)
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 6, 130, THREE) | {"uptime": "1m48s"})
    assert driver.commit_index == 130


def test_rest_response_does_not_hide_a_stale_status() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 100, timestamp=stamp(10))
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 6, 100, THREE))
    driver.real_status("node1", "Follower", 5, 90, timestamp=stamp(5))
    assert driver.state.health.leader == "node1"
    assert ledger(driver).out_of_order == 1


def test_rest_status_of_the_same_second_is_applied() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, 120, uptime="1m42s")
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 6, 125, THREE) | {"uptime": "1m42s"})
    assert driver.commit_index == 125
    assert ledger(driver).out_of_order == 0


def test_lower_uptime_from_rest_after_a_reconnect_is_a_restart() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", 6, uptime="1m50s")
    driver.live("node1")
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Follower", 7, 100, THREE) | {"uptime": "5s"})
    assert driver.observer("node1").report.latest_term == 7
    assert ledger(driver).out_of_order == 0


def test_lower_uptime_while_polling_is_one_restart() -> None:
    driver = ReducerDriver()
    driver.phase("node1", Phase.POLLING, Cause.SOCKET_BLOCKED)
    data = go_status_data("node1", "Follower", 3, 5, THREE)
    old = {"current_uptime_ms": 90_000, "total_sessions": 1, "total_crashes": 0}
    new = {"current_uptime_ms": 1_000, "total_sessions": 2, "total_crashes": 1}
    driver.rest("node1", RestCall.STATUS, data | {"uptime": "1m30s", "uptime_stats": old})
    driver.wait(3)
    assert types(driver.rest("node1", RestCall.UPTIME, new)) == ["node_restarted", "node_crashed"]
    driver.wait(1)
    assert driver.rest("node1", RestCall.STATUS, data | {"uptime": "2s", "uptime_stats": new}) == ()
    driver.wait(5)
    third = {"current_uptime_ms": 500, "total_sessions": 3, "total_crashes": 1}
    second_events = driver.rest("node1", RestCall.STATUS, data | {"uptime": "500ms", "uptime_stats": third})
    assert types(second_events) == ["node_restarted"]


@pytest.mark.parametrize("phase", [Phase.SYNCING, Phase.BACKOFF])
def test_status_becomes_stale_in_every_phase(phase: Phase) -> None:
    driver = ReducerDriver()
    driver.phase("node1", Phase.POLLING, Cause.SOCKET_BLOCKED)
    driver.phase("node1", phase)
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 3, 5, THREE))
    assert not driver.node("node1").is_stale
    driver.wait(12)
    assert driver.node("node1").is_stale


def last_status(driver: ReducerDriver) -> MemberStatus:
    status = driver.observer("node1").report.status
    assert status is not None
    return status.value


def ping(driver: ReducerDriver, ahead_ns: int, rtt_ns: int, digits: int = 9) -> None:
    """Ping a gateway whose clock is ahead, and which responds after half of the round trip."""
    driver.text("node1", '{"type":"ping"}', Kind.SENT)
    timestamp = format_timestamp(driver.now_ns + rtt_ns // 2 + ahead_ns, digits)
    driver.now_ns += rtt_ns
    driver.frame("node1", "pong", None, timestamp=timestamp)


@pytest.mark.parametrize(
    ("ahead_s", "digits", "shown_s"), [(0, 9, 0), (1, 9, 0), (60, 9, 58), (-60, 9, -58), (-60, 0, -57)]
)
def test_clock_offset_excludes_round_trip(ahead_s: int, digits: int, shown_s: int) -> None:
    driver = ReducerDriver("node1")
    ping(driver, ahead_s * NS, 4 * NS, digits)
    assert driver.observer("node1").traffic.clock_offset_ns == shown_s * NS


@pytest.mark.slow
@pytest.mark.parametrize(("delay_s", "age_s"), [(0, 1), (6, 7), (3_600, 32), (-3_600, 0)])
def test_late_status_is_dated_in_local_time(delay_s: int, age_s: int) -> None:
    driver = ReducerDriver("node1")
    ping(driver, 60 * NS, 2 * NS)
    driver.real_status("node1", timestamp=format_timestamp(driver.now_ns + (60 - delay_s) * NS))
    after_ns = driver.now_ns - age_s * NS
    assert last_status(driver).after_ns == after_ns
    assert last_status(driver).at_ns == driver.now_ns
    driver.wait(5)
    changes = [event for event in driver.real_status("node1", "Candidate", 2) if event.type == "state_change"]
    assert [event.after_ns for event in changes] == [after_ns]


@pytest.mark.parametrize(
    ("role", "leader", "has_leader"),
    [("Follower", "node2", True), ("Follower", "", False), ("Follower", None, None), ("Candidate", "node2", False)],
)
def test_status_says_whether_the_node_has_a_leader(role: str, leader: str | None, has_leader: bool | None) -> None:
    driver = ReducerDriver("node1")
    driver.status("node1", role, leader=leader)
    assert last_status(driver).has_leader is has_leader
    driver.real_status("node1")
    assert last_status(driver).has_leader is None


def test_leader_contacts_use_local_clock() -> None:
    driver = ReducerDriver("node1")
    driver.status("node1", "Leader")
    peers = latency(
        peer("heard") | {"last_contact_unix": driver.now_ns // NS + 57},
        peer("never") | {"last_contact_unix": 0},
        peer("failing", reachable=False),
        peer("unproved"),
    )
    driver.frame("node1", "latency", peers, timestamp=format_timestamp(driver.now_ns + 60 * NS))
    contacts = driver.observer("node1").report.contacts
    contact_ns = driver.now_ns - 3 * NS
    assert contacts is not None
    assert contacts.value == {
        "heard": Contact(contact_ns, contact_ns),
        "never": Contact(quiet_ns=0),
        "failing": Contact(is_failing=True),
        "unproved": Contact(),
    }
    driver.status("node1", "Follower")
    driver.frame("node1", "latency", peers)
    assert driver.observer("node1").report.contacts is None


def test_role_change_without_a_term_does_not_get_the_old_one() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Follower", 5)
    change, *_others = driver.frame("node1", "state_change", {"old_state": "", "new_state": "Leader", "term": 0})
    assert change.body == StateChange("Follower", "Leader", 0)
    assert driver.observer("node1").report.term is None


@pytest.mark.slow
@pytest.mark.parametrize(("uptime_s", "is_restart"), [(2, True), (40, True), (70, False)])
def test_restart_while_disconnected_drops_old_statuses(uptime_s: int, is_restart: bool) -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", uptime="10s")
    last_ns = driver.now_ns
    driver.wait(60)
    driver.live("node1")
    driver.real_status("node1", uptime=f"{uptime_s}s")
    report = driver.observer("node1").report
    assert report.started_ns is not None
    assert report.started_ns.value == driver.now_ns - uptime_s * NS
    expected = (Restart(last_ns, 10 * NS, uptime_s * NS), 1) if is_restart else (None, 2)
    assert (None if report.restart is None else report.restart.value, len(report.statuses)) == expected


def test_statuses_from_before_a_stop_are_dropped() -> None:
    driver = ReducerDriver("node1")
    driver.status("node1")
    driver.frame("node1", "error", STOPPED)
    assert driver.observer("node1").report.stopped is not None
    driver.status("node1")
    report = driver.observer("node1").report
    assert report.stopped is None
    assert report.statuses == (last_status(driver),)


@pytest.mark.parametrize(
    ("leader", "peers", "expected"), [(0, [2, 3], None), (-1, [2, 3], None), (0, [], None), (0, [0, 2], "0")]
)
def test_leader_0_means_none_unless_a_member_has_that_id(leader: int, peers: list[int], expected: str | None) -> None:
    driver = ReducerDriver("node1")
    peer_fields = {"peers": peers} if peers else {}
    driver.frame("node1", "status", {"node_id": 1, "state": "Follower", "term": 3, "leader": leader} | peer_fields)
    assert last_status(driver).leader == expected


@pytest.mark.parametrize(("state", "expected"), [("Witness", "Witness"), ("UNKNOWN", ""), ("Follower", "")])
def test_only_custom_role_is_kept_verbatim(state: str, expected: str) -> None:
    driver = ReducerDriver("node1")
    driver.status("node1", state)
    assert driver.observer("node1").report.other_role == expected


def test_leader_replicating_to_own_id_is_duplicate() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader", peers=[{"id": node, "match_index": 100} for node in THREE[:2]])
    driver.wait(1)
    assert driver.state.health.headline == "Two processes claim the id node1"


@pytest.mark.parametrize(
    ("later_ahead_s", "later_rtt_s", "age_s"),
    [
        pytest.param(60, 4, 0.4, id="slower ping"),
        pytest.param(62.2, 4, 0.4, id="queue on the way out"),
        pytest.param(57.8, 4, 0.4, id="queue on the way back"),
        pytest.param(60, 0.2, 0.1, id="faster ping"),
    ],
)
def test_status_is_dated_by_the_last_fast_ping(later_ahead_s: float, later_rtt_s: float, age_s: float) -> None:
    driver = ReducerDriver("node1")
    ping(driver, 60 * NS, round(0.8 * NS))
    ping(driver, round(later_ahead_s * NS), round(later_rtt_s * NS))
    driver.real_status("node1", timestamp=format_timestamp(driver.now_ns + 60 * NS))
    assert (driver.now_ns - last_status(driver).after_ns) / NS == pytest.approx(age_s)


def test_server_clock_rollback_on_slow_link() -> None:
    driver = ReducerDriver("node1")
    ping(driver, 60 * NS, 2 * NS)
    ping(driver, 0, 2 * NS)
    driver.real_status("node1", timestamp=format_timestamp(driver.now_ns))
    assert driver.now_ns - last_status(driver).after_ns == NS


def test_only_newer_error_replaces_overdue_status() -> None:
    driver = ReducerDriver(*THREE)

    def with_error() -> list[str]:
        return [node for node in THREE if driver.observer(node).has_error_for_status(driver.now_ns)]

    driver.frame("node1", "error", {"error": "disk is full"})
    assert with_error() == ["node1"]
    driver.wait(1)
    driver.beat()
    driver.wait(1)
    driver.frame("node2", "error", {"error": "disk is full"})
    driver.frame("node3", "error", STOPPED)  # which is shown as a stopped node
    assert with_error() == []
    driver.wait(10)
    assert with_error() == ["node2"]
    assert driver.observer("node3").error is None


def test_peer_report_needs_more_than_reachable_flag() -> None:
    driver = three_node_driver()
    driver.frame("node1", "latency", latency(peer("node2"), peer("node3")))
    before = driver.state.has_peer_reports
    driver.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False, errors=9)))
    assert before is False
    assert driver.state.has_peer_reports is True


@pytest.mark.parametrize(
    ("term", "phase", "has_leader"),
    [
        pytest.param(2, Phase.LIVE, None, id="another node leads"),
        pytest.param(1, Phase.LIVE, False, id="it leads an older term"),
        pytest.param(2, Phase.BACKOFF, False, id="it is gone"),
    ],
)
def test_empty_leader_is_none_unless_term_has_leader(term: int, phase: Phase, *, has_leader: bool | None) -> None:
    driver = ReducerDriver(*THREE)
    driver.status("node2", "Leader", term, leader="node2")
    driver.phase("node2", phase)
    driver.status("node1", term=2, leader="")
    assert last_status(driver).has_leader is has_leader


def test_missing_leader_is_none_if_peer_names_one() -> None:
    driver = ReducerDriver(*THREE)
    driver.beat("node2", but=("node1",))
    driver.status("node1", leader=None)
    assert last_status(driver).has_leader is False


def test_late_pong_round_trip_with_server_clock_ahead() -> None:
    driver = ReducerDriver("node1")
    ping(driver, 60 * NS, 0)
    pong_timestamp = format_timestamp(driver.now_ns + 60 * NS)
    for _ping in range(2):
        driver.text("node1", '{"type":"ping"}', Kind.SENT)
        driver.wait(5)
    events = driver.frame("node1", "pong", None, timestamp=pong_timestamp)
    (slow,) = (event for event in events if event.type == "connection_slow")
    assert "a ping took 10\xa0s" in summary(slow)


def test_invalid_rest_field_is_reported_as_skipped() -> None:
    driver = ReducerDriver("node1")
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 2, 100, THREE) | {"indices": "none"})
    assert driver.state.term == 2
    assert driver.observer("node1").skipped == "a part"
