"""A subscription that is turned off is not lost data."""

from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns, off_spans
from helios_desktop.core.model.event import summary
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.sources.helios.subscription import subscribe_frame
from tests.core.cluster.scene import Scene, three_live


def subscribe(scene: Scene, topics: frozenset[Topic]) -> list[str]:
    """Subscribe at all gateways, and return the events."""
    frame = subscribe_frame(topics)
    return [summary(event) for name in scene.state.observers for event in scene.text(name, frame, Kind.SENT)]


def test_switch_is_one_event_for_all_gateways_and_no_gap() -> None:
    scene = three_live()
    assert subscribe(scene, ALL_TOPICS - {Topic.LATENCY}) == ["You turned off Latency"]
    since_ns = scene.now_ns
    assert (off_since_ns(scene.state, Topic.LATENCY), off_since_ns(scene.state, Topic.STATUS)) == (since_ns, None)
    scene.wait(3)
    assert subscribe(scene, ALL_TOPICS) == ["You turned on Latency"]
    (span,) = off_spans(scene.state, Topic.LATENCY)
    assert (span.since_ns, span.until_ns, scene.state.gaps) == (since_ns, scene.now_ns, ())
