"""Mark events that were replayed after a reconnect or queued during a sleep, because they are dated at arrival."""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import NoDataSpan
from helios_desktop.core.model.event import CHANGES, Event
from helios_desktop.core.model.observation import Observation
from helios_protocol.message_types import PERIODIC_TYPES
from helios_protocol.messages import Body, Pong
from helios_protocol.timestamps import NS, EpochNs

_ON_TIME_NS: Final = 2 * NS
"""Delay up to which a message's arrival time is accurate enough. Timestamps may be rounded to whole seconds."""


def mark_if_replayed(event: Event, observation: Observation, created_ns: EpochNs | None) -> Event:
    """Return the event, marked as replayed if it happened before the time at which it is dated.

    Args:
        event: An event that resulted from `observation`.
        observation: An observation from a gateway that is replaying missed messages.
        created_ns: The earliest local time at which the gateway can have created the message, or None if unknown.
    """
    if event.observation is not observation:
        return event
    if event.is_derived:
        # Its lower bound was computed from arrival times, so it may be too late.
        return replace(event, is_replayed=True, after_ns=None) if isinstance(event.body, CHANGES) else event

    is_notable = isinstance(event.body, Body) and type(event.body) is not Pong and event.type not in PERIODIC_TYPES
    is_on_time = created_ns is not None and event.at_ns - created_ns <= _ON_TIME_NS
    return replace(event, is_replayed=True, after_ns=created_ns) if is_notable and not is_on_time else event


def mark_if_queued(event: Event, observation: Observation, sleep: NoDataSpan) -> Event:
    """Return an event from just after `sleep`, marked as replayed. It can have happened at any time since."""
    marked = mark_if_replayed(event, observation, sleep.since_ns)
    if marked is event or event.after_ns is None:
        return marked
    return replace(marked, after_ns=min(event.after_ns, sleep.since_ns))


def mark_if_unmonitored(event: Event, woke_ns: EpochNs) -> Event:
    """Return one of the first events after a sleep, marked if it is a change that may have happened before waking."""
    may_predate = event.follows_gap and (event.after_ns or 0) <= woke_ns
    return replace(event, is_unmonitored=True) if may_predate else event
