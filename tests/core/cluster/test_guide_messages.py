"""A single gateway that sends only what the guide describes, and some of it only once."""

from typing import Any

import pytest

from helios_desktop.core.cluster.headline import headline_since_ns
from helios_desktop.core.cluster.history.series import Stat
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.monitor.polling import messages_to_poll
from tests.core.cluster.guide import GATEWAY, Guide
from tests.core.cluster.scene import NS, Scene, types
from tests.guide_server import EXAMPLES


@pytest.mark.parametrize(
    ("fields", "headline", "detail"),
    [
        ({}, "node1 is leader in term 5", "The state of node2 and node3 is unknown. Writes work."),
        (
            {"state": "Follower", "leader": "node2"},
            "node2 is leader in term 5",
            "node1 follows it. The state of node3 is unknown. Writes work.",
        ),
        (
            {"state": "Follower", "leader": None},
            "node1 is follower in term 5",
            "The reports do not name the leader. Writes work.",
        ),
    ],
)
def test_headline_begins_with_what_is_known(fields: dict[str, Any], headline: str, detail: str) -> None:
    guide = Guide(**fields)
    guide.frame(GATEWAY, "status", guide.data | {"commit_index": 2000, "last_applied": 2000})
    guide.tick()
    health = guide.state.health
    assert (health.level, health.headline, health.detail) == (Health.UNKNOWN, headline, detail)
    assert headline_since_ns(guide.state, health) is None


def test_error_is_an_event_and_changes_nothing() -> None:
    guide = Guide()
    guide.frame(GATEWAY, "uptime", EXAMPLES["uptime"])
    before = guide.observer(GATEWAY).report
    assert types(guide.frame(GATEWAY, "error", EXAMPLES["error"])) == ["error"]
    assert guide.observer(GATEWAY).report is before
    guide.run(60)
    assert not guide.state.recent_findings
    assert guide.node("node1").uptime_ns == 88_200 * NS


def test_latency_is_valid_until_the_next_message_about_its_rpc() -> None:
    guide = Guide()
    guide.frame(GATEWAY, "latency", EXAMPLES["latency"])
    guide.run(60)
    vote = {"count": 2, "avg_value_ms": 7, "min_value_ms": 6, "max_value_ms": 8}
    guide.frame(GATEWAY, "latency", {"aggregated": {"request_vote": vote}})
    guide.run(60)
    expected: list[tuple[str, Stat, float]] = [
        ("append_entries", "avg", 2.5),
        ("append_entries", "min", 1),
        ("append_entries", "max", 10),
        ("request_vote", "avg", 7),
    ]
    for rpc, stat, value_ms in expected:
        series = guide.latency(rpc, stat)
        assert set(series.values) == {value_ms}
        assert series.last_s > guide.now_ns / NS - 5
        assert not len(series.breaks_s)


def test_latency_ends_with_the_connection() -> None:
    guide = Guide()
    guide.frame(GATEWAY, "latency", EXAMPLES["latency"])
    guide.phase(GATEWAY, Phase.BACKOFF, Cause.SERVER_CLOSED)
    guide.wait(60)
    assert len(guide.latency("append_entries", "avg")) == 1


@pytest.mark.parametrize("empty", [{"peers": []}, {"peers": None}, {}])
def test_removed_peer_stays_removed_however_go_writes_an_empty_list(empty: dict[str, Any]) -> None:
    guide = Guide(peers=["node2"])
    guide.frame(GATEWAY, "peer_change", {"event_type": "removed", "peer_id": "node2"})
    del guide.data["peers"]
    guide.data |= empty
    guide.run(60)
    assert list(guide.state.members) == ["node1"]


def test_node_that_never_lists_peers_is_shown_but_not_called_healthy() -> None:
    scene = Scene()
    scene.live(GATEWAY)
    for _period in range(3):
        scene.frame(GATEWAY, "status", {key: value for key, value in EXAMPLES["status"].items() if key != "peers"})
        scene.wait(5)
    assert (scene.state.health.level, scene.state.health.headline) == (Health.UNKNOWN, "node1 is leader in term 5")


@pytest.mark.parametrize("deletion", [None, {}, {"request_count": None}])
def test_metric_is_deleted(deletion: object) -> None:
    guide = Guide()
    guide.frame(GATEWAY, "custom_metrics", EXAMPLES["custom_metrics"])
    assert types(guide.frame(GATEWAY, "custom_metrics", deletion)) == ["custom_metrics"]
    metrics = guide.observer(GATEWAY).report.metrics
    assert metrics is not None
    assert not metrics.value.metrics


def test_topics_that_stay_silent_are_not_requested_over_rest() -> None:
    guide = Guide()
    guide.run(120)
    assert not messages_to_poll(guide.state, guide.observer(GATEWAY), guide.now_ns)


def test_messages_before_the_first_status_are_drawn() -> None:
    scene = Scene()
    scene.live(GATEWAY)
    for message_type in ("latency", "custom_metrics"):
        scene.frame(GATEWAY, message_type, EXAMPLES[message_type])
    assert {key.name for key in scene.series.keys()} == {"append_entries", "request_count"}  # noqa: SIM118 - no mapping


def test_commit_rate_continues_after_the_node_steps_down() -> None:
    guide = Guide()
    guide.run(10)
    guide.data |= {"state": "Follower", "leader": "node2", "term": 6}
    guide.run(30)
    (series,) = (series for key, series in guide.series.items() if key.kind == "commit_rate")
    assert series.last_s == guide.now_ns / NS - 5
