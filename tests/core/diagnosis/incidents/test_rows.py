"""Tests for the time and length of an incident's line in a list."""

from datetime import UTC

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.rows import episode_rows, incident_row
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.incident_description import describe_incident
from helios_protocol.timestamps import NS

OUTAGE = Outage(TimeBounds(400 * NS, 405 * NS), lasted_until_ns=441 * NS, ended_ns=446 * NS)


def stops(*periods_s: tuple[int, int | None], outages: tuple[Outage, ...] = ()) -> Incident:
    """Return an incident in which a different node is down in each period."""
    faults = tuple(
        Fault(
            cause="stopped",
            node=f"node{number}",
            since_ns=since_s * NS,
            until_ns=None if until_s is None else until_s * NS,
            severity=Severity.WARNING,
        )
        for number, (since_s, until_s) in enumerate(periods_s, start=1)
    )
    is_closed = all(fault.until_ns for fault in faults)
    return Incident(subject="health", opened_ns=100 * NS, faults=faults, outages=outages, is_closed=is_closed)


@pytest.mark.parametrize("is_open", [True, False])
@pytest.mark.parametrize(("until_s", "duration"), [(446, "36 to 46 s"), (None, "at least 36 s")])
def test_outage_line_has_the_outage_time_and_length(until_s: int | None, duration: str, is_open: bool) -> None:
    outage = OUTAGE if until_s else replace(OUTAGE, ended_ns=None)
    row = incident_row(stops((100, until_s), (400, until_s), outages=(outage,)), 446 * NS, is_open=is_open)

    for line in (row, *episode_rows(row)):
        assert line.sentence.startswith("Writes")
        assert (line.at_ns, plain_numbers(line.duration)) == (405 * NS, duration)


def test_outage_line_keeps_the_incident_totals() -> None:
    row = incident_row(stops((100, 446), (400, 446), outages=(OUTAGE,)), 446 * NS)

    assert (row.incident.since_ns, row.duration_ns, row.shortest_ns) == (100 * NS, 346 * NS, 346 * NS)


@pytest.mark.parametrize(
    ("first_s", "second_s", "in_list", "in_panel"),
    [
        ((100, 149), (100, 149), "49 s", "for 49 s"),
        ((100, 149), (104, 145), "up to 49 s", "for up to 49 s"),
        ((100, 149), (100, 148), "up to 49 s", "for up to 49 s"),
        ((100, None), (100, None), "50 s", "(50 s so far)"),
        ((100, None), (104, None), "up to 50 s", "(up to 50 s so far)"),
    ],
)
def test_shared_length_is_exact_only_if_true_of_each(
    first_s: tuple[int, int | None], second_s: tuple[int, int | None], in_list: str, in_panel: str
) -> None:
    incident = stops(first_s, second_s)
    state = ClusterState(now_ns=150 * NS, open_incidents=() if incident.is_closed else (incident,))

    assert plain_numbers(incident_row(incident, state.now_ns, is_open=True).duration) == in_list
    assert plain_numbers(describe_incident(incident, state, UTC).duration) == in_panel
