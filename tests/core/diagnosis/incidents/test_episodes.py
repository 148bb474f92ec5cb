"""Tests for dividing an incident into episodes. `test_summaries.py` has the properties."""

from datetime import UTC

from hypothesis import example, given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.diagnosis.incidents.episodes import causes_of, episode_about
from helios_desktop.core.diagnosis.incidents.impact_text import impact_of
from helios_desktop.core.diagnosis.incidents.rows import episode_rows, incident_row
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.timestamps import NS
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


@given(st.integers(-5, 5), st.sampled_from(("flapping", "stopped")))
@example(after_end_s=-1, cause="flapping")  # the election that ends the outage starts an unstable leadership
def test_later_fault_is_named_only_if_it_lost_a_node_during_the_outage(after_end_s: int, cause: str) -> None:
    outage = Outage(TimeBounds(98 * NS, 100 * NS), lasted_until_ns=109 * NS, ended_ns=110 * NS)
    down = Fault(cause="stopped", node="node2", since_ns=80 * NS, until_ns=110 * NS, severity=Severity.WARNING)
    later = Fault(cause=cause, node="node3" if cause == "stopped" else "", since_ns=(110 + after_end_s) * NS)
    incident = Incident(subject="health", opened_ns=80 * NS, faults=(down, later), outages=(outage,))
    was_lost = cause == "stopped" and later.since_ns < outage.lasted_until_ns

    assert causes_of(outage, incident.faults, incident) == ([down, later] if was_lost else [down])


def test_impact_does_not_give_a_fault_the_unknown_time_of_the_others() -> None:
    first = Fault(cause="stopped", node="node1", since_ns=100 * NS, until_ns=140 * NS, severity=Severity.WARNING)
    second = replace(first, node="node2", since_ns=150 * NS, until_ns=164 * NS)
    incident = Incident(
        subject="health", opened_ns=100 * NS, is_closed=True, faults=(first, second), wrote=True, unknown_s=25
    )
    episode = episode_about(incident, second).incident

    impact = impact_of(episode, FakeSpecCluster().state, UTC, 14 * NS, is_lasting=False)

    assert impact.sentence == "Write status partly unknown."
    assert impact.more == "Writes were confirmed for only part of the incident."
