"""Each rule of `assess`, with the reports that it needs. tests/tools/truth checks the rules against random faults."""

import pytest

from helios_desktop.core.cluster.health import ClusterHealth, Health, Reachability, assess
from helios_desktop.core.cluster.state import Role
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from helios_desktop.core.sources.helios.rest import RestCall
from tests.core.cluster.scene import NS, START_S, STOPPED, THREE, Scene, latency, peer


def report(
    scene: Scene,
    leader: str = "node1",
    term: int = 1,
    *,
    lost: tuple[str, ...] = (),
    reporting: tuple[str, ...] = THREE,
) -> ClusterHealth:
    """Return the health after three more statuses of `reporting`, while `lost` do not respond to the leader."""
    since_s = scene.now_ns // NS
    for _number in range(3):
        scene.wait(STATUS_PERIOD_S)
        commit = scene.now_ns // NS - START_S
        scene.beat(leader, term, commit, but=tuple(node for node in THREE if node not in reporting))
        if leader in reporting:
            seen = {node: since_s if node in lost else scene.now_ns // NS for node in THREE if node != leader}
            contacts = [peer(node) | {"last_contact_unix": last_s} for node, last_s in seen.items()]
            scene.frame(leader, "latency", latency(*contacts))
    return assess(scene.state)


def watched(*gateways: str) -> Scene:
    """Return a healthy cluster, with a connection to these gateways."""
    scene = Scene()
    scene.live(*gateways)
    report(scene, reporting=gateways)
    return scene


def test_healthy_cluster() -> None:
    health = report(watched(*THREE))
    assert health.text == "Healthy. node1 is leader. Writes work, and the cluster tolerates 1 failure."
    assert (health.leader, health.term, health.tolerance) == ("node1", 1, 1)
    assert {reason.level for reason in health.reasons} == {Health.HEALTHY}


def test_leader_alone_shows_the_whole_cluster() -> None:
    health = report(watched("node1"), reporting=("node1",))
    assert health.level is Health.HEALTHY
    assert [member.role for member in health.members.values()] == [Role.LEADER, Role.FOLLOWER, Role.FOLLOWER]


def test_follower_alone_shows_the_leader_and_nothing_about_the_others() -> None:
    health = report(watched("node2"), reporting=("node2",))
    assert (health.level, health.leader) == (Health.UNKNOWN, "node1")
    assert health.members["node3"].reachability is Reachability.UNKNOWN


def test_node_that_runs_without_responding_to_the_leader_is_partitioned() -> None:
    health = report(watched(*THREE), lost=("node3",))
    assert health.text == "node3 is partitioned. Writes work on node1 and node2. One more failure stops them."
    assert (health.level, health.tolerance) == (Health.DEGRADED, 0)


def test_node_without_any_report_is_unreachable() -> None:
    health = report(watched(*THREE), lost=("node3",), reporting=("node1", "node2"))
    assert health.headline == "node3 is unreachable"
    assert health.members["node3"].reachability is Reachability.UNREACHABLE


@pytest.mark.parametrize(
    ("silent", "headline"),
    [
        (("node5",), "node4 is partitioned, node5 is unreachable"),
        ((), "node4 and node5 are partitioned"),
        (("node4", "node5"), "node4 and node5 are unreachable"),
    ],
)
def test_partition_names_its_sides(silent: tuple[str, ...], headline: str) -> None:
    five, since_s = (*THREE, "node4", "node5"), START_S
    scene = Scene()
    scene.live(*five)
    for _number in range(4):
        scene.wait(STATUS_PERIOD_S)
        now_s = scene.now_ns // NS
        scene.beat(commit=now_s - START_S, members=five, but=silent)
        seen = {"node2": now_s, "node3": now_s, "node4": since_s, "node5": since_s}
        scene.frame("node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in seen.items())))
    health = assess(scene.state)
    assert health.headline == headline
    side = "" if len(silent) == 2 else " on node1, node2 and node3"
    assert health.detail == f"Writes work{side}. One more failure stops them."


def test_leader_of_half_of_the_members_cannot_write() -> None:
    four, since_s = (*THREE, "node4"), START_S
    scene = Scene()
    scene.live(*four)
    for term in range(2, 8):
        scene.wait(STATUS_PERIOD_S)
        scene.real_status("node1", "Leader", commit=100, members=four)
        scene.real_status("node2", commit=100, members=four)
        for node in ("node3", "node4"):
            scene.real_status(node, "Candidate", term, commit=100, members=four)
        seen = {"node2": scene.now_ns // NS, "node3": since_s, "node4": since_s}
        scene.frame("node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in seen.items())))
    health = assess(scene.state)
    assert health.headline == "No leader, writes are stopped"
    assert health.detail == "4 of 4 members run, but no candidate gets the votes of a majority."
    assert health.members["node1"].reachability is Reachability.PARTITIONED


def test_joining_member_does_not_make_the_health_unknown() -> None:
    scene = watched(*THREE)
    scene.frame("node1", "peer_change", {"peer_id": "node4", "event_type": "added"})
    scene.wait(1)
    health = assess(scene.state)
    assert health.text == "Healthy. node1 is leader. Writes work."
    assert health.members["node4"].reachability is Reachability.UNKNOWN
    scene.wait(STATUS_PERIOD_S)
    scene.beat(members=(*THREE, "node4"))
    seen = {"last_contact_unix": scene.now_ns // NS}
    scene.frame("node1", "latency", latency(peer("node2") | seen, peer("node3") | seen))
    scene.wait(2)
    health = assess(scene.state)
    assert health.text == "Writes work. node1 is leader. node4 was added. There is no report about it yet."
    assert health.level is Health.UNKNOWN


def test_new_leader_that_a_majority_follows_can_write() -> None:
    scene = watched(*THREE)
    scene.frame("node2", "state_change", {"old_state": "Candidate", "new_state": "Leader", "term": 2})
    scene.status("node3", term=2, leader="node2")
    scene.wait(2)
    scene.frame("node2", "latency", latency(peer("node3"), peer("node1")))
    health = assess(scene.state)
    assert health.text == "Writes work. node2 is leader. Whether node1 and node3 respond is unknown."


def test_restarted_member_leaves_it_known_that_writes_work() -> None:
    scene = watched(*THREE)
    report(scene, lost=("node3",), reporting=("node1", "node2"))
    scene.live("node3")
    scene.status("node3")
    health = assess(scene.state)
    assert health.text == "Writes work. node1 is leader. node3 runs, but has not responded to node1 lately."


def test_follower_cannot_lead_its_term_again() -> None:
    scene = watched(*THREE)
    scene.frame("node1", "state_change", {"old_state": "Leader", "new_state": "Follower", "term": 1})
    scene.wait(0.1)
    scene.status("node2")  # it still follows node1
    assert (scene.state.leader, assess(scene.state).leader) == (None, None)


def test_stopped_node_is_unreachable_as_its_own_gateway_says() -> None:
    scene = watched(*THREE)
    scene.frame("node3", "status", STOPPED)
    report(scene, lost=("node3",), reporting=("node1", "node2"))
    assert assess(scene.state).members["node3"].reachability is Reachability.UNREACHABLE


def test_no_quorum_stops_writes() -> None:
    scene = watched(*THREE)
    for node in ("node2", "node3"):
        scene.frame(node, "status", STOPPED)
    health = report(scene, lost=("node2", "node3"), reporting=("node1",))
    assert (health.level, health.headline) == (Health.CRITICAL, "No quorum, writes are stopped")
    assert (health.has_leader, health.leader) == (False, None)


def test_election_is_no_leader_only_if_a_majority_knows_none() -> None:
    scene = watched(*THREE)
    scene.wait(STATUS_PERIOD_S)
    scene.status("node2", "Candidate", 2, leader="")
    assert assess(scene.state).has_leader is not False
    scene.status("node3", "Candidate", 2, leader="")
    scene.status("node1", "Follower", 2, leader="")
    health = assess(scene.state)
    assert (health.has_leader, health.headline) == (False, "No leader, writes are stopped")


def test_term_of_an_isolated_candidate_is_not_the_term_of_the_cluster() -> None:
    scene = watched(*THREE)
    since_s = scene.now_ns // NS
    for term in range(20, 24):
        scene.wait(STATUS_PERIOD_S)
        scene.status("node3", "Candidate", term, leader="")
        scene.beat(commit=scene.now_ns // NS - START_S, but=("node3",))
        seen = {"node2": scene.now_ns // NS, "node3": since_s}
        scene.frame("node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in seen.items())))
    health = assess(scene.state)
    assert (health.leader, health.term) == ("node1", 1)
    assert health.members["node3"].reachability is Reachability.PARTITIONED


def test_everything_is_unknown_after_the_reports_expire() -> None:
    scene = watched(*THREE)
    for node in THREE:
        scene.phase(node, Phase.BACKOFF, Cause.TIMEOUT)
    assert assess(scene.state).level is Health.HEALTHY
    scene.wait(2 * STATUS_PERIOD_S)
    health = assess(scene.state)
    assert (health.level, health.leader, health.tolerance) == (Health.UNKNOWN, None, None)
    assert health.detail == "No gateway is reporting. Writes may still work."


def test_state_without_ticks_is_not_the_present() -> None:
    scene = watched(*THREE)
    health = assess(scene.state, scene.now_ns + 60 * NS)
    assert (health.level, health.detail) == (Health.UNKNOWN, "No data: the last status is 1\xa0min old.")


def test_late_report_shows_when_the_peer_responded_by_the_clock_of_the_gateway() -> None:
    scene = watched("node1")
    made_s, stamp = START_S + 15, {"timestamp": "2027-01-15T08:00:15Z"}
    scene.wait(6)
    contacts = [peer(node) | {"last_contact_unix": made_s} for node in ("node2", "node3")]
    scene.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 1, "commit_index": 15}, **stamp)
    scene.frame("node1", "latency", latency(*contacts), **stamp)
    assert assess(scene.state).level is Health.HEALTHY


def test_data_is_lost_if_the_commit_index_stays_below_the_earlier_one() -> None:
    scene = watched(*THREE)
    scene.beat(commit=1)
    assert assess(scene.state).headline == "Data may be lost"
    scene.wait(STATUS_PERIOD_S)
    scene.beat(commit=1)
    scene.wait(STATUS_PERIOD_S)
    health = assess(scene.state)
    assert health.headline == "Data was lost"
    assert health.detail == "The cluster came back with older data or none: the commit index fell from 15 to 1."
    assert health.level is Health.CRITICAL


def go_status(scene: Scene, state: str, last_contact_s: int) -> None:
    peers = [{"id": node, "latency": {"last_contact_unix": last_contact_s}} for node in ("node2", "node3")]
    scene.real_status("node1", state, peers=peers)


def test_rest_response_does_not_make_a_deposed_leader_the_leader_again() -> None:
    scene = Scene()
    scene.live("node1")
    go_status(scene, "Leader", START_S)
    scene.wait(3 * STATUS_PERIOD_S)
    go_status(scene, "Leader", START_S)
    assert assess(scene.state).leader is None
    # Its peers respond again: with the term of the new leader.
    scene.rest("node1", RestCall.LATENCY, latency(*(peer("node2") | {"last_contact_unix": scene.now_ns // NS},)))
    assert assess(scene.state).leader is None


def test_member_that_was_just_added_again_is_not_unreachable() -> None:
    scene = watched(*THREE)
    scene.frame("node1", "peer_change", {"peer_id": "node3", "event_type": "removed"})
    scene.phase("node3", Phase.BACKOFF, Cause.REFUSED)
    scene.wait(STATUS_PERIOD_S)
    scene.beat(members=("node1", "node2"))
    scene.frame("node1", "peer_change", {"peer_id": "node3", "event_type": "added"})
    seen = {"node2": scene.now_ns // NS, "node3": START_S}
    scene.frame("node1", "latency", latency(*(peer(node) | {"last_contact_unix": s} for node, s in seen.items())))
    assert assess(scene.state).members["node3"].reachability is Reachability.UNKNOWN


def test_candidate_that_never_wins_may_be_partitioned() -> None:
    scene = watched(*THREE)
    for term in (2, 3):
        scene.wait(STATUS_PERIOD_S)
        for node in THREE:
            scene.status(node, "Candidate", term, leader="")
    health = assess(scene.state)
    assert (health.has_leader, health.tolerance) == (False, None)
    assert {member.reachability for member in health.members.values()} == {Reachability.UNKNOWN}


def test_failure_tolerance_is_known_if_it_cannot_depend_on_an_unknown_member() -> None:
    scene = watched("node1")
    scene.wait(STATUS_PERIOD_S)
    scene.status("node1", "Leader")
    scene.frame("node1", "latency", latency(peer("node2") | {"last_contact_unix": START_S}, peer("node3")))
    health = assess(scene.state)
    assert [member.reachability for member in health.members.values()] == ["reachable", "unreachable", "unknown"]
    assert health.tolerance == 0


def test_leader_whose_gateway_is_down_still_leads_its_term() -> None:
    scene = watched(*THREE)
    scene.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    health = report(scene, reporting=("node2", "node3"))
    assert (health.leader, health.level) == ("node1", Health.UNKNOWN)
    for _number in range(3):
        scene.wait(STATUS_PERIOD_S)
        for node in ("node2", "node3"):
            scene.real_status(node)  # names no leader
    assert assess(scene.state).leader == "node1"


def test_leader_is_known_although_two_other_nodes_claim_one_id() -> None:
    scene = watched(*THREE)
    scene.status("node3", node="node2", members=THREE, leader="node1")
    scene.wait(STATUS_PERIOD_S)
    scene.beat(but=("node3",))
    scene.status("node3", "Candidate", node="node2", leader="")
    scene.wait(2)
    scene.status("node2")
    scene.status("node3", "Candidate", node="node2", leader="")
    health = assess(scene.state)
    assert (set(health.duplicates), health.leader) == ({"node2"}, "node1")
    assert health.headline == "Two nodes claim the id node2"


def test_no_data_is_lost_if_the_last_status_of_a_new_leader_is_old() -> None:
    scene = watched(*THREE)
    scene.wait(2)
    scene.status("node1", "Leader", commit=20)
    scene.frame("node2", "state_change", {"old_state": "Follower", "new_state": "Leader", "term": 2})
    scene.wait(1)
    assert scene.state.commit_index == 20
    assert not scene.state.open_incidents.suspected


def test_incident_of_a_stopped_leader_begins_when_its_gateway_reports_it() -> None:
    scene = watched(*THREE)
    scene.now_ns += NS // 3
    scene.frame("node1", "error", STOPPED)
    stopped_ns = scene.now_ns
    scene.wait(3)
    (incident,) = scene.state.open_incidents.incidents
    assert (incident.node, incident.since_ns) == ("node1", stopped_ns)
