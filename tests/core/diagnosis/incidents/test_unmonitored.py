"""Tests for the wording of incidents that took place while the monitor was asleep or not running."""

from datetime import UTC

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.rows import incident_row
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import EndReason, Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.timeline.incident_description import describe_incident
from helios_protocol.timestamps import DAY_NS, NS
from tests.support.incidents import incident_of

RESTART_NS = DAY_NS - 3_600 * NS
RETURN_NS = DAY_NS + 8 * 3_600 * NS
UNSEEN = {"is_past": True, "is_begin_seen": False, "is_unmonitored": True}


def restart(**fields: object) -> Incident:
    return incident_of("stopped", ["node1"], RESTART_NS, RESTART_NS, ending=EndReason.RESTARTED, **UNSEEN | fields)


def restart_and_removal() -> Incident:
    incident = restart()
    removal = replace(
        incident.main,
        cause="membership_change",
        node="",
        since_ns=RETURN_NS,
        until_ns=RETURN_NS,
        severity=Severity.NOTICE,
        ending=EndReason.RECOVERED,
        detail="node3 was removed",
    )
    return replace(incident, faults=(incident.main, removal))


@pytest.mark.parametrize("unknown_s", [0, 30])
def test_impact_is_unknown_despite_later_writes(unknown_s: int) -> None:
    impact = describe_incident(restart(wrote=True, unknown_s=unknown_s), ClusterState(), UTC).impact

    assert (impact.what, impact.more) == ("Unknown.", "The cluster was not being monitored.")


def test_impact_of_a_restart_found_afterwards_is_unknown() -> None:
    incident = restart(wrote=True, is_unmonitored=False)

    assert describe_incident(incident, ClusterState(), UTC).impact.what == "Unknown."


def test_changes_are_named_without_an_order() -> None:
    row = incident_row(restart_and_removal(), RETURN_NS)

    assert row.sentence == "node1 restarted and node3 was removed (while not monitored)."


def test_moment_on_another_day_has_its_date() -> None:
    incident = restart()
    later = Fault(cause="slow_disk", node="node2", since_ns=RETURN_NS, until_ns=RETURN_NS + 9 * NS)
    incident = replace(incident, faults=(incident.main, later))

    description = describe_incident(incident, ClusterState(), UTC)

    assert description.period.startswith("1 Jan, 23:00:00")
    assert [description.time_text(mark.at_ns) for mark in description.marks] == ["23:00:00", "2 Jan 08:00:00"]


def restarts(*fields: dict[str, bool]) -> Incident:
    """Return an incident in which node1, node2 and so on restart a minute apart, each with its own `Fault` fields."""
    incident = restart()
    faults = []
    for number, own_fields in enumerate(fields, 1):
        until_ns = RESTART_NS + number * 60 * NS
        since_ns = until_ns if own_fields is UNSEEN else until_ns - 9 * NS
        times = {"since_ns": since_ns, "until_ns": until_ns}
        faults.append(Fault(cause="stopped", node=f"node{number}", ending=EndReason.RESTARTED, **times, **own_fields))
    return replace(incident, faults=tuple(faults))


@pytest.mark.parametrize(
    ("fields", "sentence"),
    [
        ([{}, {}, {}], "node1, node2 and node3 were down, one at a time."),
        ([UNSEEN, UNSEEN, UNSEEN], "node1, node2 and node3 restarted (while not monitored)."),
        ([UNSEEN, UNSEEN, {}], "node3 was down (+2 more events)."),
        ([{}, {}, UNSEEN], "node1 and node2 were down, one at a time (+1 more event)."),
        ([{}, {"is_begin_seen": False}], "node1 was down (+1 more event)."),
        ([{"is_end_seen": False}, {}], "node1 was down (+1 more event)."),
    ],
)
def test_rolling_restart_needs_an_observed_order(fields: list[dict[str, bool]], sentence: str) -> None:
    assert incident_row(restarts(*fields), RETURN_NS).sentence == sentence


def test_one_overlap_is_no_rolling_restart() -> None:
    incident = restarts({}, {}, {})
    first, second, third = incident.faults
    incident = replace(incident, faults=(first, replace(second, until_ns=third.until_ns), third))

    assert "one at a time" not in incident_row(incident, RETURN_NS).sentence


def test_watched_downtime_is_not_called_a_mere_restart() -> None:
    incident = restarts(UNSEEN, {})
    incident = replace(incident, faults=tuple(replace(fault, node="node1") for fault in incident.faults))

    assert incident_row(incident, RETURN_NS).sentence == "node1 was down."
