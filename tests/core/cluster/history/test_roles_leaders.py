"""Past leaders, with leaderless and unknown periods."""

from helios_desktop.core.cluster.history.roles import leadership_intervals, unknown_ns
from helios_desktop.core.cluster.state import MAX_SPANS, BlindSpan, ClusterState, LeadershipSpan
from helios_desktop.core.model.incident import Outage
from helios_desktop.core.model.observation import Cause, Phase
from tests.support.fold_driver import NS, START_S, THREE, FoldDriver, three_live

START_NS = START_S * NS


def leaders_of(driver: FoldDriver) -> list[tuple[str | None, bool, int, int]]:
    """Return leader, whether it is known, first and last second of each period."""
    return [
        (lead.leader, lead.is_known, (lead.since_ns - START_NS) // NS, (lead.until_ns - START_NS) // NS)
        for lead in leadership_intervals(driver.state)
    ]


def election() -> FoldDriver:
    """Play a cluster with node1 as leader for 10 s, none for 5 s, and node2 for 5 s."""
    driver = three_live()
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


def test_leader_is_unknown_during_a_blind_span() -> None:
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


def test_blind_spans_split_leaderships() -> None:
    driver = FoldDriver()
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
    driver = FoldDriver()
    driver.live("node1")
    driver.real_status("node1", "Leader")
    driver.wait(5)
    driver.real_status("node1", "Candidate", 2)
    driver.wait(5)
    driver.real_status("node1", "Follower", 3)
    driver.wait(5)
    assert leaders_of(driver) == [("node1", True, 0, 5), (None, False, 5, 15)]


def test_only_the_certain_part_of_a_proved_outage_is_leaderless() -> None:
    outage = Outage((8, 11), 14, 17, is_leaderless=True)
    state = ClusterState(
        now_ns=40,
        leaderships=(LeadershipSpan("node1", 1, 0, 12), LeadershipSpan("node2", 2, 17, 30)),
        outages=(outage, Outage((20, 21), 25, 26), Outage((30, 31), 35, is_leaderless=True, is_proved=False)),
        blind_spans=(BlindSpan(37),),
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


def test_leader_that_committed_nothing_keeps_its_lane_until_the_election() -> None:
    outage = Outage((8, 11), 24, 27, is_leaderless=True, had_leader=True)
    spans = (LeadershipSpan("node1", 1, 0, 22), LeadershipSpan("node2", 2, 27))
    state = ClusterState(now_ns=40, leaderships=spans, outages=(outage,))
    found = [(lead.leader, lead.until_ns, lead.outage) for lead in leadership_intervals(state)]
    assert found == [("node1", 22, None), (None, 24, outage), (None, 27, None), ("node2", 40, None)]


def test_intervals_begin_with_the_oldest_leader_that_is_kept() -> None:
    spans = tuple(LeadershipSpan("node1", at_ns, at_ns, at_ns + 1) for at_ns in range(10, 10 + MAX_SPANS))
    state = ClusterState(now_ns=10 + MAX_SPANS, leaderships=spans, blind_spans=(BlindSpan(2, 4),))
    assert leadership_intervals(state)[0].since_ns == 10
