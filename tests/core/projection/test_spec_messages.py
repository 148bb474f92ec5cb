"""Tests for a single gateway that sends only the documented messages, some of them only once."""

from collections.abc import Callable
from typing import Any

import pytest

from helios_desktop.core.diagnosis.headline import headline_since_ns
from helios_desktop.core.graphs.samples import value_at
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.monitor.polling import messages_to_poll
from helios_desktop.core.projection.history.series import Stat
from helios_desktop.core.timeline.change_text import describe_change
from helios_desktop.core.timeline.historical_health import historical_health
from tests.support.incidents import stored_sentence
from tests.support.reducer_driver import NS, ReducerDriver, types
from tests.support.spec_messages import GATEWAY, SpecDriver, headlines_while_writing, reconnect, restart
from tests.support.spec_server import EXAMPLES
from tests.support.timelines import build_live_timeline, rows_of


def test_follower_without_commits_leaves_doubt() -> None:
    driver = SpecDriver(state="Follower", leader="node2")
    headlines_while_writing(driver, [50] * 3 + [0] * 10)

    assert driver.state.health.is_partial
    assert not driver.state.health.is_untroubled
    assert driver.state.health.detail.endswith("Monitoring 1 of 3 nodes.")
    past = historical_health(driver.state, driver.now_ns, [], driver.state)
    assert past.health.headline == "node1 was a follower, term 5"


def test_two_of_three_gateways_are_available_until_one_is_lost() -> None:
    driver = SpecDriver()
    follower = {"node_id": "node2", "state": "Follower", "peers": ["node1", "node3"]}
    driver.live("second")
    for _period in range(3):
        driver.frame("second", "status", driver.data | follower)
        driver.run(5)
    assert driver.state.health.text == "Available. node1 is leader, term 5. Writes work. Monitoring 2 of 3 nodes."

    driver.phase("second", Phase.BACKOFF, Cause.REFUSED)
    driver.run(20)

    assert driver.state.health.headline == "node2 is not responding"
    assert not driver.state.health.is_available


def test_past_moment_names_its_leader() -> None:
    driver = SpecDriver()

    health = historical_health(driver.state, driver.now_ns, [], driver.state).health

    assert health.text == "node1 was leader, term 5. Writes worked."
    assert not health.is_available


def test_start_row_opens_the_first_status() -> None:
    driver = ReducerDriver()
    driver.live(GATEWAY)
    driver.wait(1)
    driver.frame(GATEWAY, "status", EXAMPLES["status"])

    (start,) = (row for row in rows_of(build_live_timeline(driver.observations)) if row.type == "start")

    assert start.at_ns < driver.now_ns == start.focus_ns


def test_error_is_an_event_and_changes_nothing() -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", EXAMPLES["uptime"])
    before = driver.observer(GATEWAY).report
    assert types(driver.frame(GATEWAY, "error", EXAMPLES["error"])) == ["error"]
    assert driver.observer(GATEWAY).report is before
    driver.run(60)
    assert not driver.state.recent_findings
    assert driver.node("node1").uptime_ns == 88_200 * NS


def test_latency_is_valid_until_the_next_message() -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "latency", EXAMPLES["latency"])
    first_s = driver.now_ns / NS
    driver.run(60)
    vote = {"count": 2, "avg_value_ms": 7, "min_value_ms": 6, "max_value_ms": 8}
    driver.frame(GATEWAY, "latency", {"aggregated": {"request_vote": vote}})
    driver.run(60)
    expected: list[tuple[str, Stat, float, float]] = [
        ("append_entries", "avg", 2.5, first_s),
        ("append_entries", "min", 1, first_s),
        ("append_entries", "max", 10, first_s),
        ("request_vote", "avg", 7, first_s + 60),
    ]
    for rpc, stat, value_ms, last_s in expected:
        series = driver.latency(rpc, stat)
        assert series.values.tolist() == [value_ms]
        assert series.last_s == last_s
        assert series.is_lasting is True
        assert not len(series.breaks_s)


