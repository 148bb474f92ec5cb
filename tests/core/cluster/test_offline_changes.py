"""Tests for detecting changes that happened between two monitoring runs."""

import pytest

from helios_desktop.core.cluster.offline_changes import first_tick, last_seen_in
from helios_desktop.core.model.event_types import OTHER_CLUSTER
from tests.support.reducer_driver import THREE, ReducerDriver

OTHERS = ("stage1", "stage2", "stage3")


def report(driver: ReducerDriver, gateways: str, members: tuple[str, ...] = THREE, term: int = 5) -> list[str]:
    """Receive a status from each gateway and advance the clock by one second.

    Return the types of all cluster mismatch and membership change events so far.
    """
    for gateway in gateways:
        node = members["abc".index(gateway)]
        role = {"node_id": node, "state": "Leader" if gateway == "a" else "Follower", "leader": members[0]}
        peers = [other for other in members if other != node]
        driver.frame(gateway, "status", role | {"term": term, "commit_index": 9, "last_applied": 9, "peers": peers})
    driver.wait(1)
    return [event.type for event in driver.events if event.type in {*OTHER_CLUSTER, "peer_change"}]


@pytest.fixture
def driver() -> ReducerDriver:
    """A new monitoring run. In the previous run, node1 was the leader in term 5."""
    last = ReducerDriver(*"abc")
    driver = ReducerDriver(*"abc")
    report(last, "abc")
    last_seen = last_seen_in(last.state)
    assert last_seen is not None
    driver.wait(10)
    driver.see(first_tick(driver.state.now_ns, last_seen))
    return driver


@pytest.mark.parametrize("term", [5, 6])
def test_same_cluster_leaves_nothing_to_compare(driver: ReducerDriver, term: int) -> None:
    assert report(driver, "abc", term=term) == []
    assert driver.state.last_seen is None


def test_other_members_are_noted_as_soon_as_all_have_responded(driver: ReducerDriver) -> None:
    assert report(driver, "ab", OTHERS) == []
    assert report(driver, "c", OTHERS) == ["unknown_members"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("gateway", "members", "term", "expected"),
    [("a", OTHERS, 5, "unknown_members"), ("a", THREE, 2, "cluster_reset"), ("b", (*THREE, "node4"), 5, "peer_change")],
)
def test_single_node_trusted_after_status_period(
    driver: ReducerDriver, gateway: str, members: tuple[str, ...], term: int, expected: str
) -> None:
    assert [report(driver, gateway, members, term) for _second in range(7)] == [[]] * 4 + [[expected]] * 3


def test_leader_member_list_trusted_immediately(driver: ReducerDriver) -> None:
    assert report(driver, "a", (*THREE, "node4")) == ["peer_change"]


def test_node_that_is_behind_is_no_reset(driver: ReducerDriver) -> None:
    report(driver, "c", term=2)
    assert not any(report(driver, "ab") for _second in range(7))


def test_simulation_is_not_compared_with_a_real_cluster(driver: ReducerDriver) -> None:
    status = {"node_id": "demo1", "state": "Leader", "leader": "demo1", "term": 1, "peers": []}
    for _second in range(7):
        driver.frame("a", "status", status, simulated=True)
        driver.wait(1)
    assert driver.state.is_simulated
    assert not {"unknown_members", "cluster_reset"} & {event.type for event in driver.events}


def test_stray_gateway_counts_as_having_responded(driver: ReducerDriver) -> None:
    report(driver, "ab", OTHERS)
    assert report(driver, "c", ("test1", "test2", "test3")) == ["unknown_members"]


def test_new_member_that_lists_no_peers_is_no_other_cluster(driver: ReducerDriver) -> None:
    for _period in range(3):
        driver.frame("a", "status", {"node_id": "node4", "state": "Leader", "term": 6})
        driver.wait(5)
    assert report(driver, "") == []


def test_term_of_the_last_run_is_kept_until_a_status_has_a_term(driver: ReducerDriver) -> None:
    driver.frame("a", "status", {"node_id": "node1", "state": "Leader", "peers": THREE[1:]})
    driver.wait(1)
    assert [report(driver, "abc", term=2) for _second in range(7)][-1] == ["cluster_reset"]
