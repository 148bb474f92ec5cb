"""Reanalyzing a journal whose runs each numbered their connections from 0, as up to 0.12.0."""

from pathlib import Path

from msgspec.structs import replace

from helios_desktop.core.journal.files import opened
from helios_desktop.core.model.observation import ConnectionChange, Observation, Phase, connection_observation, launch
from helios_desktop.core.recordings.saving import rebuild
from tests.support.journals import NS, OBSERVER, START_NS, frame, scenario, write_journal


def old_run(start_s: int, uptime: str) -> list[Observation]:
    login = connection_observation(OBSERVER, 0, START_NS, ConnectionChange(Phase.AUTHENTICATING))
    observations = [login, *scenario(3), frame(3.5, {"type": "uptime", "data": {"current_uptime": uptime}})]
    return [replace(item, received_ns=item.received_ns + start_s * NS) for item in observations]


def test_restart_between_runs_is_found(tmp_path: Path) -> None:
    """The uptime has grown, but by less than the time between the runs."""
    source = tmp_path / "old.journal"
    write_journal(source, old_run(0, "1m0s"), [launch(START_NS + 3_600 * NS), *old_run(3_600, "20m0s")])

    rebuild(source, tmp_path / "new.helios", START_NS)

    with opened(tmp_path / "new.helios") as reader:
        events = [event for _observation, events in reader.observations_with_events(0, 1_000) for event in events]
    assert [event.node for event in events if event.type == "node_restarted"] == ["node1"]
