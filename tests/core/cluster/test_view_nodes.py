"""The figures of each member, from its own reports and those of the leader."""

from typing import Any

from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.model.report import Role
from helios_desktop.core.sources.helios.rest import RestCall
from tests.core.cluster.reporting import viewed
from tests.core.cluster.scene import NS, STOPPED, Scene, latency, peer, three_live, types


def one_live(observer: str) -> Scene:
    scene = Scene()
    scene.live(observer)
    return scene


def lead(scene: Scene, **of_node3: Any) -> None:
    """Receive a status of the leader node1, at commit index 100, with these values for node3."""
    scene.real_status("node1", "Leader", peers=[{"id": "node3", "address": "node3:7000", **of_node3}])


def test_uptime_comes_from_the_last_status() -> None:
    scene = Scene()
    scene.live("node1")
    for seconds in (10, 15, 20):
        scene.real_status("node1", uptime=f"{seconds}s")
        assert viewed(scene).nodes["node1"].uptime_ns == seconds * NS
        scene.wait(5)


def test_node_latency_is_measured_by_the_leader() -> None:
    scene = three_live()
    scene.wait(1)
    scene.frame("node1", "latency", latency(peer("node2", p50=1.5), peer("node3", p50=2.5)))
    reported = viewed(scene).nodes["node2"].latency
    assert reported is not None
    assert reported.p50_value_ms == 1.5
    assert viewed(scene).nodes["node2"].latency_ns == scene.now_ns
    assert viewed(scene).nodes["node1"].latency is None
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    assert viewed(scene).nodes["node3"].latency is None


def test_node_without_new_measurements_has_no_latency() -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3")))
    scene.frame("node1", "latency", latency(peer("node3")))
    assert viewed(scene).nodes["node2"].latency is None
    assert viewed(scene).nodes["node3"].latency is not None


def test_lag_needs_statuses_of_the_same_period() -> None:
    scene = three_live()
    assert (viewed(scene).nodes["node1"].lag, viewed(scene).nodes["node2"].lag) == (None, 0)
    scene.wait(5)
    scene.status("node1", "Leader", commit=150)
    assert viewed(scene).nodes["node2"].lag == 0
    scene.status("node2", commit=147)
    assert (viewed(scene).nodes["node2"].lag, viewed(scene).nodes["node2"].lag_ns) == (3, scene.now_ns)
    scene.wait(3)
    scene.status("node3", commit=160)
    assert viewed(scene).nodes["node3"].lag == 0
    scene.frame("node3", "error", STOPPED)
    assert viewed(scene).nodes["node3"].lag is None


def test_lag_is_kept_until_the_next_report() -> None:
    scene = one_live("node1")
    lead(scene, match_index=90)
    reported_ns = scene.now_ns
    scene.wait(5)
    lead(scene)
    assert (viewed(scene).nodes["node3"].lag, viewed(scene).nodes["node3"].lag_ns) == (10, reported_ns)
    scene.frame("node1", "latency", latency(peer("node3", reachable=False)))
    assert (viewed(scene).nodes["node3"].lag, viewed(scene).nodes["node3"].lag_ns) == (None, None)


def test_node_has_its_uptime_history() -> None:
    scene = three_live()
    scene.rest("node1", RestCall.UPTIME_HISTORY, {"node_id": "node1", "events": [{"type": "start"}]})
    history = viewed(scene).nodes["node1"].history
    assert history is not None
    assert [event.type for event in history.events] == ["start"]


def test_go_gateway_status_has_the_latest_snapshot() -> None:
    scene = Scene()
    scene.live("node1")
    taken = {"latest_snapshot_index": 90, "latest_snapshot_term": 5, "latest_snapshot_size": 7}
    scene.real_status("node1", "Leader", 6, snapshot={"has_snapshot": True, **taken})
    reported = viewed(scene).nodes["node1"].snapshot
    assert reported is not None
    assert (reported.value.index, reported.value.term, reported.value.size_bytes) == (90, 5, 7)


def test_gateway_restart_discards_old_measurements() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader", commit=9_000)
    scene.frame("node1", "snapshot", {"index": 8_303, "term": 1, "size_bytes": 1, "duration_ms": 1}, boot="a")
    scene.frame("node1", "uptime", {"current_uptime": "1h0m0s"}, boot="a")
    scene.frame("node1", "latency", latency(peer("node2")), boot="a")
    scene.frame("node1", "custom_metrics", {"a": {"type": "counter", "value": 1}}, boot="a")
    assert viewed(scene).nodes["node1"].snapshot is not None
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live("node1")
    reported = {"node_id": "node1", "state": "Leader", "term": 1, "commit_index": 211, "leader": "node1", "peers": []}
    scene.frame("node1", "status", reported, boot="b")
    assert viewed(scene).nodes["node1"].commit_index == 211
    assert viewed(scene).nodes["node1"].snapshot is None
    assert viewed(scene).nodes["node1"].uptime_ns is None
    now = scene.observer("node1")
    assert (now.report.latency, now.report.contacts, now.report.metrics) == (None, None, None)


def test_rest_responses_update_the_state_without_events() -> None:
    scene = three_live()
    text = '{"current_uptime_ms":60000,"total_sessions":2}'
    assert scene.text("node1", text, Kind.REST, "GET /admin/cluster/uptime") == ()
    assert viewed(scene).nodes["node1"].uptime_ns == 60 * NS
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
        now.report.contacts,
        now.report.metrics,
    ) == (None,) * 6
    assert viewed(scene).nodes["node2"].commit_index == 40


def test_first_state_change_without_a_term_has_none() -> None:
    scene = Scene()
    scene.live("node1")
    scene.frame("node1", "state_change", {"old_state": "", "new_state": "Candidate", "term": 0})
    assert scene.observer("node1").report.has_role(Role.CANDIDATE)
    assert scene.observer("node1").report.term is None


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
    assert after.observers["node3"].traffic.topics is not None
    assert after.observers["node1"].report.status is before.observers["node1"].report.status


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


def test_lost_gateway_makes_only_its_own_data_stale() -> None:
    scene = three_live()
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(1)
    assert [node.is_stale for node in scene.state.nodes.values()] == [True, False, False]
    assert scene.state.health.leader == "node1"
