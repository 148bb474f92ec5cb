"""The leader, past leaders, and the reasons for losing one."""

import pytest

from helios_desktop.core.cluster.state import LeadershipSpan, Role
from helios_desktop.core.model.event import (
    LeaderChange,
    LeaderLost,
    TermChange,
)
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import NS, STOPPED, THREE, Scene, three_live, types


def test_three_reports_are_merged_with_one_leader_event() -> None:
    scene = Scene()
    scene.live(*THREE)
    assert types(scene.beat()) == ["leader_change"]
    assert list(scene.state.nodes) == list(THREE)
    assert [node.role for node in scene.state.nodes.values()] == [Role.LEADER, Role.FOLLOWER, Role.FOLLOWER]
    assert all(node.is_direct and not node.is_stale and node.is_reachable for node in scene.state.nodes.values())
    assert (scene.state.leader, scene.state.term, scene.state.leader_since_ns) == ("node1", 1, scene.now_ns)
    assert types(scene.beat(commit=130)) == []
    assert scene.state.commit_index == 130


def test_election_is_one_leader_lost_and_one_leader_change() -> None:
    scene = three_live()
    scene.wait(2)
    events = scene.frame("node1", "error", STOPPED)
    assert types(events) == ["error", "leader_lost", "node_unreachable"]
    assert events[1].body == LeaderLost("node1", 1, "its gateway reports that the node is stopped")
    assert scene.node("node1").role is Role.UNREACHABLE
    lost_ns = scene.now_ns
    scene.wait(1)
    events = scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    assert types(events) == ["state_change", "term_change"]
    assert (events[1].node, events[1].body) == ("", TermChange(1, 2))
    events = scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    assert types(events) == ["state_change", "leader_change"]
    change = events[1]
    assert change.body == LeaderChange("node1", "node2", 2)
    assert change.evidence[-1] is change.observation
    assert len(change.evidence) == 2
    scene.wait(1)
    assert types(scene.beat("node2", 2, but=("node1",))) == []
    assert scene.state.leaderships == (
        LeadershipSpan("node1", 1, lost_ns - 2 * NS, lost_ns),
        LeadershipSpan(None, 1, lost_ns, lost_ns + NS),
        LeadershipSpan("node2", 2, lost_ns + NS, after_ns=lost_ns + NS),
    )


def test_deposed_leader_with_a_lower_term_is_ignored() -> None:
    scene = three_live()
    scene.wait(1)
    scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    scene.status("node3", term=2, leader="node2")
    assert scene.state.leader == "node2"
    assert types(scene.status("node1", "Leader", 1)) == []
    assert scene.state.leader == "node2"
    assert scene.node("node1").role is Role.LEADER
    scene.frame("node2", "error", STOPPED)
    assert types(scene.status("node1", "Leader", 1)) == []
    assert scene.state.leader is None


def test_isolated_candidate_with_a_high_term_does_not_depose_the_leader() -> None:
    scene = three_live()
    events = scene.frame("node3", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 9})
    assert types(events) == ["state_change", "term_change"]
    scene.wait(5)
    scene.beat(but=("node3",))
    assert (scene.state.leader, scene.state.term) == ("node1", 9)


def test_follower_in_a_later_term_reports_the_new_leader() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    scene.status("node1", "Leader")
    scene.status("node2", term=2, leader=None)
    assert scene.state.leader == "node1"
    assert types(scene.status("node2", term=2, leader="node3")) == ["leader_change"]
    assert (scene.state.leader, scene.node("node3").role) == ("node3", Role.LEADER)


def test_same_leader_in_a_later_term_is_a_leader_change() -> None:
    scene = three_live()
    scene.wait(5)
    events = scene.beat(term=3)
    assert types(events) == ["term_change", "leader_change"]
    assert events[2].body == LeaderChange("node1", "node1", 3)


def test_leader_that_reports_stepping_down_is_lost_immediately() -> None:
    scene = three_live()
    events = scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 2})
    assert types(events) == ["state_change", "term_change", "leader_lost"]
    assert isinstance(events[2].body, LeaderLost)
    assert events[2].body.reason == "its new role is follower"


