"""Determine which faults and outages were observable through the monitored gateways."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

from tests.replays.judging.statements import Period
from tests.replays.sequences.plan import (
    LOST_KINDS,
    NEW_PROCESS_KINDS,
    REPORT_S,
    SLOW_KINDS,
    SequenceTruth,
    TrueFault,
)

_FAULT_S: Final = 10
_OUTAGE_S: Final = 12
"""A fault is observable if it lasts at least `_FAULT_S`, and an outage if it lasts longer than `_OUTAGE_S`."""
_OWN_FAULT_S: Final = 15
"""Replaces `_FAULT_S` if there are no peer reports, since detection then takes two of the member's own statuses."""
_SILENT_KINDS: Final = (*NEW_PROCESS_KINDS, "freeze")
_DEAF_KINDS: Final = ("partition", "drop_received")


@dataclass(frozen=True)
class Visibility:
    """A run's ground truth and monitoring coverage.

    Attributes:
        truth: The faults and outages, whether observable or not.
        watched: The members whose gateways the monitor connects to.
        leaders: The leader in each second that had one.
        reports_peers: Whether a leader or a candidate reports which peers respond.
    """

    truth: SequenceTruth
    watched: frozenset[str]
    leaders: Mapping[int, str]
    reports_peers: bool

    def marked(self) -> SequenceTruth:
        """Return the ground truth with `is_visible` and `blind_s` filled in."""
        truth = self.truth
        return replace(
            truth,
            faults=tuple(replace(fault, is_visible=self._shows_fault(fault)) for fault in truth.faults),
            outages=tuple(replace(outage, is_visible=self._shows_outage(outage)) for outage in truth.outages),
            blind_s=tuple(at for at in self._seconds(Period(0, truth.end)) if not self._witnesses(at)),
        )

    def _seconds(self, period: Period) -> range:
        return range(round(period.since), round(min(self.truth.end, period.until)))

    def _witnesses(self, at: float) -> set[str]:
        """Return the members that take part in the cluster, and report to the monitor."""
        silent = (fault for fault in self.truth.faults if fault.kind in LOST_KINDS)
        return set(self.watched) - {item.node for item in silent if item.since <= at < item.until}

    def _is_proved(self, fault: TrueFault) -> bool:
        """Return whether the monitor saw the member before the fault and an uptime reset afterwards."""
        is_within = fault.until + REPORT_S < self.truth.end
        moments = (fault.since - REPORT_S, fault.since - 1, fault.until + REPORT_S)
        is_seen = all(fault.node in self._witnesses(at) for at in moments)
        return fault.kind in NEW_PROCESS_KINDS and is_within and is_seen

    def _shows_fault(self, fault: TrueFault) -> bool:
        """Return whether the fault was observable.

        Only the leader reports on its peers, or every member while there is no leader. Without peer reports, a
        monitored member reveals its own fault by going silent or by not following a leader that is committing.
        """

        def shows_itself(at: int) -> bool:
            has_commits = not any(item.since <= at < item.until for item in self.truth.outages)
            return bool(self._witnesses(at)) and (
                fault.kind in _SILENT_KINDS or (fault.kind in _DEAF_KINDS and has_commits)
            )

        def is_shown(at: int) -> bool:
            others = self._witnesses(at) - {fault.node}
            leader = {self.leaders.get(at)}
            return bool(
                others if any(item.since <= at < item.until for item in self.truth.outages) else others & leader
            )

        if self.reports_peers and len(self.watched) == self.truth.nodes > 1 and fault.kind in SLOW_KINDS:
            return True
        if self.reports_peers:
            return self._is_proved(fault) or sum(map(is_shown, self._seconds(fault))) >= _FAULT_S
        is_shown_long = sum(map(shows_itself, self._seconds(fault))) >= _OWN_FAULT_S
        return self._is_proved(fault) or (fault.node in self.watched and is_shown_long)

    def _shows_outage(self, outage: Period) -> bool:
        seconds = self._seconds(outage)
        down = {fault.node for fault in self.truth.faults if fault.overlaps(outage) and self._is_proved(fault)}
        is_proved = 2 * len(down) > self.truth.nodes
        return len(seconds) > _OUTAGE_S and (is_proved or all(map(self._witnesses, seconds)))
