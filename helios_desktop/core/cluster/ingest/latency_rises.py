"""Finds large rises in the guide's `latency` message, which has one average per kind of RPC.

It does not say which follower is slow, so the rule `slow_replication` cannot use it. A rise is therefore only an event:
it blames nobody, and is neither an incident nor an alert.
"""

from statistics import median
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.ingest.present_values import present_latency, stats_by_rpc
from helios_desktop.core.cluster.state import IntervalMean, LatencyLevel, ObserverState
from helios_desktop.core.model.event import Event, LatencyRise
from helios_desktop.core.model.observation import Observation
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic

_TIMES_USUAL: Final = 10
_MIN_MS: Final = 50.0
_MIN_VALUES: Final = 3
_HELD_NS: Final = 15 * NS
"""Fewer values are enough if one has held for this long: a server may send its latency only when it changes."""
_ABSENT_NS: Final = 30 * NS
"""A rise ends if later messages have had no value for its kind of RPC for this long."""
_MAX_MS: Final = 1e12
_KEPT_VALUES: Final = 60
_MAX_RPCS: Final = 16
"""Raft has three kinds, but a server can invent a new one with each message."""


def track_rises(observer: ObserverState, observation: Observation) -> tuple[ObserverState, list[Event]]:
    """Compare the latency in a new message with the usual one.

    Args:
        observer: Its report has the message already.
        observation: The message.

    Returns:
        The observer with new `latency_levels`, and an event for each rise that began, has a new peak, or ended.
    """
    latency = observer.report.latency
    if latency is None or observer.connection.is_catching_up:
        return observer, []
    peers = latency.value.peers or {}
    if any(peer.aggregated and peer.last_contact_unix is not None for peer in peers.values()):
        return observer, []

    levels = dict(observer.latency_levels)
    events = []
    node = observer.node or observer.name
    for rpc, stats in stats_by_rpc(latency).items():
        level = levels.get(rpc, LatencyLevel())
        mean = observer.interval_means.get(rpc, IntervalMean())
        # An average since the start stays high long after a spike, so it cannot stand in for a missing mean.
        has_totals = mean.mean_ms is not None or (level.has_totals and mean.fits >= 0)
        value_ms = mean.mean_ms if has_totals else stats.avg_value_ms
        if not stats.count or value_ms is None or not 0 <= value_ms < _MAX_MS:
            continue
        if len({*levels, rpc}) > _MAX_RPCS:
            continue

        level, news = _next_level(level, value_ms, observation.received_ns, node, rpc)
        levels[rpc] = replace(level, last_ns=observation.received_ns, has_totals=has_totals)
        if news is not None:
            events.append(_event(news, observer, observation))
    return replace(observer, latency_levels=levels), events


def end_unreported_rises(observer: ObserverState, tick: Observation) -> tuple[ObserverState, list[Event]]:
    """End the latency rises of a server whose last latency no longer holds at this tick.

    Returns:
        The observer, which is the same object if no rise ended, and one event per rise that ended.
    """
    levels = dict(observer.latency_levels)
    events = []
    for rpc, level in observer.latency_levels.items():
        if level.rise is None:
            continue
        is_subscribed = observer.traffic.topics[Topic.LATENCY].requested
        latency = present_latency(observer, tick.received_ns) if is_subscribed else None
        if latency is None or latency.at_ns - level.last_ns > _ABSENT_NS:
            levels[rpc] = replace(level, rise=None)
            events.append(_event(replace(level.rise, until_ns=level.last_ns), observer, tick))

    if events:
        observer = replace(observer, latency_levels=levels)
    return observer, events


def _next_level(
    level: LatencyLevel, value_ms: float, now_ns: int, node: str, rpc: str
) -> tuple[LatencyLevel, LatencyRise | None]:
    """Return the level after a value, and its rise if there is news about that."""
    rise = level.rise
    if rise is None:
        min_values = 1 if now_ns - level.last_ns >= _HELD_NS else _MIN_VALUES
        usual_ms = median(level.usual_ms) if len(level.usual_ms) >= min_values else None
        if usual_ms is None or value_ms < _threshold_ms(usual_ms):
            return replace(level, usual_ms=(*level.usual_ms, value_ms)[-_KEPT_VALUES:]), None
        rise = LatencyRise(node_id=node, rpc=rpc, peak_ms=value_ms, usual_ms=usual_ms, since_ns=now_ns)
    elif value_ms < _threshold_ms(rise.usual_ms) / 2:  # so that values near the threshold are one rise
        return replace(level, rise=None), replace(rise, until_ns=now_ns, is_end_seen=True)
    elif value_ms <= rise.peak_ms:
        return level, None

    rise = replace(rise, peak_ms=value_ms)
    return replace(level, rise=rise), rise


def _threshold_ms(usual_ms: float) -> float:
    return max(_MIN_MS, _TIMES_USUAL * usual_ms)


def _event(rise: LatencyRise, observer: ObserverState, observation: Observation) -> Event:
    event_type = "latency_rise" if rise.until_ns is None else "latency_rise_ended"
    event = inferred(event_type, observer.node or "", rise, observation, before=None)
    return replace(event, observer=observer.name)
