"""Stale, repeated and lost messages do not change the state, and are counted."""

import pytest

from helios_desktop.core.cluster.apply_message import MAX_REMEMBERED_PUSHES
from helios_desktop.core.cluster.state import MAX_MESSAGE_TYPES, MessageCounters, Role
from helios_desktop.core.model.event import MonitorSuspended
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.sources.helios.rest import RestCall
from helios_desktop.core.sources.helios.subscription import subscribe_frame
from tests.core.cluster.scene import NS, THREE, Scene, real_data, three_live, types

STAMP = "2026-11-23T08:00:{:02d}.{:09d}Z"


def stamp(second: int, nanosecond: int = 1) -> str:
    return STAMP.format(second, nanosecond)


def one_live() -> Scene:
    scene = Scene()
    scene.live("node1")
    return scene


def ledger(scene: Scene, observer: str = "node1") -> MessageCounters:
    return scene.observer(observer).counters


def test_stale_status_is_an_event_but_not_applied() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 100, timestamp=stamp(10), uptime="1m10s")
    events = scene.real_status("node1", "Follower", 5, 90, timestamp=stamp(5), uptime="1m5s")
    assert [event.type for event in events] == ["status_update"]
    assert (scene.state.leader, scene.state.term, scene.state.commit_index) == ("node1", 6, 100)
    assert ledger(scene).out_of_order == 1


def test_status_is_applied_after_the_server_clock_was_set_back() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 100, timestamp=stamp(50), uptime="1m50s")
    scene.wait(5)
    scene.real_status("node1", "Follower", 7, 110, timestamp=stamp(5), uptime="1m55s")
    assert (scene.observer("node1").report.term, ledger(scene).out_of_order) == (7, 0)


def test_status_without_uptime_is_applied_after_the_clock_was_set_back() -> None:
    scene = one_live()
    reported = {"node_id": "node1", "state": "Leader", "term": 6, "commit_index": 100}
    scene.frame("node1", "status", reported, timestamp=stamp(50))
    scene.frame("node1", "status", reported | {"commit_index": 99}, timestamp=stamp(45))
    assert (scene.state.commit_index, ledger(scene).out_of_order) == (100, 1)
    for beat in range(3):
        scene.wait(5)
        scene.frame("node1", "status", reported | {"commit_index": 110 + beat}, timestamp=stamp(30 + 5 * beat))
    assert (scene.state.commit_index, scene.observer("node1").is_stale) == (112, False)


def test_server_clock_can_differ_after_a_reconnect() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 100, timestamp=stamp(10))
    scene.live("node1")
    scene.real_status("node1", "Leader", 6, 110, timestamp=stamp(5))
    assert (scene.state.commit_index, ledger(scene).out_of_order) == (110, 0)


def test_sequence_numbers_have_priority_over_timestamps() -> None:
    scene = one_live()
    reported = {"node_id": "node1", "state": "Leader", "term": 6}
    scene.frame("node1", "status", reported, timestamp=stamp(50), boot="b", seq=7)
    scene.frame("node1", "status", reported | {"term": 7}, timestamp=stamp(45), boot="b", seq=8, prev=7)
    assert (scene.observer("node1").report.term, ledger(scene).out_of_order) == (7, 0)


def test_stale_role_change_is_an_event_but_not_applied() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, timestamp=stamp(10))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 5}
    events = scene.frame("node1", "state_change", change, timestamp=stamp(8))
    assert types(events) == ["state_change"]
    role = scene.observer("node1").report.role
    assert role is not None
    assert (role.value, scene.state.leader) == (Role.LEADER, "node1")


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("2026-11-23T08:00:10.5Z", "2026-11-23T08:00:10Z"),
        ("2026-11-23T08:00:10.5+00:00", "2026-11-23T09:00:10.1+01:00"),
    ],
)
def test_stale_status_is_detected_for_all_timestamp_formats(first: str, second: str) -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 100, timestamp=first, uptime="1m10s")
    scene.real_status("node1", "Leader", 6, 90, timestamp=second, uptime="1m10s")
    assert (scene.state.commit_index, ledger(scene).out_of_order) == (100, 1)


@pytest.mark.parametrize("timestamp", [stamp(11), ""])
def test_role_change_after_a_status_is_applied_if_it_is_not_older(timestamp: str) -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, timestamp=stamp(10))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 7}
    scene.frame("node1", "state_change", change, timestamp=timestamp)
    assert (scene.state.leader, ledger(scene).out_of_order) == (None, 0)


