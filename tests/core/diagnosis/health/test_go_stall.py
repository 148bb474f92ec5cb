"""The Go server's stall after a snapshot, seen from a follower and from the leader's successor."""

from typing import Any

import pytest

from helios_desktop.core.graphs.bands import outage_label
from helios_desktop.core.model.health import ClusterHealth, Writes
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.projection.history.roles import leadership_at
from helios_desktop.core.projection.history.series import SeriesKey
from helios_desktop.core.timeline.historical_health import historical_health
from tests.support.reducer_driver import NS, THREE, ReducerDriver
from tests.support.timelines import build_live_timeline


def indices(commit: int, applied: int, log_end: int) -> dict[str, Any]:
    return {"last_log": log_end, "last_log_term": 1, "commit_index": commit, "applied_index": applied}


def follow(driver: ReducerDriver, commits: range, applied: int = 0) -> list[ClusterHealth]:
    healths = []
    for commit in commits:
        fields = indices(commit, max(commit, applied), commit)
        driver.real_status("node1", indices=fields, uptime=f"{driver.now_ns // NS % 10_000 + 100}s")
        for _second in range(5):
            driver.wait(1)
            healths.append(driver.state.health)
    return healths


def test_connecting_during_the_stall_shows_no_progress() -> None:
    driver = ReducerDriver("node1")

    stalled = follow(driver, range(90, 133, 6), applied=133)

    assert not any(health.is_available or health.writes is Writes.WORKING for health in stalled)
    assert stalled[-1].headline == "The leader has probably stalled after a snapshot"
    rates = driver.series.get(SeriesKey("commit_rate", "", "value"))
    assert rates is not None
    assert not rates.values.any()
    assert follow(driver, range(140, 200, 6))[-1].headline == "node1 is receiving commits"


def test_fall_is_a_stall_although_entries_were_applied_just_before() -> None:
    driver = ReducerDriver("node1")
    follow(driver, range(100, 501, 50))

    stalled = follow(driver, range(2, 200, 50), applied=548)

    assert {finding.cause for health in stalled for finding in health.findings} == {"snapshot_stall"}
    assert Writes.WORKING not in {health.writes for health in stalled}


@pytest.mark.parametrize("statuses_per_term", [2, 10])
def test_stalled_successor_is_still_leader(statuses_per_term: int) -> None:
    driver = ReducerDriver(*THREE)

    def report(leader: str, term: int, commit: int, log_end: int, nodes: tuple[str, ...]) -> None:
        contact = {"reachable": True, "last_contact_unix": driver.now_ns // NS, "sample_count": driver.now_ns // NS}
        for node in nodes:
            peers = [{"id": peer} | ({"latency": contact} if peer in nodes else {}) for peer in THREE if peer != node]
            role = "Leader" if node == leader else "Follower"
            driver.real_status(node, role, term, indices=indices(commit, commit, log_end), peers=peers)
        driver.wait(5)

    for commit in range(100, 500, 50):
        report("node3", 1, commit, commit, THREE)
    driver.phase("node3", Phase.BACKOFF, Cause.REFUSED, 2)
    for number in range(10):
        report("node1", 2 + number // statuses_per_term, 450, 1 + 10 * number, THREE[:2])
    stalled_ns = driver.now_ns - 18 * NS

    (outage,) = driver.state.outages
    assert outage.is_leaderless
    assert outage_label(outage) == "no writes"
    leadership = leadership_at(driver.state, stalled_ns)
    assert leadership is not None
    assert leadership.leader == "node1"
    periods = build_live_timeline(driver.observations, every=1_000).periods()
    past = historical_health(driver.state, driver.now_ns - 6 * NS, periods, driver.state).health
    assert "node1 was leader. Writes were stopped." in past.text
