"""The state of a member without a connected gateway contains only what other nodes report."""

from typing import Any

from msgspec.structs import replace

from helios_desktop.core.cluster.state import NodeState, Role
from helios_desktop.core.model.observation import Cause, Phase
from tests.core.cluster.scene import Scene, latency, peer


def one_live(observer: str) -> Scene:
    scene = Scene()
    scene.live(observer)
    return scene


def lead(scene: Scene, **of_node3: Any) -> None:
    """Receive a status of the leader node1, at commit index 100, with these values for node3."""
    scene.real_status("node1", "Leader", peers=[{"id": "node3", "address": "node3:7000", **of_node3}])


def test_leader_reported_by_a_follower_is_reachable_while_the_follower_reports() -> None:
    scene = one_live("node2")
    scene.status("node2", term=3)
    named = NodeState(
        "node1", Role.LEADER, term=3, reported_by="node2", reported_ns=scene.now_ns, is_stale=False, is_reachable=True
    )
    assert scene.node("node1") == named
    scene.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert (scene.node("node1").is_stale, scene.node("node1").is_reachable) == (True, None)


def test_member_without_response_to_the_leader_is_unreachable() -> None:
    scene = one_live("node1")
    scene.status("node1", "Leader")
    scene.wait(1)
    scene.frame("node1", "latency", latency(peer("node3", reachable=False)))
    reported_ns = scene.now_ns
    scene.wait(1)
    scene.frame("node1", "latency", latency(peer("node3", reachable=False)))
    assert replace(scene.node("node3"), latency=None, latency_ns=None) == NodeState(
        "node3", Role.UNREACHABLE, reported_by="node1", reported_ns=reported_ns, is_stale=False, is_reachable=False
    )


def test_lag_is_kept_until_the_next_report() -> None:
    scene = one_live("node1")
    lead(scene, match_index=90)
    reported_ns = scene.now_ns
    scene.wait(5)
    lead(scene)
    assert (scene.node("node3").lag, scene.node("node3").lag_ns) == (10, reported_ns)
    scene.frame("node1", "latency", latency(peer("node3", reachable=False)))
    assert (scene.node("node3").lag, scene.node("node3").lag_ns) == (None, None)


def test_member_address_can_come_from_any_node() -> None:
    scene = one_live("node2")
    scene.real_status("node2")
    assert [node.address for node in scene.state.nodes.values()] == ["node1:7000", "", "node3:7000"]
    scene = one_live("node1")
    scene.status("node1", "Leader")
    scene.frame("node1", "latency", latency(peer("node2"), peer("node3") | {"address": "node3:9000"}))
    assert [node.address for node in scene.state.nodes.values()] == ["", "", "node3:9000"]
