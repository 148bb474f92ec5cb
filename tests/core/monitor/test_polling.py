"""Causes of missing statuses, and polling of data that is not pushed."""

import pytest

from helios_desktop.core.cluster.ingest.connection_stats import missing_status_cause
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.monitor.polling import messages_to_poll
from helios_desktop.core.sources.net.failures import explain
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import (
    Body,
    CustomMetrics,
    Latency,
    Snapshot,
    Status,
    Uptime,
    UptimeHistory,
)
from helios_protocol.subscription import subscribe_frame
from tests.support.reducer_driver import ReducerDriver, go_status_data

GATEWAY = "gw:8443"
RAFT_OFF = "Raft not enabled\n"
STATUS = frozenset({Status})
POLLED = frozenset({Latency, Uptime, UptimeHistory, Snapshot, CustomMetrics})


def opened() -> ReducerDriver:
    driver = ReducerDriver(GATEWAY)
    driver.frame(GATEWAY, "pong", None)
    return driver


def why(driver: ReducerDriver) -> Cause:
    return missing_status_cause(driver.observer(GATEWAY), driver.now_ns)


def wanted(driver: ReducerDriver) -> frozenset[type[Body]]:
    return messages_to_poll(driver.state, driver.observer(GATEWAY), driver.now_ns)


def test_missing_status_is_polled_before_reporting() -> None:
    driver = opened()
    driver.wait(5)
    assert why(driver) == Cause.NONE
    assert wanted(driver) == frozenset()
    driver.wait(2)
    assert why(driver) == Cause.NONE
    assert wanted(driver) == STATUS
    driver.wait(5)
    assert why(driver) is Cause.NO_STATUS


@pytest.mark.parametrize(
    ("status", "text"), [(503, RAFT_OFF), (500, "Failed to get cluster status: raft not enabled\n")]
)
def test_rest_confirms_that_raft_is_not_enabled(status: int, text: str) -> None:
    driver = opened()
    driver.wait(7)
    driver.rest(GATEWAY, RestCall.STATUS, text, status)
    assert why(driver) == Cause.RAFT_NOT_ENABLED
    assert wanted(driver) == STATUS
    driver.real_status(GATEWAY, node="node1")
    assert why(driver) is Cause.NONE


def test_other_rest_errors_do_not_mean_that_raft_is_disabled() -> None:
    driver = opened()
    driver.wait(12)
    driver.rest(GATEWAY, RestCall.STATUS, "Rate limit exceeded\n", 429)
    assert why(driver) is Cause.NO_STATUS


def test_status_over_rest_is_used_and_reported_as_polled() -> None:
    driver = opened()
    for _beat in range(3):
        driver.wait(5)
        driver.rest(GATEWAY, RestCall.STATUS, go_status_data("node1", "Leader", 3, 50, ("node1", "node2")))
    assert why(driver) is Cause.STATUS_BY_REST
    assert driver.state.health.leader == "node1"
    assert driver.node("node1").is_stale is False
    assert Status in wanted(driver)


def test_blocked_websocket_is_replaced_by_polling() -> None:
    driver = ReducerDriver()
    driver.phase(GATEWAY, Phase.POLLING, Cause.SOCKET_BLOCKED)
    driver.rest(GATEWAY, RestCall.STATUS, go_status_data("node1", "Leader", 3, 50, ("node1", "node2")))
    assert driver.state.health.leader == "node1"
    assert driver.node("node1").is_stale is False
    assert wanted(driver) == POLLED
    driver.wait(12)
    assert driver.node("node1").is_stale


def test_disabled_topic_is_not_polled() -> None:
    driver = opened()
    driver.real_status(GATEWAY, node="node1")
    driver.text(GATEWAY, subscribe_frame(frozenset()), Kind.SENT)
    driver.wait(60)
    assert why(driver) == Cause.NONE
    assert wanted(driver) == frozenset()


def test_go_gateway_is_polled_for_topics_it_does_not_push() -> None:
    driver = opened()
    driver.real_status(GATEWAY, node="node1")
    assert wanted(driver) == POLLED
    driver.frame(GATEWAY, "custom_metrics", {"total_metrics": 0, "metrics": {}})
    assert wanted(driver) == POLLED - {CustomMetrics}


def test_status_is_polled_once_after_the_leader_changed() -> None:
    driver = ReducerDriver("node1", "node2")
    for node in ("node1", "node2"):
        driver.real_status(node, "Leader" if node == "node1" else "Follower")
        driver.wait(1)
    driver.real_status("node2", "Leader", 2)
    old_leader = driver.observer("node1")
    assert Status in messages_to_poll(driver.state, old_leader, driver.now_ns)
    driver.wait(1)
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Follower", 2, 50, ("node1", "node2")))
    assert Status not in messages_to_poll(driver.state, driver.observer("node1"), driver.now_ns)


def test_stopped_node_reported_by_its_gateway_is_not_polled() -> None:
    driver = opened()
    driver.status(GATEWAY, node="node1")
    for _beat in range(10):
        driver.wait(5)
        driver.frame(GATEWAY, "error", {"error": "Failed to retrieve cluster status", "node_stopped": True})
    # Over REST, our own gateway uses the error message of a gateway without Raft.
    driver.rest(GATEWAY, RestCall.LATENCY, "Raft not enabled: node1 is down", 503)
    assert why(driver) == Cause.NONE
    assert wanted(driver) == frozenset()


def test_each_cause_has_its_own_message_and_next_step() -> None:
    reasons = (
        *(Cause.SILENT, Cause.HUB_NOT_RUNNING, Cause.RAFT_NOT_ENABLED, Cause.NO_STATUS, Cause.STATUS_BY_REST),
        *(Cause.SOCKET_BLOCKED, Cause.SLEPT),
    )
    messages = [explain(reason, "") for reason in reasons]
    assert all(message.summary and message.next_step for message in messages)
    assert (
        len({message.summary for message in messages})
        == len({message.next_step for message in messages})
        == len(reasons)
    )
