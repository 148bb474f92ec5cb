"""How well the leader's requests to its followers work, and at which member the trouble is.

The counters of a leader cover its whole life, and its percentiles the last hundred requests. Only the difference
between two reports says something about the present.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import pairwise, takewhile
from typing import Final, NamedTuple

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.replication import SLOW_MS
from helios_desktop.core.model.health import MemberHealth
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.timestamps import NS

_TIMES_FASTEST: Final = 4  # our choice: relative to the link's best time, so that distance alone is not slow
_ALWAYS_SLOW_MS: Final = 350.0
"""Our choice: a shorter round trip can be normal between continents, and only counts if the link was much faster."""
LASTS_NS: Final = 5 * NS // 2
"""How long round trips must be slow, or requests must work again, to count. Our choice, to ignore single spikes."""
_MIN_LOSSY: Final = 4
"""Our choice: in a short cut, only the intervals at the two ends have both successful and failed requests."""


class Interval(NamedTuple):
    """The requests to one follower between two reports. `slow_ms` is the last round trip if that was slow, else 0."""

    since_ns: int
    at_ns: int
    answered: int
    failed: int
    slow_ms: float


class Trouble(NamedTuple):
    """Links of the leader that work badly.

    nodes:     the followers if others are fine; the leader if it has several, and all are affected; otherwise both ends
    peers:     the followers at the ends of these links
    intervals: in which they worked badly
    """

    nodes: tuple[str, ...]
    leader: str
    peers: tuple[str, ...]
    intervals: Sequence[Interval]
    shown_by: Observation

    @property
    def since_ns(self) -> int:
        """The time of the last report before the trouble began."""
        return min(interval.since_ns for interval in self.intervals)


Links = Mapping[str, Sequence[Interval]]


def find_intervals(evidence: Evidence, leader: str | None, members: Mapping[str, MemberHealth]) -> Links:
    """Return the last intervals of each follower that is not lost, oldest first. Empty if the leader reports none."""
    report = evidence.valid[leader].report if leader in evidence.valid else None
    if leader is None or report is None or report.contacts is None or report.role is None:
        return {}
    links = {}
    for peer in evidence.contacts(leader):
        counts = report.contacts.value[peer].counts
        if len(counts) > 1 and peer in members and not members[peer].is_lost:
            since_ns = max([report.role.at_ns, *_absences_ns(evidence, peer)])
            links[peer] = [
                Interval(
                    old.at_ns,
                    new.at_ns,
                    new.answered - old.answered,
                    new.failed - old.failed,
                    new.last_ms if new.answered > old.answered and _is_slow(new.last_ms, new.fastest_ms) else 0,
                )
                for old, new in pairwise(counts)
                if old.at_ns >= since_ns
            ]
    return {peer: intervals for peer, intervals in links.items() if intervals}


def _absences_ns(evidence: Evidence, peer: str) -> Iterator[int]:
    """Yield times until which requests failed because the member was away."""
    yield from (change.at_ns for change in evidence.state.changes if change.node == peer)
    if peer in evidence.valid:
        yield evidence.valid[peer].freshness.steady_ns or 0


def _is_slow(round_trip_ms: float, fastest_ms: float) -> bool:
    return round_trip_ms >= max(SLOW_MS, min(_TIMES_FASTEST * fastest_ms, _ALWAYS_SLOW_MS))


def slow_intervals(intervals: Sequence[Interval]) -> Sequence[Interval]:
    """Return the last intervals if their round trips have been slow for some time; otherwise none."""
    slow = list(takewhile(lambda interval: interval.slow_ms, reversed(intervals)))[::-1]
    return slow if len(slow) > 1 and slow[-1].at_ns - slow[0].since_ns >= LASTS_NS else ()


def lossy_intervals(intervals: Sequence[Interval]) -> Sequence[Interval]:
    """Return the intervals with failures if requests keep failing while others work; otherwise none."""
    failing = [interval for interval in intervals if interval.failed > 0]
    is_lossy = sum(interval.answered > 0 for interval in failing) >= _MIN_LOSSY
    return failing if is_lossy and intervals[-1].at_ns - failing[-1].at_ns < LASTS_NS else ()


def failed_share(intervals: Sequence[Interval]) -> float:
    """Return the share of the requests that failed, from 0 to 1."""
    failed = sum(interval.failed for interval in intervals)
    return failed / max(1, failed + sum(interval.answered for interval in intervals))


def find_trouble(
    evidence: Evidence, leader: str | None, links: Links, select: Callable[[Sequence[Interval]], Sequence[Interval]]
) -> Trouble | None:
    """Return the links in which `select` finds intervals; None without any, and while the faulty end is unknown."""
    bad = {peer: found for peer, intervals in sorted(links.items()) if (found := select(intervals))}
    if leader is None or not bad:
        return None
    intervals = [interval for peer_intervals in bad.values() for interval in peer_intervals]
    others = [links[peer] for peer in links.keys() - bad.keys()]
    # The links of a leader go bad together, but are not found to be so in the same report.
    is_fine = [
        len(peer_intervals) > 1 and not any(interval.failed or interval.slow_ms for interval in peer_intervals)
        for peer_intervals in others
    ]
    if others and not any(is_fine):
        return None
    nodes = tuple(bad) if others else (leader,) if len(bad) > 1 else tuple(sorted((leader, *bad)))
    return Trouble(nodes, leader, tuple(bad), intervals, evidence.contacts(leader)[next(iter(bad))].observation)
