"""Find expired journal data, allowing for a system clock that is wrong now or was wrong in the past.

A clock that jumps ahead must not cause recent data to be deleted. After a jump, the clock is therefore not trusted
until another hour of data has been recorded. That hour can be spread over many short recording runs, and system sleep
does not count towards it. Durations come from a monotonic clock, so they are accurate even if the timestamps are not.
"""

from bisect import bisect_right
from collections.abc import Sequence
from typing import Final, NamedTuple

from helios_protocol.timestamps import NS, EpochNs

CONFIRMATION_NS: Final = 3_600 * NS
_WAKE_DETECTION_NS: Final = 5 * NS
"""Maximum expected delay between the host waking from sleep and the monitor detecting it.

Sleep is only detected on the next clock tick, so other observations may be recorded first.
"""


class RunPart(NamedTuple):
    """A time span within a recording run, with its timestamps as recorded.

    Attributes:
        begin_ns: Start time according to the system clock at the time of recording.
        correction_ns: Total clock adjustment made afterwards, while the same process was still recording.
    """

    begin_ns: EpochNs
    end_ns: EpochNs
    correction_ns: int = 0

    @property
    def length_ns(self) -> int:
        """The duration of this part of the run, in nanoseconds."""
        return max(0, self.end_ns - self.begin_ns)


def without_sleep(spans: Sequence[RunPart], wake_times_ns: Sequence[EpochNs]) -> list[RunPart]:
    """Trim each recorded period to start after the last system sleep within it. `wake_times_ns` must be sorted."""
    found = []
    for span in spans:
        count = bisect_right(wake_times_ns, span.end_ns + _WAKE_DETECTION_NS)
        woke_ns = min(wake_times_ns[count - 1], span.end_ns) if count else span.begin_ns
        found.append(span._replace(begin_ns=max(span.begin_ns, woke_ns)))
    return found


def estimate_now(spans: Sequence[RunPart], now_ns: EpochNs) -> list[EpochNs]:
    """Return estimates of the current time.

    Use the earliest estimate to compute the age of recorded data. A forward clock jump then cannot expire recent data.

    Args:
        spans: The recorded periods, in the order in which they were recorded.
        now_ns: The current system time, which may be wrong.

    Returns:
        `now_ns`, followed by one estimate for each span in the last recorded hour. Each estimate is the span's end time
        plus the total duration of the later spans.
    """
    estimates = [now_ns]
    recorded_ns = 0
    for span in reversed(spans):
        estimates.append(span.end_ns + recorded_ns)
        recorded_ns += span.length_ns
        if recorded_ns >= CONFIRMATION_NS:
            break
    return estimates


def count_expired(spans: Sequence[RunPart], now_ns: EpochNs, age_s: float) -> int:
    """Return how many recorded time spans have expired, counting from the first.

    Spans expire in recording order. A span dated in the future is assumed to have a wrong date, and expires as soon as
    a span recorded after it does. However, if an hour or more of data is dated in the future, the current clock may be
    wrong instead. That data is kept until another `age_s` seconds have been recorded.

    Args:
        spans: The spans in recording order.
        now_ns: The current system time, which may be wrong.
        age_s: The maximum age.
    """
    estimates = estimate_now(spans, now_ns)
    limit_ns = min(estimates) - age_s * NS
    future_ns = max(estimates)
    count = 0
    in_future_ns = 0
    later_ns = sum(span.length_ns for span in spans)
    for number, span in enumerate(spans, 1):
        later_ns -= span.length_ns
        # The correction itself may have been wrong, so use the later of the two timestamps.
        end_ns = span.end_ns + max(0, span.correction_ns)
        if end_ns < limit_ns:
            count = number
        elif end_ns <= future_ns:
            break
        else:
            in_future_ns += span.length_ns
            if in_future_ns >= CONFIRMATION_NS and later_ns < age_s * NS:
                break
    return count
