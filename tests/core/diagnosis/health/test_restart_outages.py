"""Tests for outages in which a node restarts more than once."""

import pytest

from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster, address_of
from tests.replays.sequences.plan import random_faults
from tests.replays.simulation.sequence import SequenceRun, random_setup
from tests.support.reducer_driver import THREE


@pytest.mark.slow
def test_minimum_duration_excludes_a_brief_recovery() -> None:
    """A single node behind a sidecar restarts, leads for 4 s, and is then down for 11 s."""
    recording = SequenceRun(3, random_setup(3), lambda nodes: list(random_faults(3, nodes)[:2])).record()

    history = recording.history()

    (outage,) = history.incidents[0].outages
    assert 8 < outage.shortest_s <= recording.truth.outages[-1].length_s <= outage.longest_s
    assert any(alert.text.startswith("Writes were stopped") for alert in history.sent())


@pytest.mark.slow
@pytest.mark.parametrize(
    ("sessions", "verb"), [((2, 2, 2), "stopped"), ((3, 2, 2), "stopped"), ((3, 3, 2), "probably stopped")]
)
def test_outage_is_hedged_if_a_quorum_ran_unobserved(sessions: tuple[int, ...], verb: str) -> None:
    cluster = FakeSpecCluster()
    for node in THREE:
        cluster.frame(address_of(node), "uptime", {"current_uptime": "86400s", "total_sessions": 1})
    cluster.writes = 0
    cluster.fail(THREE)
    cluster.run(60)

    cluster.reconnect(THREE)
    for node, count in zip(THREE, sessions, strict=True):
        cluster.frame(address_of(node), "uptime", {"current_uptime": "1s", "total_sessions": count})
    cluster.run(15)

    assert [outage.verb for outage in cluster.state.outages] == [verb]
    assert cluster.state.outages[0].is_serious
