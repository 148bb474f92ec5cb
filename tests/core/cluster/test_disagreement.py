"""Conflicting reports of gateways are found with their claims. A delay is not a conflict."""

import pytest

from helios_desktop.core.cluster.health import Health, assess
from helios_desktop.core.cluster.state import ClusterState, Role
from helios_desktop.core.model.event import ConflictKind, Disagreement
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import NS, STOPPED, THREE, Scene, three_live, types

DISPUTES = {kind.value for kind in ConflictKind} | {"conflict_resolved"}


def disputes(scene: Scene) -> list[str]:
    return [name for name in types(scene.events) if name in DISPUTES]


def claims(one: Disagreement) -> list[tuple[str, str]]:
    return [(said.node, said.text) for said in one.claims]


def real_three(
    scene: Scene, *, but: tuple[str, ...] = (), leader: str = "node1", term: int = 1, commit: int = 100
) -> None:
    for node in THREE:
        if node not in but:
            scene.real_status(node, "Leader" if node == leader else "Follower", term, commit)


def test_split_brain_is_reported_and_keeps_the_known_leader() -> None:
    scene = three_live()
    scene.wait(5)
    scene.beat(commit=110, but=("node3",))
    events = scene.status("node3", "Leader", 1, 110, leader="node3")
    assert types(events) == ["state_change", "split_brain"]
    assert events[-1].node == ""  # about the cluster
    (one,) = scene.state.disagreements
    assert (one.kind, one.subject, one.since_ns) == (ConflictKind.SPLIT_BRAIN, "1", scene.now_ns)
    assert claims(one) == [
        ("node1", "node1 is leader in term 1"),
        ("node2", "node1 is leader in term 1"),
        ("node3", "node3 is leader in term 1"),
    ]
    assert [said.since_ns for said in one.claims] == [scene.now_ns - 5 * NS, scene.now_ns - 5 * NS, scene.now_ns]
    assert (scene.state.leader, len(scene.state.leaderships)) == ("node1", 1)
    judged = assess(scene.state)
    assert (judged.level, judged.text) == (
        Health.CRITICAL,
        "Split brain. Two nodes are leader in one term. Writes may be lost.",
    )
    assert (
        assess(scene.state)
        .reasons[0]
        .text.startswith("Two leaders in one term: node1 reports node1 is leader in term 1; ")
    )


def test_repeated_split_brain_reports_are_one_event() -> None:
    scene = three_live()
    for _beat in range(4):
        scene.wait(5)
        scene.status("node3", "Leader", 1, 110, leader="node3")
        scene.beat(but=("node3",))
    assert disputes(scene) == ["split_brain"]
    assert types(scene.events).count("leader_change") == 1
    assert len(scene.state.leaderships) == 1


def test_leaders_in_different_terms_are_no_split_brain() -> None:
    scene = three_live()
    scene.wait(5)
    scene.status("node3", "Leader", 2, 110, leader="node3")
    assert scene.state.disagreements == ()
    assert scene.state.leader == "node3"


def test_split_brain_of_the_later_term_comes_first() -> None:
    scene = Scene()
    four = (*THREE, "node4")
    scene.live(*four)
    for node, term in zip(four, (5, 5, 6, 6), strict=True):
        scene.status(node, "Leader", term, leader=node, members=four)
    assert [one.subject for one in scene.state.disagreements if one.kind is ConflictKind.SPLIT_BRAIN] == ["6", "5"]


def test_candidate_with_the_leader_of_the_last_term_is_no_conflict() -> None:
    scene = three_live()
    for _beat in range(3):
        scene.wait(5)
        scene.status("node2", "Leader", 2, leader="node2")
        scene.status("node3", "Candidate", 2, leader="node1")
    assert "split_brain" not in disputes(scene)


def test_statuses_without_a_term_are_no_conflict() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    for _beat in range(3):
        for node, peer in (("node1", "node2"), ("node2", "node1")):
            scene.frame(node, "status", {"node_id": node, "state": "Follower", "peers": [peer]})
        scene.wait(5)
    assert disputes(scene) == []


def test_conflict_resolved_has_the_duration() -> None:
    scene = three_live()
    scene.status("node3", "Leader", 1, 110, leader="node3")
    scene.wait(7)
    events = scene.status("node3", "Follower", 1, 110, leader="node1")
    assert types(events) == ["state_change", "conflict_resolved"]
    assert events[-1].node == ""
    over = events[-1].body
    assert isinstance(over, Disagreement)
    assert over.until_ns is not None
    assert over.until_ns - over.since_ns == 7 * NS
    assert scene.state.disagreements == ()
    assert assess(scene.state).level is Health.HEALTHY


