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
_STUCK_INDEX_S: Final = REPORT_S + 5
"""Time until two of a member's statuses have the same commit index, while those of its peers rise."""
_SILENT_KINDS: Final = (*NEW_PROCESS_KINDS, "freeze")
_DEAF_KINDS: Final = ("partition", "drop_received")


@dataclass(frozen=True)
class Visibility:
    """A run's ground truth and monitoring coverage.

    Attributes:
        truth: The faults and outages, whether observable or not.
        watched: The members whose gateways the monitor connects to.
        leaders: The leader in each second that had one.
        led_members: In each second, the running members that name a leader, which may be themselves.
        reports_peers: Whether a leader or a candidate reports which peers respond.
    """

    truth: SequenceTruth
    watched: frozenset[str]
    leaders: Mapping[int, str]
    led_members: Mapping[int, frozenset[str]]
    reports_peers: bool

    def marked(self) -> SequenceTruth:
        """Return the ground truth with `is_visible`, `hidden_s`, `looks_idle` and `blind_s` filled in."""
        truth = self.truth
        faults = (
            replace(fault, is_visible=self._shows_fault(fault), hidden_s=self._hidden_seconds(fault))
            for fault in truth.faults
        )
        outages = (
            replace(outage, is_visible=self._shows_outage(outage), looks_idle=self._looks_idle(outage))
            for outage in truth.outages
        )
        return replace(
            truth,
            faults=tuple(faults),
            outages=tuple(outages),
            blind_s=tuple(at for at in self._seconds(Period(0, truth.end)) if not self._witnesses(at)),
        )

    def _seconds(self, period: Period) -> range:
        return range(round(period.since), round(min(self.truth.end, period.until)))

    def _witnesses(self, at: float) -> set[str]:
        """Return the members that take part in the cluster, and report to the monitor."""
        silent = (fault for fault in self.truth.faults if fault.kind in LOST_KINDS)
        return set(self.watched) - {item.node for item in silent if item.since <= at < item.until}

    def _has_commits(self, at: float) -> bool:
        return not any(outage.since <= at < outage.until for outage in self.truth.outages)

    def _led_reporters(self, at: int) -> frozenset[str]:
        return self.watched & self.led_members.get(at, frozenset())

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
            return bool(self._witnesses(at)) and (
                fault.kind in _SILENT_KINDS or (fault.kind in _DEAF_KINDS and self._has_commits(at))
            )

        def is_shown(at: int) -> bool:
            others = self._witnesses(at) - {fault.node}
            leader = {self.leaders.get(at)}
            return bool(others & leader if self._has_commits(at) else others)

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

    def _hidden_seconds(self, fault: TrueFault) -> tuple[int, ...]:
        """Return the seconds in which a member that still names a leader looks healthy without peer reports.

        Lost replies never show. Lost requests show only once the others have committed without the member.
        """
        if self.reports_peers or fault.kind not in ("drop_sent", *_DEAF_KINDS):
            return ()

        def is_hidden(at: int) -> bool:
            is_led = any(fault.node in self._led_reporters(second) for second in range(at - REPORT_S, at + 1))
            behind_s = sum(map(self._has_commits, range(round(fault.since), at)))
            return is_led and (fault.kind == "drop_sent" or behind_s <= _STUCK_INDEX_S)

        return tuple(filter(is_hidden, range(round(fault.since), round(fault.until) + 1)))

    def _looks_idle(self, outage: Period) -> bool:
        """Return whether a quorum could have had a leader, for all that a plain server shows, except briefly."""
        unwatched_count = self.truth.nodes - len(self.watched)

        def is_evident(at: int) -> bool:
            led_count = len(self._led_reporters(at))
            return not led_count or 2 * (led_count + unwatched_count) <= self.truth.nodes

        return not self.reports_peers and sum(map(is_evident, self._seconds(outage))) <= _OUTAGE_S
