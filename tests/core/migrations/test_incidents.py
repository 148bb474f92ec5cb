"""Tests for migrating version 0.2.0 incidents in events and checkpoints."""

import json
from contextlib import suppress
from typing import Final

import msgspec
import pytest

from helios_desktop.core.cluster.checkpoint import MAX_STATE_BYTES, CheckpointError, restore, store
from helios_desktop.core.diagnosis.incidents.rows import incident_row
from helios_desktop.core.migrations.incidents import upgrade_body
from helios_desktop.core.model.compression import compress, decompress
from helios_desktop.core.model.event import SerializedBody, deserialize_body
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.outage import Certainty, Outage
from helios_desktop.core.model.times import TimeBounds
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.core.timeline.incident_description import describe_incident
from tests.support.reducer_driver import NS, three_node_driver

OLD: Final = {
    "subject": "node2",
    "cause": "stopped",
    "nodes": ["node2"],
    "since_ns": 10 * NS,
    "phrases": ["node2 is stopped", "node2 was stopped{duration}"],
    "outage": {"began_ns": [10 * NS, 11 * NS], "lasted_ns": 15 * NS, "ended_ns": 16 * NS},
    "outages": 3,
}
HOSTILE: Final[tuple[object, ...]] = (
    None,
    -1,
    2**63 - 1,
    10**400,
    -(10**400),
    1e308,
    "",
    "{0}",
    [],
    ["a"] * 30_000,
    {},
    {"began_ns": 1},
)


def from_event(stored: object) -> Incident:
    incident = deserialize_body(upgrade_body(SerializedBody("Incident", msgspec.Raw(json.dumps(stored)))))
    assert isinstance(incident, Incident)
    return incident


def test_summary_keeps_the_ending_and_the_count_of_outages() -> None:
    assert from_event(OLD | {"until_ns": 30 * NS, "ending": "removed"}).summary("").replace("\xa0", " ") == (
        "writes were stopped for 4.0 to 6.0 s (longest of 3): node2 was stopped for 20 s, until it was removed"
    )


@pytest.mark.slow
@pytest.mark.parametrize("key", [*OLD, "until_ns", "back_ns", "lingers_ns", "times", "ending", "severity", "faults"])
def test_malicious_value_is_rejected_or_displayable(key: str) -> None:
    state = three_node_driver().state
    checkpoint = json.loads(decompress(store(state), MAX_STATE_BYTES))
    del checkpoint["recent_findings"]
    for value in HOSTILE:
        incidents = []
        with suppress(msgspec.MsgspecError):
            incidents.append(from_event(OLD | {key: value}))
        with suppress(CheckpointError):
            restored_state = restore(
                compress(json.dumps(checkpoint | {"open_incidents": [OLD | {key: value}]}).encode(), 1)
            )
            incidents += (
                *restored_state.open_incidents,
                *apply_observation(restored_state, tick(state.now_ns + NS))[0].open_incidents,
            )
        for incident in incidents:
            assert incident_row(incident, state.now_ns).incident.record()
            assert describe_incident(incident, state, None).period


@pytest.mark.parametrize(
    ("flags", "certainty"),
    [
        ({"is_proved": True, "is_begin_seen": True, "is_probable": False}, Certainty.PROVED),
        ({"is_proved": False, "is_begin_seen": True, "earlier_ns": 0, "is_probable": True}, Certainty.PROBABLE),
        ({"is_proved": False, "is_begin_seen": True, "is_probable": False}, Certainty.LOCAL),
        ({"is_proved": False, "is_begin_seen": True}, Certainty.LOCAL),
    ],
)
def test_stored_outage_keeps_its_certainty(flags: dict[str, object], certainty: Certainty) -> None:
    outage = {"began_ns": [1, 2], "lasted_ns": 3, **flags}
    outage_json = msgspec.json.encode(outage).decode()
    fault = {"cause": "silent", "since_ns": 1, "is_probable": True, "detail": outage_json}
    incident_json = msgspec.json.encode({"subject": "health", "opened_ns": 1, "outages": [outage], "faults": [fault]})
    incident = deserialize_body(upgrade_body(SerializedBody("Incident", msgspec.Raw(incident_json))))
    assert isinstance(incident, Incident)
    assert incident.outages == (Outage(TimeBounds(1, 2), 3, certainty=certainty),)
    assert incident.main.detail == outage_json