def step_down(driver: SpecDriver) -> None:
    driver.now_ns += NS // 2
    driver.data |= {"state": "Follower", "leader": "node2", "term": 6}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("end", "kinds"), [(reconnect, "rpc_range gauge"), (restart, "rpc_range gauge"), (step_down, "rpc_range")]
)
def test_value_ends_with_its_connection_process_or_role(end: Callable[[SpecDriver], None], kinds: str) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "uptime", EXAMPLES["uptime"])
    driver.frame(GATEWAY, "latency", EXAMPLES["latency"])
    driver.frame(GATEWAY, "custom_metrics", {"queue": {"type": "gauge", "value": 3}})
    driver.run(20)
    ended_s = driver.now_ns / NS
    end(driver)
    driver.run(60)
    states = driver.series.of_kinds("gauge", "rpc_range")
    assert all(value_at(series, ended_s - 1) for _key, series in states)
    assert {key.kind for key, series in states if not value_at(series, ended_s + 10)} == set(kinds.split())


def test_omitted_metric_keeps_timestamp_and_ends_series() -> None:
    driver = SpecDriver()
    queue = {"queue": {"type": "gauge", "value": 3}}
    driver.frame(
        GATEWAY, "custom_metrics", queue | {"idle": {"type": "gauge", "value": 1}} | EXAMPLES["custom_metrics"]
    )
    sent_ns = driver.now_ns
    for _period in range(12):
        driver.run(5)
        driver.frame(GATEWAY, "custom_metrics", queue)
    assert driver.observer(GATEWAY).report.lacking_metrics_ns == {"idle": sent_ns, "request_count": sent_ns}
    metrics = driver.series.of_kinds("gauge", "counter")
    ended_metrics = {key.name for key, series in metrics if series.last_s <= sent_ns / NS + 5}
    assert ended_metrics == {"idle", "request_count"}


@pytest.mark.parametrize("is_nested", [False, True])
def test_count_and_sum_histogram_gives_interval_mean(is_nested: bool) -> None:
    driver = SpecDriver()
    for totals in (
        {"count": 10, "sum": 1.0},
        {"count": 12, "sum": 2.0},
        {"count": 12, "sum": 2.0},
        {"count": 1, "sum": 3},
    ):
        driver.frame(
            GATEWAY, "custom_metrics", {"wait": {"type": "histogram"} | ({"value": totals} if is_nested else totals)}
        )
        driver.run(5)
    assert [list(series.values) for key, series in driver.series.items() if key.kind == "mean"] == [[0.5]]
    assert not driver.state.not_understood_text


@pytest.mark.parametrize("count", [3, None])
def test_gauge_keeps_its_value_beside_a_count(count: int | None) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "custom_metrics", {"load": {"type": "gauge", "value": 7.5, "count": count}})
    driver.run(5)
    assert [set(series.values) for key, series in driver.series.items() if key.kind == "gauge"] == [{7.5}]


def gauge(code: str) -> dict[str, object]:
    return {"type": "gauge", "value": int(code), "labels": {"code": code}}


@pytest.mark.parametrize(
    "messages",
    [
        [{'open{code="200"}': gauge("200"), 'open{code="500"}': gauge("500")}],
        [{"open": [gauge("200"), gauge("500")]}],
        [{"open": gauge("200")}, {"open": gauge("500")}],
        [{"open": [gauge(str(code)) | {"labels": {"code": code}} for code in (200, 500)]}],
    ],
)
def test_each_label_set_has_own_series(messages: list[object]) -> None:
    driver = SpecDriver()
    for _period in range(3):
        for message in messages:
            driver.frame(GATEWAY, "custom_metrics", message)
        driver.run(5)
    values = {key.name: set(series.values) for key, series in driver.series.items() if key.kind == "gauge"}
    assert values == {'open{code="200"}': {200}, 'open{code="500"}': {500}}


@pytest.mark.slow
@pytest.mark.parametrize("gap_s", [1, 8, 60])
@pytest.mark.parametrize("was_leader", [True, False])
def test_election_during_a_gap_has_no_exact_time(gap_s: int, was_leader: bool) -> None:
    leader = {"state": "Leader", "leader": "node1"}
    follower = {"state": "Follower", "leader": "node2"}
    driver = SpecDriver(**(leader if was_leader else follower))
    driver.events.clear()
    reconnect(driver, gap_s)
    driver.data |= (follower if was_leader else leader) | {"term": 6}
    driver.run(10)
    changes = [event for event in driver.events if event.type.endswith("_change")]
    assert set(types(changes)) == {"state_change", "term_change", "leader_change"}
    assert all(describe_change(event)[1].endswith("(first seen)") for event in changes)
    assert driver.state.health.leader_since_ns is None


