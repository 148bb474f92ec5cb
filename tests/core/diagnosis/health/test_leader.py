"""Tests for leader detection with missing gateways, lagging members and conflicting reports."""

import pytest

from helios_desktop.core.model.health import Health, Reachability
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from helios_protocol.endpoints import RestCall
from tests.core.cluster.reporting import evaluated_state, monitored_driver, report
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver, latency, peer, three_node_driver, types


def test_own_leadership_claim_has_priority() -> None:
    driver = ReducerDriver("node1", "node2")
    driver.status("node2", term=5, leader="node3")
    assert driver.state.health.leader == "node3"
    driver.status("node1", "Leader", 5)
    assert driver.state.health.leader == "node1"


def test_new_leader_can_be_a_node_without_a_status() -> None:
    driver = ReducerDriver(*THREE)
    driver.real_status("node1", "Leader", 3)
    driver.real_status("node2", term=3)
    driver.real_status("node3", term=3)
    driver.wait(12)
    driver.real_status("node2", term=4)
    driver.real_status("node3", term=4)
    assert driver.state.health.leader is None
    assert driver.state.health.has_leader is not False
    assert "leader_lost" not in types(driver.events)


@pytest.mark.parametrize("reported_leader", ["node4", ""])
def test_stale_follower_does_not_depose_leader(reported_leader: str) -> None:
    driver = ReducerDriver("node2", "node3")
    driver.status("node3", term=4, leader=reported_leader)
    driver.status("node2", term=5)
    assert driver.state.health.leader == "node1"
    driver.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(5)
    driver.status("node3", term=4, leader=reported_leader)
    assert driver.state.health.leader == "node1"
    assert "leader_lost" not in types(driver.events)


def test_follower_cannot_lead_its_term_again() -> None:
    driver = monitored_driver(*THREE)
    driver.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 1})
    driver.wait(0.1)
    driver.status("node2")  # it still follows node1
    assert driver.state.health.leader is None
    assert driver.state.health.leader is None


def test_no_leader_requires_leaderless_majority() -> None:
    driver = monitored_driver(*THREE)
    driver.wait(STATUS_PERIOD_S)
    driver.status("node2", "Candidate", 2, leader="")
    assert driver.state.health.has_leader is not False
    driver.status("node3", "Candidate", 2, leader="")
    driver.status("node1", "Follower", 2, leader="")
    driver.wait(3)
    health = driver.state.health
    assert health.has_leader is False
    assert health.headline == "No leader, writes are stopped"


def go_status(driver: ReducerDriver, state: str, last_contact_s: int) -> None:
    peers = [{"id": node, "latency": {"last_contact_unix": last_contact_s}} for node in ("node2", "node3")]
    driver.real_status("node1", state, peers=peers)


