"""The lane of a member agrees with that of the leaders."""

from helios_desktop.core.cluster.history.roles import LeadershipInterval, leadership_at, leadership_intervals
from helios_desktop.core.cluster.state import BlindSpan, ClusterState, LeadershipSpan, RoleSpan
from helios_desktop.core.graphs.lanes import Elections, crowded_elections, leader_lane, member_lanes
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.times import TimeBounds
from tests.support.fold_driver import three_live
from tests.support.incidents import incident_of


def test_leader_does_not_lead_during_an_outage_and_repeated_trouble_is_one_part() -> None:
    roles = (
        RoleSpan(Role.LEADER, 1, 0, Reachability.REACHABLE),
        RoleSpan(Role.CANDIDATE, 2, 13, Reachability.PARTITIONED),
        RoleSpan(Role.UNKNOWN, None, 20, Reachability.UNREACHABLE),
        RoleSpan(Role.CANDIDATE, 3, 30, Reachability.REACHABLE),
        RoleSpan(Role.CANDIDATE, 4, 32, Reachability.REACHABLE),
    )
    led = LeadershipSpan("a", 1, 0, 13), LeadershipSpan("b", 2, 17)
    outage = Outage(TimeBounds(8, 11), 14, 17, is_leaderless=True)
    state = ClusterState(now_ns=40, role_spans={"a": roles}, leaderships=led, outages=(outage,))
    periods = [GraphPeriod(0, 40, state, {}, ())]
    assert [part[:4] for part in member_lanes(periods, leader_lane(periods, 0), 0)["a"]] == [
        ("leader", 0, 11, "leader"),
        ("unknown", 11, 13, "unknown"),
        ("lost", 13, 30, "unreachable"),
        ("candidate", 30, 40, "candidate"),
    ]


def test_lanes_have_the_members_and_the_parts_of_the_visible_time() -> None:
    def role(name: Role | None, since_ns: int, reach: Reachability = Reachability.REACHABLE) -> RoleSpan:
        return RoleSpan(name, 1, since_ns, reach)

    follower = role(Role.FOLLOWER, 0)
    stop = incident_of("stopped", ["node2"], 30, 40)
    state = ClusterState(
        members=three_live().state.members,
        leaderships=(LeadershipSpan("node1", 1, 0),),
        blind_spans=(BlindSpan(50, 60), BlindSpan(90)),
        role_spans={
            "node1": (role(Role.LEADER, 0),),
            "node2": (follower, role(Role.FOLLOWER, 30, Reachability.UNREACHABLE), role(Role.CANDIDATE, 40)),
            "node3": (follower, role(Role.LEADER, 15), role(Role.FOLLOWER, 25), role(Role.CANDIDATE, 120)),
            "removed early": (follower, role(None, 15)),
            "removed late": (follower, role(None, 70)),
        },
    )
    unrelated = incident_of("member_lists_differ", ["node2"], 35, 90)
    periods = [GraphPeriod(10, 100, state, {}, (stop, unrelated))]
    leads = leader_lane(periods, 20)
    assert [(lead.leader, lead.since_ns) for lead in leads] == [("node1", 10), (None, 50), ("node1", 60), (None, 90)]
    assert [lead.until_ns for lead in leads] == [50, 60, 90, 100]
    assert leader_lane(periods, 55) == leads[1:]
    lanes = member_lanes(periods, leads, 20)
    assert {node: [part[1:4] for part in parts] for node, parts in lanes.items()} == {
        "node1": [(10, 50, "leader"), (50, 60, "unknown"), (60, 90, "leader"), (90, 100, "unknown")],
        "node2": [(10, 30, "follower"), (30, 40, "down"), (40, 100, "candidate")],
        "node3": [(15, 25, "unknown"), (25, 100, "follower")],
        "removed late": [(10, 70, "follower")],
    }


def test_three_elections_in_quick_succession_are_a_crowd() -> None:
    terms = {0: 1, 100: 2, 105: 3, 107: 3, 110: 4, 200: 5, 205: 6}
    leads = [LeadershipInterval("a", term, at_ns, at_ns + 1) for at_ns, term in terms.items()]
    assert crowded_elections(leads, 10) == [Elections(100, 110, 3)]


def test_leadership_at_a_time_is_that_of_the_lane() -> None:
    spans = tuple(LeadershipSpan(leader=f"n{at}", term=at, since_ns=at, until_ns=at + 8) for at in (10, 20, 30, 40))
    outages = tuple(Outage(TimeBounds(at + 3, at + 4), at + 6, at + 10, is_leaderless=True) for at in (10, 20, 40))
    state = ClusterState(now_ns=50, leaderships=spans, outages=outages, blind_spans=(BlindSpan(32, 34),))
    assert leadership_at(state, 9) is leadership_at(state, 50) is None
    for lead in leadership_intervals(state):
        for at_ns in range(lead.since_ns, lead.until_ns):
            found = leadership_at(state, at_ns)
            assert found is not None
            assert found.leader == lead.leader
            assert found.is_known == lead.is_known
            assert found.outage == lead.outage