def test_delayed_term_is_no_conflict() -> None:
    scene = Scene()
    scene.live(*THREE)
    real_three(scene)
    scene.wait(3)
    scene.real_status("node2", "Leader", 2)
    scene.wait(2)
    scene.real_status("node1", "Follower", 2)
    scene.real_status("node3", "Follower", 2)
    assert disputes(scene) == []


def test_first_status_after_a_restart_is_no_conflict() -> None:
    scene = three_live()
    scene.beat(term=5)
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(8)
    scene.live("node3")
    scene.status("node3", term=0, commit=0, leader="", members=("node3",))
    scene.wait(2)
    scene.beat(term=5, but=("node3",))
    scene.status("node3", term=5)
    assert disputes(scene) == []


def test_old_reports_of_a_readded_member_are_ignored() -> None:
    four = (*THREE, "node4")
    scene = three_live()
    scene.live("node4")
    for members in (four, THREE, THREE):
        scene.beat(members=members)
        scene.wait(5)
    scene.phase("node4", Phase.CLOSED, Cause.ASKED)
    scene.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node4", "peer_address": ""})
    scene.wait(2)
    scene.live("node4")
    scene.status("node4", members=four)
    scene.wait(3)
    scene.beat(members=four)
    assert disputes(scene) == []


def test_term_mismatch_lists_the_node_in_an_older_term() -> None:
    scene = Scene()
    scene.live(*THREE)
    real_three(scene)
    scene.wait(5)
    scene.real_status("node2", "Leader", 2)
    scene.real_status("node3", "Follower", 2)
    scene.real_status("node1", "Leader", 1)
    assert disputes(scene) == []  # at the same time: the change may not have arrived yet
    scene.wait(5)
    events = scene.real_status("node1", "Leader", 1)
    assert types(events) == ["term_mismatch"]
    (one,) = scene.state.disagreements
    assert claims(one) == [("node1", "term 1"), ("node2", "term 2"), ("node3", "term 2")]
    assert scene.state.leader == "node2"
    assert assess(scene.state).level is Health.DEGRADED
    scene.wait(5)
    assert types(scene.real_status("node1", "Follower", 2)) == ["state_change", "conflict_resolved"]


@pytest.mark.parametrize("knowing", ["node1", "node2"])
def test_membership_mismatch_needs_repeated_reports(knowing: str) -> None:
    four = (*THREE, "node4")
    lists = {"node1": THREE, "node2": THREE} | {knowing: four}
    scene = Scene()
    scene.live(*THREE)
    real_three(scene)
    scene.wait(5)
    scene.real_status("node1", "Leader", members=lists["node1"])
    scene.real_status("node2", members=lists["node2"])
    assert disputes(scene) == []
    scene.wait(5)
    scene.real_status("node1", "Leader", members=lists["node1"])
    scene.real_status("node2", members=lists["node2"])
    assert disputes(scene) == ["membership_mismatch"]
    (one,) = scene.state.disagreements
    assert (knowing, "members node1, node2, node3, node4") in claims(one)
    assert ("node3", "members node1, node2, node3") in claims(one)


def test_membership_mismatch_with_the_same_leader_and_term() -> None:
    scene = three_live()
    for _beat in range(3):
        scene.wait(5)
        scene.beat(but=("node3",))
        scene.status("node3", members=("node1", "node3"))
    assert disputes(scene) == ["membership_mismatch"]


def test_long_member_lists_are_shortened() -> None:
    many = tuple(f"node{number}" for number in range(10, 25))
    scene = Scene()
    scene.live("node10", "node11")
    for _beat in range(3):
        scene.real_status("node10", "Leader", members=many)
        scene.real_status("node11", members=many[:12])
        scene.wait(5)
    (one,) = scene.state.disagreements
    texts = dict(claims(one))
    assert texts["node11"].endswith(", node20, node21")
    assert texts["node10"].endswith(", node20, node21 and 3 more")


def test_removed_member_with_an_old_member_list_is_no_conflict() -> None:
    scene = Scene()
    scene.live(*THREE)
    real_three(scene)
    for _beat in range(3):
        scene.wait(5)
        scene.real_status("node1", "Leader", members=("node1", "node2"))
        scene.real_status("node2", members=("node1", "node2"))
        scene.real_status("node3")
    assert sorted(scene.state.members) == ["node1", "node2"]
    assert "membership_mismatch" not in disputes(scene)


def test_regressed_commit_index_is_a_conflict() -> None:
    scene = Scene()
    scene.live(*THREE)
    real_three(scene, but=("node2",), commit=867)
    scene.real_status("node2", commit=867, uptime="1h0m0s")
    scene.wait(5)
    events = scene.real_status("node2", commit=41, uptime="1h0m5s")
    assert types(events) == ["commit_index_regressed"]
    (one,) = scene.state.disagreements
    assert (one.subject, events[-1].node) == ("node2", "node2")
    assert claims(one) == [("node2", "commit index 867"), ("node2", "commit index 41 after that")]
    assert [said.last_ns for said in one.claims] == [scene.now_ns - 5 * NS, scene.now_ns]
    scene.wait(5)
    (_status, agreement) = scene.real_status("node2", commit=868, uptime="1h0m10s")
    assert (agreement.type, agreement.node) == ("conflict_resolved", "node2")


