"""The role history of each node: roles as reported, unknown without a report, and limited in length."""

from collections.abc import Mapping

from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.role_history import (
    MAX_REMOVED,
    MAX_ROLE_SPANS,
    known_since_ns,
    role_intervals,
    update_role_spans,
)
from helios_desktop.core.cluster.state import ClusterState, NodeState, Role, RoleSpan
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import NS, START_S, STOPPED, THREE, Scene, three_live

START_NS = START_S * NS
Story = list[tuple[str, int | None, int, int]]


def story(scene: Scene, node: str) -> Story:
    """Return role, term, first and last second of each span."""
    return [
        (one.role.value, one.term, (one.since_ns - START_NS) // NS, (one.until_ns - START_NS) // NS)
        for one in role_intervals(scene.state.role_spans[node], scene.now_ns)
    ]


def test_election_changes_the_role_history_of_each_node() -> None:
    scene = three_live()
    scene.wait(5)
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    scene.wait(1)
    scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    scene.wait(1)
    scene.beat("node2", 2)
    scene.wait(3)
    assert story(scene, "node1") == [("leader", 1, 0, 7), ("follower", 2, 7, 10)]
    assert story(scene, "node2") == [("follower", 1, 0, 5), ("candidate", 2, 5, 6), ("leader", 2, 6, 10)]


def test_role_is_unknown_without_a_status() -> None:
    scene = three_live()
    scene.wait(3)
    for node in THREE:
        scene.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(20)
    scene.live(*THREE)
    scene.beat()
    scene.wait(2)
    assert story(scene, "node3") == [("follower", 1, 0, 3), ("unknown", None, 3, 23), ("follower", 1, 23, 25)]


def test_stopped_node_is_unreachable_without_a_term() -> None:
    scene = three_live()
    scene.wait(5)
    scene.beat(but=("node3",))
    scene.frame("node3", "error", STOPPED)
    scene.wait(12)
    assert story(scene, "node3")[-1][:2] == ("unreachable", None)


def test_removed_member_keeps_its_role_history() -> None:
    scene = three_live()
    scene.wait(5)
    scene.frame("node1", "peer_change", {"event_type": "removed", "peer_id": "node3"})
    scene.wait(5)
    assert "node3" not in scene.state.nodes
    assert story(scene, "node3") == [("follower", 1, 0, 5)]
    scene.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node3"})
    scene.beat()
    scene.wait(1)
    assert story(scene, "node3") == [("follower", 1, 0, 5), ("follower", 1, 10, 11)]


def test_cluster_reset_ends_the_role_history() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader", 7)
    scene.wait(5)
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live("node1")
    scene.status("node1", "Follower", 1, 0, leader="", members=("node1", "node2"))
    scene.wait(3)
    assert story(scene, "node3") == [("unknown", None, 0, 5)]
    assert story(scene, "node1") == [("leader", 7, 0, 5), ("follower", 1, 5, 8)]


def test_role_history_stays_the_same_object_if_no_role_changes() -> None:
    scene = three_live()
    spans = scene.state.role_spans
    scene.wait(5)
    scene.beat(commit=200)
    assert scene.node("node1").commit_index == 200
    assert scene.state.role_spans is spans


def test_checkpoint_contains_role_history() -> None:
    scene = three_live()
    assert restore(store(scene.state)).role_spans == scene.state.role_spans


def test_removed_node_has_no_role_although_another_changes_its_role_at_the_same_time() -> None:
    first, second = NodeState("first", Role.FOLLOWER, is_stale=False), NodeState("second", Role.LEADER, is_stale=False)
    spans = update_role_spans({}, (first, second), (), 1)
    spans = update_role_spans(spans, (replace(first, role=Role.LEADER),), ("second",), 2)
    assert {node: [(span.role, span.since_ns) for span in own] for node, own in spans.items()} == {
        "first": [(Role.FOLLOWER, 1), (Role.LEADER, 2)],
        "second": [(Role.LEADER, 1), (None, 2)],
    }


def test_last_of_two_roles_at_the_same_time_is_kept() -> None:
    spans: Mapping[str, tuple[RoleSpan, ...]] = {}
    roles = (Role.FOLLOWER, Role.CANDIDATE, Role.LEADER, Role.FOLLOWER)
    for at_ns, role in zip((1, 2, 3, 3), roles, strict=True):
        spans = update_role_spans(spans, (NodeState("node1", role, is_stale=False),), (), at_ns)
    assert [(span.role, span.since_ns) for span in spans["node1"]] == [
        (Role.FOLLOWER, 1),
        (Role.CANDIDATE, 2),
        (Role.FOLLOWER, 3),
    ]


def test_oldest_roles_of_a_node_are_dropped_and_unknown_afterwards() -> None:
    spans = update_role_spans({}, (NodeState("steady", Role.FOLLOWER, is_stale=False),), (), 0)
    for at_ns in range(1, MAX_ROLE_SPANS + 10):
        after = NodeState("unstable", Role.CANDIDATE, term=at_ns, is_stale=False)
        spans = update_role_spans(spans, (after,), (), at_ns)
    assert len(spans["unstable"]) == MAX_ROLE_SPANS
    assert len(spans["steady"]) == 1
    state = ClusterState(role_spans=spans)
    assert known_since_ns(state, "unstable") == 10
    assert known_since_ns(state, "steady") == 0
    assert known_since_ns(state, "missing") == 0
    assert known_since_ns(ClusterState(), "missing") is None


def test_role_history_of_the_nodes_removed_first_is_dropped() -> None:
    spans: Mapping[str, tuple[RoleSpan, ...]] = {}
    for number in range(MAX_REMOVED + 3):
        spans = update_role_spans(spans, (NodeState(f"node{number}"),), (), 2 * number)
        spans = update_role_spans(spans, (), (f"node{number}",), 2 * number + 1)
    assert list(spans) == [f"node{number}" for number in range(3, MAX_REMOVED + 3)]


def test_role_history_of_the_oldest_node_is_kept_if_it_was_removed_last() -> None:
    spans: Mapping[str, tuple[RoleSpan, ...]] = {}
    for at_ns, role in enumerate((Role.UNKNOWN, Role.FOLLOWER, Role.LEADER)):
        spans = update_role_spans(spans, (NodeState("old", role, is_stale=False),), (), at_ns)
    for number in range(MAX_REMOVED):
        spans = update_role_spans(spans, (NodeState(f"node{number}"),), (), 10 + 2 * number)
        spans = update_role_spans(spans, (), (f"node{number}",), 11 + 2 * number)
    spans = update_role_spans(spans, (), ("old",), 10_000)
    assert "old" in spans
    assert "node0" not in spans
