"""Tests that member lanes match the leader lane and the fault rows."""

from collections import Counter

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, NoDataSpan, RoleSpan
from helios_desktop.core.graphs.axes import TimeScale
from helios_desktop.core.graphs.lanes import ElectionBurst, LaneData, LaneSegment, election_bursts
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.projection.history.roles import LeadershipInterval, leadership_at, leadership_intervals
from helios_desktop.core.timeline.fault_bars import fault_bars
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.core.timeline.periods import fault, outage
from tests.support.reducer_driver import three_node_driver


def role(name: Role | None, since_s: int, reach: Reachability = Reachability.REACHABLE) -> RoleSpan:
    return RoleSpan(name, since_s, since_s * NS, reach)


def lanes_of(state: ClusterState, *rows: Row, since_s: int = 0) -> LaneData:
    return LaneData([GraphPeriod(0, 100 * NS, state, {})], fault_bars(rows), TimeScale(since_s * NS, 100 * NS, 500))


def bars(parts: list[LaneSegment]) -> list[tuple[int, int, str]]:
    return [(part.since_ns // NS, part.until_ns // NS, " ".join(part.labels[0].split())) for part in parts]


def test_lane_without_data_shows_only_reported_leadership() -> None:
    roles = (
        role(Role.LEADER, 0),
        role(Role.FOLLOWER, 13, Reachability.UNREACHABLE),
        role(Role.UNKNOWN, 20),
        role(Role.CANDIDATE, 30),
        role(Role.CANDIDATE, 32),
    )
    leaderships = LeadershipSpan("a", 1, 0, 13 * NS), LeadershipSpan("b", 2, 17 * NS)
    stop = Outage(TimeBounds(8 * NS, 11 * NS), 14 * NS, 17 * NS, is_leaderless=True)
    lanes = lanes_of(ClusterState(role_spans={"a": roles}, leaderships=leaderships, outages=(stop,)))
    assert bars(lanes.of_node("a")) == [(0, 11, "★ leader, term 1"), (30, 100, "candidate")]
    assert bars(lanes.of_node("b")) == [(17, 100, "★ leader, term 2")]
    assert [part.word for part in lanes.of_leaders()] == ["a", "no leader", "b"]


def test_worst_fault_shown_and_minor_fault_keeps_star() -> None:
    lanes = lanes_of(
        ClusterState(leaderships=(LeadershipSpan("a", 1, 0, 35 * NS),)),
        fault("slow_replication", "a", 10, 60),
        fault("stopped", "a", 30, 50),
        fault("stopped", "b", 40, None),
        fault("other_cluster", "a", 1, None),
        outage(3, 5),
    )
    assert bars(lanes.of_node("a")) == [
        (0, 10, "★ leader, term 1"),
        (10, 30, "★ slow"),
        (30, 50, "down"),
        (50, 60, "slow"),
    ]
    assert bars(lanes.of_faults()) == [
        (10, 30, "a slow"),
        (30, 40, "a down"),
        (40, 50, "a, b down"),
        (50, 100, "b down"),
    ]


def test_removed_member_has_a_lane_only_in_its_time() -> None:
    follower = role(Role.FOLLOWER, 0)
    roles = {"node1": (follower,), "early": (follower, role(None, 15)), "late": (follower, role(None, 70))}
    lanes = lanes_of(ClusterState(members=three_node_driver().state.members, role_spans=roles), since_s=20)
    assert lanes.nodes == ["late", "node1"]
    assert bars(lanes.of_node("late")) == [(0, 70, "follower")]


def test_dense_elections_merge_in_winner_lanes() -> None:
    leaderships = tuple(
        LeadershipSpan("ab"[second % 2], second, second * NS, (second + 1) * NS) for second in range(10, 51)
    )
    lanes = lanes_of(ClusterState(leaderships=leaderships))
    assert (11, 50, "40 elections") in bars(lanes.of_leaders())
    assert bars(lanes.of_node("b")) == [(11, 50, "40 elections, won 20")]
    assert lanes.of_node("c") == []


def test_three_rapid_elections_are_merged() -> None:
    terms = {0: 1, 100: 2, 105: 3, 107: 3, 110: 4, 200: 5, 205: 6}
    leads = [LeadershipInterval("a", term, at_ns, at_ns + 1) for at_ns, term in terms.items()]
    assert election_bursts(leads, 10) == [ElectionBurst(100, 110, Counter(a=3))]


def test_leadership_at_a_time_is_that_of_the_lane() -> None:
    spans = tuple(LeadershipSpan(leader=f"n{at}", term=at, since_ns=at, until_ns=at + 8) for at in (10, 20, 30, 40))
    outages = tuple(Outage(TimeBounds(at + 3, at + 4), at + 6, at + 10, is_leaderless=True) for at in (10, 20, 40))
    state = ClusterState(now_ns=50, leaderships=spans, outages=outages, blind_spans=(NoDataSpan(32, 34),))
    assert leadership_at(state, 9) is leadership_at(state, 50) is None
    for lead in leadership_intervals(state):
        for at_ns in range(lead.since_ns, lead.until_ns):
            leadership = leadership_at(state, at_ns)
            assert leadership is not None
            assert leadership.leader == lead.leader
            assert leadership.is_known == lead.is_known
            assert leadership.outage == lead.outage
