"""Learn the status period of a plain gateway that reports less often than the guide's 5 s."""

from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.observation import STATUS_PERIOD_NS
from helios_protocol.timestamps import NS, DurationNs, EpochNs

_MAX_PERIOD_NS: Final = 30 * NS
_MIN_INTERVAL_NS: Final = 4 * NS  # closer statuses are a greeting, a backlog or news of an election
_JITTER_SHARE: Final = 0.2
_SPEED_UP_SHARE: Final = 0.7


class StatusPeriod(Struct, frozen=True, gc=False):
    """A gateway's status period. Two equal intervals in a row change it, so that a missed status does not.

    Attributes:
        period_ns: The period, in whole seconds. It is never shorter than the guide's.
        is_settled: Whether this connection has shown the guide's period. Slower statuses are then a symptom.
        last_ns: The arrival of the last status, or 0 if the time until the next one would prove nothing.
        interval_ns: The time between the last two statuses, or 0.
    """

    period_ns: DurationNs = STATUS_PERIOD_NS
    is_settled: bool = False
    last_ns: EpochNs = 0
    interval_ns: DurationNs = 0

    def after_status(self, at_ns: EpochNs) -> StatusPeriod:
        """Return the period after a status that the gateway has pushed."""
        if self.is_settled:
            return self
        interval_ns = at_ns - self.last_ns if self.last_ns else 0
        shorter_ns, longer_ns = sorted((interval_ns, self.interval_ns))
        timed = replace(self, last_ns=at_ns, interval_ns=interval_ns)
        if shorter_ns < _MIN_INTERVAL_NS or longer_ns - shorter_ns > _JITTER_SHARE * shorter_ns:
            return timed
        if round((shorter_ns + longer_ns) / 2 / NS) * NS <= STATUS_PERIOD_NS:
            return StatusPeriod(is_settled=True)

        # Keep the longest interval that jitter has caused, or every late status would be overdue.
        period_ns = round(longer_ns / NS) * NS
        is_new = period_ns > self.period_ns or period_ns <= _SPEED_UP_SHARE * self.period_ns
        return replace(timed, period_ns=period_ns) if is_new and shorter_ns <= _MAX_PERIOD_NS + NS else timed

    def interrupted(self) -> StatusPeriod:
        """Return the period after an error or a pause in the subscription, either of which can replace a status."""
        return StatusPeriod(self.period_ns, self.is_settled)
