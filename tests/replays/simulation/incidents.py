"""Check that the detected incidents identify the simulated fault."""

from collections.abc import Collection, Iterable
from dataclasses import dataclass, fields
from itertools import pairwise
from typing import Final

from helios_desktop.core.model.event import Event
from helios_desktop.core.model.fault import Fault
from helios_desktop.core.model.incident import Incident
from tests.replays.judging import checks
from tests.replays.judging.statements import Claim

CLUSTER_CAUSES: Final = frozenset(
    {"flapping", "no_leader", "no_quorum_seen", "writes_stopped", "slow_writes", "membership_change"}
)
"""Causes that are not specific to a node."""


class FoundIncidents:
    """A monitor's detected incidents.

    final:  the latest version of each incident
    stated: every version with distinct claims
    """

    def __init__(self) -> None:
        self.final: dict[tuple[str, int], Incident] = {}
        self.stated: list[Incident] = []

    def add(self, events: Iterable[Event], ongoing: Iterable[Incident]) -> None:
        """Record the incidents in `events` and the ongoing incidents."""
        for incident in (*(event.body for event in events if isinstance(event.body, Incident)), *ongoing):
            self.final[incident.key] = incident
            if _claims(incident) not in map(_claims, self.stated):
                self.stated.append(incident)


def _claim(fault: Fault) -> Claim:
    return Claim(fault.cause, (fault.node,), fault.is_probable)


def _claims(incident: Incident) -> set[Claim]:
    return set(map(_claim, incident.faults))


@dataclass
class IncidentTally:
    """Run counts for one kind of fault. The fields after `found` count only runs with an incident.

    due:      the fault lasted long enough to require an incident
    missed:   a required incident was missing
    node:     every incident named the correct node or, for a transfer, two consecutive leaders
    cause:    every incident had the correct cause
    probably: some cause was stated with "probably"
    wrong:    a wrong cause was stated without "probably" at any time, or there was no fault
    """

    runs: int = 0
    due: int = 0
    missed: int = 0
    found: int = 0
    node: int = 0
    cause: int = 0
    probably: int = 0
    wrong: int = 0

    @property
    def is_right(self) -> bool:
        """Whether nothing is missing or wrong in a single run."""
        return not self.missed and not self.wrong and self.found == self.node == self.cause

    def add(self, other: IncidentTally) -> None:
        """Add the runs of another tally."""
        for field in fields(self):
            setattr(self, field.name, getattr(self, field.name) + getattr(other, field.name))


def judge_incidents(
    final: Collection[Incident],
    stated: Iterable[Incident],
    *,
    causes: Collection[str],
    nodes: Collection[str],
    leaders: Iterable[str] = (),
    is_due: bool,
) -> IncidentTally:
    """Compare a run's incidents with the expected causes and nodes. Empty `causes` means no incident is expected.

    leaders: each term's leader, oldest first
    """
    is_found = bool(final)
    changes = {
        f"leadership moved from {old} to {new}" if old != new else f"the cluster re-elected {new}"
        for old, new in pairwise(leaders)
    }
    # At first, the cause can be unknown. A change of the leader claims none.
    possible = {*causes, *(["unreachable"] if causes else []), *(["leader_change"] if changes else [])}

    faults = [fault for incident in final for fault in incident.faults]

    def has_right_node(fault: Fault) -> bool:
        if fault.cause == "leader_change":
            return fault.detail in changes
        return fault.cause in CLUSTER_CAUSES or not checks.healthy_members_blamed(_claim(fault), nodes)

    return IncidentTally(
        runs=1,
        due=is_due,
        missed=is_due and not is_found,
        found=is_found,
        node=is_found and all(map(has_right_node, faults)),
        cause=is_found and all(fault.cause in causes for fault in faults),
        probably=any(fault.is_probable for fault in faults),
        wrong=any(checks.is_wrong_cause(claim, possible) for incident in stated for claim in _claims(incident)),
    )
