"""Tests for tracking membership changes."""

import pytest

from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from helios_desktop.core.projection.projection import blank_projection
from helios_protocol.messages import PeerChange
from tests.core.cluster.reporting import evaluated_state, monitored_driver
from tests.replays.lab.replay import RECORDINGS, SUFFIX, read_run
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver, latency, peer, three_node_driver, types


def test_pushed_peer_change_updates_the_members_immediately() -> None:
    driver = three_node_driver()
    addition = {"event_type": "added", "peer_id": "node4", "peer_address": "localhost:8004"}
    assert types(driver.frame("node1", "peer_change", addition)) == ["peer_change"]
    assert list(driver.state.nodes) == [*THREE, "node4"]
    assert types(driver.status("node2")) == []
    assert "node4" in driver.state.nodes
    four = (*THREE, "node4")
    assert types(driver.beat(members=four, but=("node4",))) == []
    removal = {"event_type": "removed", "peer_id": "node4", "peer_address": ""}
    assert types(driver.frame("node1", "peer_change", removal)) == ["peer_change"]
    assert list(driver.state.nodes) == list(THREE)
    assert types(driver.status("node2", members=four)) == []
    assert list(driver.state.nodes) == list(THREE)


def test_unknown_peer_change_does_not_change_the_members() -> None:
    driver = three_node_driver()
    driver.frame(
        "node1", "peer_change", {"event_type": "updated", "peer_id": "node4", "peer_address": "localhost:8004"}
    )
    assert list(driver.state.nodes) == list(THREE)


def test_missing_peer_change_is_inferred_once() -> None:
    driver = three_node_driver()
    driver.wait(5)
    four = (*THREE, "node4")
    events = driver.beat(members=four, but=("node4",))
    assert types(events) == ["peer_change"]
    inferred_event = next(event for event in events if event.is_derived)
    assert inferred_event.body == PeerChange("node4", "added")
    assert len(inferred_event.evidence) == 2
    driver.wait(5)
    events = driver.beat()
    assert types(events) == ["peer_change"]
    assert PeerChange("node4", "removed") in [event.body for event in events]
    assert list(driver.state.nodes) == list(THREE)


def test_removed_member_has_no_open_gaps() -> None:
    driver = three_node_driver()
    driver.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(2)
    driver.frame("node1", "peer_change", {"event_type": "removed", "peer_id": "node3"})
    assert list(driver.state.nodes) == ["node1", "node2"]
    assert [gap.until_ns for gap in driver.state.gaps] == [None, driver.now_ns]
    driver.live("node2", "node3")
    driver.phase("node3", Phase.CLOSED, Cause.ASKED)
    assert all(gap.until_ns is not None for gap in driver.state.gaps)


def test_removed_member_with_gateway_alias_has_no_gap() -> None:
    driver = ReducerDriver("gw1:8443", "gw3:8443")
    driver.status("gw1:8443", "Leader", node="node1")
    driver.status("gw3:8443", node="node3")
    driver.phase("gw3:8443", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(2)
    driver.frame("gw1:8443", "peer_change", {"event_type": "removed", "peer_id": "node3"})
    assert [(gap.observer, gap.until_ns) for gap in driver.state.gaps] == [("gw3:8443", driver.now_ns)]


def test_member_known_only_to_the_last_leader_is_not_removed() -> None:
    driver = ReducerDriver(*THREE)
    driver.real_status("node1", "Leader", 3)
    driver.real_status("node2", term=3)
    driver.frame("node1", "peer_change", {"event": "added", "peer_id": "node9", "address": ""})
    driver.wait(5)
    driver.real_status("node1", "Leader", 3, members=(*THREE, "node9"))
    driver.real_status("node2", term=3)
    driver.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    assert "peer_change" not in types(driver.real_status("node2", "Leader", 4))
    driver.wait(10)
    assert "peer_change" not in types(driver.real_status("node2", "Leader", 4))
    assert list(driver.state.nodes) == list(THREE)  # the leader's list is applied completely anyway


def test_first_status_of_a_leader_adds_no_members() -> None:
    driver = ReducerDriver("node1", "node2")
    driver.real_status("node2")
    assert "peer_change" not in types(driver.real_status("node1", "Leader", members=(*THREE, "node4")))
    assert list(driver.state.nodes) == [*THREE, "node4"]


def test_first_follower_status_keeps_member_list() -> None:
    driver = ReducerDriver("node1", "node2")
    driver.real_status("node1", "Leader")
    driver.real_status("node2", members=(*THREE, "node4"))
    assert list(driver.state.nodes) == list(THREE)


def test_first_status_without_a_leader_adds_members() -> None:
    driver = ReducerDriver("node2", "node3")
    driver.real_status("node2", members=("node2", "node3"))
    assert "peer_change" not in types(driver.real_status("node3", members=("node3", "node4")))
    assert list(driver.state.nodes) == ["node2", "node3", "node4"]


def test_member_that_was_just_added_again_is_not_unreachable() -> None:
    driver = monitored_driver(*THREE)
    driver.frame("node1", "peer_change", {"peer_id": "node3", "event_type": "removed"})
    driver.phase("node3", Phase.BACKOFF, Cause.REFUSED)
    driver.wait(STATUS_PERIOD_S)
    driver.beat(members=("node1", "node2"))
    driver.frame("node1", "peer_change", {"peer_id": "node3", "event_type": "added"})
    last_contacts = {"node2": driver.now_ns // NS, "node3": START_S}
    driver.frame(
        "node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in last_contacts.items()))
    )
    assert evaluated_state(driver).health.members["node3"].reachability is Reachability.UNKNOWN


@pytest.mark.slow
@pytest.mark.parametrize("name", ["learner-by-snapshot", "replace-member"])
def test_role_history_follows_a_member_that_gets_its_name(name: str) -> None:
    observations = read_run(RECORDINGS / f"{name}{SUFFIX}").product
    projection = blank_projection(observations[0].received_ns)
    begins_ns: dict[str, int] = {}
    for observation in observations:
        projection.apply(observation)
        begins_ns |= {node: spans[0].since_ns for node, spans in projection.state.role_spans.items()}
    state = projection.state
    assert len(begins_ns) == len(state.members) + 1
    assert state.role_spans.keys() == state.members.keys()
    for node, member in state.members.items():
        kept_ns = {span.since_ns for span in state.role_spans[node]}
        assert {begins_ns[node], begins_ns.get(member.member_id, begins_ns[node])} <= kept_ns


@pytest.mark.slow
def test_promotion_is_not_repeated_when_a_member_catches_up() -> None:
    cluster = FakeEtcdCluster(3, 0)
    cluster.change("c", is_learner=True)
    cluster.run(3)
    cluster.change("c", is_learner=False)
    cluster.run(40)
    cluster.change("c", is_learner=True)
    cluster._respond_status(cluster.members["b"])
    cluster.change("c", is_learner=False)
    cluster.run(3)
    assert [event.body for event in cluster.events if event.type == "peer_change"] == [PeerChange("c", "promoted")]
