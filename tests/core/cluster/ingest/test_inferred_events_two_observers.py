"""Tests for inferred events and timeouts when two gateways report the same node."""

from typing import Any

import pytest

from tests.support.reducer_driver import ReducerDriver, types

BEFORE: dict[str, Any] = {
    "uptime_stats": {"current_uptime_ms": 90_000, "total_sessions": 1, "total_crashes": 0},
    "snapshot": {"has_snapshot": False, "latest_snapshot_index": 0},
    "custom_metrics": {"total_metrics": 0, "metrics": {}},
}
AFTER: dict[str, Any] = {
    "uptime_stats": {"current_uptime_ms": 2_000, "total_sessions": 2, "total_crashes": 1},
    "snapshot": {"has_snapshot": True, "latest_snapshot_index": 9, "latest_snapshot_term": 1},
    "custom_metrics": {"total_metrics": 1, "metrics": {"a": {"type": "counter", "help": "", "value": 1}}},
}


def two_live() -> ReducerDriver:
    driver = ReducerDriver("gw1", "gw2")
    for gateway in ("gw1", "gw2"):
        driver.real_status(gateway, node="node1", **BEFORE)
    return driver


def test_change_shown_by_two_gateways_is_one_event() -> None:
    driver = two_live()
    driver.wait(5)
    events = driver.real_status("gw1", "Candidate", 2, node="node1", **AFTER)
    changes = ["state_change", "snapshot", "custom_metrics", "node_restarted", "node_crashed", "term_change"]
    assert types(events) == changes
    reported_ns = driver.now_ns
    driver.wait(1)
    assert types(driver.real_status("gw2", "Candidate", 2, node="node1", **AFTER)) == []
    driver.wait(1)
    (_status, change) = driver.real_status("gw1", "Follower", 2, node="node1", **AFTER)
    assert change.type == "state_change"
    assert change.after_ns == reported_ns


@pytest.mark.parametrize("part", AFTER)
def test_late_report_from_another_gateway_is_no_new_event(part: str) -> None:
    driver = two_live()
    driver.wait(5)
    assert types(driver.real_status("gw1", node="node1", **{part: AFTER[part]})) != []
    driver.wait(5)
    driver.real_status("gw2", node="node1")
    driver.wait(5)
    later = AFTER | {"uptime_stats": AFTER["uptime_stats"] | {"current_uptime_ms": 12_000}}
    assert types(driver.real_status("gw2", node="node1", **{part: later[part]})) == []


def test_push_from_one_gateway_is_not_inferred_from_the_other() -> None:
    driver = two_live()
    driver.wait(5)
    driver.frame("gw1", "custom_metrics", AFTER["custom_metrics"])
    driver.wait(1)
    fields = BEFORE | {"custom_metrics": AFTER["custom_metrics"]}
    assert types(driver.real_status("gw2", node="node1", **fields)) == []


def test_no_status_timeout_if_another_gateway_reports_the_node() -> None:
    driver = two_live()
    for _beat in range(4):
        driver.wait(5)
        driver.real_status("gw2", node="node1", **BEFORE)
    assert driver.observer("gw1").freshness.is_stale
    assert "status_timeout" not in types(driver.events)
    driver.wait(12)
    assert types(driver.events).count("status_timeout") == 1
    assert types(driver.real_status("gw1", node="node1", **BEFORE)) == ["status_resumed"]
    assert types(driver.real_status("gw2", node="node1", **BEFORE)) == []


@pytest.mark.parametrize("beats", [7, 8])
def test_commit_index_follows_either_gateway_of_the_leader(beats: int) -> None:
    driver = ReducerDriver("gw1", "gw2")
    for beat in range(beats):
        driver.wait(2.5)
        driver.real_status(("gw1", "gw2")[beat % 2], "Leader", 3, 100 + beat, node="node1")
    assert driver.commit_index == 100 + beats - 1


def test_two_nodes_with_one_id_do_not_take_turns_as_leader() -> None:
    driver = ReducerDriver("gw1", "gw2")
    for _beat in range(6):
        for gateway, role in (("gw1", "Leader"), ("gw2", "Follower")):
            driver.wait(2.5)
            driver.real_status(gateway, role, 3, node="node1")
    assert types(driver.events).count("leader_change") == 1
    assert "state_change" not in types(driver.events)
