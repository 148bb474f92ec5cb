"""Gateways mark the messages of a simulated cluster, so that the window can label invented data."""

from helios_gateway.websocket.envelopes import Envelopes
from tests.core.cluster.scene import Scene


def is_simulated(scene: Scene) -> bool:
    return scene.state.is_simulated


def test_cluster_is_simulated_if_a_gateway_says_so() -> None:
    scene = Scene()
    scene.live("node1")
    scene.live("node2")
    assert not is_simulated(scene)
    scene.frame("node1", "custom_metrics", {}, boot="a", seq=1, prev=0, simulated=True)
    assert is_simulated(scene)
    scene.text("node1", "not JSON")
    assert is_simulated(scene)
    scene.frame("node1", "custom_metrics", {}, boot="b", seq=1, prev=0)
    assert not is_simulated(scene)


def test_partly_readable_message_can_be_marked_as_simulated() -> None:
    scene = Scene()
    scene.live("node1")
    scene.frame("node1", "an_unknown_type", {}, simulated=True)
    assert is_simulated(scene)


def test_gateway_marks_the_messages_of_a_simulation() -> None:
    scene = Scene()
    scene.live("node1")
    scene.text("node1", Envelopes("a", lambda: 0, is_simulated=True).wrap("pong", None).text(0).decode())
    assert is_simulated(scene)