def test_status_timeout_does_not_depose_the_leader() -> None:
    scene = three_live()
    for second in range(0, 60, 5):
        scene.beat(commit=100 + second, but=("node1",))
        scene.wait(5)
    assert scene.state.leader == "node1"
    node1 = scene.node("node1")
    assert (node1.role, node1.reported_by, node1.is_stale, node1.is_own_report_stale) == (
        Role.LEADER,
        "node2",
        False,
        True,
    )
    for observer in THREE:
        scene.phase(observer, Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert scene.state.leader == "node1"
    assert "leader_lost" not in types(scene.events)


def test_leader_is_lost_if_no_node_knows_one() -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.beat(but=("node1",))
    scene.wait(1)
    assert types(scene.status("node2", leader="")) == []
    (_, lost) = scene.status("node3", leader="")
    assert lost.body == LeaderLost("node1", 1, "no node knows a leader")


def test_removed_leader_is_lost_when_no_node_reports_it() -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.beat(but=("node1",))
    scene.frame("node2", "peer_change", {"event_type": "removed", "peer_id": "node1"})
    two = ("node2", "node3")
    events = [*scene.status("node2", leader=None, members=two), *scene.status("node3", leader=None, members=two)]
    assert LeaderLost("node1", 1, "it was removed from the cluster") in [event.body for event in events]


@pytest.mark.parametrize(
    ("state", "term", "reason"),
    [("Follower", 2, "a later term has begun"), ("Candidate", 1, "no node knows a leader")],
)
def test_unreachable_leader_is_lost_with_a_reason(state: str, term: int, reason: str) -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.beat(but=("node1",))
    events = [*scene.status("node2", state, term, leader=""), *scene.status("node3", state, term, leader="")]
    assert LeaderLost("node1", 1, reason) in [event.body for event in events]


def test_repeated_candidacy_is_in_a_later_term() -> None:
    scene = three_live()
    for term in (2, 3):
        scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Candidate", "term": term})
    assert (scene.observer("node2").report.term, scene.state.term) == (3, 3)


def test_unreported_leader_comes_from_the_latest_follower() -> None:
    scene = Scene()
    scene.live("node2", "node3")
    tellers = []
    for node in ("node2", "node3", "node2"):
        scene.wait(1)
        scene.status(node)
        tellers.append(scene.node("node1").reported_by)
    assert tellers == ["node2", "node3", "node2"]


def test_follower_reports_the_leader_but_no_other_node() -> None:
    scene = Scene()
    scene.live("node2")
    scene.status("node2")
    leader, silent = scene.node("node1"), scene.node("node3")
    assert (leader.role, leader.reported_by, leader.is_direct) == (Role.LEADER, "node2", False)
    assert (leader.commit_index, leader.lag, leader.uptime_ns) == (None, None, None)
    assert (silent.role, silent.reported_by, silent.term, silent.is_reachable) == (Role.UNKNOWN, "", None, None)
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert scene.state.leader == "node1"
    assert scene.node("node1").is_stale


def test_leader_with_refused_connections_is_lost_if_others_report() -> None:
    scene = Scene()
    scene.live("localhost:8081", "localhost:8082")
    scene.status("localhost:8081", "Leader", node="node1")
    scene.status("localhost:8082", "Follower", node="node2", leader=None)
    scene.wait(1)
    scene.phase("localhost:8081", Phase.BACKOFF, Cause.SERVER_CLOSED)
    events = scene.phase("localhost:8081", Phase.BACKOFF, Cause.REFUSED)
    assert "leader_lost" in [event.type for event in events]


def test_first_election_is_in_term_1() -> None:
    scene = Scene()
    scene.live("node1")
    scene.frame("node1", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 1})
    assert scene.observer("node1").report.term == 1


def test_leader_known_only_from_followers_is_lost_after_their_last_report() -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.beat(but=("node1",))
    scene.wait(1)
    scene.status("node3")
    named_ns = scene.now_ns
    scene.wait(1)
    scene.status("node2", leader="")
    (_, lost) = scene.status("node3", leader="")
    assert (lost.type, lost.after_ns) == ("leader_lost", named_ns)


def test_change_to_an_unreported_leader_follows_the_last_report_of_the_old_one() -> None:
    scene = Scene()
    scene.live("node2")
    scene.status("node2")
    named_ns = scene.now_ns
    scene.wait(5)
    events = scene.status("node2", term=2, leader="node3")
    assert [event.after_ns for event in events if event.type == "leader_change"] == [named_ns]


def test_change_to_an_unreported_leader_happened_after_the_old_one_stepped_down() -> None:
    scene = Scene()
    scene.live("node3", "node1")
    scene.beat(but=("node2",))
    scene.wait(1)
    scene.status("node1", leader="")
    stepped_down_ns = scene.now_ns
    scene.wait(1)
    scene.status("node3", "Candidate", 2, leader="")
    scene.wait(1)
    events = scene.status("node3", "Follower", 2, leader="node2")
    assert [event.after_ns for event in events if event.type == "leader_change"] == [stepped_down_ns]
