"""The leader if gateways are missing or stopped, and if nodes lag or report different leaders."""

import pytest

from helios_desktop.core.cluster.state import Role
from helios_desktop.core.model.event import LeaderLost
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import STOPPED, THREE, Scene, types


def test_gateway_without_any_message_does_not_affect_its_node() -> None:
    scene = Scene()
    scene.phase("node3", Phase.BACKOFF, Cause.REFUSED)
    scene.live("node1")
    scene.status("node1", "Leader")
    assert scene.state.leader == "node1"
    assert not scene.state.unreachable


def test_node_stopped_before_its_first_status_has_the_name_of_its_connection() -> None:
    scene = Scene()
    scene.live("node1", "node3")
    scene.status("node1", "Leader")
    scene.frame("node3", "error", STOPPED)
    assert scene.node("node3").role is Role.UNREACHABLE


def test_own_leadership_claim_has_priority() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    scene.status("node2", term=5, leader="node3")
    assert scene.state.leader == "node3"
    scene.status("node1", "Leader", 5)
    assert scene.state.leader == "node1"


def test_leader_in_the_status_of_a_candidate_is_ignored() -> None:
    scene = Scene()
    scene.live("node2")
    scene.status("node2")
    scene.status("node2", "Candidate", 2, leader="node1")
    assert (scene.state.leader, scene.state.last_led_term) == (None, 1)


def test_new_leader_can_be_a_node_without_a_status() -> None:
    scene = Scene()
    scene.live(*THREE)
    scene.real_status("node1", "Leader", 3)
    scene.real_status("node2", term=3)
    scene.real_status("node3", term=3)
    scene.wait(12)
    scene.real_status("node2", term=4)
    scene.real_status("node3", term=4)
    assert scene.state.leader is None
    assert (
        scene.state.leaderships[-1].until_ns == scene.now_ns
    )  # the leader is unknown, which does not mean that there is none
    assert "leader_lost" not in types(scene.events)


def test_lost_gateway_does_not_keep_an_unknown_leader() -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.beat(but=("node1",))
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(1)
    events = scene.status("node2", leader="")
    (lost,) = [event.body for event in events if event.type == "leader_lost"]
    assert lost == LeaderLost("node1", 1, "no node knows a leader")


@pytest.mark.parametrize("named", ["node4", ""])
def test_follower_in_an_earlier_term_does_not_depose_the_leader(named: str) -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.status("node3", term=4, leader=named)
    scene.status("node2", term=5)
    assert scene.state.leader == "node1"
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    scene.status("node3", term=4, leader=named)
    assert scene.state.leader == "node1"
    assert "leader_lost" not in types(scene.events)
