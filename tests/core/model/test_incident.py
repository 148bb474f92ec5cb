"""Tests for how incidents describe their outages."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.outage import Certainty, Outage
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.timestamps import NS
from tests.support.incidents import incident_of

OUTAGE = Outage(TimeBounds(10 * NS, 11 * NS), lasted_until_ns=40 * NS, ended_ns=41 * NS)


@pytest.mark.parametrize(
    ("outage", "effect"),
    [
        (OUTAGE, "writes were stopped"),
        (replace(OUTAGE, certainty=Certainty.PROBABLE), "writes were probably stopped"),
        (replace(OUTAGE, certainty=Certainty.LOCAL), "the monitored nodes could not write"),
    ],
)
def test_effect_of_an_outage_says_how_certain_it_is(outage: Outage, effect: str) -> None:
    assert outage.effect == effect


def test_only_data_loss_outranks_outage() -> None:
    stop_incident = incident_of("stopped", ["node1"], 10 * NS, 41 * NS, outages=(OUTAGE,))
    data_loss = incident_of("data_lost", [], 41 * NS, 50 * NS)
    assert stop_incident.worst_outage.startswith("writes were stopped for 29")
    assert replace(stop_incident, faults=stop_incident.faults + data_loss.faults).worst_outage == ""
