"""How much the servers of a cluster can make a monitor do per minute. Pure."""

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from helios_desktop.core.journal.events import MAX_COPIED_CHARACTERS
from helios_desktop.core.model.event import RecordedObservation
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import MONITOR
from helios_protocol.message_types import PERIODIC_TYPES
from helios_protocol.timestamps import MINUTE_NS, NS

MAX_FOUND_SESSIONS: Final = 16
"""Member lists can open this many sessions. Each has its own limits, and one server can pose as many members."""
NEW_SESSIONS_PER_MINUTE: Final = 2 * MAX_FOUND_SESSIONS
TRIES_PER_MINUTE: Final = 200
"""At most this many connections per minute find out which address leads to a member."""
_LINE_BYTES: Final = 100
_ROW_BYTES: Final = 400
"""The journal stores about this much for an observation and for an event, apart from the texts."""


class FixedWindowLimiter:
    """A rate limit: `per_minute` units, such as bytes or connections, per fixed window of one minute."""

    def __init__(self, per_minute: int) -> None:
        self.per_minute = per_minute
        self._since_ns = 0
        self._spent = 0

    def spend(self, amount: int, now_ns: int) -> bool:
        """Add an amount to the current minute's total, even beyond the limit. Return False if it is now exceeded.

        Args:
            amount: What was used, in the unit of `per_minute`.
            now_ns: The current time, by a clock that is never set, such as `make_clock`. A new window begins if the
                current window is at least a minute old.
        """
        if now_ns - self._since_ns >= MINUTE_NS:
            self._since_ns = now_ns
            self._spent = 0
        self._spent += amount
        return not self.is_exceeded

    @property
    def is_exceeded(self) -> bool:
        """Whether the last call of `spend` was over the limit. The passing of time alone does not reset this."""
        return self._spent > self.per_minute

    @property
    def pause_s(self) -> float:
        """How many seconds to pause after exceeding the limit, so that the average rate stays within the limit.

        For example, spending three times `per_minute` in one window gives 180. The minimum is 60.
        """
        return max(1.0, self._spent / self.per_minute) * MINUTE_NS / NS


def journal_bytes(applied: Iterable[RecordedObservation]) -> dict[str, int]:
    """Estimate the uncompressed bytes that observations and their events add to a journal, by observer name.

    The events of the monitor's own ticks are charged to the observers whose messages they contain as evidence.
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