@pytest.mark.parametrize(("seconds", "late"), [(2, 1), (3, 0)])
def test_stale_status_arrives_within_half_a_period(seconds: int, late: int) -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, timestamp=stamp(10))
    scene.wait(seconds)
    scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower"}, timestamp=stamp(9))
    assert ledger(scene).out_of_order == late


def test_role_change_is_applied_after_the_server_clock_was_set_back() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, timestamp=stamp(59))
    change = {"old_state": "Leader", "new_state": "Follower", "term": 7}
    scene.frame("node1", "state_change", change, timestamp=stamp(0))
    assert (scene.state.leader, ledger(scene).out_of_order) == (None, 0)


def test_same_change_can_repeat_if_timestamps_have_only_seconds() -> None:
    scene = three_live()
    for event in ("added", "removed", "added"):
        change = {"event": event, "peer_id": "node4", "address": ""}
        scene.frame("node1", "peer_change", change, timestamp="2026-11-23T08:00:01Z")
    assert "node4" in scene.state.members
    assert ledger(scene).out_of_order == 0


def test_duplicate_push_is_one_event() -> None:
    scene = three_live()
    change = {"event": "added", "peer_id": "node4", "address": ""}
    assert scene.frame("node1", "peer_change", change, timestamp=stamp(1)) != ()
    scene.frame("node1", "peer_change", {"event": "removed", "peer_id": "node4"}, timestamp=stamp(2))
    assert scene.frame("node1", "peer_change", change, timestamp=stamp(1)) == ()
    assert "node4" not in scene.state.members
    assert ledger(scene).out_of_order == 1


def test_duplicate_pushes_are_detected_up_to_a_limit() -> None:
    scene = one_live()
    changes = [
        {"old_state": "", "new_state": role, "term": 2} for role in ("Candidate", "Leader") * MAX_REMEMBERED_PUSHES
    ]
    for second, change in enumerate(changes[: MAX_REMEMBERED_PUSHES + 1]):
        scene.frame("node1", "state_change", change, timestamp=stamp(second))
    assert scene.frame("node1", "state_change", changes[1], timestamp=stamp(1)) == ()
    assert scene.frame("node1", "state_change", changes[0], timestamp=stamp(0)) != ()


def test_missed_statuses_are_estimated_only_for_go_gateways() -> None:
    scene = three_live()
    scene.live("gw:8443")
    for seconds in (5, 5, 15, 6):
        scene.wait(seconds)
        scene.real_status("gw:8443", node="node9")
        scene.beat()
    assert ledger(scene, "gw:8443").missed_statuses == 2
    assert ledger(scene).missed_statuses == 0


@pytest.mark.parametrize("how", ["topic off", "another socket"])
def test_statuses_that_were_not_due_are_not_missed(how: str) -> None:
    scene = Scene()
    scene.live("gw:8443")
    scene.real_status("gw:8443", node="node9")
    if how == "topic off":
        for topics in (frozenset(Topic) - {Topic.STATUS}, frozenset(Topic)):
            scene.wait(15)
            scene.text("gw:8443", subscribe_frame(topics), Kind.SENT)
    else:
        scene.wait(30)
        scene.live("gw:8443")
    scene.real_status("gw:8443", node="node9")
    assert ledger(scene, "gw:8443").missed_statuses == 0


def test_message_counters_count_types_responses_and_inferred_events() -> None:
    scene = one_live()
    scene.real_status("node1", "Follower", 5)
    scene.real_status("node1", "Candidate", 6)
    scene.frame("node1", "state_change", {"old_state": "", "new_state": "Candidate", "term": 0})
    scene.frame("node1", "hello", {})
    scene.frame("node1", "pong", None)
    scene.frame("node1", "latency", {"aggregated": {}, "peers": {"node2": "near"}})
    scene.real_status("node1", "Candidate", 6, cluster_health={"healthy_peers": "many"})
    scene.text("node1", "{not json")
    scene.rest("node1", RestCall.UPTIME, {"current_uptime_ms": 5})
    scene.rest("node1", RestCall.LATENCY, "Rate limit exceeded\n", status=429)
    book = ledger(scene)
    assert book.by_type == {
        "status_update": 3,
        "state_change": 1,
        "hello": 1,
        "pong": 1,
        "latency": 1,
        "malformed": 1,
    }
    assert (book.unknown, book.partly_parsed, book.pushed, book.inferred, book.confirmed) == (1, 2, 1, 1, 1)
    assert book.missed_statuses == 0
    assert (book.rest_responses, book.rest_failures, book.out_of_order) == (2, 1, 0)


