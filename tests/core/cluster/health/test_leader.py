"""Who leads if gateways are missing or stopped, and if members lag or name different leaders."""

import pytest

from helios_desktop.core.model.health import Health, Reachability
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from helios_desktop.core.sources.helios.rest import RestCall
from tests.core.cluster.reporting import report, viewed, watched
from tests.core.cluster.scene import NS, START_S, THREE, Scene, latency, peer, three_live, types


def test_own_leadership_claim_has_priority() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    scene.status("node2", term=5, leader="node3")
    assert scene.state.health.leader == "node3"
    scene.status("node1", "Leader", 5)
    assert scene.state.health.leader == "node1"


def test_new_leader_can_be_a_node_without_a_status() -> None:
    scene = Scene()
    scene.live(*THREE)
    scene.real_status("node1", "Leader", 3)
    scene.real_status("node2", term=3)
    scene.real_status("node3", term=3)
    scene.wait(12)
    scene.real_status("node2", term=4)
    scene.real_status("node3", term=4)
    assert scene.state.health.leader is None
    assert scene.state.health.has_leader is not False
    assert "leader_lost" not in types(scene.events)


@pytest.mark.parametrize("named", ["node4", ""])
def test_follower_in_an_earlier_term_does_not_depose_the_leader(named: str) -> None:
    scene = Scene()
    scene.live("node2", "node3")
    scene.status("node3", term=4, leader=named)
    scene.status("node2", term=5)
    assert scene.state.health.leader == "node1"
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    scene.status("node3", term=4, leader=named)
    assert scene.state.health.leader == "node1"
    assert "leader_lost" not in types(scene.events)


def test_follower_cannot_lead_its_term_again() -> None:
    scene = watched(*THREE)
    scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 1})
    scene.wait(0.1)
    scene.status("node2")  # it still follows node1
    assert (scene.state.health.leader, scene.state.health.leader) == (None, None)


def test_election_is_no_leader_only_if_a_majority_knows_none() -> None:
    scene = watched(*THREE)
    scene.wait(STATUS_PERIOD_S)
    scene.status("node2", "Candidate", 2, leader="")
    assert scene.state.health.has_leader is not False
    scene.status("node3", "Candidate", 2, leader="")
    scene.status("node1", "Follower", 2, leader="")
    scene.wait(3)
    health = scene.state.health
    assert (health.has_leader, health.headline) == (False, "No leader, writes are stopped")


def go_status(scene: Scene, state: str, last_contact_s: int) -> None:
    peers = [{"id": node, "latency": {"last_contact_unix": last_contact_s}} for node in ("node2", "node3")]
    scene.real_status("node1", state, peers=peers)


def test_rest_response_does_not_make_a_deposed_leader_the_leader_again() -> None:
    scene = Scene()
    scene.live("node1")
    go_status(scene, "Leader", START_S)
    scene.wait(3 * STATUS_PERIOD_S)
    go_status(scene, "Leader", START_S)
    assert scene.state.health.leader is None
    # Its peers respond again: with the term of the new leader.
    scene.rest("node1", RestCall.LATENCY, latency(*(peer("node2") | {"last_contact_unix": scene.now_ns // NS},)))
    assert scene.state.health.leader is None


def test_refused_connection_of_the_only_gateway_leaves_the_leader_unknown() -> None:
    scene = Scene()
    scene.live("localhost:8081")
    scene.status("localhost:8081", "Leader", node="node1")
    scene.phase("localhost:8081", Phase.BACKOFF, Cause.SERVER_CLOSED)
    events = scene.phase("localhost:8081", Phase.BACKOFF, Cause.REFUSED)
    assert "leader_lost" not in [event.type for event in events]
    assert [span.leader for span in scene.state.leaderships] == ["node1"]
    assert all(observer.freshness.is_stale for observer in scene.state.observers.values())


def test_leader_of_half_of_the_members_cannot_write() -> None:
    four, since_s = (*THREE, "node4"), START_S
    scene = Scene()
    scene.live(*four)
    for term in range(2, 8):
        scene.wait(STATUS_PERIOD_S)
        scene.real_status("node1", "Leader", commit=100, members=four)
        scene.real_status("node2", commit=100, members=four)
        for node in ("node3", "node4"):
            scene.real_status(node, "Candidate", term, commit=100, members=four)
        seen = {"node2": scene.now_ns // NS, "node3": since_s, "node4": since_s}
        scene.frame("node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in seen.items())))
    health = viewed(scene).health
    assert health.headline == "No leader, writes are stopped"
    assert health.detail.endswith("No candidate gets the votes of a majority.")
    assert health.members["node1"].reachability is Reachability.UNKNOWN


def test_leader_whose_gateway_is_down_still_leads_its_term() -> None:
    scene = watched(*THREE)
    scene.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    health = report(scene, reporting=("node2", "node3"))
    assert (health.leader, health.level) == ("node1", Health.UNKNOWN)
    for _number in range(3):
        scene.wait(STATUS_PERIOD_S)
        for node in ("node2", "node3"):
            scene.real_status(node)  # names no leader
    assert scene.state.health.leader == "node1"


def test_leader_is_known_although_two_other_nodes_claim_one_id() -> None:
    scene = watched(*THREE)
    scene.status("node3", node="node2", members=THREE, leader="node1")
    scene.wait(STATUS_PERIOD_S)
    scene.beat(but=("node3",))
    scene.status("node3", "Candidate", node="node2", leader="")
    scene.wait(2)
    scene.status("node2")
    scene.status("node3", "Candidate", node="node2", leader="")
    health = viewed(scene).health
    assert health.leader == "node1"
    assert health.headline == "Two members claim the id node2"


def test_leader_in_the_status_of_a_candidate_is_ignored() -> None:
    scene = Scene()
    scene.live("node2")
    scene.status("node2")
    scene.status("node2", "Candidate", 2, leader="node1")
    assert scene.state.health.leader is None


def test_leaders_in_different_terms_are_no_split_brain() -> None:
    scene = three_live()
    scene.wait(5)
    scene.status("node3", "Leader", 2, 110, leader="node3")
    assert "split_brain" not in [finding.cause for finding in viewed(scene).health.findings]
    assert scene.state.health.leader == "node3"


def test_leader_known_to_one_node_is_the_clusters_leader() -> None:
    scene = Scene()
    scene.live("gw1:8443", "gw2:8443")
    scene.real_status("gw2:8443", node="node2")
    alone = scene.state
    scene.real_status("gw1:8443", "Leader", node="node1")
    assert (alone.health.leader, scene.state.health.leader) == (None, "node1")
    node3 = scene.node("node3")
    # It has no gateway: only its membership is known.
    assert (node3.reported_ns, node3.commit_index) == (None, None)


def test_leader_stays_deposed_if_too_many_members_are_in_a_later_term() -> None:
    scene, members = Scene(), ("node1", "node2", "node3", "node4")
    scene.live(*members)
    scene.beat(members=members)
    scene.status("node2", "Candidate", 2, leader=None, members=members)
    scene.status("node3", "Follower", 2, leader=None, members=members)
    scene.wait(1)
    scene.status("node1", "Leader", members=members)
    scene.tick()
    assert scene.state.health.leader is None
