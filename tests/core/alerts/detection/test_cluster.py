"""Tests for deriving alert conditions from the cluster state."""

from helios_desktop.core.alerts.alert import Condition
from helios_desktop.core.alerts.detection.cluster import find_conditions
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import Topic
from tests.support.reducer_driver import NS, STOPPED, THREE, ReducerDriver, three_node_driver


def conditions_by_kind(driver: ReducerDriver) -> dict[str, Condition]:
    return {condition.kind: condition for condition in find_conditions(driver.state).conditions}


def test_healthy_and_empty_states_have_no_conditions() -> None:
    well = find_conditions(three_node_driver().state)
    assert well.conditions == ()
    assert well.unknown == frozenset()
    blank = find_conditions(ClusterState())
    assert blank.conditions == ()
    assert blank.unknown == {"incident", "observer_lost"}


def test_incident_of_a_member_has_its_name_time_and_consequence() -> None:
    driver = three_node_driver()
    driver.wait(4)
    driver.beat_with_contacts()
    stopped_ns = driver.now_ns
    driver.frame("node3", "error", STOPPED)
    driver.wait(5)
    driver.beat_with_contacts(but=("node3",))
    driver.wait(1)
    condition = conditions_by_kind(driver)["incident"]
    assert condition.subject == "health"
    assert condition.severity == Severity.WARNING
    assert condition.text == "node3 is down. The cluster has a leader."
    assert 0 <= (condition.since_ns or 0) - stopped_ns <= 6 * NS


def test_incident_condition_survives_expired_reports() -> None:
    driver = three_node_driver()
    driver.frame("node3", "error", STOPPED)
    driver.wait(5)
    driver.beat_with_contacts(but=("node3",))
    driver.wait(1)
    for node in THREE:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(20)
    assert conditions_by_kind(driver)["incident"].text == "node3 is down. Write status unknown."


def test_election_that_fails_says_once_that_writes_are_stopped() -> None:
    driver = three_node_driver()
    for term in range(2, 6):
        driver.wait(5)
        for node in THREE:
            driver.status(node, "Candidate", term, leader="")
    assert conditions_by_kind(driver)["incident"].text == "No leader, writes are stopped."


def test_all_nodes_stopped_is_an_outage_and_no_lost_gateway() -> None:
    driver = three_node_driver()
    for node in THREE:
        driver.frame(node, "error", STOPPED)
    driver.wait(20)
    conditions = find_conditions(driver.state).conditions
    assert {condition.kind for condition in conditions} == {"incident"}
    assert conditions[-1].text == "Writes are stopped: node1, node2 and node3 are down."
    assert conditions[-1].severity is Severity.CRITICAL


def test_lost_gateway_is_a_condition_of_its_own() -> None:
    driver = three_node_driver()
    driver.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    conditions = find_conditions(driver.state)
    assert [condition.key for condition in conditions.conditions] == [("observer_lost", "node3")]
    assert not conditions.unknown


def test_all_gateways_lost_is_one_condition() -> None:
    driver = three_node_driver()
    driver.frame("node1", "error", STOPPED)
    for node in THREE:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    conditions = find_conditions(driver.state)
    assert [condition.key for condition in conditions.conditions] == [("observer_lost", "")]
    assert conditions.unknown == {"observer_lost"}


def test_missing_status_is_a_condition_unless_the_topic_is_off() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.beat(but=("node3",))
    driver.wait(8)
    assert [condition.key for condition in find_conditions(driver.state).conditions] == [("observer_lost", "node3")]
    quiet = three_node_driver()
    for node in THREE:
        quiet.text(node, subscribe_frame(frozenset(Topic) - {Topic.STATUS}), Kind.SENT)
    quiet.wait(20)
    assert conditions_by_kind(quiet) == {}


def test_disconnected_gateway_is_not_a_lost_gateway() -> None:
    driver = three_node_driver()
    for node in THREE:
        driver.phase(node, Phase.CLOSED, Cause.ASKED)
    driver.wait(20)
    assert conditions_by_kind(driver) == {}


def test_split_brain_is_a_critical_incident() -> None:
    driver = three_node_driver()
    driver.status("node2", "Leader", 1)
    driver.wait(4)
    condition = conditions_by_kind(driver)["incident"]
    assert condition.text.startswith("Split brain: node1 and node2 ")
    assert condition.severity is Severity.CRITICAL


def test_stopped_node_explains_why_its_gateway_is_lost() -> None:
    driver = ReducerDriver(*(f"{node}:8443" for node in THREE))
    for node in THREE:
        driver.real_status(f"{node}:8443", "Leader" if node == "node1" else "Follower", node=node)
    driver.phase("node3:8443", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.phase("node3:8443", Phase.BACKOFF, Cause.REFUSED)
    assert set(conditions_by_kind(driver)) == {"observer_lost"}
    last_s = driver.now_ns // NS
    for _ in range(3):
        driver.wait(5)
        peers = [
            {"id": node, "latency": {"reachable": True, "last_contact_unix": at_s}}
            for node, at_s in (("node2", driver.now_ns // NS), ("node3", last_s))
        ]
        driver.real_status("node1:8443", "Leader", node="node1", peers=peers)
        driver.real_status("node2:8443", node="node2")
    driver.wait(1)
    assert set(conditions_by_kind(driver)) == {"incident"}