def test_only_pushable_events_count_as_inferred() -> None:
    scene = one_live()
    concluded = []
    for state, term in (("Follower", 5), ("Candidate", 6), ("Follower", 6), ("Follower", 7)):
        scene.real_status("node1", state, term)
        concluded.append(ledger(scene).inferred)
    assert concluded == [0, 1, 2, 2]


def test_many_message_types_are_counted_as_other() -> None:
    scene = one_live()
    for number in range(3 * MAX_MESSAGE_TYPES):
        scene.frame("node1", f"type-{number}", {})
    book = ledger(scene)
    assert len(book.by_type) <= MAX_MESSAGE_TYPES + 1
    assert sum(book.by_type.values()) == book.unknown == 3 * MAX_MESSAGE_TYPES


def test_missing_ticks_mean_a_suspended_monitor() -> None:
    scene = three_live()
    scene.wait(2)
    scene.now_ns += 3_600 * NS
    # No status timeouts: it was this machine that was asleep.
    (slept,) = scene.wait(1)
    assert (slept.type, slept.node) == ("monitor_suspended", "")
    assert slept.body == MonitorSuspended(scene.now_ns - 3_601 * NS, scene.now_ns)
    assert slept.after_ns == scene.now_ns - 3_601 * NS
    assert all(node.is_stale for node in scene.state.nodes.values())


def test_stale_rest_status_is_counted_but_not_applied() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 120, uptime="1m42s")
    scene.wait(1)
    late = real_data("node1", "Follower", 5, 110, THREE) | {"uptime": "1m39s"}
    assert scene.rest("node1", RestCall.STATUS, late) == ()
    assert (scene.state.leader, scene.state.commit_index, ledger(scene).out_of_order) == ("node1", 120, 1)
    scene.wait(5)
    scene.rest("node1", RestCall.STATUS, real_data("node1", "Leader", 6, 130, THREE) | {"uptime": "1m48s"})
    assert scene.state.commit_index == 130


def test_rest_response_does_not_hide_a_stale_status() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 100, timestamp=stamp(10))
    scene.rest("node1", RestCall.STATUS, real_data("node1", "Leader", 6, 100, THREE))
    scene.real_status("node1", "Follower", 5, 90, timestamp=stamp(5))
    assert (scene.state.leader, ledger(scene).out_of_order) == ("node1", 1)


def test_rest_status_of_the_same_second_is_applied() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, 120, uptime="1m42s")
    scene.rest("node1", RestCall.STATUS, real_data("node1", "Leader", 6, 125, THREE) | {"uptime": "1m42s"})
    assert (scene.state.commit_index, ledger(scene).out_of_order) == (125, 0)


def test_lower_uptime_from_rest_after_a_reconnect_is_a_restart() -> None:
    scene = one_live()
    scene.real_status("node1", "Leader", 6, uptime="1m50s")
    scene.live("node1")
    scene.rest("node1", RestCall.STATUS, real_data("node1", "Follower", 7, 100, THREE) | {"uptime": "5s"})
    assert (scene.observer("node1").report.term, ledger(scene).out_of_order) == (7, 0)


def test_lower_uptime_while_polling_is_one_restart() -> None:
    scene = Scene()
    scene.phase("node1", Phase.POLLING, Cause.SOCKET_BLOCKED)
    reported = real_data("node1", "Follower", 3, 5, THREE)
    old = {"current_uptime_ms": 90_000, "total_sessions": 1, "total_crashes": 0}
    new = {"current_uptime_ms": 1_000, "total_sessions": 2, "total_crashes": 1}
    scene.rest("node1", RestCall.STATUS, reported | {"uptime": "1m30s", "uptime_stats": old})
    scene.wait(3)
    assert types(scene.rest("node1", RestCall.UPTIME, new)) == ["node_restarted", "node_crashed"]
    scene.wait(1)
    assert scene.rest("node1", RestCall.STATUS, reported | {"uptime": "2s", "uptime_stats": new}) == ()
    scene.wait(5)
    third = {"current_uptime_ms": 500, "total_sessions": 3, "total_crashes": 1}
    again = scene.rest("node1", RestCall.STATUS, reported | {"uptime": "500ms", "uptime_stats": third})
    assert types(again) == ["node_restarted"]


@pytest.mark.parametrize("phase", [Phase.SYNCING, Phase.BACKOFF])
def test_status_becomes_stale_in_every_phase(phase: Phase) -> None:
    scene = Scene()
    scene.phase("node1", Phase.POLLING, Cause.SOCKET_BLOCKED)
    scene.phase("node1", phase)
    scene.rest("node1", RestCall.STATUS, real_data("node1", "Leader", 3, 5, THREE))
    assert not scene.node("node1").is_stale
    scene.wait(12)
    assert scene.node("node1").is_stale
