"""Tests that unsubscribing is not reported as data loss."""

from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns, off_spans
from helios_desktop.core.model.event import summary
from helios_desktop.core.model.observation import Kind
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.reducer_driver import ReducerDriver, three_node_driver


def subscribe(driver: ReducerDriver, topics: frozenset[Topic]) -> list[str]:
    """Subscribe at all gateways, and return the events other than the requests themselves."""
    frame = subscribe_frame(topics)
    return [
        summary(event)
        for name in driver.state.observers
        for event in driver.text(name, frame, Kind.SENT)
        if not event.is_request
    ]


def test_switch_is_one_event_for_all_gateways_and_no_gap() -> None:
    driver = three_node_driver()
    assert subscribe(driver, ALL_TOPICS - {Topic.LATENCY}) == ["Subscription turned off: Latency"]
    since_ns = driver.now_ns
    assert off_since_ns(driver.state, Topic.LATENCY) == since_ns
    assert off_since_ns(driver.state, Topic.STATUS) is None
    driver.wait(3)
    assert subscribe(driver, ALL_TOPICS) == ["Subscription turned on: Latency"]
    (span,) = off_spans(driver.state, Topic.LATENCY)
    assert span.since_ns == since_ns
    assert span.until_ns == driver.now_ns
    assert driver.state.gaps == ()
