"""Replay recorded lab runs with the current rules, so that rule changes can be evaluated without servers."""

import lzma
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.fault import nodes_of
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.plugins import register_plugins
from helios_protocol.timestamps import NS
from tests.replays.judging.statements import Claim, Collector, History, Row, StatedIncident, StatedOutage
from tests.replays.lab.truth import Truth, read_truth
from tests.support.files import FIXTURES
from tests.support.incidents import stored_sentence

register_plugins()

RECORDINGS: Final = FIXTURES / "lab"
SUFFIX: Final = ".json.xz"


class Run(msgspec.Struct, frozen=True):
    """A run's ground truth, with observations from the main monitor and the monitor started during the fault."""

    truth: Truth
    product: list[Observation]
    late: list[Observation]


def read_run(path: Path) -> Run:
    """Load a run from its directory or a file written by `keep`. Raise `ValueError` if the run is incomplete."""
    if not path.is_dir():
        return msgspec.json.decode(lzma.decompress(path.read_bytes()), type=Run)
    return Run(read_truth(path), read_observations(path / "product.helios"), read_observations(path / "late.helios"))


def read_observations(path: Path) -> list[Observation]:
    """Return a recording's observations, or an empty list if the file is missing."""
    if not path.exists():
        return []
    with JournalReader(path) as reader:
        return [observation for _number, observation in reader.observations()]


def keep(run: Run) -> Path:
    """Save a run in `RECORDINGS` and return its path."""
    RECORDINGS.mkdir(exist_ok=True)
    path = RECORDINGS / f"{run.truth.fault}{SUFFIX}"
    path.write_bytes(lzma.compress(msgspec.json.encode(run), preset=6 | lzma.PRESET_EXTREME))
    return path


def replay_with_history(observations: Iterable[Observation], zero_ns: int) -> tuple[list[Row], History]:
    """Like `replay`, but also return the final incidents and the alerts."""
    collector = Collector(zero_ns)
    return replay(observations, zero_ns, collector), collector.history()


def replay(observations: Iterable[Observation], zero_ns: int, collector: Collector | None = None) -> list[Row]:
    """Apply the observations and return the monitor's statements at each tick."""
    state = ClusterState()
    incident_updates: list[Incident] = []
    rows = []
    for observation in observations:
        state, events = apply_observation(state, observation)
        incident_updates += [event.body for event in events if isinstance(event.body, Incident)]
        if observation.kind is Kind.TICK:
            if collector is not None:
                collector.add_tick(state, events, observation.received_ns)
            health = state.health
            # A finding that leaves the cluster healthy is only a note.
            findings = [finding for finding in health.findings if finding.level is not Health.HEALTHY]
            rows.append(
                Row(
                    at=(observation.received_ns - zero_ns) / NS,
                    level=health.level.value,
                    writes=health.writes.value,
                    text=health.text,
                    leader=health.leader,
                    members={node: member.reachability.value for node, member in health.members.items()},
                    findings=tuple(Claim(finding.cause, finding.nodes, finding.is_probable) for finding in findings),
                    incidents=tuple(_stated(item, zero_ns) for item in (*incident_updates, *state.open_incidents)),
                )
            )
            incident_updates = []
    return rows


def _stated(incident: Incident, zero_ns: int) -> StatedIncident:
    outage = incident.outage
    stated_outage = StatedOutage.of(outage, zero_ns) if outage is not None and outage.is_proved else None
    claim = Claim(incident.cause, nodes_of(incident.alike(incident.main)), incident.main.is_probable)
    faults = tuple(Claim(fault.cause, nodes_of([fault]), fault.is_probable) for fault in incident.faults)
    is_over = incident.until_ns is not None
    return StatedIncident(
        incident.key, claim, stored_sentence(incident), is_over, incident.is_planned, stated_outage, faults
    )