def test_rest_response_does_not_restore_deposed_leader() -> None:
    driver = ReducerDriver("node1")
    go_status(driver, "Leader", START_S)
    driver.wait(3 * STATUS_PERIOD_S)
    go_status(driver, "Leader", START_S)
    assert driver.state.health.leader is None
    # Its peers respond again: with the term of the new leader.
    driver.rest("node1", RestCall.LATENCY, latency(*(peer("node2") | {"last_contact_unix": driver.now_ns // NS},)))
    assert driver.state.health.leader is None


def test_leader_unknown_when_only_gateway_refuses() -> None:
    driver = ReducerDriver("localhost:8081")
    driver.status("localhost:8081", "Leader", node="node1")
    driver.phase("localhost:8081", Phase.BACKOFF, Cause.SERVER_CLOSED)
    events = driver.phase("localhost:8081", Phase.BACKOFF, Cause.REFUSED)
    assert "leader_lost" not in [event.type for event in events]
    assert [span.leader for span in driver.state.leaderships] == ["node1"]
    assert all(observer.freshness.is_stale for observer in driver.state.observers.values())


@pytest.mark.slow
def test_leader_of_half_of_the_members_cannot_write() -> None:
    four = (*THREE, "node4")
    since_s = START_S
    driver = ReducerDriver(*four)
    for term in range(2, 8):
        driver.wait(STATUS_PERIOD_S)
        driver.status("node1", "Leader", members=four)
        driver.status("node2", members=four)
        for node, other in (("node3", "node4"), ("node4", "node3")):
            driver.status(node, "Candidate", term, members=four)
            driver.frame(node, "latency", latency(peer(other) | {"last_contact_unix": driver.now_ns // NS}))
        last_contacts = {"node2": driver.now_ns // NS, "node3": since_s, "node4": since_s}
        driver.frame(
            "node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in last_contacts.items()))
        )
    health = evaluated_state(driver).health
    assert health.headline == "No leader, writes are stopped"
    assert health.detail.endswith("No candidate is winning a majority.")
    assert health.members["node1"].reachability is Reachability.UNKNOWN


@pytest.mark.slow
def test_leader_whose_gateway_is_down_still_leads_its_term() -> None:
    driver = monitored_driver(*THREE)
    driver.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    health = report(driver, reporting=("node2", "node3"))
    assert health.leader == "node1"
    assert health.level == Health.UNKNOWN
    for _number in range(3):
        driver.wait(STATUS_PERIOD_S)
        for node in ("node2", "node3"):
            driver.real_status(node)  # names no leader
    assert driver.state.health.leader == "node1"


def test_leader_known_despite_duplicate_node_id() -> None:
    driver = monitored_driver(*THREE)
    driver.status("node3", node="node2", members=THREE, leader="node1")
    driver.wait(STATUS_PERIOD_S)
    driver.beat(but=("node3",))
    driver.status("node3", "Candidate", node="node2", leader="")
    driver.wait(2)
    driver.status("node2")
    driver.status("node3", "Candidate", node="node2", leader="")
    health = evaluated_state(driver).health
    assert health.leader == "node1"
    assert health.headline == "Two processes claim the id node2"


def test_leader_in_the_status_of_a_candidate_is_ignored() -> None:
    driver = ReducerDriver("node2")
    driver.status("node2")
    driver.status("node2", "Candidate", 2, leader="node1")
    assert driver.state.health.leader is None


def test_leaders_in_different_terms_are_no_split_brain() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.status("node3", "Leader", 2, 110, leader="node3")
    assert "split_brain" not in [finding.cause for finding in evaluated_state(driver).health.findings]
    assert driver.state.health.leader == "node3"


def test_leader_known_to_one_node_is_the_clusters_leader() -> None:
    driver = ReducerDriver("gw1:8443", "gw2:8443")
    driver.real_status("gw2:8443", node="node2")
    first_state = driver.state
    driver.real_status("gw1:8443", "Leader", node="node1")
    assert first_state.health.leader is None
    assert driver.state.health.leader == "node1"
    node3 = driver.node("node3")
    # It has no gateway: only its membership is known.
    assert node3.reported_ns is None
    assert node3.commit_index is None


def test_leader_stays_deposed_by_later_terms() -> None:
    driver = ReducerDriver()
    members = ("node1", "node2", "node3", "node4")
    driver.live(*members)
    driver.beat(members=members)
    driver.status("node2", "Candidate", 2, leader=None, members=members)
    driver.status("node3", "Follower", 2, leader=None, members=members)
    driver.wait(1)
    driver.status("node1", "Leader", members=members)
    driver.tick()
    assert driver.state.health.leader is None


def test_named_successor_deposes_a_cut_off_leader() -> None:
    driver = ReducerDriver("node1", "node2")
    for commit in (100, 150, 200):
        driver.beat(commit=commit, but=("node3",))
        driver.wait(5)

    for commit in (250, 300, 350):
        driver.status("node2", "Follower", 3, commit, leader="node3")
        assert driver.state.health.leader == "node3"
        driver.status("node1", "Leader", 1, 200)
        driver.wait(5)
        assert driver.state.health.leader == "node3"


def test_dead_leader_is_not_partitioned_before_its_successor_reports() -> None:
    driver = ReducerDriver("node1", "node2", "node3")
    for commit in (100, 150, 200):
        driver.wait(5)
        driver.beat(commit=commit)
    driver.wait(4)

    driver.status("node2", "Follower", 3, 250, leader="node3")

    assert driver.state.health.leader == "node3"
    assert not driver.state.health.members["node1"].is_lost
