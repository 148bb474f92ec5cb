"""The merged state of the nodes and the inferred events, with documented messages."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import NodeState, Role
from helios_desktop.core.model.event import (
    Event,
    NodeReach,
    NodeRestarted,
)
from helios_desktop.core.model.messages import PeerLatency, StateChange, Stats, UptimeHistory
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.sources.helios.rest import RestCall
from tests.core.cluster.scene import NS, STOPPED, Scene, latency, peer, three_live, types


def test_started_node_is_reachable_and_restarted() -> None:
    scene = three_live()
    scene.frame("node3", "uptime", {"current_uptime": "1h0m0s"})
    up_ns = scene.now_ns
    scene.wait(1)
    assert types(scene.frame("node3", "error", STOPPED)) == ["error", "node_unreachable"]
    assert types(scene.frame("node3", "error", STOPPED)) == ["error"]
    scene.wait(20)
    assert "status_timeout" not in types([event for event in scene.events if event.node == "node3"])
    scene.beat(but=("node3",))
    assert types(scene.status("node3")) == ["node_reachable"]
    (_, restarted) = scene.frame("node3", "uptime", {"current_uptime": "2s"})
    assert (restarted.body, restarted.after_ns) == (NodeRestarted("node3", 3600 * NS, 2 * NS), up_ns)
    assert types(scene.frame("node3", "uptime", {"current_uptime": "12s"})) == ["uptime"]
    assert scene.node("node3").uptime_ns == 12 * NS


def test_refused_connection_means_unreachable_only_for_the_gateways_own_node() -> None:
    for name, expected in (("localhost:8081", Role.UNREACHABLE), ("node1", Role.LEADER)):
        scene = Scene()
        scene.live(name)
        scene.status(name, "Leader", node="node1")
        scene.phase(name, Phase.BACKOFF, Cause.SERVER_CLOSED)
        assert scene.node("node1").role is Role.LEADER
        scene.phase(name, Phase.BACKOFF, Cause.REFUSED)
        assert scene.node("node1").role is expected


def test_refused_connection_of_the_only_gateway_leaves_the_leader_unknown() -> None:
    scene = Scene()
    scene.live("localhost:8081")
    scene.status("localhost:8081", "Leader", node="node1")
    scene.phase("localhost:8081", Phase.BACKOFF, Cause.SERVER_CLOSED)
    events = scene.phase("localhost:8081", Phase.BACKOFF, Cause.REFUSED)
    assert "leader_lost" not in [event.type for event in events]
    assert [span.leader for span in scene.state.leaderships] == ["node1"]
    assert all(observer.is_stale for observer in scene.state.observers.values())


def test_missing_role_change_is_inferred_and_a_pushed_one_is_not() -> None:
    scene = three_live()
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    assert types(scene.status("node2", "Candidate", 2, leader=None)) == []
    scene.wait(1)
    (_, derived) = scene.status("node2", "Follower", 2, leader=None)
    assert (derived.type, derived.node) == ("state_change", "node2")
    assert derived.body == StateChange("Candidate", "Follower", 2)
    assert [reported.text for reported in derived.evidence][-1] == derived.observation.text
    assert len(derived.evidence) == 2
    assert derived.after_ns == derived.evidence[0].received_ns == derived.at_ns - NS


def test_role_change_is_inferred_without_a_term() -> None:
    scene = Scene()
    scene.live("node1")
    for state in ("Follower", "Candidate"):
        events = scene.frame("node1", "status", {"node_id": "node1", "state": state, "peers": ["node2"]})
    assert [event.body for event in events[1:]] == [StateChange("Follower", "Candidate", 0)]


def test_state_change_without_a_term_keeps_the_known_term() -> None:
    scene = three_live()
    scene.frame("node2", "state_change", {"old_state": "", "new_state": "Candidate", "term": 0})
    assert (scene.node("node2").role, scene.node("node2").term) == (Role.CANDIDATE, 1)


def test_first_state_change_without_a_term_has_none() -> None:
    scene = Scene()
    scene.live("node1")
    scene.frame("node1", "state_change", {"old_state": "", "new_state": "Candidate", "term": 0})
    assert scene.observer("node1").report.has_role(Role.CANDIDATE)
    assert scene.observer("node1").report.term is None


def test_only_the_leader_reports_unreachable_peers() -> None:
    scene = three_live()
    assert types(scene.frame("node2", "latency", latency(peer("node3", reachable=False, errors=5)))) == ["latency"]
    events = scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False, errors=3)))
    assert types(events) == ["latency", "node_unreachable"]
    assert events[1].body == NodeReach("node3", "no response to its peers, 3 times in a row", scene.now_ns)
    events = scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False, errors=4)))
    assert types(events) == ["latency"]
    scene.wait(1)
    assert types(scene.status("node3")) == []
    events = scene.frame("node1", "latency", latency(peer("node2"), peer("node3")))
    assert types(events) == ["latency", "node_reachable"]


def test_inferred_event_happened_after_the_last_different_report() -> None:
    scene = three_live()
    after_ns: dict[str, int | None] = {}

    def see(reported: tuple[Event, ...]) -> int:
        after_ns.update({event.type: event.after_ns for event in reported if event.is_derived})
        scene.wait(1)
        return scene.now_ns - NS

    last_report_ns = see(())
    see(scene.frame("node3", "error", STOPPED))
    assert after_ns == {"node_unreachable": last_report_ns}
    see(scene.status("node3"))
    reached_ns = see(scene.frame("node1", "latency", latency(peer("node3"))))
    lost_ns = see(scene.frame("node1", "latency", latency(peer("node3", reachable=False))))
    see(scene.frame("node1", "latency", latency(peer("node3"))))
    full = {"total_metrics": 1, "metrics": {"a": {"type": "counter", "value": 1}}}
    measured_ns = see(scene.rest("node1", RestCall.METRICS, full))
    see(scene.rest("node1", RestCall.METRICS, {"total_metrics": 0, "metrics": None}))
    well_ns = see(scene.rest("node1", RestCall.UPTIME, {"current_uptime_ms": 9_000, "total_crashes": 0}))
    see(scene.rest("node1", RestCall.UPTIME, {"current_uptime_ms": 10_000, "total_crashes": 1}))
    led_ns = see(scene.status("node1", "Leader"))
    see(scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 1}))
    assert after_ns == {
        "node_unreachable": reached_ns,
        "node_reachable": lost_ns,
        "custom_metrics": measured_ns,
        "node_crashed": well_ns,
        "leader_lost": led_ns,
    }


def test_node_reachable_event_follows_the_last_report_that_it_was_not() -> None:
    scene = three_live()
    for _call in range(2):
        scene.wait(1)
        scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False)))
    said_ns = scene.now_ns
    scene.wait(1)
    events = scene.frame("node1", "latency", latency(peer("node2"), peer("node3")))
    assert [(event.type, event.after_ns) for event in events[1:]] == [("node_reachable", said_ns)]


def test_node_unreachable_event_follows_its_last_status() -> None:
    scene = three_live()
    scene.wait(1)
    scene.status("node3")
    said_ns = scene.now_ns
    scene.wait(1)
    events = scene.frame("node3", "error", STOPPED)
    assert [event.after_ns for event in events if event.type == "node_unreachable"] == [said_ns]


def test_new_leader_that_commits_is_leader_change_and_commit_resumed() -> None:
    scene = three_live()
    for commit in (110, 120, 130, 130, 130, 130):
        scene.wait(5)
        scene.beat(commit=commit)
    assert scene.state.is_commit_stalled
    events = scene.status("node2", "Leader", 2, 140, "node2")
    assert types(events) == ["state_change", "term_change", "leader_change", "commit_resumed"]


def test_partitioned_node_keeps_the_role_from_its_own_gateway() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node3", reachable=False)))
    scene.frame("node3", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    assert scene.node("node3").role is Role.CANDIDATE
    assert scene.node("node3").is_reachable is False


def test_election_does_not_change_reachability() -> None:
    scene = three_live()
    scene.frame("node3", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False)))
    scene.frame("node3", "latency", latency(peer("node1", reachable=False), peer("node2", reachable=False)))
    scene.wait(1)
    events = scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 3})
    assert types(events) == ["state_change", "term_change", "leader_lost"]
    assert set(scene.state.unreachable) == {"node3"}
    events = scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 4})
    assert types(events) == ["state_change", "term_change", "leader_change"]
    events = scene.frame("node2", "latency", latency(peer("node1"), peer("node3")))
    assert types(events) == ["latency", "node_reachable"]


def test_reports_of_a_deposed_leader_expire() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader")
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False)))
    assert scene.node("node3").role is Role.UNREACHABLE
    scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 2})
    for _ in range(3):
        scene.wait(5)
        scene.status("node1", term=2, leader="node2")
    assert (scene.node("node3").role, scene.node("node3").is_reachable) == (Role.UNKNOWN, None)
    assert "node_reachable" not in types(scene.events)


def test_each_value_of_a_node_has_its_report_time() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    peers = [{"id": "node2", "address": "node2:7000"}, {"id": "node3", "address": "node3:7000"}]
    scene.real_status("node1", "Leader", peers=peers)
    start_ns = scene.now_ns
    scene.wait(1)
    scene.status("node2", commit=97)
    scene.wait(1)
    scene.frame("node2", "uptime", {"current_uptime": "5s"})
    scene.frame("node2", "snapshot", {"index": 4})
    scene.rest("node2", RestCall.UPTIME_HISTORY, {"events": []})
    scene.wait(1)
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", p50=2.0)))
    measured_ns = scene.now_ns
    scene.wait(1)
    scene.status("node2", commit=98)
    stats = Stats(10, 1.0, 1.0, 1.0, 1.0)
    assert replace(scene.node("node2"), snapshot=None) == NodeState(
        "node2",
        Role.FOLLOWER,
        "node2:7000",
        term=1,
        commit_index=98,
        last_applied=98,
        leader="node1",
        reported_by="node2",
        reported_ns=scene.now_ns,
        is_direct=True,
        is_stale=False,
        own_report_ns=scene.now_ns,
        is_own_report_stale=False,
        lag=2,
        lag_ns=scene.now_ns,
        latency=stats,
        latency_ns=measured_ns,
        uptime_ns=5 * NS,
        uptime_reported_ns=start_ns + 2 * NS,
        history=UptimeHistory(),
        is_reachable=True,
    )
    snapshot = scene.node("node2").snapshot
    assert snapshot is not None
    assert (snapshot.value.index, snapshot.at_ns) == (4, start_ns + 2 * NS)
    assert scene.node("node3") == NodeState(
        "node3",
        address="node3:7000",
        reported_by="node1",
        reported_ns=measured_ns,
        is_stale=False,
        latency=replace(stats, avg_value_ms=2.0, min_value_ms=2.0, max_value_ms=2.0, p50_value_ms=2.0),
        latency_ns=measured_ns,
        is_reachable=True,
    )


def test_uptime_comes_from_the_last_status() -> None:
    scene = Scene()
    scene.live("node1")
    for seconds in (10, 15, 20):
        scene.real_status("node1", uptime=f"{seconds}s")
        assert scene.node("node1").uptime_ns == seconds * NS
        scene.wait(5)


def test_node_latency_is_measured_by_the_leader() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2", p50=1.5), peer("node3", p50=2.5)))
    reported = scene.node("node2").latency
    assert reported is not None
    assert reported.p50_value_ms == 1.5
    assert scene.node("node2").latency_ns == scene.now_ns
    assert scene.node("node1").latency is None
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    assert scene.node("node3").latency is None


def test_node_without_new_measurements_has_no_latency() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3")))
    scene.frame("node1", "latency", latency(peer("node3")))
    assert scene.node("node2").latency is None
    assert scene.node("node3").latency is not None


def test_lag_needs_statuses_of_the_same_period() -> None:
    scene = three_live()
    assert (scene.node("node1").lag, scene.node("node2").lag) == (None, 0)
    scene.wait(5)
    scene.status("node1", "Leader", commit=150)
    assert scene.node("node2").lag == 0
    scene.status("node2", commit=147)
    assert (scene.node("node2").lag, scene.node("node2").lag_ns) == (3, scene.now_ns)
    scene.wait(3)
    scene.status("node3", commit=160)
    assert scene.node("node3").lag == 0
    scene.frame("node3", "error", STOPPED)
    assert scene.node("node3").lag is None


def test_snapshot_is_inferred_from_a_status() -> None:
    scene = three_live()
    data = {"node_id": "node1", "state": "Leader", "term": 1, "leader": "node1", "peers": ["node2", "node3"]}
    assert types(scene.frame("node1", "status", {**data, "snapshot_last": 0})) == []
    assert scene.node("node1").snapshot is None  # 0 means none yet
    scene.frame("node1", "snapshot", {"index": 50, "term": 1, "size_bytes": 10, "duration_ms": 1})
    assert types(scene.frame("node1", "status", {**data, "snapshot_last": 50})) == []
    (_, derived) = scene.frame("node1", "status", {**data, "snapshot_last": 90})
    assert (derived.type, derived.node, len(derived.evidence)) == ("snapshot", "node1", 2)


def test_documented_metrics_are_merged() -> None:
    scene = three_live()
    scene.frame("node1", "custom_metrics", {"a": {"type": "counter", "value": 1}})
    scene.frame("node1", "custom_metrics", {"b": {"type": "gauge", "value": 2}})
    scene.frame("node1", "custom_metrics", {"a": {"type": "counter", "value": 3}})
    reported = scene.observer("node1").report.metrics
    assert reported is not None
    assert {name: metric.value for name, metric in reported.value.metrics.items()} == {"a": 3, "b": 2}


def test_another_node_at_the_same_address_inherits_nothing() -> None:
    scene = Scene()
    scene.live("gateway:1")
    scene.status("gateway:1", "Leader", node="node1")
    scene.frame("gateway:1", "uptime", {"current_uptime": "5h0m0s"})
    scene.frame("gateway:1", "snapshot", {"index": 90})
    scene.frame("gateway:1", "latency", latency(peer("node2")))
    scene.frame("gateway:1", "custom_metrics", {"a": {"type": "counter", "value": 1}})
    scene.rest("gateway:1", RestCall.UPTIME_HISTORY, {"node_id": "node1", "events": [{"type": "start"}]})
    assert scene.observer("gateway:1").report.uptime_history is not None
    scene.wait(5)
    events = scene.status("gateway:1", "Follower", commit=40, node="node2", leader="node1")
    assert types(events) == []
    now = scene.observer("gateway:1")
    assert (
        now.report.uptime,
        now.report.uptime_history,
        now.report.snapshot,
        now.report.latency,
        now.report.peer_latency,
        now.report.metrics,
    ) == (None,) * 6
    assert scene.state.disagreements == ()
    assert scene.node("node2").is_direct
    assert not scene.node("node1").is_direct
    scene.wait(5)
    scene.status("gateway:1", "Follower", node="node3", leader="node1")
    now = scene.observer("gateway:1")
    reported = [now.report.role, now.report.term_source, now.report.members]
    assert [None if one is None else one.at_ns for one in reported] == [scene.now_ns] * 3


def test_gateway_restart_discards_old_measurements() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader", commit=9_000)
    scene.frame("node1", "snapshot", {"index": 8_303, "term": 1, "size_bytes": 1, "duration_ms": 1}, boot="a")
    scene.frame("node1", "uptime", {"current_uptime": "1h0m0s"}, boot="a")
    scene.frame("node1", "latency", latency(peer("node2")), boot="a")
    scene.frame("node1", "custom_metrics", {"a": {"type": "counter", "value": 1}}, boot="a")
    assert scene.node("node1").snapshot is not None
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live("node1")
    reported = {"node_id": "node1", "state": "Leader", "term": 1, "commit_index": 211, "leader": "node1", "peers": []}
    scene.frame("node1", "status", reported, boot="b")
    assert scene.node("node1").commit_index == 211
    assert scene.node("node1").snapshot is None
    assert scene.node("node1").uptime_ns is None
    now = scene.observer("node1")
    assert (now.report.latency, now.report.peer_latency, now.report.metrics) == (None, None, None)


def test_rest_responses_update_the_state_without_events() -> None:
    scene = three_live()
    text = '{"current_uptime_ms":60000,"total_sessions":2}'
    assert scene.text("node1", text, Kind.REST, "GET /admin/cluster/uptime") == ()
    assert (scene.node("node1").uptime_ns, scene.node("node1").uptime_reported_ns) == (60 * NS, scene.now_ns)
    assert scene.text("node1", '{"has_snapshot":false}', Kind.REST, "GET /admin/cluster/snapshot?x=1") == ()
    assert scene.observer("node1").report.snapshot is not None


def test_rest_error_does_not_change_the_node() -> None:
    scene = three_live()
    scene.now_ns += NS
    scene.rest("node1", RestCall.UPTIME, {"current_uptime_ms": 60_000}, status=400)
    assert scene.observer("node1").report.uptime is None
    assert scene.state.now_ns == scene.now_ns


def test_raft_disabled_needs_the_right_rest_error() -> None:
    scene = three_live()
    scene.rest("node1", RestCall.STATUS, "Service Unavailable", status=503)
    assert scene.observer("node1").raft_disabled is None
    since_ns = scene.now_ns
    for _answer in range(2):
        scene.rest("node1", RestCall.STATUS, "Raft not enabled", status=503)
        reported = scene.observer("node1").raft_disabled
        assert reported is not None
        assert (reported.value, reported.at_ns) == ("Raft not enabled", since_ns)
        scene.wait(1)
    scene.status("node1", "Leader")
    assert scene.observer("node1").raft_disabled is None
    scene.rest("node1", RestCall.STATUS, "Raft not enabled", status=503)
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert scene.observer("node1").raft_disabled is None


def test_node_has_its_uptime_history() -> None:
    scene = three_live()
    scene.rest("node1", RestCall.UPTIME_HISTORY, {"node_id": "node1", "events": [{"type": "start"}]})
    history = scene.node("node1").history
    assert history is not None
    assert [event.type for event in history.events] == ["start"]


def test_go_gateway_status_has_latency_per_peer() -> None:
    scene = Scene()
    scene.live("node1")
    measured = {
        "sample_count": 7,
        "avg_latency_ms": 2.0,
        "min_latency_ms": 1.0,
        "max_latency_ms": 9.0,
        "last_latency_ms": 3.0,
        "p50_latency_ms": 1.5,
        "p90_latency_ms": 4.0,
        "p99_latency_ms": 8.0,
        "error_count": 4,
        "consecutive_errors": 2,
        "reachable": True,
        "connection_healthy": False,
        "last_contact_unix": 1_800_000_000,
    }
    peers = [{"id": "node2", "address": "node2:7000", "latency": measured}, {"id": "node3", "latency": {}}]
    scene.real_status("node1", "Leader", peers=peers)
    reach = scene.observer("node1").report.peer_latency
    assert reach is not None
    assert reach.value == {
        "node2": PeerLatency(
            "node2",
            "node2:7000",
            aggregated=Stats(7, 2.0, 1.0, 9.0, 1.5, 4.0, 8.0, last_value_ms=3.0, error_count=4),
            last_contact_unix=1_800_000_000,
            reachable=True,
            consecutive_errors=2,
            connection_healthy=False,
        ),
        "node3": PeerLatency("node3", "", aggregated=Stats(0, 0.0, 0.0, 0.0)),
    }


def test_go_gateway_status_has_the_latest_snapshot() -> None:
    scene = Scene()
    scene.live("node1")
    taken = {"latest_snapshot_index": 90, "latest_snapshot_term": 5, "latest_snapshot_size": 7}
    scene.real_status("node1", "Leader", 6, snapshot={"has_snapshot": True, **taken})
    reported = scene.node("node1").snapshot
    assert reported is not None
    assert (reported.value.index, reported.value.term, reported.value.size_bytes) == (90, 5, 7)


def test_repeated_messages_keep_unchanged_parts_the_same_objects() -> None:
    scene = three_live()
    before = scene.state
    scene.frame("node1", "pong", None)
    scene.frame("node1", "custom_metrics", {"a": {"type": "counter", "value": 1}})
    scene.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node2"})
    scene.frame("node2", "latency", latency(peer("node3")))
    scene.wait(1)
    after = scene.state
    assert after.nodes is before.nodes
    assert after.leaderships is before.leaderships
    assert after.gaps is before.gaps
    assert after.unreachable is before.unreachable
    assert after.observers["node3"].topics is not None
    assert after.observers["node1"].report.status is before.observers["node1"].report.status


def test_repeated_connection_errors_do_not_change_the_merged_state() -> None:
    scene = three_live()
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    before = scene.state.nodes
    scene.phase("node3", Phase.BACKOFF, Cause.TIMEOUT, attempt=2)
    assert scene.state.nodes is before


def test_status_of_one_node_keeps_other_nodes_the_same_objects() -> None:
    scene = three_live()
    before = scene.state.nodes
    scene.now_ns += NS
    scene.frame("node2", "uptime", {"current_uptime": "5s"})
    scene.frame("node2", "snapshot", {"index": 4})
    scene.status("node2")
    after = scene.state.nodes
    assert after["node1"] is before["node1"]
    assert after["node3"] is before["node3"]
    assert after["node2"] is not before["node2"]


@pytest.mark.parametrize("state", ["leader", "LEADER", "Leader"])
def test_roles_are_case_insensitive(state: str) -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", state)
    assert scene.state.leader == "node1"


def test_reports_of_a_lost_gateway_expire() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    scene.status("node2")
    scene.status("node1", "Leader")
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3", reachable=False, errors=5)))
    assert scene.node("node3").role is Role.UNREACHABLE
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(10)
    scene.status("node2", "Leader", 2, leader="node2")
    assert scene.node("node3").role is Role.UNREACHABLE  # too early for another report
    scene.wait(5)
    scene.status("node2", "Leader", 2, leader="node2")
    assert (scene.node("node3").role, scene.node("node3").is_reachable) == (Role.UNKNOWN, None)
    assert "node_reachable" not in types(scene.events)


def test_node_is_reachable_although_its_gateway_refuses_connections() -> None:
    scene = Scene()
    scene.live("node1", "gw3:8443")
    scene.status("node1", "Leader")
    scene.status("gw3:8443", node="node3")
    scene.phase("gw3:8443", Phase.BACKOFF, Cause.REFUSED)
    scene.wait(5)
    scene.frame("node1", "latency", latency(peer("node3")))
    assert scene.node("node3").role is Role.UNREACHABLE  # the leader's report may be older
    scene.wait(10)
    scene.status("node1", "Leader")
    events = scene.frame("node1", "latency", latency(peer("node3")))
    assert "node_reachable" in types(events)
    node3 = scene.node("node3")
    assert (node3.role, node3.is_reachable, node3.is_own_report_stale) == (Role.FOLLOWER, True, True)
    scene.frame("node1", "latency", latency(peer("node3", reachable=False, errors=3)))
    assert scene.node("node3").role is Role.UNREACHABLE
