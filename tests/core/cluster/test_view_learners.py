"""Learners: members that receive the log, but do not vote."""

from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.incident import Votes
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.report import Role
from tests.core.cluster.reporting import viewed
from tests.core.cluster.scene import NS, STOPPED, THREE, Scene, latency, peer, types

VOTERS = THREE
ALL = (*VOTERS, "node4")


def beat(scene: Scene, *, lost: tuple[str, ...] = (), learner: str = "Learner") -> None:
    """Receive a status from every member, and from the leader when each of its peers last responded."""
    for node in ALL:
        if node not in lost:
            role = {"node1": "Leader", "node4": learner}.get(node, "Follower")
            scene.status(node, role, members=ALL)
    contacts = [peer(node) | {"last_contact_unix": 0 if node in lost else scene.now_ns // NS} for node in ALL[1:]]
    scene.frame("node1", "latency", latency(*contacts))


def with_learner() -> Scene:
    """Return a healthy cluster of three voters, and node4 as a learner."""
    scene = Scene()
    scene.live(*ALL)
    beat(scene)
    scene.wait(5)
    beat(scene)
    return scene


def test_learner_does_not_count_for_quorum_and_failure_tolerance() -> None:
    scene = with_learner()
    health = viewed(scene).health
    assert health.members["node4"].role is Role.LEARNER
    assert health.votes == Votes(left=3, voters=3, quorum=2)
    assert (health.level, health.tolerance) == (Health.HEALTHY, 1)


def test_learner_that_becomes_a_voter_counts_for_the_quorum() -> None:
    scene = with_learner()
    scene.wait(5)
    before = len(scene.events)
    beat(scene, learner="Follower")
    (promotion,) = (event.body for event in scene.events[before:] if event.type == "state_change")
    assert promotion.summary("state_change") == "Learner → Follower, term 1"
    health = viewed(scene).health
    assert health.votes == Votes(left=4, voters=4, quorum=3)
    assert (health.level, health.tolerance, health.members["node4"].role) == (Health.HEALTHY, 1, Role.FOLLOWER)


def test_learner_without_status_cannot_be_the_leader_that_no_node_names() -> None:
    scene = Scene()
    scene.live(*ALL)
    for node, role in zip(ALL, ("Leader", "Follower", "Follower", "Learner"), strict=True):
        scene.real_status(node, role, members=ALL)
    scene.phase("node4", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    scene.frame("node1", "error", STOPPED)
    for node in ("node2", "node3"):
        scene.real_status(node, members=ALL)
    assert viewed(scene).health.leader is None


def test_lost_learner_is_degraded_and_writes_tolerate_as_many_failures_as_before() -> None:
    scene = with_learner()
    scene.frame("node4", "error", STOPPED)
    scene.wait(5)
    beat(scene, lost=("node4",))
    scene.wait(1)
    health = viewed(scene).health
    assert (health.members["node4"].role, health.members["node4"].reachability) == (
        Role.LEARNER,
        Reachability.UNREACHABLE,
    )
    assert (health.level, health.tolerance) == (Health.DEGRADED, 1)
    assert "incident" in types(scene.events)


def test_running_learner_does_not_replace_a_lost_voter() -> None:
    scene = with_learner()
    lost = ("node2", "node3")
    for node in lost:
        scene.frame(node, "error", STOPPED)
    scene.wait(5)
    beat(scene, lost=lost)
    scene.wait(1)
    health = viewed(scene).health
    assert (health.level, health.writes) == (Health.CRITICAL, Writes.STOPPED)
    assert "outage" in types(scene.events)


def test_cluster_of_which_only_a_learner_is_known_has_unknown_health() -> None:
    scene = Scene()
    scene.live("node4")
    scene.status("node4", "Learner", leader=None, members=("node4",))
    assert viewed(scene).health.level is Health.UNKNOWN
