"""Tests for node role history and leadership history."""

from collections.abc import Mapping

import pytest

from helios_desktop.core.cluster.state import MAX_SPANS, ClusterState, LeadershipSpan, NoDataSpan, NodeState
from helios_desktop.core.diagnosis.health.role_spans import MAX_REMOVED, MAX_ROLE_SPANS, Spans, update_role_spans
from helios_desktop.core.model.health import ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.outage import Certainty, Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.projection.history.roles import leadership_intervals, role_intervals, unknown_ns
from tests.support.reducer_driver import NS, START_S, STOPPED, THREE, ReducerDriver, three_node_driver

START_NS = START_S * NS
Roles = list[tuple[str, int | None, int, int]]


def roles_of(driver: ReducerDriver, node: str) -> Roles:
    """Return `(role, term, start, end)` for each span, with times in seconds."""
    return [
        (interval.role.value, interval.term, (interval.since_ns - START_NS) // NS, (interval.until_ns - START_NS) // NS)
        for interval in role_intervals(driver.state.role_spans[node], driver.now_ns)
    ]


def test_election_changes_the_role_history_of_each_node() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Candidate", "term": 2})
    driver.wait(1)
    driver.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    driver.wait(1)
    driver.beat("node2", 2)
    driver.wait(3)
    assert roles_of(driver, "node1") == [("leader", 1, 0, 6), ("unknown", None, 6, 7), ("follower", 2, 7, 10)]
    assert roles_of(driver, "node2") == [("follower", 1, 0, 5), ("candidate", 2, 5, 6), ("leader", 2, 6, 10)]


def test_role_is_unknown_without_a_status() -> None:
    driver = three_node_driver()
    driver.wait(3)
    for node in THREE:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(20)
    driver.live(*THREE)
    driver.beat()
    driver.wait(2)
    # The last status is evidence until the next one is overdue.
    assert roles_of(driver, "node3") == [("follower", 1, 0, 8), ("unknown", None, 8, 23), ("follower", 1, 23, 25)]


def test_stopped_node_is_unreachable_without_a_term() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.beat(but=("node3",))
    driver.frame("node3", "error", STOPPED)
    driver.wait(2)
    last = role_intervals(driver.state.role_spans["node3"], driver.now_ns)[-1]
    assert last.reachability == Reachability.UNREACHABLE
    assert last.term is None


def test_removed_member_keeps_its_role_history() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.frame("node1", "peer_change", {"event_type": "removed", "peer_id": "node3"})
    driver.wait(5)
    assert "node3" not in driver.state.nodes
    assert roles_of(driver, "node3") == [("follower", 1, 0, 5)]
    driver.frame("node1", "peer_change", {"event_type": "added", "peer_id": "node3"})
    driver.beat()
    driver.wait(1)
    assert roles_of(driver, "node3") == [("follower", 1, 0, 5), ("follower", 1, 10, 11)]


def test_cluster_reset_ends_the_role_history() -> None:
    driver = ReducerDriver("node1")
    driver.status("node1", "Leader", 7)
    driver.wait(5)
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.live("node1")
    driver.status("node1", "Follower", 1, 0, leader="", members=("node1", "node2"))
    driver.wait(3)
    assert roles_of(driver, "node3") == [("unknown", None, 0, 5)]
    assert roles_of(driver, "node1") == [("leader", 7, 0, 5), ("follower", 1, 5, 8)]


def test_role_history_stays_the_same_object_if_no_role_changes() -> None:
    driver = three_node_driver()
    spans = driver.state.role_spans
    driver.wait(5)
    driver.beat(commit=200)
    assert driver.node("node1").commit_index == 200
    assert driver.state.role_spans is spans


def record_roles(spans: Mapping[str, Spans], at_ns: int, term: int = 1, **roles: Role) -> Mapping[str, Spans]:
    """Record the given member roles and return the updated spans."""
    health = ClusterHealth(members={name: MemberHealth(name, role) for name, role in roles.items()})
    nodes = {
        name: NodeState(name, term=term if role is Role.CANDIDATE else 1, is_stale=False)
        for name, role in roles.items()
    }
    return update_role_spans(spans, health, nodes, at_ns)


def test_last_of_two_roles_at_the_same_time_is_kept() -> None:
    spans: Mapping[str, Spans] = {}
    for at_ns, role in ((1, Role.FOLLOWER), (2, Role.CANDIDATE), (3, Role.LEADER), (3, Role.FOLLOWER)):
        spans = record_roles(spans, at_ns, node1=role)
    assert [(span.role, span.since_ns) for span in spans["node1"]] == [
        (Role.FOLLOWER, 1),
        (Role.CANDIDATE, 2),
        (Role.FOLLOWER, 3),
    ]


def test_oldest_roles_of_a_node_are_dropped() -> None:
    spans: Mapping[str, Spans] = {}
    for at_ns in range(MAX_ROLE_SPANS + 10):
        spans = record_roles(spans, at_ns, at_ns, steady=Role.FOLLOWER, unstable=Role.CANDIDATE)
    assert len(spans["unstable"]) == MAX_ROLE_SPANS
    assert len(spans["steady"]) == 1
    assert [spans[node][0].since_ns for node in ("unstable", "steady")] == [10, 0]


def test_earliest_removed_node_history_is_evicted() -> None:
    spans: Mapping[str, Spans] = {}
    for number in range(MAX_REMOVED + 3):
        spans = record_roles(spans, number, 1, old=Role.LEADER, **{f"node{number}": Role.FOLLOWER})
    spans = record_roles(spans, 10_000)
    assert list(spans) == ["old", *(f"node{number}" for number in range(4, MAX_REMOVED + 3))]


def leaders_of(driver: ReducerDriver) -> list[tuple[str | None, bool, int, int]]:
    """Return `(leader, is_known, start, end)` for each period, with times in seconds."""
    return [
        (lead.leader, lead.is_known, (lead.since_ns - START_NS) // NS, (lead.until_ns - START_NS) // NS)
        for lead in leadership_intervals(driver.state)
    ]


def election() -> ReducerDriver:
    """Simulate a cluster that is led by node1 for 10 s, leaderless for 5 s, then led by node2 for 5 s."""
    driver = three_node_driver()
    driver.wait(5)
    driver.beat()
    driver.wait(5)
    driver.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 2})
    driver.wait(5)
    driver.beat("node2", 2)
    driver.wait(5)
    driver.beat("node2", 2)
    return driver


