"""The role history of each node: roles as reported, unknown without a report, and limited in length."""

from collections.abc import Mapping

from helios_desktop.core.cluster.health.role_spans import MAX_REMOVED, MAX_ROLE_SPANS, Spans, update_role_spans
from helios_desktop.core.cluster.history.roles import role_intervals
from helios_desktop.core.cluster.state import NodeState
from helios_desktop.core.model.health import ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.report import Role
from tests.support.fold_driver import NS, START_S, STOPPED, THREE, FoldDriver, three_live

START_NS = START_S * NS
Roles = list[tuple[str, int | None, int, int]]


def roles_of(driver: FoldDriver, node: str) -> Roles:
    """Return role, term, first and last second of each span."""
    return [
        (interval.role.value, interval.term, (interval.since_ns - START_NS) // NS, (interval.until_ns - START_NS) // NS)
        for interval in role_intervals(driver.state.role_spans[node], driver.now_ns)
    ]


def test_election_changes_the_role_history_of_each_node() -> None:
    driver = three_live()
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
    driver = three_live()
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
    driver = three_live()
    driver.wait(5)
    driver.beat(but=("node3",))
    driver.frame("node3", "error", STOPPED)
    driver.wait(2)
    last = role_intervals(driver.state.role_spans["node3"], driver.now_ns)[-1]
    assert (last.reachability, last.term) == (Reachability.UNREACHABLE, None)


def test_removed_member_keeps_its_role_history() -> None:
    driver = three_live()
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
    driver = FoldDriver()
    driver.live("node1")
    driver.status("node1", "Leader", 7)
    driver.wait(5)
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.live("node1")
    driver.status("node1", "Follower", 1, 0, leader="", members=("node1", "node2"))
    driver.wait(3)
    assert roles_of(driver, "node3") == [("unknown", None, 0, 5)]
    assert roles_of(driver, "node1") == [("leader", 7, 0, 5), ("follower", 1, 5, 8)]


def test_role_history_stays_the_same_object_if_no_role_changes() -> None:
    driver = three_live()
    spans = driver.state.role_spans
    driver.wait(5)
    driver.beat(commit=200)
    assert driver.node("node1").commit_index == 200
    assert driver.state.role_spans is spans


def seen(spans: Mapping[str, Spans], at_ns: int, term: int = 1, **roles: Role) -> Mapping[str, Spans]:
    """Return the spans after a view with these members."""
    health = ClusterHealth(members={name: MemberHealth(name, role) for name, role in roles.items()})
    nodes = {
        name: NodeState(name, term=term if role is Role.CANDIDATE else 1, is_stale=False)
        for name, role in roles.items()
    }
    return update_role_spans(spans, health, nodes, at_ns)


def test_last_of_two_roles_at_the_same_time_is_kept() -> None:
    spans: Mapping[str, Spans] = {}
    for at_ns, role in ((1, Role.FOLLOWER), (2, Role.CANDIDATE), (3, Role.LEADER), (3, Role.FOLLOWER)):
        spans = seen(spans, at_ns, node1=role)
    assert [(span.role, span.since_ns) for span in spans["node1"]] == [
        (Role.FOLLOWER, 1),
        (Role.CANDIDATE, 2),
        (Role.FOLLOWER, 3),
    ]


def test_oldest_roles_of_a_node_are_dropped() -> None:
    spans: Mapping[str, Spans] = {}
    for at_ns in range(MAX_ROLE_SPANS + 10):
        spans = seen(spans, at_ns, at_ns, steady=Role.FOLLOWER, unstable=Role.CANDIDATE)
    assert (len(spans["unstable"]), len(spans["steady"])) == (MAX_ROLE_SPANS, 1)
    assert [spans[node][0].since_ns for node in ("unstable", "steady")] == [10, 0]


def test_role_history_of_the_nodes_removed_first_is_dropped() -> None:
    spans: Mapping[str, Spans] = {}
    for number in range(MAX_REMOVED + 3):
        spans = seen(spans, number, 1, old=Role.LEADER, **{f"node{number}": Role.FOLLOWER})
    spans = seen(spans, 10_000)
    assert list(spans) == ["old", *(f"node{number}" for number in range(4, MAX_REMOVED + 3))]
