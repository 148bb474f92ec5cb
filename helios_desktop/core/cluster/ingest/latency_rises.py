"""Finds large rises in the guide's `latency` message, which has one average per kind of RPC.

It does not say which follower is slow, so the rule `slow_replication` cannot use it. A rise is therefore only an event:
it blames nobody, and is neither an incident nor an alert.
"""

from statistics import median
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.counter_samples import present_latency
from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.state import IntervalMean, LatencyLevel, ObserverState
from helios_desktop.core.model.event import Event, LatencyRise
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.topics import Topic

_TIMES_USUAL: Final = 10
_MIN_MS: Final = 50.0
_MIN_VALUES: Final = 3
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
    if any(peer.aggregated and peer.last_contact_unix is not None for peer in (latency.value.peers or {}).values()):
        return observer, []
    levels, events, node = dict(observer.latency_levels), [], observer.node or observer.name
    for rpc, stats in (latency.value.aggregated or {}).items():
        if stats.count and (rpc in levels or len(levels) < _MAX_RPCS):
            value_ms = observer.interval_means.get(rpc, IntervalMean()).mean_ms or stats.avg_value_ms
            level = replace(levels.get(rpc, LatencyLevel()), last_ns=observation.received_ns)
            levels[rpc], news = _next_level(level, value_ms, node, rpc)
            if news is not None:
                events.append(_event(news, observer, observation))
    return replace(observer, latency_levels=levels), events


def end_unreported_rises(observer: ObserverState, tick: Observation) -> tuple[ObserverState, list[Event]]:
    """End the latency rises of a server whose last latency no longer holds at this tick.

    Returns:
        The observer, which is the same object if no rise ended, and one event per rise that ended.
    """
    levels = observer.latency_levels
    ended = [replace(level.rise, until_ns=level.last_ns) for level in levels.values() if level.rise]
    if not ended or (present_latency(observer, tick.received_ns) and observer.traffic.topics[Topic.LATENCY].requested):
        return observer, []
    calm = {rpc: replace(level, rise=None) for rpc, level in levels.items()}
    return replace(observer, latency_levels=calm), [_event(rise, observer, tick) for rise in ended]


def _next_level(level: LatencyLevel, value_ms: float, node: str, rpc: str) -> tuple[LatencyLevel, LatencyRise | None]:
    """Return the level after a value, and its rise if there is news about that."""
    if (rise := level.rise) is None:
        is_known = len(level.usual_ms) >= _MIN_VALUES
        if not is_known or value_ms < _threshold_ms(usual_ms := median(level.usual_ms)):
            return replace(level, usual_ms=(*level.usual_ms[1 - _KEPT_VALUES :], value_ms)), None
        rise = LatencyRise(node, rpc, value_ms, usual_ms, level.last_ns)
    elif value_ms < _threshold_ms(rise.usual_ms) / 2:  # so that values near the threshold are one rise
        return replace(level, rise=None), replace(rise, until_ns=level.last_ns, is_end_seen=True)
    elif value_ms <= rise.peak_ms:
        return level, None
    rise = replace(rise, peak_ms=value_ms)
    return replace(level, rise=rise), rise


def _threshold_ms(usual_ms: float) -> float:
    return max(_MIN_MS, _TIMES_USUAL * usual_ms)


def _event(rise: LatencyRise, observer: ObserverState, observation: Observation) -> Event:
    event_type = "latency_rise" if rise.until_ns is None else "latency_rise_ended"
    return replace(inferred(event_type, observer.node or "", rise, observation, None), observer=observer.name)