def test_election_that_no_report_shows_is_unknown() -> None:
    driver = election()
    # The new leader was a candidate at 10 s. When it won within the next 5 s is unknown.
    assert leaders_of(driver) == [("node1", True, 0, 10), (None, False, 10, 15), ("node2", True, 15, 20)]
    assert [lead.term for lead in leadership_intervals(driver.state)] == [1, None, 2]
    assert all(lead.outage is None for lead in leadership_intervals(driver.state))


@pytest.mark.slow
def test_leader_is_unknown_during_data_gap() -> None:
    driver = election()
    driver.wait(2)
    for node in THREE:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(20)
    assert leaders_of(driver)[2:] == [("node2", True, 15, 20), (None, False, 20, 42)]  # known until the last status
    driver.live(*THREE)
    driver.beat("node2", 2)
    driver.wait(3)
    assert leaders_of(driver)[2:] == [("node2", True, 15, 20), (None, False, 20, 42), ("node2", True, 42, 45)]
    assert unknown_ns(driver.state, 0, driver.now_ns) == 22 * NS


@pytest.mark.slow
def test_data_gaps_split_leaderships() -> None:
    driver = ReducerDriver()
    for term, leader in ((1, "node1"), (2, "node2")):
        for _beat in range(2):
            driver.live(*THREE)
            driver.beat(leader, term)
            driver.wait(5)
            driver.beat(leader, term)
            for node in THREE:
                driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
            driver.wait(5)
    leaders = ("node1", None, "node1", None, "node2", None, "node2", None)
    assert leaders_of(driver) == [
        (leader, leader is not None, 5 * number, 5 * number + 5) for number, leader in enumerate(leaders)
    ]
    assert [lead.term for lead in leadership_intervals(driver.state)] == [1, None, 1, None, 2, None, 2, None]


def test_nothing_is_known_before_the_first_status() -> None:
    assert leadership_intervals(ClusterState(now_ns=5)) == ()


def test_election_of_an_unknown_leader_is_no_leaderless_span() -> None:
    driver = ReducerDriver("node1")
    driver.real_status("node1", "Leader")
    driver.wait(5)
    driver.real_status("node1", "Candidate", 2)
    driver.wait(5)
    driver.real_status("node1", "Follower", 3)
    driver.wait(5)
    assert leaders_of(driver) == [("node1", True, 0, 5), (None, False, 5, 15)]


def test_only_confirmed_part_of_outage_is_leaderless() -> None:
    outage = Outage(TimeBounds(8, 11), 14, 17, is_leaderless=True)
    state = ClusterState(
        now_ns=40,
        leaderships=(LeadershipSpan("node1", 1, 0, 12), LeadershipSpan("node2", 2, 17, 30)),
        outages=(
            outage,
            Outage(TimeBounds(20, 21), 25, 26),
            Outage(TimeBounds(30, 31), 35, is_leaderless=True, certainty=Certainty.LOCAL),
        ),
        blind_spans=(NoDataSpan(37),),
    )
    assert [(item.leader, item.is_known, item.until_ns, item.outage) for item in leadership_intervals(state)] == [
        ("node1", True, 11, None),
        (None, True, 14, outage),
        (None, False, 17, None),
        ("node2", True, 30, None),
        (None, False, 37, None),
        (None, False, 40, None),
    ]
    assert unknown_ns(state, 0, 40) == 3


def test_stalled_leader_keeps_lane_until_election() -> None:
    outage = Outage(TimeBounds(8, 11), 24, 27, is_leaderless=True, had_leader=True)
    spans = (LeadershipSpan("node1", 1, 0, 22), LeadershipSpan("node2", 2, 27))
    state = ClusterState(now_ns=40, leaderships=spans, outages=(outage,))
    intervals = [(lead.leader, lead.until_ns, lead.outage) for lead in leadership_intervals(state)]
    assert intervals == [("node1", 22, None), (None, 24, outage), (None, 27, None), ("node2", 40, None)]


def test_intervals_begin_with_the_oldest_leader_that_is_kept() -> None:
    spans = tuple(LeadershipSpan("node1", at_ns, at_ns, at_ns + 1) for at_ns in range(10, 10 + MAX_SPANS))
    state = ClusterState(now_ns=10 + MAX_SPANS, leaderships=spans, blind_spans=(NoDataSpan(2, 4),))
    assert leadership_intervals(state)[0].since_ns == 10