@pytest.mark.parametrize("dialect", ["real", "guide"])
def test_restarted_node_can_have_a_lower_commit_index(dialect: str) -> None:
    scene = Scene()
    scene.live(*THREE)
    if dialect == "real":
        scene.real_status("node2", commit=867, uptime="1h0m0s")
        scene.wait(5)
        events = scene.real_status("node2", commit=41, uptime="2s")
        assert types(events) == ["node_restarted"]
    else:
        scene.beat(commit=867)
        scene.frame("node2", "error", STOPPED)
        scene.wait(5)
        scene.status("node2", commit=41)
    assert "commit_index_regressed" not in disputes(scene)


def test_stopped_node_can_restart_with_a_lower_commit_index() -> None:
    scene = three_live()
    scene.beat(commit=867)
    scene.frame("node2", "error", STOPPED)
    scene.wait(5)
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    scene.status("node2", "Candidate", 2, commit=41, leader="")
    assert "commit_index_regressed" not in disputes(scene)


def test_unobserved_restart_explains_a_lower_commit_index() -> None:
    scene = Scene()
    scene.live("node2")
    scene.real_status("node2", commit=867, uptime="10s")
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(100)
    scene.live("node2")
    scene.real_status("node2", commit=41, uptime="1m0s")
    assert disputes(scene) == []


def test_lost_gateway_has_no_conflicts() -> None:
    scene = three_live()
    scene.status("node3", "Leader", 1, 110, leader="node3")
    events = scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert "conflict_resolved" in types(events)
    assert scene.state.disagreements == ()


def test_lost_gateway_makes_only_its_own_data_stale() -> None:
    scene = three_live()
    scene.frame("node1", "latency", {"aggregated": {}, "peers": {"node3": {"peer_id": "node3", "reachable": True}}})
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(1)
    leader = scene.node("node1")
    # Other nodes also report that it is leader, but only its own gateway reports its indices.
    assert (leader.role, leader.term, leader.reported_by, leader.is_direct) == (Role.LEADER, 1, "node2", False)
    assert (leader.is_stale, leader.is_own_report_stale, leader.is_reachable) == (False, True, True)
    for name in ("node2", "node3"):
        node = scene.node(name)
        assert (node.is_stale, node.is_own_report_stale, node.is_direct) == (False, False, True)


def test_leader_known_to_one_node_is_the_clusters_leader() -> None:
    scene = Scene()
    scene.live("gw1:8443", "gw2:8443")
    scene.real_status("gw2:8443", node="node2")
    alone = scene.state
    scene.real_status("gw1:8443", "Leader", node="node1")
    assert (alone.leader, scene.state.leader) == (None, "node1")
    node3 = scene.node("node3")
    # It has no gateway: only its membership is known.
    assert (node3.is_direct, node3.role, node3.commit_index) == (False, Role.UNKNOWN, None)


def test_no_conflicts_before_the_first_status() -> None:
    scene = Scene()
    scene.live(*THREE)
    scene.wait(60)
    assert scene.state.disagreements == ClusterState().disagreements == ()


def test_follower_with_the_old_leader_for_a_moment_is_no_conflict() -> None:
    scene = three_live()
    scene.wait(5)
    scene.status("node3", "Follower", 2, 100, "node1")
    scene.wait(0.2)
    scene.status("node2", "Leader", 2, 100, "node2")
    assert disputes(scene) == []
    scene.wait(5)
    assert "split_brain" in types(scene.status("node3", "Follower", 2, 100, "node1"))  # repeated, it counts


def test_removed_member_with_a_higher_term_is_no_conflict() -> None:
    scene = Scene()
    scene.live(*THREE)
    real_three(scene, term=3)
    for beat in range(3):
        scene.wait(5)
        scene.real_status("node1", "Leader", 3, members=THREE[:2])
        scene.real_status("node2", term=3, members=THREE[:2])
        scene.real_status("node3", "Candidate", 5 + beat)
    assert disputes(scene) == []


def test_other_leader_in_an_older_status_is_not_a_split_brain_yet() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    for _beat in range(2):
        scene.status("node2", term=5, leader="node3")
        scene.wait(5)
    scene.status("node1", "Leader", 5)
    assert disputes(scene) == []
    scene.wait(1)
    scene.status("node2", term=5, leader="node3")
    assert disputes(scene) == ["split_brain"]
