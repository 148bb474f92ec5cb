"""Tests for naming the monitored nodes that cannot write."""

from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.core.diagnosis.incidents.rows import incident_row
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.timeline.fault_rows import rows_of_incident
from helios_desktop.core.timeline.historical_health import fault_phrases
from helios_desktop.core.timeline.incident_description import describe_incident
from tests.core.diagnosis.health.outages import lose_etcd_majority
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.incidents import incident_of, stored_sentence
from tests.support.reducer_driver import STOPPED, replay_capture, three_node_driver


def test_incident_names_the_same_node_as_the_headline(captures: Path) -> None:
    state = replay_capture(captures / "no_quorum_candidate_loop.jsonl", until_s=30).state
    (incident,) = state.open_incidents
    record = incident_row(incident, state.now_ns, is_open=True)

    assert state.health.headline == "node-2 has no leader"
    assert describe_incident(incident, state, UTC).title == "node-2 has no leader"
    assert record.sentence == stored_sentence(incident) == "node-2 has no leader."
    assert next(rows_of_incident(record)).subject == "node-2 has no leader."
    assert list(fault_phrases(incident.faults)) == ["node-2 had no leader"]
    assert incident.nodes == ()  # the node is not blamed


@pytest.mark.parametrize(
    ("observed", "sentence"),
    [
        pytest.param(("n1", "n2"), "n1 and n2 have no leader.", id="several"),
        pytest.param((), "The monitored nodes have no leader.", id="old recording"),
    ],
)
def test_title_uses_a_plural_verb(observed: tuple[str, ...], sentence: str) -> None:
    assert stored_sentence(incident_of("no_quorum_seen", detail="no leader", observed=observed)) == sentence


def test_nodes_that_are_down_cannot_have_a_quorum() -> None:
    driver = three_node_driver()
    driver.beat_with_contacts()
    for node in ("node1", "node2"):
        driver.frame(node, "error", STOPPED)
        driver.phase(node, Phase.BACKOFF, Cause.REFUSED)

    for term in range(2, 8):
        driver.wait(5)
        driver.status("node3", "Candidate", term, leader="")

    assert driver.state.health.text == "node3 has no leader. node1 and node2 are down. Writes are probably stopped."
    (incident,) = driver.state.open_incidents
    assert incident.text() == "writes are probably stopped: node1 and node2 are down"


@pytest.mark.parametrize(("cause", "is_probable"), [(Cause.REFUSED, True), (Cause.TIMEOUT, False)])
def test_header_and_outage_have_one_verdict(cause: Cause, is_probable: bool) -> None:
    cluster = FakeEtcdCluster()
    lose_etcd_majority(cluster, cause)
    cluster.run(30)

    (outage,) = cluster.state.outages
    assert ("Writes are probably stopped." in cluster.state.health.text) is is_probable
    assert outage.is_probable is is_probable
    assert outage.is_proved_locally
