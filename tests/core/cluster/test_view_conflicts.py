"""Reports that contradict each other are an incident. A delay is not."""

import pytest

from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from tests.core.cluster.reporting import report, watched
from tests.core.cluster.scene import STOPPED, THREE, Scene, three_live, types

CONFLICTS = {"split_brain", "member_lists_differ", "commit_regressed", "data_lost"}


def disputes(scene: Scene) -> list[str]:
    """Return the causes of the incidents about conflicts, after the next tick."""
    scene.wait(1)
    causes = (event.body.cause for event in scene.events if isinstance(event.body, Incident))
    return list(dict.fromkeys(cause for cause in causes if cause in CONFLICTS))


def real_three(
    scene: Scene, *, but: tuple[str, ...] = (), leader: str = "node1", term: int = 1, commit: int = 100
) -> None:
    for node in THREE:
        if node not in but:
            scene.real_status(node, "Leader" if node == leader else "Follower", term, commit)


def test_repeated_split_brain_reports_are_one_event() -> None:
    scene = three_live()
    for _beat in range(4):
        scene.wait(5)
        scene.status("node3", "Leader", 1, 110, leader="node3")
        scene.beat(but=("node3",))
    assert disputes(scene) == ["split_brain"]
    assert types(scene.events).count("leader_change") == 1
    assert len(scene.state.leaderships) == 1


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


def test_membership_mismatch_with_the_same_leader_and_term() -> None:
    scene = three_live()
    for _beat in range(3):
        scene.wait(5)
        scene.beat(but=("node3",))
        scene.status("node3", members=("node1", "node3"))
    assert disputes(scene) == ["member_lists_differ"]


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
    assert "member_lists_differ" not in disputes(scene)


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
    assert "commit_regressed" not in disputes(scene)


def test_stopped_node_can_restart_with_a_lower_commit_index() -> None:
    scene = three_live()
    scene.beat(commit=867)
    scene.frame("node2", "error", STOPPED)
    scene.wait(5)
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    scene.status("node2", "Candidate", 2, commit=41, leader="")
    assert "commit_regressed" not in disputes(scene)


def test_unobserved_restart_explains_a_lower_commit_index() -> None:
    scene = Scene()
    scene.live("node2")
    scene.real_status("node2", commit=867, uptime="10s")
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(100)
    scene.live("node2")
    scene.real_status("node2", commit=41, uptime="1m0s")
    assert disputes(scene) == []


def test_no_data_is_lost_if_the_last_status_of_a_new_leader_is_old() -> None:
    scene = watched(*THREE)
    scene.wait(2)
    scene.status("node1", "Leader", commit=20)
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    scene.wait(1)
    assert not scene.state.data_losses


def test_commit_index_that_falls_without_a_restart_is_a_conflict() -> None:
    scene = Scene()
    scene.live(*THREE)
    for uptime_s, commit in ((0, 867), (5, 41), (10, 41)):
        real_three(scene, but=("node2",), commit=867)
        scene.real_status("node2", commit=commit, uptime=f"1h0m{uptime_s}s")
        scene.wait(5)
    assert disputes(scene) == ["commit_regressed"]


def test_data_is_lost_if_all_members_stay_below_their_earlier_term() -> None:
    scene = Scene()
    scene.live(*THREE)
    report(scene, term=7)
    for node in THREE:
        scene.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live(*THREE)
    for _beat in range(3):
        scene.beat(commit=1)
        scene.wait(STATUS_PERIOD_S)
    assert disputes(scene) == ["data_lost"]
    assert scene.state.health.level is Health.CRITICAL
