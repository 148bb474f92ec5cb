"""Tests for the incident lifecycle. Rules are tested separately."""

import pytest

from helios_desktop.core.diagnosis.incidents.rows import incident_rows, open_rows
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import STATUS_PERIOD_S, Cause, Phase
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from tests.core.cluster.reporting import monitored_driver, report
from tests.support.reducer_driver import NS, STOPPED, THREE, ReducerDriver, types


def stop(driver: ReducerDriver, node: str, leader: str = "node1", term: int = 1) -> None:
    driver.frame(node, "error", STOPPED)
    report(driver, leader, term, lost=(node,), reporting=tuple(other for other in THREE if other != node))


def incidents(driver: ReducerDriver) -> list[Incident]:
    return [row.incident for row in incident_rows(driver.events, open_rows(driver.state, driver.now_ns))]


@pytest.mark.slow
def test_stopped_member_is_one_incident_until_it_is_back() -> None:
    driver = monitored_driver(*THREE)
    stopped_ns = driver.now_ns
    stop(driver, "node3")
    (open_incident,) = driver.state.open_incidents
    assert open_incident.cause == "stopped"
    assert open_incident.nodes == ("node3",)
    assert open_incident.severity == Severity.WARNING
    assert stopped_ns - STATUS_PERIOD_S * NS <= open_incident.since_ns <= stopped_ns
    for _report in range(5):
        report(driver)
    (closed_incident,) = incidents(driver)
    assert closed_incident.key == open_incident.key
    assert (closed_incident.until_ns is None) is False
    assert closed_incident.outage is None
    assert not driver.state.open_incidents


@pytest.mark.slow
def test_incident_is_not_resolved_without_reports() -> None:
    driver = monitored_driver(*THREE)
    stop(driver, "node3")
    for node in THREE:
        driver.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(180)
    assert [incident.node for incident in driver.state.open_incidents] == ["node3"]
    assert "incident_resolved" not in types(driver.events)


@pytest.mark.slow
def test_incident_that_comes_back_soon_continues() -> None:
    driver = monitored_driver(*THREE)
    stop(driver, "node3")
    report(driver)
    report(driver)
    stop(driver, "node3")
    (incident,) = incidents(driver)
    assert len(incident.faults) == 2
    assert incident.until_ns is None


@pytest.mark.slow
def test_election_belongs_to_the_incident_of_the_lost_leader() -> None:
    driver = monitored_driver(*THREE)
    stop(driver, "node1", "node2", 2)
    (incident,) = driver.state.open_incidents
    assert incident.cause == "stopped"
    assert incident.main.was_leader is True
    assert incident.new_leader == "node2"
    assert driver.state.outages == (incident.outage,)
    assert len(incidents(driver)) == 1


@pytest.mark.parametrize(
    ("lasted_ms", "ended_ms", "text"),
    [(1_990, 2_010, "0.9 to 2.1 s"), (1_000, 2_100, "up to 2.1 s"), (15_000, None, "at least 14 s")],
)
def test_outage_bounds_contain_true_duration(lasted_ms: int, ended_ms: int | None, text: str) -> None:
    outage = Outage(TimeBounds(0, NS), lasted_ms * 10**6, ended_ms and ended_ms * 10**6)
    assert outage.text.replace("\xa0", " ") == text


def test_longest_outage_by_upper_bound_and_certainty() -> None:
    brief = Outage(TimeBounds(0, NS), 2 * NS, 3 * NS)
    vague = Outage(TimeBounds(0, 0), 0, 20 * NS)
    certain = Outage(TimeBounds(0, NS), 16 * NS, 17 * NS)
    assert brief.weight < vague.weight < certain.weight