def test_election_between_two_statuses_keeps_its_time() -> None:
    driver = SpecDriver()
    step_down(driver)
    driver.run(10)
    assert "leader_change" in types(driver.events)
    assert not any(event.follows_gap for event in driver.events)


def test_unknown_health_lasts_from_when_the_node_was_last_seen() -> None:
    driver = SpecDriver()
    driver.run(60)
    silent_ns = driver.now_ns
    driver.wait(20)
    assert driver.state.health.headline == "Unknown"
    assert silent_ns <= (headline_since_ns(driver.state, driver.state.health) or 0) <= silent_ns + 5 * NS


def test_membership_changes_are_named_in_the_order_of_time() -> None:
    driver = SpecDriver()
    for kind, peers in (("added", ["node2", "node3", "node4"]), ("removed", ["node2", "node3"])):
        driver.frame(GATEWAY, "peer_change", {"event_type": kind, "peer_id": "node4"})
        driver.data["peers"] = peers
        driver.run(5)
    assert "(node4 added, node4 removed)" in stored_sentence(driver.state.open_incidents[0])


@pytest.mark.slow
@pytest.mark.parametrize("empty", [{"peers": []}, {"peers": None}, {}])
def test_peer_stays_removed_for_any_empty_list_encoding(empty: dict[str, Any]) -> None:
    driver = SpecDriver(peers=["node2"])
    driver.frame(GATEWAY, "peer_change", {"event_type": "removed", "peer_id": "node2"})
    del driver.data["peers"]
    driver.data |= empty
    driver.run(60)
    assert list(driver.state.members) == ["node1"]


def test_node_without_peer_list_is_shown_but_not_healthy() -> None:
    driver = ReducerDriver(GATEWAY)
    for _period in range(3):
        driver.frame(GATEWAY, "status", {key: value for key, value in EXAMPLES["status"].items() if key != "peers"})
        driver.wait(5)
    assert driver.state.health.level == Health.UNKNOWN
    assert driver.state.health.headline == "node1 is leader, term 5"


@pytest.mark.parametrize(
    "deletion",
    [
        None,
        {},
        {"request_count": None},
        {"request_count": {"type": "gauge", "value": None}},
        {"request_count": {"type": "gauge", "value": "NaN"}},
    ],
)
def test_null_deletes_a_metric_and_empty_data_deletes_none(deletion: object) -> None:
    driver = SpecDriver()
    driver.frame(GATEWAY, "custom_metrics", EXAMPLES["custom_metrics"])
    assert types(driver.frame(GATEWAY, "custom_metrics", deletion)) == ["custom_metrics"]
    metrics = driver.observer(GATEWAY).report.metrics
    assert metrics is not None
    assert list(metrics.value.metrics) == ([] if deletion else ["request_count"])


def test_topics_that_stay_silent_are_not_requested_over_rest() -> None:
    driver = SpecDriver()
    driver.run(120)
    assert not messages_to_poll(driver.state, driver.observer(GATEWAY), driver.now_ns)


def test_messages_before_the_first_status_are_drawn() -> None:
    driver = ReducerDriver(GATEWAY)
    for message_type in ("latency", "custom_metrics"):
        driver.frame(GATEWAY, message_type, EXAMPLES[message_type])
    assert {key.name for key in driver.series.keys()} > {"append_entries", "request_count"}  # noqa: SIM118 - no mapping


def test_commit_rate_continues_after_the_node_steps_down() -> None:
    driver = SpecDriver()
    driver.run(10)
    driver.data |= {"state": "Follower", "leader": "node2", "term": 6}
    driver.run(30)
    (series,) = (series for key, series in driver.series.items() if key.kind == "commit_rate")
    assert series.last_s == driver.now_ns / NS - 5
