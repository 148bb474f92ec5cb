"""A cluster that is set up again behind the same address inherits nothing from the old one."""

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.helios.rest import RestCall
from tests.core.cluster.scene import STOPPED, THREE, Scene, latency, peer, real_data, three_live, types


def start_again(scene: Scene, *gateways: str) -> None:
    """Replace the process behind each address."""
    for gateway in gateways:
        scene.phase(gateway, Phase.BACKOFF, Cause.SERVER_CLOSED)
        scene.live(gateway)


def test_cluster_reset_starts_with_the_new_term() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader", 7, 5_000)
    scene.frame("node1", "latency", latency(peer("node2", reachable=False)))
    scene.wait(1)
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live("node1")
    events = scene.status("node1", "Follower", 1, 0, leader="", members=("node1", "node2"))
    assert types(events) == ["state_change", "leader_lost"]
    assert (scene.state.term, scene.state.health.leader, list(scene.state.nodes)) == (1, None, ["node1", "node2"])
    assert scene.commit_index == 0
    assert (scene.state.health.leader_since_ns, scene.state.leaderships[0].until_ns) == (None, scene.now_ns)
    assert not any(member.is_lost for member in scene.state.health.members.values())
    scene.status("node1", "Leader", 2, 1, members=("node1", "node2"))
    assert (scene.state.term, scene.state.health.leader, scene.commit_index) == (2, "node1", 1)


def test_lower_term_of_one_node_is_not_a_cluster_reset() -> None:
    scene = three_live()
    scene.beat(term=5)
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.live("node3")
    scene.status("node3", term=1)
    assert (scene.state.health.leader, scene.state.term, len(scene.state.nodes)) == ("node1", 5, 3)


def test_cluster_reset_is_one_event_for_all_nodes() -> None:
    scene = three_live()
    scene.beat(term=5)
    for node in THREE:
        scene.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(3)
    events: list[str] = []
    for node in THREE:
        scene.live(node)
        events += types(scene.status(node, "Leader" if node == "node1" else "Follower", 1, 3))
        scene.wait(1)
    assert events.count("leader_change") == 1
    assert [(led.leader, led.term) for led in scene.state.leaderships[-2:]] == [("node1", 5), ("node1", 1)]


def test_cluster_reset_is_detected_when_no_node_reports_the_old_term() -> None:
    scene = three_live()
    scene.beat(term=9, commit=1_000)
    for node in ("node1", "node2"):
        scene.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
        scene.live(node)
    scene.beat("node2", term=2, commit=5, but=("node3",))
    assert scene.state.term == 9
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    scene.beat("node2", term=2, commit=6, but=("node3",))
    assert (scene.state.term, scene.state.health.leader) == (2, "node2")
    # After the reset, the high term of an isolated candidate is not another reset.
    scene.live("node3")
    scene.status("node3", "Candidate", 4, 6, leader="")
    scene.phase("node3", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    assert "leader_lost" not in types(scene.beat("node2", term=2, commit=7, but=("node3",)))
    assert (scene.state.term, scene.state.health.leader) == (4, "node2")


def test_cluster_reset_is_detected_after_the_node_was_stopped() -> None:
    scene = Scene()
    scene.live("gateway")
    scene.status("gateway", "Leader", 9, 1_000, node="node1")
    scene.frame("gateway", "error", STOPPED)
    scene.status("gateway", "Follower", 2, 7, leader="node2", node="node1")
    assert (scene.state.term, scene.state.health.leader) == (2, "node2")


def test_cluster_reset_is_detected_by_uptime_while_polling() -> None:
    scene = Scene()
    scene.phase("gateway", Phase.POLLING)
    scene.rest("gateway", RestCall.STATUS, real_data("node1", "Leader", 9, 1_000, THREE) | {"uptime": "1h0m0s"})
    scene.wait(5)
    scene.rest("gateway", RestCall.STATUS, real_data("node1", "Leader", 2, 7, THREE) | {"uptime": "3s"})
    assert (scene.state.term, scene.state.health.leader, scene.commit_index) == (2, "node1", 7)
    assert scene.state.leaderships[-1].term == 2


def test_cluster_reset_discards_the_lag() -> None:
    scene = Scene()
    scene.live("node1", "node2")
    scene.status("node1", "Leader", 7, 140)
    scene.status("node2", "Follower", 7, 100)
    assert scene.node("node2").lag == 40
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(5)
    start_again(scene, "node1")
    scene.status("node1", "Leader", 1, 3)
    assert (scene.state.term, scene.node("node2").lag) == (1, None)


def test_cluster_reset_keeps_past_leaderships() -> None:
    scene = Scene()
    scene.live("node1")
    scene.status("node1", "Leader", 7)
    scene.status("node1", "Follower", 8, leader="node2")
    scene.status("node1", "Candidate", 9, leader="")
    lost_ns = scene.now_ns
    scene.wait(5)
    start_again(scene, "node1")
    scene.status("node1", "Follower", 1, 0, leader="")
    assert [(led.leader, led.term) for led in scene.state.leaderships] == [("node1", 7), ("node2", 8)]
    assert scene.state.leaderships[-1].until_ns == lost_ns


def test_a_restarted_demo_gateway_serves_another_cluster() -> None:
    scene, four = Scene(), (*THREE, "node4")
    scene.live(*four)

    def beat(boot: str, members: tuple[str, ...], commit: int) -> list[str]:
        events: list[str] = []
        for node in members:
            role = "Leader" if node == "node1" else "Follower"
            data = {"node_id": node, "state": role, "commit_index": commit, "leader": "node1", "term": 2}
            data |= {"peers": [member for member in members if member != node], "uptime": f"{commit}s"}
            events += types(scene.frame(node, "status", data, boot=boot, simulated=True, seq=commit, prev=commit - 1))
        return events

    beat("a", four, 500)
    scene.wait(5)
    beat("a", four, 501)
    for node in four:
        scene.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    scene.wait(20)
    scene.live(*THREE)
    events = [event for _second in range(10) for event in (*beat("b", THREE, 3 + _second), *scene.wait(1))]
    assert set(events) <= {"status", "gap", "leader_change"}
    assert (list(scene.state.nodes), scene.commit_index) == (list(THREE), 12)
    assert not scene.state.open_incidents
