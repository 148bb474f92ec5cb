"""Infer the number of working etcd peer links from heartbeat traffic, and track their round-trip times.

Each link sends a heartbeat every 5/3 s, independently of Raft. The metrics only report the total bytes for all links.
`etcd_network_active_peers` cannot be used instead, because it does not change during a partition.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import Struct

from helios_desktop.core.model.member_report import PeerRoundTrip, Sourced
from helios_desktop.core.model.observation import Observation
from helios_desktop.etcd.live.metrics import SENT, Scrape
from helios_protocol.timestamps import NS, EpochNs

_BEAT_NS: Final = 5 * NS // 3
_BEAT_BYTES: Final = {"3.5": 60, "3.6": 40}
"""Link heartbeat size by etcd version. It is an etcd internal, so links are only counted for measured versions."""
_JITTER_NS: Final = 3 * NS // 10
_MAX_INTERVAL_NS: Final = 5 * NS
"""Maximum scrape interval that still reflects the current state. Extended if the polling period is longer."""
_KEPT_INTERVALS: Final = 6
_SUCCESSIVE_NS: Final = range(20 * NS, 70 * NS)
"""Range of intervals at which two round-trip times count as consecutive.

They are published every 30 s by two probers, whose results may land in different scrapes.
"""
_FIRST_SHARE: Final = 1 / 16
"""Smallest fraction of the true round-trip time that the first published value may show.

The moving average starts at 0 and each probe adds an eighth, but one of the two probers may not have run yet.
"""
_ROUNDING_MS: Final = 0.002


class LinkBytes(Struct, frozen=True, gc=False):
    """Link heartbeat bytes received between two scrapes, which cover at least `since_ns` to `until_ns`."""

    since_ns: EpochNs
    until_ns: EpochNs
    received: int


def with_interval(intervals: Sequence[LinkBytes], new: LinkBytes, period_ns: int = 0) -> tuple[LinkBytes, ...]:
    """Return the most recent scrape intervals with `new` appended.

    The result is empty if `new` is too long to reflect the current state of the links. `period_ns` is the scrape
    period, which raises that limit when polling is slow.
    """
    is_recent = new.until_ns - new.since_ns <= max(_MAX_INTERVAL_NS, period_ns + NS)
    return (*intervals[1 - _KEPT_INTERVALS :], new) if is_recent else ()


def count_links(intervals: Sequence[LinkBytes], version: str, peers: int) -> tuple[int, int] | tuple[None, None]:
    """Return an upper bound on the number of continuously working links, and the start of the period it covers.

    Both values are None if unknown.
    """
    size = _beat_bytes(version)
    if not size or not peers:
        return None, None

    # With more peers, it takes longer for a missing link to outweigh one extra heartbeat from each of the others.
    needed = min(max(peers, 2), 4)
    received = 0
    for interval in reversed(intervals):
        received += interval.received
        beats = (intervals[-1].until_ns - interval.since_ns - _JITTER_NS) // _BEAT_NS
        if beats >= needed:
            return min(peers, received // (size * beats)), interval.since_ns
    return None, None


def raft_bytes(scrape: Scrape, version: str) -> int:
    """Return the number of bytes that a member sent to its peers, excluding link heartbeats."""
    beats = (round((scrape.interval_ms or 0) * 1e6) + _JITTER_NS) // _BEAT_NS + 1
    heartbeats = beats * (_beat_bytes(version) or max(_BEAT_BYTES.values()))
    return sum(max(0, sent - heartbeats) for sent in scrape.by_member(SENT).values())


def next_round_trip(
    known: Sourced[PeerRoundTrip] | None, ms: float, observation: Observation
) -> Sourced[PeerRoundTrip]:
    """Update a peer's round-trip time. Ignore repeated values, which etcd keeps publishing when a link is down."""
    if known is None:
        return Sourced(PeerRoundTrip(ms, 0, ms / _FIRST_SHARE, observation.received_ns), observation)
    passed_ns = observation.received_ns - known.at_ns
    if passed_ns < _SUCCESSIVE_NS.start or abs(ms - known.value.ms) <= _ROUNDING_MS:
        return known
    before_ms = known.value.ms if passed_ns in _SUCCESSIVE_NS else 0
    return Sourced(PeerRoundTrip(ms, before_ms, min(ms, known.value.usual_ms), known.value.first_ns), observation)


def _beat_bytes(version: str) -> int:
    return _BEAT_BYTES.get(".".join(version.split(".")[:2]), 0)
