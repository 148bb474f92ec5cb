"""Differences between two states, most severe first, without facts that are unknown in one of them."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.cluster.diff import (
    Difference,
    FactChange,
    FactKey,
    FactKind,
    LeadershipSummary,
    UnknownFacts,
    difference,
)
from helios_desktop.core.cluster.state import (
    BlindSpan,
    ClusterState,
    LeadershipSpan,
    NodeState,
    ObserverState,
)
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import ClusterHealth, MemberHealth, Reachability
from helios_desktop.core.model.messages import Snapshot, Stats
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_desktop.core.model.report import ListedMember, Role, Sourced
from tests.core.cluster.reporting import viewed
from tests.core.cluster.scene import NS, START_S, STOPPED, Scene, latency, peer, three_live
from tests.examples import examples

THEN_NS = START_S * NS
PASSED_NS = 600 * NS
MEMBERS = ("node1", "node2", "node3")
KNOWN = Observation("node1", 1, THEN_NS, Kind.FRAME)

indices = st.none() | st.integers(0, 10**6)


def node_states(node: str, now_ns: int) -> st.SearchStrategy[NodeState]:
    """Generate a member with any known and unknown values."""
    snapshots = st.none() | st.builds(lambda index: Sourced(Snapshot(index), KNOWN), indices)
    return st.builds(
        NodeState,
        id=st.just(node),
        commit_index=indices,
        last_applied=indices,
        lag=indices,
        lag_ns=st.just(now_ns),
        reported_ns=st.just(now_ns),
        is_stale=st.booleans(),
        snapshot=snapshots,
    )


@st.composite
def states(draw: st.DrawFn, now_ns: int = THEN_NS) -> ClusterState:
    """Generate a state with any known and unknown values."""
    members = draw(st.frozensets(st.sampled_from(MEMBERS)))
    led = draw(st.none() | st.sampled_from(MEMBERS))
    return ClusterState(
        now_ns=now_ns,
        members={node: ListedMember(node) for node in sorted(members)},
        nodes={node: draw(node_states(node, now_ns)) for node in sorted(members)},
        term=draw(st.none() | st.integers(0, 9)),
        health=ClusterHealth(
            leader=led,
            members={
                node: MemberHealth(node, draw(st.sampled_from(Role)), draw(st.sampled_from(Reachability)))
                for node in sorted(members)
            },
        ),
        leaderships=draw(st.sampled_from(((), (LeadershipSpan(led or "node1", 1, THEN_NS - NS),)))),
        blind_spans=draw(st.sampled_from(((), (BlindSpan(now_ns - NS),)))),
        observers={"node1": ObserverState("node1", phase=draw(st.sampled_from(Phase)))},
    )


@given(states())
@examples(25)
def test_difference_of_a_state_with_itself_is_empty(state: ClusterState) -> None:
    found = difference(state, state)
    assert (found.changes, found.unknown, found.leadership) == ((), (), LeadershipSummary())


def known_indices(state: ClusterState) -> dict[tuple[str, FactKind], int]:
    """Return which indices are known, from the state itself."""
    if state.blind_spans:
        return {}
    return {
        (node.id, kind): index
        for node in state.nodes.values()
        if not node.is_stale
        for kind, index in ((FactKind.COMMIT_INDEX, node.commit_index), (FactKind.APPLIED_INDEX, node.last_applied))
        if index is not None
    }


@pytest.mark.slow
@given(states(), states(THEN_NS + PASSED_NS))
@examples(50)
def test_each_change_is_listed_once_and_unknown_is_never_zero(before: ClusterState, after: ClusterState) -> None:
    found = difference(before, after)
    keys = [change.key for change in found.changes]
    assert len(keys) == len(set(map(str, keys)))
    first, last = known_indices(before), known_indices(after)
    expected = {(node, kind): (first[node, kind], last[node, kind]) for node, kind in first.keys() & last.keys()}
    reported = {
        (change.key.node, change.key.kind): (change.before.value, change.after.value)
        for change in found.changes
        if change.key.kind in (FactKind.COMMIT_INDEX, FactKind.APPLIED_INDEX)
    }
    assert reported == {key: (old, new) for key, (old, new) in expected.items() if old != new}
    both = bool(before.members and after.members and not before.blind_spans and not after.blind_spans)
    moved = {change.key.node for change in found.changes if change.key.kind is FactKind.MEMBER}
    assert moved == (set(before.members) ^ set(after.members) if both else set())
    assert not {change.key.kind for change in found.changes} & set(found.same)
    weights = [change.severity for change in found.changes]
    assert weights == sorted(weights, reverse=True)


def of(found: Difference, kind: FactKind, node: str = "") -> FactChange:
    (change,) = (change for change in found.changes if (change.key.kind, change.key.node) == (kind, node))
    return change


def values(change: FactChange) -> tuple[Any, Any]:
    return change.before.value, change.after.value


def test_difference_has_leader_changes_and_leaderless_time() -> None:
    scene = three_live()
    scene.wait(5)
    scene.beat(commit=150)
    before = viewed(scene)
    scene.frame("node1", "error", STOPPED)
    for node in ("node2", "node3"):
        scene.status(node, "Candidate", 2, 150, "")
    scene.wait(3)
    scene.beat("node3", 2, 750, but=("node1",))
    found = difference(before, viewed(scene))
    leader = of(found, FactKind.LEADER)
    assert values(leader) == ("node1", "node3")
    (outage,) = scene.state.outages
    assert found.leadership == LeadershipSummary(1, 0, outages=(outage,))  # it may have led earlier
    assert values(of(found, FactKind.TERM)) == (1, 2)
    lost = of(found, FactKind.ROLE, "node1")
    assert values(lost) == ("leader", "unreachable")
    assert lost.severity is Severity.CRITICAL
    assert found.changes[0].key == FactKey(FactKind.INCIDENT, "node1", "stopped")
    commit = of(found, FactKind.COMMIT_INDEX, "node2")
    assert (values(commit), commit.passed_ns) == ((150, 750), 3 * NS)
    assert FactKind.MEMBER in found.same
    (missing,) = (one for one in found.unknown if one.node == "node1")
    assert not missing.is_missing_first
    assert set(missing.kinds) == {FactKind.COMMIT_INDEX, FactKind.APPLIED_INDEX}


def test_returning_leader_is_a_change() -> None:
    scene = three_live()
    before = viewed(scene)
    scene.wait(2)
    scene.beat("node2", 2)
    scene.wait(2)
    scene.beat("node1", 3)
    found = difference(before, viewed(scene))
    assert values(of(found, FactKind.LEADER)) == ("node1", "node1")
    assert found.leadership.elections == 2


def test_added_member_has_no_other_changes() -> None:
    scene = three_live()
    before = viewed(scene)
    scene.live("node4")
    scene.beat(members=("node1", "node2", "node3", "node4"))
    found = difference(before, viewed(scene))
    assert [change.key for change in found.changes if change.key.node == "node4"] == [FactKey(FactKind.MEMBER, "node4")]
    assert values(of(found, FactKind.MEMBER, "node4")) == (None, True)
    assert found.unknown == ()


def test_unknown_facts_without_any_report_are_one_entry() -> None:
    found = difference(ClusterState(now_ns=THEN_NS), three_live().state)
    assert {change.key.kind for change in found.changes} == {FactKind.CONNECTION}
    assert found.unknown == (UnknownFacts("", (), is_missing_first=True),)


@pytest.mark.parametrize(
    ("p50", "p99", "later_p50", "later_p99", "is_reported"),
    [
        (1.0, 4.0, 1.4, 7.0, False),  # within normal variation
        (1.0, 4.0, 1.6, 4.0, True),
        (1.0, 4.0, 1.0, 8.5, True),
        (0.02, 0.04, 0.04, 0.09, False),  # too small to matter
        (2.0, 4.0, 1.0, 4.0, True),
    ],
)
def test_latency_difference_must_exceed_noise(
    p50: float, p99: float, later_p50: float, later_p99: float, is_reported: bool
) -> None:
    scene = three_live()
    scene.frame("node1", "latency", latency(peer("node2")))
    state = scene.state

    def measured(median: float, tail: float) -> ClusterState:
        stats = Stats(100, median, median, tail, p50_value_ms=median, p99_value_ms=tail)
        node = replace(state.nodes["node2"], latency=stats, latency_ns=state.now_ns)
        return replace(state, nodes={**state.nodes, "node2": node})

    found = difference(measured(p50, p99), measured(later_p50, later_p99))
    assert [change.key for change in found.changes] == ([FactKey(FactKind.LATENCY, "node2")] if is_reported else [])
    assert (FactKind.LATENCY in found.same) is not is_reported


def uptime(scene: Scene, node: str, text: str, sessions: int | None = None) -> None:
    scene.frame(node, "uptime", {"current_uptime": text, "total_sessions": sessions, "total_uptime": text})


def test_restart_is_detected_by_session_or_uptime() -> None:
    scene = three_live()
    for node, sessions in (("node1", 1), ("node2", None), ("node3", None)):
        uptime(scene, node, "5m0s", sessions)
    before = viewed(scene)
    scene.wait(600)
    scene.beat()
    uptime(scene, "node1", "15m0s", 3)  # the session counter decides, not the uptime
    uptime(scene, "node2", "6m0s")  # higher than before, but by less than the time that passed
    uptime(scene, "node3", "15m0s")
    found = difference(before, viewed(scene))
    restarted = [change for change in found.changes if change.key.kind is FactKind.RESTART]
    assert [change.key.node for change in restarted] == ["node1", "node2"]
    assert {change.severity for change in restarted} == {Severity.WARNING}


def test_unchanged_restart_fact_needs_recent_uptimes() -> None:
    scene = three_live()
    uptime(scene, "node1", "5m0s", 1)
    before = viewed(scene)
    scene.wait(10)
    scene.beat()
    assert FactKind.RESTART in difference(before, viewed(scene)).same
    scene.wait(2)
    assert FactKind.RESTART not in difference(before, viewed(scene)).same


def test_lag_below_the_write_rate_is_noise() -> None:
    scene = three_live()
    before = viewed(scene)
    scene.wait(10)
    scene.status("node1", "Leader", commit=10_100)
    scene.status("node2", commit=9_700)
    scene.status("node3", commit=5_000)
    found = difference(before, viewed(scene))
    assert [change.key.node for change in found.changes if change.key.kind is FactKind.LAG] == ["node3"]
