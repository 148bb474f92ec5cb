"""How well the leader's requests to its followers work.

The counters of a leader cover its whole life, so only their difference between two reports says something about the
present. Its times cover the last hundred requests (wire.md §3.5), so they cannot be combined with the counters.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise, takewhile
from typing import Final, NamedTuple

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.member_report import RequestCounts, Role
from helios_desktop.core.model.observation import Observation
from helios_protocol.timestamps import NS, EpochNs

_SLOW_MS: Final = 250.0
"""The limit is the same as for a slow log sync, which a round trip includes.

Healthy Go nodes on a busy machine often exceeded 100 ms.
"""
_TIMES_FASTEST: Final = 4  # our choice: relative to the link's best time, so that distance alone is not slow
_ALWAYS_SLOW_MS: Final = 350.0
"""A shorter round trip can be normal between continents, so we count it only if the link was much faster."""
LASTS_NS: Final = 5 * NS // 2
"""Round trips must be slow, or requests must work again, for this long. We chose it to ignore single spikes."""
_HALF_OF_SAMPLES: Final = 50
_MIN_SLOW: Final = 2  # a busy leader sends a hundred requests during a single stall
_MAX_DELAY_NS: Final = 10 * NS  # our choice: the time with a heartbeat of 200 ms, and no writes
_MIN_LOSSY: Final = 4
"""We chose this because in a short cut, only the intervals at the two ends have both successful and failed requests."""


class Interval(NamedTuple):
    """The leader's requests to one follower between two reports.

    Attributes:
        since_ns: The time of the earlier report.
        at_ns: The time of the later report.
        answered: How many requests were answered in between.
        failed: How many requests failed in between.
        typical_ms: The typical round trip of the last hundred requests; 0 if unknown.
        is_slow: Whether `typical_ms` counts as slow for this link.
        latest_report: The leader's most recent report on the link, as evidence for a finding.
    """

    since_ns: EpochNs
    at_ns: EpochNs
    answered: int
    failed: int
    typical_ms: float
    is_slow: bool
    latest_report: Observation

    @property
    def delay_ns(self) -> int:
        """How long `typical_ms` takes to reflect a change in latency: the time for 50 of its 100 requests."""
        return min(_MAX_DELAY_NS, _HALF_OF_SAMPLES * (self.at_ns - self.since_ns) // max(1, self.answered))


Links = Mapping[str, Sequence[Interval]]


def find_intervals(evidence: Evidence, leader: str | None, members: Mapping[str, MemberHealth]) -> Links:
    """Return the recent request statistics of the leader's links.

    Args:
        evidence: The valid reports.
        leader: The current leader, if known.
        members: The health of each member, by id. Lost members are left out.

    Returns:
        The intervals by follower id, oldest first. Empty without a leader that reports its requests.
    """
    if leader not in evidence.valid_observers:
        return {}
    observer = evidence.valid_observers[leader]
    contacts = evidence.contact_report(observer)
    role = observer.report.role
    if contacts is None or role is None or role.value is not Role.LEADER:
        return {}

    links = {}
    for peer, contact in contacts.value.items():
        counts = contact.counts
        if len(counts) > 1 and peer in members and not members[peer].is_lost:
            since_ns = max([role.at_ns, *_absences_ns(evidence, peer)])
            links[peer] = [
                _interval(old, new, contacts.observation) for old, new in pairwise(counts) if old.at_ns >= since_ns
            ]
    return {peer: intervals for peer, intervals in links.items() if intervals}


def _absences_ns(evidence: Evidence, peer: str) -> Iterator[int]:
    """Yield times until which requests failed because the member was away."""
    yield from (change.at_ns for change in evidence.state.changes if change.node == peer)
    if peer in evidence.valid_observers:
        yield evidence.valid_observers[peer].freshness.steady_ns or 0


def _interval(old: RequestCounts, new: RequestCounts, latest_report: Observation) -> Interval:
    answered = new.answered - old.answered
    typical_ms = new.typical_ms if answered else 0
    threshold_ms = max(_SLOW_MS, min(_TIMES_FASTEST * new.fastest_ms, _ALWAYS_SLOW_MS))
    return Interval(
        since_ns=old.at_ns,
        at_ns=new.at_ns,
        answered=answered,
        failed=new.failed - old.failed,
        typical_ms=typical_ms,
        is_slow=threshold_ms <= typical_ms < math.inf,
        latest_report=latest_report,
    )


def slow_intervals(intervals: Sequence[Interval]) -> Sequence[Interval]:
    """Return the trailing slow intervals, if they are at least two and cover `LASTS_NS`; otherwise an empty sequence.

    Args:
        intervals: The intervals of one follower from `find_intervals`, oldest first.
    """
    slow = list(takewhile(lambda interval: interval.is_slow, reversed(intervals)))[::-1]
    return slow if len(slow) >= _MIN_SLOW and slow[-1].at_ns - slow[0].since_ns >= LASTS_NS else ()


def is_fast(intervals: Sequence[Interval], below_ms: float) -> bool:
    """Return whether the typical round trip of a link is known to be below `below_ms` in the last two intervals.

    `intervals` are one follower's, from `find_intervals`. With fewer than 50 responses in total, the median is not
    current, and the result is False.
    """
    is_current = sum(interval.answered for interval in intervals) >= _HALF_OF_SAMPLES
    return is_current and all(0 < interval.typical_ms < below_ms for interval in intervals[-_MIN_SLOW:])


def lossy_intervals(intervals: Sequence[Interval]) -> Sequence[Interval]:
    """Return the intervals with failed requests if a link shows packet loss; otherwise an empty sequence.

    `intervals` are one follower's, from `find_intervals`. At least four must have both failures and responses, and the
    last failure must be less than `LASTS_NS` before the end of the last interval.
    """
    failing = [interval for interval in intervals if interval.failed > 0]
    is_lossy = sum(interval.answered > 0 for interval in failing) >= _MIN_LOSSY
    return failing if is_lossy and intervals[-1].at_ns - failing[-1].at_ns < LASTS_NS else ()


def failed_share(intervals: Sequence[Interval]) -> float:
    """Return the share of the requests in all intervals that failed, from 0 to 1; 0 if there were no requests."""
    failed = sum(interval.failed for interval in intervals)
    return failed / max(1, failed + sum(interval.answered for interval in intervals))
