"""Detect when the monitor itself stalls or sleeps, to avoid false timeouts.

The monitor's timer ticks once per second, so a late tick reveals a stall. A stall of several seconds, as when the
machine is suspended, is called a sleep. Delays and timeouts measured during either are unreliable.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import STALE_AFTER_NS, ClusterState, NoDataSpan, ObserverState
from helios_protocol.timestamps import NS, EpochNs

_LATE_NS: Final = NS + NS // 8
"""Interval between timer ticks above which the monitor counts as stalled.

Ticks are normally one second apart. Stalls of less than 125 ms are harmless, because a member is never reported as slow
for a delay that short.
"""
_ASLEEP_NS: Final = 3 * NS
"""Interval between the once-per-second timer ticks above which the monitor counts as having slept.

In a longer gap, an etcd status could arrive and expire before any tick evaluated it.
"""
_NAP_NS: Final = 30 * NS
"""Longest sleep (pause between timer ticks) for which data received during the sleep still counts as new.

macOS App Nap delays timers by about 10 s, which looks like a short sleep. The limit is three times that delay.
"""


def track_stalls(state: ClusterState, now_ns: EpochNs, *, is_tick: bool) -> ClusterState:
    """Advance the state's clock to the next observation, recording any stall or sleep of the monitor.

    Args:
        state: The state before the observation.
        now_ns: When the observation was received.
        is_tick: Whether the observation is a tick of the monitor's one-second timer.
    """
    state = replace(state, now_ns=now_ns)
    if state.last_tick is None or now_ns - state.last_tick.received_ns <= _LATE_NS:
        return state

    tick_ns = state.last_tick.received_ns
    state = replace(state, late_ns=now_ns)
    if is_tick and now_ns - tick_ns > _ASLEEP_NS:
        return replace(state, last_sleep=NoDataSpan(tick_ns, now_ns))
    return state


def loses_connections(state: ClusterState, now_ns: EpochNs) -> bool:
    """Return whether nothing, not even a tick, was observed before `now_ns` for so long that every status expired."""
    return state.last_tick is not None and now_ns - state.now_ns > STALE_AFTER_NS


def sleep_with_backlog(state: ClusterState, observer: ObserverState) -> NoDataSpan | None:
    """Return the suspension during which the server's current message may have been queued, or None.

    A connection that survives a sleep delivers its backlog before it would count as stale.
    """
    has_survived = (observer.connection.opened_ns or 0) < state.woke_ns
    return state.last_suspension if has_survived and 0 <= state.now_ns - state.woke_ns <= STALE_AFTER_NS else None


def observed_since_ns(state: ClusterState, since_ns: EpochNs) -> EpochNs:
    """Return `since_ns`, or the time at which reports resumed if the monitor has slept through everything since."""
    if since_ns >= state.woke_ns:
        return since_ns
    resumed_ns = state.blind_spans[-1].until_ns if state.blind_spans else None
    return max(state.woke_ns, resumed_ns or 0)


def stall_warning(state: ClusterState) -> str:
    """Return a caveat for alerts about missing data, saying that the monitor itself could be the cause.

    Returns:
        A sentence that starts with "The monitor itself is overloaded or was suspended", or "" if the monitor's timer
        has not run late recently (within `_ASLEEP_NS`).
    """
    if state.now_ns - state.late_ns > _ASLEEP_NS:
        return ""
    return "The monitor itself is overloaded or was suspended, which may be the cause: check its machine."


def has_slept(state: ClusterState, since_ns: EpochNs) -> bool:
    """Return whether the monitor resumed from a sleep at or after `since_ns`.

    A sleep is a pause of more than 3 s between two ticks of the monitor's one-second timer, as when the machine is
    suspended.
    """
    return state.last_sleep is not None and (state.last_sleep.until_ns or 0) >= since_ns


def awake_since_ns(state: ClusterState) -> EpochNs:
    """Return the time at which the monitor last woke from sleep, or 0 if it has never slept.

    A sleep is not recorded until the next timer tick. Between waking and that tick, the current time is returned.
    """
    if state.last_tick is not None and state.now_ns - state.last_tick.received_ns > _ASLEEP_NS:
        return state.now_ns
    return 0 if state.last_sleep is None else state.last_sleep.until_ns or 0


def fresh_since_ns(state: ClusterState) -> EpochNs:
    """Return the time from which alerts treat findings (detected problems) and member statuses as new.

    This is normally the time of the last timer tick, or 0 before the first. However, data can keep arriving during a
    short sleep (up to `_NAP_NS`), when no tick evaluates it. If the last tick ended such a sleep, the result is just
    after the sleep's start, so that this data still counts as new.
    """
    tick_ns = state.last_tick.received_ns if state.last_tick else 0
    sleep = state.last_sleep
    if sleep is not None and sleep.until_ns == tick_ns and tick_ns - sleep.since_ns <= _NAP_NS:
        return sleep.since_ns + 1
    return tick_ns
