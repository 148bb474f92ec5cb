"""Display-only status fields in `NodeContext`."""

from msgspec.structs import replace

from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.node_values import NodeContext, latency_value
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import Status
from tests.support.reducer_driver import ReducerDriver
from tests.support.spec_messages import GATEWAY, SpecDriver


def test_unmonitored_node_has_empty_status() -> None:
    state = SpecDriver().state

    assert NodeContext("node2", state, state.health, state.now_ns).status_message == Status()


def test_discarded_report_hides_status() -> None:
    state = SpecDriver().state
    observer = replace(state.observers[GATEWAY], report=MemberReport("node1"))
    state = replace(state, observers={GATEWAY: observer})

    assert NodeContext("node1", state, state.health, state.now_ns).status_message == Status()


def test_unmonitored_node_needs_new_round_trips() -> None:
    driver = SpecDriver()

    for count in (10, 20):
        stats = {"avg_value_ms": 2.0, "min_value_ms": 1.0, "max_value_ms": 3.0}
        peers = {
            "node2": {"append_entries": stats | {"count": count}},
            "node3": {"append_entries": stats | {"count": 7}},
        }
        driver.frame(GATEWAY, "latency", {"aggregated": {}, "peers": peers})
        driver.run(5)

    state = driver.state
    contexts = [NodeContext(node, state, state.health, state.now_ns) for node in ("node2", "node3")]
    latency = latency_value(state)
    assert latency is not None
    assert latency.label == "Latency, avg"
    assert list(map(latency.current, contexts)) == [2.0, None]


def test_go_status_keeps_the_snapshot_duration() -> None:
    driver = ReducerDriver("node1")
    snapshot = {"has_snapshot": True, "latest_snapshot_index": 9}
    driver.real_status("node1", snapshot=snapshot)
    driver.rest("node1", RestCall.SNAPSHOT, snapshot | {"last_creation_time_ms": 12})

    durations = []
    for index in (9, 10):
        driver.real_status("node1", snapshot=snapshot | {"latest_snapshot_index": index})
        reported = driver.observer("node1").report.snapshot
        durations.append(reported and reported.value.duration_ms)

    assert durations == [12, None]
