"""Was the monitor itself late? Its ticks show that. A delay or a timeout that it measured then proves nothing."""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import MAX_SPANS, STALE_AFTER_NS, ClusterState, NoDataSpan
from helios_protocol.timestamps import NS, EpochNs

_LATE_NS: Final = NS + NS // 8
"""Ticks are a second apart. The rest is the shortest delay for which a member is blamed."""
_ASLEEP_NS: Final = 3 * NS
"""A status of etcd can arrive and expire between two ticks that are this far apart."""
_NAP_NS: Final = 30 * NS
"""What was found before a longer sleep is no news. We chose three times the delay of timers under App Nap."""


def track_lateness(state: ClusterState, now_ns: EpochNs, *, is_tick: bool) -> ClusterState:
    """Return the state advanced to the next observation, with a record of any delay or sleep of the monitor itself.

    Args:
        state: The state before the observation.
        now_ns: When the observation was received.
        is_tick: Whether the observation is a tick.
    """
    last_ns = state.now_ns
    state = replace(state, now_ns=now_ns)
    if state.last_tick is None or now_ns - state.last_tick.received_ns <= _LATE_NS:
        return state

    tick_ns = state.last_tick.received_ns
    state = replace(state, late_ns=now_ns)
    if is_tick:
        return replace(state, last_sleep=NoDataSpan(tick_ns, now_ns)) if now_ns - tick_ns > _ASLEEP_NS else state

    # After a sleep, a status can arrive before the tick that would have found the last status stale.
    spans = state.blind_spans
    is_blind = bool(spans) and spans[-1].until_ns is None
    if now_ns - last_ns > STALE_AFTER_NS and not is_blind:
        return replace(state, blind_spans=(*spans[1 - MAX_SPANS :], NoDataSpan(last_ns)))
    return state


def lateness_doubt(state: ClusterState) -> str:
    """Return a sentence that suspects the monitor's own machine if a tick was late in the last 3 s; otherwise ""."""
    if state.now_ns - state.late_ns > _ASLEEP_NS:
        return ""
    return "The monitor itself is overloaded or was suspended, which may be the cause: check its machine."


def has_slept(state: ClusterState, since_ns: EpochNs) -> bool:
    """Return whether the monitor resumed from a sleep at or after `since_ns`.

    A sleep is a pause of more than 3 s between two ticks, as when the machine is suspended.
    """
    return state.last_sleep is not None and (state.last_sleep.until_ns or 0) >= since_ns


def awake_since_ns(state: ClusterState) -> EpochNs:
    """Return when the monitor's last sleep ended; the present if no tick has followed it yet."""
    if state.last_tick is not None and state.now_ns - state.last_tick.received_ns > _ASLEEP_NS:
        return state.now_ns
    return 0 if state.last_sleep is None else state.last_sleep.until_ns or 0


def fresh_since_ns(state: ClusterState) -> EpochNs:
    """Return the time from which a finding or a status counts as new at the last tick.

    This is the time of the last tick, or 0 before the first. If that tick ended a sleep of the monitor of up to 30 s,
    the tick stands for the missed ticks, and the result is just after the start of the sleep.
    """
    tick_ns = state.last_tick.received_ns if state.last_tick else 0
    sleep = state.last_sleep
    if sleep is not None and sleep.until_ns == tick_ns and tick_ns - sleep.since_ns <= _NAP_NS:
        return sleep.since_ns + 1
    return tick_ns
