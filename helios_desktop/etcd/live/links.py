"""Counts the working links between etcd members, from the bytes of their heartbeats, and keeps their round trips. Pure.

Each link has a heartbeat of its own every 5/3 s, whatever Raft does. The metrics count those of all links together.
`etcd_network_active_peers` is no substitute: it stays the same through a partition.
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
"""The size is internal to etcd, so links are counted only for the versions that were measured."""
_JITTER_NS: Final = 3 * NS // 10
_MAX_INTERVAL_NS: Final = 5 * NS
"""A longer interval says too little about the present, unless all are that long."""
_KEPT_INTERVALS: Final = 6
_SUCCESSIVE_NS: Final = range(20 * NS, 70 * NS)
"""Round trips are published every 30 s, by two probers that can fall into different scrapes."""
_FIRST_SHARE: Final = 1 / 16
"""The average begins at 0, and each probe adds an eighth. One of the two probers may have had none yet."""
_ROUNDING_MS: Final = 0.002


class LinkBytes(Struct, frozen=True, gc=False):
    """The bytes of link heartbeats that arrived between two scrapes, which is at least this time."""

    since_ns: EpochNs
    until_ns: EpochNs
    received: int


def with_interval(intervals: Sequence[LinkBytes], new: LinkBytes, period_ns: int = 0) -> tuple[LinkBytes, ...]:
    """Return the last intervals, with the next one. `period_ns` is that of the scrapes, if it is known."""
    is_recent = new.until_ns - new.since_ns <= max(_MAX_INTERVAL_NS, period_ns + NS)
    return (*intervals[1 - _KEPT_INTERVALS :], new) if is_recent else ()


def count_links(intervals: Sequence[LinkBytes], version: str, peers: int) -> tuple[int, int] | tuple[None, None]:
    """Return how many links at most have worked all the time, and since when; None if that is unknown."""
    size = _beat_bytes(version)
    if not size or not peers:
        return None, None

    # With more peers it takes longer until a missing link outweighs one additional beat of each of the others.
    needed = min(max(peers, 2), 4)
    received = 0
    for interval in reversed(intervals):
        received += interval.received
        beats = (intervals[-1].until_ns - interval.since_ns - _JITTER_NS) // _BEAT_NS
        if beats >= needed:
            return min(peers, received // (size * beats)), interval.since_ns
    return None, None


def raft_bytes(scrape: Scrape, version: str) -> int:
    """Return how many bytes a member has sent to its peers beyond what the heartbeats of its links can explain."""
    beats = (round((scrape.interval_ms or 0) * 1e6) + _JITTER_NS) // _BEAT_NS + 1
    heartbeats = beats * (_beat_bytes(version) or max(_BEAT_BYTES.values()))
    return sum(max(0, sent - heartbeats) for sent in scrape.by_member(SENT).values())


def next_round_trip(
    known: Sourced[PeerRoundTrip] | None, ms: float, observation: Observation
) -> Sourced[PeerRoundTrip]:
    """Return what is known after a member has published a round trip. On a link that is cut, it repeats the last."""
    if known is None:
        return Sourced(PeerRoundTrip(ms, 0, ms / _FIRST_SHARE, observation.received_ns), observation)
    passed_ns = observation.received_ns - known.at_ns
    if passed_ns < _SUCCESSIVE_NS.start or abs(ms - known.value.ms) <= _ROUNDING_MS:
        return known
    before_ms = known.value.ms if passed_ns in _SUCCESSIVE_NS else 0
    return Sourced(PeerRoundTrip(ms, before_ms, min(ms, known.value.usual_ms), known.value.first_ns), observation)


def _beat_bytes(version: str) -> int:
    return _BEAT_BYTES.get(".".join(version.split(".")[:2]), 0)
