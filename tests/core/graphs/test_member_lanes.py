"""The lane of a member agrees with that of the leaders."""

from helios_desktop.core.cluster.state import ClusterState, LeadershipSpan, RoleSpan
from helios_desktop.core.graphs.lanes import leader_lane, member_lanes
from helios_desktop.core.graphs.periods import Period
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.report import Role


def test_leader_does_not_lead_during_an_outage_and_repeated_trouble_is_one_part() -> None:
    roles = (
        RoleSpan(Role.LEADER, 1, 0, Reachability.REACHABLE),
        RoleSpan(Role.CANDIDATE, 2, 13, Reachability.PARTITIONED),
        RoleSpan(Role.UNKNOWN, None, 20, Reachability.UNREACHABLE),
        RoleSpan(Role.CANDIDATE, 3, 30, Reachability.REACHABLE),
        RoleSpan(Role.CANDIDATE, 4, 32, Reachability.REACHABLE),
    )
    led = LeadershipSpan("a", 1, 0, 13), LeadershipSpan("b", 2, 17)
    outage = Outage((8, 11), 14, 17, is_leaderless=True)
    state = ClusterState(now_ns=40, role_spans={"a": roles}, leaderships=led, outages=(outage,))
    periods = [Period(0, 40, state, {}, ())]
    assert [part[:4] for part in member_lanes(periods, leader_lane(periods, 0), 0)["a"]] == [
        ("leader", 0, 11, "leader"),
        ("unknown", 11, 13, "unknown"),
        ("lost", 13, 30, "unreachable"),
        ("candidate", 30, 40, "candidate"),
    ]
