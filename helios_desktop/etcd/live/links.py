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
_BEAT_BYTES: Final = {"3.5": 60, "3.6": 40, "3.7": 4}
"""Size of one link heartbeat in bytes, by etcd version.

The sizes are internal to etcd, so links are not counted for other versions. Those of 3.5 and 3.6 were measured. That of
3.7 follows from `rafthttp/stream.go`: each of a link's two streams sends a message in which only the type is set.
"""
_JITTER_NS: Final = 3 * NS // 10
_MAX_INTERVAL_NS: Final = 5 * NS
"""Longest interval between two metrics scrapes that is usable for counting working peer links.

A longer interval would not reflect the links' current state. The limit is raised if polling is slow.
"""
_KEPT_INTERVALS: Final = 6
_SUCCESSIVE_NS: Final = range(20 * NS, 70 * NS)
"""Expected time between two consecutive updates of a peer's round-trip time.

etcd has two probers that each publish every 30 s. A value that arrives sooner than this range is ignored, since it may
be the other prober's result for the same round. A value that arrives later is used, but not as a consecutive update.
"""
_FIRST_SHARE: Final = 1 / 16
"""Worst-case ratio of etcd's first published round-trip time to the true value.

etcd publishes a moving average that starts at 0, and reaches 1/8 of the true value after one probe. If only one of
etcd's two probers has run, that is halved to 1/16.
"""
_ROUNDING_MS: Final = 0.002


class LinkBytes(Struct, frozen=True, gc=False):
    """Number of heartbeat bytes received from peers between two metrics scrapes.

    The first scrape was no later than `since_ns`, and the second no earlier than `until_ns`.
    """

    since_ns: EpochNs
    until_ns: EpochNs
    received: int


def with_interval(intervals: Sequence[LinkBytes], new: LinkBytes, period_ns: int = 0) -> tuple[LinkBytes, ...]:
    """Return the most recent scrape intervals with `new` appended.

    If `new` is too long to reflect the peer links' current state, all intervals are discarded. The limit is one second
    more than the scrape period (`period_ns`), but at least `_MAX_INTERVAL_NS`.
    """
    is_recent = new.until_ns - new.since_ns <= max(_MAX_INTERVAL_NS, period_ns + NS)
    return (*intervals[1 - _KEPT_INTERVALS :], new) if is_recent else ()


def count_links(intervals: Sequence[LinkBytes], version: str, peers: int) -> tuple[int, int] | tuple[None, None]:
    """Estimate the number of working peer links from the heartbeat bytes received.

    Returns:
        `(count, since_ns)`, meaning that at most `count` links have worked continuously since `since_ns`. Both are None
        if there are no peers, there is too little data, or the version's heartbeat size is unknown.
    """
    size = beat_bytes(version)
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
    heartbeats = beats * (beat_bytes(version) or max(_BEAT_BYTES.values()))
    return sum(max(0, sent - heartbeats) for sent in scrape.by_member(SENT).values())


def next_round_trip(
    known: Sourced[PeerRoundTrip] | None, ms: float, observation: Observation
) -> Sourced[PeerRoundTrip]:
    """Return a peer's round-trip time, updated with a newly scraped value.

    An unchanged value is ignored, because etcd keeps publishing the last value when a link is down. A value that
    arrives too soon after the previous update is ignored too (see `_SUCCESSIVE_NS`).

    Args:
        known: The previous result for this peer, or None for the first value.
        ms: The scraped round-trip time, in milliseconds.
        observation: The observation that contains the scraped metrics.
    """
    if known is None:
        return Sourced(PeerRoundTrip(ms, 0, ms / _FIRST_SHARE, observation.received_ns), observation)
    passed_ns = observation.received_ns - known.at_ns
    if passed_ns < _SUCCESSIVE_NS.start or abs(ms - known.value.ms) <= _ROUNDING_MS:
        return known
    before_ms = known.value.ms if passed_ns in _SUCCESSIVE_NS else 0
    return Sourced(PeerRoundTrip(ms, before_ms, min(ms, known.value.usual_ms), known.value.first_ns), observation)


def beat_bytes(version: str) -> int:
    """Return the size of one link heartbeat, or 0 if it is unknown for this etcd version."""
    return _BEAT_BYTES.get(".".join(version.split(".")[:2]), 0)
