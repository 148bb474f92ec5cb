"""Per-minute rate limits on the load that a cluster can put on the monitor. Performs no I/O."""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from helios_desktop.core.journal.events import MAX_COPIED_CHARACTERS
from helios_desktop.core.model.event import RecordedObservation
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import MONITOR
from helios_protocol.message_types import PERIODIC_TYPES
from helios_protocol.timestamps import MINUTE_NS, NS

MAX_DISCOVERED_SESSIONS: Final = 16
"""Maximum number of sessions for discovered members.

Each session has its own rate limit, so without this cap a server could multiply its allowance by posing as many
members.
"""
NEW_SESSIONS_PER_MINUTE: Final = 2 * MAX_DISCOVERED_SESSIONS
PROBES_PER_MINUTE: Final = 200
"""Maximum number of connection attempts per minute for finding out at which addresses members are reachable."""
_LINE_BYTES: Final = 100
_ROW_BYTES: Final = 400
"""Approximate journal overhead per observation and per event, excluding message text."""


class FixedWindowLimiter:
    """Rate limiter that allows `per_minute` units, such as bytes or connections, per fixed one-minute window."""

    def __init__(self, per_minute: int) -> None:
        self.per_minute = per_minute
        self._since_ns = 0
        self._spent = 0

    def spend(self, amount: int, now_ns: int) -> bool:
        """Add `amount` to the current window's total, and return whether the total is still within the limit.

        Args:
            amount: The amount consumed, in the unit of `per_minute`. It is counted even if it exceeds the limit.
            now_ns: The current time on a monotonic clock, such as `make_clock`. A new window starts if the
                current window is at least a minute old.
        """
        if now_ns - self._since_ns >= MINUTE_NS:
            self._since_ns = now_ns
            self._spent = 0
        self._spent += amount
        return not self.is_exceeded

    @property
    def is_exceeded(self) -> bool:
        """Whether the last call to `spend` exceeded the limit. Only another call to `spend` can reset this."""
        return self._spent > self.per_minute

    @property
    def pause_s(self) -> float:
        """The delay in seconds needed to bring the average rate back within the limit after exceeding it.

        For example, spending three times `per_minute` in one window gives 180. The minimum is 60.
        """
        return max(1.0, self._spent / self.per_minute) * MINUTE_NS / NS


def journal_bytes(applied: Iterable[RecordedObservation]) -> dict[str, int]:
    """Estimate the uncompressed bytes that observations and their events add to a journal, by connection name.

    An event stores copies of the messages that are its evidence. These copies normally count against the connection
    whose observation triggered the event. If the monitor's own timer triggered it, there is no such connection, so each
    copy counts against the connection that received the original message.
    """
    sizes: dict[str, int] = defaultdict(int)
    for recorded in applied:
        observation = recorded.observation
        sizes[observation.observer] += _LINE_BYTES + len(observation.text)
        for event in recorded.events:
            copied = [*(event.evidence or (() if event.type in PERIODIC_TYPES else (observation,)))]
            if isinstance(event.body, Incident):
                copied += (clue.message for clue in event.body.clues if clue.message is not None)
            for seen in copied:
                observer = seen.observer if observation.observer == MONITOR else observation.observer
                sizes[observer] += _ROW_BYTES + min(len(seen.text), MAX_COPIED_CHARACTERS)
    return sizes
