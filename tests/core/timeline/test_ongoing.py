"""An event happened during an incident only if the monitor saw the incident last until then."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.timeline.ongoing import was_ongoing

RESTART = Fault(cause="restarted", node="n1", since_ns=10, until_ns=50, is_past=True)
DOWN = Fault(cause="down", node="n2", since_ns=60)


def ongoing_times(*faults: Fault, is_open: bool = True, **fields: object) -> list[int]:
    incident = replace(Incident(subject="health", opened_ns=60, active_ns=80, faults=faults), **fields)
    return [at_ns for at_ns in range(0, 101, 10) if was_ongoing(incident, at_ns, is_open=is_open)]


@pytest.mark.parametrize("is_unmonitored", [False, True])
@pytest.mark.parametrize("is_open", [False, True])
def test_nothing_is_during_a_fault_that_was_found_afterwards(*, is_unmonitored: bool, is_open: bool) -> None:
    assert ongoing_times(replace(RESTART, is_unmonitored=is_unmonitored), is_open=is_open) == []


def test_earlier_restart_does_not_extend_a_watched_fault() -> None:
    assert ongoing_times(RESTART, DOWN) == [60, 70, 80, 90, 100]


def test_wait_before_closing_does_not_count() -> None:
    assert ongoing_times(replace(DOWN, until_ns=70)) == [60, 70]


def test_incident_of_an_ended_run_counts_until_it_was_last_seen() -> None:
    assert ongoing_times(DOWN, is_open=False) == [60, 70, 80]


def test_sleep_does_not_count() -> None:
    assert ongoing_times(DOWN, sleeps_ns=((65, 95),)) == [60, 100]


def test_outage_counts_from_its_latest_possible_start() -> None:
    assert ongoing_times(RESTART, outages=(Outage(TimeBounds(10, 30), 40, 40),)) == [30, 40]
