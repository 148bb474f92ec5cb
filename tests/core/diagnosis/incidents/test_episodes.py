"""Tests for dividing an incident into episodes. `test_summaries.py` has the properties."""

from helios_desktop.core.diagnosis.incidents.rows import episode_rows, incident_row
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster, address_of


def test_pause_after_a_membership_change_names_its_election() -> None:
    cluster = FakeSpecCluster()
    cluster.frame(address_of("node1"), "peer_change", {"event_type": "added", "peer_id": "node4"})
    cluster.run(15)
    cluster.elect("node2", 2)
    cluster.run(20)

    (incident,) = cluster.state.open_incidents
    _change, election = episode_rows(incident_row(incident, cluster.now_ns, is_open=True))

    assert [fault.cause for fault in incident.faults] == ["membership_change"]
    assert election.sentence.startswith("Leadership moved from node1 to node2; writes may have paused")
