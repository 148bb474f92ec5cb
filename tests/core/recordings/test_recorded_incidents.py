"""Incidents that were still open when a recording from another version ended without a checkpoint."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.diagnosis.incidents.faults import find_faults
from helios_desktop.core.diagnosis.incidents.rows import IncidentRow
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.recordings.recorded_incidents import all_incident_rows
from helios_protocol.timestamps import NS
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.support.reports import real_recording, record


def rows_after_upgrade(path: Path) -> list[IncidentRow]:
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE run SET fold = fold - 1")
    return all_incident_rows(path, TimeWindow())


@pytest.mark.slow
def test_upgrade_keeps_duration_and_outage(tmp_path: Path) -> None:
    outage = read_recording(RECORDINGS / "plain-leader-then-follower-killed.json.xz")
    observations = [item for item in outage.observations if item.received_ns < outage.zero_ns + 80 * NS]
    path = record(tmp_path / "cut-off.helios", observations)
    (recorded,) = all_incident_rows(path, TimeWindow())

    assert rows_after_upgrade(path) == [recorded]
    assert recorded.duration_ns > 75 * NS
    assert "stopped" in recorded.sentence


@pytest.mark.slow
def test_upgrade_keeps_recorded_diagnosis(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = real_recording(tmp_path, "plain-follower-killed-for-good")
    monkeypatch.setattr(
        "helios_desktop.core.diagnosis.incidents.grouping.find_faults",
        lambda spans: tuple(replace(fault, cause="frozen") for fault in find_faults(spans)),
    )

    (row,) = rows_after_upgrade(path)

    assert row.incident.cause == "silent"
